//! Gives each address its tier, from the states of all addresses.

use super::reach::Reach;

/// How much the configuration prefers a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Preference {
    /// The rank of its upstream. Lower is better.
    pub priority: u64,
    pub upstream: usize,
    /// Its rank among the servers that DNS lists for the upstream.
    pub within_upstream: u32,
}

impl Preference {
    pub fn is_before(self, other: Self) -> bool {
        if self.upstream == other.upstream {
            self.within_upstream < other.within_upstream
        } else {
            self.priority < other.priority
        }
    }
}

/// Servers are tried in the order of these variants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tier {
    #[default]
    Healthy,
    /// It is still tried, because it may be back. In a rolling restart the second server stops before the checks have
    /// noticed the first one's return, and for some seconds the only running server counts as down.
    Down,
    /// It may lack entries, but no better server is left.
    Substitute,
    /// It answers, but requests fail there. That is worse for a client than waiting.
    Failing,
    /// It gets no clients. It would reject correct passwords and return short lists, which is worse than an error.
    Skipped,
}

/// What is known about an address's copy of the directory, from the best case to the worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Data {
    #[default]
    Usable,
    /// It provably lacks a `contextCSN` that another server shows.
    Partial,
    /// It denies a base entry that another server shows, and always has. It may only hide it.
    Denies,
    /// It has never accepted the service account, unlike another server.
    LacksAccount,
    /// It has lost something, but its access rules or the service account's password may only have changed.
    Emptied,
    Rebuilding,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Requests {
    #[default]
    Working,
    Failing,
    /// The checks have failed for longer than a pause of the server could explain.
    LongFailing,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Condition {
    pub(super) preference: Preference,
    /// False if DNS no longer lists the address, or if it has never answered. Clients do not wait for it then.
    pub(super) is_alternative: bool,
    pub(super) reach: Reach,
    pub(super) is_down: bool,
    pub(super) data: Data,
    pub(super) requests: Requests,
    /// True if it has not been [available](Self::is_available) for two minutes, or never was.
    pub(super) is_long_out: bool,
}

impl Condition {
    fn is_present(&self) -> bool {
        self.is_alternative && self.reach.takes_connections()
    }

    /// Returns true unless it is gone, failing, or rebuilding.
    pub(super) fn is_available(&self) -> bool {
        self.is_present() && self.requests == Requests::Working && self.data < Data::Emptied
    }

    /// Returns true if this address gets no clients because of `other`.
    fn waits_for(&self, other: &Self, is_standby: bool) -> bool {
        let is_better = other.is_present() && other.data < self.data.min(Data::Emptied);
        match self.data {
            Data::Usable => false,
            Data::Partial => is_better && other.requests != Requests::LongFailing,
            // A primary that only hides its entries must not lose its clients to a standby, which may be read-only.
            Data::Denies if !is_standby => {
                is_better && other.is_available() && !self.preference.is_before(other.preference)
            }
            Data::Denies | Data::LacksAccount => is_better,
            // The evidence is ambiguous, so it waits only for a server that a direct client would use too.
            Data::Emptied => {
                other.is_available()
                    || (is_better && !other.is_long_out && !self.preference.is_before(other.preference))
            }
            Data::Rebuilding => !other.is_long_out,
        }
    }
}

/// Returns the tier of `all[index]`. `is_standby` is true if the configuration prefers another server.
pub(super) fn tier(all: &[Condition], index: usize, is_standby: bool) -> Tier {
    let own = &all[index];
    let mut others = all.iter().enumerate().filter(|(other, _)| *other != index);
    if own.data != Data::Usable && others.any(|(_, other)| own.waits_for(other, is_standby)) {
        Tier::Skipped
    } else if own.requests != Requests::Working {
        Tier::Failing
    } else if own.data != Data::Usable && (own.data != Data::Denies || is_standby) {
        Tier::Substitute
    } else if own.is_down {
        Tier::Down
    } else {
        Tier::Healthy
    }
}
