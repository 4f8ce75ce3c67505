//! Cluster-wide locks on an account, which let only one bind at a time go to the directory. They are mutexes of the
//! proxy, and have nothing to do with an account that the directory has locked.
//!
//! A lock reuses the single-flight of the store: holding the lock means holding the lease (the sole right to forward a
//! bind) for a made-up name and password. That attempt always ends as after a transport error, so nothing is recorded
//! and the next waiter gets the lease, whichever member it waits at. Members of all releases must agree on the bytes in
//! this file.

use std::time::Duration;

use crate::store::PasswordTag;
use crate::store::record::RecordKey;
use crate::time::Tick;

/// Members that cannot reach each other cannot share a lock, so two of them could read the same failure count and both
/// use the last attempt before a lockout. They take turns by the clock instead: each sends unknown passwords only in
/// its own time slice, which has this length.
pub const SLICE: Duration = Duration::from_millis(100);

const BUDGET_PASSWORD: &[u8] = b"turn";

/// A lock that only one bind in the whole cluster can hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AccountLock {
    /// Required to send any password that is not known-good. Without this lock, ten parallel guesses would all read a
    /// failure count of 0, all be sent, and lock the account. With it, each guess reads the count after the previous
    /// one has failed.
    Budget(RecordKey),
    /// Required to send this password under any name. Single-flight is keyed by name, so one old password that arrives
    /// as `alice@corp.example` and as `CORP\alice` at the same moment would fail twice. This lock only saves failures,
    /// so a bind that cannot get it proceeds without it.
    Password(RecordKey, PasswordTag),
}

impl AccountLock {
    /// Returns the made-up name and password that stand for this lock in the store's single-flight mechanism.
    pub fn login(self) -> (Vec<u8>, Vec<u8>) {
        let (record_key, password) = match self {
            Self::Budget(record_key) => (record_key, BUDGET_PASSWORD.to_vec()),
            Self::Password(record_key, tag) => (record_key, tag.0.to_le_bytes().to_vec()),
        };
        ([&b"\0account "[..], &record_key.octets()].concat(), password)
    }
}

/// Returns the bytes to hash for a client's password. They differ from the password only if the client has sent the
/// made-up name and password that stand for an account lock. Otherwise, that client's bind would hold the lock, and its
/// failure would be cached as the lock's result.
#[inline]
pub fn escape_lock_password<'p>(name: &[u8], password: &'p [u8]) -> &'p [u8] {
    if password == BUDGET_PASSWORD && name.contains(&0) { b"\0turn" } else { password }
}

/// Returns how long a member must wait for its time slice. `own` is its position among `all` members.
pub fn time_until_own_slice(own: u64, all: u64, now: Tick) -> Duration {
    let slice = SLICE.as_millis() as u64;
    let (round, at) = (slice * all, now.0 % (slice * all));
    // The second half of a slice is left empty, so that an attempt ends before the next member begins.
    let begins = own * slice;
    let is_inside = (begins..begins + slice / 2).contains(&at);
    Duration::from_millis(if is_inside { 0 } else { (begins + round - at) % round })
}

/// Returns how long `all` members keep to their time slices after a partition has ended.
///
/// A bind that got the lock during the partition may wait a whole round for its slice. Meanwhile, the coordinating
/// member can grant the same lock to another member, whose bind would be sent at the same moment.
pub fn slices_after_partition(all: u64) -> Duration {
    SLICE * (all as u32 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::AccountId;

    #[test]
    fn the_bytes_that_identify_an_account_mutex_are_the_same_in_all_releases() {
        let account = RecordKey::Account(AccountId([7; 16]));
        let name = [&b"\0account "[..], &[7; 16]].concat();
        assert_eq!(AccountLock::Budget(account).login(), (name.clone(), b"turn".to_vec()));
        assert_eq!(AccountLock::Password(account, PasswordTag(2)).login(), (name, vec![2, 0, 0, 0, 0, 0, 0, 0]));
    }

    #[test]
    fn a_client_cannot_take_an_account_mutex_by_binding_with_the_mutexs_internal_name_and_password() {
        assert_eq!(escape_lock_password(b"\0account x", b"turn"), b"\0turn");
        assert_eq!(escape_lock_password(b"\0account x", b"other"), b"other");
        assert_eq!(escape_lock_password(b"uid=alice", b"turn"), b"turn");
    }

    #[test]
    fn during_a_partition_members_take_turns_and_each_forwards_binds_only_in_the_first_half_of_its_turn() {
        let waits =
            [900, 1_099, 1_100, 1_149, 1_150, 1_199].map(|now| time_until_own_slice(2, 3, Tick(now)).as_millis());
        assert_eq!(waits, [200, 1, 0, 0, 250, 201]);
    }
}
