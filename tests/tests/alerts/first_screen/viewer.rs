//! A Prometheus that scrapes the proxy, and what the dashboard shows with it.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use bindproxy_tests::dashboard::{Dashboard, WINDOW_SECONDS};
use bindproxy_tests::prometheus::{Prometheus, pod};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};
use serde_json::{Value, json};

/// What a panel shows, and its colour. A graph has an entry for each line, with the area below it and no colour.
pub(super) type Shown = (String, String);

pub(super) struct Viewer {
    name: &'static str,
    prometheus: Prometheus,
    proxy: SocketAddr,
}

impl Viewer {
    /// Scrapes the proxy as the pod of a BindProxy, with the operator's relabelling.
    pub(super) fn on_kubernetes(proxy: SocketAddr) -> Self {
        let prometheus = Prometheus::start(&[]);
        let labels = json!({"app.kubernetes.io/name": "bindproxy", "app.kubernetes.io/instance": "corp"});
        prometheus.set_pods(&json!({"items": [pod("mail", "corp-0", &labels, proxy, "admin")]}));
        Self { name: "the operator", prometheus, proxy }
    }

    /// Scrapes the proxy as a guide says, but every second. Like most installations, this Prometheus also scrapes
    /// another program.
    pub(super) fn of_guide(guide: &'static str, host: &str, proxy: SocketAddr, other: &Self) -> Self {
        let read = |file: &str| {
            std::fs::read_to_string(format!("{}/../{file}", env!("CARGO_MANIFEST_DIR"))).expect("a file of the manual")
        };
        let text = read(guide);
        let (_, rest) = text.split_once("`prometheus.yml`:\n\n```yaml\n").expect("the configuration in the guide");
        let (written, _) = rest.split_once("```").expect("its end");
        let target = format!("{host}:9390");
        assert!(written.contains(&target), "{written}");
        let configuration = format!(
            "global: {{scrape_interval: 1s}}\n{}- {{job_name: other, static_configs: [{{targets: [\"{}\"]}}]}}\n",
            written.replace(&target, &proxy.to_string()),
            other.prometheus.address(),
        );
        let scratch = Scratch::new("prometheus");
        scratch.write("bindproxy-alerts.yaml", read("deploy/examples/prometheus/alerts.yaml"));
        Self { name: guide, prometheus: Prometheus::configured(&configuration, scratch), proxy }
    }

    pub(super) fn wait_for_first_scrape(&self) {
        wait::until_true("the first scrape", PATIENCE, || !self.prometheus.query("bindproxy_build_info").is_empty());
    }

    /// Waits until the dashboard's first screen shows the expected values in `truth`, and returns the whole screen.
    pub(super) fn wait_until_shown(&self, truth: &BTreeMap<&str, Shown>) -> BTreeMap<String, Shown> {
        let (dashboard, waiting) = (Dashboard::read(), Stopwatch::start());
        let mut time = 0.0;
        loop {
            time = self.scrape_after(time);
            let screen = self.first_screen(&dashboard, time);
            let wrong: Vec<String> = truth
                .iter()
                .filter(|(title, shown)| screen.get(**title) != Some(shown))
                .map(|(title, shown)| format!("{title} shows {:?}, but the truth is {shown:?}", screen.get(*title)))
                .collect();
            if wrong.is_empty() {
                return screen;
            }
            assert!(!waiting.has_reached(PATIENCE), "scraped as by {}:\n{}", self.name, wrong.join("\n"));
        }
    }

    /// Waits for a scrape of the proxy after `earlier`, and returns its time. At that time a rate is not extrapolated.
    fn scrape_after(&self, earlier: f64) -> f64 {
        let query = format!(r#"timestamp(up{{instance="{}"}})"#, self.proxy);
        wait::until("a scrape", PATIENCE, || {
            self.prometheus.query(&query).first().map(|sample| sample.value).filter(|time| *time > earlier)
        })
    }

    fn first_screen(&self, dashboard: &Dashboard, time: f64) -> BTreeMap<String, Shown> {
        let mut screen = BTreeMap::new();
        for panel in dashboard.first_screen() {
            for query in dashboard.queries_of(panel, &[]) {
                let samples = self.prometheus.query_at(&query.expression, time);
                assert!(samples.len() <= 1, "{}: {samples:?}", query.panel);
                let figure = samples.first().map(|sample| sample.value);
                if panel["type"] == "stat" {
                    screen.insert(query.panel, stat(&panel["fieldConfig"]["defaults"], figure));
                } else if let Some(rate) = figure {
                    assert_eq!(panel["fieldConfig"]["defaults"]["unit"], "opm", "per minute");
                    let area = (rate / 60.0 * f64::from(WINDOW_SECONDS) * 100.0).round() / 100.0;
                    screen.insert(format!("{}: {}", query.panel, query.legend), (area.to_string(), String::new()));
                }
            }
        }
        screen
    }

    /// Asserts that all panels have data, that no data comes from another program, and that the labels in their legends
    /// exist.
    pub(super) fn assert_every_panel_shows_the_proxy(&self) {
        let is_up = format!(r#"timestamp(up{{instance="{}"}}) and up == 1"#, self.proxy);
        let time = wait::until("a scrape", PATIENCE, || self.prometheus.query(&is_up).pop()).value;
        for query in Dashboard::read().queries(&[]).into_iter().filter(|query| !query.is_about_operator()) {
            let samples = self.prometheus.query_at(&query.expression, time);
            let context = format!("{}, scraped as by {}: {samples:?}", query.panel, self.name);
            assert!(!samples.is_empty() || query.shows_only_faults(), "{context}");
            for sample in &samples {
                let is_proxy = |name: &String| name == "corp-0" || *name == self.proxy.to_string();
                assert!(sample.labels.get("proxy").is_none_or(is_proxy), "{context}");
                let mut named = query.legend.split("{{").filter_map(|part| part.split_once("}}"));
                assert!(named.all(|(label, _)| sample.labels.contains_key(label)), "{context}");
            }
        }
    }
}

/// Applies the value mappings and the thresholds of a panel's `field` to its value.
fn stat(field: &Value, figure: Option<f64>) -> Shown {
    let text = |value: &Value| value.as_str().unwrap_or("text").to_owned();
    let Some(figure) = figure else {
        return (text(&field["noValue"]), text(&field["thresholds"]["steps"][0]["color"]));
    };
    if let Some(state) = field["mappings"][0]["options"].get(figure.to_string()) {
        return (text(&state["text"]), text(&state["color"]));
    }
    let steps = field["thresholds"]["steps"].as_array().expect("thresholds");
    let step = steps.iter().rfind(|step| step["value"].as_f64().is_none_or(|from| from <= figure)).expect("a step");
    (figure.to_string(), text(&step["color"]))
}
