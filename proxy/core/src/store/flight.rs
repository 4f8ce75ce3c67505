//! Single-flight: the attempts that are on their way to a directory, and the identical binds that wait for their
//! answers.
//!
//! A mail client that opens ten connections with an old password would otherwise cause ten failures before the first
//! one is cached.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_codec::code;
use hashbrown::HashTable;

use super::key::{Credential, Digest, NameKey};
use super::rules::VerdictClass;
use super::source::Source;
use super::trust::ends_with_code;
use super::verdict::Verdict;
use crate::time::Tick;

/// Age at which an attempt is dropped together with its waiters. No request timeout is this long, so a bug must have
/// lost the attempt's `Lease`, and keeping the attempt would block its credential for ever.
const LOST_AFTER: Duration = Duration::from_secs(3600);

/// The right to send one attempt to an upstream.
///
/// Every lease must be settled with [`super::BindCache::settle`], because identical attempts wait for it. This includes the
/// case that the client has disconnected (the answer still counts) and that nothing was sent
/// ([`super::Outcome::Fault`]).
#[cfg_attr(test, derive(Clone))]
#[must_use = "identical attempts wait until the lease is settled"]
#[derive(Debug)]
pub struct Lease {
    pub(super) credential: Credential,
    pub(super) source: Source,
    pub(super) sent_at: Tick,
    /// The ID of the attempt in flight whose waiting binds get this lease's answer. `None` if no other bind can wait
    /// for it.
    pub(super) flight: Option<u64>,
    /// True if the password may hold a one-time code. Its rejection after a success is then no sign of an outage.
    pub(super) is_one_time: bool,
}

impl Lease {
    /// Notes whether the attempt's password looks as if it ended with a one-time code.
    pub fn inspect(&mut self, password: &[u8]) {
        self.is_one_time = ends_with_code(password);
    }

    /// Resets the attempt's send time to `now`.
    ///
    /// A login may wait for its turn under the account's concurrency limit while others with the same password succeed.
    /// If it then fails because of a password change, its failure must count as later than their successes. Otherwise
    /// it would not be cached, and the next login would fail too.
    pub(crate) fn begin_again(&mut self, now: Tick) {
        self.sent_at = now;
    }

    /// Splits off a lease that stands only for the waiting binds. This lease can then still record the directory's
    /// answer, but no bind waits for it.
    pub(crate) fn split_off_waiters(&mut self) -> Self {
        Self { flight: self.flight.take(), ..*self }
    }

    pub fn name(&self) -> NameKey {
        self.credential.name
    }

    pub fn credential(&self) -> &Credential {
        &self.credential
    }

    pub fn source(&self) -> Source {
        self.source
    }

    /// Returns the time at which the lease was granted. The attempt counts as sent from then on.
    pub fn sent_at(&self) -> Tick {
        self.sent_at
    }

    /// Returns whether identical attempts may wait for this one.
    pub fn is_shared(&self) -> bool {
        self.flight.is_some()
    }
}

#[derive(Debug)]
#[must_use = "it may hold a lease, which must be settled"]
pub enum Decision {
    /// Send this answer to the client without asking a directory.
    Answer(Arc<Verdict>),
    /// Wait for an identical attempt in flight. Its end produces a [`Release`].
    Wait,
    /// Forward the bind, then report its outcome to the cache together with this lease.
    Lead(Lease),
}

/// The way in which a waiting bind continues.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub enum Release {
    /// Send this answer to the client.
    Answer(Arc<Verdict>),
    /// Forward the client's own bind under this lease. If the client has disconnected, report to the cache that nothing
    /// was sent, so that the next waiting bind can continue.
    Forward(Lease),
    /// The bind has waited in a guess limit queue, and may now proceed.
    Turn,
}

/// The outcome of an attempt for the binds that wait for it, on this node or on a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Conclusion {
    /// The directory rejected the attempt with this answer, which is valid for every waiter.
    Verdict(Arc<Verdict>),
    /// The password is valid. Every waiter sends its own bind.
    Success,
    /// There is no answer that is valid for others, or nothing was sent. The next waiter tries.
    Fault,
}

impl Conclusion {
    /// Decides what the answer to one attempt means for identical attempts.
    ///
    /// Identical attempts have the same name, password and LDAP version, so they share every answer about these. That
    /// includes codes 49 and 19 for locked, disabled and expired accounts: another attempt would get the same answer,
    /// and locked accounts are the ones with many waiting devices. Any other code is about a single request, connection
    /// or moment. A rejection that [may keep the login](Verdict::may_keep_login) is not shared either, because only a
    /// client whose own bind got it can change the password.
    pub(super) fn of(class: VerdictClass, verdict: Arc<Verdict>) -> Self {
        match class {
            VerdictClass::Success => Self::Success,
            _ if verdict.may_keep_login() && !class.is_wrong() => Self::Success,
            VerdictClass::WrongPassword | VerdictClass::WrongPasswordShort | VerdictClass::PasswordWasRight => {
                Self::Verdict(verdict)
            }
            VerdictClass::NotAboutPassword => match verdict.code() {
                code::INVALID_CREDENTIALS | code::CONSTRAINT_VIOLATION => Self::Verdict(verdict),
                _ => Self::Fault,
            },
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Flight<W> {
    id: u64,
    name: NameKey,
    digest: Digest,
    sent_at: Tick,
    /// No further bind can wait for this attempt, because the name's failures were cleared after `sent_at`. The user
    /// may have just set this very password, and must not get the rejection of an attempt from before that.
    closed: bool,
    pub(super) waiters: VecDeque<(W, Source)>,
}

#[derive(Clone, Debug)]
pub(super) struct Flights<W> {
    table: HashTable<Flight<W>>,
    next_id: u64,
    lost: u64,
}

impl<W> Flights<W> {
    pub(super) fn new() -> Self {
        Self { table: HashTable::new(), next_id: 0, lost: 0 }
    }

    /// Returns the attempt that an identical one can wait for.
    pub(super) fn open(&mut self, digest: &Digest) -> Option<&mut Flight<W>> {
        self.table.find_mut(digest.table_hash(), |flight| flight.digest == *digest && !flight.closed)
    }

    /// Starts an attempt that identical ones can wait for.
    pub(super) fn lead(&mut self, credential: Credential, source: Source, now: Tick) -> Lease {
        let id = self.next_id;
        self.next_id += 1;
        let Credential { name, digest, previous: _, legacy: _ } = credential;
        self.put(Flight { id, name, digest, sent_at: now, closed: false, waiters: VecDeque::new() });
        Lease { credential, source, sent_at: now, flight: Some(id), is_one_time: false }
    }

    /// Ends the attempt of `lease`. Returns `None` if nothing could wait for it, or if it was dropped as lost.
    pub(super) fn finish(&mut self, lease: &Lease) -> Option<Flight<W>> {
        let id = lease.flight?;
        let digest = lease.credential.digest;
        let found = self.table.find_entry(digest.table_hash(), |flight| flight.digest == digest && flight.id == id);
        found.ok().map(|entry| entry.remove().0)
    }

    /// Continues after the attempt of `lease` got no usable answer: the next waiter takes over, or all waiters join an
    /// identical attempt that has started meanwhile.
    pub(super) fn hand_over(&mut self, lease: &Lease, mut flight: Flight<W>, now: Tick) -> Option<(W, Lease)> {
        if let Some(open) = self.open(&lease.credential.digest) {
            open.waiters.append(&mut flight.waiters);
            return None;
        }
        let (waiter, source) = flight.waiters.pop_front()?;
        let lease =
            Lease { credential: lease.credential, source, sent_at: now, flight: Some(flight.id), is_one_time: false };
        flight.sent_at = now;
        flight.closed = false;
        self.put(flight);
        Some((waiter, lease))
    }

    /// Closes attempts to new waiters if `outdated` returns true for their digest and start time. `None` matches every
    /// name.
    pub(super) fn close(&mut self, name: Option<&NameKey>, outdated: impl Fn(&Digest, Tick) -> bool) {
        for flight in self.table.iter_mut() {
            if name.is_none_or(|name| flight.name == *name) && outdated(&flight.digest, flight.sent_at) {
                flight.closed = true;
            }
        }
    }

    /// Moves the start of all attempts to `now` after the clock jumped, so that they do not count as lost.
    pub(super) fn restamp(&mut self, now: Tick) {
        for flight in self.table.iter_mut() {
            flight.sent_at = now;
        }
    }

    pub(super) fn drop_lost(&mut self, now: Tick) {
        let before = self.table.len();
        self.table.retain(|flight| now.since(flight.sent_at) < LOST_AFTER);
        self.lost += (before - self.table.len()) as u64;
    }

    pub(super) fn in_flight(&self, name: &NameKey) -> usize {
        self.table.iter().filter(|flight| flight.name == *name).count()
    }

    pub(super) fn len(&self) -> usize {
        self.table.len()
    }

    pub(super) fn waiting(&self) -> usize {
        self.table.iter().map(|flight| flight.waiters.len()).sum()
    }

    pub(super) fn lost(&self) -> u64 {
        self.lost
    }

    fn put(&mut self, flight: Flight<W>) {
        self.table.insert_unique(flight.digest.table_hash(), flight, |flight| flight.digest.table_hash());
    }
}
