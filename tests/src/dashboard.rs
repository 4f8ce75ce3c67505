//! The Grafana dashboard: its panels, and its queries as Grafana would send them.

use serde_json::Value;

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../charts/bindproxy-operator/files/dashboard.json");
/// The value substituted for the dashboard's time range and for the interval of a rate. Every test finishes within it.
pub const WINDOW_SECONDS: u32 = 3600;

#[derive(Debug)]
pub struct Dashboard(pub Value);

#[derive(Debug)]
pub struct Query {
    /// The title of its panel.
    pub panel: String,
    /// The name of its line, in which `{{label}}` stands for the value of a label.
    pub legend: String,
    pub expression: String,
}

impl Dashboard {
    pub fn read() -> Self {
        let text = std::fs::read_to_string(FILE).expect("the dashboard");
        Self(serde_json::from_str(&text).expect("the dashboard is JSON"))
    }

    pub fn variables(&self) -> &[Value] {
        self.0["templating"]["list"].as_array().expect("variables")
    }

    /// Returns the rows, and the panels that no collapsed row hides.
    pub fn top_level(&self) -> &[Value] {
        self.0["panels"].as_array().expect("panels")
    }

    pub fn first_screen(&self) -> impl Iterator<Item = &Value> {
        self.top_level().iter().filter(|panel| panel["type"] != "row")
    }

    /// Returns all panels that show something, with those of the collapsed rows.
    pub fn panels(&self) -> impl Iterator<Item = &Value> {
        let collapsed = self.top_level().iter().filter_map(|row| row["panels"].as_array()).flatten();
        self.first_screen().chain(collapsed)
    }

    /// Returns the queries of all panels. Variables that are not `chosen` are set to *All*.
    pub fn queries(&self, chosen: &[(&str, &str)]) -> Vec<Query> {
        self.panels().flat_map(|panel| self.queries_of(panel, chosen)).collect()
    }

    pub fn queries_of(&self, panel: &Value, chosen: &[(&str, &str)]) -> Vec<Query> {
        let window = format!("{WINDOW_SECONDS}s");
        let mut values = chosen.to_vec();
        values.extend([("__range", window.as_str()), ("__rate_interval", window.as_str())]);
        for variable in self.variables() {
            values.extend(variable["name"].as_str().zip(variable["allValue"].as_str()));
        }
        let text = |value: &Value| value.as_str().expect("a text").to_owned();
        let query = |target: &Value| {
            let mut expression = text(&target["expr"]);
            for (name, value) in &values {
                expression = expression.replace(&format!("${name}"), value);
            }
            Query { panel: text(&panel["title"]), legend: text(&target["legendFormat"]), expression }
        };
        panel["targets"].as_array().expect("targets").iter().map(query).collect()
    }
}

impl Query {
    pub fn is_about_operator(&self) -> bool {
        self.expression.contains("bindproxy_operator_")
    }

    /// Returns true if the query has no result while everything is healthy.
    pub fn shows_only_faults(&self) -> bool {
        self.expression.ends_with("> 0")
    }
}
