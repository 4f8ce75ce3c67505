//! A Merkle tree over all facts of a cluster member (its cached failures and other replicated records), for
//! anti-entropy. Two members compare their trees to find the facts that only one of them has, without exchanging
//! everything.

use std::time::Duration;

use super::fact::{NameFacts, Stamp};
use super::key::{Digest, NameKey};
use super::name_table::EXTRA_RETENTION;
use super::record::{AccountEvent, AccountFact, EVENT_RETENTION, EventKind, RecordKey};
use super::ttl::EventTime;
use crate::time::Tick;

const BRANCHES: usize = 256;
const LEAVES: usize = BRANCHES * 256;

/// Failures that expire this soon are left out of the comparison with a peer. They may have expired already on the
/// peer, because the network delay is subtracted from the TTL of its copy.
const ENDS_SOON: Duration = Duration::from_secs(5);
/// Records about a name are left out of the comparison with a peer this long before they expire, because the peer's
/// periodic cleanup may already have freed them.
const FORGOTTEN_SOON: Duration = Duration::from_secs(10);

/// The sums of the records' fingerprints at one moment: 256 branches with 256 leaves each. All records about a name are
/// on one leaf.
///
/// Fingerprints are keyed hashes that were mixed. They are added and not xored, so that two equal differences do not
/// cancel out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tree {
    root: u64,
    branches: Box<[u64]>,
    leaves: Box<[u64]>,
}

impl Tree {
    pub(super) fn new() -> Self {
        Self { root: 0, branches: vec![0; BRANCHES].into(), leaves: vec![0; LEAVES].into() }
    }

    pub(super) fn add(&mut self, leaf: u16, fingerprint: u64) {
        let Self { root, branches, leaves } = self;
        for sum in [root, &mut branches[usize::from(leaf >> 8)], &mut leaves[usize::from(leaf)]] {
            *sum = sum.wrapping_add(fingerprint);
        }
    }

    /// Returns the sum of all leaves.
    pub fn root(&self) -> u64 {
        self.root
    }

    /// Returns the sum of the branch's 256 leaves.
    pub fn branch(&self, branch: u8) -> u64 {
        self.branches[usize::from(branch)]
    }

    /// Returns the sum of one leaf. The upper 8 bits of its number are the branch.
    pub fn leaf(&self, leaf: u16) -> u64 {
        self.leaves[usize::from(leaf)]
    }
}

/// The leaf that holds the record of the last flush of the whole cache.
pub(super) const FLUSH_LEAF: u16 = 0;

/// Returns the leaf that holds a name's records. It uses bits of the name's hash that select neither the shard nor the
/// slot in a table.
pub(super) fn leaf_of(name: &NameKey) -> u16 {
    u16::from_be_bytes([name.0[4], name.0[5]])
}

pub(super) fn leaf_of_record(record_key: RecordKey) -> u16 {
    leaf_of(&NameKey(record_key.octets()))
}

/// Selects the records to compare with a peer: those that every member still has if it ever received them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Selection {
    /// Records of attempts after this time are not compared, because they may still be on their way to the peer.
    pub(super) cut: Tick,
    pub(super) now: Tick,
    pub(super) max_ttl: Duration,
}

impl Selection {
    pub(super) fn has_failure(&self, stamp: Stamp, expires: Tick) -> bool {
        stamp.at() <= self.cut && expires > self.now.after(ENDS_SOON)
    }

    /// Leaves out the throttled passwords, because they are many and matter only for a moment.
    pub(super) fn has_event(&self, AccountEvent { at, kind }: &AccountEvent) -> bool {
        let stays = kind.never_expires() || self.now.after(FORGOTTEN_SOON) < at.after(EVENT_RETENTION);
        *at <= self.cut && stays && !kind.is_throttled()
    }

    pub(super) fn has_name(&self, facts: &NameFacts) -> bool {
        let touched = facts.updated_at();
        touched.tick().is_some_and(|tick| tick <= self.cut)
            && touched.within((self.max_ttl + EXTRA_RETENTION).saturating_sub(FORGOTTEN_SOON), self.now)
    }
}

/// Returns the fingerprint of a failure, which identifies the attempt. The TTL is left out, because copies differ in it
/// by the network delay.
pub(super) fn of_failure(name: &NameKey, digest: &Digest, stamp: Stamp) -> u64 {
    let mix = absorb(absorb(FAILURES, &name.0), &digest.0);
    fold(mix ^ stamp.bits(), LAST)
}

pub(super) fn of_name(facts: &NameFacts) -> u64 {
    let NameFacts { name, successes, purged, last_good_ended, others_purged, others_except } = facts;
    let mut mix = absorb(absorb(NAMES, &name.0), others_except.octets());
    for success in successes {
        mix = fold(absorb(mix, success.digest.octets()) ^ success.at.bits(), NEXT);
    }
    for past in [purged, last_good_ended, others_purged] {
        mix = fold(mix ^ past.bits(), NEXT);
    }
    fold(mix, LAST)
}

/// Returns the fingerprint of an account event. Its kind, subject and time identify it. A failure's fingerprint also
/// includes the server whose account state showed the failure, because that may be added later and must reach the peers
/// too.
pub(super) fn of_event(AccountFact { record_key, event }: &AccountFact) -> u64 {
    let (kind, subject) = match event.kind {
        EventKind::LoggedInAs(name) => (1, name.table_hash()),
        EventKind::Named(name) => (2, name.table_hash()),
        EventKind::Succeeded { password, version: _ } => (3, password.0),
        EventKind::Failed(failed) => {
            (4 | u64::from(failed.shown_by.map_or(0, |server| server.0)) << 8, failed.presented.password.0)
        }
        EventKind::Throttled { presented, tries: _ } => (5, presented.password.0),
        EventKind::HoldBegan { spent } => (6, spent.into()),
        EventKind::ChangedUnseen(version) => (7, version.bits()),
        EventKind::FailuresForgotten => (8, 0),
        EventKind::Changed(version) => (9, version.bits()),
        EventKind::Guesses(count) => (10 | u64::from(count.guesses) << 8, count.member.bits().into()),
        EventKind::PreventedLock(lock) => (11 | u64::from(lock.has_blocked_all) << 8, lock.until.0),
        EventKind::GuessingSource(it) => {
            (12 | u64::from(it.guesses) << 8 | u64::from(it.was_blocked) << 16, it.source.tag().0.into())
        }
        EventKind::CounterReset => (13, 0),
        EventKind::RefusedAtLock => (14, 0),
    };
    let mix = absorb(EVENTS ^ kind, &record_key.octets());
    fold(fold(mix ^ subject, NEXT) ^ event.at.0, LAST)
}

pub(super) fn of_flush(flushed: EventTime) -> u64 {
    fold(FLUSHES ^ flushed.bits(), LAST)
}

// Odd numbers without a pattern: digits of pi.
const FAILURES: u64 = 0x243F_6A88_85A3_08D3;
const NAMES: u64 = 0x1319_8A2E_0370_7345;
const FLUSHES: u64 = 0xA409_3822_299F_31D1;
const EVENTS: u64 = 0x3F84_D5B5_B547_0917;
const LEFT: u64 = 0x082E_FA98_EC4E_6C89;
const RIGHT: u64 = 0x4528_21E6_38D0_1377;
const NEXT: u64 = 0xBE54_66CF_34E9_0C6D;
const LAST: u64 = 0xC0AC_29B7_C97C_50DD;

fn absorb(mix: u64, bytes: &[u8; 16]) -> u64 {
    let [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p] = *bytes;
    let (left, right) = (u64::from_le_bytes([a, b, c, d, e, f, g, h]), u64::from_le_bytes([i, j, k, l, m, n, o, p]));
    fold(mix ^ left ^ LEFT, right ^ RIGHT).wrapping_add(mix)
}

/// Multiplies and combines both halves of the product, so that each bit depends on every bit of the factors.
fn fold(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product as u64) ^ (product >> 64) as u64
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::super::origin::Origin;
    use super::*;

    fn bytes(number: u64) -> [u8; 16] {
        let mut bytes = [0; 16];
        bytes[8..].copy_from_slice(&number.to_be_bytes());
        bytes
    }

    #[test]
    fn similar_records_have_distinct_fingerprints_and_distinct_fingerprint_differences() {
        // Consecutive numbers in place of hashes are the worst possible input.
        let (mut seen, mut steps, mut bits) = (HashSet::new(), HashSet::new(), [0_u32; 64]);
        let mut before = 0;
        for number in 0..200_000_u64 {
            let (name, digest) = (NameKey(bytes(number % 100)), Digest(bytes(number / 100 % 100)));
            let stamp = Stamp::new(Tick(number / 10_000), Origin::default());
            let fingerprint = of_failure(&name, &digest, stamp);
            assert!(seen.insert(fingerprint), "{number}");
            assert!(steps.insert(fingerprint.wrapping_sub(before)), "{number}");
            before = fingerprint;
            for (bit, count) in bits.iter_mut().enumerate() {
                *count += (fingerprint >> bit & 1) as u32;
            }
        }
        assert!(bits.iter().all(|&count| count.abs_diff(100_000) < 2000), "{bits:?}");
    }

    #[test]
    fn every_field_recorded_about_a_name_changes_its_fingerprint() {
        let facts = NameFacts::nothing(NameKey(bytes(1)));
        let mut seen = HashSet::from([of_name(&facts)]);
        let past = EventTime::at(Tick(5));
        for change in [
            (|facts, past| facts.purged = past) as fn(&mut NameFacts, EventTime),
            |facts, past| facts.last_good_ended = past,
            |facts, past| facts.others_purged = past,
            |facts, _| facts.others_except = Digest(bytes(7)).password(),
            |facts, past| facts.successes[0].at = past,
            |facts, past| facts.successes[1].at = past,
            |facts, _| facts.successes[0].digest = Digest(bytes(7)).password(),
            |facts, _| facts.successes[1].digest = Digest(bytes(7)).password(),
            |facts, _| facts.name = NameKey(bytes(2)),
        ] {
            let mut other = facts;
            change(&mut other, past);
            assert!(seen.insert(of_name(&other)), "{other:?}");
        }
    }

    #[test]
    fn branches_and_the_root_are_sums_of_leaves() {
        let mut tree = Tree::new();
        for (leaf, sum) in [(0x0102, 5), (0x0103, 7), (0xFF02, u64::MAX)] {
            tree.add(leaf, sum);
        }
        assert_eq!((tree.leaf(0x0102), tree.leaf(0x0103), tree.branch(1)), (5, 7, 12));
        assert_eq!((tree.branch(0xFF), tree.root(), tree.branch(0)), (u64::MAX, 11, 0));
    }
}
