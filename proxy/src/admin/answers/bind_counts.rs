//! Reads the counts of binds that `status` shows from the metrics.

use bindproxy_help_desk::api::BindCounts;

use crate::metrics::{BindDecision, BindResult, Metrics};

pub fn of(metrics: &Metrics) -> BindCounts {
    let decided = |decision| BindResult::ALL.iter().map(|result| metrics.bind_count(decision, *result)).sum();
    BindCounts {
        upstream: decided(BindDecision::Upstream),
        upstream_invalid_credentials: metrics.bind_count(BindDecision::Upstream, BindResult::InvalidCredentials),
        cache_rejected: decided(BindDecision::CacheRejected),
        coalesced: decided(BindDecision::Coalesced),
        lockout_refused: decided(BindDecision::LockoutRefused),
        spray_refused: decided(BindDecision::SprayRefused),
        source_blocked: decided(BindDecision::SourceBlocked),
        anonymous: decided(BindDecision::Anonymous),
        sasl: decided(BindDecision::Sasl),
        unavailable: decided(BindDecision::Unavailable),
        local_refused: decided(BindDecision::LocalRefusal),
        lockout_attempts_prevented: metrics.lockout_attempts_prevented(),
    }
}
