//! What one member knows about the cluster as a whole: which members are missing, and how their settings differ.
//!
//! No decision about a bind depends on it.

pub mod fingerprints;
mod known;
mod saved;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use bindproxy_help_desk::api::{ClusterReport, MissingReason};
use bindproxy_status::{MemberState, Safety, UnprotectedReason};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use self::fingerprints::{Fingerprints, HASH_KEY, SOFT_LOCKOUT};
use self::known::Sightings;
pub use self::known::{Answer, KnownMembers};
pub use self::saved::{INVITED_MEMBERS_FILE, SavedMembers};
pub use self::warnings::warnings;

/// What this member expects of the other members: that they stay present, that they have the same settings, or neither.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Oversight {
    /// With static discovery: members are expected to stay until they are removed, and to have the same settings.
    PresenceAndSettings,
    /// With DNS discovery, and in pods: members come and go, so only their settings are compared.
    Settings,
    /// Nothing is expected without a cluster, or with the operator, which rolls out the settings and reports the least
    /// protected pod itself.
    #[default]
    #[serde(other)]
    Nothing,
}

/// What a member tells the others about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Profile {
    oversight: Oversight,
    fingerprints: Fingerprints,
    /// The member's own assessment of whether an old password can lock an account. It ignores the other members, or two
    /// members would keep each other's outdated assessment alive.
    verdict: Option<Safety>,
    members: KnownMembers,
}

#[derive(Debug, Error, PartialEq, Eq)]
pub enum RemovalError {
    #[error(
        "only a cluster of hosts with cluster.discovery.static remembers its members, so there is nothing to remove"
    )]
    NotStatic,
    #[error("name: no member has this name; `bindproxy status` lists the missing ones")]
    Unknown,
    #[error("name: this member is running; stop it first, and run this command on a host that stays")]
    Running,
}

#[derive(Debug, Default)]
pub struct Overview(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    own: Profile,
    own_name: String,
    others: BTreeMap<String, Profile>,
    sightings: Sightings,
}

impl Overview {
    /// `listed` has the entries of `cluster.discovery.static`.
    pub fn start(&self, own_name: String, oversight: Oversight, listed: impl Iterator<Item = String>) {
        let mut state = self.0.lock();
        state.own_name = own_name;
        state.own.oversight = oversight;
        state.sightings.listed = listed.map(|entry| (entry, None)).collect();
    }

    pub fn oversight(&self) -> Oversight {
        self.0.lock().own.oversight
    }

    pub fn set_fingerprints(&self, fingerprints: Fingerprints) {
        self.0.lock().own.fingerprints = fingerprints;
    }

    pub fn set_verdict(&self, verdict: Option<Safety>) {
        self.0.lock().own.verdict = verdict;
    }

    pub fn profile(&self) -> Profile {
        self.0.lock().own.clone()
    }

    pub fn members(&self) -> KnownMembers {
        self.0.lock().own.members.clone()
    }

    pub fn merge(&self, members: KnownMembers) {
        let state = &mut *self.0.lock();
        if state.remembers() {
            state.own.members.merge(members, &state.own_name);
        }
    }

    pub(super) fn note_addresses(&self, entry: &str, addresses: BTreeSet<SocketAddr>) {
        if let Some(known) = self.0.lock().sightings.listed.get_mut(entry) {
            *known = Some(addresses);
        }
    }

    /// `answers` returns what has answered at each address, given this member's name.
    pub(super) fn note_answers(&self, answers: impl FnOnce(&str) -> BTreeMap<SocketAddr, Answer>) {
        let mut state = self.0.lock();
        if state.remembers() {
            state.sightings.answers = answers(&state.own_name);
        }
    }

    pub(super) fn remembered_addresses(&self) -> BTreeSet<SocketAddr> {
        let state = self.0.lock();
        state.own.members.addresses(&state.own_name)
    }

    /// Returns true if this entry of `cluster.discovery.static` is no longer dialed.
    pub(super) fn is_obsolete(&self, entry: &str) -> bool {
        self.0.lock().own.members.is_obsolete(entry)
    }

    /// Records the profiles (self-descriptions) that the other members have sent in one round of queries. A member
    /// that has not replied keeps its last profile while it is connected.
    pub fn note_profiles(&self, replies: Vec<(String, Profile)>, report: &ClusterReport) {
        let state = &mut *self.0.lock();
        let mut met = BTreeSet::from([report.node.clone()]);
        for (name, mut profile) in replies {
            if profile.oversight == Oversight::PresenceAndSettings {
                met.insert(name.clone());
            }
            if state.remembers() {
                state.own.members.merge(std::mem::take(&mut profile.members), &state.own_name);
            }
            state.others.insert(name, profile);
        }
        let present = present(report);
        state.others.retain(|name, _| present.contains(name.as_str()));
        if state.remembers() {
            let is_remembered = |name: &&str| met.contains(*name) || state.own.members.contains(name);
            let present = present.into_iter().filter(is_remembered).collect();
            state.own.members.meet(&present, &state.own_name, &state.sightings);
        }
    }

    /// Returns the listed and remembered members that a change cannot reach now, including those that are restarting.
    pub fn absent(&self, report: &ClusterReport) -> Vec<String> {
        let state = self.0.lock();
        state.own.members.absent(&present(report), &state.sightings).into_iter().map(|member| member.name).collect()
    }

    /// Adds the missing members, and the differences in the members' settings, to the report.
    pub fn complete(&self, mut report: ClusterReport) -> ClusterReport {
        let state = self.0.lock();
        let mut missing = state.own.members.absent(&present(&report), &state.sightings);
        // The report shows a member as `left` or `suspect` for a minute, so a restart causes no warning.
        missing.retain(|absent| {
            let is_shown = report.members.iter().any(|member| member.name == absent.name);
            absent.reason.is_running() || (!is_shown && absent.reason != MissingReason::Unknown)
        });
        report.missing = missing;
        for member in report.members.iter_mut().filter(|member| member.state == MemberState::Alive) {
            member.removed = state.own.members.is_removed(&member.name);
            if let Some(profile) = state.others.get(&member.name).filter(|_| state.own.oversight != Oversight::Nothing)
            {
                member.comparison = state.own.fingerprints.compare(&profile.fingerprints);
                member.lockout = profile.verdict;
            }
        }
        report
    }

    /// Removes a member, or undoes its removal. Returns its node name, and the change to send to the other members.
    pub fn set_removed(
        &self,
        name: &str,
        is_removed: bool,
        report: &ClusterReport,
    ) -> Result<(String, KnownMembers), RemovalError> {
        let state = &mut *self.0.lock();
        if !state.remembers() {
            return Err(RemovalError::NotStatic);
        }
        let name = state.own.members.find(name, &state.sightings).ok_or(RemovalError::Unknown)?;
        if is_removed && present(report).contains(name.as_str()) {
            return Err(RemovalError::Running);
        }
        let change = state.own.members.set_removed(&name, is_removed, &state.sightings);
        Ok((name, change))
    }
}

impl State {
    fn remembers(&self) -> bool {
        self.own.oversight == Oversight::PresenceAndSettings
    }
}

fn present(report: &ClusterReport) -> BTreeSet<&str> {
    let alive = report.members.iter().filter(|member| member.state == MemberState::Alive);
    alive.map(|member| member.name.as_str()).chain([report.node.as_str()]).collect()
}

/// Returns the lockout risk of the least protected other member, if it is known not to be safe. `report` must already
/// include the missing members and the differences in settings.
pub fn weakest(report: &ClusterReport) -> Option<Safety> {
    let unprotected = |gap| Safety::Unprotected { gap };
    let mut verdicts = Vec::new();
    for member in &report.members {
        verdicts.extend(member.lockout.filter(|it| it.is_at_risk() || *it == Safety::Shadow));
        // A different hashing key or different soft lockout settings are a risk that no member's own safety assessment
        // shows.
        let differs = |section| member.comparison.as_ref().is_some_and(|it| it.settings.iter().any(|it| it == section));
        verdicts.extend(differs(HASH_KEY).then_some(unprotected(UnprotectedReason::DifferentKey)));
        verdicts.extend(differs(SOFT_LOCKOUT).then_some(unprotected(UnprotectedReason::DifferentSoftLockout)));
    }
    let is_split = report.missing.iter().any(|member| member.reason.is_running());
    verdicts.extend(is_split.then_some(unprotected(UnprotectedReason::SeparatedMember)));
    Safety::worst(verdicts.into_iter())
}
