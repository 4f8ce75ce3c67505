//! Tests of `docs/runbooks`: each alert has a page, each page has an alert, and all pages have the same structure.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use bindproxy_tests::scratch::Scratch;
use regex::Regex;
use serde_json::{Value, json};

use crate::exported::Exported;
use crate::expression::Expression;
use crate::{promtool, rules, without_kubernetes};

/// The URL prefix under which the files of this repository are published.
const SOURCES: &str = concat!(env!("CARGO_PKG_REPOSITORY"), "/blob/main/");
const SECTIONS: [&str; 4] = ["## Impact", "## Diagnosis", "## Mitigation", "## When to ignore"];

fn pages() -> BTreeMap<String, String> {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/runbooks");
    let entries = std::fs::read_dir(folder).expect("the folder of the runbooks");
    let pages = entries.map(|entry| {
        let path = entry.expect("an entry").path();
        let name = path.file_stem().expect("a name").to_string_lossy().into_owned();
        (name, std::fs::read_to_string(&path).expect("a page"))
    });
    pages.collect()
}

/// Returns each alert for proxies outside Kubernetes, with the name of the runbook page to which it links.
fn pages_for_hosts() -> Vec<(String, String)> {
    let file = rules::parse(without_kubernetes::ALERTS);
    let folder = format!("{SOURCES}docs/runbooks/");
    let mut pages = Vec::new();
    for group in file["groups"].as_array().expect("groups") {
        for rule in group["rules"].as_array().expect("rules") {
            let alert = rule["alert"].as_str().expect("a name");
            let link = rule["annotations"]["runbook_url"].as_str().unwrap_or_default();
            let page = link.strip_prefix(folder.as_str()).and_then(|name| name.strip_suffix(".md"));
            let page = page.unwrap_or_else(|| panic!("{alert} has no runbook_url in {folder}"));
            pages.push((alert.to_owned(), page.to_owned()));
        }
    }
    pages
}

/// Returns the severities of each alert. An alert that exists only for hosts is listed under the name of its page,
/// without severities.
fn alerts() -> BTreeMap<String, BTreeSet<String>> {
    let mut alerts = BTreeMap::<String, BTreeSet<String>>::new();
    for rule in rules::all() {
        alerts.entry(rule.alert).or_default().insert(rule.severity);
    }
    for (_, page) in pages_for_hosts() {
        alerts.entry(page).or_default();
    }
    alerts
}

#[test]
fn each_alert_for_hosts_links_to_a_runbook_page_and_is_in_the_runbook_index() {
    let pages = pages();
    let alerts = pages_for_hosts();
    assert!(alerts.len() >= 17, "{alerts:?}");
    for (alert, page) in alerts {
        assert!(pages.contains_key(&page), "{alert}: there is no {page}");
        let row = pages["README"].lines().find(|line| line.starts_with(&format!("| [{page}]")));
        assert!(row.unwrap_or_default().contains(&format!("`{alert}`")), "the index lacks {alert} beside {page}");
    }
}

#[test]
fn each_alert_has_a_page_and_each_page_an_alert() {
    let mut pages = pages();
    let index = pages.remove("README").expect("the index");
    let alerts = alerts();
    assert_eq!(pages.keys().collect::<Vec<_>>(), alerts.keys().collect::<Vec<_>>());
    for (alert, severities) in &alerts {
        let row = index.lines().find(|line| line.starts_with(&format!("| [{alert}]({alert}.md)")));
        let row = row.unwrap_or_else(|| panic!("{alert} is not in the index"));
        for severity in severities {
            assert!(row.contains(severity.as_str()), "the index does not say that {alert} is {severity}");
        }
    }
    assert_eq!(index.lines().filter(|line| line.starts_with("| [")).count(), alerts.len());
}

#[test]
fn the_link_of_each_alert_leads_to_its_page() {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let values = std::fs::read_to_string(repository.join("charts/bindproxy-operator/values.yaml")).expect("values");
    let base = rules::parse(&values)["prometheusRule"]["runbookBaseURL"].as_str().expect("a URL").to_owned();
    for rule in rules::all() {
        let link = rule.annotations["runbook_url"].as_str().expect("a link").replace("$runbookBaseURL", &base);
        let page = link.strip_prefix(SOURCES).unwrap_or_else(|| panic!("{link} does not begin with {SOURCES}"));
        assert!(repository.join(page).is_file(), "{}: there is no {page}", rule.alert);
    }
}

#[test]
fn runbook_pages_have_the_same_structure_and_state_the_severity_of_their_alert() {
    let alerts = alerts();
    for (name, text) in pages().into_iter().filter(|(name, _)| name != "README") {
        assert!(text.starts_with(&format!("# {name}\n\n**Severity**: ")), "{name}: title");
        let severity = text.lines().nth(2).expect("the severity");
        for wanted in &alerts[&name] {
            assert!(severity.contains(wanted.as_str()), "{name} is {wanted}");
        }
        let sections: Vec<&str> = text.lines().filter(|line| line.starts_with("## ")).collect();
        assert_eq!(sections, SECTIONS, "{name}");
    }
}

/// Returns each PromQL query in the runbooks, with the name of its page. Every page has one.
fn queries() -> Vec<(String, String)> {
    let mut queries = Vec::new();
    for (name, text) in pages().into_iter().filter(|(name, _)| name != "README") {
        assert!(text.contains("```promql\n"), "{name} has no query");
        let blocks = text.split("```promql\n").skip(1).map(|rest| rest.split_once("```").expect("its end").0);
        queries.extend(blocks.map(|query| (name.clone(), query.to_owned())));
    }
    queries
}

#[test]
fn prometheus_parses_every_query() {
    promtool::require();
    let rules: Vec<Value> = queries().into_iter().map(|(name, query)| json!({"alert": name, "expr": query})).collect();
    let scratch = Scratch::new("runbooks");
    scratch.write("queries.yaml", json!({"groups": [{"name": "runbooks", "rules": rules}]}).to_string());
    promtool::check_rules(scratch.path(), "queries.yaml");
}

#[test]
fn queries_use_only_exported_metrics() {
    let exported = Exported::by_everybody();
    let without_braces = Regex::new(r"\b((?:bindproxy|kube|process)_\w+)([^\w{])").expect("a pattern");
    for (name, query) in queries() {
        let checked = Expression::parse(&without_braces.replace_all(&query, "$1{}$2"));
        checked.and_then(|expression| exported.check(&expression)).unwrap_or_else(|error| panic!("{name}: {error}"));
    }
}

#[test]
fn each_runbook_page_names_the_metric_of_its_alert_and_only_labels_that_exist() {
    let (exported, pages) = (Exported::by_everybody(), pages());
    for rules::Rule { alert, expr, .. } in rules::all() {
        let (_, rest) = pages[&alert].split_once("**Metric**: ").unwrap_or_else(|| panic!("{alert} names no metric"));
        let mut named = rest.lines().next().expect("a line").split('`').skip(1).step_by(2);
        let metric = &Expression::parse(&expr).expect("an expression").selectors[0].metric;
        assert_eq!(named.next(), Some(metric.trim_end_matches("_bucket")), "{alert}");
        for label in named {
            let grouped = Expression::parse(&format!("sum by ({label}) ({metric}{{}})")).expect("an expression");
            exported.check(&grouped).unwrap_or_else(|error| panic!("{alert}: {error}"));
        }
    }
}

#[test]
fn links_between_pages_are_not_broken() {
    let pages = pages();
    for (name, text) in &pages {
        for link in text.split("](").skip(1) {
            let target = link.split([')', '#']).next().unwrap_or_default();
            if let Some(page) = target.strip_suffix(".md").filter(|page| !page.contains('/')) {
                assert!(pages.contains_key(page), "{name} links to {target}");
            }
        }
    }
}
