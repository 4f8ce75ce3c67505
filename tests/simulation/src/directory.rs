//! A model of a directory's password check and lockout, based on the observed behaviour of real servers.

use std::time::Duration;

use bindproxy::codec::search::Entry;
use bindproxy::codec::{build, edit, frame};
use bindproxy_core::account::policy_discovery::{self, PolicyDiscoveryQuery};
use bindproxy_core::account::{self, AccountState, DirectoryTime, Lockout, LockoutPolicy};
use bindproxy_core::store::Verdict;
use bindproxy_core::time::Tick;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// OpenLDAP with ppolicy. Failures older than the observation window do not count; without a window, all of them
    /// do. A locked account gets result code 49 without details, whether the password is right or wrong.
    OpenLdap { window: Option<Duration> },
    /// Active Directory: the failure count starts over when the last failure is older than the observation window;
    /// answers distinguish an incorrect password (52e) from a locked account (775).
    ActiveDirectory { window: Duration },
    /// 389 DS: the failure count starts over one observation window after the first failure, in whole seconds. A locked
    /// account gets result code 19.
    DirectoryServer389 { window: Duration },
}

/// The directory's lockout settings.
#[derive(Clone, Copy, Debug)]
pub(super) struct Settings {
    pub(super) kind: Kind,
    pub(super) threshold: usize,
    /// How long a lockout lasts. `None`: until an administrator unlocks the account.
    pub(super) lock: Option<Duration>,
}

/// The result of a bind inside the directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Check {
    Right,
    Wrong,
    Locked,
    /// The directory did not check the password, and returns this result code.
    Unchecked(u32),
}

#[derive(Clone, Debug)]
pub(super) struct Account {
    pub(super) password: u32,
    /// When the password was set. A replica learns it later, but with the same time.
    changed: Option<Tick>,
    /// When another attribute of the entry was last modified.
    edited: Option<Tick>,
    failures: Vec<Tick>,
    locked_at: Option<Tick>,
}

pub(super) struct Directory {
    settings: Settings,
    pub(super) accounts: Vec<Account>,
    pub(super) locks: u64,
}

const WRONG: &str = "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 52e, v1db1";
const LOCKED: &str = "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 775, v1db1";

impl Directory {
    pub(super) fn new(settings: Settings, accounts: usize) -> Self {
        let account = Account { password: 0, changed: None, edited: None, failures: Vec::new(), locked_at: None };
        Self { settings, accounts: vec![account; accounts], locks: 0 }
    }

    /// Checks a password and counts the failure.
    pub(super) fn bind(&mut self, name: usize, password: u32, now: Tick) -> Check {
        let Settings { kind, threshold, .. } = self.settings;
        if self.is_locked(name, now) {
            return Check::Locked;
        }
        let account = &mut self.accounts[name];
        // In 389 DS and Samba, the failure count outlasts the lockout, so one more failure locks the account again.
        if account.locked_at.take().is_some() && matches!(kind, Kind::OpenLdap { .. }) {
            account.failures.clear();
        }
        if account.password == password {
            account.failures.clear();
            return Check::Right;
        }
        match kind {
            Kind::OpenLdap { window: None } => {}
            Kind::OpenLdap { window: Some(window) } => {
                account.failures.retain(|&failure| now.since(failure) <= window);
            }
            Kind::DirectoryServer389 { window } => {
                if account.failures.first().is_some_and(|first| now.0 / 1000 >= first.after(window).0 / 1000) {
                    account.failures.clear();
                }
            }
            Kind::ActiveDirectory { window } => {
                if account.failures.last().is_some_and(|&last| now.since(last) > window) {
                    account.failures.clear();
                }
            }
        }
        account.failures.push(now);
        if account.failures.len() >= threshold {
            account.locked_at = Some(now);
            self.locks += 1;
        }
        Check::Wrong
    }

    pub(super) fn is_locked(&self, name: usize, now: Tick) -> bool {
        let lasts = |since: Tick| self.settings.lock.is_none_or(|lock| now < since.after(lock));
        self.accounts[name].locked_at.is_some_and(lasts)
    }

    /// Returns the result that a bind with the right password would have, without changing the account.
    pub(super) fn try_right_password(&self, name: usize, now: Tick) -> Check {
        let account = self.accounts[name].clone();
        let password = account.password;
        Self { settings: self.settings, accounts: vec![account], locks: 0 }.bind(0, password, now)
    }

    /// Returns whether the entry can show a password change. In OpenLDAP, an entry whose password was never changed
    /// looks like one whose password is kept elsewhere: neither has `pwdChangedTime`.
    pub(super) fn shows_changes(&self, name: usize) -> bool {
        self.accounts[name].changed.is_some() || !matches!(self.settings.kind, Kind::OpenLdap { .. })
    }

    /// Returns true if the account still has a failure with this timestamp.
    pub(super) fn has_failure(&self, name: usize, at: Tick) -> bool {
        self.accounts[name].failures.contains(&at)
    }

    /// Returns the result code and the diagnostic message that the client gets.
    pub(super) fn words(&self, check: Check) -> (u32, &'static str) {
        match (check, self.settings.kind) {
            (Check::Right, _) => (0, ""),
            (Check::Unchecked(code), _) => (code, ""),
            (Check::Wrong, Kind::ActiveDirectory { .. }) => (49, WRONG),
            (Check::Wrong | Check::Locked, Kind::OpenLdap { .. }) | (Check::Wrong, Kind::DirectoryServer389 { .. }) => {
                (49, "")
            }
            (Check::Locked, Kind::ActiveDirectory { .. }) => (49, LOCKED),
            (Check::Locked, Kind::DirectoryServer389 { .. }) => (19, "Exceed password retry limit. Please try later."),
        }
    }

    /// Sets a password, which was changed at `changed`. This ends a lockout. Active Directory keeps the failure count.
    pub(super) fn change(&mut self, name: usize, password: u32, changed: Tick) {
        let keeps = matches!(self.settings.kind, Kind::ActiveDirectory { .. });
        let account = &mut self.accounts[name];
        let failures =
            if keeps && account.locked_at.is_none() { std::mem::take(&mut account.failures) } else { vec![] };
        *account = Account { password, changed: Some(changed), edited: None, failures, locked_at: None };
    }

    /// Modifies an attribute that has nothing to do with the password.
    pub(super) fn edit(&mut self, name: usize, now: Tick) {
        self.accounts[name].edited = Some(now);
    }

    /// Returns true if the entry shows a modification since `time`.
    pub(super) fn shows_edit_since(&self, name: usize, time: Tick) -> bool {
        matches!(self.settings.kind, Kind::OpenLdap { .. }) && self.accounts[name].edited >= Some(time)
    }

    pub(super) fn unlock(&mut self, name: usize) {
        let account = &mut self.accounts[name];
        account.failures.clear();
        account.locked_at = None;
    }

    /// Returns the state of an account as the proxy reads it.
    pub(super) fn read(&self, name: usize, now: Tick) -> AccountState {
        let entry = Entry { dn: String::new(), attributes: self.attributes(name, now) };
        let state = account::read::state(&entry, &self.description(), DirectoryTime(unix_milliseconds(now) * 1000));
        state.unwrap_or_else(|error| panic!("{entry:?}: {error}"))
    }

    /// Returns what the proxy finds out about a directory before it reads accounts.
    pub(super) fn description(&self) -> account::Directory {
        let Settings { kind, threshold, lock } = self.settings;
        let (kind, window) = match kind {
            Kind::OpenLdap { window } => (account::Kind::OpenLdap, window),
            Kind::ActiveDirectory { window } => (account::Kind::ActiveDirectory, Some(window)),
            Kind::DirectoryServer389 { window } => (account::Kind::DirectoryServer389, Some(window)),
        };
        let policy = LockoutPolicy { max_failures: threshold as u32, window, lockout: lock };
        let mut directory = account::Directory::new(kind, Some(Lockout::After(policy)));
        let without_expiry = Entry { dn: "cn=default".to_owned(), attributes: Vec::new() };
        policy_discovery::learn(&mut directory, PolicyDiscoveryQuery::Expiry, &[without_expiry], DirectoryTime(0));
        directory
    }

    fn attributes(&self, name: usize, now: Tick) -> Vec<(String, Vec<Vec<u8>>)> {
        let Account { password: _, changed, edited, failures, locked_at } = &self.accounts[name];
        let id = format!("account {name}");
        let count = failures.len().to_string();
        let last = failures.last().copied();
        let one = |name: &str, value: Option<String>| Some((name.to_owned(), vec![value?.into_bytes()]));
        let attributes = match self.settings.kind {
            Kind::OpenLdap { .. } => {
                let all = failures.iter().map(|&failed| generalized(failed, true).into_bytes()).collect();
                vec![
                    one("entryUUID", Some(id)),
                    one("pwdChangedTime", changed.map(|at| generalized(at, false))),
                    one("pwdAccountLockedTime", locked_at.map(|at| generalized(at, false))),
                    one("modifyTimestamp", edited.map(|at| generalized(at, false))),
                    Some(("pwdFailureTime".to_owned(), all)),
                ]
            }
            Kind::DirectoryServer389 { window } => {
                let end = |since: Tick| {
                    self.settings.lock.map_or(FOR_GOOD.to_owned(), |lock| generalized(since.after(lock), false))
                };
                vec![
                    one("nsUniqueId", Some(id)),
                    one("pwdUpdateTime", changed.map(|at| generalized(at, false))),
                    one("passwordRetryCount", Some(count)),
                    one("retryCountResetTime", failures.first().map(|first| generalized(first.after(window), false))),
                    one("accountUnlockTime", locked_at.map(end)),
                ]
            }
            Kind::ActiveDirectory { .. } => vec![
                one("objectGUID", Some(id)),
                one("pwdLastSet", Some(changed.map_or("0".to_owned(), file_time))),
                one("userAccountControl", Some("512".to_owned())),
                one("accountExpires", Some("0".to_owned())),
                one("badPwdCount", Some(count)),
                one("badPasswordTime", last.map(file_time)),
                one("lockoutTime", locked_at.map(file_time)),
                one(
                    "msDS-User-Account-Control-Computed",
                    Some(if self.is_locked(name, now) { "16" } else { "0" }.to_owned()),
                ),
            ],
        };
        attributes.into_iter().flatten().collect()
    }
}

/// 389 DS writes this as the unlock time of a permanent lock.
const FOR_GOOD: &str = "19700101000000Z";

/// Virtual time begins with the year 2026.
fn unix_milliseconds(at: Tick) -> i64 {
    1_767_225_600_000 + at.0 as i64
}

/// Formats a virtual time as a GeneralizedTime in January 2026.
fn generalized(at: Tick, with_fraction: bool) -> String {
    let (seconds, milliseconds) = (at.0 / 1000, at.0 % 1000);
    let (days, hours, minutes) = (seconds / 86_400 + 1, seconds / 3600 % 24, seconds / 60 % 60);
    assert!(days <= 31, "virtual time ends in January");
    let fraction = if with_fraction { format!(".{milliseconds:03}000") } else { String::new() };
    format!("202601{days:02}{hours:02}{minutes:02}{:02}{fraction}Z", seconds % 60)
}

fn file_time(at: Tick) -> String {
    ((unix_milliseconds(at) + 11_644_473_600_000) * 10_000).to_string()
}

/// Returns how the proxy interprets a bind response with this result code and message (see [words](Directory::words)).
pub(super) fn verdict((code, diagnostic): (u32, &str)) -> Verdict {
    let bytes = build::bind_response(1, code, diagnostic);
    let bytes = if code == 19 { constraint_violation(diagnostic) } else { bytes };
    match frame::peek(&bytes, 1 << 20) {
        Ok(Some(peek)) => Verdict::from_response(&bytes, &peek),
        other => panic!("a BindResponse of our own can be read: {other:?}"),
    }
    .unwrap_or_else(|error| panic!("a BindResponse of our own can be read: {error}"))
}

/// Encodes a bind response with constraintViolation. [`build::bind_response`] knows only the result codes that the
/// proxy itself sends.
fn constraint_violation(diagnostic: &str) -> Vec<u8> {
    let mut body = vec![0x0A, 1, 19, 4, 0, 4, diagnostic.len() as u8];
    body.extend_from_slice(diagnostic.as_bytes());
    let mut operation = vec![0x61, body.len() as u8];
    operation.append(&mut body);
    edit::assemble(1, &operation, std::iter::empty())
}
