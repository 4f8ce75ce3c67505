//! The problems of a configuration, explained for the administrator who has to fix them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;

/// One problem: the field, the cause and the fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The files that contain the field, if the configuration has several; else empty.
    pub files: String,
    /// The field, as in `upstreams[1].tls.caFile`; empty for the whole file.
    pub path: String,
    /// Never contains a secret.
    pub cause: String,
    pub remedy: String,
}

impl Problem {
    pub fn new(path: impl Into<String>, cause: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { files: String::new(), path: path.into(), cause: cause.into(), remedy: remedy.into() }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for place in [&self.files, &self.path] {
            if !place.is_empty() {
                write!(f, "{place}: ")?;
            }
        }
        write!(f, "{}; {}", self.cause, self.remedy)
    }
}

/// All problems of one configuration, in the order of the file; never empty. The attempt that returned them changed
/// nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct Problems(pub Vec<Problem>);

impl fmt::Display for Problems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, problem) in self.0.iter().enumerate() {
            if position > 0 {
                f.write_str("\n")?;
            }
            write!(f, "{problem}")?;
        }
        Ok(())
    }
}

/// Collects the problems that the rules find, except those that merely follow from an earlier one.
///
/// A field that could not be read was replaced by its default. After `address: here`, for example, the listener seems
/// to have no address, and a second message "neither address nor socket is given" would only confuse. So problems of
/// such a field, its parents and its children are dropped.
#[derive(Debug, Default)]
pub struct Report {
    unreadable: BTreeSet<String>,
    /// The allowed range of each unreadable numeric field, for its suggested fix.
    ranges: BTreeMap<String, RangeInclusive<u32>>,
    problems: Vec<Problem>,
    warnings: Vec<Problem>,
}

impl Report {
    /// Creates a report that ignores the fields in `unreadable`.
    pub(crate) fn new(unreadable: Vec<String>) -> Self {
        Self { unreadable: unreadable.into_iter().collect(), ..Self::default() }
    }

    /// Reports a problem of `path`, unless it or one of the fields in `because` could not be read.
    pub fn problem(
        &mut self,
        path: impl Into<String>,
        because: &[&str],
        cause: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        let path = path.into();
        if !self.concerns_unreadable(&path) && !because.iter().any(|field| self.concerns_unreadable(field)) {
            self.problems.push(Problem::new(path, cause, remedy));
        }
    }

    /// Reports a setting that works but is probably not intended.
    pub fn warning(
        &mut self,
        path: impl Into<String>,
        because: &[&str],
        cause: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        let path = path.into();
        if !self.concerns_unreadable(&path) && !because.iter().any(|field| self.concerns_unreadable(field)) {
            self.warnings.push(Problem::new(path, cause, remedy));
        }
    }

    /// Notes the allowed range of `path`, so that the suggested fix can name it if the field could not be read.
    pub(crate) fn allow(&mut self, path: &str, range: RangeInclusive<u32>) {
        if self.unreadable.contains(path) {
            self.ranges.insert(path.to_owned(), range);
        }
    }

    pub(crate) fn allowed(&self, path: &str) -> Option<&RangeInclusive<u32>> {
        self.ranges.get(path)
    }

    /// Returns the problems, then the warnings.
    pub fn finish(self) -> (Vec<Problem>, Vec<Problem>) {
        (self.problems, self.warnings)
    }

    fn concerns_unreadable(&self, path: &str) -> bool {
        let parents = path.match_indices(['.', '[']).map(|(end, _)| &path[..end]);
        let has_child =
            |start: String| self.unreadable.range(start.clone()..).next().is_some_and(|next| next.starts_with(&start));
        parents.chain(["", path]).any(|known| self.unreadable.contains(known))
            || ['.', '['].into_iter().any(|separator| has_child(format!("{path}{separator}")))
    }
}

/// Returns what follows `parent` in `path`, as in `field` or `[0]`; `None` if `path` is neither `parent` nor below it.
pub(crate) fn below<'p>(path: &'p str, parent: &str) -> Option<&'p str> {
    let rest = path.strip_prefix(parent)?;
    rest.strip_prefix('.').or_else(|| (rest.is_empty() || rest.starts_with('[')).then_some(rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_is_printed_as_path_cause_and_fix() {
        let problem = Problem::new("upstreams[1].tls.caFile", "no such file", "write the path of a PEM file");
        assert_eq!(problem.to_string(), "upstreams[1].tls.caFile: no such file; write the path of a PEM file");
    }

    #[test]
    fn problems_that_result_from_an_unreadable_field_are_not_reported() {
        let mut report = Report::new(vec!["listeners[1].address".into()]);
        report.problem("listeners[1]", &[], "neither", "");
        report.problem("listeners[1].address", &[], "bad", "");
        report.problem("admin.address", &["listeners[1].address"], "same", "");
        report.problem("listeners[10].address", &[], "kept", "");
        report.problem("listeners[1].addresses", &[], "kept", "");
        let (problems, _) = report.finish();
        assert_eq!(
            problems.iter().map(|p| p.path.as_str()).collect::<Vec<_>>(),
            ["listeners[10].address", "listeners[1].addresses"]
        );
    }
}
