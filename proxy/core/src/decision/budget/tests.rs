use super::*;
use crate::account::decide::tests::{NOW, account};
use crate::store::record::{EventKind, PresentedPassword, RecordKey, Validity};
use crate::store::{BindCache, PasswordTag, fixture};

const HERE: ServerTag = ServerTag(1);
const GUESSER: u32 = 1;
const OWNER: u32 = 2;

/// One account, whose directory counts each wrong password that the budget allows.
struct Site {
    cache: BindCache<()>,
    policy: LockoutPolicy,
    state: AccountState,
    /// The server whose counter is seen to include a failure.
    shown_by: Option<ServerTag>,
    now: Tick,
}

impl Site {
    fn new(kind: Kind, max_failures: u32) -> Self {
        Self {
            cache: BindCache::new(10, fixture::policy()),
            policy: LockoutPolicy { max_failures, window: None, lockout: Some(Duration::from_secs(600)) },
            state: account(kind, 5, 0, Lock::Open),
            shown_by: Some(HERE),
            now: Tick(1_000_000_000),
        }
    }

    fn note(&self, kind: EventKind) {
        self.cache.add_event(RecordKey::Account(self.state.account), kind, self.now);
    }

    fn wait(&mut self, seconds: u64) {
        self.now = self.now.after(Duration::from_secs(seconds));
        self.state.read_at = self.state.read_at.after(Duration::from_secs(seconds));
    }

    /// Presents a wrong password. Returns true if it is tried.
    fn tries(&mut self, source: u32, password: u64) -> bool {
        self.now.0 += 10;
        let (record, version) =
            (self.cache.record(RecordKey::Account(self.state.account)), Some(self.state.password_version));
        let Self { policy, now, shown_by, .. } = *self;
        let (state, failures_forgotten_at) = (Some(&self.state), record.failures_forgotten_at());
        let budget = Budget { policy, reserve: 2, record: &record, state, server: HERE, failures_forgotten_at, now };
        let (password, source) = (PasswordTags { current: PasswordTag(password), previous: None }, SourceTag(source));
        let is_stale = record.is_stale(password, version);
        let (allows, spent) =
            (budget.allows(&Candidate { password, source, was_right: false, is_stale }), budget.spent() + 1);
        let presented = PresentedPassword { password: password.current, source, version, is_stale };
        if !allows {
            self.note(EventKind::HeldBack(presented));
            return false;
        }
        self.note(EventKind::Failed(FailedAttempt {
            presented,
            validity: Validity::UntilChange,
            until: now,
            level: 1,
            spent,
            shown_by,
        }));
        if shown_by == Some(HERE) {
            self.state.failures = self.state.failures.map(|failures| failures + 1);
            self.state.last_failure = Some(self.state.read_at);
        }
        true
    }

    fn guesses(&mut self, first: u64) -> usize {
        (first..first + 50).filter(|password| self.tries(GUESSER, *password)).count()
    }
}

#[test]
fn a_guesser_leaves_the_last_attempt_at_every_threshold() {
    let tried = [2, 3, 4, 5, 10].map(|threshold| Site::new(Kind::OpenLdap, threshold).guesses(100));
    assert_eq!(tried, [1, 1, 1, 2, 7]);
}

#[test]
fn the_last_attempt_goes_to_another_source_or_to_a_password_that_comes_again() {
    let mut site = Site::new(Kind::OpenLdap, 5);
    site.guesses(100);
    assert!(site.tries(OWNER, 1) && !site.tries(OWNER + 1, 2), "once");

    for threshold in [3, 5] {
        let mut site = Site::new(Kind::OpenLdap, threshold);
        site.guesses(100);
        assert!(!site.tries(GUESSER, 1) && !site.tries(GUESSER, 1), "without a pause");
        site.wait(2);
        assert_eq!((site.guesses(200), site.tries(GUESSER, 1)), (0, true));
    }
}

#[test]
fn a_flush_gives_the_owner_one_attempt_that_cannot_lock() {
    let mut site = Site::new(Kind::OpenLdap, 5);
    site.guesses(100);
    assert!(site.tries(OWNER, 1));
    site.note(EventKind::FailuresForgotten);
    assert_eq!((site.guesses(200), site.tries(OWNER + 1, 2), site.tries(OWNER + 2, 3)), (0, true, false));
    site.note(EventKind::FailuresForgotten);
    assert_eq!((site.state.failures, site.tries(OWNER + 3, 4)), (Some(4), false));
}

#[test]
fn holding_back_ends_when_a_lock_would_have_ended() {
    let mut site = Site::new(Kind::OpenLdap, 5);
    site.guesses(100);
    assert!(site.tries(OWNER, 1));
    site.wait(580);
    assert!(!site.tries(GUESSER, 2));
    site.wait(21);
    assert_eq!((site.tries(GUESSER, 3), site.tries(GUESSER, 4)), (true, false));
    site.wait(6_000);
    assert!(!site.tries(OWNER + 1, 5), "its failure would lock the account");
}

#[test]
fn failures_count_that_the_server_does_not_show() {
    let hidden = AccountState { failures: None, ..account(Kind::OpenLdap, 5, 0, Lock::Open) };
    for mut site in [
        Site { shown_by: None, ..Site::new(Kind::OpenLdap, 5) },
        Site { shown_by: None, ..Site::new(Kind::FreeIpa, 5) },
        Site { shown_by: Some(ServerTag(2)), ..Site::new(Kind::ActiveDirectory, 5) },
        Site { shown_by: None, state: hidden, ..Site::new(Kind::OpenLdap, 5) },
    ] {
        assert_eq!((0..50).filter(|source| site.tries(*source, (*source).into())).count(), 3, "{:?}", site.state);
    }
}

#[test]
fn without_a_counter_only_a_flush_after_the_last_failure_may_risk_a_lock() {
    let state = AccountState { failures: None, ..account(Kind::OpenLdap, 5, 0, Lock::Open) };
    let mut site = Site { shown_by: None, state, ..Site::new(Kind::OpenLdap, 2) };
    site.note(EventKind::Succeeded {
        password: PasswordTag(1),
        version: Some(account(Kind::OpenLdap, 4, 0, Lock::Open).password_version),
    });
    site.note(EventKind::FailuresForgotten);
    assert_eq!((site.tries(OWNER, 1), site.tries(GUESSER, 2)), (true, false), "the former password, and a guess");
    site.wait(20);
    site.note(EventKind::FailuresForgotten);
    assert!(site.tries(OWNER, 3));
}

#[test]
fn an_unlock_at_the_directory_gives_the_budget_back() {
    let mut site = Site::new(Kind::OpenLdap, 5);
    site.guesses(100);
    site.state.failures = Some(0);
    assert!(site.tries(GUESSER, 100 + 49), "although it was held back a moment ago");
}

#[test]
fn devices_leave_an_attempt_to_a_new_password() {
    for (kind, threshold) in [(Kind::OpenLdap, 3), (Kind::OpenLdap, 5), (Kind::ActiveDirectory, 5)] {
        let mut site = Site::new(kind, threshold);
        let devices = |site: &mut Site| {
            site.wait(2);
            (0..6).filter(|device| site.tries(OWNER, *device)).count()
        };
        devices(&mut site);
        let failures = if kind == Kind::ActiveDirectory { 3 } else { 0 };
        site.state =
            AccountState { last_failure: site.state.last_failure, ..account(kind, NOW + 3, failures, Lock::Open) };
        site.wait(20);
        devices(&mut site);
        assert!(site.tries(OWNER, 99), "{kind:?} at {threshold}");
    }
}
