//! The simulated *site*: the cluster members in front of the directory, with the binds that are in progress at them.
//!
//! What a member learns reaches the others at once, and leases and locks are granted to one bind at a time: the
//! simulation of the cluster shows when that holds. A login at another member is answered within
//! [`LOGIN_DRAIN_TIME`](crate::decision::LOGIN_DRAIN_TIME).

use std::net::IpAddr;
use std::sync::LazyLock;
use std::time::Duration;

use super::directory::{ACCOUNT, Distortion, ModelDirectory, Password};
use crate::account::AccountId;
use crate::decision::Accounts;
use crate::decision::account_lock::AccountLock;
use crate::decision::ask_coordinator::CoordinatorAnswer;
use crate::decision::flow::{FirstLookup, Flow};
use crate::decision::judge::{AccountView, Outlook};
use crate::decision::login_queue::LoginRate;
use crate::decision::step::{
    Driver, Output, Protection, RefusalReason, Request, SlotResult, SprayCheck, Step, StepResult,
};
use crate::decision::unprotected::UnprotectedAttempt;
use crate::store::record::RecordKey;
use crate::store::{
    BindCache, Credential, FlushScope, LdapVersion, NameKey, NameQuery, Origin, Release, Source, StoreEffect, fixture,
};
use crate::time::Tick;

const NAMES: [&str; 2] = ["uid=alice", "alice@example"];
pub(super) static NAME_KEYS: LazyLock<[NameKey; 2]> =
    LazyLock::new(|| NAMES.map(|name| BindCache::<()>::new(0, fixture::policy()).hasher().name_key(name.as_bytes())));
/// The time that each step takes, so that no two have the same tick.
const STEP: Duration = Duration::from_millis(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct ModelLogin {
    pub(super) member: usize,
    pub(super) name: usize,
    pub(super) source: u8,
    pub(super) password: Password,
}

/// The directory's result for a forwarded bind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sent {
    pub(super) login: ModelLogin,
    pub(super) is_right: bool,
    /// Set if the member has reported that the bind may lock the account.
    pub(super) unprotected: Option<UnprotectedAttempt>,
}

/// A bind that was answered without success.
#[derive(Clone, Copy, Debug)]
pub(super) struct RefusedLogin {
    pub(super) login: ModelLogin,
    /// The member's reason for the rejection, unless the answer came from the cache or the directory. A reason alone
    /// does not excuse a broken guarantee.
    reason: Option<RefusalReason>,
}

#[derive(Clone)]
pub(super) struct ModelMember {
    pub(super) cache: BindCache<u32>,
    pub(super) accounts: Accounts,
}

#[derive(Clone)]
pub(super) struct OpenBind {
    number: u32,
    pub(super) login: ModelLogin,
    pub(super) flow: Box<Flow>,
    pub(super) step: Step<()>,
    pub(super) release: Option<Release>,
    pub(super) has_lease: bool,
    pub(super) lock: Option<AccountLock>,
    pub(super) has_slot: bool,
    has_logged_in: bool,
}

#[derive(Clone)]
pub(super) struct ModelSite {
    protection: Protection,
    pub(super) members: Vec<ModelMember>,
    pub(super) directory: ModelDirectory,
    pub(super) binds: Vec<OpenBind>,
    /// The rejected binds that the action sequence has not consumed yet, oldest first.
    pub(super) refused: Vec<RefusedLogin>,
    /// While this is set, every password counts as sprayed.
    pub(super) is_spraying: bool,
    pub(super) now: Tick,
    next_number: u32,
}

struct ModelDriver<'a> {
    site: &'a ModelSite,
    login: ModelLogin,
    number: u32,
    password: [u8; 4],
}

impl Driver for ModelDriver<'_> {
    type Waiter = u32;
    type Ticket = ();

    fn cache(&self) -> &BindCache<u32> {
        &self.site.members[self.login.member].cache
    }

    fn accounts(&self) -> &Accounts {
        &self.site.members[self.login.member].accounts
    }

    fn request(&self) -> Request<'_> {
        Request::without_controls(NAMES[self.login.name].as_bytes(), &self.password)
    }

    fn now(&self) -> Tick {
        self.site.now
    }

    fn new_waiter(&self) -> (u32, ()) {
        (self.number, ())
    }

    fn is_owned_by_peer(&self, _: &Credential) -> bool {
        self.site.members.len() > 1
    }

    fn members(&self) -> u32 {
        self.site.members.len() as u32
    }

    fn sprays(&self) -> Option<&dyn SprayCheck> {
        Some(self)
    }
}

impl SprayCheck for ModelDriver<'_> {
    fn may_refuse(&self) -> bool {
        self.site.is_spraying
    }

    fn refuses(&self, _: NameKey, _: Option<AccountId>) -> bool {
        self.site.is_spraying
    }
}

fn source_of(number: u8) -> Source {
    Source::from(IpAddr::from([10, 0, 0, number]))
}

impl ModelSite {
    pub(super) fn new(directory: ModelDirectory, members: u64, protection: Protection) -> Self {
        let (members, now) = (Self::new_members(members), Tick(1_000_000_000));
        Self {
            protection,
            members,
            directory,
            binds: Vec::new(),
            refused: Vec::new(),
            is_spraying: false,
            now,
            next_number: 0,
        }
    }

    fn new_members(count: u64) -> Vec<ModelMember> {
        // Each state of the model is a full copy, so a member's cache of account reads gets only as many hash buckets
        // as are needed to keep the names apart.
        let [one, other] = NAME_KEYS.map(|name| name.short() as usize);
        let buckets = (2..64).find(|buckets| one % buckets != other % buckets).unwrap();
        let member = |number| {
            let cache = BindCache::new(100, fixture::policy());
            cache.set_origin(Origin::new(number));
            ModelMember { cache, accounts: Accounts::with_buckets(buckets) }
        };
        (0..count).map(member).collect()
    }

    /// Restarts all members at once, without a state file.
    pub(super) fn restart(&mut self) {
        self.members = Self::new_members(self.members.len() as u64);
    }

    /// Returns true if no read shows the directory's whole failure count, so that the members cannot notice its reset.
    pub(super) fn counts_for_itself(&self) -> bool {
        matches!(self.directory.distortion, Distortion::ControllerForEachMember | Distortion::ClockBehind)
    }

    /// Returns what `explain` at this member says about a password from this source.
    pub(super) fn forecast_for(&self, member: usize, password: Password, source: u8) -> Outlook {
        let password =
            self.members[member].cache.hasher().password_tags(RecordKey::Account(ACCOUNT), &password.to_be_bytes());
        self.explain(member, |account| account.outlook(password.current, source_of(source).tag()))
    }

    /// Returns true if `explain` at this member says that the source is blocked.
    pub(super) fn is_said_to_be_blocked(&self, member: usize, source: u8) -> bool {
        self.explain(member, |account| account.block()).is_some_and(|block| block.applies_to(source_of(source)))
    }

    fn explain<T>(&self, member: usize, ask: impl FnOnce(&AccountView<'_>) -> T) -> T {
        let (cache, read) = (&self.members[member].cache, self.directory.clone().read(member, self.now));
        let state = read.state().unwrap();
        let record_key = RecordKey::Account(state.account);
        let account = AccountView {
            read: &read,
            record: &cache.record(record_key),
            reserve: self.protection.soft_lockout.as_ref().map(|it| it.reserve),
            extra_guesses: self.protection.guess_limit(),
            purged_at: None,
            flushed_all_at: None,
            last_login: cache.explain(NameQuery::Keys(&*NAME_KEYS), self.now).and_then(|it| it.last_good),
            ttl: cache.ttl(),
            now: self.now,
        };
        ask(&account)
    }

    pub(super) fn wait(&mut self, time: Duration) {
        self.now = self.now.after(time);
        self.directory.is_counting &= time <= STEP;
    }

    pub(super) fn change(&mut self, password: Password) {
        self.wait(STEP);
        self.directory.change(password, self.now);
    }

    pub(super) fn flush(&mut self) {
        self.wait(STEP);
        let flushed = self.members[0].cache.flush(FlushScope::Name(NAMES[0].as_bytes()), self.now);
        self.publish(0, &flushed.effects);
    }

    /// Runs a bind from its first step to its last. No other bind may be in progress.
    pub(super) fn bind(&mut self, login: ModelLogin) -> Option<Sent> {
        self.refused.clear();
        self.begin(login);
        let mut sent = None;
        while !self.binds.is_empty() {
            assert!(self.can_go_on(0), "{login:?} waits for nothing");
            sent = self.go_on(0).or(sent);
        }
        sent
    }

    /// Returns true if the last rejected bind was rejected because its source is blocked.
    pub(super) fn was_blocked(&self) -> bool {
        self.last_reason() == Some(RefusalReason::Blocked)
    }

    pub(super) fn last_reason(&self) -> Option<RefusalReason> {
        self.refused.last()?.reason
    }

    pub(super) fn begin(&mut self, login: ModelLogin) {
        self.wait(STEP);
        self.next_number += 1;
        let number = self.next_number;
        let (presented, mut out) = (self.present(login, number), Output::default());
        let Request { name, secret, .. } = presented.request();
        let credential = presented.cache().hasher().credential(LdapVersion::V3, name, secret);
        let source = source_of(login.source);
        match Flow::begin(&presented, &credential, source, self.protection.clone(), &mut out) {
            FirstLookup::Remembered(_) => self.refused.push(RefusedLogin { login, reason: None }),
            FirstLookup::Blocked(_) => self.refused.push(RefusedLogin { login, reason: Some(RefusalReason::Blocked) }),
            FirstLookup::Open(flow, step) => self.binds.push(OpenBind {
                number,
                login,
                flow,
                step,
                release: None,
                has_lease: false,
                lock: None,
                has_slot: false,
                has_logged_in: false,
            }),
        }
        self.pass_on(login.member, out);
    }

    pub(super) fn can_go_on(&self, index: usize) -> bool {
        let bind = &self.binds[index];
        let mut others = self.binds.iter().filter(|other| other.number != bind.number);
        let is_over_within =
            |other: &OpenBind, pause: &Duration| pause.is_zero() || !matches!(other.step, Step::Send { .. });
        match &bind.step {
            Step::AwaitIdentical(()) => bind.release.is_some(),
            Step::AskCoordinator => !others.any(|other| {
                other.has_lease
                    && other.login.member != bind.login.member
                    && (other.login.name, other.login.password) == (bind.login.name, bind.login.password)
            }),
            Step::Lock { lock, after } => others.all(|other| other.lock != Some(*lock) && is_over_within(other, after)),
            Step::TakeSlot(slots) => self.slots_taken(bind.login.member) < slots.count,
            Step::Read { after, .. } => others.all(|other| is_over_within(other, after)),
            _ => true,
        }
    }

    fn slots_taken(&self, member: usize) -> u32 {
        self.binds.iter().filter(|bind| bind.has_slot && bind.login.member == member).count() as u32
    }

    /// Performs one step, so that the binds take turns. `turn` is the number of the bind that went last.
    pub(super) fn go_on_in_turn(&mut self, turn: &mut u32) -> Option<Sent> {
        let mut ready = (0..self.binds.len()).filter(|index| self.can_go_on(*index));
        let later = ready.clone().find(|index| self.binds[*index].number > *turn);
        let index = later.or_else(|| ready.next()).expect("all binds wait for each other");
        *turn = self.binds[index].number;
        self.go_on(index)
    }

    /// Performs the next step of a bind.
    pub(super) fn go_on(&mut self, index: usize) -> Option<Sent> {
        self.wait(STEP);
        let (mut bind, mut sent) = (self.binds.remove(index), None);
        let happened = match bind.step {
            Step::AwaitIdentical(()) => StepResult::Released(bind.release.take()),
            Step::AskCoordinator => {
                bind.has_lease = true;
                StepResult::CoordinatorAnswered(CoordinatorAnswer::Go)
            }
            Step::Lock { lock, after } => {
                self.wait(after);
                bind.lock = Some(lock);
                // Report that the account's mutex was free. The bind must be handled safely whatever has happened
                // between its account read and taking the mutex.
                StepResult::LockedWithoutWaiting
            }
            Step::TakeSlot(_) => {
                bind.has_slot = true;
                let is_alone = self.slots_taken(bind.login.member) == 0;
                StepResult::Slot(if is_alone { SlotResult::Alone } else { SlotResult::AmongOthers }, LoginRate::Quiet)
            }
            Step::Read { after, is_needed: _ } => {
                self.wait(after);
                StepResult::Read(Some(self.directory.read(bind.login.member, self.now)))
            }
            Step::Send { unprotected } => {
                let (outcome, is_right) = self.directory.bind(bind.login.member, bind.login.password, self.now);
                bind.has_logged_in = is_right;
                sent = Some(Sent { login: bind.login, is_right, unprotected });
                StepResult::Answered(outcome)
            }
            Step::Imitate { .. } => StepResult::Imitated(Ok(())),
            Step::PassAnswer(_) | Step::Refuse { .. } | Step::Fail(_) => return None,
        };
        let (login, mut out) = (bind.login, Output::default());
        bind.step = bind.flow.advance(&self.present(login, bind.number), happened, &mut out);
        match bind.step {
            Step::Lock { .. } => (bind.lock, bind.has_slot) = (None, false),
            Step::TakeSlot(_) => bind.has_slot = false,
            _ => {}
        }
        self.binds.insert(index, bind);
        self.pass_on(login.member, out);
        sent
    }

    fn present(&self, login: ModelLogin, number: u32) -> ModelDriver<'_> {
        ModelDriver { site: self, login, number, password: login.password.to_be_bytes() }
    }

    fn pass_on(&mut self, member: usize, out: Output<u32>) {
        self.publish(member, &out.effects);
        for (number, release) in out.released {
            self.binds.iter_mut().find(|bind| bind.number == number).unwrap().release = Some(release);
        }
        for bind in self.binds.extract_if(.., |bind| bind.flow.has_ended()).filter(|bind| !bind.has_logged_in) {
            let reason = if let Step::Refuse { reason, .. } = bind.step { Some(reason) } else { None };
            self.refused.push(RefusedLogin { login: bind.login, reason });
        }
    }

    fn publish(&self, from: usize, effects: &[StoreEffect]) {
        for (_, other) in self.members.iter().enumerate().filter(|(number, _)| *number != from) {
            for fact in effects.iter().filter_map(|effect| self.members[from].cache.fact_of(effect, self.now)) {
                let _ = other.cache.merge(&fact, self.now);
            }
        }
    }
}
