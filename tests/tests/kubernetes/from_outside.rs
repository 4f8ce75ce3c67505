//! Scenario 24, inbound traffic: clients outside the cluster come through a port of a node or through a load balancer,
//! and each traffic policy preserves or hides their address as docs/operations-kubernetes.md says.
//!
//! kube-proxy is real, but there is no cloud provider, so this file plays the load balancer. It writes an address into
//! the Service's status, which is all that a cluster learns of a real one. And it routes that address to a node, like a
//! balancer that does not rewrite addresses.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use k8s_openapi::api::core::v1 as core;
use serde_json::json;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::network::Route;
use bindproxy_tests::kubernetes::{Pod, Proxies, Upstream, cluster, nodes, with_namespace};
use bindproxy_tests::scrape;

use crate::proxy_protocol::{CLIENT, FORGED, bind_after, closed, header, sources};

/// The ports of the Service.
const LDAP: u16 = 389;
const BALANCED: u16 = 1389;

#[test]
#[cfg_attr(lacks = "own_cluster", ignore = "needs a cluster that was started here")]
fn a_node_port_keeps_or_hides_the_client_address_by_its_traffic_policy() {
    with_namespace("node-port", |namespace| {
        let directory = Upstream::shared();
        let proxies = namespace.bind_proxy(
            "corp",
            &format!(
                "replicas: 1\nupstreams: [{}]\nservice: {{type: NodePort, externalTrafficPolicy: Local}}",
                directory.clear("dc1")
            ),
        );
        proxies.ready();
        let port = node_port(&proxies).expect("a port of the nodes");
        let (here, elsewhere) = homes(&proxies);
        let (here, elsewhere) = (SocketAddr::new(here, port), SocketAddr::new(elsewhere, port));

        let kept = directory.slapd.add_user("node-port-local", "right");
        answers(&proxies, here);
        refused_and_listed(&proxies, here, &kept);
        assert_eq!(sources(&proxies, &kept), [(host(), "ldap".to_owned())], "the client's address");
        assert!(!reached(elsewhere), "a node without a pod");

        // The node port must not change unless requested, because clients and firewalls have it in their
        // configurations.
        proxies.patch("spec: {service: {externalTrafficPolicy: Cluster}}");
        answers(&proxies, elsewhere);
        assert_eq!(node_port(&proxies), Some(port));
        let hidden = directory.slapd.add_user("node-port-cluster", "right");
        for node in [here, elsewhere] {
            refused_and_listed(&proxies, node, &hidden);
        }
        let seen: BTreeSet<String> = sources(&proxies, &hidden).into_iter().map(|(source, _)| source).collect();
        println!("with policy Cluster, clients are {seen:?}");
        assert!(
            !seen.is_empty() && seen.is_subset(&of_nodes(&proxies.pod(0))),
            "{seen:?} in place of the client's address"
        );

        proxies.patch("spec: {service: {type: ClusterIP, externalTrafficPolicy: null}}");
        proxies.until("the port to close", PATIENCE, || (!reached(here) && !reached(elsewhere)).then_some(()));
        assert_eq!(node_port(&proxies), None);
        assert_eq!(login(proxies.service(LDAP), &kept, "right"), Outcome::Code(0));
        proxies.ready();
        assert_eq!([&kept, &hidden].map(|name| directory.slapd.refused_binds(name)), [1, 1]);
    });
}

#[test]
#[cfg_attr(lacks = "own_cluster", ignore = "needs a cluster that was started here")]
fn a_load_balancer_keeps_or_hides_the_client_address_by_its_traffic_policy() {
    with_namespace("load-balancer", |namespace| {
        let directory = Upstream::shared();
        let proxies = namespace.bind_proxy(
            "corp",
            &format!(
                "replicas: 1
upstreams: [{}]
logging: {{level: debug}}
service: {{type: LoadBalancer, externalTrafficPolicy: Local, loadBalancerSourceRanges: ['{host}/32']}}
listeners:
- {{name: ldap, port: {LDAP}, tls: Disabled}}
- {{name: balanced, port: {BALANCED}, tls: Disabled, proxyProtocol: {{mode: V2, trustedCIDRs: ['{host}/32']}}}}",
                directory.clear("dc1"),
                host = host()
            ),
        );
        // A cloud provider takes a while to assign an address. The pods are ready without it, and serve clients inside
        // the cluster.
        proxies.ready();
        let (here, elsewhere) = homes(&proxies);
        let check =
            service(&proxies).spec.and_then(|spec| spec.health_check_node_port).expect("a port to ask for health");
        let check = u16::try_from(check).expect("a port");
        for (node, healthy) in [(here, 200), (elsewhere, 503)] {
            proxies.until("a node to say whether it has a pod", PATIENCE, || {
                let (status, _) = scrape::get(SocketAddr::new(node, check), "/healthz")?;
                (status == healthy).then_some(())
            });
        }

        let address = Ipv4Addr::new(198, 51, 100, rand::random_range(16..240));
        let _route = Route::through(address, here);
        let at = |port| SocketAddr::new(address.into(), port);
        assert!(!reached(at(LDAP)), "nobody has that address yet");
        let provided = json!({"status": {"loadBalancer": {"ingress": [{"ip": address}]}}}).to_string();
        let patch = ["patch", "service", "corp", "--subresource=status", "--type=merge", "--patch", &provided];
        let answer = namespace.kubectl(&patch);
        assert!(answer.done, "{}", answer.errors);
        answers(&proxies, at(LDAP));

        let kept = directory.slapd.add_user("balancer-local", "right");
        refused_and_listed(&proxies, at(LDAP), &kept);
        assert_eq!(sources(&proxies, &kept), [(host(), "ldap".to_owned())], "the client's address");
        // The balancer's PROXY header is accepted, because the balancer's connections come from a trusted address.
        let believed = directory.slapd.add_user("balancer-header", "right");
        assert_eq!(bind_after(at(BALANCED), &header(CLIENT), &believed, "right"), Some(0));
        for _ in 0..3 {
            assert_eq!(bind_after(at(BALANCED), &header(CLIENT), &believed, "stale"), Some(49));
        }
        let of_client = vec![(CLIENT.to_string(), "balanced".to_owned())];
        proxies
            .until("the client to be listed", PATIENCE, || (sources(&proxies, &believed) == of_client).then_some(()));

        // `externalTrafficPolicy: Cluster` hides the balancer's address like any other, so no PROXY header is trusted
        // any more, and nothing is forwarded.
        proxies.patch("spec: {service: {externalTrafficPolicy: Cluster}}");
        let pod = proxies.pod(0);
        let suspect = || closed(&pod, "balanced", "untrusted_proxy_header");
        let forged = directory.slapd.add_user("balancer-forged", "right");
        proxies.until("headers to be distrusted", PATIENCE, || {
            // Until kube-proxy applies the change, connections still come from the balancer's address.
            let _either_way = bind_after(at(BALANCED), &header(CLIENT), &believed, "stale");
            (suspect() > 0.0).then_some(())
        });
        assert_eq!(bind_after(at(BALANCED), &header(FORGED), &forged, "right"), None);
        assert_eq!(directory.slapd.binds(&forged), 0);
        assert!(!pod.log().contains(&FORGED.to_string()), "{pod} has believed a header from a node");

        // The operator owns neither the load balancer's address nor the values that the API server allocated, so
        // changes to the Service leave them alone.
        let now = service(&proxies);
        let ingress = now.status.and_then(|status| status.load_balancer).and_then(|balancer| balancer.ingress);
        assert_eq!(ingress.as_deref().and_then(|all| all.first()?.ip.clone()), Some(address.to_string()));
        assert_eq!(login(at(LDAP), &kept, "right"), Outcome::Code(0));

        // A client outside the source ranges gets no further than the node.
        proxies.patch("spec: {service: {loadBalancerSourceRanges: [192.0.2.0/24]}}");
        proxies.until("the address to be closed to this machine", PATIENCE, || (!reached(at(LDAP))).then_some(()));
        assert_eq!((directory.slapd.failures(&kept), directory.slapd.failures(&believed)), (0, 1));
    });
}

/// Returns the address of this machine, as pods see it.
fn host() -> String {
    cluster().host_address().to_string()
}

fn service(proxies: &Proxies<'_>) -> core::Service {
    proxies.namespace().get(proxies.name()).expect("the client Service")
}

/// The node port that the API server allocated for LDAP.
fn node_port(proxies: &Proxies<'_>) -> Option<u16> {
    let ports = service(proxies).spec.and_then(|spec| spec.ports).expect("ports");
    let port = ports.iter().find(|port| port.port == i32::from(LDAP)).expect("the port for LDAP").node_port;
    port.map(|number| u16::try_from(number).expect("a port"))
}

/// The addresses of the node that has the only pod, and of one that has none.
fn homes(proxies: &Proxies<'_>) -> (IpAddr, IpAddr) {
    let home = proxies.pod(0).node();
    let all = nodes::addresses();
    let elsewhere = all.iter().find(|(name, _)| **name != home).expect("a second node");
    (all[&home], *elsewhere.1)
}

/// Returns the addresses from which a node's traffic can reach the pod: the nodes' own addresses, and the gateway
/// address of the pod's node (tests/cluster/README.md).
fn of_nodes(pod: &Pod) -> BTreeSet<String> {
    let IpAddr::V4(pod) = pod.address(LDAP).ip() else { panic!("{pod}: this suite is written for IPv4") };
    let [a, b, c, _] = pod.octets();
    let own = nodes::addresses().into_values();
    own.chain([Ipv4Addr::new(a, b, c, 1).into()]).map(|address: IpAddr| address.to_string()).collect()
}

fn reached(place: SocketAddr) -> bool {
    TcpStream::connect_timeout(&place, Duration::from_secs(1)).is_ok()
}

fn answers(proxies: &Proxies<'_>, place: SocketAddr) {
    proxies.until(&format!("{place} to lead to a pod"), PATIENCE, || reached(place).then_some(()));
}

/// Logs in, so that the name is shown, and sends a stale password often enough that it is reported.
fn refused_and_listed(proxies: &Proxies<'_>, place: SocketAddr, name: &str) {
    assert_eq!(login(place, name, "right"), Outcome::Code(0), "at {place}");
    for _ in 0..3 {
        assert_eq!(login(place, name, "stale"), Outcome::Code(49), "at {place}");
    }
    proxies.until("the client to be listed", PATIENCE, || (!sources(proxies, name).is_empty()).then_some(()));
}
