//! Mistakes that reach all pods at once, without a rollout that could stop them.

use std::time::Duration;

use bindproxy::codec::code::SUCCESS;
use bindproxy_tests::certificates::Authority;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::{Proxies, Upstream, figures, with_namespace};
use bindproxy_tests::ports;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::Stopwatch;

use crate::plugin::Helpdesk;

/// The manual guarantees that the mistake is reported within this time.
const NAMED_WITHIN: Duration = Duration::from_secs(90);
const BRISK: &str = "rollout: {minReadySeconds: 0}\ndrain: {preStopSeconds: 0}";

fn set_upstream(proxies: &Proxies<'_>, upstream: &str) {
    proxies.patch(&format!("spec: {{upstreams: [{upstream}]}}"));
}

/// Waits until a status condition's message contains `told` and each ready pod has seen the mistake, and then logs in
/// 60 times.
fn expect_survived(proxies: &Proxies<'_>, user: &str, mistake: &str, told: &str) {
    let watch = Stopwatch::start();
    let condition = proxies.until(mistake, NAMED_WITHIN, || {
        proxies.status().conditions.into_iter().find(|it| {
            it.status == "False" && it.message.contains(told) && it.message.contains("spec.rollout.requireDirectory")
        })
    });
    figures::record_seconds(&format!("bad change: {mistake}, until a condition names it"), watch.elapsed());
    println!("{}: {}", condition.type_, condition.message);
    proxies.until("the verdict of each pod", PATIENCE, || {
        proxies.pods().iter().all(|pod| !pod.ready() || pod.statusz()["configError"].is_string()).then_some(())
    });
    let service = proxies.service(389);
    assert!((0..60).all(|_| login(service, user, "right") == Outcome::Code(SUCCESS)), "{mistake}");
}

#[test]
fn logins_keep_working_during_each_upstream_misconfiguration_and_its_fix_is_applied() {
    with_namespace("bad-change", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("bad-change", "right");
        let server = directory.secure_address();
        let right = directory.ldaps("dc1", "ca");
        namespace.config_map("ca", &[("ca.crt", &directory.ca())]);
        let policy = format!("networkPolicy: {{enabled: true, upstreamCIDRs: [{}/32]}}", server.ip());
        let proxies = namespace.bind_proxy("corp", &format!("replicas: 3\n{BRISK}\n{policy}\nupstreams: [{right}]"));
        proxies.ready().condition("UpstreamsHealthy", "True");
        let is_open = |port: &str| {
            namespace
                .must(&["get", "networkpolicy/corp", "-o", "jsonpath={.spec.egress[*].ports[*].port}"])
                .contains(port)
        };

        set_upstream(&proxies, &right.replace(&server.ip().to_string(), "dc1.nowhere.invalid"));
        expect_survived(&proxies, &user, "a typing error in host", "dc1.nowhere.invalid");
        let right_port = server.port().to_string();
        let wrong_port = ports::free_address().port().to_string();
        set_upstream(&proxies, &right.replace(&right_port, &wrong_port));
        expect_survived(&proxies, &user, "a wrong port", &wrong_port);
        assert!(is_open(&right_port) && is_open(&wrong_port));
        set_upstream(&proxies, &right);
        proxies.ready();
        proxies.until("a policy without the wrong port", PATIENCE, || (!is_open(&wrong_port)).then_some(()));

        let folder = Scratch::new("authority");
        let other = std::fs::read_to_string(Authority::new(folder.path()).ca_file).unwrap();
        namespace.config_map("ca", &[("ca.crt", &other)]);
        expect_survived(&proxies, &user, "another CA", "set tls.ca to");
        namespace.config_map("ca", &[("ca.crt", &directory.ca())]);
        proxies.ready();

        set_upstream(&proxies, &right.replace(", ca: {kind: ConfigMap, name: ca}", ""));
        expect_survived(&proxies, &user, "a patch that loses tls.ca", "set tls.ca to");
        set_upstream(&proxies, &right);
        proxies.ready().condition("UpstreamsHealthy", "True");
    });
}

#[test]
fn with_require_directory_disabled_the_pods_accept_a_change_to_a_server_that_does_not_answer() {
    with_namespace("insist", |namespace| {
        let upstream = Upstream::shared().clear("dc1");
        let spec = format!("replicas: 1\nrollout: {{requireDirectory: false}}\nupstreams: [{upstream}]");
        let proxies = namespace.bind_proxy("corp", &spec);
        proxies.ready().condition("UpstreamsHealthy", "True");
        set_upstream(&proxies, "{name: dc1, host: dc1.nowhere.invalid}");
        proxies.condition("ConfigApplied", "True");
    });
}

#[test]
fn an_expired_listener_certificate_is_reported_in_the_status_the_events_and_the_commands() {
    with_namespace("expired", |namespace| {
        let folder = Scratch::new("authority");
        namespace.tls_secret("corp-tls", &Authority::new(folder.path()).expired_server("server"));
        let tls = "serverTLS: {secretRef: {name: corp-tls}}\nlisteners: [{name: ldaps, port: 636, tls: LDAPS}]";
        let spec = format!("replicas: 1\n{tls}\nupstreams: [{}]", Upstream::shared().clear("dc1"));
        let proxies = namespace.bind_proxy("corp", &spec);
        let told = proxies.ready().reason("CertificatesValid", "False", "CertificateExpired").message;
        assert!(told.starts_with("the listeners' certificate (serverTLS) expired at 2021"), "{told}");
        proxies.until("the Warning", PATIENCE, || {
            proxies.warnings().into_iter().find(|it| it.contains("CertificateExpired"))
        });
        let help_desk = Helpdesk::of(namespace);
        for (command, part) in [("status", "CertificatesValid=False"), ("check", "WARN  certificate for localhost")] {
            let answer = help_desk.asks(&[command]);
            assert!(answer.done && answer.output.contains(&told) && answer.output.contains(part), "{}", answer.output);
        }
    });
}
