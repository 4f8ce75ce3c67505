//! Finds the pull Secrets that an application inherits from its ServiceAccount.
//!
//! A pod inherits the pull Secrets of its ServiceAccount only if it lists none itself, so a patch that adds the
//! sidecar's Secrets must list the inherited ones too.

use serde_json::Value;

use crate::cluster::Cluster;
use crate::inject::Kind;

const DEFAULT_ACCOUNT: &str = "default";

#[derive(Default)]
pub struct Inherited {
    pub names: Vec<String>,
    /// The reasons why `names` may be incomplete.
    pub warnings: Vec<String>,
}

/// Reads the pull Secrets of the ServiceAccount `account`. Without `account`, uses the ServiceAccount of the workload
/// that has the same name as the BindProxy.
pub async fn inherited(cluster: &Cluster, account: Option<String>, kind: Kind, bind_proxy: &str) -> Inherited {
    let mut inherited = Inherited::default();
    let account = match account {
        Some(account) => account,
        None => account_of(cluster, kind, bind_proxy).await.unwrap_or_else(|error| {
            inherited.warnings.push(format!(
                "{error:#}. The patch assumes the ServiceAccount {DEFAULT_ACCOUNT}: if your pods use another, name it \
                 with --service-account, or they lose its pull Secrets"
            ));
            DEFAULT_ACCOUNT.to_owned()
        }),
    };
    match cluster.service_account(&account).await {
        Ok(found) => {
            let names = found.image_pull_secrets.into_iter().flatten().map(|secret| secret.name);
            inherited.names.extend(names.filter(|name| !name.is_empty()));
        }
        Err(error) => inherited.warnings.push(format!(
            "{error:#}. With this patch, the pods no longer inherit its pull Secrets: add them to the workload's \
             imagePullSecrets"
        )),
    }
    inherited
}

async fn account_of(cluster: &Cluster, kind: Kind, name: &str) -> anyhow::Result<String> {
    let workload = cluster.object(&kind.group_version_kind(), name).await?;
    let owner_of_template = workload.pointer("/spec/jobTemplate").unwrap_or(&workload);
    let account = owner_of_template.pointer("/spec/template/spec/serviceAccountName").and_then(Value::as_str);
    Ok(account.unwrap_or(DEFAULT_ACCOUNT).to_owned())
}
