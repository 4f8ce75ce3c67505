//! A session's membership in a group: the sessions with the same identity, which may share connections. It lasts as
//! long as the session has that identity.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Waker};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::group::{Group, Kind};
use super::queue::Serial;
use crate::config::SharingMode;
use crate::directory_server::endpoint::candidates::Candidate;
use crate::directory_server::endpoint::{Target, TargetState};

/// If sessions are to share connections even without a shortage, idle sessions check at this interval whether it is
/// time to give up their own connection.
const REMINDER_INTERVAL: Duration = Duration::from_millis(100);

#[must_use]
pub struct Membership {
    pub group: Rc<Group>,
    pub login: Serial,
    since: ProcessTick,
    /// Set while a logged-in session has a connection of its own to this server. Boxed, to keep idle sessions small.
    offer: Option<Box<(Candidate, Arc<TargetState>)>>,
}

impl Membership {
    pub fn new(group: Rc<Group>, login: Serial) -> Self {
        group.members.fetch_add(1, Ordering::Relaxed);
        let membership = Self { since: group.resources.pool.now(), group, login, offer: None };
        membership.start_reminder();
        membership
    }

    /// Makes the session one of those that may be asked to give up their own connection when `server` is short of
    /// connections.
    pub fn offer_connection_to(&mut self, server: &Target) {
        let candidate = server.state.capacity.candidates.offer(self.group.members.clone(), self.since);
        self.offer = Some(Box::new((candidate, server.state.clone())));
    }

    pub(super) fn withdraw_offer(&mut self) {
        self.offer = None;
    }

    /// Records that the session goes to sleep with its own connection.
    pub fn keeps_connection(&self, cx: &Context<'_>) {
        if let Some((candidate, _)) = self.offer.as_deref() {
            candidate.keeps_connection(cx.waker());
        }
    }

    pub fn share_last(&self) {
        if let Some((candidate, _)) = self.offer.as_deref() {
            candidate.go_last();
        }
    }

    /// Returns whether there are more sessions with this identity than the number of shared connections that they may
    /// have.
    pub fn is_one_of_many(&self) -> bool {
        self.group.is_crowded()
    }

    /// Returns whether the session gives up its connection as soon as another one waits.
    pub fn can_do_without_connection(&self) -> bool {
        if self.shares_only_when_needed() { self.is_asked() } else { self.is_one_of_many() }
    }

    fn shares_only_when_needed(&self) -> bool {
        self.group.kind == Kind::LoggedIn && self.group.resources.limits.get().mode == SharingMode::WhenNeeded
    }

    /// Returns whether the request to switch to a shared connection still applies. The shortage of connections may have
    /// ended since the session was asked.
    fn is_asked(&self) -> bool {
        self.offer.as_deref().is_some_and(|(candidate, server)| candidate.is_asked() && server.capacity.excess() > 0)
    }

    /// Returns whether the session should give up its own connection now. If not, it is woken when that may have changed.
    ///
    /// A new login keeps its connection for a moment. So a client that binds, does one thing and leaves never shares, and
    /// a client that binds again for a request that cannot be shared has a connection for it.
    pub fn is_due_to_share(&self, cx: &Context<'_>) -> bool {
        if self.shares_only_when_needed() {
            return self.is_asked();
        }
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

    /// Starts the timer that reminds idle sessions to switch to shared connections. All sessions with the same identity
    /// use one timer, because an idle session owns none.
    fn start_reminder(&self) {
        if self.is_one_of_many() && !self.shares_only_when_needed() && !self.group.has_reminder.replace(true) {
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
        self.group.members.fetch_sub(1, Ordering::Relaxed);
        self.group.to_remind.borrow_mut().remove(&self.login);
    }
}
