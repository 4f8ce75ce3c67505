//! One bind through a member: the steps that the product's [`Admit`] asks for, in virtual time.

use std::sync::Arc;
use std::time::Duration;

use bindproxy::config::SoftLockout;
use bindproxy::gate::until_slice;
use bindproxy_core::account::decide::Retention;
use bindproxy_core::decision::Read;
use bindproxy_core::decision::admit::{self, AccountLock, Admit, AdmitStep, Protection, RefusalReason};
use bindproxy_core::decision::forwarded::{Answered, Forwarded};
use bindproxy_core::store::{Conclusion, Decision, Lease, Outcome, Release, Verdict};
use tokio::sync::oneshot;

use super::super::directory::{Check, Kind};
use super::super::pod::verdict;
use super::Fault;
use super::plan::Login;
use super::promises::Told;
use super::world::{CHECK, Member, Turn, Waiter, World};

/// The help desk asks at every lock, and at one in so many other binds.
const ASKED_EVERY: u64 = 32;

impl World {
    /// Presents a password and checks the answer.
    pub(super) async fn present(&self, login: Login) {
        let began = self.now();
        let told = self.bind(login).await;
        self.note(login.name.account, || format!("{login} is told {told:?}"));
        self.must_be_fair(login, told, began);
    }

    async fn bind(&self, login: Login) -> Told {
        let Login { member, name, password, source } = login;
        let Member { cache, accounts } = &self.members[member];
        let (credential, now) = (self.credential(member, name, password), self.now());
        let (waiter, waiting) = oneshot::channel();
        let holds = |mark| accounts.holds(&credential.name, mark, CHECK, now);
        let lease = match cache.decide_by_state(&credential, source, holds, now, || waiter) {
            Decision::Answer(_) => return Told::Remembered,
            Decision::Wait => match waiting.await {
                Ok(Release::Forward(lease)) => lease,
                Ok(Release::Answer(_)) | Err(_) => return Told::Waited,
            },
            Decision::Lead(lease) => {
                if let Some(remembered) = cache.remembered(&credential, now) {
                    let read = self.read(self.server_of(name), name).await;
                    let failure = (&credential, &remembered.failure);
                    let (refuses, effect) = accounts.recheck(cache, failure, Some(&read), self.now());
                    self.note(name.account, || format!("{login}: {:?}, refuses: {refuses}", remembered.failure));
                    if refuses || self.fault == Some(Fault::ChangesAreIgnored) {
                        self.conclude(member, lease, remembered.verdict);
                        return if read.state().is_some() { Told::Remembered } else { Told::Unread };
                    }
                    self.publish(member, effect.into_iter().collect()).await;
                }
                lease
            }
        };
        let _owner = self.turn(member, Turn::Password(name, password)).await;
        if let Some(verdict) = cache.stored_verdict(&credential, self.now()) {
            self.conclude(member, lease, verdict);
            return Told::Waited;
        }
        self.admit(login, lease).await
    }

    async fn admit(&self, login: Login, lease: Lease) -> Told {
        let Login { member, name, password, source } = login;
        let Member { cache, accounts } = &self.members[member];
        let soft_lockout = self.plan.reserve.map(|reserve| SoftLockout { reserve, ..SoftLockout::default() });
        let protection = soft_lockout.map_or(Protection::ByAccount, Protection::SoftLockout);
        let text = Self::text_of(password);
        let bind = admit::Bind { credential: *lease.credential(), password: text.as_bytes(), source };
        let mut admit = Admit::new(cache, accounts, protection, bind);
        let (mut next, mut _lock, mut server, mut is_blind) =
            (admit.start(self.now()), None, self.server_of(name), false);
        loop {
            self.publish(member, admit.take_effects()).await;
            let is_active_directory = matches!(self.plan.settings.kind, Kind::ActiveDirectory { .. });
            if admit.counted_account().is_some() && is_active_directory {
                server = name.account % self.plan.lags.len();
            }
            next = match next {
                AdmitStep::Lock(lock) => {
                    _lock = None;
                    let is_budget = matches!(lock, AccountLock::Budget(_));
                    if self.fault != Some(Fault::NoTurns) {
                        _lock = Some(self.turn(member, Turn::Account(lock)).await);
                    }
                    if is_budget && self.is_parted() && self.fault != Some(Fault::NoSlices) {
                        self.time.sleep(until_slice(member as u64, self.members.len() as u64, self.now())).await;
                    }
                    server = self.server_of(name);
                    admit.locked(self.now())
                }
                AdmitStep::Read => {
                    let read = self.read(server, name).await;
                    is_blind = read.state().is_none();
                    let next = admit.read(read, self.now());
                    let is_asked = self.report.borrow().held_back.is_multiple_of(ASKED_EVERY);
                    if is_asked && matches!(next, AdmitStep::Refuse(_, RefusalReason::HeldBack { .. })) {
                        self.must_not_be_called_open(login, server);
                    }
                    next
                }
                AdmitStep::ReadAfter(pause) => {
                    self.time.sleep(pause).await;
                    AdmitStep::Read
                }
                AdmitStep::Send(forwarded) => return self.forward(login, lease, &forwarded, (server, is_blind)).await,
                AdmitStep::Refuse(verdict, refusal) => {
                    let is_held_back = matches!(refusal, RefusalReason::HeldBack { .. });
                    self.conclude(member, lease, verdict);
                    return if is_held_back { Told::HeldBack } else { Told::Remembered };
                }
                AdmitStep::Busy => {
                    self.release(member, vec![], Some(lease));
                    return Told::Unread;
                }
            };
        }
    }

    /// `is_blind`: the read before it has failed.
    async fn forward(
        &self,
        login: Login,
        lease: Lease,
        forwarded: &Forwarded,
        (server, is_blind): (usize, bool),
    ) -> Told {
        let Login { member, name, password, source } = login;
        let Member { cache, accounts } = &self.members[member];
        let way = Duration::from_micros(200)..Duration::from_millis(5);
        self.time.sleep(self.pick_time(way.clone())).await;
        let (check, has_locked) = self.receive(login, server, forwarded, is_blind);
        self.time.sleep(self.pick_time(way)).await;
        if has_locked || self.report.borrow().received.is_multiple_of(ASKED_EVERY) {
            self.must_be_explained(member, server, name.account);
        }
        let verdict = verdict(self.servers.borrow()[server].words(check));
        let after = if forwarded.needs_read(&verdict) { Some(self.read(server, name).await) } else { None };
        let (credential, text, now) = (*lease.credential(), Self::text_of(password), self.now());
        let answered = Answered { cache, accounts, credential, password: text.as_bytes(), source, after, now };
        let retention = match answered.after.as_ref().and_then(Read::state) {
            Some(after) if self.fault == Some(Fault::NotReadBefore) => Retention::UntilChange(after.password_version),
            _ => forwarded.retention(&answered),
        };
        let outcome = Outcome::Verdict { verdict, upstream: Self::server_name(server).into() };
        let mut settled = cache.settle_by_state(lease, outcome, retention, now);
        if self.fault != Some(Fault::NothingIsRecorded) {
            settled.effects.extend(forwarded.record(&answered, (settled.class, retention), &settled.effects));
        }
        self.note(name.account, || format!("{login}: {retention:?}, {:?}", settled.effects));
        self.note_attempt(login, server, check == Check::Right, retention, &settled.effects);
        self.publish(member, settled.effects).await;
        self.release(member, settled.released, None);
        Told::Directory(check)
    }

    fn conclude(&self, member: usize, lease: Lease, verdict: Arc<Verdict>) {
        let settled = self.members[member].cache.conclude(lease, Conclusion::Verdict(verdict), self.now());
        self.release(member, settled.released, None);
    }

    /// `unused` is a lease whose bind was not sent.
    fn release(&self, member: usize, released: Vec<(Waiter, Release)>, unused: Option<Lease>) {
        if let Some(lease) = unused {
            let settled = self.members[member].cache.settle(lease, Outcome::Fault, self.now());
            self.release(member, settled.released, None);
        }
        for (waiter, release) in released {
            if let Err(Release::Forward(lease)) = waiter.send(release) {
                self.release(member, Vec::new(), Some(lease));
            }
        }
    }
}
