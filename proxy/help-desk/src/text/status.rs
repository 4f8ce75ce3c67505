//! Formats the answer of `status`.

use bindproxy_status::{MemberState, RelayReport, RelayTargetReport, StateFileReport};
use bindproxy_terminal::{explanation, safe};

use super::layout::{age, facts, table, yes};
use crate::api::{AccountRecords, BindCounts, CacheReport, ClusterReport, MemberStanding, StatusReport};
use crate::words::counted;

fn percentage(part: u64, whole: u64) -> String {
    // One decimal place in integer arithmetic: 12.3 %.
    let per_mille = part.saturating_mul(1000).checked_div(whole).unwrap_or(0);
    format!("{}.{} %", per_mille / 10, per_mille % 10)
}

pub fn status(report: &StatusReport) -> String {
    let condition = match (report.draining, report.ready) {
        (true, _) => "draining",
        (false, true) => "ready",
        (false, false) => "not ready",
    };
    let binds = &report.binds;
    let mut lines = vec![
        ("state", format!("{condition}, up {}", age(report.uptime_seconds))),
        ("version", safe(&report.version)),
        ("configuration", safe(&report.config_hash)),
    ];
    lines.extend(rejected_configuration(report));
    lines.push(("mode", report.mode.to_string()));
    lines.extend(tables(&report.cache));
    lines.extend([
        ("binds", decisions(binds)),
        (
            "",
            format!(
                "{} anonymous, {} SASL, {} unavailable, {} rejected by a rule",
                binds.anonymous, binds.sasl, binds.unavailable, binds.local_refused
            ),
        ),
        (
            "prevented",
            format!("{} that the directory did not count", counted(binds.lockout_attempts_prevented, "failed bind")),
        ),
    ]);
    lines.extend(report.lockout.filter(|it| it.is_at_risk()).map(|it| ("not safe", explanation(&it.to_string()))));
    lines.extend(report.warnings.iter().map(|warning| ("warning", explanation(warning))));
    lines.extend(report.notes.iter().map(|note| ("note", explanation(note))));
    lines.extend(report.soft_lockout_limits.iter().map(|limit| ("soft lockout", explanation(limit))));
    lines.extend(report.state_file.iter().flat_map(state_file));
    let mut text = facts(&lines);
    let listeners: Vec<_> = report
        .listeners
        .iter()
        .map(|listener| [safe(&listener.name), safe(&listener.address), listener.active.to_string()])
        .collect();
    let upstreams: Vec<_> = report
        .upstreams
        .iter()
        .map(|upstream| {
            [
                safe(&upstream.name),
                safe(&upstream.address),
                yes(upstream.up),
                upstream.idle.to_string(),
                upstream.busy.to_string(),
                upstream.shared.to_string(),
                upstream.shared_sessions.to_string(),
                upstream.last_error.as_deref().map_or_else(|| "-".to_owned(), explanation),
            ]
        })
        .collect();
    text.push('\n');
    text.push_str(&table(["LISTENER", "ADDRESS", ">CONNECTIONS"], &listeners));
    text.push('\n');
    text.push_str(&table(
        ["UPSTREAM", "ADDRESS", "UP", ">IDLE", ">BUSY", ">SHARED", ">BY CLIENTS", "LAST ERROR"],
        &upstreams,
    ));
    if report.upstreams.iter().any(|upstream| !upstream.endpoints.is_empty()) {
        text.push('\n');
        text.push_str(&endpoints(report));
    }
    if !report.relays.is_empty() {
        text.push('\n');
        text.push_str(&relays(&report.relays));
    }
    if let Some(report) = &report.cluster {
        text.push('\n');
        text.push_str(&cluster(report));
    }
    text
}

fn tables(&CacheReport { entries, capacity, names, account_records }: &CacheReport) -> Vec<(&'static str, String)> {
    let entries = format!("{entries} of {capacity} entries ({})", percentage(entries, capacity));
    let mut lines = vec![("cache", format!("{entries}, {} ({})", counted(names, "name"), percentage(names, capacity)))];
    if let Some(AccountRecords { events, capacity }) = account_records {
        lines.push(("accounts", format!("{events} of {capacity} events ({})", percentage(events, capacity))));
    }
    lines
}

fn endpoints(report: &StatusReport) -> String {
    let rows = report.upstreams.iter().flat_map(|upstream| {
        upstream.endpoints.iter().map(|endpoint| {
            [
                safe(&upstream.name),
                safe(&endpoint.address),
                yes(endpoint.up),
                endpoint.priority.to_string(),
                endpoint.weight.to_string(),
                endpoint.connections.to_string(),
                endpoint.last_error.as_deref().map_or_else(|| "-".to_owned(), explanation),
            ]
        })
    });
    table(
        ["UPSTREAM", "ENDPOINT", "UP", ">PRIORITY", ">WEIGHT", ">CONNECTIONS", "LAST ERROR"],
        &rows.collect::<Vec<_>>(),
    )
}

/// Explains why the latest configuration is not active, with a line for each problem.
fn rejected_configuration(report: &StatusReport) -> Vec<(&'static str, String)> {
    let Some(error) = &report.config_error else { return Vec::new() };
    let since = report.config_error_since.as_deref().map(|since| format!(" since {}", safe(since))).unwrap_or_default();
    let first = ("refused", format!("the current file{since}; the configuration above stays active"));
    std::iter::once(first).chain(error.lines().map(|problem| ("", explanation(problem)))).collect()
}

fn state_file(StateFileReport { path, unread, write_error }: &StateFileReport) -> Vec<(&'static str, String)> {
    let not_written = write_error.iter().map(|error| ("", format!("not written: {}", safe(error))));
    let not_read =
        unread.iter().map(|file| ("", format!("not read, kept as {}: {}", safe(&file.kept_as), safe(&file.message))));
    std::iter::once(("state file", safe(path))).chain(not_written).chain(not_read).collect()
}

fn relays(relays: &[RelayReport]) -> String {
    let of_relay = |relay: &RelayReport| {
        let name = safe(&relay.name);
        let row = move |target: &RelayTargetReport| {
            [
                name.clone(),
                safe(&target.name),
                safe(&target.address),
                yes(target.up),
                target.active.to_string(),
                target.last_error.as_deref().map_or_else(|| "-".to_owned(), explanation),
            ]
        };
        relay.targets.iter().map(row).collect::<Vec<_>>()
    };
    let rows: Vec<_> = relays.iter().flat_map(of_relay).collect();
    table(["RELAY", "TARGET", "ADDRESS", "UP", ">CONNECTIONS", "LAST ERROR"], &rows)
}

fn cluster(report: &ClusterReport) -> String {
    let joined = if report.joined { "joined" } else { "still joining" };
    let mut text =
        facts(&[("cluster", safe(&report.name)), ("this member", format!("{}, {joined}", safe(&report.node)))]);
    if report.members.is_empty() && report.missing.is_empty() {
        text.push_str("There is no other member.\n");
        return text;
    }
    let state = |state| match state {
        MemberState::Alive => "alive",
        MemberState::Suspect => "suspect",
        MemberState::Left => "left",
        MemberState::Unknown => "?",
    };
    let standing = |standing| match standing {
        MemberStanding::Joining => "joining",
        MemberStanding::Joined => "joined",
        MemberStanding::Leaving => "leaving",
        MemberStanding::Unknown => "?",
    };
    let mut rows: Vec<_> = report
        .members
        .iter()
        .filter(|member| report.missing.iter().all(|missing| missing.name != member.name))
        .map(|member| {
            [
                safe(&member.name),
                state(member.state).to_owned(),
                standing(member.standing).to_owned(),
                member.entries.to_string(),
                member.mode.to_string(),
            ]
        })
        .collect();
    rows.extend(report.missing.iter().map(|member| [&safe(&member.name), "missing", "-", "-", "-"].map(str::to_owned)));
    let unlisted: Vec<String> = report.members.iter().filter(|it| it.unlisted).map(|it| safe(&it.name)).collect();
    if !unlisted.is_empty() {
        text.push_str(&format!(
            "Not listed by cluster.discovery: {}. Only a different cluster.name or CA separates members.\n",
            unlisted.join(", ")
        ));
    }
    text.push_str(&table(["MEMBER", "STATE", "STANDING", ">ENTRIES", "MODE"], &rows));
    text
}

/// Summarizes how the simple binds were decided. A protection that has rejected no bind is omitted, because most sites
/// have it disabled.
fn decisions(binds: &BindCounts) -> String {
    let always = [
        format!("{} forwarded ({} rejected with 49)", binds.upstream, binds.upstream_invalid_credentials),
        format!("{} from the cache", binds.cache_rejected),
        format!("{} coalesced", binds.coalesced),
    ];
    let refused = [
        (binds.lockout_refused, "throttled by soft lockout"),
        (binds.spray_refused, "rejected as sprayed"),
        (binds.source_blocked, "blocked after too many guesses"),
    ];
    let refused = refused.into_iter().filter(|(count, _)| *count > 0).map(|(count, how)| format!("{count} {how}"));
    always.into_iter().chain(refused).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binds_throttled_by_soft_lockout_are_counted() {
        let binds = BindCounts { upstream: 2, cache_rejected: 3, lockout_refused: 19, ..BindCounts::default() };
        assert_eq!(
            decisions(&binds),
            "2 forwarded (0 rejected with 49), 3 from the cache, 0 coalesced, 19 throttled by soft lockout"
        );
    }
}
