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
        let lines = hint.iter().flat_map(|hint| hint.lines()).map(|line| ("hint", line));
        for (field, text) in std::iter::once(("name", name.as_str())).chain(lines) {
            if let Some((cause, remedy)) = names::escaped(text) {
                report.warning(format!("{path}.{field}"), &[], cause, remedy);
            }
        }
        if name.trim().is_empty() {
            report.problem(
                format!("{path}.name"),
                &[],
                "the name is empty",
                "write what is there, as in `Mail server`",
            );
        }
        if hint.as_ref().is_some_and(|hint| hint.trim().is_empty()) {
            report.problem(
                format!("{path}.hint"),
                &[],
                "the hint is empty",
                "write how to find the device, or remove it",
            );
        }
    }
}
