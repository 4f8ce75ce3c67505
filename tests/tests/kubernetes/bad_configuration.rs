//! Scenario 7: the status reports each mistake in a spec with its remedy, and running pods keep serving. What the API
//! server refuses by itself is in crd_rules.rs.

use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{LDAPS_PORT, Outcome, login};
use bindproxy_tests::kubernetes::{Proxies, Upstream, with_namespace};
use bindproxy_tests::ldap::{Endpoint, Security};
use bindproxy_tests::scratch::Scratch;

/// Running pods reject the new contents of the ConfigMap, report their own error, and keep their current configuration.
#[test]
fn a_ca_file_that_is_not_pem_is_rejected_by_running_pods() {
    with_namespace("bad-ca", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("bad-ca", "right");
        namespace.config_map("directories", &[("ca.crt", &directory.ca())]);
        let spec = format!("replicas: 2\nupstreams: [{}]", directory.ldaps("dc1", "directories"));
        let proxies = namespace.bind_proxy("corp", &spec);
        proxies.ready();
        let before = proxies.incarnations();
        let hash = proxies.status().config_hash;

        namespace.config_map("directories", &[("ca.crt", "this is no certificate\n")]);
        let refused = proxies.reason("ConfigApplied", "False", "Rejected");
        assert!(refused.message.contains("upstreams[0].tls.caFile"), "{}", refused.message);
        assert!(refused.message.contains("corp-"), "the pod is named: {}", refused.message);
        proxies.reason("Ready", "False", "ConfigPending");
        proxies.condition("Available", "True");
        all_log_in(&proxies, &user);
        assert_eq!(proxies.status().config_hash, hash);

        namespace.config_map("directories", &[("ca.crt", &directory.ca())]);
        proxies.condition("ConfigApplied", "True");
        proxies.ready();
        all_log_in(&proxies, &user);
        assert_eq!(proxies.incarnations(), before, "pods and their restarts");
    });
}

/// A pod that never had a valid configuration exits, and its last message appears in the status.
#[test]
fn a_ca_file_that_is_not_pem_keeps_new_pods_from_starting() {
    with_namespace("bad-ca-first", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("bad-ca-first", "right");
        namespace.config_map("directories", &[("ca.crt", "this is no certificate\n")]);
        let spec = format!("replicas: 1\nupstreams: [{}]", directory.ldaps("dc1", "directories"));
        let proxies = namespace.bind_proxy("corp", &spec);
        let refused = proxies.reason("ConfigApplied", "False", "Rejected");
        assert!(refused.message.contains("upstreams[0].tls.caFile"), "{}", refused.message);
        proxies.condition("Accepted", "True");
        proxies.condition("Ready", "False");

        namespace.config_map("directories", &[("ca.crt", &directory.ca())]);
        proxies.ready();
        all_log_in(&proxies, &user);
    });
}

/// A host name that does not resolve affects only that directory server. The others keep serving.
#[test]
fn a_host_that_does_not_resolve_is_reported() {
    with_namespace("bad-host", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("bad-host", "right");
        let proxies = namespace.bind_proxy("corp", &format!("replicas: 2\nupstreams: [{}]", directory.clear("dc1")));
        proxies.ready();
        let before = proxies.incarnations();

        let nowhere = "{name: dc2, host: dc2.nowhere.invalid, priority: 1}";
        proxies.patch(&format!("spec: {{upstreams: [{}, {nowhere}]}}", directory.clear("dc1")));
        let told = proxies.reason("UpstreamsHealthy", "False", "DNSFailed");
        assert!(told.message.contains("dc2"), "{}", told.message);
        assert!(!told.message.contains("dc1"), "{}", told.message);
        proxies.condition("ConfigApplied", "True");
        proxies.condition("Ready", "True");
        assert_eq!(proxies.status().upstream_summary.as_deref(), Some("1/2"));
        all_log_in(&proxies, &user);

        proxies.patch(&format!("spec: {{upstreams: [{}]}}", directory.clear("dc1")));
        proxies.condition("UpstreamsHealthy", "True");
        assert_eq!(proxies.incarnations(), before, "pods and their restarts");
    });
}

/// The operator cannot read Secrets, so the status quotes the kubelet's report that one is missing. One pod waits for
/// the Secret. The others keep serving as before, even after a restart, and load the changes that they can apply.
#[test]
fn a_missing_secret_stops_one_pod_and_is_reported() {
    with_namespace("no-secret", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("no-secret", "right");
        // There are no clients, so the rollout needs no pauses.
        let pauses = "rollout: {minReadySeconds: 0}\ndrain: {preStopSeconds: 0}";
        let proxies =
            namespace.bind_proxy("corp", &format!("replicas: 3\n{pauses}\nupstreams: [{}]", directory.clear("dc1")));
        proxies.ready();

        proxies.patch(
            "spec: {serverTLS: {secretRef: {name: corp-tls}}, listeners: [{name: ldap, port: 389, tls: Disabled}, {name: ldaps, port: 636, tls: LDAPS}]}",
        );
        proxies.until("the last pod to be replaced", PATIENCE, || {
            proxies.pods().into_iter().find(|pod| pod.ordinal() == 2 && !pod.ready())
        });
        let first = proxies.pod(0);
        first.delete();
        proxies.until("another first pod", PATIENCE, || {
            proxies.pods().into_iter().find(|pod| pod.ordinal() == 0 && pod.uid() != first.uid() && pod.ready())
        });
        let old = [proxies.pod(0), proxies.pod(1)];
        let hash = old[1].statusz()["configHash"].clone();
        proxies.patch("spec: {cache: {ttlSeconds: 600}}");
        proxies.until("the other TTL at the old pods", PATIENCE, || {
            old.iter().all(|pod| pod.statusz()["configHash"] != hash).then_some(())
        });
        for pod in &old {
            assert!(pod.restarts() == 0 && pod.statusz()["configError"].is_null(), "{pod}");
        }
        let told = proxies.reason("ConfigApplied", "False", "MountFailed");
        assert!(told.message.contains("corp-tls"), "{}", told.message);
        proxies.condition("Accepted", "True");
        assert_eq!(proxies.addresses().len(), 2, "one pod waits and the others serve");
        all_log_in(&proxies, &user);

        let scratch = Scratch::new("no-secret");
        let authority = Authority::new(scratch.path());
        namespace.tls_secret("corp-tls", &authority.server("server", &[]));
        // A kubelet retries a failed volume mount after two minutes at most.
        proxies.condition_within("ConfigApplied", "True", None, Duration::from_secs(240));
        proxies.ready();
        for pod in proxies.pods() {
            let secure = Endpoint::tcp(pod.address(LDAPS_PORT)).secured(Security::Ldaps, &authority.ca_file);
            assert_eq!(secure.connect().bind(&user, "right"), 0, "{pod}");
        }
        proxies.until("the end of the old pods' ConfigMap", PATIENCE, || {
            namespace.get::<ConfigMap>("corp-config").is_none().then_some(())
        });
    });
}

/// The operator can check that a ConfigMap exists before it changes anything.
#[test]
fn a_spec_with_a_missing_config_map_is_refused_before_anything_changes() {
    with_namespace("no-config-map", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("no-config-map", "right");
        let pauses = "rollout: {minReadySeconds: 0}\ndrain: {preStopSeconds: 0}";
        let proxies =
            namespace.bind_proxy("corp", &format!("replicas: 1\n{pauses}\nupstreams: [{}]", directory.clear("dc1")));
        proxies.ready();
        let before = proxies.incarnations();

        proxies.patch(&format!("spec: {{replicas: 2, upstreams: [{}]}}", directory.ldaps("dc1", "directories")));
        let told = proxies.reason("Accepted", "False", "ReferenceNotFound");
        assert!(told.message.contains("upstreams[dc1].tls.ca") && told.message.contains("directories"), "{told:?}");
        proxies.reason("Ready", "False", "NotAccepted");
        assert_eq!(proxies.incarnations(), before, "nothing of the refused spec was applied");
        all_log_in(&proxies, &user);

        namespace.config_map("directories", &[("other", "x")]);
        let told = proxies.until("the missing key", PATIENCE, || {
            let told = proxies.condition_now("Accepted")?;
            told.message.contains("has no key ca.crt").then_some(told)
        });
        assert_eq!((told.status.as_str(), told.reason.as_str()), ("False", "ReferenceNotFound"));

        namespace.config_map("directories", &[("ca.crt", &directory.ca())]);
        proxies.condition("Accepted", "True");
        proxies.ready();
        proxies.condition("UpstreamsHealthy", "True");
        all_log_in(&proxies, &user);
    });
}

/// Asserts that every ready pod accepts the correct password.
fn all_log_in(proxies: &Proxies<'_>, user: &str) {
    let pods = proxies.addresses();
    assert!(!pods.is_empty(), "no pod is ready");
    for pod in pods {
        assert_eq!(login(pod, user, "right"), Outcome::Code(0), "at {pod}");
    }
}
