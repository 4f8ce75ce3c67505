//! The state of an account, in the same form for every directory.

use std::num::NonZeroU64;
use std::sync::Arc;

use bindproxy_status::UnprotectedReason;
use thiserror::Error;

use super::early_lockout::EarlyLockout;
use super::kind::Kind;
use super::lockout::AccountPolicy;
use super::time::DirectoryTime;

/// The reason why the state of an account cannot be read from its entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Unreadable {
    #[error("the directory shows no entry of an account")]
    NoEntry,
    /// All configured base DNs are outside the directory's naming contexts, so no access rule would help.
    #[error("the DNs in directory.baseDNs do not exist in this directory")]
    NoBase,
    /// 389 DS shows its disabled sample account to everybody, whatever the rules for real accounts are.
    #[error("the directory shows only disabled accounts")]
    OnlyDisabled,
    /// The service account has no permission to read this attribute.
    #[error("the directory does not show {0}")]
    Hidden(&'static str),
}

/// The directory-specific values from an entry, from which an [`AccountState`] is built.
pub(super) struct EntryFacts<'e> {
    pub(super) id: &'e [u8],
    pub(super) change: PasswordChange,
    pub(super) last_write: Option<DirectoryTime>,
    /// Active Directory's `msDS-KeyVersionNumber`, which distinguishes passwords that have the same `change`.
    pub(super) key_version: Option<u32>,
    pub(super) failures: Option<u32>,
    pub(super) aged_failures: u32,
    pub(super) last_failure: Option<DirectoryTime>,
    pub(super) failures_began: Option<DirectoryTime>,
    pub(super) is_edited_since_failure: bool,
    pub(super) lock: Lock,
    pub(super) status: AccountStatus,
    pub(super) expired_password: Option<ExpiredPassword>,
}

/// The state of an account at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountState {
    pub account: AccountId,
    /// The DN of the entry in which the directory counts failures.
    pub dn: Arc<str>,
    /// Changes whenever the password may have changed. Failed binds, locks and unlocks do not change it.
    pub password_version: PasswordVersion,
    pub changed: PasswordChange,
    /// The last write to the entry, if it may have been a password change regardless of `changed`: 389 DS records the
    /// time of a change only after it has responded.
    pub last_write: Option<DirectoryTime>,
    /// The current failure count, to which the next failure would be added. `None` if the count is hidden.
    pub failures: Option<u32>,
    /// Further failures that the entry lists. They look too old to count, but the directory still counts them if its
    /// clock is behind ours.
    pub doubtful_failures: u32,
    /// `None` if there is no failure, or its time is not available: 389 DS reveals only the times of the first failure
    /// and of the one that locks the account.
    pub last_failure: Option<DirectoryTime>,
    /// A lower bound for the time of the oldest failure that the directory keeps for the account. `None` if it cannot
    /// be determined.
    pub failures_began: Option<DirectoryTime>,
    /// True if someone has written to the entry since its last failure, at a directory that has no flag for a disabled
    /// account. The rejection may have come from an access rule that no longer applies.
    pub is_edited_since_failure: bool,
    /// True if another service checks the password, so that the entry shows neither its changes nor its lockouts.
    pub passes_through: bool,
    pub lock: Lock,
    pub lock_end: LockEnd,
    pub status: AccountStatus,
    pub expired_password: Option<ExpiredPassword>,
    pub policy: AccountPolicy,
    /// The most serious thing that is hidden or unknown about the account.
    pub gap: Option<UnprotectedReason>,
    /// The time in OpenLDAP's lock attribute, even if slapd ignores that lock.
    pub stored_lock_time: Option<DirectoryTime>,
    /// Set if the entry seems to have been locked sooner than `policy` allows.
    pub early_lockout: Option<Arc<EarlyLockout>>,
    pub directory: Kind,
    /// The server's own name, for cases where several servers behind one address may each have their own failure count.
    pub server: Option<Arc<str>>,
    /// The time of the read, by the directory's clock.
    pub read_at: DirectoryTime,
}

/// Identifies an account by its entry's unique ID, whatever name was used for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct AccountId(pub [u8; 16]);

/// A hash of an account and its last password change. It identifies the current password without depending on its
/// value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PasswordVersion(NonZeroU64);

/// The last change that may have been a password change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PasswordChange {
    /// The password has not changed since the directory began tracking changes.
    Never,
    Password(DirectoryTime),
    /// A modification of the entry, which is all that 389 DS reports without `passwordTrackUpdateTime`.
    Entry(DirectoryTime),
    /// The service account cannot read the change time, so the password version never changes.
    Hidden,
}

/// An expired password, under a FreeIPA policy that may reject it because it has expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpiredPassword {
    pub(crate) since: DirectoryTime,
    /// `None` if the policy's grace limit is not visible.
    pub(crate) grace_limit: Option<u32>,
}

/// The conditions, other than a lockout, that make the directory reject the correct password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountStatus {
    Usable,
    /// The directory refuses everything until the user has changed the password.
    MustChangePassword,
    PasswordExpired,
    Disabled,
    /// The account's last day has passed.
    Expired,
    /// The account is not valid yet, or not at this hour.
    NotNow,
    Unsure(UnknownStatus),
}

/// The reason why an entry does not show whether the correct password would be accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum UnknownStatus {
    #[error("the directory does not show {0}")]
    Hidden(&'static str),
    #[error(transparent)]
    Gap(UnprotectedReason),
    #[error("the password has expired under one of the directory's policies, and it does not show which one applies")]
    WhichPolicy,
    #[error("the password policy shuts accounts that were not used for as long as this one")]
    Idle,
    #[error("the account is limited to certain computers")]
    Workstations,
    #[error("the account requires a smart card")]
    SmartCard,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lock {
    Open,
    Until(DirectoryTime),
    /// Locked until an administrator unlocks the account.
    Permanent,
    /// The next failure does not lock the account again, regardless of the number of earlier failures. OpenLDAP keeps
    /// an expired lock until the next bind, and FreeIPA counts nothing until the failures that caused the lockout have
    /// expired.
    Over,
    /// The service account cannot read the lock state.
    Hidden,
}

/// Whether the end of a [`Lock`] is certain. If it is not, the lock has the latest possible end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockEnd {
    Known,
    /// The policies that may apply have different lockout durations.
    Unknown,
    /// Under one of the policies that may apply, the lockout has already ended.
    MayBeOver,
}

impl AccountState {
    /// Returns true if the directory rejects every password alike, and counts no failure.
    pub(crate) fn checks_no_password(&self) -> bool {
        let is_locked_or_disabled =
            matches!(self.status, AccountStatus::Disabled | AccountStatus::Expired | AccountStatus::NotNow);
        self.lock.is_in_force()
            || (is_locked_or_disabled && self.directory.ignores_passwords_while_locked_or_disabled())
    }

    /// Returns true if the entry looks locked only under an assumed threshold.
    pub(crate) fn is_lock_assumed(&self) -> bool {
        self.lock.is_in_force()
            && self.directory.keeps_end_of_lockout()
            && !matches!(self.policy, AccountPolicy::Own(_))
    }

    /// Returns true if a change of the password would change [`Self::password_version`].
    pub(crate) fn shows_changes(&self) -> bool {
        match self.changed {
            _ if self.passes_through => false,
            PasswordChange::Password(_) | PasswordChange::Entry(_) => true,
            PasswordChange::Never => !self.directory.may_change_without_a_date(),
            PasswordChange::Hidden => false,
        }
    }
}

impl ExpiredPassword {
    /// Returns the password version that is stored with a cached rejection for this expired password. It changes with
    /// the password, the expiration date, and the grace limit, because a change to any of them may make the rejected
    /// password acceptable.
    ///
    /// The account's own password version must not change with the expiration date or the grace limit. It is stored and
    /// shared between members, and a different version would pass for a new password, which resets an attacker's guess
    /// limit.
    pub(super) fn version(self, password: PasswordVersion) -> PasswordVersion {
        let limit = self.grace_limit.map_or(-1, i64::from);
        let mut hasher = blake3::Hasher::new();
        hasher.update(&password.bits().to_be_bytes()).update(&self.since.0.to_be_bytes()).update(&limit.to_be_bytes());
        PasswordVersion::of_hash(&hasher.finalize())
    }
}

impl AccountId {
    /// Creates the ID from the value that the directory uses.
    pub(super) fn of(value: &[u8]) -> Self {
        Self(first(&blake3::hash(value)))
    }
}

impl PasswordVersion {
    /// The state of a name that has no account.
    pub const NO_ACCOUNT: Self = Self(NonZeroU64::MIN);

    #[cfg(test)]
    pub(super) fn of(account: AccountId, change: PasswordChange) -> Self {
        Self::of_version(account, change, None)
    }

    pub(super) fn of_version(account: AccountId, change: PasswordChange, version: Option<u32>) -> Self {
        let (kind, time) = match change {
            PasswordChange::Never => (0, 0),
            PasswordChange::Password(time) => (1, time.0),
            PasswordChange::Entry(time) => (2, time.0),
            PasswordChange::Hidden => (3, 0),
        };
        let mut hasher = blake3::Hasher::new();
        hasher.update(&account.0).update(&[kind]).update(&time.to_be_bytes());
        if let Some(version) = version {
            hasher.update(&version.to_be_bytes());
        }
        Self::of_hash(&hasher.finalize())
    }

    fn of_hash(hash: &blake3::Hash) -> Self {
        Self(NonZeroU64::new(u64::from_le_bytes(first(hash))).unwrap_or(NonZeroU64::MAX))
    }

    pub fn bits(self) -> u64 {
        self.0.get()
    }

    /// Returns `None` for 0, which stands for an unknown state.
    pub fn from_bits(bits: u64) -> Option<Self> {
        NonZeroU64::new(bits).map(Self)
    }
}

fn first<const N: usize>(hash: &blake3::Hash) -> [u8; N] {
    std::array::from_fn(|index| hash.as_bytes()[index])
}

impl PasswordChange {
    pub fn time(self) -> Option<DirectoryTime> {
        match self {
            Self::Never | Self::Hidden => None,
            Self::Password(time) | Self::Entry(time) => Some(time),
        }
    }
}

impl Lock {
    /// Returns whether the directory is known to refuse every password.
    pub fn is_in_force(self) -> bool {
        match self {
            Self::Open | Self::Over | Self::Hidden => false,
            Self::Until(_) | Self::Permanent => true,
        }
    }
}
