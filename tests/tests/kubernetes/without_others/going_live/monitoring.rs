//! Step 10 of the guide.

use bindproxy_tests::kubernetes::Namespace;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::{SYSTEM, kubeconfig};
use bindproxy_tests::kubernetes::kubectl::must;
use bindproxy_tests::prometheus::Prometheus;
use bindproxy_tests::scratch::Scratch;

use super::desk::Desk;

/// Selects the objects as kube-prometheus-stack does.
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

/// Starts a Prometheus with the page's entries. It runs outside the cluster, so it also gets a kubeconfig.
pub(super) fn start_prometheus(desk: &Desk) -> Prometheus {
    desk.run(">bindproxy-alerts.yaml");
    let files = Scratch::new("prometheus");
    files.write("bindproxy-alerts.yaml", desk.read("bindproxy-alerts.yaml"));
    let access = format!("role: pod, kubeconfig_file: {}", kubeconfig().expect("a cluster").display());
    let entries = desk.page.take("yaml", "scrape_configs").replace("role: pod", &access);
    let configuration = format!("global: {{scrape_interval: 2s, evaluation_interval: 2s}}\n{entries}");
    Prometheus::configured(&configuration, files).expect("Prometheus is installed")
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
