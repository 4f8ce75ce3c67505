//! The Services by which pods find each other.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::merged;
use super::pod_template::{ADMIN_PORT_NAME, PEERS_PORT_NAME};
use crate::crd::Mode;
use crate::reconcile::validated::{ADMIN_PORT, ValidatedBindProxy};

/// The label that distinguishes the headless Service from the others.
const ROLE_LABEL: &str = "bindproxy.io/service";
const PEERS: &str = "peers";

/// Builds the Service NAME-peers. It includes pods that are not ready, because a pod becomes ready by connecting to the
/// others.
pub(super) fn peers_service(proxy: &ValidatedBindProxy) -> Service {
    let mut metadata = proxy.identity.metadata(proxy.identity.peers());
    metadata.labels = Some(merged(&role_label(), proxy.identity.labels()));
    Service {
        metadata,
        spec: Some(ServiceSpec {
            type_: Some("ClusterIP".to_owned()),
            cluster_ip: Some("None".to_owned()),
            publish_not_ready_addresses: Some(true),
            selector: Some(proxy.identity.pod_selector()),
            ports: Some(vec![
                port(proxy, PEERS_PORT_NAME, proxy.spec.cluster.port),
                ServicePort { app_protocol: Some("http".to_owned()), ..port(proxy, ADMIN_PORT_NAME, ADMIN_PORT) },
            ]),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

/// Builds the Service NAME-any-peer. Its address never changes, so it works while a DNS cache still says that the
/// headless Service has no pods, or only deleted ones.
pub(super) fn any_peer_service(proxy: &ValidatedBindProxy) -> Service {
    Service {
        metadata: proxy.identity.metadata(proxy.identity.any_peer()),
        spec: Some(ServiceSpec {
            type_: Some("ClusterIP".to_owned()),
            publish_not_ready_addresses: Some(true),
            selector: Some(proxy.identity.pod_selector()),
            ports: Some(vec![port(proxy, PEERS_PORT_NAME, proxy.spec.cluster.port)]),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

/// Returns labels that select only the headless Service.
pub(super) fn selector(proxy: &ValidatedBindProxy) -> BTreeMap<String, String> {
    merged(&role_label(), proxy.identity.selector())
}

fn role_label() -> BTreeMap<String, String> {
    BTreeMap::from([(ROLE_LABEL.to_owned(), PEERS.to_owned())])
}

fn port(proxy: &ValidatedBindProxy, name: &str, number: i32) -> ServicePort {
    ServicePort {
        name: Some(name.to_owned()),
        port: number,
        target_port: Some(match proxy.identity.mode {
            Mode::StatefulSet => IntOrString::String(name.to_owned()),
            // Target the port by number, because the application may have a port with the same name.
            Mode::Sidecar => IntOrString::Int(number),
        }),
        protocol: Some("TCP".to_owned()),
        ..ServicePort::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{peers_service, selector};
    use crate::reconcile::build::client_service::client_service;
    use crate::reconcile::build::fixture::{from_yaml, json_of, minimal};

    #[test]
    fn pods_find_each_other_before_they_are_ready() {
        let service = json_of(&peers_service(&minimal()));
        assert_eq!(service["metadata"]["name"], "corp-peers");
        assert_eq!(service["spec"]["clusterIP"], "None");
        assert_eq!(service["spec"]["publishNotReadyAddresses"], json!(true));
        assert_eq!(service["spec"]["ports"][0]["name"], "peers");
        assert_eq!(service["spec"]["ports"][0]["port"], 7946);
        assert_eq!(service["spec"]["ports"][1]["name"], "admin");
        assert_eq!(service["spec"]["ports"][1]["port"], 9390);
    }

    #[test]
    fn the_peers_port_follows_the_spec() {
        let proxy = from_yaml("upstreams: [{name: dc1, host: dc1.corp.example}]\ncluster: {port: 17946}");
        assert_eq!(json_of(&peers_service(&proxy))["spec"]["ports"][0]["port"], 17946);
    }

    #[test]
    fn the_selector_matches_the_headless_service_but_not_the_client_service() {
        let proxy = minimal();
        let (peers, clients) = (peers_service(&proxy), client_service(&proxy));
        let wanted = selector(&proxy);
        let found = |labels: &std::collections::BTreeMap<String, String>| {
            wanted.iter().all(|(key, value)| labels.get(key) == Some(value))
        };
        assert!(found(&peers.metadata.labels.unwrap()));
        assert!(!found(&clients.metadata.labels.unwrap()));
    }
}
