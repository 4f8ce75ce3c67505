//! The alerts, their runbooks and the dashboard: each alert fires and stays silent when it should, nothing asks for a
//! metric that is not exported, and the dashboard shows correct values. Needs no cluster; results are checked with
//! Prometheus with its `promtool`, the text that the real proxy exports, and the log of a real slapd.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking, in its helpers too")]

mod cases;
mod dashboard;
mod exported;
mod expression;
mod first_screen;
mod for_hosts;
mod operator_metrics;
mod promtool;
mod rules;
mod runbooks;
mod scraping;
mod without_kubernetes;
