//! Scenario 6: a new TTL, a new directory server, and a new CA reach pods that keep running.

use std::time::Duration;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::{Clients, Proxies, Upstream, figures, with_namespace};
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait::Stopwatch;

/// A changed field of the spec takes effect in every pod, without restarting a container or closing a connection.
#[test]
fn a_new_ttl_and_a_new_directory_apply_without_a_restart() {
    with_namespace("hot-reload", |namespace| {
        let directory = Upstream::shared();
        let (user, phone) =
            (directory.slapd.add_user("hot-reload", "right"), directory.slapd.add_user("hot-reload-phone", "right"));
        let proxies = namespace.bind_proxy(
            "corp",
            &format!("replicas: 3\ncache: {{firstTTLSeconds: 900}}\nupstreams: [{}]", directory.clear("dc1")),
        );
        proxies.ready();
        let before = proxies.incarnations();
        let logins =
            Clients::at(proxies.addresses(), &user, "right").count(6).every(Duration::from_millis(500)).start();
        assert_eq!(login(proxies.addresses()[0], &phone, "stale"), Outcome::Code(49));

        applied(&proxies, "another TTL", "spec: {cache: {ttlSeconds: 2, firstTTLSeconds: 2}}");
        // Failures that are already cached keep their TTL, so use another password to see the new TTL.
        assert_eq!(login(proxies.addresses()[0], &phone, "stale too"), Outcome::Code(49));
        assert_eq!(directory.slapd.binds(&phone), 2, "one bind for each of two passwords");
        proxies.until("the new TTL", PATIENCE, || {
            assert_eq!(login(proxies.addresses()[1], &phone, "stale too"), Outcome::Code(49));
            (directory.slapd.binds(&phone) == 3).then_some(())
        });

        let other = Upstream::start(Settings::default());
        let upstreams = format!("spec: {{upstreams: [{}, {}]}}", directory.clear("dc1"), other.clear("dc2"));
        applied(&proxies, "another directory server", &upstreams);
        for pod in proxies.pods() {
            let names: Vec<_> = pod.statusz()["upstreams"].as_array().expect("a list").clone();
            assert_eq!(names.iter().map(|upstream| &upstream["name"]).collect::<Vec<_>>(), ["dc1", "dc2"], "{pod}");
        }
        proxies.condition("UpstreamsHealthy", "True");
        proxies.until("both in the summary", PATIENCE, || {
            (proxies.status().upstream_summary.as_deref() == Some("2/2")).then_some(())
        });

        let log = logins.stop();
        println!("{log}");
        log.expect_only(0);
        assert_eq!(proxies.incarnations(), before, "pods and their restarts");
    });
}

/// The pods trust whichever CAs a user-managed ConfigMap currently holds. They trust the second CA as soon as it is
/// added, and stop trusting the first once it is removed.
#[test]
fn a_new_ca_applies_without_a_restart() {
    with_namespace("rotate-ca", |namespace| {
        let first = Upstream::shared();
        let second = Upstream::start(Settings::default());
        let user = first.slapd.add_user("rotate-ca", "right");
        second.slapd.add_user("rotate-ca", "right");
        namespace.config_map("directories", &[("ca.crt", &first.ca())]);
        let upstreams = format!("{}, {}", first.ldaps("dc1", "directories"), second.ldaps("dc2", "directories"));
        let policy =
            "{idleTimeoutSeconds: 1, healthCheck: {intervalSeconds: 1, failureThreshold: 1, successThreshold: 1}}";
        let proxies =
            namespace.bind_proxy("corp", &format!("replicas: 2\nupstreams: [{upstreams}]\nupstreamPolicy: {policy}"));
        proxies.ready();
        proxies.reason("UpstreamsHealthy", "False", "TLSVerifyFailed");
        let before = proxies.incarnations();
        // The proxy disconnects the logged-in clients of a server that is no longer trusted.
        let clients = Clients::at(proxies.addresses(), &user, "right").retrying();
        let logins = clients.count(2).every(Duration::from_millis(500)).start();

        let watch = Stopwatch::start();
        namespace.config_map("directories", &[("ca.crt", &format!("{}{}", first.ca(), second.ca()))]);
        proxies.condition("UpstreamsHealthy", "True");
        figures::record_seconds("hot reload: authority in a ConfigMap, until every pod believes it", watch.elapsed());

        namespace.config_map("directories", &[("ca.crt", &second.ca())]);
        proxies.until("pods that do not believe the first authority", PATIENCE, || {
            let upstreams = proxies.status().upstreams;
            let failed = |name: &str| {
                upstreams.iter().any(|one| one.name == name && one.healthy_pods == 0 && one.total_pods == 2)
            };
            (failed("dc1") && !failed("dc2")).then_some(())
        });
        let told = proxies.reason("UpstreamsHealthy", "False", "TLSVerifyFailed");
        assert!(told.message.contains("dc1"), "{}", told.message);
        proxies.condition("Ready", "True");

        let log = logins.stop();
        println!("{log}");
        log.expect_only(0);
        assert_eq!(proxies.incarnations(), before, "pods and their restarts");
    });
}

/// Patches the spec, and waits until every pod reports that it has applied the change.
fn applied(proxies: &Proxies<'_>, what: &str, patch: &str) {
    let watch = Stopwatch::start();
    proxies.patch(patch);
    proxies.condition("ConfigApplied", "True");
    let took = watch.elapsed();
    figures::record_seconds(&format!("hot reload: {what}, from patch to ConfigApplied, 3 replicas"), took);
    let hash = proxies.status().config_hash.expect("a hash");
    for pod in proxies.pods() {
        assert_eq!(pod.statusz()["configHash"], hash.as_str(), "{pod}");
    }
}
