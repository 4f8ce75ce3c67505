//! Counts prevented lockouts for a whole cluster. A phone that locks its account with five tries may reach three members,
//! and none of them sees five.
//!
//! The members send each other their failed binds, and the logins that follow them. Each member sorts them in the same
//! order and feeds them into its own table, so all members find the same lockouts. The member that received the
//! decisive bind counts the lockout, and the members' counts can be added up.

mod journal;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use self::journal::Journal;
use super::failed::Failed;
use super::lockouts::{Lockouts, Page};
use crate::account::{AccountId, LockoutPolicy};
use crate::cluster::message::NodeId;
use crate::store::NameKey;
use crate::time::Tick;

/// The interval between two calls of [`JointLockouts::collect`].
pub const ROUND: Duration = Duration::from_millis(250);
/// Only a login that follows a failure is sent to the other members. It is delayed by this time, because the user may
/// have mistyped at another member a moment before.
const LOGIN_DELAY: Duration = Duration::from_millis(500);
/// A bind is counted after this time, when the other members' reports of all earlier binds should have arrived.
const SETTLE_DELAY: Duration = Duration::from_millis(1_500);
const MAX_UNSETTLED: usize = 65_536;
/// This many notices (reports of one bind each) take less than 64 KiB.
pub const NOTICES_PER_MESSAGE: usize = 512;

/// A bind that is reported to the other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    pub order: Order,
    name: NameKey,
    /// `None` for a login.
    failure: Option<FailedBind>,
}

/// The position of a bind in the order of all members' binds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Order {
    at: Tick,
    /// On a tie, a login sorts last, and so resets the failure count.
    is_login: bool,
    member: NodeId,
    number: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct FailedBind {
    failed: Failed,
    account: Account,
}

/// What the member that has received a bind knows about its account. The others may never have read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub id: Option<AccountId>,
    pub max_failures: u32,
    /// False for an invented name, but also for the first failures of a user who has never logged in here.
    pub is_known: bool,
}

/// Enough failed binds to lock an account.
#[derive(Clone, Copy, Debug)]
pub struct Series {
    pub name: NameKey,
    pub account: Option<AccountId>,
    pub first: Tick,
    pub last: Tick,
}

/// A part of one member's table of failures by name, for a member that joins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    pub page: Page,
    settled_until: Tick,
}

#[derive(Default)]
pub struct JointLockouts {
    journal: Journal,
    timeline: Mutex<Timeline>,
    lockouts: Lockouts,
}

#[derive(Default)]
struct Timeline {
    /// This member's logins within the [`LOGIN_DELAY`].
    logins: Vec<(Tick, NameKey)>,
    unsettled: BTreeMap<Order, Notice>,
    settled_until: Tick,
    last_number: u32,
    dropped_at: Option<Tick>,
}

impl JointLockouts {
    /// Notes a failed bind of this member.
    #[inline]
    pub fn failed(&self, name: &NameKey, failed: Failed, account: impl FnOnce() -> Account, now: Tick) {
        // Skip failures while the account would be locked, because the directory would not count them. For a frequently
        // retrying phone, that is most of the time.
        let counts = || self.lockouts.locked_until(name) <= Some(now.after(ROUND));
        self.journal.failed(name, failed, || counts().then(account), now);
    }

    #[inline]
    pub fn logged_in(&self, name: &NameKey, now: Tick) {
        self.journal.logged_in(name, now);
    }

    /// Returns the notices about this member's binds that must be sent to the other members.
    pub fn collect(&self, own: NodeId, now: Tick) -> Vec<Notice> {
        let mut timeline = self.timeline.lock();
        let (failures, has_dropped) = self.journal.take(&mut timeline.logins);
        if has_dropped {
            timeline.dropped_at = Some(now);
        }
        let mut notices = Vec::new();
        for (at, name, failure) in failures {
            notices.push(timeline.add_own(own, name, Some(failure), at));
        }
        for (at, name) in self.logins_after_failures(&mut timeline, now) {
            notices.push(timeline.add_own(own, name, None, at));
        }
        notices
    }

    fn logins_after_failures(&self, timeline: &mut Timeline, now: Tick) -> Vec<(Tick, NameKey)> {
        let mut failures = BTreeMap::<NameKey, Vec<Tick>>::new();
        for notice in timeline.unsettled.values().filter(|notice| notice.failure.is_some()) {
            failures.entry(notice.name).or_default().push(notice.order.at);
        }
        let due_until = Tick(now.0.saturating_sub(LOGIN_DELAY.as_millis() as u64));
        let mut told = Vec::new();
        let mut last_told = HashMap::new();
        for (at, name) in timeline.logins.extract_if(.., |(at, _)| *at <= due_until) {
            // A service account that logs in a thousand times a second needs only one login reported to the other
            // members after each failure.
            let earlier = last_told.get(&name).copied();
            let mut unsettled = failures.get(&name).into_iter().flatten();
            let follows_unsettled = unsettled.any(|failed| earlier < Some(*failed) && *failed <= at);
            let follows_settled =
                earlier.is_none() && self.lockouts.locked_until(&name).is_some_and(|until| until <= at);
            if follows_unsettled || follows_settled {
                last_told.insert(name, at);
                told.push((at, name));
            }
        }
        told
    }

    pub fn receive(&self, notices: Vec<Notice>) {
        let mut timeline = self.timeline.lock();
        for notice in notices {
            timeline.add(notice);
        }
    }

    /// Counts the binds that are old enough for all earlier ones to have arrived from other members. Returns the
    /// prevented lockouts that this member has to count.
    ///
    /// `known` has the same meaning as in [`Lockouts::failed`].
    pub fn settle(
        &self,
        own: NodeId,
        usual: &LockoutPolicy,
        known: impl Fn(&Series) -> Option<u32>,
        now: Tick,
    ) -> Vec<Series> {
        let mut prevented = Vec::new();
        // The lock is taken for each bind, because the cluster's thread must not wait for thousands of binds.
        loop {
            let mut timeline = self.timeline.lock();
            let Some(due) = timeline.unsettled.first_entry().filter(|first| first.key().at.after(SETTLE_DELAY) <= now)
            else {
                return prevented;
            };
            let Notice { order, name, failure } = due.remove();
            timeline.settled_until = timeline.settled_until.max(order.at);
            let Some(FailedBind { failed, account }) = failure else {
                self.lockouts.succeeded(&name, order.at);
                continue;
            };
            let policy = LockoutPolicy { max_failures: account.max_failures.max(1), ..*usual };
            let mut series = Series { name, account: account.id, first: order.at, last: order.at };
            let known = |first| {
                series.first = first;
                known(&series)
            };
            if self.lockouts.failed(&name, failed, &policy, known, order.at) && order.member == own {
                prevented.push(series);
            }
        }
    }

    /// Returns true if all binds that [`Self::collect`] has taken have been sent and counted.
    pub fn has_settled(&self, own: NodeId) -> bool {
        let timeline = self.timeline.lock();
        timeline.logins.is_empty() && timeline.unsettled.keys().all(|order| order.member != own)
    }

    /// Returns the next binds that are not in the table of failures yet, for a member that joins.
    pub fn unsettled(&self, after: Option<Order>) -> Vec<Notice> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let timeline = self.timeline.lock();
        timeline
            .unsettled
            .range((start, Bound::Unbounded))
            .map(|(_, notice)| *notice)
            .take(NOTICES_PER_MESSAGE)
            .collect()
    }

    pub fn snapshot(&self, first: usize) -> Snapshot {
        let timeline = self.timeline.lock();
        Snapshot { page: self.lockouts.page(first), settled_until: timeline.settled_until }
    }

    /// Imports a part of another member's table of failures. Without it, a new member would count the current lockouts
    /// again.
    pub fn restore(&self, Snapshot { page, settled_until }: Snapshot) {
        let mut timeline = self.timeline.lock();
        timeline.unsettled.retain(|order, notice| order.at > settled_until || !page.covers(&notice.name));
        self.lockouts.replace(page);
    }

    /// Notes that binds up to this time have not reached every member's table of failures.
    pub fn note_dropped(&self, at: Tick) {
        let mut timeline = self.timeline.lock();
        timeline.dropped_at = timeline.dropped_at.max(Some(at));
    }

    /// Returns the time up to which lockouts may have gone unnoticed.
    pub fn lost_until(&self) -> Option<Tick> {
        let dropped_at = self.timeline.lock().dropped_at;
        self.lockouts.lost_until().max(dropped_at)
    }
}

impl Timeline {
    fn add_own(&mut self, member: NodeId, name: NameKey, failure: Option<FailedBind>, at: Tick) -> Notice {
        self.last_number = self.last_number.wrapping_add(1);
        let order = Order { at, is_login: failure.is_none(), member, number: self.last_number };
        let notice = Notice { order, name, failure };
        self.add(notice);
        notice
    }

    /// Logins get more queue space than failures: a lost failure hides a lockout, but a lost login invents one.
    fn add(&mut self, notice: Notice) {
        let room = if notice.order.is_login { 2 * MAX_UNSETTLED } else { MAX_UNSETTLED };
        if self.unsettled.len() < room {
            self.unsettled.insert(notice.order, notice);
        } else {
            self.dropped_at = self.dropped_at.max(Some(notice.order.at));
        }
    }
}
