//! `Ready`: the summary of `Accepted`, `Available` and `ConfigApplied`.
//!
//! `Ready` becomes true only when all pods are connected, because until then a wrong password can reach the directory
//! once per pod. Later, a lost connection does not make it false.
//!
//! `Ready` also waits until a pod has reached a directory server. A later outage does not count, because replacing the
//! pods or rolling back would not end it. A new pod is kept unready only if it cannot reach a directory server while
//! other pods can.
//!
//! A paused BindProxy is ready as long as its pods match the spec. Its reason is always `Paused`, so that a user sees
//! it first.

use super::judgement::{Judgement, Status};
use super::{accepted, available, config_applied, peers_connected};
use crate::crd::BindProxySpec;
use crate::names::named;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Ready,
    /// The spec is not valid; see `Accepted`. The pods keep running.
    NotAccepted,
    /// Too few pods are ready, see `Available`; or they are not connected yet, see `PeersConnected`.
    PodsNotReady,
    /// Some pods do not run the current configuration; see `ConfigApplied`.
    ConfigPending,
    /// No pod has ever reached a directory server; see `UpstreamsHealthy`.
    DirectoryNotReached,
    /// `spec.paused` is true. `Ready` is still true if the pods match the spec.
    Paused,
    ScaledToZero,
}

named!(Reason { Ready, NotAccepted, PodsNotReady, ConfigPending, DirectoryNotReached, Paused, ScaledToZero });

pub fn judge(
    spec: &BindProxySpec,
    accepted: &Judgement<accepted::Reason>,
    available: &Judgement<available::Reason>,
    config_applied: &Judgement<config_applied::Reason>,
    peers_connected: &Judgement<peers_connected::Reason>,
    not_reached: Option<String>,
    was_ready: bool,
) -> Judgement<Reason> {
    let summary = if accepted.status != Status::True {
        Judgement::fails(Reason::NotAccepted, accepted.message.clone())
    } else if available.reason == available::Reason::ScaledToZero || (spec.replicas == 0 && !spec.paused) {
        Judgement::fails(Reason::ScaledToZero, "spec.replicas is 0")
    } else if available.status != Status::True {
        Judgement::fails(Reason::PodsNotReady, available.message.clone())
    } else if config_applied.status != Status::True {
        Judgement::fails(Reason::ConfigPending, config_applied.message.clone())
    } else if !was_ready && peers_connected.status == Status::False {
        Judgement::fails(
            Reason::PodsNotReady,
            format!("the pods are not all connected to each other yet: {}", peers_connected.message),
        )
    } else if let Some(message) = not_reached {
        Judgement::fails(Reason::DirectoryNotReached, message)
    } else {
        Judgement::holds(Reason::Ready, format!("{}; {}", available.message, config_applied.message))
    };
    if !spec.paused {
        return summary;
    }
    let message = format!("spec.paused is true, so nothing is applied; {}", summary.message);
    Judgement { message, reason: Reason::Paused, ..summary }
}
