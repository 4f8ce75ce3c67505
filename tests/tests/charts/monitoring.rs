//! Alerts, dashboard, and monitors are rendered if the cluster has their kinds, and no placeholder from the source
//! files remains.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;

use crate::helm::{Chart, Helm, objects, of_kind, only};

/// Renders the chart with a `--set` for each of `sets`. An item of the form `--group/version/kind` instead declares a
/// kind that the cluster has.
fn rendered(sets: &[&str]) -> Result<Vec<Value>, String> {
    let mut arguments = Vec::new();
    for set in sets {
        arguments.extend(match set.strip_prefix("--") {
            Some(api) => ["--api-versions", api],
            None => ["--set", *set],
        });
    }
    Helm::Four.template(Chart::Operator, &arguments).map(|manifests| objects(&manifests))
}

fn rules(objects: &[Value]) -> Vec<Value> {
    let groups = only(objects, "PrometheusRule")["spec"]["groups"].as_array().unwrap().clone();
    groups.iter().flat_map(|group| group["rules"].as_array().unwrap().clone()).collect()
}

#[test]
fn the_prometheus_rule_has_every_alert_of_the_rule_files() {
    let on = ["prometheusRule.enabled=true", "prometheusRule.renderMode=alwaysRender"];
    let all = rules(&rendered(&on).unwrap());
    let mut wanted = BTreeSet::new();
    for name in ["proxy-alerts.yaml", "operator-alerts.yaml"] {
        let text = fs::read_to_string(Chart::Operator.folder().join("files").join(name)).unwrap();
        wanted.extend(text.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).map(str::to_owned));
    }
    let names: BTreeSet<String> = all.iter().map(|rule| rule["alert"].as_str().unwrap().to_owned()).collect();
    assert_eq!(names, wanted);
    for rule in &all {
        let expression = rule["expr"].as_str().unwrap();
        assert!(!expression.contains("$selector") && !expression.contains("{,"), "{expression}");
        let runbook = rule["annotations"]["runbook_url"].as_str().unwrap();
        assert!(runbook.starts_with("https://") && runbook.contains("/docs/runbooks/BindProxy"), "{runbook}");
    }

    let other = ["prometheusRule.runbookBaseURL=https://example.org/r/", "prometheusRule.disabled={BindProxyDown}"];
    let fewer = rules(&rendered(&[&on[..], &other].concat()).unwrap());
    assert_eq!(fewer.len(), all.len() - 1);
    assert!(fewer.iter().all(|rule| rule["alert"] != "BindProxyDown"));
    let runbook = fewer[0]["annotations"]["runbook_url"].as_str().unwrap();
    assert!(runbook.starts_with("https://example.org/r/BindProxy"), "{runbook}");
}

#[test]
fn the_rendered_dashboard_equals_the_committed_file() {
    let objects = rendered(&["grafanaDashboard.enabled=true"]).unwrap();
    let map = only(&objects, "ConfigMap");
    let file = fs::read_to_string(Chart::Operator.folder().join("files/dashboard.json")).unwrap();
    let (rendered, committed): (Value, Value) = (
        serde_json::from_str(map["data"]["bindproxy.json"].as_str().unwrap()).unwrap(),
        serde_json::from_str(&file).unwrap(),
    );
    assert_eq!(rendered, committed);
    assert_eq!(map["metadata"]["labels"]["grafana_dashboard"], "1");
}

#[test]
fn render_mode_decides_whether_a_missing_monitoring_crd_skips_the_object_renders_it_or_fails() {
    for (value, kind) in [
        ("metrics.podMonitor", "PodMonitor"),
        ("metrics.serviceMonitor", "ServiceMonitor"),
        ("prometheusRule", "PrometheusRule"),
    ] {
        let on = format!("{value}.enabled=true");
        let mode = |mode: &str| format!("{value}.renderMode={mode}");
        assert_eq!(of_kind(&rendered(&[&on]).unwrap(), kind), Vec::<&Value>::new());
        let error = rendered(&[&on, &mode("failIfMissing")]).unwrap_err();
        assert!(error.contains(&format!("{value}.enabled is true")) && error.contains(kind), "{error}");
        only(&rendered(&[&on, &mode("alwaysRender")]).unwrap(), kind);
        let api = format!("--monitoring.coreos.com/v1/{kind}");
        only(&rendered(&[&on, &mode("failIfMissing"), &api]).unwrap(), kind);
        only(&rendered(&[&on, &api]).unwrap(), kind);
    }
}

/// If the two PodMonitors had different labels, kube-prometheus-stack would scrape the operator, but no proxy.
#[test]
fn the_manual_gives_the_pod_monitors_of_the_operator_and_the_proxies_the_same_labels() {
    let page = fs::read_to_string(crate::helm::root().join("docs/operations-kubernetes.md")).unwrap();
    let (_, section) = page.split_once("\n## Monitoring\n").unwrap();
    let blocks = section.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next());
    let blocks: Vec<Value> = blocks.map(|block| serde_saphyr::from_str(block).unwrap()).collect();
    let of_operator = &blocks[0]["metrics"]["podMonitor"];
    assert!(of_operator["labels"].is_object(), "{of_operator}");
    assert_eq!(&blocks[1]["spec"]["monitoring"]["podMonitor"], of_operator);
}
