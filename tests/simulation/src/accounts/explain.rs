//! Checks that what `explain` would tell the help desk at this moment is true.

use std::collections::BTreeSet;
use std::time::Duration;

use bindproxy_core::account::AccountState;
use bindproxy_core::decision::judge::AccountView;
use bindproxy_core::decision::{Found, Read};
use bindproxy_core::store::NameQuery;
use bindproxy_core::store::record::{RecordKey, ServerTags};
use bindproxy_core::time::Tick;
use bindproxy_help_desk::api::{AccountReport, Offender};
use bindproxy_help_desk::finding::{Account, Coverage, Diagnosis, Failures, History, Protection, WrongPassword};

use super::super::directory::Check;
use super::Fault;
use super::plan::{GUESSES, Login, Name, START};
use super::promises::Told;
use super::world::World;

/// A directory writes the time of a lockout in whole seconds.
const ROUNDED: Duration = Duration::from_secs(1);

/// The failures of one account that members have forwarded.
pub(super) struct Device {
    first: Tick,
    last: Tick,
    forwarded: u64,
    passwords: BTreeSet<u32>,
}

/// The information that is available to `explain`.
#[derive(Clone, Copy, Debug)]
enum Knows {
    All,
    /// The state of accounts cannot be read.
    NoState,
    /// No earlier failed binds are known, because all members were just restarted without a state file.
    NoFailures,
}

impl World {
    pub(super) fn record_for_explain(&self, server: usize, account: usize, password: u32, check: Check) {
        let now = self.now();
        if check == Check::Wrong {
            self.histories.borrow_mut().entry((server, account)).or_default().failed_here = now;
        }
        if self.servers.borrow()[server].words(check).0 == 49 {
            let mut devices = self.devices.borrow_mut();
            let new = || Device { first: now, last: now, forwarded: 0, passwords: BTreeSet::new() };
            let device = devices.entry(account).or_insert_with(new);
            (device.last, device.forwarded) = (now, device.forwarded + 1);
            device.passwords.insert(password);
        }
    }

    /// Compares the first sentence of `explain` with the result of a direct bind with the correct password.
    pub(super) fn must_be_explained(&self, member: usize, server: usize, account: usize) {
        let failed_here = self.histories.borrow().get(&(server, account)).map(|history| history.failed_here);
        let (gets_in, gets_in_soon, has_passed_here) = {
            let directory = &self.servers.borrow()[server];
            let gets_in = |at| directory.try_right_password(account, at) == Check::Right;
            let has_passed_here = failed_here.is_some_and(|at| directory.has_failure(account, at));
            (gets_in(self.now()), gets_in(self.now().after(ROUNDED)), has_passed_here)
        };
        let others: &[Knows] = if gets_in { &[] } else { &[Knows::NoState, Knows::NoFailures] };
        for &knows in [Knows::All].iter().chain(others) {
            let sentence = self.sentence(member, server, account, knows);
            let says = |words: &str| sentence.contains(words);
            let (open, locked) =
                (says("can log in") || says("not locked"), says("Alice is locked out") && !says("if Alice"));
            let mut report = self.report.borrow_mut();
            report.said_open += u64::from(open);
            report.said_locked += u64::from(locked);
            if (open && !gets_in_soon)
                || (locked && gets_in)
                || (says("No failed login came through bindproxy") && has_passed_here)
            {
                let truth = format!("gets in: {gets_in}, a failure passed here: {has_passed_here}");
                self.violated(account, format!("with {knows:?}, explain says {sentence:?}; {truth}"));
            }
            // A member in a network partition lacks the failures of the other members, and the real `explain` says that
            // they did not answer.
            let knows_all = matches!(knows, Knows::All) && !self.is_parted();
            if knows_all && says("bindproxy knows of") && !self.has_failed_elsewhere(account) {
                self.violated(account, format!("every failure came through a member, but explain says {sentence:?}"));
            }
        }
    }

    fn has_failed_elsewhere(&self, account: usize) -> bool {
        self.histories.borrow().iter().any(|((_, of), history)| *of == account && history.failed_elsewhere.0 > 0)
    }

    /// Called after soft lockout has throttled a password. If that could be the user's new password, `explain` must not
    /// say that the user can log in immediately.
    pub(super) fn must_not_be_called_open(&self, Login { member, name, password, .. }: Login, server: usize) {
        if password < GUESSES || self.plan.reads_fail || self.plan.members > 1 {
            return;
        }
        let sentence = self.sentence(member, server, name.account, Knows::All);
        if sentence.contains("can log in") || sentence.contains("not locked") {
            self.violated(name.account, format!("{password} of {name:?} is held back, but explain says {sentence:?}"));
        }
    }

    /// Returns the time until which this login's source is blocked, according to `explain` at the member that gets the
    /// login.
    pub(super) fn block_for(&self, Login { member, name, source, .. }: Login) -> Option<Tick> {
        self.plan.reserve.and(self.plan.extra_guesses)?;
        let state = self.servers.borrow()[0].read(name.account, self.now());
        let block = self.view(member, 0, name.account, &state, |view| view.block())?;
        block.applies_to(self.as_seen(source)).then_some(block.until)
    }

    /// Compares what [`Self::block_for`] returned just before a bind with the bind's result.
    pub(super) fn must_meet_block(&self, login: Login, blocked_until: Option<Tick>, told: Told, began: Tick) {
        let is_wrong = match blocked_until {
            // A member may not know that the name belongs to the account. That happens if it cannot read the account,
            // or rejects a sprayed password without reading it.
            Some(until) => {
                !matches!(told, Told::Blocked | Told::Sprayed) && self.now() < until && !self.plan.reads_fail
            }
            // A bind that had to wait may be blocked because of the guesses ahead of it in the account's queue.
            None => told == Told::Blocked && self.now() == began && !self.lacks_read(login),
        };
        if is_wrong && !self.guessing.borrow()[login.name.account].tally.was_freed_since(began) {
            let what = format!("explain says that {login} is stopped until {blocked_until:?}, but it is told {told:?}");
            self.violated(login.name.account, what);
        }
    }

    fn view<T>(
        &self,
        member: usize,
        server: usize,
        account: usize,
        state: &AccountState,
        ask: impl FnOnce(&AccountView<'_>) -> T,
    ) -> T {
        let cache = &self.members[member].cache;
        let soft_lockout = self.soft_lockout().filter(|_| self.fault != Some(Fault::SoftLockoutIsNotAsked));
        let server = ServerTags::of_read(&Self::server_name(server), Some(state));
        let record = cache.record(RecordKey::Account(state.account));
        ask(&AccountView {
            read: &Read { found: Found::Account(state.clone()), server, kind: Some(state.directory), lockout: None },
            record: &record,
            reserve: soft_lockout.as_ref().map(|it| it.reserve),
            extra_guesses: soft_lockout.and_then(|it| it.guess_limit()),
            last_login: self.failures_at(member, account, Coverage::Nameless).last_login,
            purged_at: cache.record_purged_at(RecordKey::Account(state.account), &record),
            flushed_all_at: cache.shards().flushed_all().tick(),
            ttl: cache.ttl(),
            now: self.now(),
        })
    }

    fn sentence(&self, member: usize, server: usize, account: usize, knows: Knows) -> String {
        let now = self.now();
        let state = match knows {
            Knows::NoState => Account::Hidden { block: None },
            Knows::All | Knows::NoFailures => {
                let state = self.servers.borrow()[server].read(account, now);
                let protection = self.view(member, server, account, &state, Protection::of);
                let report = AccountReport::of(&state, protection);
                // Use this server's report for all servers. Reports from the other servers could only add obstacles to
                // a login.
                Account::Read { reports: vec![report; self.plan.lags.len()], unread: Vec::new(), standbys: Vec::new() }
            }
        };
        let whole_run = Coverage::Exact(now.since(START));
        let failures = match knows {
            Knows::All | Knows::NoState => self.failures_at(member, account, whole_run),
            Knows::NoFailures => {
                let is_told = self.fault != Some(Fault::RestartIsNotTold);
                let coverage = if is_told { Coverage::Exact(Duration::ZERO) } else { whole_run };
                Failures {
                    devices: Vec::new(),
                    remembered: Vec::new(),
                    last_login: None,
                    coverage,
                    history: History::default(),
                }
            }
        };
        Diagnosis::of(&state, &failures).sentence("Alice")
    }

    fn failures_at(&self, member: usize, account: usize, coverage: Coverage) -> Failures {
        let now = self.now();
        let keys = [false, true].map(|is_second| self.credential(member, Name { account, is_second }, 0).name);
        let cached = self.members[member].cache.explain(NameQuery::Keys(&keys), now);
        let devices = self.devices.borrow();
        let device = devices.get(&account).map(|device| Offender {
            forwarded: device.forwarded,
            passwords: device.passwords.len() as u32,
            first_seen_seconds_ago: now.since(device.first).as_secs(),
            last_seen_seconds_ago: now.since(device.last).as_secs(),
            ..Offender::default()
        });
        let id = self.servers.borrow()[0].read(account, now).account;
        let history = History::of(&self.members[member].cache.record(RecordKey::Account(id)), now);
        Failures {
            history,
            devices: device.into_iter().collect(),
            remembered: cached.iter().flat_map(|cached| &cached.entries).map(WrongPassword::from).collect(),
            last_login: cached.and_then(|cached| cached.last_good),
            coverage,
        }
    }
}
