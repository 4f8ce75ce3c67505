//! Formats the answer of `check --connect`.

use bindproxy_terminal::whole;

use crate::api::{CheckFinding, CheckReport, CheckResult};

/// Formats a line for each check result: `ok`, or `WARN` or `FAIL` with the reason.
pub fn check(report: &CheckReport) -> String {
    let line = |finding: &CheckFinding| {
        let sign = match finding.result {
            CheckResult::Good => "ok  ",
            CheckResult::Warning => "WARN",
            CheckResult::Failed => "FAIL",
        };
        let message = finding.message.as_ref().map(|message| format!(": {message}")).unwrap_or_default();
        format!("{sign}  {}{}\n", whole(&finding.about), whole(&message))
    };
    report.findings.iter().map(line).collect()
}
