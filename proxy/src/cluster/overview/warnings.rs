//! Says what is wrong with the other members, and how to fix it.

use bindproxy_help_desk::api::{ClusterReport, MemberReport, MissingMember};

/// `report` must be [complete](super::Overview::complete).
pub fn warnings(report: &ClusterReport) -> Vec<String> {
    let mut warnings: Vec<String> = report.missing.iter().map(missing).collect();
    for MemberReport { name, removed, comparison, different_key, lockout, .. } in &report.members {
        if *removed {
            warnings.push(format!(
                "the member {name} was removed, but has connected again; to keep it, run `bindproxy cluster remove \
                 --undo {name}`; to exclude it for good, complete `bindproxy cluster rotate-certificate` without it, and \
                 restart the other members"
            ));
        }
        // A member that shares no hashing key gets a separate warning.
        if let Some(comparison) = comparison.as_ref().filter(|it| !it.settings.is_empty() && !different_key) {
            warnings.push(format!(
                "the member {name} differs from {} in {}; copy the correct files with `bindproxy cluster invite HOST | \
                 ssh HOST bindproxy cluster join --update`",
                report.node,
                comparison.settings.join(", ")
            ));
        }
        if let Some(verdict) = lockout.filter(|it| it.is_at_risk() && !different_key) {
            warnings.push(format!("on the member {name}, {verdict}"));
        }
    }
    warnings
}

fn missing(MissingMember { name, address, reason }: &MissingMember) -> String {
    let place = address.as_ref().map(|address| format!(" at {address}")).unwrap_or_default();
    format!(
        "the member {name}{place} is missing: {reason}; if it is gone for good, run `bindproxy cluster remove {name}`"
    )
}
