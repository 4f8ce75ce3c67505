//! The setup of a scenario: the account's policy, the service account's rights, and the proxies' configuration.

/// Longer than any scenario runs.
pub(crate) const HOUR: u64 = 3_600;
/// `ttlSeconds` with [`Setup::has_short_ttls`].
pub(crate) const SHORT_TTL_SECONDS: u64 = 2;
/// `maxTTLSeconds` with [`Setup::has_short_ttls`].
pub(crate) const SHORT_MAX_TTL_SECONDS: u64 = 4;
pub(crate) const CHECK_SECONDS: u64 = 1;
pub(crate) const SPRAYED_NAMES: usize = 5;
/// The default of `softLockout.extraGuesses` that the manual states.
const DEFAULT_EXTRA_GUESSES: i32 = 40;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    OpenLdap,
    DirectoryServer389,
    FreeIpa,
    OpenDj,
    Samba,
    ThreeControllers,
}

impl Kind {
    pub(crate) fn is_active_directory(self) -> bool {
        matches!(self, Self::Samba | Self::ThreeControllers)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Policy {
    pub(crate) threshold: u32,
    /// The observation window. `None` means that failures never expire. Only OpenLDAP and OpenDJ support that; the
    /// other directories get an hour.
    pub(crate) window_seconds: Option<u64>,
    /// The lockout duration. `None` means until an administrator unlocks the account.
    pub(crate) lock_seconds: Option<u64>,
}

impl Policy {
    pub(crate) fn for_good(threshold: u32) -> Self {
        Self { threshold, window_seconds: None, lock_seconds: None }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rights {
    Full,
    /// The lockout policy is hidden from the service account. In Active Directory, only an account's own policy is
    /// hidden.
    NoPolicy,
    NoCounter,
    /// The time of the password's change is hidden.
    NoChange,
}

impl Rights {
    pub(crate) const ALL: [Self; 4] = [Self::Full, Self::NoPolicy, Self::NoCounter, Self::NoChange];

    /// Returns the login of the service account that has these rights.
    pub(crate) fn service_account(self) -> String {
        format!("reader-{self:?}").to_lowercase()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Setup {
    /// The policy that holds for the account.
    pub(crate) policy: Policy,
    /// Whether the policy is the account's own, rather than the directory's default.
    pub(crate) is_own_policy: bool,
    /// Whether `lockoutPolicy` is configured with the same policy.
    pub(crate) is_policy_written: bool,
    pub(crate) rights: Rights,
    /// The value of `softLockout.reserve`. `None` disables soft lockout.
    pub(crate) reserve: Option<u32>,
    /// `softLockout.extraGuesses`, if it is configured.
    pub(crate) extra_guesses: Option<i32>,
    pub(crate) refuses_unresolved_names: bool,
    /// Whether `spraying` is configured with `Refuse` and [`SPRAYED_NAMES`].
    pub(crate) refuses_sprays: bool,
    pub(crate) members: usize,
    pub(crate) has_state_file: bool,
    pub(crate) has_short_ttls: bool,
    pub(crate) is_in_shadow: bool,
    pub(crate) strategy: &'static str,
    /// Whether each server is a standby for those before it.
    pub(crate) has_priorities: bool,
    /// Whether the servers stand behind a balancer, so that the proxies know a single address.
    pub(crate) has_one_address: bool,
    /// Whether a bind waits only half a second for an account read that it can do without, as in production.
    pub(crate) keeps_read_limit: bool,
}

impl Setup {
    /// Returns a setup with one proxy. Its `softLockout.reserve` is 2, or less if the threshold requires that. The
    /// setup does not depend on the directory's default policy, which the random scenarios change.
    pub(crate) fn under(policy: Policy) -> Self {
        Self {
            policy,
            is_own_policy: true,
            is_policy_written: true,
            rights: Rights::Full,
            reserve: Some(2.min(policy.threshold - 1)),
            extra_guesses: None,
            refuses_unresolved_names: false,
            refuses_sprays: false,
            members: 1,
            has_state_file: false,
            has_short_ttls: false,
            is_in_shadow: false,
            strategy: "RoundRobin",
            has_priorities: false,
            has_one_address: false,
            keeps_read_limit: false,
        }
    }

    /// Returns the guess limit, or `None` if guessing is not limited.
    pub(crate) fn guess_limit(&self) -> Option<u32> {
        self.extra_guesses.unwrap_or(DEFAULT_EXTRA_GUESSES).try_into().ok()
    }

    /// Whether a restart of a proxy loses what it has learned.
    pub(crate) fn forgets(&self) -> bool {
        self.members == 1 && !self.has_state_file
    }
}
