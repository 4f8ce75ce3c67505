//! One bind through a member: the steps that the product's [`Flow`] asks for, in virtual time.

use std::time::Duration;

use bindproxy::config::SoftLockout;
use bindproxy::gate::{SlotGuard, SlotRequest};
use bindproxy_core::account::{AccountId, Lock};
use bindproxy_core::decision::account_lock::{AccountLock, slices_after_partition, time_until_own_slice};
use bindproxy_core::decision::ask_coordinator::CoordinatorAnswer;
use bindproxy_core::decision::flow::{FirstLookup, Flow};
use bindproxy_core::decision::step::{
    Driver, Output, Protection, RefusalReason, Request, SlotResult, SprayCheck, Step, StepResult,
};
use bindproxy_core::decision::unprotected::UnprotectedAttempt;
use bindproxy_core::decision::{Accounts, Found, Read};
use bindproxy_core::store::{BindCache, Credential, NameKey, Outcome, Release, Source, StoreEffect};
use bindproxy_core::time::{ProcessTick, Tick};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::super::directory::{Check, Directory, Kind, verdict};
use super::Fault;
use super::plan::{GUESSES, Login, START};
use super::promises::{LastRead, Told};
use super::world::{CHECK, Member, Turn, Waiter, World};

/// The output of `explain` is verified at every lockout, and at one in this many other binds.
const ASKED_EVERY: u64 = 32;

/// How a bind has ended.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ended {
    pub(super) told: Told,
    /// This bind's position in the queue of binds for its account. If the member does not know which account the name
    /// belongs to, the bind joins only after its first account read.
    pub(super) arrival: Option<u64>,
}

struct Presented<'a> {
    world: &'a World,
    member: &'a Member,
    name: String,
    password: String,
    is_sprayed: bool,
}

impl Driver for Presented<'_> {
    type Waiter = Waiter;
    type Ticket = oneshot::Receiver<Release>;

    fn cache(&self) -> &BindCache<Waiter> {
        &self.member.cache
    }

    fn accounts(&self) -> &Accounts {
        &self.member.accounts
    }

    fn request(&self) -> Request<'_> {
        Request::without_controls(self.name.as_bytes(), self.password.as_bytes())
    }

    fn now(&self) -> Tick {
        self.world.now()
    }

    fn new_waiter(&self) -> (Waiter, Self::Ticket) {
        oneshot::channel()
    }

    fn is_owned_by_peer(&self, _: &Credential) -> bool {
        true
    }

    fn members(&self) -> u32 {
        self.world.members.len() as u32
    }

    fn sprays(&self) -> Option<&dyn SprayCheck> {
        Some(self)
    }
}

impl SprayCheck for Presented<'_> {
    fn may_refuse(&self) -> bool {
        self.is_sprayed
    }

    fn refuses(&self, _: NameKey, _: Option<AccountId>) -> bool {
        self.is_sprayed
    }
}

/// Returns the rejection if, in this step of a bind, the member answers without asking the directory.
fn refusal_of<Ticket>(step: &Step<Ticket>, read: LastRead) -> Option<Told> {
    match step {
        Step::Refuse { reason: RefusalReason::Throttled { .. }, .. } => Some(Told::Throttled),
        Step::Refuse { reason: RefusalReason::Coalesced, .. } => Some(Told::Waited),
        Step::Refuse { reason: RefusalReason::Blocked, .. } => Some(Told::Blocked),
        Step::Refuse { reason: RefusalReason::Sprayed, .. } => Some(Told::Sprayed),
        Step::Refuse { .. } if matches!(read, LastRead::At(_)) => Some(Told::Remembered),
        Step::Refuse { .. } | Step::Fail(_) => Some(Told::Unread),
        _ => None,
    }
}

impl World {
    /// Presents a password and checks the answer.
    pub(super) async fn present(&self, login: Login) -> Ended {
        let began = self.now();
        let is_user = login.password == self.right_password(login.name.account);
        let says = is_user.then(|| self.block_for(login));
        let number = self.note_begin(login);
        let mut arrival = None;
        let told = self.bind(login, &mut arrival).await;
        self.under_way.borrow_mut().remove(&number);
        self.note(login.name.account, || format!("{login} is told {told:?}"));
        if let Some(blocked_until) = says {
            self.must_meet_block(login, blocked_until, told, began);
        }
        self.must_be_fair(login, told, began);
        Ended { told, arrival }
    }

    pub(super) fn soft_lockout(&self) -> Option<SoftLockout> {
        let extra_guesses = match self.fault {
            Some(Fault::NoLimit) => -1,
            Some(Fault::NoExtraGuesses) => 0,
            Some(_) | None => self.plan.extra_guesses.map_or(-1, |number| number as i32),
        };
        self.plan.reserve.map(|reserve| SoftLockout { reserve, extra_guesses, ..SoftLockout::default() })
    }

    /// Returns the source (address or named application) that a member sees for the next bind of this client.
    pub(super) fn as_seen(&self, client: Source) -> Source {
        let source = self.applications.next_source(client);
        if self.fault == Some(Fault::ApplicationsAreNotNamed) { source.with_application(None) } else { source }
    }

    fn refused(&self, login: Login, told: Told) -> Told {
        self.tally_refusal(login, told);
        told
    }

    async fn bind(&self, login: Login, arrival: &mut Option<u64>) -> Told {
        let Login { member, name, password, source, is_sprayed } = login;
        if is_sprayed && self.fault == Some(Fault::SpraysAreNotCounted) && password != self.right_password(name.account)
        {
            return self.refused(login, Told::Sprayed);
        }
        let presented = Presented {
            world: self,
            member: &self.members[member],
            name: Self::spelling(name),
            password: Self::text_of(password),
            is_sprayed,
        };
        let soft_lockout = self.soft_lockout();
        let protection = Protection { reread_after: Some(CHECK), soft_lockout, is_shadow: false };
        let (credential, mut out) = (self.credential(member, name, password), Output::default());
        let (mut flow, mut step) =
            match Flow::begin(&presented, &credential, self.as_seen(source), protection, &mut out) {
                FirstLookup::Open(flow, step) => (flow, step),
                FirstLookup::Blocked(_) => return self.refused(login, Told::Blocked),
                FirstLookup::Remembered(_) => return self.refused(login, Told::Remembered),
            };
        let (mut _coordinator, mut _lock, mut _slot, mut server) = (None, None, None, self.server_of(name));
        let (mut last_read, mut check, mut checked_at) = (LastRead::Skipped, None, None);
        let Member { cache, accounts, .. } = presented.member;
        if accounts.id(&credential.name).is_some() || cache.record_of(&credential).is_some() {
            *arrival = Some(self.next_arrival());
        }
        loop {
            if let (Step::PassAnswer(outcome), Some(checked)) = (&step, check.zip(checked_at)) {
                self.note(name.account, || format!("{login}: {:?}, {:?}", outcome.retention, out.effects));
                self.note_attempt(login, server, checked, outcome.retention, &out.effects);
            }
            let refusal = refusal_of(&step, last_read).map(|told| self.refused(login, told));
            if refusal == Some(Told::Throttled) {
                self.tally_throttled(login, server);
                if self.is_exposed_by_fault(login, server) {
                    self.receive(login, server, None, last_read);
                }
                // Record the throttling now: the member gives the same answer to the next bind at once, even before the
                // gossip is sent and this client has its answer.
                self.throttled.borrow_mut().insert((member, name), (self.now(), server));
                if self.report.borrow().throttled.is_multiple_of(ASKED_EVERY) {
                    self.must_not_be_called_open(login, server);
                }
            }
            self.pass_on(member, std::mem::take(&mut out)).await;
            if flow.account_to_pin().is_some() && matches!(self.plan.settings.kind, Kind::ActiveDirectory { .. }) {
                server = name.account % self.plan.lags.len();
            }
            let happened = match step {
                Step::AwaitIdentical(ticket) => StepResult::Released(ticket.await.ok()),
                Step::AskCoordinator => {
                    _coordinator = Some(self.turn(member, Turn::Password(name, password)).await);
                    (server, last_read) = (self.server_of(name), LastRead::Skipped);
                    StepResult::CoordinatorAnswered(CoordinatorAnswer::Go)
                }
                Step::Lock { lock, after } => {
                    (_lock, _slot) = (None, None);
                    if !after.is_zero() {
                        self.time.sleep(after).await;
                    }
                    _lock = self.lock(member, lock).await;
                    server = self.server_of(name);
                    StepResult::Locked(Ok(()))
                }
                Step::TakeSlot(slots) => {
                    _slot = None;
                    let (request, rate) = self.members[member].login_slots.request(slots, ProcessTick(self.now().0));
                    _slot = match request {
                        SlotRequest::Granted(guard) => Some(guard),
                        SlotRequest::Queued(queued) => queued.await.ok(),
                    };
                    StepResult::Slot(_slot.as_ref().map_or(SlotResult::Missed, SlotGuard::result), rate)
                }
                Step::Read { after, is_needed: _ } => {
                    self.time.sleep(after).await;
                    let read = self.with_fault(self.read(server, login).await, login, check);
                    last_read = if read.state().is_some() { LastRead::At(self.now()) } else { LastRead::Failed };
                    arrival.get_or_insert_with(|| self.next_arrival());
                    StepResult::Read(Some(read))
                }
                Step::Send { unprotected } => {
                    let (checked, at) = self.send(login, server, unprotected, last_read).await;
                    let verdict = verdict(self.servers.borrow()[server].words(checked));
                    (check, checked_at) = (Some(checked), Some(at));
                    StepResult::Answered(Outcome::Verdict { verdict, upstream: Self::server_name(server).into() })
                }
                Step::Imitate { .. } => panic!("every member of this simulation reads accounts"),
                Step::PassAnswer(_) => return check.map_or(Told::Unread, Told::Directory),
                Step::Refuse { .. } | Step::Fail(_) => return refusal.unwrap_or(Told::Unread),
            };
            step = flow.advance(&presented, happened, &mut out);
        }
    }

    async fn lock(&self, member: usize, lock: AccountLock) -> Option<OwnedSemaphorePermit> {
        let turn =
            if self.fault == Some(Fault::NoTurns) { None } else { Some(self.turn(member, Turn::Account(lock)).await) };
        let (all, parted) = (self.members.len() as u64, &self.plan.parted);
        let slices = parted.start..parted.end.after(slices_after_partition(all));
        let takes_turns = !parted.is_empty() && slices.contains(&self.now());
        if matches!(lock, AccountLock::Budget(_)) && takes_turns && self.fault != Some(Fault::NoSlices) {
            self.time.sleep(time_until_own_slice(member as u64, all, self.now())).await;
        }
        turn
    }

    async fn send(
        &self,
        login: Login,
        server: usize,
        unprotected: Option<UnprotectedAttempt>,
        read: LastRead,
    ) -> (Check, Tick) {
        let way = Duration::from_micros(200)..Duration::from_millis(5);
        self.time.sleep(self.pick_time(way.clone())).await;
        let (check, has_locked) = self.receive(login, server, unprotected, read);
        let checked_at = self.now();
        self.time.sleep(self.pick_time(way)).await;
        if has_locked || self.report.borrow().received.is_multiple_of(ASKED_EVERY) {
            self.must_be_explained(login.member, server, login.name.account);
        }
        (check, checked_at)
    }

    fn is_exposed_by_fault(&self, login: Login, server: usize) -> bool {
        let account = login.name.account;
        let counts = |at| self.servers.borrow()[server].has_failure(account, at);
        self.fault == Some(Fault::OldPhoneEndsProtection)
            && login.password >= GUESSES
            && self.history(server, account).failed_unforeseen.is_some_and(counts)
    }

    /// Falsifies an account read if the test has injected a bug. `check` is the directory's answer if the bind was sent
    /// before the read.
    fn with_fault(&self, mut read: Read, login: Login, check: Option<Check>) -> Read {
        let Found::Account(state) = &mut read.found else { return read };
        match self.fault {
            Some(Fault::ChangesAreIgnored) => {
                let unchanged = Directory::new(self.plan.settings, self.plan.accounts);
                state.password_version = unchanged.read(login.name.account, START).password_version;
            }
            Some(Fault::EveryRefusalLooksCounted) if check.is_some() => {
                (state.lock, state.last_failure) = (Lock::Open, Some(state.read_at));
            }
            Some(_) | None => {}
        }
        read
    }

    async fn pass_on(&self, member: usize, Output { mut effects, mut released, .. }: Output<Waiter>) {
        if self.fault == Some(Fault::RecordsAreNotShared) {
            effects.retain(|effect| !matches!(effect, StoreEffect::Recorded(_)));
        }
        self.publish(member, effects).await;
        while !released.is_empty() {
            for (waiter, release) in std::mem::take(&mut released) {
                if let Err(Release::Forward(lease)) = waiter.send(release) {
                    released.extend(self.members[member].cache.settle(lease, Outcome::Fault, self.now()).released);
                }
            }
        }
    }
}
