//! Distinguishes an attribute without a value from one that the service account is not allowed to read.
//!
//! Both are missing in an entry. But a filter about an attribute that may not be searched is Undefined, and so is its
//! negation (RFC 4511 section 4.5.1.7). Active Directory treats such an attribute as absent, so this method does not
//! work there.

use bindproxy_codec::search::{Entry, Filter, Search};

use super::time::DirectoryTime;

/// An entry, and the attributes that are missing from it for lack of permission.
#[derive(Clone, Copy)]
pub struct VisibleEntry<'e> {
    pub entry: &'e Entry,
    pub hidden: &'e [&'static str],
    /// True if the entry does not store the `pwdPolicySubentry` that the server has returned.
    pub is_reference_generated: bool,
}

impl VisibleEntry<'_> {
    pub(super) fn hides(self, attribute: &str) -> bool {
        self.hidden.contains(&attribute)
    }

    pub(super) fn time(self, attribute: &str) -> Option<DirectoryTime> {
        self.entry.text(attribute).and_then(DirectoryTime::from_generalized)
    }

    pub(super) fn count(self, attribute: &str) -> Option<u32> {
        self.entry.text(attribute)?.parse().ok()
    }
}

pub(super) fn times<'e>(entry: &'e Entry, attribute: &str) -> impl Iterator<Item = DirectoryTime> + Clone + use<'e> {
    let values = entry.values(attribute).iter();
    values.filter_map(|value| std::str::from_utf8(value).ok().and_then(DirectoryTime::from_generalized))
}

/// Matches if the attribute may be searched, whether it has a value or not.
pub(super) fn searchable(attribute: &str) -> Filter {
    Filter::any([Filter::present(attribute), !Filter::present(attribute)])
}

/// Returns those of `attributes` for which the entry shows no value.
pub fn missing(entry: &Entry, attributes: &[&'static str]) -> Vec<&'static str> {
    attributes.iter().copied().filter(|attribute| entry.values(attribute).is_empty()).collect()
}

/// Returns the search that finds the entry only if it really has none of `attributes`.
pub fn proof_of_absence(entry: &Entry, attributes: &[&str]) -> Search {
    let filter = Filter::all(attributes.iter().map(|attribute| !Filter::present(attribute)));
    Search { filter, ..Search::of_entry(&entry.dn, &["objectClass"]) }
}
