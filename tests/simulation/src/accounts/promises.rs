//! The oracle: checks every bind against what the directories themselves have counted.

use std::time::Duration;

use bindproxy_core::account::PasswordVersion;
use bindproxy_core::account::decide::Retention;
use bindproxy_core::decision::unprotected::UnprotectedAttempt;
use bindproxy_core::store::StoreEffect;
use bindproxy_core::time::Tick;

use super::super::directory::Check;
use super::plan::Login;
use super::world::{CHECK, History, TTLS, Tried, World};

/// A member remembers at least this many failures of an account.
const KEPT: u32 = 8;
/// The longest time for which a password stays known-bad.
pub(super) const DAY: Duration = Duration::from_secs(86_400);
/// The time within which gossip reaches all members.
pub(super) const MARGIN: Duration = Duration::from_millis(100);

/// Why a client got its answer: from the directory, or by which decision of the member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Told {
    /// The directory answered.
    Directory(Check),
    /// The password is cached as known-bad.
    Remembered,
    /// Soft lockout throttled the password.
    Throttled,
    /// The bind waited for an identical bind and shared its answer.
    Waited,
    /// The client's source (address or application) is blocked after too many guesses.
    Blocked,
    /// The password has failed for many other names.
    Sprayed,
    /// The account could not be read.
    Unread,
}

/// The account state that a member has read just before it forwards a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LastRead {
    Skipped,
    Failed,
    At(Tick),
}

impl World {
    pub(super) fn history(&self, server: usize, account: usize) -> History {
        self.histories.borrow().get(&(server, account)).copied().unwrap_or_default()
    }

    /// Lets the directory check a password and count the failure. Returns the result, and whether it locked the
    /// account.
    pub(super) fn receive(
        &self,
        login: Login,
        server: usize,
        unprotected: Option<UnprotectedAttempt>,
        read: LastRead,
    ) -> (Check, bool) {
        let (Login { name, password, .. }, now) = (login, self.now());
        // A wrong password may reach the directory again in two cases. If the account read failed, the member may not
        // know that this name belongs to the account for which the password has already failed. And members forward a
        // password that succeeded within the last second without coordinating, so it may be in flight at every member
        // when it is changed.
        let succeeded = self.succeeded.borrow().get(&(name, password)).copied();
        let is_in_flight = succeeded.is_some_and(|at| now.since(at) < Duration::from_secs(1) + MARGIN);
        let knows_account = if read == LastRead::Skipped { !self.plan.reads_fail } else { read != LastRead::Failed };
        // During a lockout, every password is sent, and the directory counts none.
        let is_locked = self.servers.borrow()[server].is_locked(name.account, now);
        if knows_account && !is_in_flight && !is_locked {
            self.must_be_new(server, login);
        }
        let earlier_count = self.count_of_oldest_read(server, name.account, now);
        let (check, has_locked) = {
            let directory = &mut self.servers.borrow_mut()[server];
            let locks = directory.locks;
            (directory.bind(name.account, password, now), directory.locks > locks)
        };
        let is_unforeseen = check == Check::Wrong && self.may_be_taken_for_good(login, server, read);
        let history = {
            let mut histories = self.histories.borrow_mut();
            let history = histories.entry((server, name.account)).or_default();
            if check == Check::Wrong && self.servers.borrow()[server].read(name.account, now).failures == Some(1) {
                history.count_before_new_window = earlier_count.map(|count| (now, count));
            }
            if is_unforeseen {
                history.failed_unforeseen = Some(now);
            }
            // A member reports each password that it forwards without lockout protection. Apart from an unreadable
            // account and too many guesses, the causes that the manual lists are all failures that the member could not
            // foresee.
            let is_unread =
                matches!(unprotected, Some(UnprotectedAttempt::Unreadable | UnprotectedAttempt::TooManyGuesses));
            if check == Check::Right {
                history.unprotected_until = None;
            } else if is_unread {
                let until = self.unread_until.borrow().get(&(login.member, name.account)).copied();
                history.unprotected_until = history.unprotected_until.max(until);
            }
            *history
        };
        self.tally_check(login, server, check);
        self.record_for_explain(server, name.account, password, check);
        self.note(name.account, || format!("server {server}: {login} is {check:?}"));
        self.report.borrow_mut().received += 1;
        if has_locked && self.plan.reserve.is_some() && !self.may_lock(server, name.account) {
            self.violated(name.account, format!("{login} locks the account at server {server}: {history:?}"));
        }
        if let Some(tolerated) = self.plan.old_passwords.filter(|_| has_locked) {
            self.violated(name.account, format!("{login} locks an account that tolerates {tolerated} old passwords"));
        }
        (check, has_locked)
    }

    /// Returns the account's failure count from the oldest account read that a member may still rely on at this time.
    /// The directory no longer has that count once a failure has started a new observation window.
    fn count_of_oldest_read(&self, server: usize, account: usize, at: Tick) -> Option<u32> {
        let read_at = Tick(at.0 - CHECK.as_millis() as u64);
        let lost = self.history(server, account).count_before_new_window.filter(|(began, _)| read_at < *began);
        self.servers.borrow()[server].read(account, read_at).failures.max(lost.map(|(_, count)| count))
    }

    /// Returns true for a former password that the member may still believe to be correct. No account read has shown
    /// the password change to this bind, and gossip has had no time to spread a failure.
    fn may_be_taken_for_good(&self, login: Login, server: usize, read: LastRead) -> bool {
        let key @ (account, _) = (login.name.account, login.password);
        let History { changed, changed_unseen, .. } = self.history(server, account);
        let has_read_change = matches!(read, LastRead::At(at) if at > changed) && changed_unseen != changed;
        let failed = self.failed_since_login.borrow().get(&key).copied();
        let has_heard_of_failure = failed.is_some_and(|at| at.after(MARGIN) < self.now() && !self.was_parted_since(at));
        self.were_right.borrow().contains(&key) && !has_read_change && !has_heard_of_failure
    }

    /// Returns true if the lockout that has just begun is one that soft lockout is documented not to prevent:
    /// * A known-good password is forwarded without an account read. So just after a password change, it can fail at
    ///   the same time as a guess that has used the last attempt of the failure budget, as the logins of a burst, or as
    ///   the logins at too many members. That excuses a lockout at that moment, but none later: a phone with an old
    ///   password must not lock an account that is also under attack.
    /// * A failed bind that bypassed the members still counts in the directory.
    /// * A member has reported that it could not read the account, and that read has failed within `checkSeconds`.
    fn may_lock(&self, server: usize, account: usize) -> bool {
        let history = self.history(server, account);
        history.failed_unforeseen.is_some_and(|at| self.now() <= at.after(MARGIN))
            || self.servers.borrow()[server].has_failure(account, history.failed_elsewhere)
            || history.unprotected_until.is_some_and(|until| self.now() <= until.after(MARGIN))
    }

    /// Records what the members have cached about a forwarded bind, and until when they may reject its password.
    pub(super) fn note_attempt(
        &self,
        login: Login,
        server: usize,
        (check, checked_at): (Check, Tick),
        retention: Retention,
        effects: &[StoreEffect],
    ) {
        let (account, now) = (login.name.account, self.now());
        let has = |is: fn(&StoreEffect) -> bool| effects.iter().any(is);
        let mut tried = self.tried.borrow_mut();
        if check == Check::Right {
            tried.remove(&(account, login.password));
            self.failed_since_login.borrow_mut().remove(&(account, login.password));
            self.succeeded.borrow_mut().insert((login.name, login.password), now);
            self.were_right.borrow_mut().insert((account, login.password));
            self.last_login.borrow_mut().insert(account, login.password);
            let mut let_in = self.let_in.borrow_mut();
            if let_in.get(&account).is_none_or(|&(last, ..)| last != login.password) {
                let_in.insert(account, (login.password, now, server));
            }
            return;
        }
        self.let_in.borrow_mut().retain(|&of, &mut (password, ..)| (of, password) != (account, login.password));
        let retention = match retention {
            // The failure was not cached: another member cleared the name's failures meanwhile, or had already cached
            // the same failure.
            _ if !has(|effect| matches!(effect, StoreEffect::Learned { .. })) => Retention::Nothing,
            // A rejection by a server that is suspected of rejecting correct passwords is cached for at most its TTL,
            // not until the password changes.
            Retention::UntilChange(version) if !effects.iter().any(|effect| is_tied_to(effect, version)) => {
                Retention::PlainTtl
            }
            retention => retention,
        };
        if retention != Retention::Nothing {
            self.failed_since_login.borrow_mut().entry((account, login.password)).or_insert(now);
        }
        let earlier = tried.get(&(account, login.password));
        // A password's TTL grows with each failure. A success under one name does not reset it for the account's other
        // name, so any earlier failure counts.
        let has_failed_before = !self.were_wrong.borrow_mut().insert((account, login.password));
        let number = *self.failures.borrow_mut().entry(account).and_modify(|number| *number += 1).or_insert(1);
        // How long the password may still be rejected once it has become correct. That is zero for a first failure that
        // is cached until the account changes, because the next account read shows the change.
        let lasts = match retention {
            Retention::UntilChange(_) if !has_failed_before => Duration::ZERO,
            // The lockout ended before the account read that followed the rejection, so the entry did not show the
            // reason. The manual says that a rejection "without counting the failure" is cached for its TTL.
            Retention::ForTtl(_) if check == Check::Locked => effects.iter().find_map(ttl_of).unwrap_or_default(),
            Retention::Nothing | Retention::ForTtl(_) => Duration::ZERO,
            Retention::Briefly => TTLS.first_ttl,
            Retention::UntilChange(_) | Retention::PlainTtl | Retention::AsIfUnknown => TTLS.max_ttl,
        };
        // The password's earlier failure may stay cached, under either name of the account.
        let refused_until = now.after(lasts).max(earlier.map_or(now, |tried| tried.refused_until));
        let was_retry = earlier.is_some_and(|earlier| self.must_not_be_repeated(earlier, server, account));
        let awaits_retry = !was_retry && !self.has_last_login(login);
        let attempt = Tried { server, checked_at, at: now, number, retention, refused_until, awaits_retry };
        tried.insert((account, login.password), attempt);
    }

    /// Checks that a wrong password reaches a server only once, counted over all names of the account, until the
    /// account changes there. A password that has never succeeded gets one retry after its TTL, once its failure no
    /// longer counts.
    fn must_be_new(&self, server: usize, login: Login) {
        let account = login.name.account;
        let Some(tried) = self.tried.borrow().get(&(account, login.password)).copied() else { return };
        let still_counts = {
            let directory = &self.servers.borrow()[server];
            directory.has_failure(account, tried.checked_at) && directory.read(account, self.now()).failures > Some(0)
        };
        let is_retry = tried.awaits_retry && !still_counts && self.now().after(MARGIN) >= tried.at.after(TTLS.ttl);
        if !is_retry && self.must_not_be_repeated(&tried, server, account) {
            let history = self.history(server, account);
            self.violated(account, format!("server {server} gets {login} again, after {tried:?}: {history:?}"));
        }
    }

    /// Returns true if the members must know that this password has succeeded. They keep the last two successful
    /// passwords, and may have lost one that logged in during a partition or without an account read.
    fn has_last_login(&self, login: Login) -> bool {
        let last = self.last_login.borrow().get(&login.name.account).copied();
        last == Some(login.password) && !self.plan.reads_fail && !self.was_parted_since(Tick(0))
    }

    fn must_not_be_repeated(&self, tried: &Tried, server: usize, account: usize) -> bool {
        let history = self.history(server, account);
        // After two password changes within one second, the members may have noticed that the account's entry does not
        // show the second. The manual says that a failure is cached only for its TTL "where changes do not show".
        let hides_change = history.changed > Tick(0) && history.changed_unseen == history.changed;
        let is_known = matches!(tried.retention, Retention::UntilChange(_))
            && !(hides_change && self.now() >= tried.at.after(TTLS.first_ttl))
            && tried.server == server
            && self.now().after(MARGIN) < tried.checked_at.after(DAY)
            && !self.servers.borrow()[server].shows_edit_since(account, tried.checked_at)
            && self.servers.borrow()[server].shows_changes(account)
            // Later guesses may have evicted the cached failure at members that never had to reject this password.
            && self.failures.borrow().get(&account).is_some_and(|&failures| failures < tried.number + KEPT)
            && self.flushed.borrow().get(&account).is_none_or(|at| at.after(MARGIN) < tried.at);
        is_known && history.changed < tried.at && !self.was_parted_since(tried.at)
    }

    /// Checks that a correct password is rejected only while no member can know that it is correct.
    pub(super) fn must_be_fair(&self, login: Login, told: Told, began: Tick) {
        if told == Told::Blocked {
            self.report.borrow_mut().presented += 1;
            return self.must_have_cause_to_block(login, began);
        }
        let (account, servers) = (login.name.account, self.servers.borrow());
        let mut report = self.report.borrow_mut();
        report.presented += 1;
        let tries = *self.tries.borrow_mut().entry((account, login.password)).and_modify(|it| *it += 1).or_insert(1);
        report.cached += u64::from(told == Told::Remembered);
        report.throttled += u64::from(told == Told::Throttled);
        // After a member has throttled a password, it repeats that answer from its cache for up to `checkSeconds`. That
        // looks like a cached failure, but must be judged as throttling.
        let throttled = self.throttled.borrow().get(&(login.member, login.name)).copied();
        let is_repeated = throttled.is_some_and(|(at, _)| began < at.after(CHECK));
        let is_from_cache = told == Told::Remembered;
        let told = if is_from_cache && is_repeated { Told::Throttled } else { told };
        let is_right = |server: usize| {
            servers[server].accounts[account].password == login.password
                && !servers[server].is_locked(account, self.now())
        };
        if !matches!(told, Told::Remembered | Told::Throttled) || !(0..servers.len()).all(is_right) {
            return;
        }
        report.right_refused += 1;
        let histories = || (0..servers.len()).map(|server| self.history(server, account));
        let known = histories().map(|history| history.changed.max(history.unlocked)).max().unwrap_or_default();
        let tried = self.tried.borrow().get(&(account, login.password)).copied();
        let let_in = self.let_in.borrow().get(&account).copied().filter(|&(last, ..)| last == login.password);
        let threshold = self.plan.settings.threshold as u32;
        let would_lock = |server: usize| servers[server].read(account, self.now()).failures >= Some(threshold - 1);
        let is_close_to_lock = |server: usize| {
            let failures = self.count_of_oldest_read(server, account, began);
            failures.is_some_and(|failures| failures > 0 && failures + failures.min(2) >= threshold)
        };
        // With soft lockout, a stale password must not use the last attempt of the account's failure budget.
        let budget = threshold - self.plan.reserve.unwrap_or(2).min(threshold - 2).max(1);
        let has_no_room_for_stale = |server: usize| {
            let failures = self.count_of_oldest_read(server, account, began);
            failures.is_some_and(|failures| failures > 0 && failures + u32::from(self.plan.reserve.is_some()) >= budget)
        };
        let has_failed = self.were_wrong.borrow().contains(&(account, login.password));
        let is_former = has_failed && let_in.is_none() && self.were_right.borrow().contains(&(account, login.password));
        // This check runs only if every server has the password. So if a server shows another password version than the
        // first server, the same password was set again, and that change has not been replicated yet.
        let read = |server: usize| servers[server].read(account, self.now());
        let has_last_change = |server: usize| read(server).password_version == read(0).password_version;
        let lags_with_failures = |server: usize| !has_last_change(server) && read(server).failures > Some(0);
        let is_unfair = match (told, tried) {
            // The same password was set twice, and the member read the account at a replica that lacks the second
            // change and has failures. Password versions have no order, so the older one looks like yet another change,
            // and the password no longer counts as known-good. The manual lists this case.
            (Told::Throttled, _) if throttled.is_some_and(|(_, read_at)| lags_with_failures(read_at)) => false,
            // The password was changed, and one more failure would lock the account. The password may have been set to
            // the same value again, but the only way to find out is an attempt that could cause the lockout.
            (Told::Throttled, _)
                if (0..servers.len()).any(would_lock) && histories().any(|it| it.changed > Tick(0)) =>
            {
                false
            }
            // A password that was presented more often than the lockout threshold is probably stored in a device. It is
            // treated as stale, and does not get the attempts that are left for the user.
            (_, Some(_)) if tries > threshold && (0..servers.len()).any(has_no_room_for_stale) => false,
            // A former password that has failed since it was replaced is treated as stale, even if the help desk has
            // set it again.
            (_, Some(_)) if is_former && (0..servers.len()).any(has_no_room_for_stale) => false,
            // A password is treated as stale if it failed under one name of the account, logged in under the other, and
            // was then set again. The manual lists it as one that "looks like the one from before a change".
            (Told::Remembered, None)
                if has_failed
                    && let_in.is_some_and(|(_, at, _)| histories().any(|history| at < history.changed))
                    && (0..servers.len()).any(has_no_room_for_stale) =>
            {
                false
            }
            // A success under one name has cleared `tried`. But under the account's other name, the password may have
            // failed at a lagging replica, and that failure may still be cached.
            (Told::Remembered, None) if has_failed && servers.len() > 1 => false,
            // Another password was throttled, while this one is rejected only because of a failure cached before the
            // password change. The manual allows that "for `checkSeconds`", even if it has logged in under the
            // account's other name by then.
            (Told::Throttled, _) if is_from_cache && has_failed && began <= known.after(CHECK) => false,
            // Throttling is a violation if the password has logged in, under either name, since the last password
            // change or unlock, and gossip has had time to reach all members. At the server that accepted the login,
            // the change must have come first, because `known` does not cover a change that is still being replicated.
            (Told::Throttled, _) => let_in.is_some_and(|(_, at, server)| {
                at > known.after(MARGIN)
                    && has_last_change(server)
                    && began > at.after(MARGIN)
                    && !self.was_parted_since(at)
                    && !self.plan.reads_fail
            }),
            (_, None) => let_in.is_none_or(|(_, at, _)| {
                began > at.max(known).after(CHECK + MARGIN) && !self.was_parted_since(Tick(0)) && !self.plan.reads_fail
            }),
            // The password was changed twice within one second, and a lagging replica rejected the second new password
            // while it had only the first. Both changes show the same time, so no account read reveals the second.
            (_, Some(tried))
                if self.history(tried.server, account).changed_unseen >= tried.checked_at && tried.server != 0 =>
            {
                false
            }
            // The failure is cached for a TTL, not until the account changes, and the account is close to a lockout.
            // The members cannot tell whether the password has become correct, and trying it again could lock the
            // account.
            (_, Some(tried))
                if !matches!(tried.retention, Retention::UntilChange(_))
                    && (0..servers.len()).any(is_close_to_lock) =>
            {
                false
            }
            (_, Some(tried)) => {
                began > known.after(CHECK).max(tried.refused_until).after(MARGIN) && !self.was_parted_since(tried.at)
            }
        };
        if is_unfair {
            self.violated(account, format!("{login} is right since {known:?}, but {told:?}: {tried:?}"));
        }
    }
}

fn is_tied_to(effect: &StoreEffect, version: PasswordVersion) -> bool {
    matches!(effect, StoreEffect::Learned { password_version, .. } if *password_version == Some(version))
}

fn ttl_of(effect: &StoreEffect) -> Option<Duration> {
    if let StoreEffect::Learned { ttl, .. } = effect { Some(*ttl) } else { None }
}
