//! Merges what two nodes know about a name, and decides which failures that knowledge overrides.

use super::fact::{NameFacts, Success};
use super::key::{Digest, NameKey, PasswordDigest};
use super::ttl::EventTime;
use crate::time::Tick;

/// The effect of a name's logins, flushes, and password changes on one of its cached failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FailureStatus {
    /// The failure counts.
    Valid,
    /// The failure expired at this time. Its TTL escalation level is kept.
    Ended(Tick),
    /// The failure is invalid, because the name's failures were cleared after the attempt began.
    Purged,
    /// The failure is invalid, because the same password succeeded later.
    Succeeded,
}

impl Success {
    pub(super) const NEVER: Self = Self { digest: PasswordDigest::NONE, at: EventTime::NEVER };

    fn order(&self) -> (EventTime, [u8; 16]) {
        (self.at, *self.digest.octets())
    }
}

impl NameFacts {
    pub(super) fn nothing(name: NameKey) -> Self {
        Self {
            name,
            successes: [Success::NEVER; 2],
            purged: EventTime::NEVER,
            last_good_ended: EventTime::NEVER,
            others_purged: EventTime::NEVER,
            others_except: PasswordDigest::NONE,
        }
    }

    /// Merges what a peer knows about the same name: its logins, and when its failures were cleared.
    ///
    /// The result must not depend on the order of merging, so an event for which there is no room cannot just be
    /// dropped: a failure that it invalidates would survive at the members that merged in another order. Instead, it
    /// clears all of the name's failures up to its time. That happens to the oldest of three successful passwords, and
    /// to the earlier of two clearings that spare different passwords.
    pub(super) fn join(&mut self, other: &Self) {
        let Self { name: _, successes, purged, last_good_ended, others_purged, others_except } = other;
        self.purged = self.purged.max(*purged);
        self.last_good_ended = self.last_good_ended.max(*last_good_ended);
        self.join_others(*others_purged, *others_except);
        for success in successes {
            self.join_success(*success);
        }
    }

    pub(super) fn join_success(&mut self, new: Success) {
        if new.at == EventTime::NEVER {
            return;
        }
        let [first, second] = &mut self.successes;
        if first.digest == new.digest && first.at != EventTime::NEVER {
            first.at = first.at.max(new.at);
        } else if second.digest == new.digest && second.at != EventTime::NEVER {
            second.at = second.at.max(new.at);
        } else {
            let (kept, displaced) = if new.order() > second.order() { (new, *second) } else { (*second, new) };
            *second = kept;
            self.purged = self.purged.max(displaced.at);
        }
        if second.order() > first.order() {
            std::mem::swap(first, second);
        }
    }

    pub(super) fn join_others(&mut self, at: EventTime, except: PasswordDigest) {
        if at == EventTime::NEVER {
            return;
        }
        let ours = (self.others_purged, self.others_except);
        let ((at, except), (earlier, other)) =
            if (at, except.octets()) > (ours.0, ours.1.octets()) { ((at, except), ours) } else { (ours, (at, except)) };
        if except != other {
            self.purged = self.purged.max(earlier);
        }
        (self.others_purged, self.others_except) = (at, except);
    }

    /// Returns how the name's logins and flushes affect a failure of `digest` whose attempt began at `sent`.
    pub(super) fn status_of(&self, digest: &Digest, sent: Tick) -> FailureStatus {
        if self.purged.covers(sent) {
            return FailureStatus::Purged;
        }
        let password = digest.password();
        if self.successes.iter().any(|success| success.digest == password && success.at.covers(sent)) {
            return FailureStatus::Succeeded;
        }
        self.ended_at(digest, sent).map_or(FailureStatus::Valid, FailureStatus::Ended)
    }

    /// Returns when a failure of this password was made to expire early, for example because the name's last known-good
    /// password failed.
    pub(super) fn ended_at(&self, digest: &Digest, sent: Tick) -> Option<Tick> {
        self.others_purged.tick().filter(|&tick| sent <= tick && digest.password() != self.others_except)
    }

    /// Returns the last time that this password's failures were cleared.
    pub(super) fn last_purge(&self, digest: &Digest) -> EventTime {
        if digest.password() == self.others_except { self.purged } else { self.purged.max(self.others_purged) }
    }

    /// Returns the time of the last flush or password change.
    ///
    /// Only two successful passwords are kept. When [`Self::join`] drops a third, it stores its time in `purged`, which
    /// then looks like a flush. That must not count here, because a flush lets a sprayed password through, and only an
    /// administrator may allow that.
    pub(super) fn flushed_at(&self) -> Option<Tick> {
        self.purged.tick().filter(|_| self.purged > self.others_purged.max(self.successes[1].at))
    }

    /// Returns true if what is known about the name differs from `before` only in a later login with the last
    /// known-good password.
    pub(super) fn only_refreshes(&self, before: &Self) -> bool {
        let [latest, earlier] = before.successes;
        let was_last_good = latest.at > before.last_good_ended.max(before.purged).max(before.others_purged);
        let refreshed = Success { at: self.successes[0].at, ..latest };
        was_last_good && *self == Self { successes: [refreshed, earlier], ..*before }
    }

    /// Returns the time of the latest event that is known for the name.
    pub(super) fn updated_at(&self) -> EventTime {
        let Self { name: _, successes, purged, last_good_ended, others_purged, others_except: _ } = self;
        // Successes are sorted, the latest first.
        successes[0].at.max(*purged).max(*last_good_ended).max(*others_purged)
    }
}
