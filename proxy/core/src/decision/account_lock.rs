//! The locks on an account, which let one bind of all members at a time be sent.
//!
//! A lock is the lease of a name and a password that no client sends and that are never recorded, so it passes from one
//! bind to the next as after a transport error, here and at the owner. Members of all releases use the bytes of this file.

use std::time::Duration;

use crate::store::PasswordTag;
use crate::store::record::RecordKey;
use crate::time::Tick;

/// While members are missing, each may try unknown passwords for this long, one after the other.
pub const SLICE: Duration = Duration::from_millis(100);

const BUDGET_PASSWORD: &[u8] = b"turn";

/// What one bind of all members may do at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AccountLock {
    /// Try any password that is not known to be right, so that each sees the failures of the one before.
    Budget(RecordKey),
    /// Try this password, under whatever name. It only saves failures, so a bind may go on without it.
    Password(RecordKey, PasswordTag),
}

impl AccountLock {
    /// Returns the name and the password whose lease is this lock.
    #[must_use]
    pub fn login(self) -> (Vec<u8>, Vec<u8>) {
        let (record_key, password) = match self {
            Self::Budget(record_key) => (record_key, BUDGET_PASSWORD.to_vec()),
            Self::Password(record_key, tag) => (record_key, tag.0.to_le_bytes().to_vec()),
        };
        ([&b"\0account "[..], &record_key.octets()].concat(), password)
    }
}

/// Returns what the store takes for a client's password, so that no bind is identical to a lock.
#[inline]
#[must_use]
pub fn without_reserved<'p>(name: &[u8], password: &'p [u8]) -> &'p [u8] {
    if password == BUDGET_PASSWORD && name.contains(&0) { b"\0turn" } else { password }
}

/// Returns how long a member waits for its slice of time. `own` is its position among `all` members.
#[must_use]
pub fn until_slice(own: u64, all: u64, now: Tick) -> Duration {
    let slice = SLICE.as_millis() as u64;
    let (round, at) = (slice * all, now.0 % (slice * all));
    // The second half of a slice is left empty, so that an attempt ends before the next member begins.
    let begins = own * slice;
    let is_inside = (begins..begins + slice / 2).contains(&at);
    Duration::from_millis(if is_inside { 0 } else { (begins + round - at) % round })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::AccountId;

    #[test]
    fn members_of_all_releases_know_a_lock_by_the_same_bytes() {
        let account = RecordKey::Account(AccountId([7; 16]));
        let name = [&b"\0account "[..], &[7; 16]].concat();
        assert_eq!(AccountLock::Budget(account).login(), (name.clone(), b"turn".to_vec()));
        assert_eq!(AccountLock::Password(account, PasswordTag(2)).login(), (name, vec![2, 0, 0, 0, 0, 0, 0, 0]));
    }

    #[test]
    fn no_client_can_send_the_login_of_a_lock() {
        assert_eq!(without_reserved(b"\0account x", b"turn"), b"\0turn");
        assert_eq!(without_reserved(b"\0account x", b"other"), b"other");
        assert_eq!(without_reserved(b"uid=alice", b"turn"), b"turn");
    }

    #[test]
    fn a_member_may_begin_in_the_first_half_of_its_slice() {
        let waits = [900, 1_099, 1_100, 1_149, 1_150, 1_199].map(|now| until_slice(2, 3, Tick(now)).as_millis());
        assert_eq!(waits, [200, 1, 0, 0, 250, 201]);
    }
}
