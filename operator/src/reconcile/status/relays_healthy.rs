//! `RelaysHealthy`: all pods reach all targets of the relays that listeners use.
//!
//! A pod detects that a target is down when it fails to connect a client to that target.

use std::collections::BTreeMap;

use bindproxy_status::{RelayReport, RelayTargetReport};

use super::judgement::Judgement;
use super::situation::{Situation, quoted};
use crate::names::named;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Healthy,
    /// No listener has a relay.
    NoRelays,
    /// Some targets are down. Clients are connected to the others.
    Degraded,
    /// A pod cannot reach any target of a relay, so it disconnects the relay's clients.
    AllDown,
    NoPods,
    /// Pods are running, but none answered the operator.
    NotAnswered,
}

named!(Reason { Healthy, NoRelays, Degraded, AllDown, NoPods, NotAnswered });

pub fn judge(situation: &Situation<'_>) -> Judgement<Reason> {
    if let Some(unknown) = situation.unknown_without_answers(Reason::NoPods, Reason::NotAnswered) {
        return unknown;
    }
    let reports: Vec<&RelayReport> = situation.answers().flat_map(|(_, status)| &status.relays).collect();
    if reports.is_empty() {
        return Judgement::holds(Reason::NoRelays, "no listener has a relay");
    }
    let targets = targets(&reports);
    let failing: Vec<String> = targets.iter().filter_map(|(name, reports)| failure(name, reports)).collect();
    if failing.is_empty() {
        return Judgement::holds(Reason::Healthy, "no relay target is known to be down");
    }
    let is_cut_off = |relay: &&RelayReport| relay.targets.iter().all(|target| !target.up);
    let reason = if reports.iter().any(is_cut_off) { Reason::AllDown } else { Reason::Degraded };
    Judgement::fails(reason, failing.join("; "))
}

/// Returns the reports of all pods about each target, by the names of relay and target.
fn targets<'a>(reports: &[&'a RelayReport]) -> BTreeMap<String, Vec<&'a RelayTargetReport>> {
    let mut targets: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for relay in reports {
        for target in &relay.targets {
            targets.entry(format!("{}/{}", relay.name, target.name)).or_default().push(target);
        }
    }
    targets
}

/// Describes a target that some pods do not reach, with the error of the first one.
fn failure(name: &str, reports: &[&RelayTargetReport]) -> Option<String> {
    let first = reports.iter().find(|target| !target.up)?;
    let reaching = reports.iter().filter(|target| target.up).count();
    let cause = first.last_error.as_deref().unwrap_or(&first.address);
    Some(format!("{name} ({reaching} of {} pods reach it): {}", reports.len(), quoted(cause)))
}
