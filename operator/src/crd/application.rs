//! `spec.applications`.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// An application that has listeners of its own. All their clients count as one source, whatever their addresses are.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Application {
    /// What it is called, as in Webmail.
    #[schemars(length(min = 1, max = 256))]
    pub name: String,
    /// The names of its listeners. None may have relay, or belong to another application.
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 15)))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub listeners: Vec<String>,
    /// How to find the device behind it. {login} is replaced by the person's login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub hint: Option<String>,
}
