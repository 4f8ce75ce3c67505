//! Compares the members' settings, and applies `bindproxy bypass` or `cluster remove` to all members.

use std::collections::VecDeque;
use std::time::Duration;

use bindproxy_help_desk::api::{ChangeReport, ClusterReport};
use bindproxy_help_desk::words::{length, rfc3339};
use bindproxy_status::Safety;
use serde::{Deserialize, Serialize};

use super::query::{self, Query};
use super::{Answers, Api, upstreams};
use crate::admin::api::Requester;
use crate::bypass::BypassOrder;
use crate::cluster::overview::{KnownMembers, Profile, RemovalError};
use crate::cluster::peers::Gathered;
use crate::saves::Changed;
use crate::spent_tokens::{Token, TokenList};
use crate::upstream::safety::Circumstances;
use crate::worker::Shared;

/// How long `status` and a starting member wait if another member hangs.
const COMPARISON_LIMIT: Duration = Duration::from_secs(1);
const CHANGE_LIMIT: Duration = Duration::from_secs(5);
/// The maximum number of bypass commands that wait for [`Api::take_bypasses`].
const MAX_PENDING_BYPASSES: usize = 1000;

/// A `bindproxy bypass` that was requested here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BypassCommand {
    /// Zero ends the bypass.
    pub length: Duration,
    pub by: Requester,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ProfileReply {
    bypass: BypassOrder,
    profile: Profile,
    #[serde(default, skip_serializing_if = "TokenList::is_empty")]
    spent_tokens: TokenList,
}

pub(super) fn reply(shared: &Shared, bypass: BypassOrder, members: KnownMembers) -> ProfileReply {
    shared.bypass.adopt(bypass, shared.clock.now());
    shared.overview.merge(members);
    ProfileReply {
        bypass: shared.bypass.order(shared.clock.now()),
        profile: shared.overview.profile(),
        spent_tokens: shared.spent_tokens.list(),
    }
}

impl Api {
    /// Learns the other members' settings, the members that they know, the latest `bindproxy bypass` command, and the
    /// status page tokens that are no longer valid.
    pub async fn compare_members(&self) {
        self.exchange_profiles(KnownMembers::default(), COMPARISON_LIMIT).await;
    }

    /// Invalidates a status page token at the other members. Returns true if every member has confirmed it. The rest
    /// learn of it when they next compare their settings.
    pub(super) async fn spend_at_others(&self, token: Token) -> bool {
        let Answers { missing, .. } = self.ask_all(&Query::Spend { token }, true).await;
        missing.is_empty() && self.absent_members().is_empty()
    }

    /// Returns the cluster with its missing members and their differences.
    pub(super) fn cluster_report(&self) -> Option<ClusterReport> {
        self.peers.report().map(|report| self.shared.overview.complete(report))
    }

    /// Returns the configured and previously seen members that cannot be asked now.
    pub(super) fn absent_members(&self) -> Vec<String> {
        self.peers.report().map(|report| self.shared.overview.absent(&report)).unwrap_or_default()
    }

    pub(super) fn verdict(&self, circumstances: Circumstances) -> Option<Safety> {
        let targets = &self.settings.load().targets;
        Safety::worst(targets.upstreams().iter().filter_map(|it| upstreams::health(targets, it, circumstances).lockout))
    }

    /// Sends the latest `bindproxy bypass` command and `members` to every member. Returns which members have applied
    /// them.
    async fn exchange_profiles(&self, members: KnownMembers, limit: Duration) -> ChangeReport {
        let Shared { bypass, overview, clock, .. } = &*self.shared;
        overview.set_verdict(self.verdict(Circumstances::alone(clock.now())));
        let told = bypass.order(clock.now());
        let query = query::encoded(&Query::Profile { bypass: told, members });
        let Gathered { answers, missing } = self.peers.gather(Some(query), limit).await;
        let mut report = ChangeReport { unreachable: missing, ..ChangeReport::default() };
        let mut profiles = Vec::new();
        for (name, body) in answers {
            let reply: Option<ProfileReply> = body.as_deref().and_then(query::decoded);
            let names = if reply.is_some() { &mut report.acknowledged } else { &mut report.too_old };
            names.push(name.clone());
            if let Some(reply) = &reply {
                bypass.adopt(reply.bypass, clock.now());
                self.shared.spent_tokens.merge(reply.spent_tokens.clone(), clock.since_1970());
            }
            profiles.extend(reply.map(|reply| (name, reply.profile)));
        }
        if let Some(cluster) = self.peers.report() {
            overview.note_profiles(profiles, &cluster);
        }
        report.acknowledged.sort();
        report.acknowledged.insert(0, self.node_name.clone());
        report.too_old.sort();
        report
    }

    /// Like [`Self::exchange_profiles`]. The absent members and the `expected` ones must answer too, and all must save
    /// the change.
    async fn apply_to_all(&self, members: KnownMembers, expected: Vec<String>) -> ChangeReport {
        // `biased` sends the change before the request to save it. They run together, so that a member that hangs is
        // waited for only once.
        let (report, unsaved) = tokio::join!(
            biased;
            self.exchange_profiles(members, CHANGE_LIMIT),
            self.save_at_all(Changed::Orders, CHANGE_LIMIT)
        );
        let mut report = ChangeReport { unsaved, ..report };
        let ChangeReport { message: _, acknowledged, unreachable, too_old, unsaved } = &mut report;
        unsaved.retain(|it| acknowledged.contains(&it.member));
        unreachable.extend(self.absent_members().into_iter().chain(expected));
        unreachable.retain(|name| !acknowledged.contains(name) && !too_old.contains(name));
        unreachable.sort();
        unreachable.dedup();
        report
    }

    pub(super) async fn bypass_all(&self, command: BypassCommand, expected: Vec<String>) -> ChangeReport {
        let Shared { bypass, clock, .. } = &*self.shared;
        let issue = || bypass.issue(command.length, clock.since_1970(), clock.now()).number;
        let number = issue();
        {
            let mut pending = self.bypasses.lock();
            pending.truncate(MAX_PENDING_BYPASSES);
            pending.push_back(command.clone());
        }
        let mut report = self.apply_to_all(KnownMembers::default(), expected.clone()).await;
        // A member whose clock is ahead had a bypass command that takes precedence over this one, so no member has
        // applied this one yet.
        if bypass.order(clock.now()).number != number {
            issue();
            report = self.apply_to_all(KnownMembers::default(), expected).await;
        }
        let ended = if report.unreachable.is_empty() {
            "The bypass has ended, and the configured protection applies."
        } else {
            "The bypass has ended only at the members that answered."
        };
        let message = self.bypass_notice().map_or(ended.to_owned(), |notice| format!("From now on, {notice}."));
        ChangeReport { message, ..report }
    }

    /// Says until when `bindproxy bypass` forwards every bind, if a bypass is active.
    pub(super) fn bypass_notice(&self) -> Option<String> {
        let Shared { bypass, clock, .. } = &*self.shared;
        let remaining = Some(bypass.remaining(clock.now())).filter(|remaining| !remaining.is_zero())?;
        let until = rfc3339((clock.since_1970() + remaining).as_secs().cast_signed());
        Some(format!(
            "a bypass forwards every bind until {until} ({}), so old passwords and guesses can lock accounts; to end it \
             early, run `bindproxy bypass --end`",
            length(remaining.as_secs().next_multiple_of(if remaining.as_secs() < 60 { 1 } else { 60 }))
        ))
    }

    /// Returns the bypass commands since the last call.
    pub fn take_bypasses(&self) -> VecDeque<BypassCommand> {
        std::mem::take(&mut self.bypasses.lock())
    }

    pub(super) async fn remove_from_all(&self, name: &str, is_removed: bool) -> Result<ChangeReport, RemovalError> {
        self.compare_members().await;
        let cluster = self.peers.report().ok_or(RemovalError::NotStatic)?;
        let (name, change) = self.shared.overview.set_removed(name, is_removed, &cluster)?;
        tracing::info!(member = name, is_removed, "the list of members was changed");
        let mut report = self.apply_to_all(change, Vec::new()).await;
        report.unreachable.retain(|other| *other != name);
        let message = if is_removed { format!("Removed {name}.") } else { format!("{name} is a member again.") };
        Ok(ChangeReport { message, ..report })
    }
}
