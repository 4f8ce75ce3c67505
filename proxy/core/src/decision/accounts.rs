//! A small cache of what the last account read has shown for each name, so that not every bind has to read its account.

use std::collections::HashMap;
use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;

use super::locked_accounts::LockedAccounts;
use super::remote_logins::RemoteLogins;
use crate::account::decide::{self, CurrentVersion};
use crate::account::policy_discovery::POLICY_DISCOVERY_INTERVAL;
use crate::account::{AccountId, AccountPolicy, AccountState, Kind, Lockout, LockoutPolicy, PasswordVersion};
use crate::store::record::{RecordKey, ServerTags};
use crate::store::{BindCache, NameKey};
use crate::time::Tick;

/// The number of names whose last account read is kept. Two names that share a hash bucket replace each other, which
/// costs one more read.
const BUCKETS: usize = 4096;

/// One read of an account, on the connection that carries the bind.
#[derive(Clone, Debug)]
pub struct Read {
    pub found: Found,
    pub server: ServerTags,
    /// `None` if the type of the directory server could not be determined by querying it.
    pub kind: Option<Kind>,
    /// The policy that the server has for accounts in general, if it is known.
    pub lockout: Option<Lockout>,
}

#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly every read finds an account")]
pub enum Found {
    Account(AccountState),
    /// No account was found for the name. The directory may still count the name's failures against an account, if it
    /// understands a form of the name that the proxy does not.
    Nobody,
    Unreadable,
    /// The read has failed temporarily, usually because the directory did not respond in time.
    Late,
}

impl Read {
    pub fn state(&self) -> Option<&AccountState> {
        match &self.found {
            Found::Account(state) => Some(state),
            Found::Nobody | Found::Unreadable | Found::Late => None,
        }
    }

    /// Returns the key of the record (the members' shared history of an account) that this name's bind attempts belong
    /// in, or `None` if the read has failed.
    pub(super) fn record_key(&self, name: NameKey) -> Option<RecordKey> {
        match &self.found {
            Found::Account(state) => Some(RecordKey::Account(state.account)),
            Found::Nobody => Some(RecordKey::Name(name)),
            Found::Unreadable | Found::Late => None,
        }
    }

    /// Returns the lockout policy that the proxy applies to the account, or `None` if it is unknown or locks nobody.
    pub(super) fn policy(&self) -> Option<LockoutPolicy> {
        match self.state().map(|state| state.policy) {
            Some(AccountPolicy::Own(lockout) | AccountPolicy::Assumed(lockout)) => lockout.policy(),
            Some(AccountPolicy::Exempt(policy)) => Some(policy),
            Some(AccountPolicy::Unknown) | None => self.lockout?.policy(),
        }
    }

    fn threshold(&self) -> Threshold {
        match (self.state(), self.policy()) {
            (Some(state), _) if state.policy.is_exempt() => Threshold::NeverLocks,
            (_, Some(policy)) => Threshold::LocksAt(policy.max_failures),
            (Some(_), None) => Threshold::NeverLocks,
            (None, None) => Threshold::Unknown,
        }
    }
}

/// The number of failures that lock an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Threshold {
    LocksAt(u32),
    /// A read has found the account, and it is exempt or has no policy that locks.
    NeverLocks,
    /// No read has found the account, and no policy of its directory is known to lock, as just after a start.
    Unknown,
}

impl Threshold {
    #[inline]
    pub(super) fn failures(self) -> Option<u32> {
        match self {
            Self::LocksAt(failures) => Some(failures),
            Self::NeverLocks | Self::Unknown => None,
        }
    }
}

/// The last account read of each name that was seen lately.
pub struct Accounts {
    /// Allocated on first use, so a proxy that reads no accounts never pays for it.
    cached: OnceLock<Box<[Mutex<Option<LastRead>>]>>,
    bucket_count: usize,
    /// For each account with a blocked source, the time at which to read it again.
    block_checks: Mutex<HashMap<AccountId, Tick>>,
    pub(super) locked: LockedAccounts,
    pub(super) remote_logins: RemoteLogins,
}

/// What the last read of a name's account has shown.
#[derive(Clone, Copy)]
pub(super) struct LastRead {
    name: NameKey,
    pub(super) account: Option<AccountId>,
    /// `None` if the account could not be read.
    pub(super) current_version: Option<CurrentVersion>,
    pub(super) threshold: Threshold,
    /// True if this read has failed temporarily.
    was_late: bool,
    /// True if this read shows too many failures to forward a stale password (an old one that a device keeps sending).
    /// See [`Accounts::throttle_stale`].
    pub(super) throttles_stale: bool,
    /// True if the account is locked, disabled, or expired.
    pub(super) rejects_every_password: bool,
    /// See [`decide::age_of_reset`].
    pub(super) age_of_reset: Option<Duration>,
    pub(super) at: Tick,
    policy_due_at: Tick,
}

impl LastRead {
    /// Returns whether a failure that was cached under the password version `version` may still be used to reject
    /// binds, or `None` if its TTL decides.
    ///
    /// A read older than `within` (`checkSeconds`) is not enough, and the account is read again. Otherwise, a user who
    /// tried a new password just before the help desk set it would be rejected, although the password is correct by
    /// now.
    #[inline]
    pub(super) fn holds(&self, version: PasswordVersion, within: Duration, now: Tick) -> Option<bool> {
        let Some(current_version) = self.current_version.filter(|_| self.is_within(within, now)) else {
            return Some(false);
        };
        current_version.holds(version).or(self.throttles_stale.then_some(true))
    }

    /// Returns true if the password was reset after a bind that was sent at `sent`.
    pub(super) fn shows_reset_since(&self, sent: Tick) -> bool {
        self.age_of_reset.is_some_and(|age| age < self.at.since(sent))
    }

    /// Returns true if it is time to read the account again to look for a password reset. An account that cannot be
    /// read at all is retried rarely.
    pub(super) fn is_outdated(&self, within: Duration, now: Tick) -> bool {
        let is_unreadable = self.current_version.is_none() && !self.was_late;
        !self.is_within(if is_unreadable { within.max(POLICY_DISCOVERY_INTERVAL) } else { within }, now)
    }

    fn is_within(&self, within: Duration, now: Tick) -> bool {
        (self.at..self.at.after(within)).contains(&now)
    }
}

impl Default for Accounts {
    fn default() -> Self {
        Self::with_buckets(BUCKETS)
    }
}

impl Accounts {
    pub(super) fn with_buckets(bucket_count: usize) -> Self {
        Self {
            cached: OnceLock::new(),
            bucket_count,
            block_checks: Mutex::default(),
            locked: LockedAccounts::default(),
            remote_logins: RemoteLogins::default(),
        }
    }

    #[inline]
    pub(super) fn last_read(&self, name: &NameKey) -> Option<LastRead> {
        self.bucket(name).lock().filter(|cached| cached.name == *name)
    }

    /// Returns the account that has this name, if it was read before.
    pub fn id(&self, name: &NameKey) -> Option<AccountId> {
        self.last_read(name)?.account
    }

    /// Returns true if the name has logged in, or if a read has found its account, here or at another member.
    pub fn is_real_name<W>(&self, cache: &BindCache<W>, name: &NameKey) -> bool {
        cache.shards().has_logged_in(name)
            || cache.record_key_of(*name).and_then(RecordKey::account).or_else(|| self.id(name)).is_some()
    }

    /// Returns the key of the record (the members' shared history of failures and logins) that decides about this
    /// name's binds while its account cannot be read.
    pub fn record_key_without_read<W>(&self, cache: &BindCache<W>, name: NameKey) -> RecordKey {
        cache.record_key_of(name).or_else(|| self.id(&name).map(RecordKey::Account)).unwrap_or(RecordKey::Name(name))
    }

    /// Returns true if it is time to look for the account of this name. A read that has failed is repeated after
    /// `interval`. One that has found no account is repeated too, because an access rule may have hidden it.
    pub(super) fn is_read_due(&self, name: &NameKey, interval: Duration, now: Tick) -> bool {
        match self.last_read(name) {
            None => true,
            Some(LastRead { account: Some(_), .. }) => false,
            Some(LastRead { current_version: None, at, .. }) => now >= at.after(interval),
            Some(LastRead { at, .. }) => now >= at.after(POLICY_DISCOVERY_INTERVAL),
        }
    }

    /// Returns the threshold of the name's account if it was read, or else the `usual` one. Returns `None` if the
    /// account is never locked, or if its threshold is unknown only because a read timed out: the usual threshold is
    /// the strictest in the directory, and would report lockouts that the account's own policy does not cause.
    pub fn threshold(&self, name: &NameKey, usual: u32) -> Option<u32> {
        match self.cached.get().and_then(|_| self.last_read(name)) {
            Some(LastRead { account: Some(_), threshold, .. }) => threshold.failures(),
            Some(LastRead { was_late: true, .. }) => None,
            Some(_) | None => Some(usual),
        }
    }

    /// Stores what a read has shown about a name, and returns the current password version, or `None` if the read has
    /// failed. A failed read keeps the account and the threshold from the previous read.
    pub(super) fn note<W>(
        &self,
        cache: &BindCache<W>,
        name: NameKey,
        read: &Read,
        now: Tick,
    ) -> Option<CurrentVersion> {
        let (account, current_version, threshold) = match &read.found {
            Found::Account(state) => {
                let unseen = cache.record(RecordKey::Account(state.account)).changed_unseen(state.password_version);
                (Some(state.account), Some(CurrentVersion::of(state, unseen.is_some())), read.threshold())
            }
            Found::Nobody => (None, Some(CurrentVersion::NOBODY), read.threshold()),
            Found::Unreadable | Found::Late => match self.last_read(&name) {
                Some(earlier) if earlier.threshold != Threshold::Unknown => (earlier.account, None, earlier.threshold),
                Some(_) | None => (None, None, read.threshold()),
            },
        };
        match read.state() {
            // If the lockout is only inferred from an assumed threshold, a bind response from the directory must
            // confirm it first. Otherwise, an old password would fail once more.
            Some(state) if state.is_lock_assumed() && self.locked.since(state.account, now).is_none() => {}
            Some(state) if state.checks_no_password() => self.locked.note(state.account, now),
            Some(state) => self.locked.remove(state.account),
            None => {}
        }
        let policy_due_at = now.after(POLICY_DISCOVERY_INTERVAL);
        *self.bucket(&name).lock() = Some(LastRead {
            name,
            account,
            current_version,
            threshold,
            was_late: matches!(read.found, Found::Late),
            throttles_stale: false,
            rejects_every_password: read.state().is_some_and(decide::refuses_without_checking),
            age_of_reset: read.state().and_then(decide::age_of_reset),
            at: now,
            policy_due_at,
        });
        current_version
    }

    /// Records that the account has no attempt left for a stale password. The cache then rejects that password for as
    /// long as this read is used, although its TTL has expired. Otherwise, a phone that keeps sending it would cause a
    /// read with each attempt.
    pub(super) fn throttle_stale(&self, name: &NameKey) {
        if let Some(cached) = self.bucket(name).lock().as_mut().filter(|cached| cached.name == *name) {
            cached.throttles_stale = true;
        }
    }

    /// Returns true if it is time to read the lockout policy of this name's account again. Once the account has been
    /// read, only the first caller in each interval gets true, so that a busy account causes one read and not one for
    /// each login.
    pub(super) fn claim_policy_read(&self, name: &NameKey, now: Tick) -> bool {
        let mut bucket = self.bucket(name).lock();
        let Some(cached) = bucket.as_mut().filter(|cached| cached.name == *name) else { return true };
        let is_due = now >= cached.policy_due_at;
        if is_due {
            cached.policy_due_at = now.after(POLICY_DISCOVERY_INTERVAL);
        }
        is_due
    }

    /// Returns true if it is time to read an account that has a blocked source.
    pub(super) fn is_block_check_due(&self, account: AccountId, now: Tick) -> bool {
        self.block_checks.lock().get(&account).is_none_or(|due| now >= *due)
    }

    /// Notes that an account with a blocked source has just been read, and need not be read again for `interval`.
    pub(super) fn note_block_check(&self, account: AccountId, interval: Duration, now: Tick) {
        let mut checks = self.block_checks.lock();
        if checks.len() == checks.capacity() {
            checks.retain(|_, due| now < *due);
        }
        checks.insert(account, now.after(interval));
    }

    /// Returns the names under which clients have lately tried these accounts.
    pub fn names_of(&self, accounts: &[AccountId]) -> Vec<(AccountId, NameKey)> {
        if accounts.is_empty() {
            return Vec::new();
        }
        let all = self
            .all_buckets()
            .iter()
            .filter_map(|bucket| bucket.lock().and_then(|cached| Some((cached.account?, cached.name))));
        all.filter(|(account, _)| accounts.contains(account)).collect()
    }

    #[inline]
    fn bucket(&self, name: &NameKey) -> &Mutex<Option<LastRead>> {
        &self.all_buckets()[name.short() as usize % self.bucket_count]
    }

    #[inline]
    fn all_buckets(&self) -> &[Mutex<Option<LastRead>>] {
        self.cached.get_or_init(|| (0..self.bucket_count).map(|_| Mutex::new(None)).collect())
    }
}

#[cfg(test)]
impl Clone for Accounts {
    fn clone(&self) -> Self {
        let cached: Box<[_]> = self.all_buckets().iter().map(|bucket| Mutex::new(*bucket.lock())).collect();
        let block_checks = Mutex::new(self.block_checks.lock().clone());
        // The exhaustive check has no remote clients.
        let remote_logins = RemoteLogins::default();
        Self {
            cached: cached.into(),
            bucket_count: self.bucket_count,
            block_checks,
            locked: self.locked.clone(),
            remote_logins,
        }
    }
}
