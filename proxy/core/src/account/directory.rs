//! The facts about a directory that are needed to read its accounts.

use std::collections::BTreeSet;

use bindproxy_status::UnprotectedReason;

use super::clock::ClockLead;
use super::expiry::ExpiryPolicy;
use super::grace::GraceLimits;
use super::kind::Kind;
use super::lockout::{Lockout, LockoutPolicy};
use super::policy::{self, Policies};
use super::state::Unreadable;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directory {
    pub kind: Kind,
    /// The entries below which password policies and names that are no DN are searched.
    pub base_dns: Vec<String>,
    /// The domain of an Active Directory.
    pub domain: Domain,
    /// The strictest of all policies that the policy discovery has found. `None` if none is configured or readable.
    pub lockout: Option<Lockout>,
    pub policies: Policies,
    /// The password policies of OpenLDAP whose ages can be read. The other directories work out expiry themselves.
    pub expiry: Vec<ExpiryPolicy>,
    /// Those of FreeIPA.
    pub grace_limits: GraceLimits,
    /// The reason if the reader account can read no account at all.
    pub readable: Result<(), Unreadable>,
    /// What the policy discovery has found to be hidden or unknown, for at least one account.
    pub gaps: BTreeSet<UnprotectedReason>,
    /// True if the policy discovery has found an account that hides which policy it names.
    pub hides_policy_references: bool,
    /// The attributes that were seen with a value. For any other, the reader account may have the right to search it
    /// but not to read it, so a filter that works does not prove that a missing value is really absent.
    pub shown: BTreeSet<&'static str>,
    /// True if the time of a password's change is known. 389 DS may tell only that of the entry.
    pub tracks_passwords: bool,
    /// The lead of the directory's clock over this host's. `None` if the directory does not tell its time.
    pub clock_lead: Option<ClockLead>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Domain {
    /// As in `corp.example`.
    pub dns: String,
    /// As in `CORP`; empty until it was read.
    pub netbios: String,
    /// The other suffixes that Windows accepts after `user@`: the other domains of the forest, and its `uPNSuffixes`.
    pub suffixes: Vec<String>,
    /// Samba takes fewer forms of names than Windows.
    pub is_samba: bool,
    /// The name of the controller that has answered the policy discovery.
    pub controller: Option<String>,
    /// The name of the controller to which all others pass their failures, and which locks by the sum. `None` if it
    /// cannot be read, and at Samba, whose controllers each count by themselves.
    pub pdc_emulator: Option<String>,
}

impl Domain {
    /// Returns whether the controller with this name is the PDC emulator, if that is known and matters.
    pub fn is_pdc_emulator(&self, controller: &str) -> Option<bool> {
        Some(policy::folded(self.pdc_emulator.as_ref()?) == policy::folded(controller))
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        [&self.netbios, &self.dns].into_iter().filter(|name| !name.is_empty())
    }
}

impl Directory {
    /// Returns a directory that shows everything, and of whose policies only the configured one is known.
    pub fn new(kind: Kind, configured: Option<Lockout>) -> Self {
        Self {
            kind,
            base_dns: Vec::new(),
            domain: Domain::default(),
            lockout: configured,
            policies: Policies { configured, ..Policies::default() },
            expiry: Vec::new(),
            grace_limits: GraceLimits::default(),
            readable: Ok(()),
            gaps: BTreeSet::new(),
            hides_policy_references: false,
            shown: BTreeSet::new(),
            tracks_passwords: true,
            clock_lead: None,
        }
    }

    pub fn has_hidden_policy(&self) -> bool {
        self.gaps.contains(&UnprotectedReason::HiddenPolicy)
    }

    /// Returns true for a read-only domain controller.
    pub fn is_read_only(&self) -> bool {
        self.gaps.contains(&UnprotectedReason::ReadOnlyController)
    }

    pub fn set_read_only(&mut self) {
        self.gaps.insert(UnprotectedReason::ReadOnlyController);
    }

    /// Returns the strictest policy, which is for names whose account is not known.
    pub fn policy(&self) -> Option<LockoutPolicy> {
        self.lockout.and_then(Lockout::policy)
    }
}
