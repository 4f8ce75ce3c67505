//! Annotates each ConfigMap with the release that its pods run, so that the operator never writes a field that those
//! pods do not support.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Api, Patch, PatchParams};
use kube::{Client, ResourceExt as _};
use serde_json::json;

use super::observation::{Observation, PodAnswer};
use super::pod_facts::mounted_config_map;
use super::revisions::releases::{RELEASE_ANNOTATION, Release};
use super::validated::ValidatedBindProxy;
use crate::identity::FIELD_MANAGER;
use crate::owned::Ours;

/// A failure does no harm, because the next reconcile tries again.
pub async fn note_releases(client: &Client, validated: &ValidatedBindProxy, ours: &Ours, observation: &Observation) {
    let api: Api<ConfigMap> = Api::namespaced(client.clone(), &validated.identity.namespace);
    for config_map in &ours.config_maps {
        let name = config_map.name_any();
        let pods = ours.pods.iter().filter(|pod| pod.spec.as_ref().and_then(mounted_config_map) == Some(&name));
        let answers = pods.filter_map(|pod| observation.pods.iter().find(|seen| seen.name == pod.name_any()));
        let releases = answers.filter_map(|seen| match &seen.answer {
            PodAnswer::Status(status) => Release::of_schema(status.config_schema),
            PodAnswer::NotAsked | PodAnswer::NoAnswer(_) => None,
        });
        // An image tag can move, so pods with the same image may run different releases, and the oldest one counts.
        let Some(oldest) = releases.min() else { continue };
        if Release::noted_on(config_map) == Some(oldest) {
            continue;
        }
        let patch = json!({"metadata": {"annotations": {RELEASE_ANNOTATION: oldest.to_string()}}});
        let options = PatchParams { field_manager: Some(FIELD_MANAGER.to_owned()), ..PatchParams::default() };
        if let Err(error) = api.patch_metadata(&name, &options, &Patch::Merge(patch)).await {
            tracing::debug!(name, %error, "cannot note the release of the pods on their ConfigMap");
        }
    }
}
