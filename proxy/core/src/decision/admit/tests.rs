use bindproxy_codec::{build, code, frame};

use super::*;
use crate::account::decide::tests::{NOW, account};
use crate::decision::flow::{Begun, Flow};
use crate::decision::step::{Driver, Happened, Output, Request, Step};
use crate::store::record::ServerTag;
use crate::store::{FlushScope, LdapVersion, Outcome, fixture};

fn by_account() -> Protection {
    Protection { check_after: Some(Duration::from_secs(2)), ..Protection::default() }
}

/// One account at OpenLDAP, which locks at 5 failures, and whose password is "right".
struct Site {
    cache: BindCache<()>,
    accounts: Accounts,
    protection: Protection,
    state: AccountState,
    right: &'static str,
    /// What reads find in place of the account.
    found: Option<Found>,
    answers: bool,
    counts: bool,
    now: Tick,
    unprotected: Option<UnprotectedAttempt>,
    counted_account: Option<AccountId>,
}

impl Site {
    fn new(protection: Protection) -> Self {
        Self {
            cache: BindCache::new(10, fixture::policy()),
            accounts: Accounts::default(),
            protection,
            state: account(Kind::OpenLdap, 5, 0, Lock::Open),
            right: "right",
            found: None,
            answers: true,
            counts: true,
            now: Tick(1_000_000_000),
            unprotected: None,
            counted_account: None,
        }
    }

    fn soft() -> Self {
        Self::new(Protection { soft_lockout: Some(SoftLockout::default()), ..by_account() })
    }

    fn wait(&mut self, time: Duration) {
        self.now = self.now.after(time);
        self.state.read_at = self.state.read_at.after(time);
    }

    fn change(&mut self, changed: i64, failures: u32) {
        let read_at = self.state.read_at;
        self.state = AccountState { read_at, ..account(Kind::OpenLdap, changed, failures, Lock::Open) };
        self.right = "new";
    }

    fn read(&self) -> Read {
        let found = self.found.clone().unwrap_or_else(|| Found::Account(self.state.clone()));
        let lockout = self.state.policy.limits().map(Lockout::After);
        Read { found, server: ServerTag(1), kind: Some(Kind::OpenLdap), lockout }
    }

    /// Returns the steps of a bind, but for the read after a failure.
    fn bind(&mut self, name: &str, password: &str) -> String {
        self.wait(Duration::from_millis(10));
        let credential = self.cache.credential(LdapVersion::V3, name.as_bytes(), password.as_bytes());
        let (out, protection) = (&mut Output::default(), self.protection.clone());
        let begun = Flow::begin(&(&*self, name, password), &credential, Source::local(), protection, out);
        let Begun::Open(mut flow, mut step) = begun else { return "remembered".to_owned() };
        let mut steps = Vec::new();
        loop {
            let (words, happened) = match step {
                Step::Lock(AccountLock::Budget(_)) => ("budget", Some(Happened::Locked(Ok(())))),
                Step::Lock(AccountLock::Password(..)) => ("password", Some(Happened::Locked(Ok(())))),
                Step::Read { after } => {
                    self.wait(after);
                    (if after.is_zero() { "read" } else { "wait read" }, Some(Happened::Read(Some(self.read()))))
                }
                Step::Send { unprotected } => {
                    (self.unprotected, self.counted_account) = (unprotected, flow.counted_account());
                    ("send", Some(Happened::Answered(self.answer(password))))
                }
                Step::PassAnswer(_) => ("", None),
                Step::Refuse { reason: RefusalReason::StillWrong, .. } => ("wrong", None),
                Step::Refuse { .. } => ("held", None),
                Step::Fail(_) => ("busy", None),
                Step::AwaitEqual(()) | Step::AskOwner => panic!("one bind at a time, and no cluster"),
            };
            if steps.last() != Some(&"send") {
                steps.push(words);
            }
            let Some(happened) = happened else { return steps.join(" ") };
            step = flow.advance(&(&*self, name, password), happened, out);
        }
    }

    fn answer(&mut self, password: &str) -> Outcome {
        if !self.answers {
            return Outcome::Fault;
        }
        let is_right = password == self.right;
        if is_right {
            self.state.failures = Some(0);
        } else if self.counts {
            self.state.failures = self.state.failures.map(|failures| failures + 1);
            self.state.last_failure = Some(self.state.read_at);
        }
        let answer = build::bind_response(1, if is_right { code::SUCCESS } else { code::INVALID_CREDENTIALS }, "");
        let verdict = Verdict::from_response(&answer, &frame::peek(&answer, usize::MAX).unwrap().unwrap()).unwrap();
        Outcome::Verdict { verdict, upstream: "dc".into() }
    }

    fn guesses_sent(&mut self, round: u32) -> usize {
        (0..10).filter(|number| self.bind("a", &format!("guess {round} {number}")).ends_with("send")).count()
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

    fn is_owned_by_another(&self, _: &Credential) -> bool {
        false
    }
}

#[test]
fn the_last_good_password_is_sent_without_a_read() {
    let mut site = Site::soft();
    assert_eq!(site.bind("a", "right"), "read budget read send");
    assert_eq!(site.counted_account, Some(site.state.account));
    assert_eq!(site.bind("a", "right"), "send");
    assert_eq!(site.guesses_sent(0), 2);
    assert_eq!(site.bind("a", "right"), "send");
}

#[test]
fn names_with_the_same_password_take_turns() {
    let mut site = Site::soft();
    site.bind("a", "right");
    assert_eq!(site.bind("b", "right"), "read password read send");
    site.wait(Duration::from_secs(2));
    assert_eq!([site.bind("a", "right"), site.bind("a", "right")], ["password send", "send"]);
    assert_eq!(Site::new(by_account()).bind("a", "wrong"), "read password read send");
}

#[test]
fn the_former_password_waits_for_logins_that_may_be_on_their_way() {
    let mut site = Site::soft();
    site.bind("a", "right");
    site.change(6, 0);
    site.answers = false;
    assert_eq!(site.bind("b", "right"), "read budget read wait read send");
    site.answers = true;
    assert_eq!([site.bind("a", "right"), site.bind("b", "right")], ["budget read send", "budget read wrong"]);
}

#[test]
fn a_new_password_waits_for_logins_in_flight_only_close_to_a_lock() {
    for (failures, steps) in [(2, "password read send"), (3, "password read wait read send")] {
        let mut site = Site::new(by_account());
        site.bind("a", "right");
        site.change(6, failures);
        assert_eq!(site.bind("a", "new"), steps);
    }
}

#[test]
fn a_failure_holds_under_all_names_until_a_change_or_a_flush() {
    let mut site = Site::soft();
    assert_eq!([site.bind("a", "old"), site.bind("b", "old")], ["read budget read send", "read wrong"]);
    site.change(6, 0);
    assert_eq!([site.bind("c", "old"), site.bind("d", "old")], ["read budget read send", "read wrong"]);
    site.cache.flush(FlushScope::Name(b"c"), site.now);
    site.wait(Duration::from_secs(1));
    assert_eq!(site.bind("e", "old"), "read budget read send");
}

#[test]
fn a_failure_that_was_not_counted_holds_for_its_ttl() {
    let mut site = Site { counts: false, ..Site::new(by_account()) };
    assert_eq!([site.bind("a", "old"), site.bind("b", "old")], ["read password read send", "read wrong"]);
    site.wait(Duration::from_secs(1_000));
    assert_eq!(site.bind("c", "old"), "read password read send");
}

#[test]
fn a_failure_right_after_a_change_is_tried_again_unless_that_locks() {
    for (failures, steps) in [(0, "read password read send"), (3, "read wrong")] {
        let mut site = Site::new(by_account());
        site.change(NOW, failures);
        site.bind("a", "old");
        site.wait(Duration::from_secs(60));
        assert_eq!(site.bind("b", "old"), steps);
    }
}

#[test]
fn a_password_that_was_held_back_is_tried_when_it_comes_again() {
    let mut site = Site::soft();
    site.guesses_sent(0);
    assert_eq!(site.bind("a", "right"), "budget read held");
    site.wait(Duration::from_secs(1));
    assert_eq!(site.bind("a", "right"), "budget read send");
}

#[test]
fn a_password_that_was_right_is_tried_after_a_change_unless_that_locks() {
    for (failures, last) in [(3, "send"), (4, "held")] {
        let mut site = Site::soft();
        site.bind("a", "right");
        site.change(6, failures);
        assert_eq!(site.bind("b", "right"), format!("read budget read wait read {last}"));
    }
}

#[test]
fn an_unlock_ends_failures_that_the_counter_showed_late() {
    let mut site = Site { counts: false, ..Site::soft() };
    assert_eq!([site.guesses_sent(0), site.guesses_sent(1)], [2, 0]);
    site.state.failures = Some(2);
    assert_eq!(site.guesses_sent(2), 0);
    site.state.failures = Some(0);
    assert_eq!(site.guesses_sent(3), 2);
}

#[test]
fn an_account_that_is_not_read_is_not_taken_for_safe() {
    assert_eq!(Site { found: Some(Found::Late), ..Site::soft() }.bind("a", "guess"), "read busy");
    for (found, reason) in
        [(Found::Unreadable, UnprotectedAttempt::Unreadable), (Found::Nobody, UnprotectedAttempt::UnresolvedName)]
    {
        let mut site = Site { found: Some(found), ..Site::soft() };
        assert_eq!((site.guesses_sent(0), site.unprotected), (2, Some(reason)));
    }
}
