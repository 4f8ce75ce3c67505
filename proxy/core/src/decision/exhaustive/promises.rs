//! Checks the guarantees of soft lockout (*promises*) against the directory's failure count and what clients have done.
//! This module never relies on a member's own state.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::directory::{Distortion, ModelDirectory, Password};
use super::site::{ModelLogin, ModelSite, Sent};
use super::twin::Twin;
use crate::decision::unprotected::UnprotectedAttempt;

/// Longer than an account read stays valid, and longer than a person needs to retype a password.
pub(super) const PAUSE: Duration = Duration::from_secs(3);
/// A source that has sent no binds yet.
pub(super) const FRESH_SOURCE: u8 = 200;
const FRESH_PASSWORD: Password = 9_999;

/// The class of a password, as the test determines it from what clients have done, independently of the proxy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum ExpectedClass {
    #[default]
    New,
    Good,
    /// The password was known-good before a change.
    Former,
    /// The password has failed, and no password change or flush has given it a second chance since.
    Wrong,
    /// Before a password change, the password was sent as many times as the threshold, at one member and under one
    /// name.
    Stale,
    /// The proxy may class the password as either unknown or stale. Members know only a lower bound for how often it
    /// was sent, and not whether it has stopped being known-bad.
    Doubtful,
}

/// What clients have done.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct History {
    classes: BTreeMap<Password, ExpectedClass>,
    /// The number of attempts by password, member, and name.
    tries: BTreeMap<(Password, usize, usize), u32>,
    /// The passwords that were known-bad at the time of a change that members may not have read yet.
    wrong_at_unread_change: BTreeSet<Password>,
    /// The unknown passwords that have failed since the last success, change, or flush, each paired with its source.
    failing: BTreeSet<(u8, Password)>,
    /// True if a password change or a flush has granted an extra attempt that no login, and no failure beyond the
    /// failure budget, has used since.
    has_extra_attempt: bool,
    /// True if a member has reported that the last failure may lock the account, for a cause that the manual lists.
    was_unprotected: bool,
    /// Like `has_extra_attempt`, but only for a password change.
    has_attempt_of_change: bool,
    /// True if there was a flush, with no forwarded bind and no change since.
    is_after_flush: bool,
    /// The number of failures that members have forwarded since they last had reason to think that the directory's
    /// failure count was cleared.
    own_failures: u32,
    /// The password of the last login, as long as no member has received any other bind since.
    undisturbed_login: Option<Password>,
    /// True from a password change until the scenario's next pause.
    is_change_fresh: bool,
    /// The login, if any, that succeeded without an account read well after the account's password was set to the same
    /// value again.
    confirming_login: Option<ModelLogin>,
    /// How often each unknown password was throttled since the last login or change, up to twice.
    throttled: BTreeMap<Password, u32>,
    has_failed_elsewhere: bool,
    /// True if the last failure came from a known-good password that was forwarded without an account read
    /// ([`Self::is_sent_unread`]).
    was_sent_unread: bool,
}

impl History {
    fn class(&self, password: Password) -> ExpectedClass {
        self.classes.get(&password).copied().unwrap_or_default()
    }

    pub(super) fn is_untried(&self, password: Password) -> bool {
        self.tries.keys().all(|(other, ..)| *other != password)
    }

    pub(super) fn may_be_new(&self, password: Password) -> bool {
        matches!(self.class(password), ExpectedClass::New | ExpectedClass::Doubtful)
    }

    pub(super) fn is_good(&self, password: Password) -> bool {
        self.class(password) == ExpectedClass::Good
    }

    pub(super) fn is_wrong(&self, password: Password) -> bool {
        self.class(password) == ExpectedClass::Wrong
    }

    pub(super) fn may_be_stale(&self, password: Password) -> bool {
        matches!(self.class(password), ExpectedClass::Former | ExpectedClass::Stale | ExpectedClass::Doubtful)
    }

    pub(super) fn has_spent_budget(&self, site: &ModelSite) -> bool {
        self.own_failures >= budget(site) && !self.has_extra_attempt
    }

    /// Returns the failure count below which every password is sent, because an attempt is left even if it fails.
    pub(super) fn room(&self, site: &ModelSite) -> u32 {
        ((budget(site) + u32::from(self.has_attempt_of_change)).min(site.directory.threshold - 1) - 1).max(1)
    }

    pub(super) fn has_room_for_new(&self, site: &ModelSite) -> bool {
        self.class(site.directory.right) == ExpectedClass::New && site.directory.failures(site.now) < self.room(site)
    }

    /// Returns true if a flush must let this password reach the directory once. That applies to an unknown password,
    /// and to a stale one unless another password may be waiting for that attempt.
    pub(super) fn is_owed_attempt_by_flush(&self, password: Password) -> bool {
        let tries = |of| self.tries.iter().filter(|((it, ..), _)| *it == of).map(|(_, tries)| tries).sum::<u32>();
        let is_waiting =
            |&(other, ..): &(Password, _, _)| other != password && tries(other) >= 2 && !self.may_not_wait(other);
        match self.class(password) {
            ExpectedClass::New => true,
            ExpectedClass::Former | ExpectedClass::Stale => !self.tries.keys().any(is_waiting),
            ExpectedClass::Good | ExpectedClass::Wrong | ExpectedClass::Doubtful => false,
        }
    }

    fn may_not_wait(&self, password: Password) -> bool {
        matches!(self.class(password), ExpectedClass::Good | ExpectedClass::Former | ExpectedClass::Stale)
    }

    pub(super) fn was_unprotected(&self) -> bool {
        self.was_unprotected
    }

    /// Returns true if the manual lists the reason why this bind could lock the account. The model includes two of
    /// those reasons: a known-good password that was changed unnoticed, and a clock error that no failure has revealed
    /// yet.
    fn is_listed_cause(&self, Sent { login, unprotected, .. }: Sent, site: &ModelSite) -> bool {
        let was_good = matches!(self.class(login.password), ExpectedClass::Former | ExpectedClass::Doubtful);
        unprotected == Some(UnprotectedAttempt::LastAttempt)
            && (was_good || site.directory.distortion == Distortion::ClockBehind)
    }

    pub(super) fn failed_elsewhere(&mut self) {
        self.has_failed_elsewhere = true;
    }

    /// A documented limitation: a known-good password is sent without a read until a bind fails at the proxy, so the
    /// proxy may miss a change and failures that bypassed it.
    fn is_sent_unread(&self, password: Password) -> bool {
        self.has_failed_elsewhere && self.undisturbed_login == Some(password)
    }

    /// Returns true if the correct password is classed as unknown, and does not reach the directory.
    pub(super) fn keeps_new_password_out(&self, site: &ModelSite) -> bool {
        let (mut site, password) = (site.clone(), site.directory.right);
        site.wait(PAUSE);
        self.class(password) == ExpectedClass::New
            && site.bind(ModelLogin { member: 0, name: 1, source: 1, password }).is_none()
    }

    pub(super) fn presented(&mut self, login: ModelLogin, threshold: u32) {
        let tries = self.tries.entry((login.password, login.member, login.name)).or_default();
        *tries = threshold.min(*tries + 1);
    }

    /// An attempt that is answered from the cache leaves no record of whether it came before or after a password
    /// change.
    pub(super) fn not_sent(&mut self, login: ModelLogin, threshold: u32) {
        if self.class(login.password) == ExpectedClass::New && !self.wrong_at_unread_change.contains(&login.password) {
            // The password was throttled, and from then on the members read the account even before a known-good
            // password.
            self.undisturbed_login = None;
            let times = self.throttled.entry(login.password).or_default();
            *times = 2.min(*times + 1);
        }
        let tries: u32 = self.tries.iter().filter(|((of, ..), _)| *of == login.password).map(|(_, tries)| tries).sum();
        if self.wrong_at_unread_change.contains(&login.password)
            && tries >= threshold
            && self.may_be_new(login.password)
        {
            self.classes.insert(login.password, ExpectedClass::Doubtful);
        }
    }

    pub(super) fn paused(&mut self) {
        self.wrong_at_unread_change.clear();
        self.is_change_fresh = false;
    }

    pub(super) fn sent(&mut self, sent: Sent, site: &ModelSite) {
        let Sent { login, is_right, unprotected: _ } = sent;
        self.wrong_at_unread_change.remove(&login.password);
        self.was_unprotected = !is_right && self.is_listed_cause(sent, site);
        self.was_sent_unread = !is_right && self.is_sent_unread(login.password);
        // A routine login causes no account read. If the password was set to the same value again just before it, the
        // login cannot be distinguished from the last login with a former password. The manual lists this limitation,
        // and `broken_b` checks what is guaranteed after such a login.
        let is_unconfirmed = self.undisturbed_login == Some(login.password) && self.may_be_stale(login.password);
        self.undisturbed_login = is_right.then_some(login.password);
        if is_right {
            self.confirming_login = (is_unconfirmed && !self.is_change_fresh).then_some(login);
            self.throttled.clear();
        }
        self.throttled.remove(&login.password);
        self.own_failures = if is_right { 0 } else { site.directory.threshold.min(self.own_failures + 1) };
        self.is_after_flush = false;
        if is_right {
            self.failing.clear();
        } else if self.class(login.password) == ExpectedClass::New {
            self.failing.insert((login.source, login.password));
        }
        self.has_extra_attempt &= !is_right && site.directory.failures(site.now) <= budget(site);
        self.has_attempt_of_change &= self.has_extra_attempt;
        let was_in_use = matches!(self.class(login.password), ExpectedClass::Former | ExpectedClass::Stale);
        let class = match (is_right, is_unconfirmed) {
            (true, true) => ExpectedClass::Doubtful,
            (true, false) => ExpectedClass::Good,
            (false, _) => ExpectedClass::Wrong,
        };
        self.classes.insert(login.password, class);
        if was_in_use && !is_right {
            self.tries.insert((login.password, login.member, login.name), site.directory.threshold);
        }
    }

    pub(super) fn changed(&mut self, directory: &ModelDirectory) {
        let wrong = self.classes.iter().filter(|(_, class)| **class == ExpectedClass::Wrong);
        self.wrong_at_unread_change.extend(wrong.map(|(password, _)| *password));
        self.second_chance(directory.threshold, ExpectedClass::Stale);
        (self.is_change_fresh, self.confirming_login) = (true, None);
        self.throttled.clear();
        (self.has_attempt_of_change, self.is_after_flush) = (self.has_extra_attempt, false);
        if !directory.kind.keeps_failures_after_change() {
            self.own_failures = 0;
        }
        // A change that only `modifyTimestamp` shows does not make a known-good password stale.
        let is_certain = directory.distortion != Distortion::OnlyModifyTimestamp;
        for class in self.classes.values_mut().filter(|class| **class == ExpectedClass::Good) {
            *class = if is_certain { ExpectedClass::Former } else { ExpectedClass::Doubtful };
        }
    }

    pub(super) fn flushed(&mut self, threshold: u32) {
        self.second_chance(threshold, ExpectedClass::Doubtful);
        self.is_after_flush = true;
    }

    /// Reclassifies the failed passwords after a password change or a flush. `device` is the class for a password that
    /// has been sent as many times as the threshold.
    fn second_chance(&mut self, threshold: u32, device: ExpectedClass) {
        self.failing.clear();
        // Members keep no record of an account that they have never seen, and its failure budget is still unused.
        self.has_extra_attempt = !self.tries.is_empty();
        for password in self.tries.keys().map(|(password, ..)| *password).collect::<BTreeSet<_>>() {
            let tries = || self.tries.iter().filter(|((of, ..), _)| *of == password).map(|(_, tries)| *tries);
            let class = match self.class(password) {
                kept @ (ExpectedClass::Good
                | ExpectedClass::Former
                | ExpectedClass::Stale
                | ExpectedClass::Doubtful) => kept,
                _ if tries().any(|tries| tries >= threshold) => device,
                _ if tries().sum::<u32>() >= threshold => ExpectedClass::Doubtful,
                _ => ExpectedClass::New,
            };
            self.classes.insert(password, class);
        }
    }

    /// The extra attempt after a flush or a change expires eventually, and so does a failure.
    pub(super) fn waited_long(&mut self) {
        (self.has_extra_attempt, self.has_attempt_of_change, self.is_after_flush) = (false, false, false);
        self.own_failures = 0;
        self.paused();
    }

    /// Promise A: no bind that a member forwards locks the account, unless the member has reported it as unprotected.
    pub(super) fn breaks_a(&self, site: &ModelSite) -> bool {
        site.directory.is_locked && !self.was_unprotected && !self.was_sent_unread
    }

    /// Tries the correct password on copies of the simulated proxies and directory, and returns the guarantee to the
    /// user that is broken, if any.
    pub(super) fn broken_b(&self, site: &ModelSite, twin: Option<&Twin>) -> Option<&'static str> {
        let mut site = site.clone();
        site.wait(PAUSE);
        let (password, member) = (site.directory.right, site.members.len() - 1);
        let from = |source| ModelLogin { member, name: 1, source, password };
        let gets_in = |site: &mut ModelSite, source| is_sent_or_excused(site, from(source), twin);
        let would_lock = site.directory.failures(site.now) + 1 >= site.directory.threshold;
        if self.confirming_login.is_some_and(|login| !would_lock && !is_sent_or_excused(&mut site.clone(), login, twin))
        {
            return Some("B1, after the same password was set again");
        }
        let failing = self.failing.first().map(|(source, _)| *source);
        match self.class(password) {
            ExpectedClass::Good if !gets_in(&mut site, failing.unwrap_or(FRESH_SOURCE)) => Some("B1"),
            ExpectedClass::New if self.has_attempt(&site) => {
                if !gets_in(&mut site.clone(), FRESH_SOURCE) {
                    return Some("B2");
                }
                let source = failing?;
                let at_first_try = gets_in(&mut site, source);
                site.wait(PAUSE);
                (!at_first_try && !gets_in(&mut site, source)).then_some("B3")
            }
            _ => None,
        }
    }

    fn has_attempt(&self, site: &ModelSite) -> bool {
        let limit = (budget(site) + u32::from(self.has_extra_attempt)).min(site.directory.threshold - 1);
        site.directory.failures(site.now) < limit.max(1)
    }

    /// Returns true if a failure of this login must leave the user another attempt before the lockout. That applies to
    /// a stale password, and to another guess from a source that has been guessing. A password that has been sent as
    /// many times as the threshold comes from a device, and is not a guess.
    pub(super) fn must_leave_attempt(&self, login: ModelLogin, threshold: u32) -> bool {
        let tries = |password| self.tries.iter().filter(|((of, ..), _)| *of == password).map(|(_, it)| it).sum::<u32>();
        let is_guess = |&(source, password): &(u8, Password)| source == login.source && tries(password) < threshold;
        match self.class(login.password) {
            // The extra attempt that a flush grants goes to whichever former or stale password comes first, unless an
            // unknown password is waiting for it.
            ExpectedClass::Former | ExpectedClass::Stale => {
                let is_new_one_waiting =
                    self.throttled.iter().any(|(it, times)| *times > 1 && self.class(*it) == ExpectedClass::New);
                (!self.is_after_flush || is_new_one_waiting) && !self.is_sent_unread(login.password)
            }
            ExpectedClass::New => self.is_untried(login.password) && self.failing.iter().any(is_guess),
            ExpectedClass::Good | ExpectedClass::Wrong | ExpectedClass::Doubtful => false,
        }
    }
}

/// Returns true if an unknown password from a new source would reach the directory.
pub(super) fn sends_new_password(site: &ModelSite, twin: Option<&Twin>) -> bool {
    let mut site = site.clone();
    site.wait(PAUSE);
    is_sent_or_excused(
        &mut site,
        ModelLogin { member: 0, name: 0, source: FRESH_SOURCE, password: FRESH_PASSWORD },
        twin,
    )
}

/// Only the guess limit may keep a password from the directory against the guarantees to the user, and only where the
/// account would be locked without the proxy.
fn is_sent_or_excused(site: &mut ModelSite, login: ModelLogin, twin: Option<&Twin>) -> bool {
    site.bind(login).is_some() || (site.was_blocked() && twin.is_some_and(|twin| twin.may_block(login.source)))
}

/// Returns the failure budget: the threshold minus a reserve of 2. The reserve is reduced if necessary, so that two
/// passwords can be tried.
fn budget(site: &ModelSite) -> u32 {
    let threshold = site.directory.threshold;
    (threshold - 2).max(2.min(threshold - 1))
}
