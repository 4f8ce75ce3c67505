//! Derives the alerts for hosts from the chart's `proxy-alerts.yaml`.
//!
//! The file for hosts includes each alert of the chart, evaluated per instance, unless the alert has the comment
//! `kubernetes-only: REASON`. Comments of the form `hosts.KEY: VALUE` adapt an alert, and a repeated key adds a line:
//!
//! - `name` and `for` keep the alert's name and duration as an earlier release published them.
//! - `per: series` removes the aggregation, so that the alert keeps all labels of its target.
//! - `expr`, `summary`, and `first` replace the expression, the summary, and the first troubleshooting step.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;

use bindproxy_tests::scratch::Scratch;
use regex::Regex;
use serde_json::Value;

use crate::{promtool, rules};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/examples/prometheus/alerts.yaml");
const RUNBOOKS: &str = concat!(env!("CARGO_PKG_REPOSITORY"), "/blob/main/docs/runbooks");
const REFRESH: &str = "BINDPROXY_REFRESH=1 cargo test --features slow --test alerts for_hosts::the_file";
const KEYS: [&str; 6] = ["name", "for", "per", "expr", "summary", "first"];

/// Scripts append rules to the generated alerts file, so it has a single rule group, which comes last.
const HEADING: &str = "\
# Alerts for proxies outside Kubernetes. Add this file to rule_files in prometheus.yml. If your job_name is not
# bindproxy, change the job label below. If one job scrapes several clusters, give the targets of each cluster their own
# value of the label `bindproxy`.
#
# In the repository, this file is generated from charts/bindproxy-operator/files/proxy-alerts.yaml.
groups:
- name: bindproxy
  rules:
";

const IN_EXPRESSIONS: [(&str, &str); 5] = [
    (r#"bindproxy!="",\$selector"#, r#"job="bindproxy""#),
    (r",\$selector|\{\$selector\}", ""),
    (r"\(namespace, bindproxy, pod\b", "(job, instance"),
    (r"\(namespace, bindproxy\b", "(job, instance"),
    (r"\s+$", ""),
];

const IN_TEXTS: [(&str, &str); 6] = [
    (r"\{\{ \$labels.namespace \}\}/\{\{ \$labels.(bindproxy|pod) \}\}", "{{ $$labels.instance }}"),
    (r" -n \{\{ \$labels.namespace \}\} --proxy \{\{ \$labels.bindproxy \}\}", ""),
    ("kubectl bindproxy", "bindproxy"),
    ("the pods' logs", "the proxy's log"),
    (r"\bspec\.", ""),
    (r"\bBindProxy([A-Z])", "Bindproxy$1"),
];

fn replaced(text: &str, replacements: &[(&str, &str)]) -> String {
    let replace = |text: String, (pattern, new): &(&str, &str)| {
        Regex::new(pattern).unwrap().replace_all(&text, *new).into_owned()
    };
    replacements.iter().fold(text.to_owned(), replace)
}

/// Returns the values of the comments `hosts.KEY`.
fn adaptations(source: &str) -> BTreeMap<&str, String> {
    let mut found = BTreeMap::<&str, Vec<&str>>::new();
    for line in source.lines().filter_map(|line| line.trim_start().strip_prefix("# hosts.")) {
        let (key, value) = line.split_once(": ").unwrap_or_else(|| panic!("hosts.{line} has no value"));
        assert!(KEYS.contains(&key), "hosts.{key} is unknown");
        found.entry(key).or_default().push(value);
    }
    found.into_iter().map(|(key, lines)| (key, lines.join("\n"))).collect()
}

fn rule_for_hosts(rule: &Value, source: &str) -> String {
    let adapted = adaptations(source);
    let text = |value: &Value| value.as_str().expect("a text").to_owned();
    let or = |key: &str, derived: String| adapted.get(key).cloned().unwrap_or(derived);
    let mut expression = text(&rule["expr"]);
    if let Some(per) = adapted.get("per") {
        assert_eq!(per, "series");
        expression = replaced(&expression, &[(r"\b(sum|min|max|avg) by \([^)]*\) ", "")]);
    }
    let description = text(&rule["annotations"]["description"]);
    let (_, first) = description.split_once("First: ").expect("the first step");
    let name = or("name", replaced(&text(&rule["alert"]), &IN_TEXTS));
    let expression = or("expr", replaced(&expression, &IN_EXPRESSIONS));
    let summary = or("summary", replaced(&text(&rule["annotations"]["summary"]), &IN_TEXTS));
    let first = or("first", replaced(first, &IN_TEXTS));
    let foreign = Regex::new(r"(?i)kube|namespace|\bpods?\b|replica|condition|secret|\$selector").unwrap();
    for part in [&expression, &summary, &first] {
        assert!(!foreign.is_match(part), "{name} needs a comment `hosts.KEY` or `kubernetes-only`: {part}");
    }
    let mut lines = vec![format!("- alert: {name}"), "  expr: |-".to_owned()];
    lines.extend(expression.lines().map(|line| format!("    {line}")));
    let wait = or("for", text(&rule["for"]));
    lines.extend((wait != "0s").then(|| format!("  for: {wait}")));
    lines.push(format!("  labels: {{severity: {}}}", text(&rule["labels"]["severity"])));
    lines.push("  annotations:".to_owned());
    lines.push(format!("    summary: {}", Value::from(summary)));
    lines.push(format!("    description: {}", Value::from(format!("First: {first}"))));
    lines.push(format!("    runbook_url: {}", text(&rule["annotations"]["runbook_url"])));
    lines.join("\n")
}

fn derive(source: &str) -> String {
    let parsed = rules::rules_of(&rules::parse(source));
    let texts: Vec<&str> = source.split("\n  - alert: ").skip(1).collect();
    assert_eq!(parsed.len(), texts.len(), "each rule must start with `  - alert: `");
    let mut derived = Vec::new();
    for (rule, text) in parsed.iter().zip(texts) {
        if !text.contains("\n    # kubernetes-only: ") {
            derived.push(rule_for_hosts(rule, text));
        }
    }
    derived.extend(source.lines().filter_map(|line| line.strip_prefix("# hosts-only: ")).map(str::to_owned));
    let mut file = HEADING.to_owned();
    for line in derived.iter().flat_map(|rule| rule.lines()) {
        writeln!(file, "  {}", line.replace("$runbookBaseURL", RUNBOOKS)).unwrap();
    }
    file
}

fn names(file: &str) -> BTreeSet<String> {
    rules::rules_of(&rules::parse(file)).iter().map(|rule| rule["alert"].as_str().expect("a name").to_owned()).collect()
}

#[test]
fn the_alerts_for_hosts_are_derived_from_the_alerts_of_the_chart() {
    let derived = derive(&rules::text("proxy-alerts.yaml"));
    if std::env::var_os("BINDPROXY_REFRESH").is_some() {
        fs::write(FILE, &derived).unwrap();
    }
    assert!(fs::read_to_string(FILE).unwrap() == derived, "{FILE} is stale; run: {REFRESH}");
}

#[test]
fn an_alert_is_omitted_from_the_rules_for_hosts_only_if_it_is_marked_kubernetes_only() {
    let source = rules::text("proxy-alerts.yaml");
    let start = "  - alert: BindProxyCacheFull\n";
    let marked = source.replace(start, &format!("{start}    # kubernetes-only: A reason.\n"));
    let with = names(&derive(&source));
    let without = names(&derive(&marked));
    assert_eq!(with.difference(&without).collect::<Vec<_>>(), ["BindproxyCacheFull"]);
}

#[test]
fn released_alert_names_do_not_change() {
    let released = "Down NoUpstream UpstreamDown UpstreamSick UpstreamCertificateEnds UpstreamDistrusted PoolExhausted \
        Lockouts LockoutNotSafe AccountsUnprotected SourceStopped NameTableFull AuditEventsLost StateFileNotWritten \
        ConfigRefused CertificateEnds Panic";
    let present = names(&fs::read_to_string(FILE).unwrap());
    for name in released.split(' ') {
        assert!(present.contains(&format!("Bindproxy{name}")), "Bindproxy{name} is missing");
    }
}

#[test]
fn the_alerts_for_hosts_fire_and_stay_silent_as_their_promtool_test_cases_expect() {
    promtool::require();
    let scratch = Scratch::new("alerts");
    scratch.write("alerts.yaml", fs::read_to_string(FILE).unwrap());
    scratch.write("cases.yaml", include_str!("cases_for_hosts.yaml"));
    promtool::test_rules(scratch.path(), &["cases.yaml".to_owned()]);
}
