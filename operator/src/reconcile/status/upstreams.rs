//! `status.upstreams`: the directory servers, summarized over all pods.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use bindproxy_status::{UpstreamHealth, UpstreamReason};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::situation::{Situation, number};
use crate::crd::UpstreamStatus;

/// The API's limit for the list.
const MAX_UPSTREAMS: usize = 16;

/// Returns the directory servers in the order of the spec. While no pod answers, the previous list stays.
pub(super) fn entries(situation: &Situation<'_>) -> Vec<UpstreamStatus> {
    if situation.answers().next().is_none() {
        let pods = situation.applied_replicas() > 0 && !situation.observation.pods.is_empty();
        return if pods { situation.previous.upstreams.clone() } else { Vec::new() };
    }
    names(situation).into_iter().filter_map(|name| entry(situation, name)).take(MAX_UPSTREAMS).collect()
}

/// Returns the servers in the spec. If that is not applied, the servers that pods still use are added.
fn names<'a>(situation: &Situation<'a>) -> Vec<&'a str> {
    let mut names: Vec<&str> = situation.spec.upstreams.iter().map(|upstream| upstream.name.as_str()).collect();
    if situation.is_frozen() || situation.answers().any(|(_, status)| status.config_error.is_some()) {
        let mut known: BTreeSet<&str> = names.iter().copied().collect();
        let reported = situation.answers().flat_map(|(_, status)| &status.upstreams);
        names.extend(reported.map(|upstream| upstream.name.as_str()).filter(|name| known.insert(name)));
    }
    names
}

/// Returns the reports about one directory server, from the pods that have found out whether they reach it.
pub(super) fn reports_about<'a>(situation: &Situation<'a>, name: &str) -> Vec<&'a UpstreamHealth> {
    let reported = situation.answers().flat_map(|(_, status)| &status.upstreams);
    reported.filter(|upstream| upstream.name == name && !upstream.pending).collect()
}

/// Returns the worst of the pods' reports about their directory servers, and its origin: the server, and also the pod
/// if other pods report something different about that server.
pub(super) fn worst<'a, T: Copy + PartialEq, B: Ord>(
    situation: &Situation<'a>,
    report: impl Fn(&'a UpstreamHealth) -> Option<T>,
    severity: impl Fn(T) -> B,
) -> Option<(String, T)> {
    let mut reports = Vec::new();
    for (pod, status) in situation.answers() {
        let reported =
            status.upstreams.iter().filter_map(|upstream| Some((&pod.name, &upstream.name, report(upstream)?)));
        reports.extend(reported);
    }
    // `min_by_key` returns the first of several equal ones.
    let &(pod, upstream, worst) = reports.iter().min_by_key(|(_, _, report)| Reverse(severity(*report)))?;
    let is_shared = reports.iter().all(|(_, about, report)| *about != upstream || *report == worst);
    Some((if is_shared { upstream.clone() } else { format!("{upstream} in {pod}") }, worst))
}

/// Summarizes one directory server; `None` if no pod reports it.
fn entry(situation: &Situation<'_>, name: &str) -> Option<UpstreamStatus> {
    let reports = reports_about(situation, name);
    if reports.is_empty() {
        return None;
    }
    let failing: Vec<UpstreamReason> = reports.iter().filter_map(|report| cause(report)).collect();
    let before = situation.previous.upstreams.iter().find(|before| before.name == name);
    let silent = situation.silent().filter(|(pod, _)| pod.ready).count();
    if let Some(before) = before.filter(|before| silent > 0 && silent_pods_explain(before, failing.len(), silent)) {
        return Some(before.clone());
    }
    let reason = common_reason(&failing, before.map(|before| before.reason));
    let since = before.filter(|before| before.reason == reason).and_then(|before| before.last_transition_time.clone());
    Some(UpstreamStatus {
        name: name.to_owned(),
        healthy_pods: number(reports.len() - failing.len()),
        total_pods: number(reports.len()),
        reason,
        last_transition_time: Some(since.unwrap_or(Time(super::whole_seconds(situation.now)))),
    })
}

/// Returns true if the previous state may still hold, because the unresponsive pods could account for the difference.
///
/// Suppose only `corp-2` cannot reach dc2, and it misses one poll. Going by the other two pods, dc2 would become
/// healthy and fail again at the next poll, each time with an event.
fn silent_pods_explain(before: &UpstreamStatus, failing: usize, silent: usize) -> bool {
    let failing_before = usize::try_from(before.total_pods - before.healthy_pods).unwrap_or(0);
    (failing..=failing + silent).contains(&failing_before)
}

/// Returns the reason why a pod does not use a server, or not for all clients.
fn cause(report: &UpstreamHealth) -> Option<UpstreamReason> {
    match (report.up, report.reason) {
        (true, reason) => (reason.is_up() && reason != UpstreamReason::Healthy).then_some(reason),
        // The report contradicts itself. The pod does not use the server, so it counts as unavailable.
        (false, UpstreamReason::Healthy) => Some(UpstreamReason::Unavailable),
        (false, reason) => Some(reason),
    }
}

/// Chooses one reason for all pods. The previous one stays while any pod still reports it, so that the status does not
/// flap. Otherwise the most frequent one wins, and among equally frequent ones, the one that a user can best fix.
fn common_reason(failing: &[UpstreamReason], before: Option<UpstreamReason>) -> UpstreamReason {
    const LEAST_TO_MOST_ACTIONABLE: [UpstreamReason; 11] = [
        UpstreamReason::HeldByClients,
        UpstreamReason::LoginsFail,
        UpstreamReason::DatabaseUnavailable,
        UpstreamReason::EntriesMissing,
        UpstreamReason::Unavailable,
        UpstreamReason::ConnectTimeout,
        UpstreamReason::ConnectFailed,
        UpstreamReason::DNSFailed,
        UpstreamReason::TLSVerifyFailed,
        UpstreamReason::OwnIdentity,
        UpstreamReason::PointsAtItself,
    ];
    if failing.is_empty() {
        return UpstreamReason::Healthy;
    }
    if let Some(before) = before.filter(|before| failing.contains(before)) {
        return before;
    }
    let frequency = |reason: &UpstreamReason| failing.iter().filter(|one| *one == reason).count();
    // `max_by_key` returns the last of several equal ones.
    LEAST_TO_MOST_ACTIONABLE.into_iter().max_by_key(frequency).unwrap_or(UpstreamReason::Unavailable)
}

/// Returns true if only pods that deliberately report themselves as unready fail to reach a server. They get no
/// clients, so all logins work.
fn fails_only_where_kept_unready(situation: &Situation<'_>, entry: &UpstreamStatus) -> bool {
    let kept_unready = situation.answers().filter(|(pod, status)| status.kept_unready && !pod.ready);
    let reports = kept_unready.flat_map(|(_, status)| &status.upstreams);
    let failing = reports.filter(|report| report.name == entry.name && cause(report).is_some()).count();
    entry.healthy_pods > 0 && entry.healthy_pods + number(failing) == entry.total_pods
}

/// Returns for example "2/3": all pods that get clients reach two of three servers.
pub(super) fn summary(situation: &Situation<'_>, entries: &[UpstreamStatus]) -> Option<String> {
    let healthy = entries
        .iter()
        .filter(|entry| entry.reason == UpstreamReason::Healthy || fails_only_where_kept_unready(situation, entry))
        .count();
    (!entries.is_empty()).then(|| format!("{healthy}/{}", entries.len()))
}
