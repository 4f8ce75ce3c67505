//! The NetworkPolicy of the pods.
//!
//! Nearly all network plugins let the kubelet's probes through. If one does not, the node's network belongs in
//! `metricsFrom`.

use std::collections::BTreeSet;

use k8s_openapi::api::networking::v1::{
    IPBlock, NetworkPolicy, NetworkPolicyEgressRule, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort,
    NetworkPolicySpec,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::label_selector;
use crate::crd::{Upstream, UpstreamTlsMode};
use crate::reconcile::validated::{ADMIN_PORT, STATUS_PORT, ValidatedBindProxy};

/// The label that Kubernetes sets on every namespace.
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";
const DNS_PORT: i32 = 53;
/// A policy sees the port of the pods behind a Service, and OpenShift's name servers do not listen on 53.
const OPENSHIFT_DNS: (&str, i32) = ("openshift-dns", 5353);

/// Builds the NetworkPolicy NAME, if it is enabled.
pub(super) fn network_policy(proxy: &ValidatedBindProxy) -> Option<NetworkPolicy> {
    let wanted = &proxy.spec.network_policy;
    if !wanted.enabled {
        return None;
    }
    let identity = &proxy.identity;
    Some(NetworkPolicy {
        metadata: identity.metadata(identity.main()),
        spec: Some(NetworkPolicySpec {
            pod_selector: Some(label_selector(identity.selector())),
            policy_types: Some(vec!["Ingress".to_owned(), "Egress".to_owned()]),
            ingress: Some(ingress(proxy)),
            egress: Some(egress(proxy)),
        }),
    })
}

fn ingress(proxy: &ValidatedBindProxy) -> Vec<NetworkPolicyIngressRule> {
    let wanted = &proxy.spec.network_policy;
    let readers =
        if wanted.metrics_from.is_empty() { vec![pods_of_every_namespace()] } else { wanted.metrics_from.clone() };
    let status = proxy.spec.status_page.enabled.then_some(STATUS_PORT);
    vec![
        NetworkPolicyIngressRule {
            // Omitted, because an empty list also allows all clients but looks like the opposite.
            from: (!wanted.ingress_from.is_empty()).then(|| wanted.ingress_from.clone()),
            ports: Some(proxy.ports.iter().map(|port| port.container).chain(status).map(tcp).collect()),
        },
        NetworkPolicyIngressRule {
            from: Some(vec![pods_of_this_instance(proxy)]),
            ports: Some(vec![tcp(proxy.spec.cluster.port)]),
        },
        NetworkPolicyIngressRule {
            from: Some(operator(proxy).into_iter().chain(readers).collect()),
            ports: Some(vec![tcp(ADMIN_PORT)]),
        },
    ]
}

fn egress(proxy: &ValidatedBindProxy) -> Vec<NetworkPolicyEgressRule> {
    let mut rules = vec![
        NetworkPolicyEgressRule { to: None, ports: Some(vec![port("UDP", DNS_PORT), tcp(DNS_PORT)]) },
        NetworkPolicyEgressRule {
            to: Some(vec![pods_of_this_instance(proxy)]),
            ports: Some(vec![tcp(proxy.spec.cluster.port)]),
        },
    ];
    let networks = &proxy.spec.network_policy.upstream_cidrs;
    // Without networks, omit the rule: an empty list of destinations would allow these ports everywhere.
    if !networks.is_empty() {
        let targets = proxy.spec.relays.iter().flat_map(|relay| &relay.targets).map(|target| target.port);
        let syslog = proxy.spec.syslog().map(|syslog| syslog.port);
        let ports: BTreeSet<i32> =
            proxy.spec.upstreams.iter().map(upstream_port).chain(targets).chain(syslog).collect();
        rules.push(NetworkPolicyEgressRule {
            to: Some(networks.iter().map(|cidr| network(cidr)).collect()),
            ports: Some(ports.into_iter().map(tcp).collect()),
        });
    }
    let (namespace, dns_port) = OPENSHIFT_DNS;
    rules.push(NetworkPolicyEgressRule {
        to: Some(vec![pods_of_namespace(namespace)]),
        ports: Some(vec![port("UDP", dns_port), tcp(dns_port)]),
    });
    rules.extend(proxy.spec.network_policy.egress.iter().cloned());
    rules
}

fn upstream_port(upstream: &Upstream) -> i32 {
    upstream.port.unwrap_or(match upstream.tls.mode {
        UpstreamTlsMode::LDAPS => 636,
        UpstreamTlsMode::StartTLS | UpstreamTlsMode::Disabled => 389,
    })
}

fn pods_of_this_instance(proxy: &ValidatedBindProxy) -> NetworkPolicyPeer {
    NetworkPolicyPeer { pod_selector: Some(label_selector(proxy.identity.selector())), ..NetworkPolicyPeer::default() }
}

/// Selects the operator by its usual name, and by the labels that the chart gives it under any other name.
fn operator(proxy: &ValidatedBindProxy) -> [NetworkPolicyPeer; 2] {
    let with = |labels: &[(&str, &str)]| NetworkPolicyPeer {
        pod_selector: Some(selector_of(labels)),
        ..pods_of_namespace(&proxy.operator_namespace)
    };
    [
        with(&[("app.kubernetes.io/name", "bindproxy-operator")]),
        with(&[("app.kubernetes.io/component", "operator"), ("app.kubernetes.io/part-of", "bindproxy")]),
    ]
}

fn pods_of_namespace(name: &str) -> NetworkPolicyPeer {
    NetworkPolicyPeer {
        namespace_selector: Some(selector_of(&[(NAMESPACE_NAME, name)])),
        ..NetworkPolicyPeer::default()
    }
}

fn selector_of(labels: &[(&str, &str)]) -> LabelSelector {
    label_selector(labels.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect())
}

fn pods_of_every_namespace() -> NetworkPolicyPeer {
    NetworkPolicyPeer { namespace_selector: Some(LabelSelector::default()), ..NetworkPolicyPeer::default() }
}

fn network(cidr: &str) -> NetworkPolicyPeer {
    NetworkPolicyPeer {
        ip_block: Some(IPBlock { cidr: cidr.to_owned(), except: None }),
        ..NetworkPolicyPeer::default()
    }
}

fn tcp(number: i32) -> NetworkPolicyPort {
    port("TCP", number)
}

fn port(protocol: &str, number: i32) -> NetworkPolicyPort {
    NetworkPolicyPort { protocol: Some(protocol.to_owned()), port: Some(IntOrString::Int(number)), end_port: None }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::network_policy;
    use crate::reconcile::build::fixture::{from_yaml, full, json_of, minimal};

    fn instance() -> Value {
        json!({ "podSelector": { "matchLabels": {
            "app.kubernetes.io/name": "bindproxy", "app.kubernetes.io/instance": "corp" } } })
    }

    #[test]
    fn there_is_no_network_policy_by_default() {
        assert_eq!(network_policy(&minimal()), None);
    }

    #[test]
    fn by_default_any_client_may_log_in_and_only_pods_may_read_metrics() {
        let policy = json_of(
            &network_policy(&from_yaml(
                "upstreams: [{name: dc1, host: dc1.corp.example}]\n\
                 networkPolicy: {enabled: true, upstreamCIDRs: [10.1.2.0/24]}",
            ))
            .unwrap(),
        );
        let ingress = &policy["spec"]["ingress"];
        assert_eq!(policy["spec"]["policyTypes"], json!(["Ingress", "Egress"]));
        assert_eq!(ingress[0], json!({ "ports": [{ "protocol": "TCP", "port": 3636 }] }));
        assert_eq!(ingress[1], json!({ "from": [instance()], "ports": [{ "protocol": "TCP", "port": 7946 }] }));
        assert_eq!(
            ingress[2],
            json!({
                "from": [
                    { "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": "bindproxy-system" } },
                      "podSelector": { "matchLabels": { "app.kubernetes.io/name": "bindproxy-operator" } } },
                    { "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": "bindproxy-system" } },
                      "podSelector": { "matchLabels": {
                          "app.kubernetes.io/component": "operator", "app.kubernetes.io/part-of": "bindproxy" } } },
                    { "namespaceSelector": {} },
                ],
                "ports": [{ "protocol": "TCP", "port": 9390 }],
            })
        );
    }

    #[test]
    fn pods_reach_dns_each_other_and_the_directories_and_nothing_else() {
        let policy = json_of(
            &network_policy(&from_yaml(
                "upstreams:\n\
                 - {name: dc1, host: dc1.corp.example}\n\
                 - {name: dc2, host: dc2.corp.example, tls: {mode: StartTLS}}\n\
                 - {name: dc3, host: dc3.corp.example, port: 3269}\n\
                 - {name: dc4, host: dc4.corp.example}\n\
                 relays: [{name: mail, targets: [{name: mx1, host: mx1.corp.example, port: 25}]}]\n\
                 networkPolicy: {enabled: true, upstreamCIDRs: [10.1.2.0/24, 'fd00::/8']}",
            ))
            .unwrap(),
        );
        assert_eq!(
            policy["spec"]["egress"],
            json!([
                { "ports": [{ "protocol": "UDP", "port": 53 }, { "protocol": "TCP", "port": 53 }] },
                { "to": [instance()], "ports": [{ "protocol": "TCP", "port": 7946 }] },
                { "to": [{ "ipBlock": { "cidr": "10.1.2.0/24" } }, { "ipBlock": { "cidr": "fd00::/8" } }],
                  "ports": [{ "protocol": "TCP", "port": 25 },
                            { "protocol": "TCP", "port": 389 }, { "protocol": "TCP", "port": 636 },
                            { "protocol": "TCP", "port": 3269 }] },
                { "to": [{ "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": "openshift-dns" } } }],
                  "ports": [{ "protocol": "UDP", "port": 5353 }, { "protocol": "TCP", "port": 5353 }] },
            ])
        );
    }

    #[test]
    fn discovered_servers_are_reached_on_their_ports() {
        let proxy = from_yaml(
            "upstreams:\n\
             - {name: corp, discover: {srv: _gc._tcp.corp.example}, port: 3269}\n\
             - {name: slapd, discover: {addresses: openldap.ldap.svc.cluster.local}}\n\
             networkPolicy: {enabled: true, upstreamCIDRs: [10.1.2.0/24]}",
        );
        assert_eq!(
            json_of(&network_policy(&proxy).unwrap())["spec"]["egress"][2]["ports"],
            json!([{ "protocol": "TCP", "port": 636 }, { "protocol": "TCP", "port": 3269 }])
        );
    }

    #[test]
    fn no_egress_port_is_opened_if_no_networks_are_listed() {
        let proxy = from_yaml("upstreams: [{name: dc1, host: dc1.corp.example}]\nnetworkPolicy: {enabled: true}");
        let policy = json_of(&network_policy(&proxy).unwrap());
        assert_eq!(policy["spec"]["egress"].as_array().unwrap().len(), 3, "name servers twice, and peers");
    }

    #[test]
    fn ingress_is_limited_to_the_listed_peers_and_the_operator() {
        let policy = json_of(&network_policy(&full()).unwrap());
        let ingress = &policy["spec"]["ingress"];
        assert_eq!(ingress[0]["from"], json!([{ "podSelector": { "matchLabels": { "login": "yes" } } }]));
        assert_eq!(ingress[0]["ports"].as_array().unwrap().len(), 5, "four listeners and the status page");
        let metrics = ingress[2]["from"].as_array().unwrap();
        assert_eq!(metrics.len(), 3);
        assert_eq!(metrics[0]["podSelector"]["matchLabels"]["app.kubernetes.io/name"], "bindproxy-operator");
        assert_eq!(metrics[2]["ipBlock"]["cidr"], "10.9.0.0/24");
    }
}
