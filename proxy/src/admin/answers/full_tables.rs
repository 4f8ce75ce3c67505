//! The `status` warnings about tables that evict known-good passwords, or soon will.

use bindproxy_core::store::Fill;

/// The fill ratio above which `status` warns. The monitoring alerts have the same threshold.
const NEARLY_FULL: f64 = 0.9;

const NAMES: &str = "the table of names is full or nearly so, and a full table drops known-good passwords, which \
                     softLockout may then throttle during an attack; raise cache.maxEntries to twice the number of \
                     names that log in";
const RECORDS: &str = "the table of account records is full or nearly so; a full table drops the accounts that have \
                       been inactive the longest, and cluster members keep resending them to each other; its size is \
                       fixed, see Sizing in docs/operations.md";

pub(super) fn warnings(names: Fill, records: Fill) -> impl Iterator<Item = String> {
    let tables = [(names, NAMES), (records, RECORDS)].into_iter();
    tables.filter(|(fill, _)| fill.ratio() > NEARLY_FULL).map(|(_, warning)| warning.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_table_has_its_own_warning_above_90_percent_full() {
        let fill = |used| Fill { used, capacity: 100 };
        let of = |names, records| warnings(fill(names), fill(records)).collect::<Vec<_>>();
        assert!(of(90, 90).is_empty());
        assert_eq!(of(91, 0), [NAMES]);
        assert_eq!(of(0, 91), [RECORDS]);
    }
}
