//! Rejects numbers that are too small to work or too large to be intended.

use crate::config::problem::Report;
use crate::config::{Cache, Config, Drain, HealthCheck, Limits, LockoutPolicy, Sharing, UpstreamPolicy};

const YEAR: u32 = 366 * 86_400;
const HOUR: u32 = 3_600;

pub(super) fn check(config: &Config, report: &mut Report) {
    let UpstreamPolicy {
        strategy: _,
        connect_timeout_seconds,
        request_timeout_seconds,
        max_connections: upstream_connections,
        reserved_for_binds: _,
        idle_timeout_seconds: upstream_idle,
        reuse_connections: _,
        sharing:
            Sharing {
                mode: _,
                above_connections: _,
                connections: shared,
                after_milliseconds,
                max_in_flight: _,
                max_backlog_bytes,
            },
        tell_client_address: _,
        health_check: HealthCheck { enabled: _, interval_seconds, failure_threshold, success_threshold },
    } = &config.upstream_policy;
    let Cache {
        mode: _,
        ttl_seconds,
        max_ttl_seconds,
        first_ttl_seconds,
        max_entries,
        key_file: _,
        previous_key_file: _,
        state_file: _,
        answer_delay_milliseconds,
        fold_names: _,
        verdicts: _,
        request_password_policy: _,
        reject_unauthenticated: _,
    } = &config.cache;
    let Limits {
        max_connections,
        max_connections_per_client,
        max_message_bytes: _,
        message_timeout_seconds,
        max_pipelined_requests,
        idle_timeout_seconds,
        handshake_timeout_seconds,
        max_connection_age_seconds,
        retire_after_sessions,
    } = &config.limits;
    let Drain { timeout_seconds } = &config.drain;
    let bounds = [
        ("upstreamPolicy.connectTimeoutSeconds", connect_timeout_seconds.0, 1, HOUR),
        ("upstreamPolicy.requestTimeoutSeconds", request_timeout_seconds.0, 1, HOUR),
        ("upstreamPolicy.maxConnections", *upstream_connections, 1, 1_000_000),
        ("upstreamPolicy.idleTimeoutSeconds", upstream_idle.0, 1, YEAR),
        ("upstreamPolicy.sharing.connections", *shared, 1, 1_000),
        ("upstreamPolicy.sharing.afterMilliseconds", *after_milliseconds, 0, HOUR * 1_000),
        ("upstreamPolicy.sharing.maxBacklogBytes", *max_backlog_bytes, 1 << 16, 1 << 30),
        ("upstreamPolicy.healthCheck.intervalSeconds", interval_seconds.0, 1, HOUR),
        ("upstreamPolicy.healthCheck.failureThreshold", *failure_threshold, 1, 1_000),
        ("upstreamPolicy.healthCheck.successThreshold", *success_threshold, 1, 1_000),
        ("cache.ttlSeconds", ttl_seconds.0, 1, YEAR),
        ("cache.maxTTLSeconds", max_ttl_seconds.0, 1, YEAR),
        ("cache.firstTTLSeconds", first_ttl_seconds.0, 1, YEAR),
        ("cache.maxEntries", *max_entries, 1, 1_000_000_000),
        ("cache.answerDelayMilliseconds", *answer_delay_milliseconds, 0, 60_000),
        ("limits.maxConnections", *max_connections, 1, 10_000_000),
        ("limits.maxConnectionsPerClient", *max_connections_per_client, 0, 10_000_000),
        // A bind with a certificate or a Kerberos ticket does not fit into less.
        ("limits.maxMessageBytes", config.limits.message_bytes(), 4_096, 1 << 30),
        ("limits.messageTimeoutSeconds", message_timeout_seconds.0, 1, HOUR),
        ("limits.maxPipelinedRequests", *max_pipelined_requests, 1, 65_536),
        ("limits.idleTimeoutSeconds", idle_timeout_seconds.map_or(0, |seconds| seconds.0), 0, YEAR),
        ("limits.handshakeTimeoutSeconds", handshake_timeout_seconds.0, 1, HOUR),
        ("limits.maxConnectionAgeSeconds", max_connection_age_seconds.0, 0, YEAR),
        ("limits.retireAfterSessions", *retire_after_sessions, 0, 1_000_000_000),
        ("drain.timeoutSeconds", timeout_seconds.0, 0, 24 * HOUR),
    ];
    for (path, value, min, max) in bounds {
        within(report, path, value, min, max);
    }
    if let Some(directory) = &config.directory {
        within(report, "directory.checkSeconds", directory.check_seconds.0, 1, HOUR);
    }
    if let Some(page) = &config.status_page {
        within(report, "statusPage.sessionSeconds", page.session_seconds.0, 60, YEAR);
    }
    if let Some(LockoutPolicy { max_failures, window_seconds, lockout_seconds }) = &config.lockout_policy {
        within(report, "lockoutPolicy.maxFailures", *max_failures, 0, 1_000_000);
        within(report, "lockoutPolicy.windowSeconds", window_seconds.0, 0, YEAR);
        within(report, "lockoutPolicy.lockoutSeconds", lockout_seconds.0, 0, YEAR);
    }
    for (index, upstream) in config.upstreams.iter().enumerate() {
        within(report, &format!("upstreams[{index}].priority"), upstream.priority, 0, 1_000_000);
        within(report, &format!("upstreams[{index}].weight"), upstream.weight, 0, 1_000_000);
    }
    for (index, relay) in config.relays.iter().enumerate() {
        let path = format!("relays[{index}]");
        within(report, &format!("{path}.connectTimeoutSeconds"), relay.connect_timeout_seconds.0, 1, HOUR);
        within(report, &format!("{path}.idleTimeoutSeconds"), relay.idle_timeout_seconds.0, 0, YEAR);
        within(report, &format!("{path}.rebalanceAfterSessions"), relay.rebalance_after_sessions, 0, 1_000_000_000);
        for (index, target) in relay.targets.iter().enumerate() {
            within(report, &format!("{path}.targets[{index}].priority"), target.priority, 0, 1_000_000);
            within(report, &format!("{path}.targets[{index}].weight"), target.weight, 0, 1_000_000);
        }
    }
}

pub(super) fn within(report: &mut Report, path: &str, value: u32, min: u32, max: u32) {
    report.allow(path, min..=max);
    if value < min {
        report.problem(path, &[], format!("{value} is too small"), format!("write at least {min}"));
    } else if value > max {
        report.problem(path, &[], format!("{value} is too large"), format!("write at most {max}"));
    }
}
