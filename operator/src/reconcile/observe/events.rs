//! Finds out why a pod cannot be created, or its volume cannot be mounted. Only events contain the reason.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Event, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt as _};

use crate::reconcile::observation::{PodObservation, PodTrouble};

/// This limit is sufficient, since Kubernetes counts repeated events instead of listing them.
const MAX_EVENTS: u32 = 50;

/// Returns the kubelet's last mount error for `pod`.
pub(super) async fn failed_mount(client: &Client, namespace: &str, pod: &Pod) -> Option<PodTrouble> {
    let uid = pod.metadata.uid.as_deref()?;
    match list(client, namespace, uid, "FailedMount").await {
        Ok(events) => latest(&events).map(PodTrouble::MountFailed),
        Err(error) => {
            tracing::debug!(namespace, pod = pod.name_any(), %error, "events of a pod cannot be listed");
            let hint = format!(
                "its container has not been created, and the operator cannot list events: see kubectl describe pod {} -n {namespace}",
                pod.name_any()
            );
            Some(PodTrouble::Waiting(hint))
        }
    }
}

/// Returns why a missing pod of `set` was refused, as by a LimitRange, a quota or an admission policy.
pub(super) async fn failed_create(
    client: &Client,
    namespace: &str,
    set: Option<&StatefulSet>,
    pods: &[PodObservation],
) -> Option<String> {
    let set = set?;
    let wanted = usize::try_from(set.spec.as_ref()?.replicas?).ok()?;
    if pods.len() >= wanted {
        return None;
    }
    let mut events = list(client, namespace, set.metadata.uid.as_deref()?, "FailedCreate")
        .await
        .inspect_err(|error| tracing::debug!(namespace, %error, "events of a StatefulSet cannot be listed"))
        .ok()?;
    // Events stay for an hour. A quota that was raised since must not be blamed when a rollout replaces a pod.
    let last_created = pods.iter().filter_map(|pod| pod.created.as_ref()).map(|created| created.0).max();
    events.retain(|event| time(event) >= last_created);
    latest(&events)
}

async fn list(client: &Client, namespace: &str, uid: &str, reason: &str) -> kube::Result<Vec<Event>> {
    let fields = format!("involvedObject.uid={uid},reason={reason}");
    let parameters = ListParams::default().fields(&fields).limit(MAX_EVENTS);
    Ok(Api::<Event>::namespaced(client.clone(), namespace).list(&parameters).await?.items)
}

/// Returns the last message. Messages that name the missing object win over the kubelet's general timeout message,
/// which alternates with them.
pub(super) fn latest(events: &[Event]) -> Option<String> {
    let names_object = |event: &Event| event.message.as_deref().unwrap_or_default().starts_with("MountVolume");
    let last =
        events.iter().filter(|event| event.message.is_some()).max_by_key(|event| (names_object(event), time(event)));
    last?.message.clone()
}

fn time(event: &Event) -> Option<Timestamp> {
    let series = event.series.as_ref().and_then(|series| series.last_observed_time.as_ref()).map(|time| time.0);
    let last = event.last_timestamp.as_ref().map(|time| time.0);
    let only = event.event_time.as_ref().map(|time| time.0);
    series.max(last).max(only)
}
