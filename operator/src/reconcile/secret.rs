//! Creates Secrets, without the permission to read them.
//!
//! The operator finds out whether a Secret exists by trying to create it. But a ResourceQuota charges every attempt,
//! even one that fails with AlreadyExists, so repeated attempts would use up the namespace's quota. A dry run fails in
//! the same way and is not charged, so it comes first.

use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::api::{Api, PostParams};
use kube::{Client, ResourceExt as _};

use super::apply_error::{ApplyError, write_error};
use super::build::cluster_secret::{ClusterMaterial, cluster_secret};
use super::observation::{Observation, PodTrouble};
use super::{Context, ReconcileError, refusal};
use crate::crd::Mode;
use crate::identity::{FIELD_MANAGER, Identity};
use crate::owned::Ours;

pub enum SecretState {
    /// The Secret exists, or nothing suggests otherwise.
    Exists,
    /// The dry run was refused. A full quota does that whether the Secret exists or not.
    Unknown(ApplyError),
    Missing(ApplyError),
}

/// Creates the Secret that the pods share.
pub async fn create_if_missing(
    identity: &Identity,
    ours: &Ours,
    context: &Context,
) -> Result<SecretState, ReconcileError> {
    // Once the workload exists and belongs to this BindProxy, check the Secret only while a pod may be waiting for its
    // volumes, which is the symptom of a deleted Secret.
    let is_established = match identity.mode {
        Mode::StatefulSet => ours.stateful_set.as_ref().is_some_and(|set| identity.owns(&set.metadata)),
        Mode::Sidecar => ours.config_maps.iter().any(|config_map| identity.owns(&config_map.metadata)),
    };
    if is_established && !ours.pods.iter().chain(&ours.member_pods).any(|pod| may_wait_for_volumes(pod)) {
        return Ok(SecretState::Exists);
    }
    match create(&context.client, identity, &empty(identity, identity.cluster_secret()), Attempt::DryRun).await {
        Ok(true) => {}
        Ok(false) => return Ok(SecretState::Exists),
        Err(error) if refusal::concerns_one_object(&error) => return Ok(SecretState::Unknown(error)),
        Err(error) => return Err(error.into()),
    }
    let material = ClusterMaterial::generate(&identity.cluster_name(), context.clock.now().as_second())?;
    match create(&context.client, identity, &cluster_secret(identity, material), Attempt::Real).await {
        Ok(_) => Ok(SecretState::Exists),
        Err(error) if refusal::concerns_one_object(&error) => Ok(SecretState::Missing(error)),
        Err(error) => Err(error.into()),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Attempt {
    DryRun,
    Real,
}

/// Returns a Secret without data, for a dry run.
pub(super) fn empty(identity: &Identity, name: String) -> Secret {
    Secret { metadata: identity.metadata(name), ..Secret::default() }
}

/// Returns false if the Secret exists already.
pub(super) async fn create(
    client: &Client,
    identity: &Identity,
    secret: &Secret,
    attempt: Attempt,
) -> Result<bool, ApplyError> {
    let name = secret.name_any();
    if attempt == Attempt::Real {
        tracing::info!(namespace = identity.namespace, kind = "Secret", name, "creating");
    }
    let options = PostParams { dry_run: attempt == Attempt::DryRun, field_manager: Some(FIELD_MANAGER.to_owned()) };
    match Api::namespaced(client.clone(), &identity.namespace).create(&options, secret).await {
        Ok(_) => Ok(true),
        Err(kube::Error::Api(status)) if status.is_already_exists() => Ok(false),
        Err(source) => Err(write_error("Secret", &name, "create", source)),
    }
}

impl SecretState {
    /// Returns the error to report if the pods lack their Secret.
    ///
    /// A refused dry run alone is not reported: with a full quota, a BindProxy whose Secret exists would lose its
    /// condition `Accepted`. It counts only once a kubelet says that the Secret is not found.
    pub fn error(self, identity: &Identity, observation: &Observation) -> Option<ApplyError> {
        let not_found = format!("\"{}\" not found", identity.cluster_secret());
        let mut troubles = observation.pods.iter().flat_map(|pod| &pod.trouble);
        match self {
            Self::Exists => None,
            Self::Missing(error) => Some(error),
            Self::Unknown(error) => troubles
                .any(|trouble| matches!(trouble, PodTrouble::MountFailed(message) if message.contains(&not_found)))
                .then_some(error),
        }
    }
}

/// A kubelet gives a pod its address only after it has mounted all volumes.
fn may_wait_for_volumes(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.is_none()
        && pod.spec.as_ref().is_some_and(|spec| spec.node_name.is_some())
        && pod.status.as_ref().is_none_or(|status| status.pod_ip.is_none())
}
