//! What the proxy needs to know about a directory to read its accounts.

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
    /// The entries below which the proxy searches for password policies and for bind names that are not DNs.
    pub base_dns: Vec<String>,
    /// True if the base DNs come from `directory.baseDNs`.
    pub has_configured_bases: bool,
    pub naming_contexts: Vec<String>,
    /// The base DNs under which no account is visible, although accounts are visible under another base DN. They are
    /// either empty or hidden.
    pub bases_without_accounts: Vec<String>,
    /// The subtrees whose password policy masks the accounts' own policies in search results.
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
    /// The grace login limits of FreeIPA's password policies.
    pub grace_limits: GraceLimits,
    /// An error with the reason if the service account cannot read any account.
    pub readable: Result<(), Unreadable>,
    /// The reasons why accounts may be unprotected: what the policy discovery has found to be hidden or unknown, for at
    /// least one account.
    pub gaps: BTreeSet<UnprotectedReason>,
    /// For each reason why an account may be unprotected, the DN of one account in which it was found.
    pub gap_examples: BTreeMap<UnprotectedReason, String>,
    /// True if the policy discovery has found an account that hides which policy it names.
    pub hides_policy_references: bool,
    /// The attributes that were seen with a value. For any other attribute, the service account may have permission to
    /// search it but not to read it, so a working filter does not prove that a missing value is really absent.
    pub shown: BTreeSet<&'static str>,
    /// True if the time of a password change is known. 389 DS may report only when the entry was last modified.
    pub tracks_passwords: bool,
    /// How far the directory's clock is ahead of this host's. `None` if the directory does not report its time.
    pub clock_lead: Option<ClockLead>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    pub at: DirectoryTime,
    /// True if the password expires, and false if the account itself does.
    pub is_of_password: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Domain {
    /// The DNS name of the domain, such as `corp.example`.
    pub dns: String,
    /// The NetBIOS name of the domain, such as `CORP`; empty until it has been read.
    pub netbios: String,
    /// The other suffixes that Windows accepts after `user@`: the other domains of the forest, and its `uPNSuffixes`.
    pub suffixes: Vec<String>,
    /// Samba accepts fewer name formats than Windows.
    pub is_samba: bool,
    /// The name of the controller that has answered the policy discovery.
    pub controller: Option<String>,
    /// The name of the controller to which all others forward their failures, and which locks accounts based on the
    /// total. `None` if it cannot be read, and with Samba, whose controllers count independently.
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
    /// Returns a directory that hides no attributes, and for which only the configured policy is known.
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
        self.gaps.contains(&UnprotectedReason::HiddenPolicy) || self.has_early_lockout()
    }

    /// Returns true if an account was locked sooner than its known policy allows.
    pub fn has_early_lockout(&self) -> bool {
        self.gaps.contains(&UnprotectedReason::EarlyLockout)
    }

    /// Returns true if a policy may apply that could not be read.
    pub fn has_unknown_policy(&self) -> bool {
        self.has_hidden_policy() || !self.policies.covers_default_policy()
    }

    /// Returns the strictest policy, or `None` if that would imply that accounts are never locked while some policy is
    /// unknown.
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
