//! Tests of the alert rule files: what each rule must have, and that the files stay valid however their placeholders
//! are filled in.

use std::path::PathBuf;

use bindproxy_tests::scratch::Scratch;
use serde_json::Value;

use crate::exported::Exported;
use crate::expression::Expression;
use crate::promtool;

pub(crate) const BASE: &str = "https://example.org/runbooks";
const FILES: [&str; 2] = ["proxy-alerts.yaml", "operator-alerts.yaml"];
const SEVERITIES: [&str; 3] = ["critical", "warning", "info"];

/// One alerting rule.
pub(crate) struct Rule {
    pub(crate) file: &'static str,
    pub(crate) alert: String,
    pub(crate) severity: String,
    /// The expression, still containing the placeholder `$selector`.
    pub(crate) expr: String,
    pub(crate) wait: Option<String>,
    pub(crate) annotations: Value,
}

pub(crate) fn folder() -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../charts/bindproxy-operator/files"))
}

pub(crate) fn text(file: &str) -> String {
    std::fs::read_to_string(folder().join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// All rules of the proxy's and the operator's alert files.
pub(crate) fn all() -> Vec<Rule> {
    let mut rules = Vec::new();
    for file in FILES {
        for rule in rules_of(&parse(&text(file))) {
            let field = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            rules.push(Rule {
                file,
                alert: field(&rule["alert"]),
                severity: field(&rule["labels"]["severity"]),
                expr: field(&rule["expr"]),
                wait: rule["for"].as_str().map(str::to_owned),
                annotations: rule["annotations"].clone(),
            });
        }
    }
    rules
}

pub(crate) fn parse(text: &str) -> Value {
    serde_saphyr::from_str(text).unwrap_or_else(|error| panic!("{error}\nin\n{text}"))
}

pub(crate) fn rules_of(file: &Value) -> Vec<Value> {
    let groups = file["groups"].as_array().expect("groups");
    groups.iter().flat_map(|group| group["rules"].as_array().expect("rules").clone()).collect()
}

/// Writes the proxy's and the operator's alert files without selector and annotations, so that test cases need to
/// specify only the labels.
pub(crate) fn write_bare(scratch: &Scratch) {
    for file in FILES {
        let mut rules = parse(&text(file).replace("$selector", ""));
        for group in rules["groups"].as_array_mut().expect("groups") {
            for rule in group["rules"].as_array_mut().expect("rules") {
                rule.as_object_mut().expect("a rule").remove("annotations");
            }
        }
        // The rules can be written as JSON, because JSON is valid YAML.
        scratch.write(file, rules.to_string());
    }
}

/// Returns the proxy's and the operator's alert files as filled in by the chart (no selector, for all BindProxies) or
/// by the operator (for one BindProxy).
pub(crate) fn filled(selector: &str) -> [String; 2] {
    FILES.map(|file| text(file).replace("$selector", selector).replace("$runbookBaseURL", BASE))
}

/// Writes the proxy's and the operator's alert files, with this label selector in place of `$selector`.
pub(crate) fn write_filled(scratch: &Scratch, selector: &str) {
    for (file, text) in FILES.into_iter().zip(filled(selector)) {
        scratch.write(file, text);
    }
}

#[test]
fn rules_are_valid_however_the_placeholders_are_filled_in() {
    promtool::require();
    for selector in ["", r#"namespace="mail",bindproxy="corp""#, r#"namespace="bindproxy-system""#] {
        let scratch = Scratch::new("alerts");
        write_filled(&scratch, selector);
        for file in FILES {
            let filled = std::fs::read_to_string(scratch.join(file)).expect("it was written");
            let left: Vec<&str> = filled.lines().filter(|line| !line.starts_with('#') && line.contains("$s")).collect();
            assert!(left.is_empty(), "{file} with {selector:?} still has {left:?}");
            promtool::check_rules(scratch.path(), file);
        }
    }
}

#[test]
fn each_rule_has_a_severity_a_first_troubleshooting_step_and_a_runbook_link() {
    for Rule { file: _, alert, severity, expr: _, wait, annotations } in all() {
        assert!(alert.starts_with("BindProxy"), "{alert}");
        assert!(SEVERITIES.contains(&severity.as_str()), "{alert}: severity {severity:?}");
        assert!(wait.is_some(), "{alert} has no `for`");
        assert!(annotations["summary"].as_str().is_some_and(|text| text.len() < 120), "{alert}: summary");
        assert!(
            annotations["description"].as_str().is_some_and(|text| text.contains("First: ")),
            "{alert}: the description says what to do first"
        );
        assert_eq!(annotations["runbook_url"], format!("$runbookBaseURL/{alert}.md"), "{alert}");
        assert_eq!(annotations.as_object().expect("annotations").len(), 3, "{alert}");
    }
}

#[test]
fn rules_use_only_exported_metrics_and_every_selector_has_the_placeholder_for_more_labels() {
    let exported = Exported::by_everybody();
    for Rule { file, alert, expr, .. } in all() {
        let expression = Expression::parse(&expr).unwrap_or_else(|error| panic!("{alert}: {error}"));
        exported.check(&expression).unwrap_or_else(|error| panic!("{alert}: {error}"));
        for selector in &expression.selectors {
            assert!(
                selector.narrowed || selector.metric.starts_with("kube_"),
                "{alert} in {file}: write {}{{...,$selector}}",
                selector.metric
            );
        }
    }
}

#[test]
fn a_rule_uses_operator_metrics_if_and_only_if_it_is_in_the_operator_alerts_file() {
    for Rule { file, alert, expr, .. } in all() {
        let of_operator = expr.contains("bindproxy_operator_");
        assert_eq!(of_operator, file == "operator-alerts.yaml", "{alert} is in {file}");
    }
}
