//! The fields of the status beside the conditions.

use super::*;
use crate::crd::ServiceType;

#[test]
fn a_healthy_bind_proxy_has_all_fields_of_the_status() {
    let written = serde_json::to_value(Case::healthy().status()).unwrap();
    let since = "2027-01-15T08:00:00Z";
    assert_eq!(written["observedGeneration"], 4);
    assert_eq!(written["selector"], "app.kubernetes.io/instance=corp,app.kubernetes.io/name=bindproxy");
    assert_eq!(written["endpoints"], json!(["ldap://corp.mail.svc:389", "ldaps://corp.mail.svc:636"]));
    assert_eq!(written["configHash"], hash(&spec(3)).to_string());
    assert_eq!(written["upstreamSummary"], "2/2");
    assert_eq!(written["certificateNotAfter"], "2027-06-01T00:00:00Z");
    assert_eq!(written["peers"], json!({"expected": 3, "alive": 3}));
    assert_eq!(
        written["upstreams"][0],
        json!({"name": "dc1", "healthyPods": 3, "totalPods": 3, "reason": "Healthy", "lastTransitionTime": since})
    );
    let numbers = ["replicas", "readyReplicas", "updatedReplicas", "currentReplicas"].map(|name| written[name].clone());
    assert_eq!(numbers, [3, 3, 3, 3].map(|number| json!(number)));
    assert_eq!(
        written["conditions"][0],
        json!({"type": "Ready", "status": "True", "reason": "Ready", "observedGeneration": 4, "lastTransitionTime": since,
               "message": format!("3 of 3 pods are ready; all pods run configuration {}", hash(&spec(3)))})
    );
}

#[test]
fn the_earliest_expiry_date_is_reported() {
    let case = Case::healthy().with_pod(2, |pod| {
        edit_answer(pod, |answer| {
            answer
                .certificates
                .push(PodCertificate { role: "cluster".into(), not_after: "2027-02-01T00:00:00Z".into() });
            answer.certificates.push(PodCertificate { role: "later".into(), not_after: "who knows".into() });
        });
    });
    assert_eq!(case.status().certificate_not_after, Some(Time("2027-02-01T00:00:00Z".parse().unwrap())));
}

#[test]
fn a_refused_or_paused_spec_keeps_the_applied_endpoints_and_hash() {
    let listeners = |case: &mut Case| case.spec.listeners.as_mut().unwrap().truncate(1);
    let applied = Case::settled();
    for left_alone in [
        applied.clone().with(listeners).refused(RefusalReason::InvalidSpec),
        applied.clone().with(listeners).with(|case| {
            case.spec.paused = true;
            case.spec.cache.ttl_seconds = 1000;
        }),
    ] {
        let status = left_alone.status();
        assert_eq!(status.endpoints, applied.previous.endpoints);
        assert_eq!(status.config_hash, applied.previous.config_hash);
    }
    assert_eq!(applied.with(listeners).status().endpoints, ["ldap://corp.mail.svc:389"]);
}

#[test]
fn a_removed_directory_server_stays_in_the_status_while_the_spec_is_not_applied() {
    let renamed = Case::settled().with(|case| case.spec.upstreams[1].name = "dc3".into());
    assert_eq!(renamed.status().upstream_summary.as_deref(), Some("1/1"));
    check("the new name is not known yet", &renamed, "UpstreamsHealthy=Unknown/NotAsked");
    check(
        "one that fails is",
        &renamed.clone().with_pod(0, |pod| {
            edit_answer(pod, |answer| answer.upstreams[0] = down("dc1", UpstreamReason::DNSFailed, "no address"));
        }),
        "UpstreamsHealthy=False/DNSFailed",
    );
    let refused = renamed.refused(RefusalReason::InvalidSpec).status();
    let names: Vec<&str> = refused.upstreams.iter().map(|upstream| upstream.name.as_str()).collect();
    assert_eq!(names, ["dc1", "dc2"]);
}

#[test]
fn spec_warnings_appear_in_the_condition_message() {
    let case = Case::healthy().with(|case| case.warnings = vec!["there is no PodMonitor kind".into()]);
    assert_eq!(message(&case, ConditionType::Accepted), "the spec is valid; there is no PodMonitor kind");
}

#[test]
fn a_missing_permission_is_reported_with_the_field_and_the_chart_value() {
    let case = Case::settled().with(|case| {
        case.spec.network_policy.enabled = true;
        case.withheld = vec![Right::NetworkPolicies];
    });
    check("the rest runs", &case, "Ready=False/NotAccepted Accepted=False/PermissionDenied ConfigApplied=True/Applied");
    assert_eq!(
        message(&case, ConditionType::Accepted),
        "networkPolicy.enabled needs a permission that the operator does not have: set it to false, or set the \
         chart value rbac.networkPolicies to true; the rest of the spec is applied"
    );
}

#[test]
fn a_service_that_was_never_created_is_not_listed_as_an_endpoint() {
    let case = Case::healthy().with(|case| {
        case.spec.service.service_type = ServiceType::LoadBalancer;
        case.withheld = vec![Right::ExternalServices];
    });
    assert_eq!(case.status().endpoints, Vec::<String>::new());
}

#[test]
fn long_messages_are_truncated() {
    let long = "ä".repeat(40_000);
    let mut case = Case::settled();
    case.refusal = Some(Refusal { reason: RefusalReason::InvalidSpec, message: long.clone() });
    for pod in &mut case.observation.pods {
        edit_answer(pod, |answer| answer.config_error = Some(long.clone()));
    }
    for condition in case.status().conditions {
        assert!(condition.message.len() <= 32_768, "{}: {}", condition.type_, condition.message.len());
    }
    let quoted = message(&case, ConditionType::ConfigApplied);
    assert!(quoted.contains("corp-2: ä") && quoted.ends_with("[…]") && quoted.len() < 3_200, "{}", quoted.len());
}
