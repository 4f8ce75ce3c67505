//! Checks the administrator's own rules in `cache.verdicts`, which decide which bind failures mean an incorrect
//! password.

use crate::problem::Report;
use crate::{VerdictAction, VerdictRule, Verdicts};

/// RFC 4511 section 4.1.9.
const SUCCESS: u32 = 0;
/// A SASL bind continues (RFC 4511 section 4.1.9). That says nothing about a password.
const SASL_BIND_IN_PROGRESS: u32 = 14;

/// Checks `cache.verdicts.rules`.
pub(super) fn check(verdicts: &Verdicts, report: &mut Report) {
    if super::too_many(report, "cache.verdicts.rules", verdicts.rules.len()) {
        return;
    }
    for (index, rule) in verdicts.rules.iter().enumerate() {
        let path = format!("cache.verdicts.rules[{index}]");
        for (name, text) in [("diagnostic", &rule.diagnostic), ("diagnosticContains", &rule.diagnostic_contains)] {
            if name == "diagnosticContains" && text.as_deref() == Some("") {
                report.problem(
                    format!("{path}.{name}"),
                    &[],
                    "an empty string matches every message",
                    "specify a part of the diagnostic message, or remove the field",
                );
            }
        }
        let remembers = matches!(rule.action, VerdictAction::Cache | VerdictAction::CacheShort);
        if remembers && matches!(rule.code, SUCCESS | SASL_BIND_IN_PROGRESS) {
            report.problem(
                format!("{path}.code"),
                &[&format!("{path}.action")],
                format!("result code {} is not a failure, so it cannot be cached", rule.code),
                "use the code of a failure, such as 49 (invalidCredentials)",
            );
        }
        let earlier = verdicts.rules.get(..index).unwrap_or_default();
        if let Some(covering) = earlier.iter().position(|earlier| covers(earlier, rule)) {
            report.warning(
                &path,
                &[],
                format!("it is never used, because cache.verdicts.rules[{covering}] matches the same answers first"),
                "move the narrower rule up, or remove this one",
            );
        }
    }
}

/// Returns whether `earlier` matches every answer that `later` matches.
fn covers(earlier: &VerdictRule, later: &VerdictRule) -> bool {
    let exact = match (&earlier.diagnostic, &later.diagnostic) {
        (None, _) => true,
        (Some(earlier), Some(later)) => earlier == later,
        (Some(_), None) => false,
    };
    let part = match &earlier.diagnostic_contains {
        None => true,
        Some(part) => {
            [&later.diagnostic, &later.diagnostic_contains].into_iter().flatten().any(|text| text.contains(part))
        }
    };
    earlier.code == later.code && exact && part
}
