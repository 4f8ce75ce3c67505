//! Rules for `sources`.

use std::collections::HashSet;

use super::{names, network};
use crate::Source;
use crate::problem::Report;
use crate::tree::element;

pub(super) fn check(sources: &[Source], report: &mut Report) {
    let mut known = HashSet::new();
    for (index, Source { cidr, name, hint }) in sources.iter().enumerate() {
        let path = element("sources", index);
        if network(report, format!("{path}.cidr"), cidr).is_some_and(|cidr| !known.insert(cidr)) {
            report.problem(format!("{path}.cidr"), &[], "an earlier source has the same addresses", "keep one of them");
        }
        name_and_hint(&path, name, hint.as_deref(), "Mail server", report);
    }
}

/// Checks the name and the hint that are shown to the help desk. `example` is a valid name to suggest.
pub(super) fn name_and_hint(path: &str, name: &str, hint: Option<&str>, example: &str, report: &mut Report) {
    let lines = hint.into_iter().flat_map(str::lines).map(|line| ("hint", line));
    for (field, text) in std::iter::once(("name", name)).chain(lines) {
        if let Some((cause, remedy)) = names::escaped(text) {
            report.warning(format!("{path}.{field}"), &[], cause, remedy);
        }
    }
    if name.trim().is_empty() {
        let remedy = format!("enter a descriptive name, such as `{example}`");
        report.problem(format!("{path}.name"), &[], "the name is empty", remedy);
    }
    if hint.is_some_and(|hint| hint.trim().is_empty()) {
        report.problem(
            format!("{path}.hint"),
            &[],
            "the hint is empty",
            "describe how to find the device, or remove it",
        );
    }
}
