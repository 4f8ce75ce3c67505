//! The metrics of the cluster. Without a cluster they exist with value 0.

use std::time::Duration;

pub use bindproxy_core::decision::ask_coordinator::LeaseResult;
use prometheus::{IntCounter, IntGauge, IntGaugeVec};

use super::histogram::Histogram;
use super::labels::CoreLabel as _;
pub use super::labels::{
    ClusterRejection, Completeness, MemberProblem, MessageDirection, MessageKind, PeerState, SyncResult,
};
use super::register::Registrar;
use super::table;

#[derive(Clone, Debug)]
pub struct ClusterMetrics {
    /// Addresses of other members that discovery found.
    pub discovered: IntGauge,
    /// Addresses that were ignored because discovery found too many.
    pub ignored: IntGauge,
    /// Messages that were dropped because a queue was full.
    pub dropped: IntCounter,
    /// Times that this member discarded its cached failures, because its cluster clock had to jump too far forward.
    pub clock_jumps: IntCounter,
    pub lockouts_prevented: IntCounter,
    /// Errors while accepting connections from members.
    pub accept_faults: IntCounter,
    member_problems: IntGaugeVec,
    peers: Vec<IntGauge>,
    links: Vec<IntGauge>,
    joined: Vec<IntGauge>,
    messages: Vec<Vec<IntCounter>>,
    bytes: Vec<IntCounter>,
    rejected: Vec<IntCounter>,
    propagation: Histogram,
    syncs: Vec<IntCounter>,
    leases: Vec<IntCounter>,
}

impl ClusterMetrics {
    pub(super) fn new(registrar: &Registrar<'_>) -> Self {
        let gauge = |family| registrar.gauges(family).with_label_values::<&str>(&[]);
        let counter = |family| registrar.counters(family).with_label_values::<&str>(&[]);
        let gauges = |family, labels: &[&str]| -> Vec<IntGauge> {
            let gauges = registrar.gauges(family);
            labels.iter().map(|label| gauges.with_label_values(&[label])).collect()
        };
        let counters = |family, labels: &[&str]| -> Vec<IntCounter> {
            let counters = registrar.counters(family);
            labels.iter().map(|label| counters.with_label_values(&[label])).collect()
        };
        let messages = registrar.counters(&table::CLUSTER_MESSAGES);
        let of_direction = |direction: &&str| -> Vec<IntCounter> {
            MessageKind::LABELS.iter().map(|kind| messages.with_label_values(&[direction, kind])).collect()
        };
        Self {
            discovered: gauge(&table::CLUSTER_DISCOVERED),
            ignored: gauge(&table::CLUSTER_OVER_BOUND),
            dropped: counter(&table::CLUSTER_DROPPED),
            clock_jumps: counter(&table::CLUSTER_CLOCK_JUMPS),
            lockouts_prevented: counter(&table::CLUSTER_LOCKOUTS_PREVENTED),
            accept_faults: counter(&table::CLUSTER_ACCEPT_FAULTS),
            member_problems: registrar.gauges(&table::CLUSTER_MEMBER_PROBLEM),
            peers: gauges(&table::CLUSTER_PEERS, PeerState::LABELS),
            links: gauges(&table::CLUSTER_LINKS, MessageDirection::LABELS),
            joined: gauges(&table::CLUSTER_JOINED, Completeness::LABELS),
            messages: MessageDirection::LABELS.iter().map(of_direction).collect(),
            bytes: counters(&table::CLUSTER_BYTES, MessageDirection::LABELS),
            rejected: counters(&table::CLUSTER_REJECTED, ClusterRejection::LABELS),
            propagation: registrar.histograms(&table::CLUSTER_PROPAGATION).with_label_values(&[]),
            syncs: counters(&table::CLUSTER_SYNCS, SyncResult::LABELS),
            leases: counters(&table::CLUSTER_LEASES, LeaseResult::LABELS),
        }
    }

    /// Sets the number of other members in this state.
    pub fn set_peers(&self, state: PeerState, count: usize) {
        self.peers[state as usize].set(i64::try_from(count).unwrap_or(i64::MAX));
    }

    /// Replaces the problems of the other members, which are given by node name.
    pub fn set_member_problems<'a>(&self, problems: impl Iterator<Item = (&'a str, MemberProblem)>) {
        self.member_problems.reset();
        for (member, problem) in problems {
            self.member_problems.with_label_values(&[member, MemberProblem::LABELS[problem as usize]]).set(1);
        }
    }

    /// Returns the number of open connections that this process opened (`Out`) or accepted (`In`).
    pub fn links(&self, opened: MessageDirection) -> &IntGauge {
        &self.links[opened as usize]
    }

    /// Records that this process has joined. `complete` is false if the time limit for joining passed first.
    pub fn set_joined(&self, complete: bool) {
        let which = if complete { Completeness::True } else { Completeness::False };
        for (index, gauge) in self.joined.iter().enumerate() {
            gauge.set(i64::from(index == which as usize));
        }
    }

    /// Counts a message and its bytes.
    pub fn message(&self, direction: MessageDirection, kind: MessageKind, length: usize) {
        self.messages[direction as usize][kind as usize].inc();
        self.bytes[direction as usize].inc_by(length as u64);
    }

    /// Counts a rejected cluster connection or gossiped cache update.
    pub fn rejected(&self, reason: ClusterRejection) {
        self.rejected[reason as usize].inc();
    }

    /// Records how long a gossiped cache update took to arrive.
    pub fn propagated(&self, taken: Duration) {
        self.propagation.observe(taken);
    }

    /// Counts an anti-entropy comparison with another member.
    pub fn synced(&self, result: SyncResult) {
        self.syncs[result as usize].inc();
    }

    /// Counts the result of asking a name's coordinating member for the right to send a bind (the lease).
    pub fn lease(&self, result: LeaseResult) {
        self.leases[result as usize].inc();
    }
}
