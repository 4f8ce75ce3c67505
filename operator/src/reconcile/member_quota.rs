//! Keeps the extra proxy pod that the operator adds to a cluster of sidecars (the member) from taking the share of a
//! ResourceQuota that the application needs.
//!
//! A StatefulSet keeps retrying a rejected pod until the quota has room. In a full namespace, the member would take the
//! room freed when an application pod stops, and that pod could never start again.

use k8s_openapi::api::core::v1::{Container, Pod, PodSpec, ResourceQuota};
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};

use super::apply::Applier;
use super::apply_error::{ApplyError, write_error};
use super::build::CONTAINER;
use super::pod_facts::has_condition;
use super::quantity;

/// Returns the reason why the operator's extra pod for a cluster of sidecars must not be created yet.
pub(super) async fn obstacle(applier: &Applier<'_>) -> Result<Option<String>, ApplyError> {
    let Applier { client, identity, ours, .. } = *applier;
    if ours.member.is_some() {
        return Ok(None);
    }
    let quotas = Api::<ResourceQuota>::namespaced(client.clone(), &identity.namespace);
    let quotas = quotas.list(&ListParams::default()).await;
    let quotas = quotas.map_err(|source| write_error("ResourceQuotas in", &identity.namespace, "list", source))?.items;
    let is_running = |pod: &Pod| has_condition(pod, "Ready") && pod.metadata.deletion_timestamp.is_none();
    let mut application = None;
    if let Some(name) = ours.pods.iter().find(|pod| is_running(pod)).map(|pod| pod.name_any())
        && !quotas.is_empty()
    {
        // Fetch the pod, because the watch cache omits its resource requests and limits.
        let pod = Api::<Pod>::namespaced(client.clone(), &identity.namespace).get_opt(&name).await;
        application = pod.map_err(|source| write_error("Pod", &name, "read", source))?.filter(is_running);
    }
    Ok(quotas.iter().find_map(|quota| shortage(quota, application.as_ref().and_then(|pod| pod.spec.as_ref()))))
}

/// The quota must have room for the operator's extra proxy pod, and for the additional pod that a rolling update of the
/// application starts. How much the application needs is unknown while it does not run.
fn shortage(quota: &ResourceQuota, application: Option<&PodSpec>) -> Option<String> {
    let spec = quota.spec.as_ref()?;
    let selected = spec.scope_selector.iter().flat_map(|selector| selector.match_expressions.iter().flatten());
    let mut scopes = spec.scopes.iter().flatten().chain(selected.map(|requirement| &requirement.scope_name));
    if !scopes.all(|scope| matches!(scope.as_str(), "NotTerminating" | "NotBestEffort")) {
        return None;
    }
    let name = quota.name_any();
    spec.hard.iter().flatten().find_map(|(resource, hard)| {
        let resource_of_pods = Resource::named(resource)?;
        let Some(application) = application else {
            return Some(format!("it waits for the first sidecar, because the ResourceQuota {name} limits {resource}"));
        };
        let used = quota.status.as_ref().and_then(|status| quantity::parse(&status.used.as_ref()?.get(resource)?.0));
        let (hard, needed) = (quantity::parse(&hard.0)?, resource_of_pods.needed(application));
        used.is_none_or(|used| hard.saturating_sub(used) < needed).then(|| {
            format!("raise {resource} in the ResourceQuota {name} to fit it and one more pod of the application")
        })
    })
}

#[derive(Clone, Copy)]
enum Resource<'a> {
    Pods,
    Requests(&'a str),
    Limits(&'a str),
}

impl<'a> Resource<'a> {
    /// Returns `None` for a quota resource that the operator's extra proxy pod does not consume.
    fn named(name: &'a str) -> Option<Self> {
        match name.split_once('.').unwrap_or(("requests", name)) {
            (_, "pods" | "count/pods") => Some(Self::Pods),
            ("requests", name @ ("cpu" | "memory")) => Some(Self::Requests(name)),
            ("limits", name @ ("cpu" | "memory")) => Some(Self::Limits(name)),
            _ => None,
        }
    }

    /// Returns how much of this resource the operator's extra proxy pod and one more application pod need. The extra
    /// pod has the same resources as the sidecar, so the sidecar's container counts twice.
    fn needed(self, application: &PodSpec) -> i128 {
        let amount = |container: &Container| {
            let resources = container.resources.as_ref()?;
            match self {
                Self::Pods => None,
                Self::Requests(name) => quantity::parse(&resources.requests.as_ref()?.get(name)?.0),
                Self::Limits(name) => quantity::parse(&resources.limits.as_ref()?.get(name)?.0),
            }
        };
        let sidecars = application.init_containers.iter().flatten().filter(|it| it.restart_policy.is_some());
        let running = sidecars.chain(&application.containers);
        let member = running.clone().filter(|container| container.name == CONTAINER);
        match self {
            Self::Pods => 2 * quantity::ONE,
            Self::Requests(_) | Self::Limits(_) => {
                running.chain(member).filter_map(amount).fold(0, i128::saturating_add)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn application() -> PodSpec {
        let resources = |cpu, memory| json!({"requests": {"cpu": cpu}, "limits": {"memory": memory}});
        let pod = json!({
            "initContainers": [
                {"name": CONTAINER, "restartPolicy": "Always", "resources": resources("50m", "128Mi")},
                {"name": "migrate", "resources": resources("100m", "64Mi")},
            ],
            "containers": [{"name": "wiki", "resources": resources("1", "768Mi")}],
        });
        serde_json::from_value(pod).unwrap()
    }

    fn quota(spec: Value, used: Value) -> ResourceQuota {
        serde_json::from_value(json!({"metadata": {"name": "team"}, "spec": spec, "status": {"used": used}})).unwrap()
    }

    #[test]
    fn the_operators_member_pod_is_created_only_if_the_quota_has_room_for_one_more_application_pod() {
        for (resource, used, too_small, enough) in [
            ("pods", "3", "4", "5"),
            ("count/pods", "1", "1", "3"),
            ("cpu", "2", "3099m", "3100m"),
            ("requests.cpu", "2", "3", "4"),
            ("limits.memory", "1Gi", "2047Mi", "2Gi"),
        ] {
            let with = |hard| quota(json!({"hard": {resource: hard}}), json!({resource: used}));
            let message = shortage(&with(too_small), Some(&application())).unwrap();
            assert!(message.starts_with(&format!("raise {resource} in the ResourceQuota team")), "{message}");
            assert_eq!(shortage(&with(enough), Some(&application())), None, "{resource}");
            assert!(shortage(&with(enough), None).unwrap().contains("waits for the first sidecar"));
        }
    }

    #[test]
    fn a_quota_that_does_not_apply_to_the_operators_member_pod_does_not_block_it() {
        let priority = json!({"scopeName": "PriorityClass", "operator": "In", "values": ["high"]});
        for spec in [
            json!({"hard": {"services": "0", "requests.storage": "0", "requests.nvidia.com/gpu": "0"}}),
            json!({"hard": {"pods": "0"}, "scopes": ["BestEffort"]}),
            json!({"hard": {"pods": "0"}, "scopeSelector": {"matchExpressions": [priority]}}),
        ] {
            assert_eq!(shortage(&quota(spec.clone(), json!({"pods": "0"})), None), None, "{spec}");
        }
    }
}
