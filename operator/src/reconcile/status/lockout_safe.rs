//! `LockoutSafe`: one old password on a device cannot lock its owner's account.
//!
//! The pods calculate it from the lockout policy of each directory server. The worst result counts.

use std::cmp::Reverse;

use bindproxy_client::in_terms_of_spec;
use bindproxy_status::{Safety, UnprotectedReason, UpstreamHealth};

use super::judgement::{Judgement, Status};
use super::situation::Situation;
use super::upstreams::worst;
use crate::names::named;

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
    PolicyUnreadable,
    Pending,
    NotAsked,
    NoPods,
    NotAnswered
});

pub fn judge(situation: &Situation<'_>) -> Judgement<Reason> {
    if let Some(unknown) = situation.unknown_without_answers(Reason::NoPods, Reason::NotAnswered) {
        return unknown;
    }
    let Some((place, safety)) = worst(situation, reported, severity) else {
        return Judgement::unknown(Reason::NotAsked, "no pod reports a lockout policy");
    };
    let (status, reason) = match safety {
        Safety::Safe { .. } => (Status::True, Reason::Safe),
        Safety::NoLockout => (Status::True, Reason::NoLockout),
        Safety::ThresholdTooLow { .. } => (Status::False, Reason::ThresholdTooLow),
        Safety::Shadow => (Status::False, Reason::Shadow),
        Safety::Unprotected { gap: UnprotectedReason::OtherDomains } => (Status::Unknown, Reason::Unprotected),
        Safety::Unprotected { .. } => (Status::False, Reason::Unprotected),
        Safety::PolicyUnreadable | Safety::Down => (Status::Unknown, Reason::PolicyUnreadable),
        Safety::Pending => (Status::Unknown, Reason::Pending),
        Safety::NotAsked => (Status::Unknown, Reason::NotAsked),
    };
    Judgement { status, reason, message: format!("{place}: {}", in_terms_of_spec(&safety.to_string())) }
}

/// Pods up to 0.4.0 call the accounts unreadable before they have tried to read them.
fn reported(upstream: &UpstreamHealth) -> Option<Safety> {
    match upstream.lockout? {
        Safety::Unprotected { gap: UnprotectedReason::Unreadable } if upstream.accounts.is_none() => {
            Some(Safety::Pending)
        }
        safety => Some(safety),
    }
}

/// The fewer old passwords a person may have, the worse.
fn severity(safety: Safety) -> (u8, Reverse<u32>) {
    match safety {
        Safety::NoLockout => (0, Reverse(0)),
        Safety::Safe { failures: _, max_failures: _, old_passwords } => (1, Reverse(old_passwords)),
        Safety::NotAsked | Safety::Pending => (2, Reverse(0)),
        Safety::PolicyUnreadable | Safety::Down | Safety::Unprotected { gap: UnprotectedReason::OtherDomains } => {
            (3, Reverse(0))
        }
        Safety::Unprotected { .. } => (4, Reverse(0)),
        Safety::ThresholdTooLow { .. } => (5, Reverse(0)),
        Safety::Shadow => (6, Reverse(0)),
    }
}
