//! Makes kubelets load a changed ConfigMap at once.
//!
//! A kubelet updates volumes when it next syncs the pod, which can take more than a minute. Changing the pod triggers a
//! sync, so pods with an old configuration get an annotation.

use kube::Client;
use kube::api::{Api, Patch, PatchParams};
use serde_json::json;

use super::observation::{Observation, PodAnswer};
use super::validated::ValidatedBindProxy;
use crate::identity::FIELD_MANAGER;
use crate::owned::Ours;

/// The hash of the configuration that the pod should load.
const WANTED_CONFIG_ANNOTATION: &str = "bindproxy.io/wanted-config";

/// Annotates each pod with an old configuration once. A failure does no harm, because the kubelet syncs later anyway.
pub async fn request(client: &Client, validated: &ValidatedBindProxy, ours: &Ours, observation: &Observation) {
    let wanted = validated.configuration.hash.as_str();
    let api: Api<k8s_openapi::api::core::v1::Pod> = Api::namespaced(client.clone(), &validated.identity.namespace);
    for pod in &observation.pods {
        let PodAnswer::Status(reported) = &pod.answer else { continue };
        // A pod that rejected a configuration with a typo runs the desired configuration as soon as the typo is
        // reverted. But it would not survive a restart until it has received the corrected file.
        let has_wanted_file =
            validated.configuration.hash.as_str() == reported.config_hash && reported.config_error.is_none();
        if has_wanted_file || pod.terminating {
            continue;
        }
        let is_annotated = ours.pods.iter().any(|known| {
            known.metadata.name.as_ref() == Some(&pod.name)
                && known
                    .metadata
                    .annotations
                    .as_ref()
                    .and_then(|all| all.get(WANTED_CONFIG_ANNOTATION))
                    .is_some_and(|hash| hash == wanted)
        });
        if is_annotated {
            continue;
        }
        let patch = json!({"metadata": {"annotations": {WANTED_CONFIG_ANNOTATION: wanted}}});
        let options = PatchParams { field_manager: Some(FIELD_MANAGER.to_owned()), ..PatchParams::default() };
        if let Err(error) = api.patch_metadata(&pod.name, &options, &Patch::Merge(patch)).await {
            tracing::debug!(pod = pod.name, error = %error, "cannot annotate pod, it will load its new configuration later");
        }
    }
}
