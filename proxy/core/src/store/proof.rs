//! Tracks the evidence that a cached failure is that of an [old password](super::old_passwords).

use std::time::Duration;

use super::verdict::Verdict;
use crate::account::PasswordVersion;
use crate::account::decide::for_ttl;
use crate::time::Tick;

/// A password that is still sent this long after the directory has counted its failure is stored in a device.
const RECURRENCE_MINUTES: u8 = 60;
/// A failure that a state file has without the mark of an old password stays on the disk until it has this age.
pub(super) const MAX_AGE_WITHOUT_MARK: Duration = Duration::from_secs(86_400);

/// How far a failure is from being marked as that of an old password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Proof {
    Missing,
    /// Another rejection completes the proof, if it comes at least this long after the failure's latest attempt.
    AwaitsRepeat {
        minutes: u8,
    },
    /// The name has logged in without a one-time code, so even a password that seems to have one is old if it returns.
    AwaitsAnyRepeat,
    Complete,
}

impl Proof {
    /// Returns the proof after another failure, which came `elapsed` after the previous one.
    pub(super) fn after(self, version: Option<PasswordVersion>, verdict: &Verdict, elapsed: Duration) -> Self {
        match self {
            Self::Missing if was_counted(version, verdict) => Self::AwaitsRepeat { minutes: RECURRENCE_MINUTES },
            Self::AwaitsRepeat { minutes } => {
                let elapsed = u8::try_from(elapsed.as_secs() / 60).unwrap_or(u8::MAX);
                Self::AwaitsRepeat { minutes: minutes.saturating_sub(elapsed) }
            }
            Self::Missing | Self::AwaitsAnyRepeat | Self::Complete => self,
        }
    }

    /// Returns true if a rejection completes the proof for a failure whose latest attempt began at `failed_at`.
    #[inline]
    pub(super) fn is_due(self, failed_at: Tick, now: Tick) -> bool {
        match self {
            Self::AwaitsRepeat { minutes } => now.0 >= failed_at.0 + u64::from(minutes) * 60_000,
            Self::AwaitsAnyRepeat => true,
            Self::Missing | Self::Complete => false,
        }
    }
}

/// Only a counted failure lasts until the password changes. FreeIPA also counts the correct password of an account that
/// has no grace login left.
fn was_counted(version: Option<PasswordVersion>, verdict: &Verdict) -> bool {
    version.is_some_and(|it| it != for_ttl(it)) && !verdict.has_no_grace_login()
}
