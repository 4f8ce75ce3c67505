//! Rejects the fields that make no sense for sidecars.

use crate::crd::{BindProxySpec, Drain, NetworkPolicy, Pod, ProxyProtocolMode, Rollout, Service, StatusPage};
use crate::reconcile::outcome::{Refusal, RefusalReason};

const APPLICATION: &str = "the application's own workload decides this";
const LOOPBACK: &str = "a sidecar accepts connections only from its own pod";

pub(super) fn check(spec: &BindProxySpec) -> Result<(), Refusal> {
    let BindProxySpec {
        replicas,
        image,
        listeners,
        server_tls,
        status_page,
        drain,
        rollout,
        service,
        pod_disruption_budget,
        network_policy,
        pod,
        mode: _,
        paused: _,
        upstreams: _,
        upstream_policy: _,
        relays: _,
        cache: _,
        search_cache: _,
        directory: _,
        lockout_policy: _,
        soft_lockout: _,
        spraying: _,
        sources: _,
        applications: _,
        elsewhere: _,
        cluster: _,
        limits: _,
        monitoring: _,
        audit: _,
        logging: _,
    } = spec;
    let Drain { pre_stop_seconds, timeout_seconds: _, termination_grace_period_seconds } = drain;
    let Rollout { strategy, min_ready_seconds, require_directory: _ } = rollout;
    let (usual_drain, usual_rollout) = (Drain::default(), Rollout::default());
    let fields = [
        ("replicas", *replicas != crate::crd::DEFAULT_REPLICAS, APPLICATION),
        ("drain.preStopSeconds", *pre_stop_seconds != usual_drain.pre_stop_seconds, APPLICATION),
        (
            "drain.terminationGracePeriodSeconds",
            *termination_grace_period_seconds != usual_drain.termination_grace_period_seconds,
            APPLICATION,
        ),
        ("rollout.type", *strategy != usual_rollout.strategy, APPLICATION),
        ("rollout.minReadySeconds", *min_ready_seconds != usual_rollout.min_ready_seconds, APPLICATION),
        ("podDisruptionBudget", pod_disruption_budget.is_some(), APPLICATION),
        ("service", *service != Service::default(), LOOPBACK),
        ("statusPage", *status_page != StatusPage::default(), LOOPBACK),
        ("serverTLS.certManager", server_tls.as_ref().is_some_and(|tls| tls.cert_manager.is_some()), LOOPBACK),
        (
            "listeners[].proxyProtocol",
            listeners.iter().flatten().any(|listener| listener.proxy_protocol.mode != ProxyProtocolMode::Disabled),
            LOOPBACK,
        ),
        ("networkPolicy", *network_policy != NetworkPolicy::default(), "it would also close the application's ports"),
        (
            "image.repository",
            image.as_ref().is_some_and(|image| image.repository.is_some()),
            "that image would get the application's ServiceAccount token; set the operator's proxyImage instead",
        ),
    ];
    let of_pod = pod.iter().flat_map(fields_of_pod).map(|field| (field, APPLICATION));
    let set = fields.into_iter().filter(|(_, is_set, _)| *is_set).map(|(field, _, why)| (field.to_owned(), why));
    let problems: Vec<String> =
        set.chain(of_pod).map(|(field, why)| format!("remove spec.{field} with mode Sidecar, because {why}")).collect();
    if problems.is_empty() {
        return Ok(());
    }
    Err(Refusal { reason: RefusalReason::InvalidSpec, message: problems.join("; ") })
}

fn fields_of_pod(pod: &Pod) -> Vec<String> {
    // The fields of `spec.pod` that are allowed in sidecar mode. All but the first apply only to the extra proxy pod
    // that the operator adds to the sidecars' cluster.
    const ALLOWED: [&str; 6] = ["resources", "labels", "annotations", "nodeSelector", "tolerations", "dnsConfig"];
    let all = serde_json::json!(pod);
    let names = all.as_object().into_iter().flat_map(|fields| fields.keys());
    names.filter(|name| !ALLOWED.contains(&name.as_str())).map(|name| format!("pod.{name}")).collect()
}
