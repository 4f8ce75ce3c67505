//! Summarizes a BindProxy's report about the last seven days in one line.

use std::collections::BTreeSet;

use serde::Deserialize;

/// Only the parts of the report that this program shows.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    #[serde(default)]
    at_least: bool,
    counted_since: Option<String>,
    total: Total,
    devices: Devices,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Total {
    refused: u64,
    lockouts_prevented: Option<u64>,
}

#[derive(Deserialize)]
struct Devices {
    offenders: Vec<Device>,
    #[serde(default)]
    truncated: bool,
}

#[derive(Deserialize)]
struct Device {
    name: String,
}

/// Summarizes the JSON of a report, or returns `None` if it cannot be parsed.
pub fn summary(report: &str) -> Option<String> {
    let Report { at_least, counted_since, total: Total { refused, lockouts_prevented }, devices } =
        serde_json::from_str(report).ok()?;
    let bound = |is_lower: bool| if is_lower { "at least " } else { "" };
    let lockouts = match lockouts_prevented {
        Some(1) => format!("{}1 lockout prevented, ", bound(at_least)),
        Some(lockouts) => format!("{}{lockouts} lockouts prevented, ", bound(at_least)),
        None => String::new(),
    };
    let accounts = devices.offenders.iter().map(|device| &device.name).collect::<BTreeSet<_>>().len();
    let accounts = if accounts == 1 { "1 account".to_owned() } else { format!("{accounts} accounts") };
    let accounts = format!("{}{accounts}", bound(devices.truncated));
    let covered = counted_since.map(|since| format!(" (counted only since {since})")).unwrap_or_default();
    Some(format!(
        "7 days: {lockouts}{refused} failed binds kept from the directory, wrong passwords for {accounts}{covered}"
    ))
}

#[cfg(test)]
mod tests {
    use super::summary;

    #[test]
    fn the_weekly_report_of_prevented_lockouts_is_summarized_in_one_line() {
        let report = |lockouts: &str| {
            let devices =
                r#"{"offenders": [{"name": "a", "source": "x"}, {"name": "a"}, {"name": "b"}], "truncated": false}"#;
            summary(&format!(
                r#"{{"days": 7, "total": {{"refused": 12480, "forwarded": 9{lockouts}}}, "devices": {devices}}}"#
            ))
        };
        let rest = "12480 failed binds kept from the directory, wrong passwords for 2 accounts";
        assert_eq!(report(r#", "lockoutsPrevented": 38"#), Some(format!("7 days: 38 lockouts prevented, {rest}")));
        assert_eq!(report(""), Some(format!("7 days: {rest}")));
        let full = r#"{"atLeast": true, "total": {"refused": 9, "lockoutsPrevented": 2},
            "devices": {"offenders": [{"name": "a"}], "truncated": true}}"#;
        assert_eq!(summary(full).map(|line| line.matches("at least").count()), Some(2));
        let young =
            r#"{"countedSince": "2026-12-17T14:07:00Z", "total": {"refused": 9}, "devices": {"offenders": []}}"#;
        assert!(summary(young).is_some_and(|line| line.ends_with(" (counted only since 2026-12-17T14:07:00Z)")));
        assert_eq!(summary("{}"), None);
    }
}
