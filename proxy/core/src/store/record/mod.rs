//! The record of an account: what the members know about it, under whatever name it was tried.
//!
//! A record is the latest events of each kind. So records merge in any order, and any number of times, with the same
//! result.

mod event;
mod table;

use std::time::Duration;

pub use self::event::{
    AccountEvent, AccountFact, EventKind, FailedAttempt, PresentedPassword, RecordKey, ServerTag, SourceTag, Validity,
};
pub(super) use self::table::Records;
use super::key::{NameKey, PasswordTags};
use crate::account::PasswordVersion;
use crate::time::Tick;

/// Events are kept for this time, except those about right passwords.
pub(super) const EVENT_RETENTION: Duration = Duration::from_secs(2 * 86_400);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// The oldest first, but the passwords that were held back last: they are many, and few questions need them.
    events: Vec<AccountEvent>,
}

/// A password that the directory accepted, and has not refused since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GoodPassword {
    pub at: Tick,
    /// The state of the account at that time, if it was read.
    pub mark: Option<PasswordVersion>,
}

impl Record {
    /// Returns false if the record has this event, or later ones in its place.
    fn add(&mut self, new: AccountEvent) -> bool {
        let part =
            if new.what.is_held_back() { self.parts().0.len()..self.events.len() } else { 0..self.parts().0.len() };
        let rivals =
            || part.clone().zip(&self.events[part.clone()]).filter(|(_, event)| event.what.is_of_kind(&new.what));
        let same = rivals().find(|(_, event)| event.what.has_subject_of(&new.what));
        let displaced = same.or_else(|| rivals().next().filter(|_| rivals().count() >= new.what.limit()));
        match displaced {
            Some((_, old)) if *old >= new => return false,
            Some((place, _)) => {
                self.events.remove(place);
            }
            // Most records have two events for good.
            None if self.events.len() < 4 => self.events.reserve_exact(1),
            None => {}
        }
        self.events.insert(
            self.events.partition_point(|event| (event.what.is_held_back(), *event) < (new.what.is_held_back(), new)),
            new,
        );
        true
    }

    /// Returns the other events, and those of passwords that were held back.
    fn parts(&self) -> (&[AccountEvent], &[AccountEvent]) {
        self.events.split_at(self.events.partition_point(|event| !event.what.is_held_back()))
    }

    /// Returns all events but those of passwords that were held back, the oldest first.
    fn others(&self) -> std::slice::Iter<'_, AccountEvent> {
        self.parts().0.iter()
    }

    /// The latest first.
    fn since_last_success(&self) -> impl Iterator<Item = &AccountEvent> {
        self.others().rev().take_while(|event| !matches!(event.what, EventKind::Right { .. }))
    }

    fn latest<T>(&self, pick: impl Fn(&EventKind) -> Option<T>) -> Option<(Tick, T)> {
        self.others().rev().find_map(|event| Some((event.at, pick(&event.what)?)))
    }

    /// Returns the names that are known to lead to the account. One may come twice.
    pub fn names(&self) -> impl Iterator<Item = NameKey> {
        self.others().filter_map(|event| event.what.name())
    }

    /// Returns the names under which logins were seen.
    pub fn logins(&self) -> impl Iterator<Item = NameKey> {
        self.others()
            .filter(|event| matches!(event.what, EventKind::LoggedInAs(_)))
            .filter_map(|event| event.what.name())
    }

    #[must_use]
    pub fn last_success(&self) -> Option<Tick> {
        self.latest(|what| matches!(what, EventKind::Right { .. }).then_some(())).map(|(at, ())| at)
    }

    /// Returns the failures, the oldest first.
    pub fn failures(&self) -> impl DoubleEndedIterator<Item = (Tick, FailedAttempt)> {
        self.others().filter_map(|event| match event.what {
            EventKind::Wrong(wrong) => Some((event.at, wrong)),
            _ => None,
        })
    }

    /// Returns the passwords that were held back, the latest first.
    pub fn held_back(&self) -> impl Iterator<Item = (Tick, PresentedPassword)> {
        self.parts().1.iter().rev().filter_map(|event| match event.what {
            EventKind::HeldBack(presented) => Some((event.at, presented)),
            _ => None,
        })
    }

    /// Returns the passwords that failed or were held back since the last success.
    pub fn unproven(&self) -> impl Iterator<Item = PresentedPassword> {
        let success = self.last_success();
        let held_back = self.held_back().take_while(move |(at, _)| Some(*at) >= success).map(|(_, held)| held);
        // One that has come again since is known for a device's.
        let has_come_again = |password| {
            let mut all = self.events.iter().filter_map(|event| event.what.presented());
            all.any(|other| other.password == password && other.is_old)
        };
        let failed = self.since_last_success().filter_map(|event| event.what.presented());
        held_back
            .chain(failed.map(move |failed| PresentedPassword { is_old: has_come_again(failed.password), ..*failed }))
    }

    /// Returns true if no password has failed or was held back since the last success.
    #[must_use]
    pub fn is_calm(&self) -> bool {
        self.unproven().next().is_none()
    }

    #[must_use]
    pub fn right(&self, password: PasswordTags) -> Option<GoodPassword> {
        match self.last_answer(password)? {
            AccountEvent { at, what: EventKind::Right { mark, .. } } => Some(GoodPassword { at: *at, mark: *mark }),
            _ => None,
        }
    }

    /// Returns the failure of a password, unless it has succeeded since.
    #[must_use]
    pub fn wrong(&self, password: PasswordTags) -> Option<(Tick, FailedAttempt)> {
        match self.last_answer(password)? {
            AccountEvent { at, what: EventKind::Wrong(wrong) } => Some((*at, *wrong)),
            _ => None,
        }
    }

    /// Returns the failure of a password under one state of the account, unless it has succeeded since. Replicas may show
    /// different states.
    #[must_use]
    pub fn wrong_under(&self, password: PasswordTags, state: PasswordVersion) -> Option<(Tick, FailedAttempt)> {
        let answers = self.others().rev().filter(|event| event.what.password().is_some_and(|tag| password.has(tag)));
        let mut failures = answers.map_while(|event| match event.what {
            EventKind::Wrong(wrong) => Some((event.at, wrong)),
            _ => None,
        });
        failures.find(|(_, wrong)| wrong.presented.mark == Some(state))
    }

    fn last_answer(&self, password: PasswordTags) -> Option<&AccountEvent> {
        self.others().rev().find(|event| event.what.password().is_some_and(|tag| password.has(tag)))
    }

    /// Returns true if the password has failed, or was in use under another state of the account than `mark`.
    #[must_use]
    pub fn is_old(&self, password: PasswordTags, mark: Option<PasswordVersion>) -> bool {
        let differs = |then: Option<PasswordVersion>| then.zip(mark).is_some_and(|(then, now)| then != now);
        self.wrong(password).is_some()
            || self.right(password).is_some_and(|right| differs(right.mark))
            || self.held_back().any(|(_, held)| password.has(held.password) && (held.is_old || differs(held.mark)))
    }

    /// Returns true if a password has succeeded after `time`, under this state of the account.
    #[must_use]
    pub fn has_success_under(&self, state: PasswordVersion, time: Tick) -> bool {
        let is_one = |event: &AccountEvent| matches!(event.what, EventKind::Right { mark, .. } if mark == Some(state));
        self.others().any(|event| event.at > time && is_one(event))
    }

    /// Returns the state of the account that was read last, before or after a bind.
    #[must_use]
    pub fn last_mark(&self) -> Option<PasswordVersion> {
        let mark = |what: &EventKind| match what {
            EventKind::Right { mark, .. } => *mark,
            EventKind::Changed(mark) => Some(*mark),
            other => other.presented()?.mark,
        };
        let held_back = self.held_back().next().and_then(|(at, held)| Some((at, held.mark?)));
        self.latest(mark).into_iter().chain(held_back).max_by_key(|(at, _)| *at).map(|(_, mark)| mark)
    }

    /// Returns when a read showed a change, unless a password has succeeded since.
    #[must_use]
    pub fn changed_since_login(&self) -> Option<Tick> {
        self.since_last_success().find(|event| matches!(event.what, EventKind::Changed(_))).map(|event| event.at)
    }

    /// Returns when it came out that the password changes without a change of this state.
    #[must_use]
    pub fn changed_unseen(&self, state: PasswordVersion) -> Option<Tick> {
        self.latest(|what| (*what == EventKind::ChangedUnseen(state)).then_some(())).map(|(at, ())| at)
    }

    #[must_use]
    pub fn pardoned(&self) -> Option<Tick> {
        self.latest(|what| (*what == EventKind::Pardoned).then_some(())).map(|(at, ())| at)
    }

    /// Returns since when passwords are held back at `spent` failures, without a success or a failure in between.
    #[must_use]
    pub fn hold_began(&self, spent: u32) -> Option<Tick> {
        let is_answer = |event: &&AccountEvent| matches!(event.what, EventKind::Right { .. } | EventKind::Wrong(_));
        let mut since = self.others().rev().take_while(|event| !is_answer(event));
        since.find(|event| event.what == EventKind::HoldBegan { spent }).map(|event| event.at)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::store::key::PasswordTag;

    fn event() -> impl Strategy<Value = AccountEvent> {
        let what = prop_oneof![
            (0..5_u64).prop_map(|tag| EventKind::Right { password: PasswordTag(tag), mark: None }),
            (0..40_u8).prop_map(|name| EventKind::LoggedInAs(NameKey([name; 16]))),
            (0..3_u32).prop_map(|spent| EventKind::HoldBegan { spent }),
            (0..5_u64).prop_map(|tag| {
                EventKind::HeldBack(PresentedPassword {
                    password: PasswordTag(tag),
                    source: SourceTag(1),
                    mark: None,
                    is_old: false,
                })
            }),
            Just(EventKind::Pardoned),
        ];
        (0..50_u64, what).prop_map(|(at, what)| AccountEvent { at: Tick(at), what })
    }

    proptest! {
        #[test]
        fn order_and_repetition_do_not_matter(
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
