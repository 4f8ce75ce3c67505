//! A session's membership in a group. It lasts as long as the session has the group's identity.

use std::rc::Rc;
use std::task::{Context, Waker};
use std::time::Duration;

use super::group::{Group, Kind};
use super::queue::Serial;
use crate::clock::Tick;

/// While a group is crowded, its idle members check at this interval whether they are due to share.
const REMINDER_INTERVAL: Duration = Duration::from_millis(100);

pub struct Membership {
    pub group: Rc<Group>,
    pub login: Serial,
    since: Tick,
}

impl Membership {
    pub fn new(group: Rc<Group>, login: Serial) -> Self {
        group.members.set(group.members.get() + 1);
        let membership = Self { since: group.resources.pool.now(), group, login };
        membership.start_reminder();
        membership
    }

    /// Returns whether the group has more members than it may have connections.
    #[must_use]
    pub fn is_one_of_many(&self) -> bool {
        self.group.is_crowded()
    }

    /// Returns whether the session should give up its own connection now. If not, it is woken when that may have changed.
    ///
    /// A new login keeps its connection for a moment. So a client that binds, does one thing and leaves never shares, and
    /// a client that binds again for a request that cannot be shared has a connection for it.
    #[must_use]
    pub fn is_due_to_share(&self, cx: &Context<'_>) -> bool {
        let resources = &self.group.resources;
        let is_settled = || match self.group.kind {
            Kind::Anonymous => true,
            Kind::LoggedIn => resources.pool.now().since(self.since) >= resources.limits.get().after,
        };
        if self.is_one_of_many() && is_settled() {
            return true;
        }
        self.group.to_remind.borrow_mut().entry(self.login).or_insert_with(|| cx.waker().clone());
        self.start_reminder();
        false
    }

    /// One timer for the whole group, because an idle session owns none.
    fn start_reminder(&self) {
        if self.is_one_of_many() && !self.group.has_reminder.replace(true) {
            let group = self.group.clone();
            tokio::task::spawn_local(async move {
                tokio::time::sleep(REMINDER_INTERVAL).await;
                group.has_reminder.set(false);
                group.to_remind.take().into_values().for_each(Waker::wake);
            });
        }
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.group.members.set(self.group.members.get() - 1);
        self.group.to_remind.borrow_mut().remove(&self.login);
    }
}
