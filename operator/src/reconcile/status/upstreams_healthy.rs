//! `UpstreamsHealthy`: all pods reach all directory servers.
//!
//! If all failing servers have the same cause, the cause is the reason, because it tells the user whom to call. If
//! causes differ, or a server is reachable but does not serve, the reason is `AllDown` or `Degraded`. The message
//! always lists each server.

use bindproxy_client::in_terms_of_spec;
use bindproxy_status::UpstreamReason;

use super::judgement::{Judgement, Status, clipped};
use super::situation::Situation;
use super::upstreams::reports_about;
use crate::crd::UpstreamStatus;
use crate::names::named;
use crate::reconcile::outcome::ConditionType;

/// The longest quoted pod message about one directory server, in bytes.
const MAX_QUOTATION_BYTES: usize = 400;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Healthy,
    /// Some pods cannot use some directory servers, for different causes or because the servers do not serve.
    Degraded,
    /// No pod can use any directory server, for different causes or because the servers do not serve.
    AllDown,
    /// The host name has no address, or the DNS server does not answer.
    DNSFailed,
    /// The server refuses connections, or there is no route to it.
    ConnectFailed,
    /// No connection within `spec.upstreamPolicy.connectTimeoutSeconds`.
    ConnectTimeout,
    /// TLS failed, most often because `tls.ca` did not sign the certificate or because it has another name.
    TLSVerifyFailed,
    /// Logged-in clients hold all connections to the server. Other clients can log in, but cannot send other requests.
    HeldByClients,
    /// The directory server logs in every client as the account of the proxy's own certificate.
    OwnIdentity,
    /// The host leads back to the pods, so nothing is sent there.
    PointsAtItself,
    /// The server answers for its entries with a referral or an error, or not at all.
    DatabaseUnavailable,
    /// The server is a replica that does not have all entries yet.
    EntriesMissing,
    /// The server does not respond to binds, or rejects known-good passwords.
    LoginsFail,
    /// No pod has the directory server in its configuration yet, or a pod is still trying to reach it for the first time.
    NotAsked,
    NoPods,
    /// Pods are running, but none answered the operator. `status.upstreams` has their last answers.
    NotAnswered,
}

named!(Reason {
    Healthy,
    Degraded,
    AllDown,
    DNSFailed,
    ConnectFailed,
    ConnectTimeout,
    TLSVerifyFailed,
    HeldByClients,
    OwnIdentity,
    PointsAtItself,
    DatabaseUnavailable,
    EntriesMissing,
    LoginsFail,
    NotAsked,
    NoPods,
    NotAnswered
});

pub fn judge(situation: &Situation<'_>, entries: &[UpstreamStatus]) -> Judgement<Reason> {
    if let Some(unknown) = situation.unknown_without_answers(Reason::NoPods, Reason::NotAnswered) {
        return unknown;
    }
    let failing: Vec<&UpstreamStatus> =
        entries.iter().filter(|entry| entry.reason != UpstreamReason::Healthy).collect();
    let Some(first) = failing.first() else {
        if let Some(name) = pending(situation) {
            return Judgement::unknown(Reason::NotAsked, format!("not every pod has reached {name} yet"));
        }
        return match unknown_to_pods(situation, entries) {
            None => Judgement::holds(Reason::Healthy, "all pods reach all directory servers"),
            Some(name) => Judgement::unknown(Reason::NotAsked, format!("no pod has {name} in its configuration yet")),
        };
    };
    let is_shared = failing.iter().all(|entry| entry.reason == first.reason);
    let is_down = |entry: &UpstreamStatus| entry.healthy_pods == 0 && !entry.reason.is_up();
    let all_down = entries.iter().all(is_down) && unknown_to_pods(situation, entries).is_none();
    let extent = if all_down { Reason::AllDown } else { Reason::Degraded };
    let reason = if is_shared { of_cause(first.reason).unwrap_or(extent) } else { extent };
    Judgement::fails(reason, message(situation, entries, &failing, reason))
}

/// Returns a directory server that a pod has neither reached nor given up on.
fn pending<'a>(situation: &Situation<'a>) -> Option<&'a str> {
    let mut reports = situation.answers().flat_map(|(_, status)| &status.upstreams);
    reports.find(|report| report.pending).map(|report| report.name.as_str())
}

/// Returns a directory server of the spec that no pod reports yet.
fn unknown_to_pods<'a>(situation: &Situation<'a>, entries: &[UpstreamStatus]) -> Option<&'a str> {
    let asked = situation.spec.upstreams.iter().map(|upstream| upstream.name.as_str());
    let mut missing = asked.filter(|name| entries.iter().all(|entry| entry.name != *name));
    missing.next().filter(|_| !situation.is_frozen())
}

/// Returns the condition's reason for a cause of failure that all failing servers share.
fn of_cause(cause: UpstreamReason) -> Option<Reason> {
    match cause {
        UpstreamReason::DNSFailed => Some(Reason::DNSFailed),
        UpstreamReason::ConnectFailed => Some(Reason::ConnectFailed),
        UpstreamReason::ConnectTimeout => Some(Reason::ConnectTimeout),
        UpstreamReason::TLSVerifyFailed => Some(Reason::TLSVerifyFailed),
        UpstreamReason::HeldByClients => Some(Reason::HeldByClients),
        UpstreamReason::OwnIdentity => Some(Reason::OwnIdentity),
        UpstreamReason::PointsAtItself => Some(Reason::PointsAtItself),
        UpstreamReason::DatabaseUnavailable => Some(Reason::DatabaseUnavailable),
        UpstreamReason::EntriesMissing => Some(Reason::EntriesMissing),
        UpstreamReason::LoginsFail => Some(Reason::LoginsFail),
        UpstreamReason::Healthy | UpstreamReason::Unavailable => None,
    }
}

fn message(
    situation: &Situation<'_>,
    entries: &[UpstreamStatus],
    failing: &[&UpstreamStatus],
    reason: Reason,
) -> String {
    let before = situation
        .previous_condition(ConditionType::UpstreamsHealthy)
        .filter(|before| before.status == Status::False.as_str() && before.reason == reason.as_str());
    let before = before.map(|before| before.message.as_str());
    // While a pod does not respond, its part of the message would be missing, so the previous message is kept.
    if let Some(before) = before
        && situation.silent().next().is_some()
        && entries == situation.previous.upstreams
    {
        return before.to_owned();
    }
    let parts: Vec<String> =
        failing.iter().map(|entry| describe_upstream(situation, entry, before.unwrap_or_default())).collect();
    parts.join("; ")
}

/// Describes one directory server, with a message from one pod.
///
/// If the host has several addresses, the pods may name different ones in their errors, and others at the next poll. So
/// the message in the previous status is kept while any pod still reports it.
fn describe_upstream(situation: &Situation<'_>, entry: &UpstreamStatus, before: &str) -> String {
    let UpstreamStatus { name, healthy_pods, total_pods, reason, last_transition_time: _ } = entry;
    if *reason == UpstreamReason::HeldByClients {
        return format!(
            "{name}: in {} of {total_pods} pods, logged-in clients hold every connection; other clients can log in, \
             but are disconnected at their next request; raise spec.upstreamPolicy.maxConnectionsPerPod",
            total_pods - healthy_pods
        );
    }
    let reports = reports_about(situation, name);
    let extent = format!(
        "{healthy_pods} of {total_pods} pods {}",
        if reason.is_up() { "report it healthy" } else { "reach it" }
    );
    let messages =
        reports.iter().filter(|report| report.reason == *reason).filter_map(|report| report.message.as_deref());
    let texts: Vec<String> = messages
        .map(in_terms_of_spec)
        .map(|text| format!("{name} ({extent}): {}", clipped(&text, MAX_QUOTATION_BYTES)))
        .collect();
    let same = texts.iter().find(|text| before.contains(text.as_str()));
    same.or(texts.first()).cloned().unwrap_or_else(|| format!("{name} ({extent})"))
}
