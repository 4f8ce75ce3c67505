//! One bind through a member, as its session and its gate do it, and what must be true of it.

use std::sync::Arc;
use std::time::Duration;

use bindproxy::account::AccountState;
use bindproxy::account::decide::{self, Budget, Retention};
use bindproxy::bind::{Conclusion, Decision, Effect, Lease, Outcome, Release, Source, Verdict};
use bindproxy::gate::until_slice;
use tokio::sync::oneshot;

use super::super::directory::{Check, Kind};
use super::super::pod::verdict;
use super::Fault;
use super::plan::Name;
use super::world::{CHECK, LIVES, Member, Tried, Turn, Waiter, World};

/// A member keeps at least so many failures of a name.
const KEPT: u32 = 8;

/// The help desk asks at every lock, and at one in so many other binds.
const ASKED_EVERY: u64 = 32;

/// The answer to a wrong password, unless it says more.
const WRONG: (u32, &str) = (49, "");

/// How a client learns that it is not let in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Told {
    /// By the directory.
    Directory(Check),
    /// The password is remembered as wrong.
    Remembered,
    /// The soft lockout does not try it.
    HeldBack,
    /// By the answer to an identical bind.
    Waited,
}

impl World {
    /// Presents a password and checks the answer.
    pub(super) async fn present(&self, member: usize, name: Name, password: u32) {
        let began = self.now();
        let told = self.bind(member, name, password).await;
        self.note(name.account, || format!("member {member}, {name:?}: {password} is told {told:?}"));
        let mut report = self.report.borrow_mut();
        report.presented += 1;
        report.cached += u64::from(told == Told::Remembered);
        report.held_back += u64::from(told == Told::HeldBack);
        drop(report);
        match told {
            Told::Directory(Check::Right) => {
                // A third password within a short time is not remembered.
                if self.members[member].cache.is_last_good(&self.credential(member, name, password)) {
                    self.let_in.borrow_mut().insert(name, (password, self.now()));
                }
            }
            Told::Directory(_) | Told::Waited => {}
            Told::Remembered | Told::HeldBack => self.must_be_wrong(told, name, password, began),
        }
    }

    async fn bind(&self, member: usize, name: Name, password: u32) -> Told {
        let Member { cache, accounts } = &self.members[member];
        let (credential, now) = (self.credential(member, name, password), self.now());
        let (waiter, waiting) = oneshot::channel();
        let is_same = |state| Some(accounts.seen(&credential.name, CHECK, now) == Some(state));
        let decision = cache.decide_by_state(&credential, Source::local(), is_same, now, || waiter);
        self.note(name.account, || {
            let remembered = cache.remembered(&credential, now).map(|remembered| remembered.failure);
            format!("member {member}, {name:?}: presents {password}: {decision:?}, {remembered:?}")
        });
        let lease = match decision {
            Decision::Answer(_) => return Told::Remembered,
            Decision::Wait => match waiting.await {
                Ok(Release::Forward(lease)) => lease,
                Ok(Release::Answer(_)) | Err(_) => return Told::Waited,
            },
            Decision::Lead(lease) => match cache.remembered(&credential, now) {
                None => lease,
                Some(remembered) => {
                    let state = self.read(member, self.server_of(name), name).await;
                    let decision = decide::repeated(&remembered.failure, Some(&state));
                    self.note(name.account, || {
                        format!("member {member}: {decision:?}, {:?}, {state:?}", remembered.failure)
                    });
                    if decision == decide::Decision::Refuse || self.fault == Some(Fault::ChangesAreIgnored) {
                        cache.confirm(&credential, self.now());
                        self.conclude(member, lease, remembered.verdict);
                        return Told::Remembered;
                    }
                    self.pardoned.borrow_mut().insert(name, self.now());
                    let changed = cache.account_changed(&credential, self.now());
                    self.publish(member, changed.into_iter().collect()).await;
                    lease
                }
            },
        };
        let _owner = self.turn(member, Turn::Password(name, password)).await;
        if let Some(verdict) = cache.heard_of(&credential, self.now()) {
            self.conclude(member, lease, verdict);
            return Told::Waited;
        }
        self.ask_directory(member, name, password, lease).await
    }

    async fn ask_directory(&self, member: usize, name: Name, password: u32, lease: Lease) -> Told {
        let Member { cache, accounts } = &self.members[member];
        let credential = self.credential(member, name, password);
        let was_last_good = cache.is_last_good(&credential) && self.fault != Some(Fault::LastGoodIsHeldBack);
        let mut turn = None;
        let mut server = self.server_of(name);
        let mut before = None;
        if let Some(reserve) = self.plan.reserve.filter(|_| !was_last_good) {
            let account = match accounts.id(&credential.name) {
                Some(account) => account,
                None => self.read(member, server, name).await.account,
            };
            if self.fault != Some(Fault::NoTurns) {
                turn = Some(self.turn(member, Turn::Account(account)).await);
            }
            if self.is_parted() && self.fault != Some(Fault::NoSlices) {
                self.time.sleep(until_slice(member as u64, self.members.len() as u64, self.now())).await;
            }
            server = self.server_of(name);
            let state = self.read(member, server, name).await;
            let budget = Budget { max_failures: self.plan.settings.threshold as u32, reserve };
            let is_known = cache.has_failed(&credential, self.now()) || accounts.has_held_back(&credential);
            if decide::unproven(&state, budget, is_known) == decide::Decision::Refuse {
                if self.report.borrow().held_back.is_multiple_of(ASKED_EVERY) {
                    self.must_not_be_called_open(member, server, name, password);
                }
                accounts.hold_back(&credential);
                drop(turn);
                let latest = cache.latest_answer(&credential.name);
                self.conclude(member, lease, latest.unwrap_or_else(|| Arc::new(Verdict::invalid_credentials())));
                return Told::HeldBack;
            }
            before = Some(state);
        } else if !was_last_good {
            before = Some(self.read(member, server, name).await);
        }
        // The first decision may rest on another server, to which a change came earlier.
        if let (Some(remembered), Some(state)) = (cache.remembered(&credential, self.now()), &before)
            && decide::repeated(&remembered.failure, Some(state)) == decide::Decision::Refuse
        {
            drop(turn);
            self.conclude(member, lease, remembered.verdict);
            return Told::Remembered;
        }
        let locks = self.servers.borrow()[server].locks;
        let check = self.send(server, name, password, was_last_good).await;
        if self.servers.borrow()[server].locks > locks || self.report.borrow().received.is_multiple_of(ASKED_EVERY) {
            self.must_be_explained(member, server, name.account);
        }
        let words = self.servers.borrow()[server].words(check);
        let after = if words.0 == 49 && (before.is_some() || was_last_good) {
            Some(self.read(member, server, name).await)
        } else {
            None
        };
        let retention = match check {
            Check::Locked | Check::Unchecked(_) if words != WRONG => Retention::Nothing,
            _ => self.retention(before.as_ref(), after.as_ref(), was_last_good),
        };
        let outcome = Outcome::Verdict { verdict: verdict(words), upstream: format!("dc{server}").into() };
        let settled = cache.settle_by_state(lease, outcome, retention, self.now());
        self.note(name.account, || format!("member {member}: {retention:?}, {:?}", settled.effects));
        if settled.effects.iter().any(|effect| matches!(effect, Effect::Purged { .. })) {
            self.pardoned.borrow_mut().insert(name, self.now());
        }
        if settled.effects.iter().any(|effect| matches!(effect, Effect::UpstreamDistrusted { .. })) {
            self.distrusted.set(self.now());
        }
        // What a server says that is not believed is remembered for a short time only.
        let is_brief = settled.effects.iter().any(|effect| matches!(effect, Effect::Learned { state: None, .. }));
        let retention = if is_brief && retention != Retention::AsWithoutState { Retention::Briefly } else { retention };
        // Another member purged the name meanwhile.
        let is_late = settled.effects.iter().any(|effect| matches!(effect, Effect::NotRecorded { .. }));
        let retention = if is_late { Retention::Nothing } else { retention };
        if words.0 == 0 {
            self.tried.borrow_mut().remove(&(name, password));
        } else {
            let mut tried = self.tried.borrow_mut();
            let failures = tried.get(&(name, password)).map_or(0, |tried| tried.failures) + 1;
            let number = self.failures_of(name) + 1;
            self.failures.borrow_mut().insert(name, number);
            // Unless something else is known, the next read shows a change.
            let lasts = match retention {
                Retention::UntilChange(_) if failures == 1 => Duration::ZERO,
                Retention::Nothing => Duration::ZERO,
                Retention::Briefly => LIVES.first_ttl,
                Retention::UntilChange(_) | Retention::AsWithoutState => LIVES.max_ttl,
            };
            // An attempt that teaches nothing leaves the earlier failure in place.
            let earlier = tried.get(&(name, password)).filter(|_| retention == Retention::Nothing);
            let refused_until = earlier.map_or(self.now().after(lasts), |tried| tried.refused_until.max(self.now()));
            tried
                .insert((name, password), Tried { server, at: self.now(), failures, number, retention, refused_until });
        }
        self.publish(member, settled.effects).await;
        self.release(member, settled.released);
        Told::Directory(check)
    }

    fn retention(&self, before: Option<&AccountState>, after: Option<&AccountState>, was_last_good: bool) -> Retention {
        match (self.fault, after) {
            (Some(Fault::NotReadBefore), Some(after)) => Retention::UntilChange(after.credential),
            _ => decide::refused(before, after, was_last_good),
        }
    }

    /// The directory checks a password, and counts.
    async fn send(&self, server: usize, name: Name, password: u32, was_last_good: bool) -> Check {
        let way = Duration::from_micros(200)..Duration::from_millis(5);
        self.time.sleep(self.pick_time(way.clone())).await;
        let now = self.now();
        self.must_be_new(server, name, password);
        let (check, has_locked) = {
            let directory = &mut self.servers.borrow_mut()[server];
            let locks = directory.locks;
            (directory.bind(name.account, password, now), directory.locks > locks)
        };
        let unread = {
            let mut histories = self.histories.borrow_mut();
            let unread = &mut histories.entry((server, name.account)).or_default().unread;
            *unread = if check == Check::Right { 0 } else { *unread + u32::from(was_last_good) };
            *unread
        };
        self.record_for_explain(server, name.account, password, check);
        self.note(name.account, || format!("server {server}, {name:?}: {password} is {check:?}"));
        self.report.borrow_mut().received += 1;
        let history = self.histories.borrow().get(&(server, name.account)).copied().unwrap_or_default();
        // The reserve is for failures elsewhere, for former passwords, which are tried without a look at the account,
        // and for the first attempt after a change in Active Directory.
        let changed = matches!(self.plan.settings.kind, Kind::ActiveDirectory { .. });
        let is_enough = self.plan.reserve.is_some_and(|reserve| unread + u32::from(changed) < reserve);
        if has_locked && is_enough && history.failed_elsewhere.0 == 0 {
            self.violated(name.account, format!("{password} of {name:?} locks the account at server {server}"));
        }
        self.time.sleep(self.pick_time(way)).await;
        check
    }

    fn failures_of(&self, name: Name) -> u32 {
        self.failures.borrow().get(&name).copied().unwrap_or_default()
    }

    /// A wrong password reaches a server once until the account changes there.
    fn must_be_new(&self, server: usize, name: Name, password: u32) {
        let Some(tried) = self.tried.borrow().get(&(name, password)).copied() else { return };
        let history = self.histories.borrow().get(&(server, name.account)).copied().unwrap_or_default();
        let is_known = matches!(tried.retention, Retention::UntilChange(_)) && tried.server == server;
        // Guesses may displace it at members that never refused it.
        let is_known = is_known && self.failures_of(name) < tried.number + KEPT;
        // A change gives all earlier failures of the name a new chance, and so does the end of the last good password.
        let is_known = is_known && self.pardoned.borrow().get(&name).is_none_or(|&at| at < tried.at);
        // So does a server that refuses the last good passwords of several names.
        let is_known = is_known && self.distrusted.get() < tried.at;
        if is_known && history.changed < tried.at && !self.was_parted_since(tried.at) {
            let at = tried.at;
            self.violated(
                name.account,
                format!("server {server} gets {password} of {name:?} again, after {at:?}: {history:?}"),
            );
        }
    }

    /// A right password is refused only for as long as nobody can know that it is right.
    fn must_be_wrong(&self, told: Told, name: Name, password: u32, began: bindproxy::clock::Tick) {
        let servers = self.servers.borrow();
        let is_right = |server: usize| {
            let directory = &servers[server];
            directory.accounts[name.account].password == password && !directory.is_locked(name.account, self.now())
        };
        if !(0..servers.len()).all(is_right) {
            return;
        }
        self.report.borrow_mut().right_refused += 1;
        let histories = self.histories.borrow();
        let of = |server: usize| histories.get(&(server, name.account)).copied().unwrap_or_default();
        let known =
            (0..servers.len()).map(|server| of(server).changed.max(of(server).unlocked)).max().unwrap_or_default();
        let why = match told {
            Told::HeldBack => match self.let_in.borrow().get(&name) {
                // The last login was with this password, and all members know.
                Some(&(last, at)) if last == password && at > known && !self.was_parted_since(at) => {
                    began > at.after(Duration::from_millis(50))
                }
                _ => false,
            },
            _ => match self.tried.borrow().get(&(name, password)) {
                None => true,
                Some(tried) => {
                    let ends = known.after(CHECK).max(tried.refused_until);
                    began > ends.after(Duration::from_millis(50)) && !self.was_parted_since(tried.at)
                }
            },
        };
        if why {
            let tried = self.tried.borrow().get(&(name, password)).copied();
            let facts =
                |member: usize| self.members[member].cache.name_facts(&self.credential(member, name, password).name);
            let facts: Vec<_> = (0..self.members.len()).map(facts).collect();
            let what = format!("{password} of {name:?} is right since {known:?}, but {told:?}: {tried:?}, {facts:?}");
            self.violated(name.account, what);
        }
    }

    fn conclude(&self, member: usize, lease: Lease, verdict: Arc<Verdict>) {
        let settled = self.members[member].cache.conclude(lease, Conclusion::Verdict(verdict), self.now());
        self.release(member, settled.released);
    }

    fn release(&self, member: usize, released: Vec<(Waiter, Release)>) {
        for (waiter, release) in released {
            if let Err(Release::Forward(lease)) = waiter.send(release) {
                let settled = self.members[member].cache.settle(lease, Outcome::Fault, self.now());
                self.release(member, settled.released);
            }
        }
    }
}
