//! `LockoutSafe`: one old password on a device cannot lock the user's account.
//!
//! The pods calculate this condition from the lockout policy of each directory server. The worst result counts. The
//! operator adds what a pod cannot see: pods that do not share their cache, and sidecars whose cache is lost when they
//! all stop.

use bindproxy_client::in_terms_of_spec;
use bindproxy_status::{PodStatus, Safety, UnprotectedReason};

use super::judgement::{Judgement, Status};
use super::member::{self, State};
use super::peers_connected::{self, alive_members, may_be_joining};
use super::situation::Situation;
use super::upstreams::worst;
use crate::identity::SIDECAR_LABEL;
use crate::names::named;
use crate::reconcile::observation::PodObservation;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Safe,
    /// The directory never locks an account.
    NoLockout,
    ThresholdTooLow,
    /// A listener is in shadow mode, which protects nobody.
    Shadow,
    /// The directory hides something that the pods need to protect an account.
    Unprotected,
    /// Pods are not connected to each other, and their failures can add up to the lockout threshold.
    Isolated,
    /// The member that keeps the cache of sidecars does not run, or is not connected to them.
    MemberMissing,
    /// `spec.directory` is set, but the directory does not show its lockout policy, or a server is down.
    PolicyUnreadable,
    /// A pod has not read the policy and the accounts yet.
    Pending,
    /// Neither `spec.directory` nor `spec.lockoutPolicy` is set.
    NotAsked,
    NoPods,
    /// Pods are running, but none answered the operator.
    NotAnswered,
}

named!(Reason {
    Safe,
    NoLockout,
    ThresholdTooLow,
    Shadow,
    Unprotected,
    Isolated,
    MemberMissing,
    PolicyUnreadable,
    Pending,
    NotAsked,
    NoPods,
    NotAnswered
});

pub fn judge(situation: &Situation<'_>, peers: peers_connected::Reason) -> Judgement<Reason> {
    let verdict = match member::situation(situation) {
        Some(member) if situation.live().next().is_none() => of_pods(&member, peers),
        Some(_) | None => of_pods(situation, peers),
    };
    if verdict.status == Status::False || verdict.reason == Reason::NoLockout {
        return verdict;
    }
    let missing = |cause: &str| {
        let effect = "whenever no sidecar runs, the cache is lost and each old password causes another failure";
        Judgement::fails(Reason::MemberMissing, format!("{effect}, because the operator's member {cause}"))
    };
    match member::state(situation) {
        State::Missing(why) => missing(&format!("does not run: {why}")),
        State::Running(pod, status) if is_cut_off(pod, status, situation) => missing(&format!(
            "{} is not connected to the sidecars; allow port {} between all pods with the label {SIDECAR_LABEL}",
            pod.name, situation.spec.cluster.port
        )),
        State::Starting => Judgement::unknown(Reason::Pending, "the operator's member is starting"),
        State::NotNeeded | State::Running(..) => verdict,
    }
}

fn is_cut_off(member: &PodObservation, status: &PodStatus, situation: &Situation<'_>) -> bool {
    let has_settled = |pod: &PodObservation| !may_be_joining(pod, situation.now);
    alive_members(status).is_empty() && has_settled(member) && situation.ready().any(has_settled)
}

fn of_pods(situation: &Situation<'_>, peers: peers_connected::Reason) -> Judgement<Reason> {
    if let Some(unknown) = situation.unknown_without_answers(Reason::NoPods, Reason::NotAnswered) {
        return unknown;
    }
    let Some((place, safety)) = worst(situation, |upstream| upstream.lockout, Safety::severity) else {
        return Judgement::unknown(Reason::NotAsked, "no pod reports a lockout policy");
    };
    if let Safety::Safe { failures, max_failures, old_passwords: _ } = safety
        && let Some(isolated) = of_isolated_pods(situation, peers, failures, max_failures)
    {
        return Judgement { message: format!("{place}: {}", isolated.message), ..isolated };
    }
    let (status, reason) = match safety {
        Safety::Safe { .. } => (Status::True, Reason::Safe),
        Safety::NoLockout => (Status::True, Reason::NoLockout),
        Safety::ThresholdTooLow { .. } => (Status::False, Reason::ThresholdTooLow),
        Safety::Shadow | Safety::Bypass => (Status::False, Reason::Shadow),
        Safety::Unprotected { gap: UnprotectedReason::OtherDomains } => (Status::Unknown, Reason::Unprotected),
        Safety::Unprotected { .. } => (Status::False, Reason::Unprotected),
        Safety::PolicyUnreadable | Safety::Down => (Status::Unknown, Reason::PolicyUnreadable),
        Safety::Pending => (Status::Unknown, Reason::Pending),
        Safety::NotAsked => (Status::Unknown, Reason::NotAsked),
    };
    Judgement { status, reason, message: format!("{place}: {}", in_terms_of_spec(&safety.to_string())) }
}

/// Judges the risk from groups of pods that are not connected to each other: each group forwards an old password once.
/// Pods that are still joining are not counted, unless they can never join.
fn of_isolated_pods(
    situation: &Situation<'_>,
    peers: peers_connected::Reason,
    failures: u32,
    max_failures: u32,
) -> Option<Judgement<Reason>> {
    let groups = u32::try_from(peers_connected::groups(situation)).ok().filter(|groups| *groups > 1)?;
    let isolated = format!("the pods form {groups} isolated groups");
    if situation.expired_certificates().any(|certificate| certificate.role == "cluster") {
        let effect = "so each new pod forwards an old password again; replace it";
        return Some(Judgement::fails(
            Reason::Isolated,
            format!("{isolated}: the cluster certificate has expired, {effect}"),
        ));
    }
    if peers != peers_connected::Reason::Partitioned {
        return None;
    }
    let failures = failures.saturating_mul(groups);
    let message = format!(
        "{isolated}, so an old password causes {failures} failures and the lockout threshold is {max_failures}; see \
         PeersConnected"
    );
    Some(if failures < max_failures {
        Judgement::holds(Reason::Safe, message)
    } else {
        Judgement::fails(Reason::Isolated, message)
    })
}
