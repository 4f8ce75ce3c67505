//! Reconciles a BindProxy: dereference → validate → build → apply → observe → status.
//!
//! `dereference`, `apply` and `observe` talk to the API server or the pods; `validate`, `build` and `status` are pure.

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::apps::v1::StatefulSet;
use kube::api::{Api, Patch, PatchParams};
use kube::core::DeserializeGuard;
use kube::runtime::controller::Action;
use kube::runtime::events::Recorder;
use kube::{Client, ResourceExt as _};
use serde_json::json;
use tokio::time::Instant;

pub(crate) mod adopt;
pub(crate) mod apply;
pub(crate) mod apply_error;
pub mod build;
pub(crate) mod config_refresh;
pub mod dereference;
pub(crate) mod events;
pub(crate) mod failure;
mod member_quota;
pub(crate) mod note_releases;
pub(crate) mod observation;
pub(crate) mod observe;
pub mod outcome;
mod pod_facts;
pub(crate) mod quantity;
pub(crate) mod refusal;
pub mod revisions;
pub(crate) mod secret;
pub mod server_certificate;
pub mod status;
pub mod validate;
pub mod validated;

use apply::{Applier, Faults};
use apply_error::ApplyError;
use build::BuildError;
use build::cluster_secret::ClusterMaterialError;
use dereference::DereferenceError;
use observation::{AppliedWorkload, Member};
use observe::Observer;
use outcome::{Refusal, RefusalReason};
use secret::SecretState;
use validated::ValidatedBindProxy;

use crate::clock::Clock;
use crate::crd::{BindProxy, BindProxyStatus, Mode};
use crate::identity::{Identity, STATUS_FIELD_MANAGER};
use crate::kinds::{Kinds, KindsCache};
use crate::metrics::{ErrorReason, Metrics};
use crate::owned::Owned;
use crate::settings::Defaults;

/// Shared by all reconciles.
pub struct Context {
    pub client: Client,
    /// Shared, because it merges equal events into one with a count.
    pub recorder: Recorder,
    pub defaults: Defaults,
    pub owned: Owned,
    pub kinds: KindsCache,
    pub observer: Observer,
    pub metrics: Arc<Metrics>,
    pub clock: Clock,
    pub resync: Duration,
}

/// Completed steps are not undone; the reconcile is retried.
#[derive(Debug, thiserror::Error)]
pub enum ReconcileError {
    #[error("cannot discover the kinds of the API server")]
    Discover(#[source] kube::Error),
    #[error(transparent)]
    Dereference(#[from] DereferenceError),
    #[error(transparent)]
    Build(#[from] BuildError),
    #[error(transparent)]
    Material(#[from] ClusterMaterialError),
    #[error(transparent)]
    Apply(#[from] ApplyError),
    #[error("the Secret of the newest server certificate was not created")]
    SecretNotCreated,
    #[error("cannot write the status")]
    Status(#[source] kube::Error),
    #[error("the reconcile took longer than {} s: the API server accepts requests but does not finish its answers", RECONCILE_TIMEOUT.as_secs())]
    TooLong,
}

impl ReconcileError {
    /// Returns the step that failed.
    pub fn reason(&self) -> ErrorReason {
        match self {
            Self::Discover(_) => ErrorReason::Discover,
            Self::Dereference(_) => ErrorReason::Dereference,
            Self::Build(_) | Self::Material(_) => ErrorReason::Build,
            Self::Apply(_) | Self::SecretNotCreated => ErrorReason::Apply,
            Self::Status(_) => ErrorReason::Status,
            Self::TooLong => ErrorReason::Timeout,
        }
    }

    /// Returns the answer of the API server, if that is the cause.
    fn api_error(&self) -> Option<&kube::Error> {
        match self {
            Self::Discover(error) | Self::Status(error) => Some(error),
            Self::Dereference(DereferenceError::Read { what: _, source }) => Some(source),
            Self::Apply(error) => error.api_error(),
            Self::Build(_) | Self::Material(_) | Self::SecretNotCreated | Self::TooLong => None,
        }
    }
}

/// Reconciles one BindProxy. Errors are retried; a problem that the user has to solve becomes a condition instead.
pub async fn reconcile(
    bind_proxy: Arc<DeserializeGuard<BindProxy>>,
    context: Arc<Context>,
) -> Result<Action, ReconcileError> {
    let DeserializeGuard(stored) = bind_proxy.as_ref();
    // The controller reports BindProxies that cannot be parsed.
    let Ok(bind_proxy) = stored else { return Ok(Action::await_change()) };
    let Some(identity) = Identity::of(bind_proxy) else { return Ok(Action::await_change()) };
    if bind_proxy.metadata.deletion_timestamp.is_some() {
        // The API server's garbage collection deletes the objects.
        return Ok(Action::await_change());
    }
    let began = Instant::now();
    context.metrics.reconcile_started();
    let finished = tokio::time::timeout(RECONCILE_TIMEOUT, reconcile_spec(bind_proxy, &identity, &context)).await;
    let result = match finished.unwrap_or(Err(ReconcileError::TooLong)) {
        // The objects are deleted together with the namespace, so errors would only be noise.
        Err(error) if error.api_error().is_some_and(refusal::is_namespace_terminating) => {
            tracing::debug!(
                namespace = identity.namespace,
                name = identity.name,
                "skipped, the namespace is being deleted"
            );
            Ok(Reconciled { accepted: true, next: context.resync })
        }
        result => result,
    };
    let outcome = match &result {
        Ok(Reconciled { accepted, .. }) => Ok(*accepted),
        Err(error) => Err(error.reason()),
    };
    context.metrics.reconcile_finished(outcome, began.elapsed(), context.clock.now());
    result.map(|reconciled| Action::requeue(reconciled.next))
}

/// Returns the time of the next attempt. The controller has no backoff of its own.
pub fn on_error(bind_proxy: Arc<DeserializeGuard<BindProxy>>, error: &ReconcileError, _: Arc<Context>) -> Action {
    let DeserializeGuard(stored) = bind_proxy.as_ref();
    let name = stored.as_ref().ok().and_then(|bind_proxy| bind_proxy.metadata.name.as_deref());
    tracing::warn!(name, error = failure::chain(error), "reconcile failed, will retry");

    Action::requeue(failure::RETRY_AFTER)
}

struct Reconciled {
    accepted: bool,
    next: Duration,
}

/// Only a few reconciles run at a time, so without this limit a few that hang would block all other BindProxies. An
/// interrupted reconcile does no harm: the next one continues from the existing objects.
const RECONCILE_TIMEOUT: Duration = Duration::from_secs(60);

/// The time for the watches to sync after a start. A forbidden watch never does; the reconcile then asks for each
/// object and reports the missing permission.
const SYNC_TIMEOUT: Duration = Duration::from_secs(10);

async fn reconcile_spec(
    bind_proxy: &BindProxy,
    identity: &Identity,
    context: &Context,
) -> Result<Reconciled, ReconcileError> {
    // Before the watches have synced, all pods would seem to be missing.
    if tokio::time::timeout(SYNC_TIMEOUT, context.owned.wait_until_ready()).await.is_err() {
        tracing::warn!(name = identity.name, "not every watch has synced, reconciling without it");
    }
    let kinds = context.kinds.get(&context.client).await.map_err(ReconcileError::Discover)?;
    let validation = fetch_and_validate(bind_proxy, identity, &kinds, context).await?;
    let mut previous = bind_proxy.status.clone().unwrap_or_default();
    let mut workload = None;
    let mut member = None;
    let mut secret = SecretState::Exists;
    let mut validation = match validation {
        Ok(validated) if !bind_proxy.spec.paused => {
            let ours = context.owned.of(identity);
            let applier =
                Applier { client: &context.client, identity, ours: &ours, kinds: &kinds, metrics: &context.metrics };
            if validated.makes_cluster_secret {
                secret = secret::create_if_missing(identity, &ours, context).await?;
            }
            let state = &mut previous.server_tls;
            let applied = match server_certificate::provide(bind_proxy, validated, state, &applier, context).await? {
                Ok(validated) => build_and_apply(validated, &previous, &applier, context).await?,
                Err(refusal) => Err(refusal),
            };
            applied.map(|(applied, validated)| {
                (workload, member) = (Some(applied.main), applied.member);
                validated
            })
        }
        validation => validation,
    };
    let ours = context.owned.of(identity);
    // The applied workload is newer than the watch, which may still show the previous one.
    let workload = workload.or_else(|| match identity.mode {
        Mode::StatefulSet => {
            ours.stateful_set.as_deref().map(|set| AppliedWorkload::StatefulSet(Box::new(set.clone())))
        }
        Mode::Sidecar => previous.sidecar.clone().map(AppliedWorkload::Sidecar),
    });
    let now = context.clock.now();
    let observe = |workload, pods| context.observer.observe(&context.client, identity, workload, pods, now);
    let mut observation = observe(workload, ours.pods.clone()).await;
    observation.member = match member.or_else(|| ours.member.as_deref().cloned().map(Ok)) {
        None => None,
        Some(Ok(set)) => {
            let set = Some(AppliedWorkload::StatefulSet(Box::new(set)));
            Some(Member::Applied(Box::new(observe(set, ours.member_pods.clone()).await)))
        }
        Some(Err(message)) => Some(Member::Refused(message)),
    };
    if let Ok(validated) = &mut validation {
        if let Some(error) = secret.error(identity, &observation) {
            validated.refused.push(refusal::of_apply(&error).ok_or(error)?);
        }
        match identity.mode {
            Mode::StatefulSet => config_refresh::request(&context.client, validated, &ours, &observation).await,
            // The operator never changes the pods of an application.
            Mode::Sidecar => {}
        }
        if !bind_proxy.spec.paused {
            note_releases::note_releases(&context.client, validated, &ours, &observation).await;
        }
    }
    let next = status::status(&previous, identity, &bind_proxy.spec, validation.as_ref(), &observation, now);
    if next != previous {
        write_status(bind_proxy, identity, &next, context).await?;
        events::publish(&context.recorder, bind_proxy, &previous, &next).await;
    }
    let accepted = validation.is_ok_and(|validated| validated.is_fully_accepted());
    Ok(Reconciled { accepted, next: status::requeue_after(&next, now, context.resync) })
}

async fn fetch_and_validate(
    bind_proxy: &BindProxy,
    identity: &Identity,
    kinds: &Kinds,
    context: &Context,
) -> Result<Result<ValidatedBindProxy, Refusal>, ReconcileError> {
    let (spec, withheld) = (&bind_proxy.spec, &context.defaults.withheld_rights);
    if let Some(refusal) = validate::closes_cleartext_port(spec, context.owned.of(identity).client_service.as_deref()) {
        return Ok(Err(refusal));
    }
    let fetched =
        dereference::dereference(&context.client, identity, spec, &context.owned, kinds.clone(), withheld).await;
    match fetched {
        Ok(references) => Ok(validate::validate(bind_proxy, identity, &references, &context.defaults)),
        Err(error) => refusal::of_dereference(&error).map(Err).ok_or(error.into()),
    }
}

struct Workloads {
    main: AppliedWorkload,
    /// The extra member that the operator runs to keep the cache of a cluster of sidecars. The application does not
    /// depend on it, so the spec stays accepted if the API server rejects the member.
    member: Option<Result<StatefulSet, String>>,
}

/// Returns the workload, and `validated` with the errors for any other objects that were rejected. If the workload
/// cannot be applied, the spec counts as rejected.
async fn build_and_apply(
    mut validated: ValidatedBindProxy,
    status: &BindProxyStatus,
    applier: &Applier<'_>,
    context: &Context,
) -> Result<Result<(Workloads, ValidatedBindProxy), Refusal>, ReconcileError> {
    let result = match validated.identity.mode {
        Mode::StatefulSet => apply_stateful_set(&validated, status, applier, context).await?,
        Mode::Sidecar => apply_sidecars(&validated, status, applier).await?,
    };
    let (workload, Faults { failed, tolerated, unrestored }) = match result {
        Ok(applied) => applied,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let refused = failed.into_iter().map(|error| refusal::of_apply(&error).ok_or(error));
    let refused = refused.collect::<Result<Vec<Refusal>, ApplyError>>()?;
    let Some(workload) = workload else {
        return Ok(Err(Refusal {
            reason: refused.first().map_or(RefusalReason::InvalidSpec, |first| first.reason),
            message: refused.into_iter().map(|refusal| refusal.message).collect::<Vec<_>>().join("; "),
        }));
    };
    if let Some(error) = tolerated {
        let cause = refusal::of_apply(&error).ok_or(error)?.message;
        validated.warnings.push(format!("pods that start together may not find each other at once: {cause}"));
    }
    if let Some(error) = unrestored {
        let cause = refusal::of_apply(&error).ok_or(error)?.message;
        validated.warnings.push(format!("pods with a saved patch cannot start: {cause}"));
    }
    validated.refused.extend(refused);
    Ok(Ok((workload, validated)))
}

type Applied = Result<(Option<Workloads>, Faults), Refusal>;

async fn apply_stateful_set(
    validated: &ValidatedBindProxy,
    status: &BindProxyStatus,
    applier: &Applier<'_>,
    context: &Context,
) -> Result<Applied, ReconcileError> {
    let ours = applier.ours;
    let mut objects = build::build(validated)?;
    let earlier = match revisions::make_room(validated, &mut objects, ours, context.clock.now()) {
        Ok(earlier) => earlier,
        Err(refusal) => return Ok(Err(refusal)),
    };
    revisions::keep_servers_reachable(validated, &mut objects, ours, status);
    let (set, faults) = applier.apply(objects, earlier).await?;
    Ok(Ok((set.map(|set| Workloads { main: AppliedWorkload::StatefulSet(Box::new(set)), member: None }), faults)))
}

async fn apply_sidecars(
    validated: &ValidatedBindProxy,
    status: &BindProxyStatus,
    applier: &Applier<'_>,
) -> Result<Applied, ReconcileError> {
    let mut objects = build::build_for_sidecars(validated)?;
    let earlier = match revisions::sidecars::make_room(validated, &mut objects.config_map, applier.ours) {
        Ok(earlier) => earlier,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let config_map = objects.config_map.name_any();
    let token = match status.sidecar.as_ref().and_then(build::token_of) {
        Some(token) => token.to_owned(),
        None => build::cluster_secret::token()?,
    };
    let sidecar = build::with_token(build::sidecar(validated, &config_map), &token);
    let missing = revisions::saved_patches::missing_config_maps(validated, &config_map, applier.ours);
    let (has_config_map, mut faults) = applier.apply_for_sidecars(objects, earlier).await?;
    applier.restore(missing, &mut faults).await?;
    if !has_config_map {
        return Ok(Ok((None, faults)));
    }
    let member = match member_quota::obstacle(applier).await {
        Ok(None) => applier.member(build::member(validated, &config_map, applier.ours)).await.map(Ok),
        Ok(Some(obstacle)) => Ok(Err(obstacle)),
        Err(error) => Err(error),
    };
    let member = member.or_else(|error| refusal::of_apply(&error).map(|refusal| Err(refusal.message)).ok_or(error))?;
    Ok(Ok((Some(Workloads { main: AppliedWorkload::Sidecar(sidecar), member: Some(member) }), faults)))
}

async fn write_status(
    bind_proxy: &BindProxy,
    identity: &Identity,
    status: &BindProxyStatus,
    context: &Context,
) -> Result<(), ReconcileError> {
    let api: Api<BindProxy> = Api::namespaced(context.client.clone(), &identity.namespace);
    let patch = json!({
        "apiVersion": "bindproxy.io/v1alpha1",
        "kind": "BindProxy",
        "metadata": {"name": identity.name, "uid": bind_proxy.metadata.uid},
        // `server_certificate` writes `status.serverTLS`. A copy from the watch could undo its latest change.
        "status": BindProxyStatus { server_tls: None, ..status.clone() },
    });
    let options = PatchParams::apply(STATUS_FIELD_MANAGER).force();
    match api.patch_status(&identity.name, &options, &Patch::Apply(patch)).await {
        Ok(_) => Ok(()),
        // The BindProxy was deleted in the meantime.
        Err(kube::Error::Api(status)) if status.is_not_found() || status.is_conflict() => Ok(()),
        Err(error) => Err(ReconcileError::Status(error)),
    }
}

#[cfg(test)]
mod tests;
