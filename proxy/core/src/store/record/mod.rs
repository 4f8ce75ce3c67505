//! The record of an account: what the members know about it, under whatever name it was tried.
//!
//! A record is the latest few events of each kind. So records merge in any order, and any number of times, with the
//! same result.

mod event;
mod guesses;
mod table;

use std::time::Duration;

pub use self::event::{
    AccountEvent, AccountFact, EventKind, FailedAttempt, PresentedPassword, RecordKey, ServerTag, ServerTags, Validity,
};
pub use self::guesses::{GuessCount, GuessingSource, PreventedLock};
pub(super) use self::table::Records;
use super::key::{NameKey, PasswordTag, PasswordTags};
pub use super::source::SourceTag;
use crate::account::PasswordVersion;
use crate::time::Tick;

/// Events are kept for this time, except those about correct passwords.
pub(super) const EVENT_RETENTION: Duration = Duration::from_secs(2 * 86_400);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// Sorted oldest first, except that the events of throttled passwords come last, because they are numerous and few
    /// lookups need them.
    events: Vec<AccountEvent>,
}

/// A password that the directory accepted, and has not rejected since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GoodPassword {
    pub at: Tick,
    /// The account's password version at that time, if it was read.
    pub version: Option<PasswordVersion>,
}

/// A password that was throttled instead of being sent to the directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeldPassword {
    /// The last time that the password was throttled.
    pub at: Tick,
    pub presented: PresentedPassword,
    pub tries: u8,
}

impl Record {
    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Returns false if the record already has this event, or newer events that supersede it.
    fn add(&mut self, new: AccountEvent) -> bool {
        if matches!(new.kind, EventKind::Failed(_)) && !self.settle_blanks(&new.kind) {
            return false;
        }
        let part =
            if new.kind.is_throttled() { self.parts().0.len()..self.events.len() } else { 0..self.parts().0.len() };
        let rivals =
            || part.clone().zip(&self.events[part.clone()]).filter(|(_, event)| event.kind.is_of_kind(&new.kind));
        let same = rivals().find(|(_, event)| event.kind.has_subject_of(&new.kind));
        let displaced = same.or_else(|| rivals().next().filter(|_| rivals().count() >= new.kind.limit()));
        match displaced {
            Some((_, old)) if *old >= new => return false,
            Some((place, _)) => {
                self.events.remove(place);
            }
            // Most records never have more than two events, so do not allocate ahead for them.
            None if self.events.len() < 4 => self.events.reserve_exact(1),
            None => {}
        }
        self.events.insert(
            self.events.partition_point(|event| (event.kind.is_throttled(), *event) < (new.kind.is_throttled(), new)),
            new,
        );
        true
    }

    /// Keeps a blank failure (one restored without its password hash) from duplicating or displacing a real one.
    /// Returns false if `new` must not be added.
    fn settle_blanks(&mut self, new: &EventKind) -> bool {
        let is_full = self.failures().count() >= new.limit();
        if new.is_blank() {
            return !is_full && !self.without_throttled().any(|event| new.is_blank_of(&event.kind));
        }
        let is_known = self.without_throttled().any(|event| event.kind.has_subject_of(new));
        let twin = self.without_throttled().position(|event| event.kind.is_blank_of(new));
        let in_the_way = self.without_throttled().position(|event| is_full && event.kind.is_blank());
        if let Some(place) = twin.or(in_the_way).filter(|_| !is_known) {
            self.events.remove(place);
        }
        true
    }

    /// Splits the events into two slices: all other events, and those of throttled passwords.
    fn parts(&self) -> (&[AccountEvent], &[AccountEvent]) {
        self.events.split_at(self.events.partition_point(|event| !event.kind.is_throttled()))
    }

    /// Returns all events but those of throttled passwords, the oldest first.
    fn without_throttled(&self) -> std::slice::Iter<'_, AccountEvent> {
        self.parts().0.iter()
    }

    /// Returns the events since the last success, the latest first.
    fn since_last_success(&self) -> impl Iterator<Item = &AccountEvent> {
        self.without_throttled().rev().take_while(|event| !matches!(event.kind, EventKind::Succeeded { .. }))
    }

    fn latest<T>(&self, pick: impl Fn(&EventKind) -> Option<T>) -> Option<(Tick, T)> {
        self.without_throttled().rev().find_map(|event| Some((event.at, pick(&event.kind)?)))
    }

    /// Returns the names that are known to lead to the account. A name may appear twice.
    pub fn names(&self) -> impl Iterator<Item = NameKey> {
        self.without_throttled().filter_map(|event| event.kind.name())
    }

    /// Returns the names under which logins were seen.
    pub fn logins(&self) -> impl Iterator<Item = NameKey> {
        self.without_throttled()
            .filter(|event| matches!(event.kind, EventKind::LoggedInAs(_)))
            .filter_map(|event| event.kind.name())
    }

    pub fn last_success(&self) -> Option<Tick> {
        self.latest(|kind| matches!(kind, EventKind::Succeeded { .. }).then_some(())).map(|(at, ())| at)
    }

    pub(crate) fn version_of_last_success(&self) -> Option<PasswordVersion> {
        self.latest(|kind| matches!(kind, EventKind::Succeeded { .. }).then(|| kind.version()))?.1
    }

    /// Returns the passwords that have succeeded, the latest first.
    pub(crate) fn successes(&self) -> impl Iterator<Item = PasswordTag> {
        let successes =
            self.without_throttled().rev().filter(|event| matches!(event.kind, EventKind::Succeeded { .. }));
        successes.filter_map(|event| event.kind.password())
    }

    /// Returns the failures, the oldest first.
    pub fn failures(&self) -> impl DoubleEndedIterator<Item = (Tick, FailedAttempt)> {
        self.without_throttled().filter_map(|event| match event.kind {
            EventKind::Failed(failed) => Some((event.at, failed)),
            _ => None,
        })
    }

    /// Returns the events that would expire all of this record's failures that can still make a password known-bad.
    pub(super) fn ends_of_failures(&self, now: Tick) -> impl Iterator<Item = AccountEvent> {
        let holds = move |failed: &FailedAttempt| match failed.validity {
            _ if self.good_password(PasswordTags { current: failed.presented.password, previous: None }).is_some() => {
                false
            }
            Validity::ThisNameOnly => false,
            Validity::ForTtl => now < failed.until,
            Validity::Settling | Validity::UntilChange => true,
        };
        self.failures().filter(move |(_, failed)| holds(failed)).map(move |(at, failed)| failed.ended(at, now))
    }

    /// Returns the passwords that were throttled, the latest first.
    pub fn throttled(&self) -> impl Iterator<Item = HeldPassword> {
        self.parts().1.iter().rev().filter_map(|event| match event.kind {
            EventKind::Throttled { presented, tries } => Some(HeldPassword { at: event.at, presented, tries }),
            _ => None,
        })
    }

    /// Returns when this password was last throttled.
    pub fn held(&self, password: PasswordTags) -> Option<HeldPassword> {
        self.throttled().find(|held| password.has(held.presented.password))
    }

    /// Returns the passwords that failed or were throttled since the last success.
    pub fn attempts_since_success(&self) -> impl Iterator<Item = PresentedPassword> {
        let success = self.last_success();
        let throttled = self.throttled().take_while(move |held| Some(held.at) >= success).map(|held| held.presented);
        throttled.chain(self.since_last_success().filter_map(|event| event.kind.presented().copied()))
    }

    /// Returns true if no password has failed or was throttled since the last success.
    pub(crate) fn has_no_attempts_since_success(&self) -> bool {
        self.attempts_since_success().next().is_none()
    }

    pub fn good_password(&self, password: PasswordTags) -> Option<GoodPassword> {
        match self.last_answer(password)? {
            AccountEvent { at, kind: EventKind::Succeeded { version, .. } } => {
                Some(GoodPassword { at: *at, version: *version })
            }
            _ => None,
        }
    }

    /// Returns the failure of a password, unless it has succeeded since.
    pub fn failure(&self, password: PasswordTags) -> Option<(Tick, FailedAttempt)> {
        match self.last_answer(password)? {
            AccountEvent { at, kind: EventKind::Failed(failed) } => Some((*at, *failed)),
            _ => None,
        }
    }

    /// Returns the failure of a password under one password version, unless it has succeeded since. Replicas may show
    /// different versions: Alice's new password may fail at a replica that lags, and that must not make it known-bad at
    /// the others.
    pub(crate) fn failure_under(
        &self,
        password: PasswordTags,
        password_version: PasswordVersion,
    ) -> Option<(Tick, FailedAttempt)> {
        let answers =
            self.without_throttled().rev().filter(|event| event.kind.password().is_some_and(|tag| password.has(tag)));
        let mut failures = answers.map_while(|event| match event.kind {
            EventKind::Failed(failed) => Some((event.at, failed)),
            _ => None,
        });
        failures.find(|(_, failed)| failed.presented.version == Some(password_version))
    }

    fn last_answer(&self, password: PasswordTags) -> Option<&AccountEvent> {
        self.without_throttled().rev().find(|event| event.kind.password().is_some_and(|tag| password.has(tag)))
    }

    /// Returns true if a password was presented under another password version than this one, and none has succeeded
    /// under this one.
    pub(crate) fn awaits_login_after_change(&self, current: PasswordVersion) -> bool {
        let mut versions = self.events.iter().filter_map(|event| event.kind.version());
        versions.any(|version| version != current) && !self.has_success_under(current, Tick(0))
    }

    /// Returns true if a password has succeeded after `time`, under this password version.
    pub(crate) fn has_success_under(&self, password_version: PasswordVersion, time: Tick) -> bool {
        let is_one = |event: &AccountEvent| matches!(event.kind, EventKind::Succeeded { version, .. } if version == Some(password_version));
        self.without_throttled().any(|event| event.at > time && is_one(event))
    }

    /// Returns true if the last success of this password was under this password version.
    pub(crate) fn has_succeeded_under(&self, password: PasswordTags, password_version: PasswordVersion) -> bool {
        let mut successes = self.without_throttled().filter(|event| matches!(event.kind, EventKind::Succeeded { .. }));
        successes.any(|event| {
            event.kind.version() == Some(password_version) && event.kind.password().is_some_and(|tag| password.has(tag))
        })
    }

    /// Returns the password version that was read last, before or after a bind.
    pub(crate) fn last_version(&self) -> Option<PasswordVersion> {
        let throttled = self.throttled().next().and_then(|held| Some((held.at, held.presented.version?)));
        self.latest(EventKind::version)
            .into_iter()
            .chain(throttled)
            .max_by_key(|(at, _)| *at)
            .map(|(_, version)| version)
    }

    /// Returns when an account read showed a password change, unless a password has succeeded since.
    pub(crate) fn changed_since_login(&self) -> Option<Tick> {
        self.since_last_success().find(|event| matches!(event.kind, EventKind::Changed(_))).map(|event| event.at)
    }

    /// Returns when the password was found to have changed although the entry went on showing this password version.
    pub fn changed_unseen(&self, password_version: PasswordVersion) -> Option<Tick> {
        self.latest(|kind| (*kind == EventKind::ChangedUnseen(password_version)).then_some(())).map(|(at, ())| at)
    }

    /// Like [`Self::changed_unseen`], under any password version.
    pub(crate) fn last_unseen_change(&self) -> Option<Tick> {
        self.latest(|kind| matches!(kind, EventKind::ChangedUnseen(_)).then_some(())).map(|(at, ())| at)
    }

    /// Returns the last flush of this account or name. `flush --all` is left out, or it would give every account that
    /// is under attack one more attempt beyond its failure budget, and reset its guess limit.
    pub fn failures_forgotten_at(&self) -> Option<Tick> {
        self.latest(|kind| (*kind == EventKind::FailuresForgotten).then_some(())).map(|(at, ())| at)
    }

    /// Returns when a password was last rejected just as the account became locked.
    pub fn refused_at_lock(&self) -> Option<Tick> {
        self.latest(|kind| (*kind == EventKind::RefusedAtLock).then_some(())).map(|(at, ())| at)
    }

    /// Returns when throttling last began, or would have, unless a password has succeeded since.
    pub(crate) fn hold_since_login(&self) -> Option<Tick> {
        self.since_last_success().find(|event| matches!(event.kind, EventKind::HoldBegan { .. })).map(|event| event.at)
    }

    /// Returns when throttling began at `spent` failures, if there has been no success or failure since.
    pub(crate) fn hold_began(&self, spent: u32) -> Option<Tick> {
        let is_answer =
            |event: &&AccountEvent| matches!(event.kind, EventKind::Succeeded { .. } | EventKind::Failed(_));
        let mut since = self.without_throttled().rev().take_while(|event| !is_answer(event));
        since.find(|event| event.kind == EventKind::HoldBegan { spent }).map(|event| event.at)
    }
}

/// Lookups for the guess limit.
impl Record {
    pub(crate) fn guess_counts(&self) -> impl Iterator<Item = (Tick, GuessCount)> {
        self.without_throttled().filter_map(|event| match event.kind {
            EventKind::Guesses(count) => Some((event.at, count)),
            _ => None,
        })
    }

    /// Returns the latest prevented lockout (a period in which the account would be locked without the proxy), which
    /// may have ended.
    #[inline]
    pub(crate) fn prevented_lock(&self) -> Option<(Tick, PreventedLock)> {
        self.latest(|kind| if let EventKind::PreventedLock(lock) = kind { Some(*lock) } else { None })
    }

    /// Returns the sources that have guessed during this prevented lockout.
    pub(crate) fn guessing_sources(&self, lock: &PreventedLock) -> impl Iterator<Item = (Tick, GuessingSource)> {
        let began = lock.began;
        self.without_throttled().rev().take_while(move |event| event.at > began).filter_map(|event| match event.kind {
            EventKind::GuessingSource(source) => Some((event.at, source)),
            _ => None,
        })
    }

    pub(crate) fn guessing_source(&self, lock: &PreventedLock, source: SourceTag) -> Option<(Tick, GuessingSource)> {
        self.guessing_sources(lock).find(|(_, guessing)| guessing.source.tag() == source)
    }

    pub(crate) fn counter_reset_at(&self) -> Option<Tick> {
        self.latest(|kind| (*kind == EventKind::CounterReset).then_some(())).map(|(at, ())| at)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn event() -> impl Strategy<Value = AccountEvent> {
        let kind = prop_oneof![
            (0..5_u64).prop_map(|tag| EventKind::Succeeded { password: PasswordTag(tag), version: None }),
            (0..40_u8).prop_map(|name| EventKind::LoggedInAs(NameKey([name; 16]))),
            (0..3_u32).prop_map(|spent| EventKind::HoldBegan { spent }),
            (0..5_u64, 0..3_u8).prop_map(|(tag, tries)| {
                let (password, source) = (PasswordTag(tag), SourceTag(1));
                EventKind::Throttled {
                    presented: PresentedPassword { password, source, version: None, is_stale: false },
                    tries,
                }
            }),
            Just(EventKind::FailuresForgotten),
        ];
        (0..50_u64, kind).prop_map(|(at, kind)| AccountEvent { at: Tick(at), kind })
    }

    proptest! {
        #[test]
        fn merging_events_gives_the_same_record_in_any_order_and_with_duplicates(
            (events, shuffled) in proptest::collection::vec(event(), 0..120)
                .prop_flat_map(|events| (Just(events.clone()), Just(events).prop_shuffle()))
        ) {
            let [one, mut other] = [&events, &shuffled].map(|events| {
                let mut record = Record::default();
                for event in events {
                    record.add(*event);
                }
                record
            });
            prop_assert_eq!(&one, &other);
            prop_assert!(events.iter().all(|event| !other.add(*event)));
        }
    }
}
