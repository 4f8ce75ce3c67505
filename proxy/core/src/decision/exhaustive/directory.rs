//! A model of one account in a directory that counts failed binds and locks the account.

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

pub(super) const ACCOUNT: AccountId = AccountId([1; 16]);
/// The time without a failure after which the failure count is reset.
pub(super) const WINDOW: Duration = Duration::from_secs(1_200);

/// Password 0 is correct at first, and each change uses the next number. Guesses use much higher numbers.
pub(super) type Password = u32;

/// The reason why a read shows less than the directory's real state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Distortion {
    None,
    /// One server address leads each member to a different domain controller, which shows only the failures that it has
    /// seen itself.
    ControllerForEachMember,
    /// The directory's clock is behind by more than the observation window, and no member has measured the offset.
    ClockBehind,
    /// A change of the password looks like any other write to the entry, as at 389 DS by default.
    OnlyModifyTimestamp,
    /// The first read after a password change shows the write, but still the time of the previous change, as in 389 DS.
    LateDate,
}

#[derive(Clone, Debug)]
pub(super) struct ModelDirectory {
    pub(super) kind: Kind,
    pub(super) distortion: Distortion,
    /// The failure count of each member's own domain controller, for [`Distortion::ControllerForEachMember`].
    pub(super) local_failures: [u32; 3],
    former: Option<Password>,
    pub(super) threshold: u32,
    pub(super) right: Password,
    pub(super) version: u64,
    pub(super) changed: Tick,
    /// The earlier password version and change time that the next read still shows, for [`Distortion::LateDate`].
    pub(super) undated: Option<(u64, Tick)>,
    failures: u32,
    first_failure: Option<Tick>,
    pub(super) last_failure: Option<Tick>,
    /// 389 DS and FreeIPA count a failure after they have answered the bind, so the next read still lacks the failure.
    pub(super) is_counting: bool,
    pub(super) is_locked: bool,
}

impl ModelDirectory {
    pub(super) fn new(kind: Kind, threshold: u32, distortion: Distortion) -> Self {
        Self {
            kind,
            distortion,
            local_failures: [0; 3],
            former: None,
            threshold,
            right: 0,
            version: 0,
            changed: Tick(0),
            undated: None,
            failures: 0,
            first_failure: None,
            last_failure: None,
            is_counting: false,
            is_locked: false,
        }
    }

    pub(super) fn failures(&self, now: Tick) -> u32 {
        if self.last_failure.is_some_and(|last| now.since(last) <= WINDOW) { self.failures } else { 0 }
    }

    pub(super) fn change(&mut self, password: Password, now: Tick) {
        self.former = Some(self.right).filter(|former| self.kind.spares_former_password() && *former != password);
        self.undated = (self.distortion == Distortion::LateDate).then_some((self.version, self.changed));
        let is_same_second = self.kind.dates_changes_by_the_second() && self.changed.0 / 1_000 == now.0 / 1_000;
        (self.right, self.version, self.changed) = (password, self.version + u64::from(!is_same_second), now);
        if !self.kind.keeps_failures_after_change() {
            (self.failures, self.last_failure, self.is_counting) = (0, None, false);
        }
    }

    /// Resets the failure count, as a login that bypasses the proxies also does.
    pub(super) fn reset_count(&mut self) {
        (self.failures, self.local_failures, self.last_failure, self.is_counting) = (0, [0; 3], None, false);
    }

    /// Counts a failure that bypasses the proxies, such as a mapped drive's, dated early enough for every read to show
    /// it.
    pub(super) fn fail_elsewhere(&mut self, now: Tick) {
        self.bind(0, Password::MAX, now);
        self.is_counting = false;
    }

    /// Returns the directory's response, and whether the bind succeeded.
    pub(super) fn bind(&mut self, member: usize, password: Password, now: Tick) -> (Outcome, bool) {
        let is_right = password == self.right && !self.is_locked;
        let shows_lock = self.is_locked && !self.kind.hides_locks();
        if is_right {
            self.local_failures[member] = 0;
            (self.failures, self.last_failure, self.is_counting) = (0, None, false);
        } else if !self.is_locked && self.former != Some(password) {
            self.local_failures[member] += u32::from(self.distortion == Distortion::ControllerForEachMember);
            self.first_failure = self.first_failure.filter(|_| self.failures(now) > 0).or(Some(now));
            (self.failures, self.last_failure) = (self.failures(now) + 1, Some(now));
            self.is_counting = self.kind.counts_after_answering();
            self.is_locked = self.failures >= self.threshold;
        }
        let verdict = |code, text| {
            let answer = build::bind_response(1, code, text);
            Verdict::from_response(&answer, &frame::peek(&answer, usize::MAX).unwrap().unwrap()).unwrap()
        };
        let verdict = match self.kind {
            _ if is_right => verdict(code::SUCCESS, ""),
            Kind::ActiveDirectory if shows_lock => verdict(code::INVALID_CREDENTIALS, "error, data 775, v1db1"),
            Kind::ActiveDirectory => Verdict::of_active_directory(),
            _ if shows_lock => verdict(code::UNWILLING_TO_PERFORM, "Too many failed logins."),
            Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa | Kind::OpenDj => {
                verdict(code::INVALID_CREDENTIALS, "")
            }
        };
        (Outcome::Verdict { verdict, upstream: "dc".into() }, is_right)
    }

    pub(super) fn read(&mut self, member: usize, now: Tick) -> Read {
        let own_time = |at: Tick| DirectoryTime::of_unix(Duration::from_millis(at.0));
        let (failures, server, behind) = match self.distortion {
            Distortion::None | Distortion::OnlyModifyTimestamp | Distortion::LateDate => {
                (self.failures(now), 1, Duration::ZERO)
            }
            Distortion::ControllerForEachMember => (self.local_failures[member], member as u32 + 1, Duration::ZERO),
            Distortion::ClockBehind => (0, 1, WINDOW * 2),
        };
        let time = |at| own_time(at).before(behind);
        let lockout =
            Lockout::After(LockoutPolicy { max_failures: self.threshold, window: Some(WINDOW), lockout: None });
        let is_late = std::mem::take(&mut self.is_counting);
        let undated = self.undated.take().filter(|_| now.since(self.changed) < Duration::from_secs(1));
        let (version, changed) = undated.unwrap_or((self.version, self.changed));
        let failures_began = match self.kind {
            Kind::DirectoryServer389 => self.first_failure,
            Kind::OpenLdap | Kind::OpenDj if failures > 0 => self.first_failure,
            Kind::OpenLdap | Kind::ActiveDirectory | Kind::FreeIpa | Kind::OpenDj => None,
        };
        let state = AccountState {
            account: ACCOUNT,
            dn: "uid=alice".into(),
            password_version: PasswordVersion::from_bits(version + 2).unwrap(),
            changed: match self.distortion {
                Distortion::OnlyModifyTimestamp => PasswordChange::Entry(time(changed)),
                _ => PasswordChange::Password(time(changed)),
            },
            last_write: match self.kind {
                Kind::DirectoryServer389 => Some(time(self.changed)),
                Kind::OpenLdap | Kind::FreeIpa | Kind::ActiveDirectory | Kind::OpenDj => None,
            },
            failures: Some(failures.saturating_sub(is_late.into())),
            last_failure: self.last_failure.filter(|_| !is_late).map(time),
            doubtful_failures: 0,
            failures_began: failures_began.map(time),
            lock: if self.is_locked { Lock::Permanent } else { Lock::Open },
            status: AccountStatus::Usable,
            policy: AccountPolicy::Own(lockout),
            gap: None,
            stored_lock_time: None,
            early_lockout: None,
            directory: self.kind,
            server: None,
            passes_through: false,
            lock_end: crate::account::LockEnd::Known,
            is_edited_since_failure: false,
            expired_password: None,
            read_at: own_time(now),
        };
        Read {
            found: Found::Account(state),
            server: ServerTag(server).into(),
            kind: Some(self.kind),
            lockout: Some(lockout),
        }
    }
}
