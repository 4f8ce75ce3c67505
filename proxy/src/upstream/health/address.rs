//! The health of one address of a server: everything that can be observed there, and the state that follows from it.

use std::time::Duration;

use bindproxy_core::store::{DoubtfulFailure, DoubtfulFailures};
use bindproxy_core::time::ProcessTick;

use super::outage::{Failure, Outage};
use super::sickness::Sickness;
use super::view::{ReaderView, View};
use super::withdrawal::Withdrawal;
use crate::config::HealthCheck;
use crate::upstream::select::affinity::NameHash;

/// No check can tell when a sickness ends that only clients' binds have shown, so it is tried again after this time.
const PASSED_OVER: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub enum Observation<'a> {
    /// A new connection has answered a read of the rootDSE.
    Answered,
    /// A check or a connection has failed, or a bind has timed out while nothing else was answered.
    Failed {
        failure: Failure,
        policy: &'a HealthCheck,
        now: ProcessTick,
    },
    /// The test of an open connection has succeeded, see [`AddressHealth::begin_test`].
    PassedTest {
        now: ProcessTick,
    },
    /// A health check has succeeded.
    Checked {
        view: View,
        began: ProcessTick,
    },
    /// What the other addresses of all servers show now.
    Others {
        views: &'a [&'a View],
        policy: &'a HealthCheck,
    },
    /// `login` is the client's name if its bind has succeeded with a password.
    BindAnswered {
        login: Option<&'a [u8]>,
    },
    BindTimedOut {
        policy: &'a HealthCheck,
        now: ProcessTick,
    },
    /// A password that was right before is refused, as are those of many others.
    RefusedGoodPassword {
        now: ProcessTick,
    },
    /// A password is refused that may be right if the server lacks its entries.
    DoubtfulFailure(DoubtfulFailure),
    /// Another request than a bind has failed.
    RequestFailed,
    /// A logged-in client can read one of [`AddressHealth::denied_bases`].
    ShowedEntry,
}

#[derive(Debug, Default)]
pub struct AddressHealth {
    has_worked: bool,
    pub(super) outage: Option<Outage>,
    pub(super) seen: Option<Seen>,
    /// What the checks show.
    pub(super) diagnosed: Option<Sickness>,
    /// What clients' binds have shown, and when.
    passed_over: Option<(Sickness, ProcessTick)>,
    bind_timeouts: u32,
    logins_without_base: Logins,
    /// True once a request has failed for the sickness that the checks show.
    pub(super) has_failed_request: bool,
    withdrawal: Withdrawal,
}

#[derive(Debug)]
pub(super) struct Seen {
    latest: View,
    previous: Option<View>,
    at: ProcessTick,
    /// The time of the last check that saw something else.
    pub(super) changed_after: ProcessTick,
}

/// The names that have logged in at a server that denies its base entry. One may be its administrator, who needs no entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Logins {
    #[default]
    None,
    One(NameHash),
    /// Two names have logged in, or one has read the entry.
    Enough,
}

impl AddressHealth {
    pub fn observe(&mut self, observation: Observation<'_>) {
        match observation {
            Observation::Answered => self.worked(),
            Observation::Failed { failure, policy, now } => self.failed(failure, policy, now),
            Observation::PassedTest { now } => self.outage.iter_mut().for_each(|outage| outage.pass_test(now)),
            Observation::Checked { view, began } => {
                self.saw(view, began);
                self.worked();
            }
            Observation::Others { views, policy } => self.diagnose(views, policy),
            Observation::BindAnswered { login } => self.bind_answered(login.map(NameHash::of)),
            Observation::BindTimedOut { policy, now } => self.bind_timed_out(policy, now),
            Observation::RefusedGoodPassword { now } => self.passed_over = Some((Sickness::Distrusted, now)),
            Observation::DoubtfulFailure(failure) => self.withdrawal.add(failure),
            Observation::RequestFailed => self.has_failed_request = self.diagnosed.is_some(),
            Observation::ShowedEntry => self.showed_base(),
        }
    }

    /// Returns the place of the address among those of its server, the lowest being best.
    pub fn rank(&self, is_preferred: bool) -> impl Ord + use<> {
        (self.is_down(), self.sickness().is_some(), self.is_in_doubt(), !is_preferred, !self.has_worked)
    }

    #[must_use]
    pub fn is_well(&self) -> bool {
        !self.is_down() && self.sickness().is_none()
    }

    #[must_use]
    pub fn is_down(&self) -> bool {
        self.outage.is_some_and(|outage| outage.is_down)
    }

    #[must_use]
    pub fn is_in_doubt(&self) -> bool {
        self.outage.is_some()
    }

    /// Returns true if it lets connections time out, and has answered nobody for longer than a pause lasts.
    #[must_use]
    pub fn is_long_silent(&self, last_heard: ProcessTick, now: ProcessTick) -> bool {
        self.outage.is_some_and(|outage| {
            let last_check = self.seen.as_ref().map_or(outage.since, |seen| seen.at);
            outage.is_long_silence(last_check.max(last_heard), now)
        })
    }

    #[must_use]
    pub fn has_worked(&self) -> bool {
        self.has_worked
    }

    /// Returns true if a new connection would be refused for its certificate, so that old ones must not hide that.
    #[must_use]
    pub fn is_untrusted(&self) -> bool {
        self.outage.is_some_and(|outage| outage.is_down && outage.last == Failure::Tls)
    }

    #[must_use]
    pub fn sickness(&self) -> Option<Sickness> {
        self.diagnosed.or(self.passed_over.map(|(sickness, _)| sickness))
    }

    /// Returns what the server shows at this moment.
    #[must_use]
    pub fn view(&self) -> Option<&View> {
        self.seen.as_ref().filter(|_| self.outage.is_none()).map(|seen| &seen.latest)
    }

    /// Returns what the server shows or, while it may only have paused, what it showed last.
    ///
    /// An empty replica is recognised beside a server that has the entries. If a pause of that server took the evidence
    /// away, the replica would count as healthy just when it is the only one to answer, and refuse every password.
    #[must_use]
    pub fn view_for_comparison(&self, last_heard: ProcessTick, now: ProcessTick) -> Option<&View> {
        let has_paused = |outage: Outage| outage.last == Failure::Timeout && !self.is_long_silent(last_heard, now);
        self.seen.as_ref().filter(|_| self.outage.is_none_or(has_paused)).map(|seen| &seen.latest)
    }

    /// Returns true if the binds of two checks have ended in an error, and no other server has done better.
    #[must_use]
    pub fn errs_like_the_others(&self) -> bool {
        let Some(Seen { latest, previous: Some(previous), .. }) = &self.seen else { return false };
        latest.errs_at_binds() && previous.errs_at_binds() && self.diagnosed.is_none()
    }

    /// Returns true if [`Observation::BindAnswered`] would change something.
    #[must_use]
    pub fn awaits_binds(&self) -> bool {
        let misses_base = self.seen.as_ref().is_some_and(|seen| seen.latest.misses_base());
        self.bind_timeouts > 0 || (misses_base && self.logins_without_base != Logins::Enough)
    }

    fn worked(&mut self) {
        if self.is_down() {
            self.bind_timeouts = 0;
            self.passed_over = None;
        }
        (self.has_worked, self.outage) = (true, None);
    }

    fn failed(&mut self, last: Failure, policy: &HealthCheck, now: ProcessTick) {
        let outage = self.outage.insert(Outage::after(self.outage, last, policy, now));
        if outage.may_be_restart(now) {
            self.logins_without_base = Logins::None;
        }
    }

    /// Takes the result of a check that began at `began`.
    fn saw(&mut self, view: View, began: ProcessTick) {
        let before = self.seen.take();
        if !view.misses_base() {
            self.logins_without_base = Logins::None;
        }
        if before.as_ref().is_some_and(|before| view.has_more_than(&before.latest)) {
            self.withdrawal.withdraw_all();
        }
        let has_lost = before.as_ref().is_some_and(|before| before.latest.has_more_than(&view));
        let may_lack_accounts = view.may_get_more() && self.logins_without_base != Logins::Enough;
        self.withdrawal.checked(has_lost || !may_lack_accounts);
        let changed_after = before
            .as_ref()
            .map_or(ProcessTick(0), |it| if it.latest.has_same_entries(&view) { it.changed_after } else { it.at });
        self.seen = Some(Seen { latest: view, previous: before.map(|it| it.latest), at: began, changed_after });
    }

    /// Compares the last two views with those of the `others`. One odd answer makes no server sick.
    fn diagnose(&mut self, others: &[&View], policy: &HealthCheck) {
        let Some(Seen { latest, previous, .. }) = &self.seen else { return };
        let is_confirmed = policy.failure_threshold == 1
            || self.diagnosed.is_some()
            || previous.as_ref().is_some_and(|it| it.sickness(others).is_some());
        let is_only_hidden = self.logins_without_base == Logins::Enough && latest.reader != ReaderView::Missing;
        let found = latest.sickness(others).filter(|it| is_confirmed && !(*it == Sickness::Empty && is_only_hidden));
        if found.is_some_and(Sickness::lacks_entries) && found != self.diagnosed {
            self.withdrawal.withdraw_all();
        }
        self.has_failed_request &= found.is_some();
        self.diagnosed = found;
    }

    /// `login` is the name if the bind has succeeded with a password.
    fn bind_answered(&mut self, login: Option<NameHash>) {
        self.bind_timeouts = 0;
        self.passed_over.take_if(|(sickness, _)| *sickness == Sickness::BindsUnanswered);
        let Some(name) = login.filter(|_| self.awaits_binds()) else { return };
        self.logins_without_base = match self.logins_without_base {
            Logins::One(first) if first != name => Logins::Enough,
            Logins::None | Logins::One(_) => Logins::One(name),
            Logins::Enough => Logins::Enough,
        };
    }

    /// Returns the base entries that the server denies, if that is why it is sick and a client might be able to read them.
    #[must_use]
    pub fn denied_bases(&self) -> Vec<String> {
        let is_suspect = |view: &&View| self.diagnosed == Some(Sickness::Empty) && view.reader != ReaderView::Missing;
        self.view().filter(is_suspect).into_iter().flat_map(View::missing_bases).cloned().collect()
    }

    /// Notes that a logged-in client can read one of [`Self::denied_bases`].
    fn showed_base(&mut self) {
        self.logins_without_base = Logins::Enough;
        self.diagnosed.take_if(|sickness| *sickness == Sickness::Empty);
    }

    /// Such a server does not count as down: people who do not answer their phone for a second factor look the same.
    fn bind_timed_out(&mut self, policy: &HealthCheck, now: ProcessTick) {
        self.bind_timeouts = self.bind_timeouts.saturating_add(1);
        if self.bind_timeouts >= policy.failure_threshold {
            self.passed_over = Some((Sickness::BindsUnanswered, now));
        }
    }

    /// Gives the server its next chance when that is due. Returns its failures, once, if it has turned out to have answered
    /// without its entries.
    pub fn sweep(&mut self, is_distrusted: bool, is_any_well: bool, now: ProcessTick) -> Option<DoubtfulFailures> {
        self.passed_over.take_if(|(sickness, at)| {
            now.since(*at) >= PASSED_OVER || (*sickness == Sickness::Distrusted && !is_distrusted)
        });
        if !self.diagnosed.is_some_and(Sickness::lacks_entries) {
            return self.withdrawal.take_due();
        }
        if self.withdrawal.has_doubts() {
            self.withdrawal.withdraw_all();
        }
        // While it still gets the binds it would refuse them again, and each time for longer.
        if is_any_well { self.withdrawal.take_due() } else { None }
    }

    /// Returns true if the caller should now test an open connection, and report [`Observation::PassedTest`].
    pub fn begin_test(&mut self, policy: &HealthCheck, now: ProcessTick) -> bool {
        self.outage.as_mut().is_some_and(|outage| outage.begin_test(policy, now))
    }
}

#[cfg(test)]
mod tests;
