//! The state of an account, in the same form for every directory.

use std::num::NonZeroU64;
use std::sync::Arc;

use bindproxy_status::UnprotectedReason;
use thiserror::Error;

use super::early_lockout::EarlyLockout;
use super::kind::Kind;
use super::lockout::AccountPolicy;
use super::time::DirectoryTime;

/// The reason why an entry does not tell the state of its account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Unreadable {
    #[error("the directory shows no entry of an account")]
    NoEntry,
    /// All of them are outside its naming contexts, so no access rule would help.
    #[error("the DNs in directory.baseDNs do not exist in this directory")]
    NoBase,
    /// 389 DS shows its disabled sample account to everybody, whatever the rules for real accounts are.
    #[error("the directory shows only disabled accounts")]
    OnlyDisabled,
    /// The reader account has no right to this attribute.
    #[error("the directory does not show {0}")]
    Hidden(&'static str),
}

/// The answer of one kind of directory, from which an [`AccountState`] is made.
pub(super) struct EntryFacts<'e> {
    pub(super) id: &'e [u8],
    pub(super) change: PasswordChange,
    pub(super) last_write: Option<DirectoryTime>,
    /// Tells passwords apart whose `change` is the same.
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
    /// The DN of the entry in which the directory counts.
    pub dn: Arc<str>,
    /// Changes whenever the password may have changed. Failed binds, locks and unlocks do not change it.
    pub password_version: PasswordVersion,
    pub changed: PasswordChange,
    /// The last write to the entry, where that may have been a change of the password whatever `changed` says: 389 DS dates
    /// a change only after it has answered.
    pub last_write: Option<DirectoryTime>,
    /// The failed binds to which the next one would be added. `None`: the counter is hidden.
    pub failures: Option<u32>,
    /// Further failures that the entry lists. They look too old to count, but the directory still counts them if its
    /// clock is behind ours.
    pub doubtful_failures: u32,
    /// `None` if there is none, or the directory does not tell: 389 DS does only for the first and the one that locks.
    pub last_failure: Option<DirectoryTime>,
    /// No failure that the directory keeps for the account is older. `None` if that cannot be told.
    pub failures_began: Option<DirectoryTime>,
    /// True if somebody has written to the entry since its last failure, at a directory that has no flag for a disabled
    /// account. The refusal may have come from an access rule that no longer applies.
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
    /// Set if the entry seems to have been locked sooner than `policy` allows.
    pub early_lockout: Option<Arc<EarlyLockout>>,
    pub directory: Kind,
    /// The name that the server gives itself, where several behind one address may each have their own counter.
    pub server: Option<Arc<str>>,
    /// The time of the read, by the directory's clock.
    pub read_at: DirectoryTime,
}

/// Identifies an account by its entry's unique ID, whatever name was used for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct AccountId(pub [u8; 16]);

/// A hash of an account and the last change of its password. It stands for the present password without knowing it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PasswordVersion(NonZeroU64);

/// The last change that may have been one of the password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PasswordChange {
    /// There was none since the directory tracks them.
    Never,
    Password(DirectoryTime),
    /// A change of the entry. 389 DS tells no more without `passwordTrackUpdateTime`.
    Entry(DirectoryTime),
    /// The reader account may not see it, so the password version stays the same whatever happens.
    Hidden,
}

/// A password that has expired, under a policy of FreeIPA that may refuse it for that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpiredPassword {
    pub(crate) since: DirectoryTime,
    /// `None` if the policy does not show it.
    pub(crate) grace_limit: Option<u32>,
}

/// What keeps the right password out, besides a lock.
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

/// The reason why an entry does not tell if the right password is accepted.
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
    /// Until an administrator unlocks it.
    Permanent,
    /// The next failure does not lock the account again, whatever the number of earlier ones. OpenLDAP keeps a lock
    /// whose time is over until the next bind, and FreeIPA counts nothing until the failures that set it have aged.
    Over,
    /// The reader account may not see it.
    Hidden,
}

/// Whether the end of a [`Lock`] is certain. If it is not, the lock has the latest possible end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockEnd {
    Known,
    /// The policies that may apply have different lockout durations.
    Unknown,
    /// Under one of them, the lockout has already ended.
    MayBeOver,
}

impl AccountState {
    /// Returns true if the directory rejects every password alike, and counts no failure.
    pub(crate) fn checks_no_password(&self) -> bool {
        let is_barred = matches!(self.status, AccountStatus::Disabled | AccountStatus::Expired | AccountStatus::NotNow);
        self.lock.is_in_force() || (is_barred && self.directory.ignores_passwords_while_barred())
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
    /// Returns the version under which a refusal for this expiry is stored. It changes with the password, with the date of
    /// the expiry and with the grace limit, each of which may let the refused password in.
    ///
    /// The account's own version must not change with them. It is stored and shared, and another one would pass for a new
    /// password, which gives an attacker a new allowance.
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
