//! Decides when to reconcile again. Pods send no notifications, so the operator polls them: often during a change,
//! seldom when all is well.

use std::time::Duration;

use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::Status;
use crate::crd::BindProxyStatus;
use crate::reconcile::outcome::ConditionType;

/// During a rollout or a change of the configuration.
const INTERVAL_DURING_CHANGE: Duration = Duration::from_secs(2);
/// During a problem that may last.
const INTERVAL_DURING_PROBLEM: Duration = Duration::from_secs(10);
/// After this time, a pod that is not ready is a problem and no longer a change in progress. Kubelets update files
/// within about 90 s.
const SETTLING_TIME: SignedDuration = SignedDuration::from_secs(180);

/// Returns the time until the next reconcile, at most `resync`, the interval for healthy BindProxies.
pub fn requeue_after(status: &BindProxyStatus, now: Timestamp, resync: Duration) -> Duration {
    let of = |condition: ConditionType| status.conditions.iter().find(|one| one.type_ == condition.as_str());
    let is = |condition, status: Status| of(condition).is_some_and(|one| one.status == status.as_str());
    let is_recent =
        |condition| of(condition).is_some_and(|one| now.duration_since(one.last_transition_time.0) < SETTLING_TIME);
    let is_settling = |condition| !is(condition, Status::True) && is_recent(condition);
    let is_under_way = is(ConditionType::Progressing, Status::True);
    // There are no pods to poll.
    if !is_under_way && of(ConditionType::Ready).is_some_and(|ready| ready.reason == "ScaledToZero") {
        return resync;
    }
    let awaits_directory = of(ConditionType::Ready).is_some_and(|ready| ready.reason == "DirectoryNotReached");
    if is_under_way
        || (awaits_directory && is_recent(ConditionType::Ready))
        || is_settling(ConditionType::ConfigApplied)
        || is_settling(ConditionType::Available)
    {
        return INTERVAL_DURING_CHANGE.min(resync);
    }
    let must_be_true = [
        ConditionType::Ready,
        ConditionType::UpstreamsHealthy,
        ConditionType::PeersConnected,
        ConditionType::RelaysHealthy,
    ];
    let accounts_are_fine = is(ConditionType::AccountStateReadable, Status::True)
        || of(ConditionType::AccountStateReadable).is_none_or(|readable| readable.reason == "NotAsked");
    if accounts_are_fine && must_be_true.into_iter().all(|condition| is(condition, Status::True)) {
        resync
    } else {
        INTERVAL_DURING_PROBLEM.min(resync)
    }
}
