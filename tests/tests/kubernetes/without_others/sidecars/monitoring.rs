//! A real Prometheus scrapes the sidecars as the example's PodMonitor says.

use serde_json::json;

use bindproxy_tests::dashboard::Dashboard;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::pod_targets;
use bindproxy_tests::prometheus::{Prometheus, hasty};
use bindproxy_tests::scratch::Scratch;

use super::wiki::{Wiki, example, objects};

/// Translates the PodMonitor, as the Prometheus operator would.
fn start_prometheus(wiki: &Wiki<'_>) -> Prometheus {
    wiki.run(">alerts.yaml");
    let files = Scratch::new("prometheus");
    let rule = std::fs::read_to_string(wiki.folder.join("alerts.yaml")).expect("the PrometheusRule");
    files.write("alerts.yaml", objects(&hasty(&rule))[0]["spec"].to_string());
    let pods = serde_json::from_str(&wiki.namespace.must(&["get", "pods", "-o", "json"])).expect("JSON");
    files.write("pods.json", pod_targets::of(&pods).to_string());
    let monitor = objects(&example("pod-monitor.yaml"))[0]["spec"].take();
    let application = &monitor["selector"]["matchLabels"]["app"];
    let endpoint = &monitor["podMetricsEndpoints"][0];
    let relabeling = &endpoint["relabelings"][0];
    let job = json!({
        "job_name": "wiki-bindproxy",
        "file_sd_configs": [{"files": ["pods.json"]}],
        "relabel_configs": [
            {"source_labels": ["__meta_kubernetes_pod_label_app"], "regex": application, "action": "keep"},
            {"source_labels": ["__meta_kubernetes_pod_container_port_name"], "regex": endpoint["port"], "action": "keep"},
            {"source_labels": ["__meta_kubernetes_namespace"], "target_label": "namespace"},
            {"source_labels": ["__meta_kubernetes_pod_name"], "target_label": "pod"},
            {"target_label": relabeling["targetLabel"], "replacement": relabeling["replacement"]},
        ],
    });
    let intervals = json!({"scrape_interval": "3s", "evaluation_interval": "3s"});
    let configuration = json!({"global": intervals, "rule_files": ["alerts.yaml"], "scrape_configs": [job]});
    Prometheus::configured(&configuration.to_string(), files)
}

/// The guesses of `attack` must raise the alerts about guessing, and no alert may call the sidecars unhealthy.
pub(super) fn expect_dashboard_and_alerts(wiki: &Wiki<'_>, attack: impl FnOnce()) {
    let namespace = wiki.namespace;
    let prometheus = start_prometheus(wiki);
    namespace.until("ten targets", PATIENCE, || prometheus.query("sum(up{bindproxy='wiki'}) == 10").pop());
    attack();
    let mut firing = Vec::new();
    namespace.until("the alerts about the guesses, and no other", PATIENCE, || {
        let mut now: Vec<String> = prometheus.firing().iter().map(|labels| labels["alertname"].clone()).collect();
        now.sort();
        if now != firing {
            println!("firing: {now:?}");
            firing = now;
        }
        (firing == ["BindProxyPasswordGuessing", "BindProxySourceStopped"]).then_some(())
    });
    assert_eq!(prometheus.rule_errors(), Some([].into()));

    let dashboard = Dashboard::read();
    for panel in dashboard.first_screen() {
        for query in dashboard.queries_of(panel, &[("namespace", namespace.name()), ("bindproxy", "wiki")]) {
            let samples = prometheus.query(&query.expression);
            println!("{}, {}: {:?}", query.panel, query.legend, samples.first().map(|sample| sample.value));
            assert!(query.shows_only_faults() || !samples.is_empty(), "{query:?}");
        }
    }
}
