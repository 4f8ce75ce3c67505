//! The Service for clients.
//!
//! It sets neither `nodePort` nor a cluster address, so the values that the API server has assigned are kept.

use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::merged;
use crate::crd::{ProxyProtocolMode, TrafficPolicy};
use crate::reconcile::validated::{ListenerPort, ValidatedBindProxy};

/// Builds the Service NAME, which selects ready pods.
pub(super) fn client_service(proxy: &ValidatedBindProxy) -> Service {
    let wanted = &proxy.spec.service;
    let mut metadata = proxy.identity.metadata(proxy.identity.main());
    metadata.labels = Some(merged(&wanted.labels, proxy.identity.labels()));
    metadata.annotations = (!wanted.annotations.is_empty()).then(|| wanted.annotations.clone());
    Service {
        metadata,
        spec: Some(ServiceSpec {
            type_: Some(wanted.service_type.as_str().to_owned()),
            selector: Some(proxy.identity.selector()),
            ports: Some(proxy.ports.iter().map(|port| service_port(proxy, port)).collect()),
            publish_not_ready_addresses: Some(false),
            external_traffic_policy: wanted.external_traffic_policy.map(policy),
            internal_traffic_policy: wanted.internal_traffic_policy.map(policy),
            traffic_distribution: wanted.traffic_distribution.clone(),
            load_balancer_class: wanted.load_balancer_class.clone(),
            load_balancer_source_ranges: wanted.load_balancer_source_ranges.clone(),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

fn service_port(proxy: &ValidatedBindProxy, port: &ListenerPort) -> ServicePort {
    ServicePort {
        name: Some(port.name.clone()),
        port: port.service,
        // Target the port by name, because the same number may belong to another listener in a pod of an older
        // revision.
        target_port: Some(IntOrString::String(port.name.clone())),
        protocol: Some("TCP".to_owned()),
        app_protocol: app_protocol(proxy, port).map(str::to_owned),
        ..ServicePort::default()
    }
}

/// Returns the IANA name of the protocol, or `tcp` if a PROXY header comes first or the protocol is not known. Without
/// a name, a service mesh waits for the client's first bytes, and protocols in which the server speaks first hang.
fn app_protocol(proxy: &ValidatedBindProxy, port: &ListenerPort) -> Option<&'static str> {
    let listener = proxy.spec.effective_listeners().into_iter().find(|listener| listener.name == port.name)?;
    match (&listener.relay, listener.proxy_protocol.mode) {
        (Some(_), _) | (None, ProxyProtocolMode::V1 | ProxyProtocolMode::V2) => Some("tcp"),
        (None, ProxyProtocolMode::Disabled) => listener.tls().scheme(),
    }
}

fn policy(policy: TrafficPolicy) -> String {
    policy.as_str().to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::client_service;
    use crate::reconcile::build::fixture::{from_yaml, full, json_of, minimal};

    #[test]
    fn the_service_selects_ready_pods_and_targets_their_ports_by_name() {
        let service = json_of(&client_service(&minimal()));
        assert_eq!(service["metadata"]["name"], "corp");
        assert_eq!(service["spec"]["type"], "ClusterIP");
        assert_eq!(service["spec"]["publishNotReadyAddresses"], json!(false));
        assert_eq!(
            service["spec"]["selector"],
            json!({ "app.kubernetes.io/name": "bindproxy", "app.kubernetes.io/instance": "corp" })
        );
        assert_eq!(
            service["spec"]["ports"],
            json!([{ "name": "ldaps", "port": 636, "targetPort": "ldaps", "protocol": "TCP", "appProtocol": "ldaps" }])
        );
    }

    #[test]
    fn the_users_options_are_set_and_node_ports_and_cluster_ip_are_left_to_the_api_server() {
        let service = json_of(&client_service(&full()));
        let spec = &service["spec"];
        assert_eq!(spec["type"], "LoadBalancer");
        assert_eq!(spec["externalTrafficPolicy"], "Local");
        assert_eq!(spec["internalTrafficPolicy"], "Cluster");
        assert_eq!(spec["trafficDistribution"], "PreferSameZone");
        assert_eq!(spec["loadBalancerClass"], "example.net/nlb");
        assert_eq!(spec["loadBalancerSourceRanges"], json!(["192.0.2.0/24"]));
        assert_eq!(spec["ports"][1]["appProtocol"], "ldaps");
        assert_eq!(spec["ports"][2]["appProtocol"], "tcp", "a PROXY header comes first");
        assert_eq!(spec["ports"][3]["appProtocol"], "tcp", "a relay passes on any protocol");
        for port in spec["ports"].as_array().unwrap() {
            assert_eq!(port["nodePort"], json!(null));
        }
        assert_eq!(spec["clusterIP"], json!(null));
        assert_eq!(service["metadata"]["annotations"], json!({ "example.net/name": "ldap.corp.example" }));
    }

    #[test]
    fn service_labels_from_the_spec_do_not_replace_the_operators_labels() {
        let proxy = from_yaml(
            "upstreams: [{name: dc1, host: dc1.corp.example}]\n\
             service: {labels: {team: directory, app.kubernetes.io/instance: other, app.kubernetes.io/managed-by: me}}",
        );
        let service = json_of(&client_service(&proxy));
        let labels = &service["metadata"]["labels"];
        assert_eq!(labels["team"], "directory");
        assert_eq!(labels["app.kubernetes.io/instance"], "corp");
        assert_eq!(labels["app.kubernetes.io/managed-by"], "bindproxy-operator");
    }
}
