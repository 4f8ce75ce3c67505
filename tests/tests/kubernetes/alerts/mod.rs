//! Every alert whose cause can be produced here fires in a Prometheus that scrapes real pods, with the `for` of its
//! rule cut to a second. Prometheus is Debian's, and gets the pods that the PodMonitors would select.

mod network;
mod proxies;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bindproxy_tests::kubernetes::cluster::{SYSTEM, repository};
use bindproxy_tests::kubernetes::kubectl::must;
use bindproxy_tests::prometheus::{Prometheus, Sample, hasty};
use bindproxy_tests::wait;
use serde_json::{Value, json};

/// The longest time from a cause to its alert: a health check, a kubelet's sync, two scrapes and an evaluation.
pub(crate) const SOON: Duration = Duration::from_secs(90);
const FOLDER: &str = "charts/bindproxy-operator/files";
const QUICK: &str = "upstreamPolicy: {connectTimeoutSeconds: 1, \
                     healthCheck: {intervalSeconds: 1, failureThreshold: 1, successThreshold: 1}}";

/// Alerts whose cause cannot be produced in this cluster, or not within a test's time; `tests/tests/alerts` tests them
/// with made-up series.
const LEFT_OUT: [(&str, &str); 19] = [
    ("BindProxyUpstreamSick", "needs a replica that is empty; the suite `degraded` shows its gauge"),
    ("BindProxyUpstreamDistrusted", "needs a password backend that fails; the suite `openldap` shows its gauge"),
    (
        "BindProxyUpstreamCertificateExpiring",
        "needs a directory whose certificate ends; the suite `degraded` shows its gauge",
    ),
    ("BindProxyEndpointsDown", "needs a dead server that stays in DNS, and a Service drops its dead pods"),
    ("BindProxyReplicasMismatch", "asks kube-state-metrics, which is not installed here"),
    ("BindProxyNameTableFull", "needs hundreds of accounts that log in; the suite `openldap` shows its gauge"),
    ("BindProxyPanic", "needs a bug"),
    ("BindProxyInvalidBindsForwarded", "compares with a full day"),
    ("BindProxySharingRefusesClients", "needs a client that is refused again and again for half an hour"),
    ("BindProxyLockoutNotSafe", "needs a lockout policy that is too strict; the suite `alerts` shows its gauge"),
    ("BindProxyAccountsUnprotected", "needs a directory that hides something from the reader account"),
    ("BindProxyPasswordGuessing", "needs `softLockout` and a guesser; the suite `openldap` shows its counter"),
    ("BindProxySourceStopped", "needs `softLockout` and a guesser; the suite `openldap` shows its counter"),
    ("BindProxyAuditEventsLost", "needs a receiver that takes no events for minutes"),
    ("BindProxyRightPasswordInShadow", "needs a password that is changed past a proxy in shadow mode"),
    ("BindProxySprayedPasswordAccepted", "needs `spraying` and a spray; the suite `openldap` shows its counter"),
    ("BindProxyOperatorStalled", "needs half an hour in which the operator answers and does nothing"),
    ("BindProxyOperatorWatchRestarts", "needs thirty failures of one watch, which waits longer after each"),
    ("BindProxyOperatorApplyConflicts", "needs two writers of one field, and the operator's writes take precedence"),
];

type Labels = BTreeMap<String, String>;

/// A Prometheus server that scrapes the pods of the given namespaces, and the operator's pods.
pub(crate) struct Watch {
    prometheus: Prometheus,
    namespaces: Vec<String>,
}

impl Watch {
    pub(crate) fn over(namespaces: &[&str]) -> Self {
        let rules: Vec<String> = ["proxy-alerts.yaml", "operator-alerts.yaml"].map(|file| hasty(&rules(file))).into();
        let prometheus = Prometheus::start(&rules);
        let mut namespaces: Vec<String> = namespaces.iter().map(|&name| name.to_owned()).collect();
        namespaces.push(SYSTEM.to_owned());
        let watch = Self { prometheus, namespaces };
        watch.look();
        watch
    }

    /// Updates the scrape targets for pods that came and went, as real service discovery would.
    pub(crate) fn look(&self) {
        let mut items = Vec::new();
        for namespace in &self.namespaces {
            let list: Value =
                serde_json::from_str(&must(&["get", "pods", "--namespace", namespace, "-o", "json"])).expect("JSON");
            items.extend(list["items"].as_array().cloned().unwrap_or_default());
        }
        self.prometheus.set_pods(&json!({"items": items}));
    }

    /// Waits until the alert fires with these labels.
    pub(crate) fn fires(&self, alert: &str, labels: &[(&str, &str)]) {
        assert!(LEFT_OUT.iter().all(|(left_out, _)| *left_out != alert), "{alert} is not left out any more");
        self.until(&format!("{alert} {labels:?}"), || {
            let has =
                |fires: &Labels| labels.iter().all(|(name, value)| fires.get(*name).is_some_and(|is| is == value));
            self.firing().iter().any(|fires| fires["alertname"] == alert && has(fires)).then_some(())
        });
        println!("{alert} fires");
    }

    /// Waits until the alert no longer fires, with any labels.
    pub(crate) fn ends(&self, alert: &str) {
        self.until(&format!("the end of {alert}"), || {
            self.firing().iter().all(|fires| fires["alertname"] != alert).then_some(())
        });
    }

    /// Waits until exactly these alerts fire in a namespace, as expected of a healthy installation.
    pub(crate) fn settles(&self, namespace: &str, alerts: &[&str]) {
        let wanted: BTreeSet<&str> = alerts.iter().copied().collect();
        let mut calm = 0;
        self.until(&format!("{wanted:?} in {namespace}"), || {
            let firing = self.firing();
            let inside = firing.iter().filter(|fires| fires.get("namespace").is_some_and(|is| is == namespace));
            let names: BTreeSet<&str> = inside.map(|fires| fires["alertname"].as_str()).collect();
            // The set of firing alerts counts as final only after every pod has been scraped.
            calm = if names == wanted && self.knows_all_of(namespace) && self.scraped() { calm + 1 } else { 0 };
            (calm >= 5).then_some(())
        });
    }

    /// Returns whether every discovered pod answers its scrapes.
    pub(crate) fn scraped(&self) -> bool {
        let up = self.query("up");
        !up.is_empty() && up.iter().all(|sample| sample.value == 1.0)
    }

    /// Returns whether every pod of the namespace was discovered. Anything that happens before a pod's first scrape
    /// does not show as an increase.
    fn knows_all_of(&self, namespace: &str) -> bool {
        let up = self.query("up");
        let pods = must(&["get", "pods", "--namespace", namespace, "-o", "jsonpath={.items[*].metadata.name}"]);
        let found = |pod| up.iter().any(|sample| sample.labels.get("pod").is_some_and(|name| name == pod));
        pods.split_whitespace().all(found)
    }

    pub(crate) fn query(&self, expression: &str) -> Vec<Sample> {
        self.prometheus.query(expression)
    }

    pub(crate) fn firing(&self) -> Vec<Labels> {
        self.prometheus.firing()
    }

    pub(crate) fn until<T>(&self, what: &str, mut condition: impl FnMut() -> Option<T>) -> T {
        let started = wait::Stopwatch::start();
        wait::until(what, SOON + Duration::from_secs(5), || {
            self.look();
            let found = condition();
            if found.is_none() {
                let firing: BTreeSet<String> = self.firing().iter().map(|fires| format!("{fires:?}")).collect();
                assert!(started.elapsed() < SOON, "waited in vain for {what}; these fire:\n{firing:#?}");
                std::thread::sleep(Duration::from_millis(500));
            }
            found
        })
    }
}

/// Returns an alert rule file whose rules apply to all BindProxies.
fn rules(file: &str) -> String {
    let path = repository().join(FOLDER).join(file);
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    text.replace("$selector", "").replace("$runbookBaseURL", "https://example.org/runbooks")
}

#[test]
fn each_alert_is_tested_here_or_listed_with_a_reason_for_omitting_it() {
    let tests = [
        include_str!("../without_others/alerts_node.rs"),
        include_str!("../without_others/alerts_operator.rs"),
        include_str!("network.rs"),
        include_str!("proxies.rs"),
    ]
    .concat();
    let mut known = BTreeSet::new();
    for file in ["proxy-alerts.yaml", "operator-alerts.yaml"] {
        let rules: Value = serde_saphyr::from_str(&rules(file)).expect("YAML");
        for rule in
            rules["groups"].as_array().into_iter().flatten().flat_map(|group| group["rules"].as_array()).flatten()
        {
            known.insert(rule["alert"].as_str().expect("a name").to_owned());
        }
    }
    for alert in &known {
        let shown = tests.contains(&format!(".fires(\"{alert}\""));
        let left_out = LEFT_OUT.iter().any(|(left_out, _)| left_out == alert);
        assert_ne!(shown, left_out, "{alert}: shown {shown}, left out {left_out}");
    }
    assert!(LEFT_OUT.iter().all(|(alert, _)| known.contains(*alert)), "{LEFT_OUT:?} against {known:?}");
}
