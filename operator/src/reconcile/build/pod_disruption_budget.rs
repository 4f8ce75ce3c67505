use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::label_selector;
use crate::reconcile::validated::ValidatedBindProxy;

/// Builds the PodDisruptionBudget NAME. A single pod gets none, because it could only block the draining of nodes.
pub(super) fn pod_disruption_budget(proxy: &ValidatedBindProxy) -> Option<PodDisruptionBudget> {
    if !proxy.spec.wants_pod_disruption_budget() {
        return None;
    }
    let wanted = proxy.spec.pod_disruption_budget.clone().unwrap_or_default();
    let max_unavailable = match wanted.min_available {
        Some(_) => None,
        None => Some(wanted.max_unavailable.unwrap_or(IntOrString::Int(1))),
    };
    let identity = &proxy.identity;
    Some(PodDisruptionBudget {
        metadata: identity.metadata(identity.main()),
        spec: Some(PodDisruptionBudgetSpec {
            min_available: wanted.min_available,
            max_unavailable,
            selector: Some(label_selector(identity.selector())),
            // A pod that does not serve would only block the draining of its node.
            unhealthy_pod_eviction_policy: Some("AlwaysAllow".to_owned()),
        }),
        status: None,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::pod_disruption_budget;
    use crate::reconcile::build::fixture::{from_yaml, json_of, minimal};

    const UPSTREAM: &str = "upstreams: [{name: dc1, host: dc1.corp.example}]\n";

    #[test]
    fn by_default_one_pod_may_be_evicted_and_unhealthy_ones_always() {
        let budget = json_of(&pod_disruption_budget(&minimal()).unwrap());
        assert_eq!(budget["metadata"]["name"], "corp");
        assert_eq!(budget["spec"]["maxUnavailable"], 1);
        assert_eq!(budget["spec"]["minAvailable"], json!(null));
        assert_eq!(budget["spec"]["unhealthyPodEvictionPolicy"], "AlwaysAllow");
        assert_eq!(budget["spec"]["selector"]["matchLabels"]["app.kubernetes.io/instance"], "corp");
    }

    #[test]
    fn no_budget_is_built_for_a_single_pod_or_when_it_is_disabled() {
        for more in ["replicas: 1", "replicas: 0", "podDisruptionBudget: {enabled: false}"] {
            assert_eq!(pod_disruption_budget(&from_yaml(&format!("{UPSTREAM}{more}"))), None, "{more}");
        }
        assert!(pod_disruption_budget(&from_yaml(&format!("{UPSTREAM}replicas: 2"))).is_some());
    }

    #[test]
    fn the_users_budget_replaces_the_default() {
        let budget = pod_disruption_budget(&from_yaml(&format!("{UPSTREAM}podDisruptionBudget: {{minAvailable: 2}}")));
        let budget = json_of(&budget.unwrap());
        assert_eq!(budget["spec"]["minAvailable"], 2);
        assert_eq!(budget["spec"]["maxUnavailable"], json!(null));
        let budget =
            pod_disruption_budget(&from_yaml(&format!("{UPSTREAM}podDisruptionBudget: {{maxUnavailable: 50%}}")));
        assert_eq!(json_of(&budget.unwrap())["spec"]["maxUnavailable"], "50%");
    }
}
