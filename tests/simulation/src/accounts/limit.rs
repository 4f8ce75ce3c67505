//! Reports each account's events to the [promises about guessing](super::super::guessing), which verify the guess limit
//! and the blocking of sources.

use std::ops::Range;
use std::time::Duration;

use bindproxy_core::store::Source;
use bindproxy_core::time::Tick;

use super::super::directory::{Check, Kind, Settings};
use super::super::guessing::{Proof, Tally, Terms, Twin};
use super::plan::{GUESSES, Login, Plan};
use super::promises::{MARGIN, Told};
use super::world::{CHECK, World};

/// Directories write whole seconds, and the members allow for that.
const ROUNDING: Duration = Duration::from_secs(2);

pub(super) struct Guessing {
    pub(super) tally: Tally<u32>,
    twin: Twin<Source, u32>,
}

impl Guessing {
    pub(super) fn new(plan: &Plan) -> Self {
        let Settings { kind, threshold, lock } = plan.settings;
        let window = match kind {
            Kind::OpenLdap { window } => window,
            Kind::ActiveDirectory { window } | Kind::DirectoryServer389 { window } => Some(window),
        };
        let terms = Terms {
            threshold: threshold as u32,
            window,
            lock,
            reserve: plan.reserve,
            extra_guesses: plan.extra_guesses,
            members: plan.members as u32,
            counters: plan.lags.len() as u32,
            rounding: ROUNDING,
        };
        Self { tally: Tally::new(terms, plan.parted.clone()), twin: Twin::new(terms) }
    }
}

impl World {
    /// Returns the time from now until gossip has reached all members.
    fn until_known(&self) -> Range<Tick> {
        let now = self.now();
        let parted = &self.plan.parted;
        let is_cut_off = !parted.is_empty() && parted.start <= now.after(MARGIN) && now < parted.end;
        now..if is_cut_off { parted.end } else { now }.after(MARGIN)
    }

    /// Records a server's result for a bind that a member forwarded.
    pub(super) fn tally_check(&self, login: Login, server: usize, check: Check) {
        match check {
            Check::Right => {
                self.first_logins.borrow_mut().entry(login.name).or_insert(self.now());
                self.tally_cleared(login.name.account, server);
            }
            Check::Wrong if login.password >= GUESSES => self.must_be_within_limit(login, Proof::Forwarded, self.now()),
            Check::Wrong | Check::Locked | Check::Unchecked(_) => {}
        }
        if check != Check::Right {
            self.tally_refusal(login, Told::Directory(check));
        }
    }

    /// Records a failed bind at the moment at which its rejection is decided.
    pub(super) fn tally_refusal(&self, login: Login, told: Told) {
        let Login { name, password, source, .. } = login;
        let now = self.now();
        {
            let guessing = &mut self.guessing.borrow_mut()[name.account];
            guessing.twin.refused(source, password, now);
            if self.servers.borrow().iter().any(|server| server.accounts[name.account].password != password) {
                guessing.twin.failed(now..now);
            } else if told == Told::Throttled {
                guessing.twin.throttled_right(&password, now);
            }
            if !matches!(told, Told::Remembered | Told::Waited | Told::Blocked) {
                guessing.tally.failed(now);
            }
        }
    }

    /// Records a password that soft lockout throttles instead of sending it to this server. During a lockout it does
    /// not count as a guess, because even the correct password would be rejected. A member throttles then if it cannot
    /// read the account.
    pub(super) fn tally_throttled(&self, login: Login, server: usize) {
        if login.password >= GUESSES && !self.servers.borrow()[server].is_locked(login.name.account, self.now()) {
            self.must_be_within_limit(login, Proof::Throttled, self.now());
        }
    }

    pub(super) fn tally_failure_elsewhere(&self, account: usize) {
        let now = self.now();
        let guessing = &mut self.guessing.borrow_mut()[account];
        guessing.twin.failed(now..now);
        guessing.tally.failed(now);
    }

    pub(super) fn tally_cleared(&self, account: usize, server: usize) {
        let guessing = &mut self.guessing.borrow_mut()[account];
        guessing.tally.counter_cleared(self.until_known().end);
        guessing.twin.counter_cleared(server, self.until_known());
    }

    /// Notes an unlock that does not change the account's entry, so that members cannot see it. According to the
    /// manual, earlier guesses then still count against the guess limit.
    pub(super) fn tally_unseen_reset(&self, account: usize) {
        self.guessing.borrow_mut()[account].tally.counter_cleared(self.until_known().end);
    }

    pub(super) fn tally_flush(&self, account: usize) {
        let guessing = &mut self.guessing.borrow_mut()[account];
        guessing.tally.freed(self.until_known().end);
        guessing.twin.flushed(self.until_known());
    }

    /// Notes a change to the account that is made at the first server now. A member sees it when it next reads the
    /// account at a server that has replicated the change.
    pub(super) fn tally_change(&self, account: usize) {
        let now = self.now();
        let lag = self.plan.lags.iter().copied().max().unwrap_or_default();
        let known = now.after(lag + CHECK + MARGIN);
        let guessing = &mut self.guessing.borrow_mut()[account];
        guessing.tally.freed(known);
        guessing.twin.changed(now..known);
    }

    /// Verifies that attackers can test no more passwords than the guess limit allows (guarantee 1 about guessing).
    pub(super) fn must_be_within_limit(&self, login: Login, proof: Proof, at: Tick) {
        let account = login.name.account;
        let counted = self.guessing.borrow_mut()[account].tally.checked(login.password, proof, at, self.now());
        match counted {
            Ok(is_new) => self.report.borrow_mut().checked += u64::from(is_new),
            Err(excess) => self.violated(account, format!("with {login}, {excess}")),
        }
    }

    /// Returns true if the member cannot know of a password change because its account read has failed. For blocked
    /// sources, it reads the account only once every `checkSeconds`.
    pub(super) fn lacks_read(&self, login: Login) -> bool {
        let until = self.unread_until.borrow().get(&(login.member, login.name.account)).copied();
        until.is_some_and(|until| self.now() <= until)
    }

    /// Verifies that this login's source may be blocked (guarantees 2 and 3 about guessing). A block does not depend on
    /// the password, so this is verified for every password.
    pub(super) fn must_have_cause_to_block(&self, login: Login, began: Tick) {
        let account = login.name.account;
        let mut report = self.report.borrow_mut();
        report.blocked += 1;
        report.right_blocked += u64::from(login.password == self.right_password(account));
        let twin = &self.guessing.borrow()[account].twin;
        if twin.may_block(&login.source, began) {
            return;
        }
        if self.lacks_read(login) && twin.may_block_unread(&login.source, began) {
            report.blocked_unread += 1;
        } else {
            self.violated(account, format!("{login} is stopped, but the guesses so far give no cause for that"));
        }
    }
}
