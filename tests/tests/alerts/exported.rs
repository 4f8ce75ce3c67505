//! Lists the Prometheus series that exist: those of the real proxy, those of the operator, and the few of Prometheus
//! and kube-state-metrics that the alerts and the dashboard use.

use std::collections::{BTreeMap, BTreeSet};

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::{ports, wait};

use crate::expression::{Expression, Matcher};
use crate::operator_metrics;

/// Labels that scraping adds to every series.
const SCRAPED: [&str; 5] = ["namespace", "pod", "bindproxy", "instance", "job"];
/// The label that dashboard queries derive from `pod`, or from `instance` where there are no pods.
const DERIVED: &str = "proxy";
/// Labels whose values come from the configuration: a query may use any value.
const OPEN: [&str; 10] =
    ["listener", "upstream", "from", "to", "hash", "role", "version", "revision", "le", "statefulset"];
/// Metrics that other programs export, with their labels.
const FOREIGN: [(&str, &[&str]); 3] = [
    ("up", &[]),
    ("kube_statefulset_replicas", &["statefulset"]),
    ("kube_statefulset_status_replicas_ready", &["statefulset"]),
];

/// The exported label values, by metric and then by label. An empty set means any value.
pub(crate) struct Exported(BTreeMap<String, BTreeMap<String, BTreeSet<String>>>);

impl Exported {
    pub(crate) fn by_everybody() -> Self {
        let mut all = Self::by_the_proxy();
        for (metric, labels) in operator_metrics::METRICS {
            let labels = labels
                .iter()
                .map(|(label, values)| ((*label).to_owned(), values.iter().map(|value| (*value).to_owned()).collect()));
            all.0.insert((*metric).to_owned(), labels.collect());
        }
        for (metric, labels) in FOREIGN {
            let labels = labels.iter().map(|label| ((*label).to_owned(), BTreeSet::new()));
            all.0.insert(metric.to_owned(), labels.collect());
        }
        all
    }

    /// Scrapes the real proxy. Every series exists from the start, so no login and no directory is needed. There are
    /// two exceptions: the expiry of an upstream's certificate needs a handshake, and the series that reports a problem
    /// with a cluster member needs a missing member.
    fn by_the_proxy() -> Self {
        let nobody = Configuration::default().upstream("dc1", &Endpoint::tcp(ports::free_address()), "");
        let secured = nobody.clone().answering_when_down().start();
        let files = Scratch::new("exported");
        let member = Cluster::new(files.path(), "corp", 2).member(0);
        let proxy = nobody.upstream("dc2", &secured.ldaps(), "").member(&member, "").start();
        Self::of_text(&wait::until("the first health check", wait::PATIENCE, || {
            let (status, text) = proxy.get("/metrics").expect("the admin port answers");
            assert_eq!(status, 200, "{text}");
            ["upstream_certificate", "cluster_member_problem{"].iter().all(|name| text.contains(name)).then_some(text)
        }))
    }

    fn of_text(text: &str) -> Self {
        let mut all = BTreeMap::<String, BTreeMap<String, BTreeSet<String>>>::new();
        for sample in text.lines().filter(|line| !line.starts_with('#') && !line.is_empty()) {
            let (series, _) = sample.rsplit_once(' ').expect("a sample has a value");
            let selector = if series.contains('{') { series.to_owned() } else { format!("{series}{{}}") };
            let expression = Expression::parse(&selector).unwrap_or_else(|error| panic!("{sample}: {error}"));
            for selector in expression.selectors {
                let labels = all.entry(selector.metric).or_default();
                for Matcher { label, regex: _, value } in selector.matchers {
                    labels.entry(label).or_default().insert(value);
                }
            }
        }
        assert!(all.len() > 40, "only {} metrics in\n{text}", all.len());
        Self(all)
    }

    /// Checks that every metric, label, and label value in a PromQL expression is exported.
    pub(crate) fn check(&self, expression: &Expression) -> Result<(), String> {
        let mut known: BTreeSet<&str> = SCRAPED.into();
        known.insert(DERIVED);
        for selector in &expression.selectors {
            let metric = &selector.metric;
            let labels = self.0.get(metric).ok_or(format!("nobody exports {metric}"))?;
            known.extend(labels.keys().map(String::as_str));
            for Matcher { label, regex, value } in &selector.matchers {
                if SCRAPED.contains(&label.as_str()) {
                    continue;
                }
                let values = labels.get(label).ok_or(format!("{metric} has no label {label}"))?;
                if OPEN.contains(&label.as_str()) || values.is_empty() {
                    continue;
                }
                let asked: Vec<&str> = if *regex { value.split('|').collect() } else { vec![value] };
                if let Some(unknown) = asked.into_iter().find(|value| !values.contains(*value)) {
                    return Err(format!("{metric} never has {label}={unknown:?}, only {values:?}"));
                }
            }
        }
        match expression.labels.iter().find(|label| !known.contains(label.as_str())) {
            Some(unknown) => Err(format!("no metric of the expression has the label {unknown}")),
            None => Ok(()),
        }
    }
}

#[test]
fn a_query_for_an_unknown_metric_label_or_value_is_rejected() {
    let exported = Exported::of_text(&format!(
        "# HELP a_total x\na_total{{op=\"bind\",upstream=\"u0\"}} 0\na_total{{op=\"other\",upstream=\"u0\"}} 0\n{}",
        (0..40).map(|index| format!("filler_{index} 1\n")).collect::<String>()
    ));
    let check = |text: &str| exported.check(&Expression::parse(text).expect("it can be read"));
    for right in [r#"sum by (pod, op) (a_total{op=~"bind|other",upstream="dc9",namespace="x"})"#, "filler_3{}"] {
        assert_eq!(check(right), Ok(()), "{right}");
    }
    for wrong in [
        "b_total{}",
        r#"a_total{result="x"}"#,
        r#"a_total{op="bnd"}"#,
        r#"a_total{op!~"bind|x"}"#,
        "sum by (le) (a_total{})",
    ] {
        assert!(check(wrong).is_err(), "{wrong}");
    }
}
