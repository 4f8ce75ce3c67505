//! The metrics, alerts, and status condition reasons of each earlier release still exist.

use std::collections::BTreeSet;

use bindproxy_operator::reconcile::outcome::ConditionType;
use bindproxy_operator::reconcile::status::reasons;
use bindproxy_tests::releases;
use regex::Regex;

use crate::files::current;

type Names = BTreeSet<String>;

fn assert_kept(path: &str, read: impl Fn(&str) -> Names, now: &Names) {
    for release in releases::all() {
        let before = read(&release.file(path));
        assert!(before.len() >= 5, "{path} of {release} has only {before:?}");
        let lost: Vec<_> = before.difference(now).collect();
        assert!(lost.is_empty(), "{path} of {release} has {lost:#?}");
    }
}

/// Returns the capture groups of each regex match, joined by spaces.
fn found(pattern: &str, text: &str) -> Names {
    let pattern = Regex::new(pattern).unwrap();
    let groups = |all: regex::Captures<'_>| -> String {
        all.iter().skip(1).flatten().map(|group| group.as_str()).collect::<Vec<_>>().join(" ")
    };
    pattern.captures_iter(text).map(groups).collect()
}

/// Lists each metric of docs/metrics.md with its kind, each of its labels, and each value of these.
fn metrics(page: &str) -> Names {
    let mut names = Names::new();
    let mut section = "";
    for line in page.lines() {
        if let Some(metric) = line.strip_prefix("### ") {
            section = metric;
        } else if let Some(kind) = line.strip_prefix("**Type:** ") {
            names.insert(format!("{section} {kind}"));
        } else if let Some(label) = line.strip_prefix("- ").filter(|_| !section.is_empty()) {
            add_label(&mut names, section, label);
        }
    }
    names
}

/// Adds a label and its values, which `text` separates with a colon.
fn add_label(names: &mut Names, metric: &str, text: &str) {
    let Some((label, values)) = text.split_once(": ") else { return };
    names.insert(format!("{metric} {label}"));
    // Only values in backticks are listed values. The page describes the values of other labels in prose.
    let listed = values.split(", ").filter(|value| value.starts_with('`') && value.ends_with('`'));
    names.extend(listed.map(|value| format!("{metric} {label} {value}")));
}

#[test]
fn parsing_the_metrics_page_yields_metric_kinds_labels_and_values() {
    let sections = "### `a`\n\n**Type:** counter\n\nText.\n\n**Labels:**\n\n- `op`: `bind`, `other`\n\
                    - `role`: its purpose\n\n### `b`\n\n**Type:** histogram\n\nText.\n";
    let expected = ["`a` counter", "`a` `op`", "`a` `op` `bind`", "`a` `op` `other`", "`a` `role`", "`b` histogram"];
    let expected = Names::from(expected.map(str::to_owned));
    assert_eq!(metrics(sections), expected);
}

/// Comparing docs/metrics.md is enough, because a test in the proxy keeps that page equal to the real metrics.
#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_proxy_metrics_of_each_release_still_exist() {
    let page = "docs/metrics.md";
    assert_kept(page, metrics, &metrics(&current(page)));
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_operator_metrics_of_each_release_still_exist() {
    let source = "operator/src/metrics.rs";
    let read = |text: &str| found(r#""(bindproxy_operator_[a-z_]+)""#, text);
    assert_kept(source, read, &read(&current(source)));
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_alerts_of_each_release_still_exist() {
    for file in ["proxy-alerts.yaml", "operator-alerts.yaml"] {
        let path = format!("charts/bindproxy-operator/files/{file}");
        let read = |text: &str| found("- alert: ([A-Za-z]+)", text);
        assert_kept(&path, read, &read(&current(&path)));
    }
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_condition_reasons_of_each_release_still_exist() {
    let now = ConditionType::ALL.into_iter().flat_map(|condition| {
        reasons(condition).into_iter().map(move |reason| format!("{} {reason}", condition.as_str()))
    });
    let now: Names = now.collect();
    let read = |page: &str| found("([A-Za-z]+)=(?:True|False|Unknown)/([A-Za-z]+)", page);
    assert_kept("docs/conditions.md", read, &now);
}
