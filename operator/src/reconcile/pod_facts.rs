//! Reads individual properties of a pod.

use k8s_openapi::api::core::v1::{Pod, PodSpec};

use super::validated::CONFIG_VOLUME;

pub(super) fn has_condition(pod: &Pod, condition: &str) -> bool {
    let conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.into_iter().any(|one| one.type_ == condition && one.status == "True")
}

/// Returns the name of the ConfigMap with the pod's configuration.
pub(super) fn mounted_config_map(pod: &PodSpec) -> Option<&str> {
    let volume = pod.volumes.iter().flatten().find(|volume| volume.name == CONFIG_VOLUME)?;
    Some(&volume.config_map.as_ref()?.name)
}

/// Returns the names of the Secrets that have a volume of their own.
pub(super) fn mounted_secrets(pod: &PodSpec) -> impl Iterator<Item = &str> {
    pod.volumes.iter().flatten().filter_map(|volume| volume.secret.as_ref()?.secret_name.as_deref())
}
