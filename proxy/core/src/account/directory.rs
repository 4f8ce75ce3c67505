//! The facts about a directory that are needed to read its accounts.

use std::collections::{BTreeMap, BTreeSet};

use bindproxy_status::UnprotectedReason;

use super::clock::ClockLead;
use super::controller::FAILURE_COUNTER;
use super::expiry::ExpiryPolicy;
use super::grace::GraceLimits;
use super::kind::Kind;
use super::lockout::{Lockout, LockoutPolicy};
use super::policy::{self, Policies};
use super::state::Unreadable;
use super::time::DirectoryTime;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directory {
    pub kind: Kind,
    /// The entries below which password policies and names that are no DN are searched.
    pub base_dns: Vec<String>,
    /// True if `directory.baseDNs` names them.
    pub has_configured_bases: bool,
    pub naming_contexts: Vec<String>,
    /// The base DNs that show no account, although another one does. They are either empty or hidden.
    pub bases_without_accounts: Vec<String>,
    /// The subtrees whose policy masks those of their accounts.
    pub masking_subtrees: Vec<String>,
    /// When the service account stops working.
    pub own_expiry: Option<Expiry>,
    /// `directory.passThroughAuthentication`.
    pub passes_through: bool,
    pub is_global_catalog: bool,
    /// The domain of an Active Directory.
    pub domain: Domain,
    /// The strictest of all policies that the policy discovery has found. `None` if none is configured or readable.
    pub lockout: Option<Lockout>,
    pub policies: Policies,
    /// The password policies of OpenLDAP whose ages can be read. The other directories work out expiry themselves.
    pub expiry: Vec<ExpiryPolicy>,
    /// `passwordExp` in `cn=config` of 389 DS, if it can be read.
    pub has_global_expiry: Option<bool>,
    /// Those of FreeIPA.
    pub grace_limits: GraceLimits,
    /// The reason if the reader account can read no account at all.
    pub readable: Result<(), Unreadable>,
    /// What the policy discovery has found to be hidden or unknown, for at least one account.
    pub gaps: BTreeSet<UnprotectedReason>,
    /// For the gaps that an account has shown, the DN of one.
    pub gap_examples: BTreeMap<UnprotectedReason, String>,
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    pub at: DirectoryTime,
    /// False if the account itself expires.
    pub is_of_password: bool,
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
    /// True if another controller shows `badPwdCount`. Access rights are replicated, so this one would show it too.
    pub is_counter_shown_elsewhere: bool,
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
            has_configured_bases: false,
            naming_contexts: Vec::new(),
            bases_without_accounts: Vec::new(),
            masking_subtrees: Vec::new(),
            own_expiry: None,
            passes_through: false,
            is_global_catalog: false,
            domain: Domain::default(),
            lockout: configured,
            policies: Policies { configured, ..Policies::default() },
            expiry: Vec::new(),
            has_global_expiry: None,
            grace_limits: GraceLimits::default(),
            readable: Ok(()),
            gaps: BTreeSet::new(),
            gap_examples: BTreeMap::new(),
            hides_policy_references: false,
            shown: BTreeSet::new(),
            tracks_passwords: true,
            clock_lead: None,
        }
    }

    pub fn note_gap(&mut self, gap: UnprotectedReason, account: &str) {
        self.gaps.insert(gap);
        self.gap_examples.entry(gap).or_insert_with(|| account.to_owned());
    }

    /// Returns true if no known policy locks, but a hidden default policy or a password backend may.
    pub fn may_lock_unseen(&self) -> bool {
        let is_view_partial = self.policies.is_default_presumed || self.passes_through;
        self.lockout == Some(Lockout::Never) && self.policies.configured.is_none() && is_view_partial
    }

    /// Returns true if `other` proves that this domain controller does not hide `badPwdCount`, which is not replicated.
    /// A new controller has no account with that attribute.
    pub fn learns_counter_from(&self, other: &Self) -> bool {
        let is_same_domain = self.kind.counts_per_server() && self.domain.dns.eq_ignore_ascii_case(&other.domain.dns);
        is_same_domain && !self.is_global_catalog && !self.may_show_counter() && other.shown.contains(FAILURE_COUNTER)
    }

    pub(super) fn may_show_counter(&self) -> bool {
        self.shown.contains(FAILURE_COUNTER) || self.domain.is_counter_shown_elsewhere
    }

    pub fn has_hidden_policy(&self) -> bool {
        self.gaps.contains(&UnprotectedReason::HiddenPolicy)
    }

    /// Returns true if a policy may apply that could not be read.
    pub fn has_unknown_policy(&self) -> bool {
        self.has_hidden_policy() || !self.policies.covers_default_policy()
    }

    /// Returns the strictest policy, unless that would claim that no account is locked although a policy is unknown.
    pub fn known_lockout(&self) -> Option<Lockout> {
        self.lockout.filter(|lockout| *lockout != Lockout::Never || !self.has_unknown_policy())
    }

    /// Returns true if entries show every password change and every failure, so that no TTL has to end a cached failure.
    pub fn is_tracked(&self) -> bool {
        self.readable.is_ok() && !self.is_read_only() && !self.passes_through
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
