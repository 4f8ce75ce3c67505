//! Step 6 of the going-live guide: monitoring.

use serde_json::{Value, json};

use bindproxy_tests::kubernetes::Namespace;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::SYSTEM;
use bindproxy_tests::kubernetes::kubectl::must;
use bindproxy_tests::pod_targets;
use bindproxy_tests::prometheus::Prometheus;
use bindproxy_tests::scratch::Scratch;

use super::desk::Desk;

/// Follows the guide's monitoring step for the Prometheus operator, and selects the monitoring objects as
/// kube-prometheus-stack does.
pub(super) fn with_the_prometheus_operator(desk: &Desk, namespace: &Namespace) {
    desk.run("cat >>values.yaml");
    desk.edit("+  monitoring:");
    let selected = |namespace| {
        let kinds = "jsonpath={.items[*].kind}";
        must(&["get", "podmonitors,prometheusrules", "-n", namespace, "-l", "release=prometheus", "-o", kinds])
    };
    assert_eq!(selected(SYSTEM), "PodMonitor PrometheusRule");
    assert_eq!(selected(namespace.name()), "PodMonitor");
}

/// Starts a Prometheus with the guide's scrape configuration. Debian builds Prometheus without `kubernetes_sd_configs`,
/// so target files replace it. They list all pods of the namespaces that the guide names, with the same labels.
pub(super) fn start_prometheus(desk: &Desk) -> Prometheus {
    desk.run(">bindproxy-alerts.yaml");
    let files = Scratch::new("prometheus");
    files.write("bindproxy-alerts.yaml", desk.read("bindproxy-alerts.yaml"));
    let mut configuration: Value = serde_saphyr::from_str(&desk.page.take("yaml", "scrape_configs")).expect("YAML");
    configuration["global"] = json!({"scrape_interval": "2s", "evaluation_interval": "2s"});
    let job = configuration["scrape_configs"][0].as_object_mut().expect("a job");
    let discovery = job.remove("kubernetes_sd_configs").expect("its discovery");
    assert_eq!(discovery[0]["role"], "pod");
    for name in discovery[0]["namespaces"]["names"].as_array().expect("namespaces").iter().filter_map(Value::as_str) {
        let pods = serde_json::from_str(&must(&["get", "pods", "-n", name, "-o", "json"])).expect("JSON");
        files.write(&format!("{name}.json"), pod_targets::of(&pods).to_string());
    }
    job.insert("file_sd_configs".to_owned(), json!([{"files": ["*.json"]}]));
    Prometheus::configured(&configuration.to_string(), files)
}

pub(super) fn expect_scraped(prometheus: &Prometheus, namespace: &Namespace) {
    let proxies = format!("namespace='{}', bindproxy='corp', pod=~'corp-[012]'", namespace.name());
    for query in [
        format!("sum(up{{{proxies}}}) == 3"),
        format!("sum(bindproxy_lockout_safe{{{proxies}}}) == 3"),
        format!("sum(bindproxy_operator_leader{{namespace='{SYSTEM}', bindproxy=''}}) == 1"),
        "count(up) == 4".to_owned(),
    ] {
        namespace.until(&query, PATIENCE, || prometheus.query(&query).pop());
    }
    let errors = namespace.until("every alert to be evaluated", PATIENCE, || prometheus.rule_errors());
    assert!(errors.is_empty(), "{errors:?}");
    let (_, rules) = bindproxy_tests::scrape::get_whole(prometheus.address(), "/api/v1/rules").expect("the rules");
    assert!(rules.contains("BindProxyLockoutNotSafe") && rules.contains("BindProxyOperatorDown"), "{rules}");
}
