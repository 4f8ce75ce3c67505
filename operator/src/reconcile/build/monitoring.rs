//! Objects of the Prometheus operator.
//!
//! Prometheus adds the labels `namespace` and `pod` itself. A relabelling adds `bindproxy`, by which alerts and
//! dashboards group.

use std::collections::BTreeMap;

use kube::core::{DynamicObject, ObjectMeta};
use serde_json::{Value, json};

use super::pod_template::ADMIN_PORT_NAME;
use super::{BuildError, dynamic_object, merged, peers_service, sidecar};
use crate::crd::Mode;
use crate::reconcile::validated::ValidatedBindProxy;

const API_VERSION: &str = "monitoring.coreos.com/v1";
/// The pod label `app.kubernetes.io/instance` in Prometheus' service discovery.
const INSTANCE_OF_POD: &str = "__meta_kubernetes_pod_label_app_kubernetes_io_instance";
/// The pod label `bindproxy.io/sidecar` in Prometheus' service discovery.
const SIDECAR_OF_POD: &str = "__meta_kubernetes_pod_label_bindproxy_io_sidecar";

/// Builds the PodMonitor NAME.
pub(super) fn pod_monitor(proxy: &ValidatedBindProxy) -> Option<DynamicObject> {
    let wanted = &proxy.spec.monitoring.pod_monitor;
    if !wanted.enabled || !proxy.monitoring.pod_monitor {
        return None;
    }
    let port = match proxy.identity.mode {
        Mode::StatefulSet => ADMIN_PORT_NAME,
        Mode::Sidecar => sidecar::ADMIN_PORT_NAME,
    };
    let spec = json!({
        "selector": { "matchLabels": proxy.identity.pod_selector() },
        "podMetricsEndpoints": [endpoint(proxy, port, wanted.interval_seconds)],
    });
    Some(dynamic_object(API_VERSION, "PodMonitor", metadata(proxy, &wanted.labels), spec))
}

/// Builds the ServiceMonitor NAME. It selects the headless Service, because the other one omits pods that are not
/// ready.
pub(super) fn service_monitor(proxy: &ValidatedBindProxy) -> Option<DynamicObject> {
    let wanted = &proxy.spec.monitoring.service_monitor;
    if !wanted.enabled || !proxy.monitoring.service_monitor {
        return None;
    }
    let spec = json!({
        "selector": { "matchLabels": peers_service::selector(proxy) },
        "endpoints": [endpoint(proxy, ADMIN_PORT_NAME, wanted.interval_seconds)],
    });
    Some(dynamic_object(API_VERSION, "ServiceMonitor", metadata(proxy, &wanted.labels), spec))
}

/// Builds the PrometheusRule NAME from the rule file `alerts`, limited to this BindProxy.
///
/// In the file, `$selector` stands for label matchers and `$runbookBaseURL` for the address of the runbooks.
pub(super) fn prometheus_rule(proxy: &ValidatedBindProxy, alerts: &str) -> Result<Option<DynamicObject>, BuildError> {
    let wanted = &proxy.spec.monitoring.prometheus_rule;
    if !wanted.enabled || !proxy.monitoring.prometheus_rule {
        return Ok(None);
    }
    // Replaced in the parsed values, because quotes in the selector would break the YAML text.
    let mut spec: Value = serde_saphyr::from_str(alerts).map_err(|error| BuildError::Alerts(Box::new(error)))?;
    let selector = format!(r#"namespace="{}",bindproxy="{}""#, proxy.identity.namespace, proxy.identity.name);
    substitute(&mut spec, &[("$selector", &selector), ("$runbookBaseURL", &proxy.runbook_base_url)]);
    Ok(Some(dynamic_object(API_VERSION, "PrometheusRule", metadata(proxy, &wanted.labels), spec)))
}

fn endpoint(proxy: &ValidatedBindProxy, port: &str, interval_seconds: i32) -> Value {
    let name = match proxy.identity.mode {
        Mode::StatefulSet => INSTANCE_OF_POD,
        Mode::Sidecar => SIDECAR_OF_POD,
    };
    json!({
        "port": port,
        "path": "/metrics",
        "interval": format!("{interval_seconds}s"),
        "relabelings": [{ "action": "replace", "sourceLabels": [name], "targetLabel": "bindproxy" }],
    })
}

fn metadata(proxy: &ValidatedBindProxy, user_labels: &BTreeMap<String, String>) -> ObjectMeta {
    let mut metadata = proxy.identity.metadata(proxy.identity.main());
    metadata.labels = Some(merged(user_labels, proxy.identity.labels()));
    metadata
}

fn substitute(value: &mut Value, replacements: &[(&str, &str)]) {
    match value {
        Value::String(text) => {
            for (from, to) in replacements {
                *text = text.replace(from, to);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| substitute(item, replacements)),
        Value::Object(fields) => fields.values_mut().for_each(|field| substitute(field, replacements)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{pod_monitor, prometheus_rule, service_monitor};
    use crate::reconcile::build::ALERTS;
    use crate::reconcile::build::fixture::{from_yaml, full, json_of, minimal};
    use crate::reconcile::validated::MonitoringKinds;

    const SHORT: &str = r#"
groups:
- name: bindproxy
  rules:
  - alert: Quoted
    expr: "up{bindproxy!=\"\",$selector} == 0"
    annotations: {runbook_url: $runbookBaseURL/Quoted.md, summary: "{{ $labels.pod }}"}
  - alert: Plain
    expr: |-
      label_replace(bindproxy_draining{$selector}, "a", "$1", "b", "(.+)")
"#;

    #[test]
    fn scraped_metrics_come_from_the_admin_port_and_are_labeled_with_the_bindproxy_name() {
        let monitor = json_of(&pod_monitor(&full()).unwrap());
        assert_eq!(monitor["apiVersion"], "monitoring.coreos.com/v1");
        assert_eq!(monitor["kind"], "PodMonitor");
        assert_eq!(monitor["metadata"]["labels"]["release"], "prometheus");
        assert_eq!(monitor["metadata"]["labels"]["app.kubernetes.io/managed-by"], "bindproxy-operator");
        assert_eq!(
            monitor["spec"],
            json!({
                "selector": { "matchLabels": {
                    "app.kubernetes.io/name": "bindproxy", "app.kubernetes.io/instance": "corp" } },
                "podMetricsEndpoints": [{
                    "port": "admin", "path": "/metrics", "interval": "15s",
                    "relabelings": [{
                        "action": "replace",
                        "sourceLabels": ["__meta_kubernetes_pod_label_app_kubernetes_io_instance"],
                        "targetLabel": "bindproxy",
                    }],
                }],
            })
        );
    }

    #[test]
    fn a_service_monitor_selects_the_headless_service() {
        let mut proxy = from_yaml(
            "upstreams: [{name: dc1, host: dc1.corp.example}]\nmonitoring: {serviceMonitor: {enabled: true}}",
        );
        proxy.monitoring.service_monitor = true;
        let monitor = json_of(&service_monitor(&proxy).unwrap());
        assert_eq!(monitor["kind"], "ServiceMonitor");
        assert_eq!(monitor["spec"]["selector"]["matchLabels"]["bindproxy.io/service"], "peers");
        assert_eq!(monitor["spec"]["endpoints"][0]["port"], "admin");
        assert_eq!(monitor["spec"]["endpoints"][0]["interval"], "30s");
    }

    #[test]
    fn no_monitoring_object_is_built_if_it_is_disabled_or_its_kind_is_not_installed() {
        let mut unasked = minimal();
        unasked.monitoring = MonitoringKinds { pod_monitor: true, service_monitor: true, prometheus_rule: true };
        let mut without_kinds = full();
        without_kinds.spec.monitoring.service_monitor.enabled = true;
        without_kinds.monitoring = MonitoringKinds::default();
        for proxy in [unasked, without_kinds] {
            assert_eq!(pod_monitor(&proxy), None);
            assert_eq!(service_monitor(&proxy), None);
            assert_eq!(prometheus_rule(&proxy, SHORT).unwrap(), None);
        }
    }

    #[test]
    fn alerts_select_only_this_bindproxy() {
        let rule = json_of(&prometheus_rule(&full(), SHORT).unwrap().unwrap());
        assert_eq!(rule["kind"], "PrometheusRule");
        let rules = &rule["spec"]["groups"][0]["rules"];
        assert_eq!(rules[0]["expr"], r#"up{bindproxy!="",namespace="mail",bindproxy="corp"} == 0"#);
        assert_eq!(rules[0]["annotations"]["runbook_url"], "https://runbooks.example/Quoted.md");
        assert_eq!(rules[0]["annotations"]["summary"], "{{ $labels.pod }}");
        assert_eq!(
            rules[1]["expr"],
            r#"label_replace(bindproxy_draining{namespace="mail",bindproxy="corp"}, "a", "$1", "b", "(.+)")"#
        );
    }

    #[test]
    fn every_placeholder_in_the_shipped_alerts_is_substituted() {
        let rule = json_of(&prometheus_rule(&full(), ALERTS).unwrap().unwrap());
        let rules: Vec<&Value> = rule["spec"]["groups"]
            .as_array()
            .unwrap()
            .iter()
            .flat_map(|group| group["rules"].as_array().unwrap())
            .collect();
        assert!(rules.len() > 10);
        for rule in rules {
            assert!(rule["expr"].as_str().unwrap().contains(r#"namespace="mail",bindproxy="corp""#), "{rule}");
            assert!(
                rule["annotations"]["runbook_url"].as_str().unwrap().starts_with("https://runbooks.example/BindProxy"),
                "{rule}"
            );
        }
        let text = rule.to_string();
        assert!(!text.contains("$selector") && !text.contains("$runbookBaseURL"));
    }

    #[test]
    fn invalid_yaml_in_the_alerts_is_an_error_and_not_an_empty_rule() {
        assert!(prometheus_rule(&full(), "groups: [").is_err());
    }
}
