//! A Service port relays to non-LDAP servers: to the first one, or to the second while the first is down.

use std::net::SocketAddr;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{Namespace, upstream, with_namespace};
use bindproxy_tests::scrape;
use k8s_openapi::api::core::v1::Service;
use serde_json::Value;

/// The servers are the admin ports of another BindProxy, because each pod reports its name there.
const SERVERS: &str = "servers";

fn target(namespace: &Namespace, ordinal: u32, priority: u32) -> String {
    let host = format!("{SERVERS}-{ordinal}.{SERVERS}-peers.{}.svc.cluster.local", namespace.name());
    format!("{{name: server-{ordinal}, host: {host}, port: 9390, priority: {priority}}}")
}

/// Returns the name of the pod that answers a request through the relay port.
fn who_answers(relay: SocketAddr) -> Option<String> {
    let (_, body) = scrape::get(relay, "/statusz")?;
    let status: Value = serde_json::from_str(&body).ok()?;
    status["cluster"]["node"].as_str().map(str::to_owned)
}

#[test]
fn a_tcp_relay_listener_forwards_connections_to_the_first_target_that_answers() {
    with_namespace("relay", |namespace| {
        let directory = upstream::scripted();
        let servers = format!("replicas: 2\nupstreams: [{}]", upstream::clear("dc1", directory.addr()));
        let servers = namespace.bind_proxy(SERVERS, &servers);
        servers.ready();
        let proxies = namespace.bind_proxy(
            "corp",
            &format!(
                "replicas: 1\nlisteners: [{{name: http, port: 80, relay: web}}]\nrelays: [{{name: web, targets: [{}, {}]}}]",
                target(namespace, 1, 0),
                target(namespace, 0, 1)
            ),
        );
        proxies.ready();
        let port = namespace.get::<Service>("corp").and_then(|service| service.spec?.ports?.pop()).expect("a port");
        assert_eq!((port.port, port.app_protocol.as_deref()), (80, Some("tcp")));
        assert_eq!(proxies.status().endpoints, [format!("tcp://corp.{}.svc:80", namespace.name())]);
        let service = proxies.service(80);
        for _ in 0..5 {
            assert_eq!(who_answers(service).as_deref(), Some("servers-1"));
        }
        proxies.reason("RelaysHealthy", "True", "Healthy");

        servers.scale(1);
        let answers_with = |name: &str| {
            let what = format!("an answer of {name}");
            proxies.until(&what, PATIENCE, || who_answers(service).filter(|node| node == name));
        };
        answers_with("servers-0");
        let told = proxies.until("the condition to tell of it", PATIENCE, || {
            assert_eq!(who_answers(service).as_deref(), Some("servers-0"), "every client gets an answer");
            proxies.condition_now("RelaysHealthy").filter(|told| told.reason == "Degraded")
        });
        assert!(told.message.starts_with("web/server-1 (0 of 1 pods reach it): "), "{}", told.message);
        proxies.condition("Ready", "True");

        servers.scale(2);
        answers_with("servers-1");
        proxies.reason("RelaysHealthy", "True", "Healthy");
    });
}
