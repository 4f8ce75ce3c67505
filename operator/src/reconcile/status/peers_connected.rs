//! `PeersConnected`: all ready pods are connected to each other.
//!
//! Pods that are not ready do not count, so a restart does not change the condition.

use std::collections::BTreeSet;

use bindproxy_status::{MemberState, PodStatus};
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::judgement::{Judgement, Status};
use super::situation::{Situation, number, quoted};
use crate::crd::PeerCount;
use crate::names::named;
use crate::reconcile::observation::PodObservation;
use crate::reconcile::outcome::ConditionType;

/// The time in which a new pod must find the others. The cluster's DNS may keep an outdated answer for 30 s.
const JOINING_TIME: SignedDuration = SignedDuration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Connected,
    SinglePod,
    /// Some ready pods are not connected to each other, so they do not share failed binds.
    Partitioned,
    /// Pods have just started and are not connected yet, or only one of several is ready.
    Joining,
    NoPods,
    /// Pods are running, but no ready one answered the operator.
    NotAnswered,
}

named!(Reason { Connected, SinglePod, Partitioned, Joining, NoPods, NotAnswered });

pub fn judge(situation: &Situation<'_>) -> (Judgement<Reason>, Option<PeerCount>) {
    let ready: BTreeSet<&str> = situation.ready().map(|pod| pod.name.as_str()).collect();
    let views: Vec<View<'_>> =
        situation.answers().filter(|(pod, _)| pod.ready).map(|(pod, status)| view(pod, status, &ready)).collect();
    let Some(fewest) = views.iter().map(|view| ready.len() - view.missing.len()).min() else {
        let pods = situation.applied_replicas() > 0 && !situation.observation.pods.is_empty();
        return (without_views(situation), situation.previous.peers.filter(|_| pods));
    };
    let count = PeerCount { expected: number(ready.len()), alive: number(fewest) };
    (with_views(situation, &ready, &views), Some(count))
}

/// The peers as one ready pod sees them.
struct View<'a> {
    pod: &'a str,
    joined: bool,
    /// Ready pods that this pod is not connected to.
    missing: Vec<&'a str>,
}

fn view<'a>(pod: &'a PodObservation, status: &'a PodStatus, ready: &BTreeSet<&'a str>) -> View<'a> {
    let alive = alive_members(status);
    View {
        pod: &pod.name,
        joined: status.cluster.as_ref().is_none_or(|cluster| cluster.joined),
        missing: ready.iter().copied().filter(|name| *name != pod.name && !alive.contains(name)).collect(),
    }
}

pub(super) fn alive_members(status: &PodStatus) -> BTreeSet<&str> {
    let members = status.cluster.iter().flat_map(|cluster| &cluster.members);
    members.filter(|member| member.state == MemberState::Alive).map(|member| member.name.as_str()).collect()
}

/// Counts the groups of ready pods that have no connection to each other.
pub(super) fn groups(situation: &Situation<'_>) -> usize {
    let mut groups: Vec<BTreeSet<&str>> = Vec::new();
    for (pod, status) in situation.answers().filter(|(pod, _)| pod.ready) {
        let mut group = alive_members(status);
        group.insert(&pod.name);
        let (apart, connected): (Vec<_>, Vec<_>) = groups.into_iter().partition(|other| other.is_disjoint(&group));
        group.extend(connected.into_iter().flatten());
        groups = apart;
        groups.push(group);
    }
    groups.len()
}

fn with_views(situation: &Situation<'_>, ready: &BTreeSet<&str>, views: &[View<'_>]) -> Judgement<Reason> {
    let wanted = situation.applied_replicas();
    if wanted <= 1 && ready.len() == 1 {
        return Judgement::holds(Reason::SinglePod, "a single pod has no peers");
    }
    let apart: Vec<&View<'_>> = views.iter().filter(|view| !view.missing.is_empty()).collect();
    if !apart.is_empty() {
        // A missing connection is expected while the pod at either end is still joining. Any other is a partition.
        let joining =
            |name: &str| views.iter().any(|view| view.pod == name && !view.joined) || is_young(situation, name);
        let is_joining = apart.iter().all(|view| joining(view.pod) || view.missing.iter().all(|name| joining(name)));
        let reason = if is_joining || has_just_started(situation) { Reason::Joining } else { Reason::Partitioned };
        let lines: Vec<String> =
            apart.iter().map(|view| format!("{} is not connected to {}", view.pod, view.missing.join(", "))).collect();
        return Judgement::fails(reason, lines.join("; "));
    }
    if ready.len() == 1 {
        return Judgement::fails(Reason::Joining, format!("only one of {wanted} pods is ready"));
    }
    Judgement::holds(Reason::Connected, "all ready pods are connected to each other")
}

/// The last pod of a rollout may get the addresses of deleted pods from DNS, and start alone. A container restart does
/// not reset the pod's age, because a pod that keeps crashing would otherwise hide a partition.
fn is_young(situation: &Situation<'_>, name: &str) -> bool {
    situation.ready().any(|pod| pod.name == name && may_be_joining(pod, situation.now))
}

pub(super) fn may_be_joining(pod: &PodObservation, now: Timestamp) -> bool {
    pod.created.as_ref().is_some_and(|created| now.duration_since(created.0) < JOINING_TIME)
}

/// Returns true if the first pods have only just begun to look for each other.
///
/// They start together, and DNS names them one by one. `corp-0` and `corp-1` may both have joined `corp-2` a moment
/// before they find each other, and that is no partition. They need not be young, because their image may have taken
/// minutes to pull.
fn has_just_started(situation: &Situation<'_>) -> bool {
    if let Some(available) = situation.previous_condition(ConditionType::Available)
        && available.status == Status::True.as_str()
        && situation.now.duration_since(available.last_transition_time.0) >= JOINING_TIME
    {
        return false;
    }
    let Some(before) = situation.previous_condition(ConditionType::PeersConnected) else { return false };
    let is_recent = situation.now.duration_since(before.last_transition_time.0) < JOINING_TIME;
    before.reason == Reason::NoPods.as_str() || (before.reason == Reason::Joining.as_str() && is_recent)
}

fn without_views(situation: &Situation<'_>) -> Judgement<Reason> {
    if let Some((pod, why)) = situation.silent().find(|(pod, _)| pod.ready) {
        return Judgement::unknown(
            Reason::NotAnswered,
            format!("no ready pod answers the operator; {}: {}", pod.name, quoted(why)),
        );
    }
    if situation.answers().next().is_some() {
        return Judgement::fails(Reason::Joining, "no pod is ready yet");
    }
    Judgement::unknown(Reason::NoPods, "no pod is running")
}
