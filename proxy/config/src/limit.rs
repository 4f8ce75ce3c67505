//! The limits of a configuration file. They keep a huge, deeply nested or alias-laden file from using up time or
//! memory.

use std::collections::HashMap;

use serde_saphyr::budget::{Budget, BudgetBreach};
use serde_saphyr::granit_parser::{Event, Parser};

use super::problem::Problem;

/// The longest file that is read. A configuration with a thousand upstreams is a tenth as long.
pub(super) const MAX_TEXT_BYTES: usize = 4 << 20;
/// Deeper than any configuration and shallow enough for every stack.
const MAX_DEPTH_LEVELS: usize = 64;
/// The maximum number of names, values, lists, and mappings, counted with all aliases expanded.
const MAX_VALUES: usize = 500_000;
/// The maximum total length of all strings, counted with all aliases expanded.
const MAX_EXPANDED_BYTES: usize = 64 << 20;
/// The maximum number of fields in one mapping. No real section has a tenth as many.
pub(super) const MAX_FIELDS: usize = 1_000;
/// The maximum number of listeners, and of rules in `cache.verdicts`. Each item is compared with all earlier ones, so
/// the time grows quadratically.
pub(super) const MAX_COMPARED_ITEMS: usize = 10_000;
pub(super) const MAX_NAME_BYTES: usize = 200;
/// Longer than the path of any known field. A longer path can only be below a field that is reported as unknown.
pub(super) const MAX_PATH_BYTES: usize = 120;

/// Returns the limits for the YAML parser. Its other limits are turned off, because these already imply a bound for
/// them.
pub(super) fn of_file() -> Option<Budget> {
    serde_saphyr::budget! {
        max_depth: MAX_DEPTH_LEVELS,
        max_nodes: MAX_VALUES,
        max_total_scalar_bytes: MAX_EXPANDED_BYTES,
        max_events: usize::MAX,
        max_aliases: usize::MAX,
        max_anchors: usize::MAX,
        max_merge_keys: usize::MAX,
        enforce_alias_anchor_ratio: false,
    }
}

/// Rejects a file whose aliases expand to too many values. The parser would detect that only by expanding them, which
/// takes seconds.
pub(super) fn check_aliases(text: &str) -> Result<(), Problem> {
    if text.contains('*') && count_values(text) > MAX_VALUES { Err(too_many_values()) } else { Ok(()) }
}

/// Counts values up to the first syntax error or exceeded limit, which the parser then reports.
fn count_values(text: &str) -> usize {
    let mut count = 0;
    let mut size_by_anchor = HashMap::new();
    let mut open_collections = Vec::new();
    for (event, _) in Parser::new_from_str(text).map_while(Result::ok) {
        match event {
            Event::Scalar { anchor_id: anchor, .. } => {
                size_by_anchor.insert(anchor, 1);
                count += 1;
            }
            Event::SequenceStart { anchor_id: anchor, .. } | Event::MappingStart { anchor_id: anchor, .. } => {
                open_collections.push((anchor, count));
                count += 1;
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                size_by_anchor.extend(open_collections.pop().map(|(anchor, before)| (anchor, count - before)));
            }
            Event::Alias { anchor_id: anchor, .. } => count += size_by_anchor.get(&anchor).unwrap_or(&0),
            _ => {}
        }
        if count > MAX_VALUES || open_collections.len() > MAX_DEPTH_LEVELS {
            break;
        }
    }
    count
}

fn too_many_values() -> Problem {
    let cause = format!("with its aliases expanded, the file has more than {MAX_VALUES} names and values");
    Problem::new("", cause, "use fewer")
}

/// Returns the problem if `error` is about a limit.
pub(super) fn reached(error: &serde_saphyr::Error) -> Option<Problem> {
    use serde_saphyr::Error::{AliasError, AliasReplayLimitExceeded, Budget};
    let (cause, remedy) = match error {
        AliasError { error, .. } => return reached(error),
        Budget { breach: BudgetBreach::Depth { .. }, .. } => {
            (format!("the file is nested more than {MAX_DEPTH_LEVELS} levels deep"), "check its brackets")
        }
        Budget { breach: BudgetBreach::ScalarBytes { .. }, .. } => (
            format!("with its aliases expanded, the file has more than {MAX_EXPANDED_BYTES} bytes"),
            "use fewer aliases of long strings",
        ),
        Budget { .. } | AliasReplayLimitExceeded { .. } => return Some(too_many_values()),
        _ => return None,
    };
    Some(Problem::new("", cause, remedy))
}

#[cfg(test)]
mod tests {
    use serde::de::IgnoredAny;

    use super::*;

    #[test]
    fn the_size_limit_check_counts_yaml_values_as_the_parser_does() {
        for text in [
            "a: [1, 2]",
            "a: &x 1\nb: *x",
            "a: &x [1, {b: 2}]\nc: &y [*x, *x]\nd: [*y, *x]",
            "a: &x {b: 1}\nc: {<<: *x}",
        ] {
            let is_within = |max_nodes| {
                let options = serde_saphyr::options! { budget: serde_saphyr::budget! { max_nodes: max_nodes } };
                serde_saphyr::from_str_with_options::<IgnoredAny>(text, options).is_ok()
            };
            let count = count_values(text);
            assert!(is_within(count) && !is_within(count - 1), "{text}: {count}");
        }
    }
}
