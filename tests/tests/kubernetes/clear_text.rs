//! A cleartext listener in front of a directory with TLS works, but causes a warning.

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{Namespace, Upstream, with_namespace};

const WARNING: &str = "spec.listeners[0]: it accepts cleartext passwords";

/// Returns one line for each Kubernetes event that reports warnings about a spec.
fn warnings(namespace: &Namespace) -> Vec<String> {
    let columns = "jsonpath={range .items[*]}{.type} {.message}{\"\\n\"}{end}";
    let lines = namespace.must(&["get", "events", "--field-selector", "reason=SpecWarning", "-o", columns]);
    lines.lines().map(str::to_owned).collect()
}

#[test]
fn a_bind_proxy_with_a_cleartext_listener_is_ready_and_gets_one_warning_event_per_generation() {
    with_namespace("clear-text", |namespace| {
        let directory = Upstream::shared();
        namespace.config_map("directory", &[("ca.crt", &directory.ca())]);
        let spec = format!("replicas: 1\nupstreams: [{}]", directory.ldaps("dc1", "directory"));
        let proxies = namespace.bind_proxy("corp", &spec);
        let assert_warned = |generations: usize| {
            proxies.ready();
            let message = proxies.reason("Accepted", "True", "Accepted").message;
            assert!(message.contains(WARNING), "{message}");
            let events = proxies.until("the event", PATIENCE, || {
                Some(warnings(namespace)).filter(|events| events.len() >= generations)
            });
            assert_eq!(events.len(), generations, "{events:?}");
            assert!(events.iter().all(|event| event.starts_with(&format!("Warning {WARNING}"))), "{events:?}");
        };
        assert_warned(1);
        proxies.patch("spec: {cache: {ttlSeconds: 901}}");
        assert_warned(2);

        namespace.tls_secret("corp-tls", &directory.slapd.authority().server("clear-text", &[]));
        proxies.patch(
            "spec: {listeners: [{name: ldap, port: 389, tls: StartTLS, requireTLS: true}], \
             serverTLS: {secretRef: {name: corp-tls}, minVersion: TLSv1.3}}",
        );
        proxies.ready();
        assert_eq!(proxies.reason("Accepted", "True", "Accepted").message, "the spec is valid");
        assert_eq!(warnings(namespace).len(), 2);
    });
}
