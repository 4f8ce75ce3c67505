//! The events of which the record of an account consists. Members exchange them one by one.

use super::guesses::{GuessCount, GuessingSource, PreventedLock};
use crate::account::{AccountId, AccountState, PasswordVersion};
use crate::store::key::{NameKey, PasswordTag};
use crate::store::source::SourceTag;
use crate::time::Tick;

/// The account or name that a record is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordKey {
    Account(AccountId),
    /// A name for which no account could be read.
    Name(NameKey),
}

impl RecordKey {
    pub fn account(self) -> Option<AccountId> {
        match self {
            Self::Account(account) => Some(account),
            Self::Name(_) => None,
        }
    }

    pub fn octets(self) -> [u8; 16] {
        match self {
            Self::Account(AccountId(bytes)) | Self::Name(NameKey(bytes)) => bytes,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccountFact {
    pub record_key: RecordKey,
    pub event: AccountEvent,
}

/// An event in an account's record. Of two events about the same subject, such as the same password, the record keeps
/// the one that sorts last, which is the later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AccountEvent {
    pub at: Tick,
    pub kind: EventKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EventKind {
    /// A user logged in under this name.
    LoggedInAs(NameKey),
    /// This name belongs to the account, and a password has failed under it or was throttled. It is a separate event
    /// kind so that an attacker who tries many spellings cannot displace the names under which Alice logs in.
    Named(NameKey),
    Succeeded {
        password: PasswordTag,
        version: Option<PasswordVersion>,
    },
    Failed(FailedAttempt),
    Throttled {
        presented: PresentedPassword,
        /// How often the password was throttled. 0 if the event comes from a member that does not count this.
        tries: u8,
    },
    /// Soft lockout began to throttle passwords, at the given failure count. Without soft lockout, the directory has
    /// counted a failure that it would have throttled.
    HoldBegan {
        spent: u32,
    },
    /// The password was changed, although the entry goes on showing this same password version.
    ChangedUnseen(PasswordVersion),
    /// A flush. In state files of builds up to 0.3.0, it may also stand for a write through a member.
    FailuresForgotten,
    /// An account read showed this password version for the first time, so the known-good passwords may be outdated.
    Changed(PasswordVersion),
    Guesses(GuessCount),
    PreventedLock(PreventedLock),
    GuessingSource(GuessingSource),
    /// An account read showed that the guesses so far no longer count: the directory's failure count was reset, or the
    /// password changed.
    CounterReset,
    /// A password was rejected just as the account became locked. Only `explain` uses it. The directory may have
    /// counted the failure, or may have rejected the correct password because of the lockout, so it is not a
    /// [`Self::Failed`].
    RefusedAtLock,
}

/// A password that was not known to be correct.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PresentedPassword {
    pub password: PasswordTag,
    pub source: SourceTag,
    /// The account's password version at that time, if it was read.
    pub version: Option<PasswordVersion>,
    /// True if the password was stale, or has failed and was then retried as many times as the lockout threshold. Such
    /// a password comes from a device.
    pub is_stale: bool,
}

/// A password that a directory rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FailedAttempt {
    pub presented: PresentedPassword,
    pub validity: Validity,
    /// End of its TTL.
    pub until: Tick,
    /// See [`crate::store::FailureFact::level`].
    pub level: u8,
    /// The account's failure count including this failure; 0 if the directory did not count it.
    pub spent: u32,
    /// The server whose failure count was seen to include this failure. This must stay the last field: events are
    /// compared field by field, and the copy that has a server must win against the one that has none.
    pub shown_by: Option<ServerTag>,
}

impl FailedAttempt {
    /// Returns a replacement for this failure, which was recorded at `at`, with its TTL ended. The failure still
    /// counts, because the directory may have counted it.
    pub(in crate::store) fn ended(self, at: Tick, now: Tick) -> AccountEvent {
        AccountEvent { at: at.next(), kind: EventKind::Failed(Self { validity: Validity::ForTtl, until: now, ..self }) }
    }
}

/// How long a failure applies to the other names of its account. A change to the account ends every kind of validity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Validity {
    /// The name may have been at fault, and not the password.
    ThisNameOnly,
    ForTtl,
    /// The old password failed right after a password change, and a second change could have the same timestamp. Once a
    /// second change is ruled out, the failure stays valid until the next change.
    Settling,
    UntilChange,
}

/// A compact identifier for the name of a directory server. Never 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServerTag(pub u32);

impl ServerTag {
    /// Stands for no server. It marks a bind that got no answer, which a server may count at any later time.
    pub(crate) const UNANSWERED: Self = Self(u32::MAX);

    pub fn of(server: &str) -> Self {
        let [a, b, c, d, ..] = *blake3::hash(server.as_bytes()).as_bytes();
        Self(u32::from_le_bytes([a, b, c, d]).max(1))
    }
}

/// The tags that identify, in recorded failures, the server that answered an account read.
///
/// Several domain controllers may stand behind one configured name, so a failure gets the name that the controller
/// gives itself. State files of the build d4ffb41 have the configured name instead, and a proxy without `softLockout`
/// writes it too. If those failures looked like another controller's, they would go on counting after the user's login
/// has reset the failure count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServerTags {
    /// The tag for new failures.
    pub current: ServerTag,
    configured: ServerTag,
}

impl ServerTags {
    /// Returns the tags of the server that has shown `state`, on a connection to the `configured` one.
    pub fn of_read(configured: &str, state: Option<&AccountState>) -> Self {
        let configured = ServerTag::of(configured);
        Self { current: state.and_then(|state| state.server.as_deref()).map_or(configured, ServerTag::of), configured }
    }

    pub(crate) fn has(self, tag: ServerTag) -> bool {
        tag == self.current || tag == self.configured
    }
}

impl From<ServerTag> for ServerTags {
    fn from(tag: ServerTag) -> Self {
        Self { current: tag, configured: tag }
    }
}

impl EventKind {
    /// Returns the number of events of this kind that a record keeps.
    pub(super) fn limit(&self) -> usize {
        match self {
            Self::HoldBegan { .. } | Self::ChangedUnseen(_) | Self::FailuresForgotten | Self::Changed(_) => 1,
            Self::PreventedLock(_) | Self::CounterReset | Self::RefusedAtLock => 1,
            Self::Succeeded { .. } => 2,
            Self::LoggedInAs(_) | Self::Failed(_) => 16,
            Self::Named(_) => 32,
            Self::Guesses(_) | Self::GuessingSource(_) => 64,
            // Up to this many guesses can arrive between two attempts by the user without displacing the user's first
            // attempt.
            Self::Throttled { .. } => 1024,
        }
    }

    pub(super) fn is_of_kind(&self, other: &Self) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(other)
    }

    /// Returns true if both events are about the same subject, so that a record keeps only one of them.
    pub(super) fn has_subject_of(&self, other: &Self) -> bool {
        match (self, other) {
            (
                Self::Failed(FailedAttempt { presented: one, .. }),
                Self::Failed(FailedAttempt { presented: two, .. }),
            ) => (one.password, one.version) == (two.password, two.version),
            (Self::Guesses(one), Self::Guesses(two)) => one.member == two.member,
            (Self::GuessingSource(one), Self::GuessingSource(two)) => one.source.tag() == two.source.tag(),
            _ => self.is_of_kind(other) && self.name() == other.name() && self.password() == other.password(),
        }
    }

    /// Returns true for a *blank*: a failure that was restored from the state file without its password hash. It is not
    /// sent to other members, which have the original or their own blank and would count the failure twice.
    pub(in crate::store) fn is_blank(&self) -> bool {
        matches!(self, Self::Failed(failed) if failed.presented.password.is_blank())
    }

    /// Returns true if this is a copy of `original` that was restored without its password hash. Their times may
    /// differ, because restoring a file shifts them.
    pub(super) fn is_blank_of(&self, original: &Self) -> bool {
        let (Self::Failed(one), Self::Failed(other)) = (self, original) else { return false };
        let key = |it: &FailedAttempt| (it.presented.source, it.presented.version, it.spent);
        self.is_blank() && !original.is_blank() && key(one) == key(other)
    }

    pub(in crate::store) fn is_throttled(&self) -> bool {
        matches!(self, Self::Throttled { .. })
    }

    /// Returns true for the events that a full table evicts last, and only together with their whole record. Without
    /// them, an attacker who fills the table could guess without limit.
    pub(super) fn is_evicted_last(&self) -> bool {
        matches!(self, Self::Guesses(_) | Self::PreventedLock(_) | Self::CounterReset)
    }

    /// Returns true for the events that are kept, however old they are.
    pub(in crate::store) fn never_expires(&self) -> bool {
        matches!(self, Self::LoggedInAs(_) | Self::Succeeded { .. } | Self::ChangedUnseen(_))
    }

    pub(crate) fn name(&self) -> Option<NameKey> {
        match self {
            Self::LoggedInAs(name) | Self::Named(name) => Some(*name),
            _ => None,
        }
    }

    pub(crate) fn password(&self) -> Option<PasswordTag> {
        match self {
            Self::Succeeded { password, .. } => Some(*password),
            other => other.presented().map(|presented| presented.password),
        }
    }

    /// Returns the password version that was read with the event.
    pub(super) fn version(&self) -> Option<PasswordVersion> {
        match self {
            Self::Succeeded { version, .. } => *version,
            Self::Changed(version) => Some(*version),
            other => other.presented()?.version,
        }
    }

    pub(super) fn presented(&self) -> Option<&PresentedPassword> {
        match self {
            Self::Failed(FailedAttempt { presented, .. }) | Self::Throttled { presented, .. } => Some(presented),
            _ => None,
        }
    }
}
