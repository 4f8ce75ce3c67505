//! A real Prometheus that scrapes the real proxy by `scrape.yaml`, as it would pods of a cluster.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use bindproxy_tests::dashboard::Dashboard;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::prometheus::{CONFIGURATION, Prometheus, hasty, pod};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::{ports, wait};
use serde_json::{Value, json};

use crate::{promtool, rules};

const SOON: Duration = Duration::from_secs(30);

/// A proxy whose directory servers are unreachable.
fn proxy() -> Proxy {
    let configuration = Configuration::default()
        .upstream("dc1", &Endpoint::tcp(ports::free_address()), "")
        .upstream("dc2", &Endpoint::tcp(ports::free_address()), "")
        .section("upstreamPolicy", "healthCheck: {intervalSeconds: 1, failureThreshold: 1}")
        .answering_when_down();
    configuration.start()
}

fn address(proxy: &Proxy) -> SocketAddr {
    proxy.admin_url().trim_start_matches("http://").parse().expect("an address")
}

/// Two pods of `mail/corp` that both point to this proxy, one terminated pod, and one unrelated pod.
fn pods(proxy: &Proxy) -> Value {
    let ours = json!({"app.kubernetes.io/name": "bindproxy", "app.kubernetes.io/instance": "corp"});
    let others = json!({"app.kubernetes.io/name": "slapd", "app.kubernetes.io/instance": "corp"});
    let mut ended = pod("mail", "corp-2", &ours, address(proxy), "admin");
    ended["status"]["phase"] = "Failed".into();
    json!({"items": [
        pod("mail", "corp-0", &ours, address(proxy), "admin"),
        pod("mail", "corp-1", &ours, address(proxy), "admin"),
        ended,
        pod("mail", "corp-3", &ours, address(proxy), "ldap"),
        pod("mail", "slapd-0", &others, address(proxy), "admin"),
    ]})
}

#[test]
fn a_scraped_proxy_gets_its_labels_its_alerts_fire_and_every_dashboard_query_can_be_evaluated() {
    let hasty: Vec<String> = rules::filled("").iter().map(|rules| hasty(rules)).collect();
    let prometheus = Prometheus::start(&hasty);
    let proxy = proxy();
    let _client = proxy.endpoint().connect();
    wait::until_true("the directories are down", SOON, || proxy.metric("bindproxy_upstream_up", &[]) == 0.0);
    prometheus.set_pods(&pods(&proxy));

    // The proxy's directory servers are unreachable, and there is no other cause for an alert.
    let firing =
        || -> BTreeSet<String> { prometheus.firing().into_iter().map(|labels| labels["alertname"].clone()).collect() };
    let wanted = ["BindProxyAllUpstreamsDown", "BindProxyUpstreamDown", "BindProxyOperatorDown"];
    wait::until_true("the alerts fire", SOON, || wanted.iter().all(|alert| firing().contains(*alert)));
    assert_eq!(firing(), wanted.map(str::to_owned).into());

    let up = prometheus.query("up");
    let pods: BTreeSet<&str> = up.iter().map(|sample| sample.labels["pod"].as_str()).collect();
    assert_eq!(pods, ["corp-0", "corp-1"].into(), "{up:?}");
    for sample in &up {
        assert_eq!((sample.labels["namespace"].as_str(), sample.labels["bindproxy"].as_str()), ("mail", "corp"));
        assert_eq!(sample.value, 1.0);
    }
    let all_down = prometheus.firing().into_iter().find(|labels| labels["alertname"] == wanted[0]).expect("it fires");
    assert_eq!((all_down["namespace"].as_str(), all_down["bindproxy"].as_str()), ("mail", "corp"));

    // promtool checks only the syntax of an expression. Whether its operands can be matched depends on the real series.
    wait::until_true("every rule was evaluated", SOON, || prometheus.rule_errors().is_some());
    assert_eq!(prometheus.rule_errors(), Some([].into()));
    wait::until_true("two samples, which a rate needs", SOON, || {
        prometheus.query("count_over_time(bindproxy_build_info[1m]) >= 2").len() == 2
    });
    let mut silent = BTreeSet::new();
    for query in Dashboard::read().queries(&[]) {
        if prometheus.query(&query.expression).is_empty() && !query.is_about_operator() && !query.shows_only_faults() {
            silent.insert(query.panel);
        }
    }
    assert_eq!(silent, BTreeSet::new(), "panels that show nothing");
}

#[test]
fn prometheus_accepts_the_scrape_configuration_with_all_alerts() {
    promtool::require();
    let scratch = bindproxy_tests::scratch::Scratch::new("alerts");
    rules::write_filled(&scratch, "");
    scratch.write("targets.json", "[]");
    let configuration =
        CONFIGURATION.replace("$targets", "targets.json").replace("$interval", "1s").replace("$rules", "*-alerts.yaml");
    scratch.write("prometheus.yaml", configuration);
    promtool::check_config(scratch.path(), "prometheus.yaml");
}
