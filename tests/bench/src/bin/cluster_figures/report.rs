//! Prints the measured values.

use serde::Serialize;

/// The bound that a measured value should meet.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Target {
    AtMost(f64),
    /// No target; the figure is only shown.
    Shown,
}

#[derive(Serialize)]
struct Line<'a> {
    what: &'a str,
    target: Target,
    value: f64,
    seen: &'a str,
}

/// Prints one figure as a line of JSON.
pub(crate) fn figure(what: &str, target: Target, value: f64, seen: &str) {
    // Strings and numbers always serialize.
    println!("{}", serde_json::to_string(&Line { what, target, value, seen }).unwrap_or_default());
}

/// Returns the sample below which this part of all samples lies, or 0 without samples.
pub(crate) fn quantile(samples: &mut [f64], part: f64) -> f64 {
    samples.sort_by(f64::total_cmp);
    let index = ((samples.len() as f64 * part) as usize).min(samples.len().saturating_sub(1));
    samples.get(index).copied().unwrap_or_default()
}
