//! What is known about one address of a server, and what its clients should do. Pure.

use std::time::Duration;

use bindproxy_core::store::{DoubtfulFailure, DoubtfulFailures};
use bindproxy_core::time::ProcessTick;

use super::sickness::{ReaderView, Sickness, View};
use crate::config::HealthCheck;
use crate::upstream::select::affinity::NameHash;

/// No check can tell when a sickness ends that only clients' binds have shown, so it is tried again after this time.
const PASSED_OVER: Duration = Duration::from_secs(60);

/// After this long without an answer, a server is no longer taken to be in a pause, and nobody waits for it.
const MAX_PAUSE: Duration = Duration::from_secs(25);

/// The way in which a connection or a check has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    Timeout,
    Tls,
    Other,
}

/// What a session does about its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Advice {
    Stay,
    /// Give it up once its requests are answered.
    Leave,
    /// Give it up now, because no answer will come.
    CutOff,
}

/// A connection that a session has, and the state of everything else.
#[derive(Clone, Copy, Debug)]
pub struct Situation {
    pub opened: ProcessTick,
    /// When any client last got an octet from the address.
    pub last_heard: ProcessTick,
    pub is_another_well: bool,
    pub now: ProcessTick,
}

#[derive(Debug, Default)]
pub struct AddressHealth {
    has_worked: bool,
    failing: Option<Failing>,
    seen: Option<Seen>,
    /// What the checks show.
    diagnosed: Option<Sickness>,
    /// What clients' binds have shown, and when.
    passed_over: Option<(Sickness, ProcessTick)>,
    bind_timeouts: u32,
    logins_without_base: Logins,
    /// True once a request has failed for the sickness that the checks show.
    has_failed_request: bool,
    /// The failures since the last check, and those before it.
    doubtful: [DoubtfulFailures; 2],
    unfounded: Option<DoubtfulFailures>,
}

#[derive(Clone, Copy, Debug)]
struct Failing {
    since: ProcessTick,
    count: u32,
    last: Failure,
    is_down: bool,
    /// When an open connection was last tested, and when one last passed the test.
    tested: Option<ProcessTick>,
    passed: Option<ProcessTick>,
}

#[derive(Debug)]
struct Seen {
    latest: View,
    previous: Option<View>,
    at: ProcessTick,
    /// The time of the last check that saw something else.
    changed_after: ProcessTick,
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
        self.failing.is_some_and(|failing| failing.is_down)
    }

    #[must_use]
    pub fn is_in_doubt(&self) -> bool {
        self.failing.is_some()
    }

    /// Returns true if it lets connections time out, and has answered nobody for longer than a pause lasts.
    #[must_use]
    pub fn is_long_silent(&self, last_heard: ProcessTick, now: ProcessTick) -> bool {
        self.failing.filter(|failing| failing.last == Failure::Timeout).is_some_and(|failing| {
            let last_check = self.seen.as_ref().map_or(failing.since, |seen| seen.at);
            now.since(last_check.max(last_heard)) >= MAX_PAUSE
        })
    }

    #[must_use]
    pub fn has_worked(&self) -> bool {
        self.has_worked
    }

    /// Returns true if a new connection would be refused for its certificate, so that old ones must not hide that.
    #[must_use]
    pub fn is_untrusted(&self) -> bool {
        self.failing.is_some_and(|failing| failing.is_down && failing.last == Failure::Tls)
    }

    #[must_use]
    pub fn sickness(&self) -> Option<Sickness> {
        self.diagnosed.or(self.passed_over.map(|(sickness, _)| sickness))
    }

    /// Returns what the server shows at this moment.
    #[must_use]
    pub fn view(&self) -> Option<&View> {
        self.seen.as_ref().filter(|_| self.failing.is_none()).map(|seen| &seen.latest)
    }

    /// Returns what the server shows or, while it may only have paused, what it showed last.
    ///
    /// An empty replica is recognised beside a server that has the entries. If a pause of that server took the evidence
    /// away, the replica would count as healthy just when it is the only one to answer, and refuse every password.
    #[must_use]
    pub fn view_for_comparison(&self, last_heard: ProcessTick, now: ProcessTick) -> Option<&View> {
        let has_paused = |failing: Failing| failing.last == Failure::Timeout && !self.is_long_silent(last_heard, now);
        self.seen.as_ref().filter(|_| self.failing.is_none_or(has_paused)).map(|seen| &seen.latest)
    }

    /// Returns true if the binds of two checks have ended in an error, and no other server has done better.
    #[must_use]
    pub fn errs_like_the_others(&self) -> bool {
        let Some(Seen { latest, previous: Some(previous), .. }) = &self.seen else { return false };
        latest.errs_at_binds() && previous.errs_at_binds() && self.diagnosed.is_none()
    }

    /// Returns true if [`Self::bind_answered`] would change something.
    #[must_use]
    pub fn awaits_binds(&self) -> bool {
        let misses_base = self.seen.as_ref().is_some_and(|seen| seen.latest.misses_base());
        self.bind_timeouts > 0 || (misses_base && self.logins_without_base != Logins::Enough)
    }

    pub fn worked(&mut self) {
        if self.is_down() {
            self.bind_timeouts = 0;
            self.passed_over = None;
        }
        (self.has_worked, self.failing) = (true, None);
    }

    pub fn failed(&mut self, last: Failure, policy: &HealthCheck, now: ProcessTick) {
        let first = Failing { since: now, count: 0, last, is_down: false, tested: None, passed: None };
        let failing = self.failing.unwrap_or(first);
        let count = failing.count.saturating_add(1);
        self.failing = Some(Failing { count, last, is_down: count >= policy.failure_threshold, ..failing });
        // It may come back with another database, unless it has only paused.
        if last != Failure::Timeout || now.since(failing.since) >= MAX_PAUSE {
            self.logins_without_base = Logins::None;
        }
    }

    /// Takes the result of a check that began at `began`.
    pub fn saw(&mut self, view: View, began: ProcessTick) {
        let before = self.seen.take();
        if !view.misses_base() {
            self.logins_without_base = Logins::None;
        }
        if before.as_ref().is_some_and(|before| view.has_more_than(&before.latest)) {
            self.withdraw_failures();
        }
        let has_lost = before.as_ref().is_some_and(|before| before.latest.has_more_than(&view));
        let may_lack_accounts = view.may_get_more() && self.logins_without_base != Logins::Enough;
        let [recent, earlier] = &mut self.doubtful;
        if has_lost || !may_lack_accounts {
            *earlier = DoubtfulFailures::default();
        }
        earlier.append(std::mem::take(recent));
        let changed_after = before
            .as_ref()
            .map_or(ProcessTick(0), |it| if it.latest.has_same_entries(&view) { it.changed_after } else { it.at });
        self.seen = Some(Seen { latest: view, previous: before.map(|it| it.latest), at: began, changed_after });
    }

    /// Compares the last two views with those of the `others`. One odd answer makes no server sick.
    pub fn diagnose(&mut self, others: &[&View], policy: &HealthCheck) {
        let Some(Seen { latest, previous, .. }) = &self.seen else { return };
        let is_confirmed = policy.failure_threshold == 1
            || self.diagnosed.is_some()
            || previous.as_ref().is_some_and(|it| it.sickness(others).is_some());
        let is_only_hidden = self.logins_without_base == Logins::Enough && latest.reader != ReaderView::Missing;
        let found = latest.sickness(others).filter(|it| is_confirmed && !(*it == Sickness::Empty && is_only_hidden));
        if found.is_some_and(Sickness::lacks_entries) && found != self.diagnosed {
            self.withdraw_failures();
        }
        self.has_failed_request &= found.is_some();
        self.diagnosed = found;
    }

    /// `login` is the name if the bind has succeeded with a password.
    pub fn bind_answered(&mut self, login: Option<NameHash>) {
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
    pub fn showed_base(&mut self) {
        self.logins_without_base = Logins::Enough;
        self.diagnosed.take_if(|sickness| *sickness == Sickness::Empty);
    }

    /// Such a server does not count as down: people who do not answer their phone for a second factor look the same.
    pub fn bind_timed_out(&mut self, policy: &HealthCheck, now: ProcessTick) {
        self.bind_timeouts = self.bind_timeouts.saturating_add(1);
        if self.bind_timeouts >= policy.failure_threshold {
            self.passed_over = Some((Sickness::BindsUnanswered, now));
        }
    }

    pub fn refused_good_password(&mut self, now: ProcessTick) {
        self.passed_over = Some((Sickness::Distrusted, now));
    }

    pub fn request_failed(&mut self) {
        self.has_failed_request = self.diagnosed.is_some();
    }

    pub fn add_doubtful(&mut self, failure: DoubtfulFailure) {
        self.doubtful[0].add(failure);
    }

    /// Gives the server its next chance when that is due. Returns its failures, once, if it has turned out to have answered
    /// without its entries.
    pub fn sweep(&mut self, is_distrusted: bool, is_any_well: bool, now: ProcessTick) -> Option<DoubtfulFailures> {
        self.passed_over.take_if(|(sickness, at)| {
            now.since(*at) >= PASSED_OVER || (*sickness == Sickness::Distrusted && !is_distrusted)
        });
        if !self.diagnosed.is_some_and(Sickness::lacks_entries) {
            return self.unfounded.take();
        }
        if self.doubtful.iter().any(|failures| !failures.is_empty()) {
            self.withdraw_failures();
        }
        // While it still gets the binds it would refuse them again, and each time for longer.
        self.unfounded.take_if(|_| is_any_well)
    }

    fn withdraw_failures(&mut self) {
        let [recent, mut all] = std::mem::take(&mut self.doubtful);
        all.append(recent);
        self.unfounded.get_or_insert_default().append(all);
    }

    /// Returns true if the caller should now test an open connection, and report to [`Self::passed_test`].
    ///
    /// A server at its limit of connections fails every check, but serves the clients that it has. Only one of their
    /// connections can show that, and the first test comes early enough to decide whether they are sent away.
    pub fn begin_test(&mut self, policy: &HealthCheck, now: ProcessTick) -> bool {
        let is_due = |it: &&mut Failing| {
            it.last != Failure::Tls && now.since(it.tested.unwrap_or(it.since)) >= patience(policy) / 2
        };
        self.failing.as_mut().filter(is_due).map(|failing| failing.tested = Some(now)).is_some()
    }

    pub fn passed_test(&mut self, now: ProcessTick) {
        if let Some(failing) = &mut self.failing {
            failing.passed = Some(now);
        }
    }

    /// A login cannot move without its password, so a client is sent away only if another server would serve it now.
    /// Otherwise it waits, as it would without the proxy; TCP ends the connection to a host that is gone.
    #[must_use]
    pub fn advice(
        &self,
        Situation { opened, last_heard, is_another_well, now }: Situation,
        policy: &HealthCheck,
    ) -> Advice {
        if !is_another_well {
            return Advice::Stay;
        }
        let patience = patience(policy);
        let is_silent = now.since(last_heard) >= patience;
        if let Some(failing) = self.failing.filter(|it| it.is_down && now.since(it.since) >= patience)
            && failing.passed.is_none_or(|passed| now.since(passed) > patience)
        {
            return if is_silent { Advice::CutOff } else { Advice::Leave };
        }
        let Some((sickness, seen)) = self.diagnosed.zip(self.seen.as_ref()) else {
            return Advice::Stay;
        };
        match sickness {
            Sickness::BaseUnanswered if is_silent => Advice::CutOff,
            Sickness::BaseUnanswered | Sickness::BaseFails(_) | Sickness::NotSynchronized => Advice::Leave,
            _ if self.has_failed_request => Advice::Leave,
            // No connection outlives a rebuild, so for an older one only the access rules have changed.
            Sickness::Empty | Sickness::Incomplete if opened >= seen.changed_after => Advice::Leave,
            Sickness::Empty
            | Sickness::Incomplete
            | Sickness::BindsFail(_)
            | Sickness::BindsUnanswered
            | Sickness::Disconnects
            | Sickness::Distrusted => Advice::Stay,
        }
    }
}

/// The time from the first failed check to the one that makes a server count as down.
fn patience(policy: &HealthCheck) -> Duration {
    policy.interval_seconds.duration() * policy.failure_threshold.saturating_sub(1).max(1)
}

#[cfg(test)]
mod tests {
    use super::super::sickness::BaseAnswer::{self, Entry, Fails, Missing, Unanswered};
    use super::super::sickness::tests::view;
    use super::Advice::{CutOff, Leave, Stay};
    use super::*;

    /// Checks every 5 s, beside a server that shows its entry.
    fn checked(answers: &[BaseAnswer]) -> AddressHealth {
        let mut health = AddressHealth::default();
        answers.iter().zip(1..).for_each(|(answer, number)| check(&mut health, *answer, number * 5_000));
        health
    }

    fn check(health: &mut AddressHealth, answer: BaseAnswer, at: u64) {
        health.worked();
        health.saw(view(&[answer]), ProcessTick(at));
        health.diagnose(&[&view(&[Entry])], &HealthCheck::default());
    }

    fn advice(health: &AddressHealth, opened: u64, last_heard: u64, is_another_well: bool, now: u64) -> Advice {
        let situation = Situation {
            opened: ProcessTick(opened),
            last_heard: ProcessTick(last_heard),
            is_another_well,
            now: ProcessTick(now),
        };
        health.advice(situation, &HealthCheck::default())
    }

    #[test]
    fn two_checks_make_a_server_sick_and_one_makes_it_well() {
        assert!(checked(&[Entry, Fails(51)]).is_well());
        assert_eq!(checked(&[Unanswered, Fails(52)]).sickness(), Some(Sickness::BaseFails(52)));
        assert!(checked(&[Missing, Missing, Entry]).is_well());
    }

    #[test]
    fn logins_of_two_names_show_that_the_base_entry_is_only_hidden() {
        for (names, is_well) in [(["cn=admin", "cn=admin"], false), (["cn=admin", "uid=ann"], true)] {
            let mut health = checked(&[Entry, Missing]);
            names.iter().for_each(|name| health.bind_answered(Some(NameHash::of(name.as_bytes()))));
            check(&mut health, Missing, 15_000);
            assert_eq!(health.is_well(), is_well);
            health.failed(Failure::Other, &HealthCheck::default(), ProcessTick(20_000));
            check(&mut health, Missing, 25_000);
            assert!(!health.is_well(), "after a restart");
        }
    }

    #[test]
    fn a_server_that_has_shown_its_base_entry_to_a_client_stays_well_through_a_pause() {
        let mut health = checked(&[Missing, Missing]);
        assert_eq!(health.denied_bases(), ["dc=0"]);
        health.showed_base();
        assert!(health.is_well() && health.denied_bases().is_empty());
        for (failures, is_well) in [([20_000, 44_999], true), ([60_000, 85_000], false)] {
            for at in failures {
                health.failed(Failure::Timeout, &HealthCheck::default(), ProcessTick(at));
            }
            check(&mut health, Missing, failures[1] + 5_000);
            assert_eq!(health.is_well(), is_well);
        }
    }

    #[test]
    fn the_failures_of_an_empty_server_are_withdrawn_when_another_takes_its_binds() {
        let mut health = checked(&[Missing, Missing]);
        let withdrawn =
            [false, true, true].map(|is_any_well| health.sweep(false, is_any_well, ProcessTick(11_000)).is_some());
        assert_eq!(withdrawn, [false, true, false]);
    }

    #[test]
    fn timeouts_in_a_row_pass_a_server_over_until_its_next_chance() {
        let (mut health, policy) = (AddressHealth::default(), HealthCheck::default());
        let mut time_out = |at| {
            health.bind_timed_out(&policy, ProcessTick(at));
            health.is_well()
        };
        assert_eq!([3, 4, 5].map(&mut time_out), [true, true, false]);
        let mut sweep = |at| health.sweep(false, true, ProcessTick(at)).is_none() && health.is_well();
        assert_eq!([60_004, 60_005].map(&mut sweep), [false, true]);
        health.bind_timed_out(&policy, ProcessTick(70_000));
        assert!(!health.is_well());
        health.bind_answered(None);
        assert!(health.is_well());
    }

    fn down(failure: Failure) -> AddressHealth {
        let mut health = AddressHealth::default();
        (0..3).for_each(|_| health.failed(failure, &HealthCheck::default(), ProcessTick(20_000)));
        health
    }

    #[test]
    fn requests_are_cut_off_only_at_a_silent_server_beside_a_healthy_one() {
        let (frozen, full) = (down(Failure::Timeout), down(Failure::Other));
        assert_eq!([29_999, 30_000].map(|now| advice(&frozen, 0, 0, true, now)), [Stay, CutOff]);
        assert_eq!(advice(&frozen, 0, 0, false, 600_000), Stay);
        assert_eq!([false, true].map(|other| advice(&frozen, 0, 25_000, other, 30_000)), [Stay, Leave]);
        assert_eq!([false, true].map(|other| advice(&full, 0, 0, other, 30_000)), [Stay, CutOff]);
    }

    #[test]
    fn clients_stay_at_a_server_that_is_down_while_its_open_connections_pass_their_tests() {
        let (mut full, policy) = (down(Failure::Timeout), HealthCheck::default());
        let begun = [24_999, 25_000, 25_001, 30_000].map(|now| full.begin_test(&policy, ProcessTick(now)));
        assert_eq!(begun, [false, true, false, true]);
        full.passed_test(ProcessTick(30_000));
        full.failed(Failure::Timeout, &policy, ProcessTick(31_000));
        assert_eq!([40_000, 40_001].map(|now| advice(&full, 0, 30_000, true, now)), [Stay, CutOff]);
        assert!(!down(Failure::Tls).begin_test(&policy, ProcessTick(25_000)), "its certificate is not trusted");
    }

    #[test]
    fn a_pause_ends_25_seconds_after_the_last_answer_to_a_check_or_a_client() {
        let is_over = |failure, last_heard, now| {
            let mut health = checked(&[Entry]);
            health.failed(failure, &HealthCheck::default(), ProcessTick(13_000));
            health.is_long_silent(ProcessTick(last_heard), ProcessTick(now))
        };
        assert_eq!([29_999, 30_000].map(|now| is_over(Failure::Timeout, 0, now)), [false, true]);
        assert_eq!([32_999, 33_000].map(|now| is_over(Failure::Timeout, 8_000, now)), [false, true]);
        assert!(!is_over(Failure::Other, 0, 600_000), "a server that refuses connections keeps nobody waiting");
    }

    #[test]
    fn a_connection_from_before_the_base_entry_went_stays_until_a_request_fails() {
        let mut health = checked(&[Entry, Missing, Missing]);
        assert_eq!([4_999, 5_000].map(|opened| advice(&health, opened, 0, true, 16_000)), [Stay, Leave]);
        health.request_failed();
        assert_eq!([false, true].map(|other| advice(&health, 0, 0, other, 16_000)), [Stay, Leave]);
    }
}
