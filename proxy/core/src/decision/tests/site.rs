use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_codec::{build, code, frame};
use bindproxy_config::SoftLockout;

use crate::account::decide::tests::account;
use crate::account::{
    AccountId, AccountPolicy, AccountState, ClockSample, Kind, Lock, Lockout, LockoutPolicy, PasswordChange,
    PasswordVersion,
};
use crate::decision::account_lock::AccountLock;
use crate::decision::ask_coordinator::CoordinatorAnswer;
use crate::decision::flow::{FirstLookup, Flow, FlowNews};
use crate::decision::judge::{AccountView, Block, Forecast};
use crate::decision::login_queue::LoginRate;
use crate::decision::step::{
    BindOutcome, Driver, FlowError, Output, Protection, RefusalReason, Request, SlotResult, Slots, SprayCheck, Step,
    StepResult,
};
use crate::decision::unprotected::UnprotectedAttempt;
use crate::decision::{Accounts, Found, Read};
use crate::store::record::{Record, RecordKey, ServerTags};
use crate::store::sprays::SprayEvidence;
use crate::store::{
    BindCache, Credential, FlushScope, LdapVersion, NameKey, Outcome, Source, StoreEffect, Verdict, fixture,
};
use crate::time::Tick;

/// One member and one account, whose password is "right". Its lockouts last ten minutes, and its failures never expire.
pub(super) struct Site {
    pub(super) cache: BindCache<()>,
    pub(super) accounts: Accounts,
    pub(super) protection: Protection,
    pub(super) state: AccountState,
    pub(super) right: &'static str,
    /// If set, the result that account reads return instead of the account.
    pub(super) found: Option<Found>,
    /// False if the directory's policies have not been read, as just after a start.
    pub(super) is_surveyed: bool,
    pub(super) server: u32,
    pub(super) members: u32,
    pub(super) source: u8,
    pub(super) next_source: u8,
    pub(super) answers: bool,
    pub(super) counts: bool,
    /// The diagnostic message of the directory's rejections, and the seconds that it takes for each answer.
    pub(super) diagnostic: &'static str,
    pub(super) answer_time: f64,
    /// A password that is set between the read before the next bind and that bind.
    pub(super) set_before_answer: Option<&'static str>,
    pub(super) lock_result: Result<(), FlowError>,
    pub(super) slot_result: SlotResult,
    pub(super) rate: LoginRate,
    /// `Some` with `spraying`: whether it rejects every password.
    pub(super) refuses_sprays: Option<bool>,
    pub(super) now: Tick,
    pub(super) last: LastBind,
}

/// What the flow has reported about the last bind.
#[derive(Default)]
pub(super) struct LastBind {
    pub(super) unprotected: Option<UnprotectedAttempt>,
    pub(super) account_to_pin: Option<AccountId>,
    pub(super) login_queue_key: Option<RecordKey>,
    pub(super) slots: Option<Slots>,
    pub(super) outcome: Option<BindOutcome>,
    pub(super) refusal: Option<RefusalReason>,
    pub(super) new_block: Option<Block>,
    pub(super) news: Option<FlowNews>,
    pub(super) spray_evidence: Option<SprayEvidence>,
    pub(super) reads_after: Vec<Duration>,
    pub(super) was_remembered: bool,
    pub(super) imitated: Option<Duration>,
    /// The diagnostic message of the proxy's own rejection.
    pub(super) diagnostic: Vec<u8>,
    pub(super) clock_sample: Option<ClockSample>,
    pub(super) effects: Vec<StoreEffect>,
}

impl Site {
    /// Returns a site with account state tracking (`directory`) but without soft lockout.
    pub(super) fn reading(kind: Kind, threshold: u32) -> Self {
        let mut site = Self {
            cache: BindCache::new(100, fixture::policy()),
            accounts: Accounts::default(),
            protection: Protection { reread_after: Some(Duration::from_secs(2)), ..Protection::default() },
            state: account(kind, 5, 0, Lock::Open),
            right: "right",
            found: None,
            is_surveyed: true,
            server: 1,
            members: 1,
            source: 1,
            next_source: 100,
            answers: true,
            counts: true,
            diagnostic: "",
            answer_time: 0.0,
            set_before_answer: None,
            lock_result: Ok(()),
            slot_result: SlotResult::Alone,
            rate: LoginRate::Quiet,
            refuses_sprays: None,
            now: Tick(1_000_000_000),
            last: LastBind::default(),
        };
        site.set_policy(|policy| policy.max_failures = threshold);
        site
    }

    /// Returns a site without account state tracking, in front of OpenLDAP.
    pub(super) fn cache_alone() -> Self {
        Self { protection: Protection::default(), ..Self::reading(Kind::OpenLdap, 5) }
    }

    pub(super) fn soft(kind: Kind, threshold: u32) -> Self {
        let mut site = Self::reading(kind, threshold);
        site.protection.soft_lockout = Some(SoftLockout::default());
        site
    }

    /// Returns a site with soft lockout and a threshold of 5, after the user has logged in.
    pub(super) fn with_good_password(kind: Kind) -> Self {
        let mut site = Self::soft(kind, 5);
        assert!(site.sends(1, "right"));
        site
    }

    pub(super) fn set_policy(&mut self, edit: impl FnOnce(&mut LockoutPolicy)) {
        let mut policy = self.state.policy.limits().unwrap();
        edit(&mut policy);
        self.state.policy = AccountPolicy::Own(Lockout::After(policy));
    }

    pub(super) fn wait(&mut self, seconds: f64) {
        let time = Duration::from_millis((seconds * 1e3).round() as u64);
        self.now = self.now.after(time);
        self.state.read_at = self.state.read_at.after(time);
    }

    /// Sets a password at the directory.
    pub(super) fn change_just_now(&mut self, password: &'static str) {
        self.wait(0.01);
        let version = PasswordVersion::from_bits(self.state.password_version.bits() + 1).unwrap();
        (self.right, self.state.password_version) = (password, version);
        self.state.changed = match self.state.changed {
            PasswordChange::Entry(_) => PasswordChange::Entry(self.state.read_at),
            _ => PasswordChange::Password(self.state.read_at),
        };
        self.state.last_write = self.state.last_write.and(Some(self.state.read_at));
        if !self.state.directory.keeps_failures_after_change() {
            self.unlock();
        }
    }

    pub(super) fn change(&mut self, password: &'static str) {
        self.change_just_now(password);
        self.wait(3.0);
    }

    pub(super) fn unlock(&mut self) {
        (self.state.failures, self.state.last_failure) = (self.state.failures.map(|_| 0), None);
    }

    pub(super) fn fail_elsewhere(&mut self, times: u32) {
        self.wait(0.01);
        self.state.failures = self.state.failures.map(|failures| failures + times);
        self.state.last_failure = Some(self.state.read_at);
    }

    pub(super) fn flush(&mut self) {
        self.wait(0.01);
        let _ = self.cache.flush(FlushScope::Name(b"a"), self.now);
    }

    pub(super) fn record(&self) -> Arc<Record> {
        self.cache.record(RecordKey::Account(self.state.account))
    }

    pub(super) fn forecast(&self) -> Forecast {
        self.forecast_after_login(None)
    }

    pub(super) fn forecast_after_login(&self, last_login: Option<Duration>) -> Forecast {
        self.view(last_login, |view| view.forecast())
    }

    pub(super) fn view<T>(&self, last_login: Option<Duration>, ask: impl FnOnce(&AccountView<'_>) -> T) -> T {
        let reserve = self.protection.soft_lockout.as_ref().map(|it| it.reserve);
        let purged_at = self.cache.record_purged_at(RecordKey::Account(self.state.account), &self.record());
        ask(&AccountView {
            read: &self.read(),
            record: &self.record(),
            reserve,
            extra_guesses: self.protection.guess_limit(),
            purged_at,
            flushed_all_at: self.cache.shards().flushed_all().tick(),
            last_login,
            ttl: self.cache.ttl(),
            now: self.now,
        })
    }

    pub(super) fn read(&self) -> Read {
        let found = self.found.clone().unwrap_or_else(|| Found::Account(self.state.clone()));
        let lockout = if self.is_surveyed { self.state.policy.limits().map(Lockout::After) } else { None };
        let server = ServerTags::of_read(&format!("dc{}", self.server), Some(&self.state));
        Read { found, server, kind: Some(self.state.directory), lockout }
    }

    /// Returns the steps of a bind, except for the reads after a failure. An optional read is listed as a "glance".
    pub(super) fn bind(&mut self, name: &str, password: &str) -> String {
        self.wait(0.01);
        self.last = LastBind::default();
        let credential = self.cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes());
        let (out, source) = (&mut Output::default(), Source::from(IpAddr::from([10, 0, 0, self.source])));
        let begun = Flow::begin(&(&*self, name, password), &credential, source, self.protection.clone(), out);
        let (mut flow, mut step) = match begun {
            FirstLookup::Remembered(_) => return "remembered".to_owned(),
            FirstLookup::Blocked(_) => return "stopped".to_owned(),
            FirstLookup::Open(flow, step) => (flow, step),
        };
        let mut steps = Vec::<String>::new();
        loop {
            let is_sent = steps.last().is_some_and(|last| last == "send");
            let (words, happened) = self.perform(step, &flow, password, is_sent);
            steps.extend((!is_sent).then_some(words));
            assert_eq!(flow.has_ended(), happened.is_none(), "{steps:?}");
            self.last.effects.append(&mut out.effects);
            self.last.news = flow.news().cloned();
            let Some(happened) = happened else { return steps.join(" ") };
            assert!(steps.len() < 20 && self.last.reads_after.len() < 20, "{steps:?}");
            step = flow.advance(&(&*self, name, password), happened, out);
        }
    }

    fn perform(&mut self, step: Step<()>, flow: &Flow, password: &str, is_sent: bool) -> (String, Option<StepResult>) {
        let (words, happened) = match step {
            Step::AskCoordinator => ("owner", Some(StepResult::CoordinatorAnswered(CoordinatorAnswer::Go))),
            Step::Lock { lock, after } => {
                self.wait(after.as_secs_f64());
                let pause = if after.is_zero() { "" } else { "wait " };
                let lock = if matches!(lock, AccountLock::Budget(_)) { "budget" } else { "password" };
                return (format!("{pause}{lock}"), Some(StepResult::Locked(self.lock_result)));
            }
            Step::TakeSlot(slots) => {
                self.last.slots = Some(slots);
                return (format!("slot/{}", slots.count), Some(StepResult::Slot(self.slot_result, self.rate)));
            }
            Step::Read { after, is_needed } => {
                self.wait(after.as_secs_f64());
                self.last.reads_after.extend(is_sent.then_some(after));
                let is_glance = !is_needed && self.protection.soft_lockout.is_some();
                let words = if is_glance { "glance" } else { "read" };
                (words, Some(StepResult::Read(Some(self.read()))))
            }
            Step::Send { unprotected } => {
                (self.last.unprotected, self.last.account_to_pin) = (unprotected, flow.account_to_pin());
                self.last.was_remembered = flow.was_remembered();
                if let Some(new) = self.set_before_answer.take() {
                    self.change_just_now(new);
                }
                ("send", Some(StepResult::Answered(self.answer(password))))
            }
            Step::Imitate { duration } => {
                self.last.imitated = Some(duration);
                let result = if self.answers { Ok(()) } else { Err(FlowError::NoDirectory) };
                ("imitate", Some(StepResult::Imitated(result)))
            }
            Step::PassAnswer(outcome) => {
                (self.last.clock_sample, self.last.login_queue_key) = (outcome.clock_sample, flow.login_queue_key());
                (self.last.outcome, self.last.spray_evidence) = (Some(outcome), flow.spray_evidence());
                ("", None)
            }
            Step::Refuse { reason, verdict } => {
                self.last.diagnostic = verdict.diagnostic().to_vec();
                (self.last.refusal, self.last.spray_evidence) = (Some(reason), flow.spray_evidence());
                self.last.new_block = if let Some(FlowNews::Block(it)) = flow.news() { Some(it.clone()) } else { None };
                let words = match reason {
                    RefusalReason::StillWrong | RefusalReason::Coalesced => "wrong",
                    RefusalReason::Throttled { .. } | RefusalReason::NoAccount => "held",
                    RefusalReason::Sprayed => "sprayed",
                    RefusalReason::Blocked => "stopped",
                };
                (words, None)
            }
            Step::Fail(_) => ("busy", None),
            Step::AwaitIdentical(()) => panic!("one bind at a time"),
        };
        (words.to_owned(), happened)
    }

    pub(super) fn answer(&mut self, password: &str) -> Outcome {
        if !self.answers {
            return Outcome::Fault;
        }
        self.wait(self.answer_time);
        let is_right = password == self.right;
        if is_right {
            self.unlock();
        } else if self.counts && !self.state.lock.is_in_force() {
            self.fail_elsewhere(1);
            if self.state.failures.zip(self.state.policy.limits()).is_some_and(|(count, it)| count >= it.max_failures) {
                self.state.lock = Lock::Permanent;
            }
        }
        let (code, diagnostic) =
            if is_right { (code::SUCCESS, "") } else { (code::INVALID_CREDENTIALS, self.diagnostic) };
        let answer = build::bind_response(1, code, diagnostic);
        let verdict = Verdict::from_response(&answer, &frame::peek(&answer, usize::MAX).unwrap().unwrap()).unwrap();
        Outcome::Verdict { verdict, upstream: "dc".into() }
    }

    /// Presents a password under the name "a". Returns true if it reaches the directory.
    pub(super) fn sends(&mut self, source: u8, password: &str) -> bool {
        self.source = source;
        self.bind("a", password).ends_with("send")
    }

    /// Sets `extraGuesses`.
    pub(super) fn allow(&mut self, extra_guesses: i32) {
        self.protection.soft_lockout.as_mut().unwrap().extra_guesses = extra_guesses;
    }

    /// Sends a password that has not been tried before.
    pub(super) fn guess(&mut self, source: u8) -> String {
        self.source = source;
        self.bind("a", &format!("guess {}", self.now.0))
    }

    /// Returns how many guesses a source gets before it is blocked, up to 200.
    pub(super) fn guesses_until_blocked(&mut self, source: u8) -> usize {
        (0..200).take_while(|_| !self.guess(source).ends_with("stopped")).count()
    }

    /// Returns how many of ten guesses from one source are sent.
    pub(super) fn guesses(&mut self, source: u8) -> usize {
        let round = self.now.0;
        (0..10).filter(|number| self.sends(source, &format!("guess {round} {number}"))).count()
    }

    /// Returns how many of ten guesses are sent, each from a source of its own.
    pub(super) fn scattered_guesses(&mut self) -> usize {
        let (round, first) = (self.now.0, self.next_source);
        self.next_source += 10;
        (first..first + 10).filter(|source| self.sends(*source, &format!("guess {round} {source}"))).count()
    }
}

impl SprayCheck for bool {
    fn may_refuse(&self) -> bool {
        *self
    }

    fn refuses(&self, _: NameKey, _: Option<AccountId>) -> bool {
        *self
    }
}

/// The site, with the name and the password of a bind.
impl Driver for (&Site, &str, &str) {
    type Waiter = ();
    type Ticket = ();

    fn cache(&self) -> &BindCache<()> {
        &self.0.cache
    }

    fn accounts(&self) -> &Accounts {
        &self.0.accounts
    }

    fn request(&self) -> Request<'_> {
        Request::without_controls(self.1.as_bytes(), self.2.as_bytes())
    }

    fn now(&self) -> Tick {
        self.0.now
    }

    fn new_waiter(&self) -> ((), ()) {
        ((), ())
    }

    fn is_owned_by_peer(&self, _: &Credential) -> bool {
        self.1 == "foreign"
    }

    fn members(&self) -> u32 {
        self.0.members
    }

    fn sprays(&self) -> Option<&dyn SprayCheck> {
        self.0.refuses_sprays.as_ref().map(|refuses| refuses as &dyn SprayCheck)
    }
}
