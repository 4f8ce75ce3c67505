//! One account at a directory that counts failed binds and locks.

use std::time::Duration;

use bindproxy_codec::{build, code, frame};

use crate::account::{
    AccountId, AccountPolicy, AccountState, AccountStatus, DirectoryTime, Kind, Lock, Lockout, LockoutPolicy,
    PasswordChange, PasswordVersion,
};
use crate::decision::{Found, Read};
use crate::store::record::ServerTag;
use crate::store::{Outcome, Verdict};
use crate::time::Tick;

/// The time without a failure after which the counter starts over.
pub(super) const WINDOW: Duration = Duration::from_secs(1_200);

/// 0 is right at first, and each change takes the next one. Guesses are far above.
pub(super) type Password = u32;

#[derive(Clone, Debug)]
pub(super) struct Directory {
    kind: Kind,
    pub(super) threshold: u32,
    pub(super) right: Password,
    changes: u64,
    pub(super) changed: Tick,
    failures: u32,
    pub(super) last_failure: Option<Tick>,
    /// 389 DS and FreeIPA count after the answer, so the next read still lacks the failure.
    pub(super) is_counting: bool,
    pub(super) is_locked: bool,
}

impl Directory {
    pub(super) fn new(kind: Kind, threshold: u32) -> Self {
        let (changed, last_failure) = (Tick(0), None);
        Self { kind, threshold, right: 0, changes: 0, changed, failures: 0, last_failure, is_counting: false, is_locked: false }
    }

    pub(super) fn failures(&self, now: Tick) -> u32 {
        if self.last_failure.is_some_and(|last| now.since(last) <= WINDOW) { self.failures } else { 0 }
    }

    pub(super) fn change(&mut self, password: Password, now: Tick) {
        (self.right, self.changes, self.changed) = (password, self.changes + 1, now);
        if !self.kind.keeps_failures_after_change() {
            (self.failures, self.last_failure, self.is_counting) = (0, None, false);
        }
    }

    /// Returns the answer, and whether it lets the client in.
    pub(super) fn bind(&mut self, password: Password, now: Tick) -> (Outcome, bool) {
        let is_right = password == self.right && !self.is_locked;
        if is_right {
            (self.failures, self.last_failure, self.is_counting) = (0, None, false);
        } else if !self.is_locked {
            (self.failures, self.last_failure) = (self.failures(now) + 1, Some(now));
            self.is_counting = matches!(self.kind, Kind::DirectoryServer389 | Kind::FreeIpa);
            self.is_locked = self.failures >= self.threshold;
        }
        let verdict = if self.kind == Kind::ActiveDirectory && !is_right {
            Verdict::of_active_directory()
        } else {
            let answer = build::bind_response(1, if is_right { code::SUCCESS } else { code::INVALID_CREDENTIALS }, "");
            Verdict::from_response(&answer, &frame::peek(&answer, usize::MAX).unwrap().unwrap()).unwrap()
        };
        (Outcome::Verdict { verdict, upstream: "dc".into() }, is_right)
    }

    pub(super) fn read(&mut self, now: Tick) -> Read {
        let time = |at: Tick| DirectoryTime::of_unix(Duration::from_millis(at.0));
        let lockout = Lockout::After(LockoutPolicy { max_failures: self.threshold, window: Some(WINDOW), lockout: None });
        let is_late = std::mem::take(&mut self.is_counting);
        let state = AccountState {
            account: AccountId([1; 16]),
            dn: "uid=alice".into(),
            password_version: PasswordVersion::from_bits(self.changes + 2).unwrap(),
            changed: PasswordChange::Password(time(self.changed)),
            failures: Some(self.failures(now).saturating_sub(is_late.into())),
            last_failure: self.last_failure.filter(|_| !is_late).map(time),
            failures_began: None,
            lock: if self.is_locked { Lock::ForGood } else { Lock::Open },
            status: AccountStatus::Usable,
            policy: AccountPolicy::Own(lockout),
            directory: self.kind,
            read_at: time(now),
        };
        Read { found: Found::Account(state), server: ServerTag(1), kind: Some(self.kind), lockout: Some(lockout) }
    }
}
