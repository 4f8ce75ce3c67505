//! The Grafana dashboard: every query is valid, uses only exported metrics, and aggregates the pods correctly.

use std::collections::BTreeSet;

use bindproxy_tests::dashboard::{Dashboard, Query};
use bindproxy_tests::scratch::Scratch;
use serde_json::{Value, json};

use crate::exported::Exported;
use crate::expression::Expression;
use crate::promtool;

const OPEN_ROWS: [&str; 4] = [
    "Is it up?",
    "Are accounts safe?",
    "What did it prevent?",
    "Is somebody guessing? (the four counts stay 0 unless softLockout or spraying is on)",
];
/// A unit of Grafana's grid is 38 pixels high, so this many units fit into a browser on a screen that is 1,080 pixels
/// high.
const SCREEN_HEIGHT: u64 = 22;
const VARIABLES: [&str; 4] = ["datasource", "namespace", "bindproxy", "pod"];

#[test]
fn every_query_is_valid() {
    promtool::require();
    let rules: Vec<Value> = Dashboard::read()
        .queries(&[])
        .into_iter()
        .enumerate()
        .map(|(index, query)| json!({"record": format!("query:{index}"), "expr": query.expression, "labels": {"panel": query.panel}}))
        .collect();
    assert!(rules.len() > 40, "{} queries", rules.len());
    let scratch = Scratch::new("dashboard");
    scratch.write("queries.yaml", json!({"groups": [{"name": "dashboard", "rules": rules}]}).to_string());
    promtool::check_rules(scratch.path(), "queries.yaml");
}

#[test]
fn every_query_uses_exported_metrics_and_the_dashboard_variables() {
    let exported = Exported::by_everybody();
    let chosen = [("namespace", "the-namespace"), ("bindproxy", "the-bindproxy")];
    for Query { panel: title, expression: query, .. } in Dashboard::read().queries(&chosen) {
        let expression = Expression::parse(&query).unwrap_or_else(|error| panic!("{title}: {error}\n{query}"));
        exported.check(&expression).unwrap_or_else(|error| panic!("{title}: {error}\n{query}"));
        for selector in &expression.selectors {
            if selector.metric.starts_with("bindproxy_operator_") {
                continue;
            }
            for (variable, value) in chosen {
                let followed = selector
                    .matchers
                    .iter()
                    .any(|matcher| matcher.label == variable && matcher.regex && matcher.value == value);
                assert!(followed, "{title}: {} does not follow ${variable}", selector.metric);
            }
        }
    }
}

#[test]
fn dashboard_variables_get_their_values_from_metrics_that_exist() {
    let dashboard = Dashboard::read();
    let exported = Exported::by_everybody();
    let variables = dashboard.variables();
    let names: Vec<&str> = variables.iter().filter_map(|variable| variable["name"].as_str()).collect();
    assert_eq!(names, VARIABLES);
    for variable in &variables[1..] {
        let query = variable["query"]["query"].as_str().expect("a query");
        let inside =
            query.strip_prefix("label_values(").and_then(|query| query.strip_suffix(')')).expect("label_values");
        let (selector, label) = inside.rsplit_once(", ").expect("a selector and a label");
        assert_eq!(variable["name"], label);
        let expression = Expression::parse(selector).unwrap_or_else(|error| panic!("{label}: {error}"));
        exported.check(&expression).unwrap_or_else(|error| panic!("{label}: {error}"));
    }
}

#[test]
fn the_expanded_rows_fit_on_one_screen_and_the_other_rows_are_collapsed() {
    let dashboard = Dashboard::read();
    let rows = dashboard.top_level().iter().filter(|panel| panel["type"] == "row");
    let (collapsed, open): (Vec<&Value>, Vec<&Value>) = rows.partition(|row| row["collapsed"] == true);
    assert_eq!(open.iter().map(|row| &row["title"]).collect::<Vec<_>>(), OPEN_ROWS);
    assert!(open.iter().all(|row| row["panels"] == json!([])), "Grafana does not show the panels inside an open row");
    for panel in dashboard.first_screen() {
        assert!(place(panel, "y") + place(panel, "h") <= SCREEN_HEIGHT, "{} is below the screen", panel["title"]);
    }
    assert_side_by_side(dashboard.top_level());
    for row in collapsed {
        assert_side_by_side(row["panels"].as_array().expect("panels"));
    }
}

fn place(panel: &Value, field: &str) -> u64 {
    panel["gridPos"][field].as_u64().unwrap_or_else(|| panic!("{}: {field}", panel["title"]))
}

fn assert_side_by_side(panels: &[Value]) {
    let mut taken = BTreeSet::new();
    for panel in panels {
        let [x, y, width, height] = ["x", "y", "w", "h"].map(|field| place(panel, field));
        assert!(x + width <= 24, "{} is too wide", panel["title"]);
        for x in x..x + width {
            for y in y..y + height {
                assert!(taken.insert((x, y)), "{} lies over another panel", panel["title"]);
            }
        }
    }
}

#[test]
fn every_panel_has_its_own_id_and_title_a_description_and_a_unit() {
    let dashboard = Dashboard::read();
    assert_eq!(dashboard.0["uid"], "bindproxy");
    assert!(dashboard.0["id"].is_null(), "an id belongs to one Grafana");
    let mut ids = BTreeSet::new();
    let rows = dashboard.top_level().iter().filter(|panel| panel["type"] == "row");
    for panel in rows.chain(dashboard.panels()) {
        assert!(ids.insert(panel["id"].as_u64().expect("an id")), "{}: its id is used twice", panel["title"]);
    }
    let mut titles = BTreeSet::new();
    for panel in dashboard.panels() {
        let title = panel["title"].as_str().expect("a title");
        assert!(titles.insert(title), "two panels are called {title}");
        assert_eq!(panel["datasource"]["uid"], "${datasource}", "{title}");
        assert!(panel["description"].as_str().is_some_and(|text| text.len() > 20), "{title} has no description");
        assert!(panel["fieldConfig"]["defaults"]["unit"].is_string(), "{title} has no unit");
    }
}

/// A Grafana state timeline panel with thresholds takes its colors from them, so a standby operator would be red
/// although its state is mapped to blue. And Grafana gives a missing value the color of the lowest threshold step, so
/// "no data" would be green while all proxies are down.
#[test]
fn panel_color_thresholds_do_not_apply_to_named_states_or_missing_values() {
    for panel in Dashboard::read().panels() {
        let (title, field) = (&panel["title"], &panel["fieldConfig"]["defaults"]);
        if field["color"]["mode"] == "thresholds" {
            assert!(field["mappings"].is_null(), "{title}");
            assert_eq!(field["thresholds"]["steps"][0], json!({"color": "text", "value": null}), "{title}");
        }
    }
}

/// Has promtool evaluate a panel after five minutes, with all variables set to *All*.
///
/// Each of `series` is a metric with its labels and its values, one a minute. `shown` is the result of the panel's first
/// query: labels and value.
fn assert_shows(panel: &str, series: &[(impl AsRef<str>, &str)], shown: &[(&str, f64)]) {
    promtool::require();
    let query = Dashboard::read().queries(&[]).into_iter().find(|query| query.panel == panel).expect("the panel");
    let samples = shown.iter().map(|(labels, value)| json!({"labels": labels, "value": value}));
    let series = series.iter().map(|(series, values)| json!({"series": series.as_ref(), "values": values}));
    let case = json!({
        "interval": "1m",
        "input_series": series.collect::<Vec<_>>(),
        "promql_expr_test": [{"expr": query.expression, "eval_time": "5m", "exp_samples": samples.collect::<Vec<_>>()}],
    });
    let scratch = Scratch::new("dashboard");
    scratch.write("case.yaml", json!({"tests": [case]}).to_string());
    promtool::test_rules(scratch.path(), &["case.yaml".to_owned()]);
}

fn assert_figure(panel: &str, series: &[(impl AsRef<str>, &str)], figure: f64) {
    assert_shows(panel, series, &[("{}", figure)]);
}

#[test]
fn proxies_are_distinguished_from_other_scrape_targets_whatever_their_job_name() {
    let series = [
        (r#"up{job="bindproxy",instance="never-answered"}"#, "0x5"),
        (r#"up{job="mail/corp",bindproxy="corp",instance="never-answered"}"#, "0x5"),
        (r#"up{job="all",instance="running"}"#, "1x5"),
        (r#"bindproxy_build_info{job="all",instance="running",version="1"}"#, "1x5"),
        (r#"up{job="all",instance="ended"}"#, "1 1 0 0 0 0"),
        (r#"bindproxy_build_info{job="all",instance="ended",version="1"}"#, "1 1 stale"),
        (r#"up{job="all",instance="another-program"}"#, "1x5"),
        (r#"up{job="all",instance="another-ended-program"}"#, "0x5"),
    ];
    assert_figure("Proxies up", &series, 1.0);
    assert_figure("Proxies down", &series, 3.0);
}

#[test]
fn members_count_as_cut_off_in_a_partition_but_not_during_shutdown_or_without_a_cluster() {
    // For each proxy: its cluster, its connected members, whether it has joined, and whether it drains.
    let assert_cut_off = |proxies: &[(&str, [&str; 3])], figure| {
        let mut series = Vec::new();
        for (number, &(cluster, [peers, joined, draining])) in proxies.iter().enumerate() {
            let labels = format!(r#"job="{cluster}",instance="{number}""#);
            series.extend([
                (format!("bindproxy_build_info{{{labels}}}"), "1x5"),
                (format!(r#"bindproxy_cluster_peers{{{labels},state="alive"}}"#), peers),
                (format!(r#"bindproxy_cluster_joined{{{labels},complete="true"}}"#), joined),
                (format!("bindproxy_draining{{{labels}}}"), draining),
            ]);
        }
        assert_figure("Members cut off", &series, figure);
    };
    let (paired, isolated) = (["1x5", "1x5", "0x5"], ["0x5", "1x5", "0x5"]);
    let (draining, single) = (["0x5", "1x5", "1x5"], ["0x5", "0x5", "0x5"]);
    assert_cut_off(&[("a", paired), ("a", paired), ("a", isolated), ("b", paired), ("b", paired)], 2.0);
    assert_cut_off(&[("a", paired), ("a", paired), ("a", draining), ("a", single), ("b", paired), ("b", paired)], 0.0);
}

#[test]
fn a_server_counts_once_however_many_proxies_find_it_down_or_degraded() {
    let series = [
        (r#"bindproxy_upstream_up{pod="0",upstream="dc1"}"#, "0x5"),
        (r#"bindproxy_upstream_endpoints{pod="0",upstream="dc1",state="down"}"#, "1x5"),
        (r#"bindproxy_upstream_up{pod="1",upstream="dc1"}"#, "0x5"),
        (r#"bindproxy_upstream_endpoints{pod="1",upstream="dc1",state="down"}"#, "1x5"),
        (r#"bindproxy_upstream_up{pod="0",upstream="found"}"#, "1x5"),
        (r#"bindproxy_upstream_endpoints{pod="0",upstream="found",state="down"}"#, "2x5"),
        (r#"bindproxy_upstream_up{pod="0",upstream="dc2"}"#, "1x5"),
        (r#"bindproxy_upstream_endpoints{pod="0",upstream="dc2",state="down"}"#, "0x5"),
        (r#"bindproxy_upstream_sick{pod="0",upstream="dc2",reason="logins_fail"}"#, "1x5"),
        (r#"bindproxy_upstream_sick{pod="1",upstream="dc2",reason="logins_fail"}"#, "1x5"),
        (r#"bindproxy_upstream_sick{pod="2",upstream="dc2",reason="logins_fail"}"#, "0x5"),
        (r#"bindproxy_upstream_sick{pod="0",upstream="dc1",reason="logins_fail"}"#, "0x5"),
        (r#"bindproxy_upstream_distrusted{pod="0",upstream="found"}"#, "1x5"),
    ];
    assert_figure("Directory servers down", &series, 3.0);
    assert_figure("Sick upstreams", &series, 2.0);
    assert_shows("Sick upstreams by reason", &series, &[(r#"{upstream="dc2",reason="logins_fail"}"#, 1.0)]);
    let states = [
        (r#"{proxy="0",upstream="dc1"}"#, 0.0),
        (r#"{proxy="1",upstream="dc1"}"#, 0.0),
        (r#"{proxy="0",upstream="found"}"#, 1.0),
        (r#"{proxy="0",upstream="dc2"}"#, 2.0),
    ];
    assert_shows("Upstreams by proxy", &series, &states);
}

/// The gauges `bindproxy_lockout_safe` and `bindproxy_lockout_at_risk` are both 0 in shadow mode and while an upstream
/// is down, even if the proxy reads account state. The panel's value is 0 for "at risk", 1 for "not confirmed" and 2
/// for "safe".
#[test]
fn the_lockout_panel_shows_at_risk_only_if_a_pod_reports_it_and_safe_only_if_all_pods_are_safe() {
    let series = [
        (r#"bindproxy_lockout_safe{bindproxy="safe",pod="0"}"#, "1x5"),
        (r#"bindproxy_lockout_at_risk{bindproxy="safe",pod="0"}"#, "0x5"),
        (r#"bindproxy_lockout_safe{bindproxy="shadow",pod="0"}"#, "0x5"),
        (r#"bindproxy_lockout_at_risk{bindproxy="shadow",pod="0"}"#, "0x5"),
        (r#"bindproxy_account_reads_total{bindproxy="shadow",pod="0",result="ok"}"#, "7x5"),
        (r#"bindproxy_lockout_safe{bindproxy="without-the-other-gauge",pod="0"}"#, "0x5"),
        (r#"bindproxy_lockout_safe{bindproxy="one-unsafe-pod",pod="0"}"#, "1x5"),
        (r#"bindproxy_lockout_at_risk{bindproxy="one-unsafe-pod",pod="0"}"#, "0x5"),
        (r#"bindproxy_lockout_safe{bindproxy="one-unsafe-pod",pod="1"}"#, "0x5"),
        (r#"bindproxy_lockout_at_risk{bindproxy="one-unsafe-pod",pod="1"}"#, "1x5"),
    ];
    assert_figure("Safe from an old password", &series[..2], 2.0);
    assert_figure("Safe from an old password", &series[..6], 1.0);
    assert_figure("Safe from an old password", &series, 0.0);
}

/// PromQL's `increase` alone extrapolates, and would show far more than 40 for the pod that lived for two scrapes.
#[test]
fn dashboard_counts_are_summed_over_the_pods_and_survive_a_pod_restart() {
    let series = [
        (r#"bindproxy_unprotected_attempts_total{pod="steady",reason="unreadable"}"#, "100+1x5"),
        (r#"bindproxy_unprotected_attempts_total{pod="replaced",reason="unreadable"}"#, "_ 0 40 stale"),
        (r#"bindproxy_unprotected_attempts_total{pod="restarted",reason="hidden_lock"}"#, "0 7 7 0 3 3"),
        (r#"bindproxy_unprotected_attempts_total{pod="steady",reason="unresolved_name"}"#, "0+9x5"),
    ];
    assert_figure("Unprotected attempts", &series, 5.0 + 40.0 + 10.0);
}

#[test]
fn a_lockout_that_several_members_have_prevented_counts_once() {
    let series = [
        (r#"bindproxy_lockouts_prevented_total{bindproxy="corp",pod="0",instance="a"}"#, "0 1 stale"),
        (r#"bindproxy_lockouts_prevented_total{bindproxy="corp",pod="0",instance="replaced"}"#, "_ _ _ 0 1 1"),
        (r#"bindproxy_lockouts_prevented_total{bindproxy="corp",pod="1",instance="b"}"#, "0 1 1 1 1 1"),
        (r#"bindproxy_lockouts_prevented_total{bindproxy="other",pod="0",instance="c"}"#, "0 0 0 0 0 4"),
    ];
    assert_figure("Lockouts prevented, at least", &series, 2.0 + 4.0);
}

#[test]
fn prevented_lockouts_are_summed_if_each_member_exports_its_share_of_the_cluster_total() {
    let series = [
        (r#"bindproxy_cluster_lockouts_prevented_total{bindproxy="corp",pod="0",instance="a"}"#, "0 25 stale"),
        (r#"bindproxy_cluster_lockouts_prevented_total{bindproxy="corp",pod="0",instance="replaced"}"#, "_ _ _ 0 5 5"),
        (r#"bindproxy_cluster_lockouts_prevented_total{bindproxy="corp",pod="1",instance="b"}"#, "0 30 30 30 30 30"),
        (r#"bindproxy_lockouts_prevented_total{bindproxy="corp",pod="0",instance="a"}"#, "0 55 stale"),
        (r#"bindproxy_lockouts_prevented_total{bindproxy="corp",pod="0",instance="replaced"}"#, "_ _ _ 0 60 60"),
        (r#"bindproxy_cluster_lockouts_prevented_total{bindproxy="single",pod="0",instance="c"}"#, "0x5"),
        (r#"bindproxy_lockouts_prevented_total{bindproxy="single",pod="0",instance="c"}"#, "0 0 0 0 0 4"),
    ];
    assert_figure("Lockouts prevented, at least", &series, 60.0 + 4.0);
}

/// A member's local count of prevented lockouts is unreliable. It sees only its own failed binds, and misses the logins
/// that other members handle between them.
#[test]
fn a_members_local_count_of_prevented_lockouts_is_ignored_even_if_its_share_of_the_cluster_total_is_0() {
    let series = [
        (r#"bindproxy_cluster_joined{complete="true",bindproxy="corp",pod="0",instance="a"}"#, "1x5"),
        (r#"bindproxy_cluster_lockouts_prevented_total{bindproxy="corp",pod="0",instance="a"}"#, "0x5"),
        (r#"bindproxy_lockouts_prevented_total{bindproxy="corp",pod="0",instance="a"}"#, "0 0 0 0 0 7"),
        (r#"bindproxy_cluster_joined{complete="true",bindproxy="earlier",pod="0",instance="b"}"#, "1x5"),
        (r#"bindproxy_lockouts_prevented_total{bindproxy="earlier",pod="0",instance="b"}"#, "0 0 0 0 0 2"),
        (r#"bindproxy_cluster_joined{complete="true",bindproxy="single",pod="0",instance="c"}"#, "0x5"),
        (r#"bindproxy_cluster_lockouts_prevented_total{bindproxy="single",pod="0",instance="c"}"#, "0x5"),
        (r#"bindproxy_lockouts_prevented_total{bindproxy="single",pod="0",instance="c"}"#, "0 0 0 0 0 4"),
    ];
    assert_figure("Lockouts prevented, at least", &series, 2.0 + 4.0);
}

#[test]
fn the_panel_for_logins_that_shadow_mode_would_reject_covers_a_week() {
    let dashboard = Dashboard::read();
    let panel = dashboard.first_screen().find(|panel| panel["title"] == "Shadow: would have refused a login");
    assert_eq!(panel.unwrap()["timeFrom"], "7d");
}

#[test]
fn a_replaced_pod_continues_the_same_line_in_a_graph() {
    let series = [
        (r#"bindproxy_build_info{pod="0",instance="former",version="1"}"#, "1x5"),
        (r#"process_resident_memory_bytes{pod="0",instance="former"}"#, "7x5"),
        (r#"bindproxy_build_info{pod="0",instance="present",version="2"}"#, "_ _ _ _ 1 1"),
        (r#"process_resident_memory_bytes{pod="0",instance="present"}"#, "_ _ _ _ 9 9"),
    ];
    assert_shows("Memory", &series, &[(r#"{proxy="0"}"#, 9.0)]);
}

#[test]
fn a_sprayed_password_that_several_pods_have_seen_counts_once() {
    let series = [
        (r#"bindproxy_sprayed_passwords{pod="0"}"#, "2x5"),
        (r#"bindproxy_sprayed_passwords{pod="1"}"#, "2x5"),
        (r#"bindproxy_sprayed_passwords{pod="2"}"#, "1x5"),
    ];
    assert_figure("Sprayed passwords", &series, 2.0);
}
