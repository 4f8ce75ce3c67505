//! Groups the addresses that belong to one device. For example, Alice's phone connects through three pods, and after a
//! rollout through three others.

use std::collections::{BTreeMap, HashSet};

use super::offenders::Offender;

/// A password that was sent this many times is assumed to be stored in a device, because an attacker has no reason to
/// repeat a guess.
pub(crate) const STORED_PASSWORD_TRIES: u64 = 5;
/// The maximum number of addresses that are listed.
const MAX_ADDRESSES: usize = 3;

/// A group of one account's entries in the list of failing devices, such as all addresses of one phone.
#[derive(Clone, Debug)]
pub struct Origin<'a> {
    /// The group's entries, the newest first. Never empty.
    entries: Vec<&'a Offender>,
    total: Offender,
}

impl<'a> Origin<'a> {
    /// Groups the addresses that send the same wrong password under one name. Sources with different names in the
    /// configuration stay apart, because the phone at the mail server and the laptop at the VPN have the same old
    /// password.
    pub fn by_password(entries: impl IntoIterator<Item = &'a Offender>) -> Vec<Self> {
        Self::joined(entries, share_password)
    }

    /// Groups the addresses that send the same incorrect password, and the bind names that come from one source.
    pub fn by_source(entries: impl IntoIterator<Item = &'a Offender>) -> Vec<Self> {
        Self::joined(entries, is_same_source)
    }

    /// Groups the entries that have the same source or the same incorrect password, and all addresses that have the
    /// same name in the configuration.
    pub fn by_place(entries: impl IntoIterator<Item = &'a Offender>) -> Vec<Self> {
        Self::joined(entries, |one, other| {
            is_same_source(one, other) || (one.source_name.is_some() && one.source_name == other.source_name)
        })
    }

    /// Joins all entries of each account.
    pub fn by_account(entries: impl IntoIterator<Item = &'a Offender>) -> Vec<Self> {
        Self::joined(entries, |one, other| one.account() == other.account())
    }

    /// Returns the groups in the order of their first entries.
    fn joined(
        entries: impl IntoIterator<Item = &'a Offender>,
        belong_together: impl Fn(&Offender, &Offender) -> bool,
    ) -> Vec<Self> {
        let (mut rest, mut origins) = (Vec::from_iter(entries), Vec::new());
        while !rest.is_empty() {
            let (mut group, mut next) = (vec![rest.remove(0)], 0);
            while let Some(&entry) = group.get(next) {
                group.extend(rest.extract_if(.., |other| belong_together(entry, other)));
                next += 1;
            }
            origins.extend(Self::of(group));
        }
        origins
    }

    fn of(mut entries: Vec<&'a Offender>) -> Option<Self> {
        entries.sort_by_key(|entry| (entry.last_seen_seconds_ago, entry.last_seen_milliseconds_ago));
        let mut by_name = BTreeMap::<&str, Offender>::new();
        for &entry in &entries {
            let sum = by_name.entry(&entry.short_hash).and_modify(|sum| sum.add_other_address(entry));
            sum.or_insert_with(|| entry.clone());
        }
        let mut total = by_name.remove(entries.first()?.short_hash.as_str())?;
        by_name.values().for_each(|other| total.add_other_name(other));
        Some(Self { entries, total })
    }

    /// Returns the entries, the newest first.
    pub fn entries(&self) -> &[&'a Offender] {
        &self.entries
    }

    /// Returns the sum of the entries, with the name and source of the newest.
    pub fn total(&self) -> &Offender {
        &self.total
    }

    /// Returns true if a wrong password has come twice from one source, or five times in all, as from the pods of a CronJob.
    pub fn repeats(&self) -> bool {
        self.entries.iter().any(|entry| entry.repeats()) || self.total.repetitions() >= STORED_PASSWORD_TRIES - 1
    }

    pub fn guesses(&self) -> bool {
        self.entries.iter().any(|entry| entry.guesses())
    }

    /// Returns each address once, the newest first. An application has only the address of its latest pod.
    pub fn addresses(&self) -> Vec<&'a str> {
        let mut known = HashSet::new();
        let distinct = self.entries.iter().filter(|entry| known.insert(entry.source_key()));
        distinct.map(|entry| entry.source.as_str()).collect()
    }

    /// Returns the address, or a summary as in `12 addresses, most recently 10.0.0.9, 10.0.0.8, 10.0.0.7`.
    pub fn addresses_in_words(&self) -> String {
        match &self.addresses()[..] {
            [one] => (*one).to_owned(),
            few if few.len() <= MAX_ADDRESSES => format!("{} addresses: {}", few.len(), few.join(", ")),
            many => format!("{} addresses, most recently {}", many.len(), many[..MAX_ADDRESSES].join(", ")),
        }
    }
}

/// Returns true if two entries seem to have sent the same password. The password bitmap of a source with many guesses
/// seems to contain every password, so an attacker is never grouped with Alice's phone.
fn share_password(one: &Offender, other: &Offender) -> bool {
    one.wrong_password_bits.overlaps(other.wrong_password_bits)
        && (&one.short_hash, &one.source_name) == (&other.short_hash, &other.source_name)
        && one.guesses() == other.guesses()
}

fn is_same_source(one: &Offender, other: &Offender) -> bool {
    one.source_key() == other.source_key() || share_password(one, other)
}
