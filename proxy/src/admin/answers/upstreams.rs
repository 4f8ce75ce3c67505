//! Sums up the servers of one upstream for `/api/v1/status`, `/statusz` and the metrics.

use bindproxy_core::time::ProcessTick;
use bindproxy_help_desk::api::{EndpointReport, UpstreamReport};
use bindproxy_status::{EndpointHealth, Safety, UpstreamHealth, UpstreamReason};

use crate::admin::logins::Logins;
use crate::metrics::labels::SickReason;
use crate::upstream::discover::endpoints::Endpoints;
use crate::upstream::server::Target;
use crate::upstream::targets::Targets;
use crate::upstream::unpooled_reads;
use crate::worker::Shared;
use crate::worker::settings::Settings;

pub(super) fn report(upstream: &Endpoints) -> UpstreamReport {
    let servers = upstream.members().iter().map(|(target, rank)| EndpointReport {
        address: target.endpoint.to_string(),
        up: target.state.is_up(),
        priority: rank.priority,
        weight: rank.weight,
        connections: target.state.capacity.permits.taken(),
        last_error: target.last_error(),
    });
    let mut endpoints: Vec<_> = servers.collect();
    let up = endpoints.iter().any(|endpoint| endpoint.up);
    let (address, last_error) = match upstream.listing() {
        Some(listing) => {
            (listing.source.name().to_owned(), Some(listing.remarks().join("; ")).filter(|text| !text.is_empty()))
        }
        None => endpoints.pop().map(|only| (only.address, only.last_error)).unwrap_or_default(),
    };
    UpstreamReport {
        name: upstream.configured.name.clone(),
        address,
        up,
        idle: u64::try_from(upstream.metrics.idle.get()).unwrap_or(0),
        busy: u64::try_from(upstream.metrics.busy.get()).unwrap_or(0),
        shared: u64::try_from(upstream.metrics.shared.get()).unwrap_or(0),
        shared_sessions: u64::try_from(upstream.metrics.shared_sessions.get()).unwrap_or(0),
        last_error,
        endpoints,
    }
}

pub(super) fn warnings(settings: &Settings, now: ProcessTick) -> Vec<String> {
    let (logins, targets) = (Logins::of(&settings.config), &settings.targets);
    let seen = targets.iter().flat_map(|target| {
        logins.seen(targets, target, now).into_iter().map(|problem| format!("{}: {problem}", target.name))
    });
    seen.chain(targets.iter().filter_map(|target| unreadable_accounts(targets, target))).collect()
}

/// A server that is down has its own line.
fn unreadable_accounts(targets: &Targets, target: &Target) -> Option<String> {
    let access = targets.reader.as_ref()?.public_access(&target.name)?;
    if access.is_readable() || !target.state.is_up() {
        return None;
    }
    Some(format!(
        "{}: accounts are not fully protected (see `bindproxy check --connect`): {}",
        target.name, access.message?
    ))
}

/// Returns the health of an upstream, which is healthy as long as one of its servers is. For the access to accounts and
/// the safety from lockouts it reports the worst server, because a bind may go to any of them.
pub(super) fn health(targets: &Targets, upstream: &Endpoints) -> UpstreamHealth {
    let (servers, listing) = (upstream.representatives(), upstream.listing());
    let verdicts = servers.iter().map(|target| match target.verdict() {
        (reason, Some(message)) if listing.is_some() => (reason, Some(format!("{}: {message}", target.endpoint))),
        verdict => verdict,
    });
    let (reason, message) = verdicts
        .min_by_key(|(reason, _)| *reason != UpstreamReason::Healthy)
        .unwrap_or_else(|| (UpstreamReason::DNSFailed, listing.as_ref().map(|listing| listing.remarks().join("; "))));
    let reader = targets.reader.as_ref();
    let accesses = servers.iter().filter_map(|target| reader?.public_access(&target.name));
    let directories = servers.iter().filter_map(|target| reader?.directory(&target.name));
    let safeties = directories.map(|directory| unpooled_reads::safety(targets, Some(&directory)));
    let accounts = accesses.min_by_key(|access| (access.is_readable(), access.message.is_none()));
    let unread = if !reason.is_up() {
        unpooled_reads::safety_while_down(targets)
    } else if accounts.is_none() {
        unpooled_reads::safety_before_survey(targets)
    } else {
        unpooled_reads::safety(targets, None)
    };
    let has_served = upstream.iter().any(|target| target.state.health().has_served());
    let listed = upstream.iter().filter(|_| listing.is_some());
    UpstreamHealth {
        name: upstream.configured.name.clone(),
        up: reason.is_up(),
        // Without health checks, the server would be pending until a client comes.
        pending: targets.policy.health_check.enabled && reason == UpstreamReason::Healthy && !has_served,
        reason,
        message,
        accounts,
        lockout: Some(Safety::worst(safeties).unwrap_or(unread)),
        endpoints: listed
            .map(|target| EndpointHealth { address: target.endpoint.to_string(), reason: target.verdict().0 })
            .collect(),
    }
}

pub(super) fn set_gauges(shared: &Shared, targets: &Targets, upstream: &Endpoints) {
    let (mut up, mut down) = (0, 0);
    for target in upstream.iter() {
        if target.state.is_up() { up += 1 } else { down += 1 }
    }
    let metrics = &upstream.metrics;
    metrics.up.set(i64::from(up > 0));
    metrics.endpoints_up.set(up);
    metrics.endpoints_down.set(down);
    metrics.exhausted.set(i64::from(upstream.iter().any(|target| target.state.capacity.slots.is_exhausted())));
    metrics.sharing.set(i64::from(upstream.iter().any(|target| target.state.capacity.is_sharing())));
    for (label, reason) in [
        (SickReason::DatabaseUnavailable, UpstreamReason::DatabaseUnavailable),
        (SickReason::EntriesMissing, UpstreamReason::EntriesMissing),
        (SickReason::LoginsFail, UpstreamReason::LoginsFail),
    ] {
        let mut sicknesses = upstream.iter().flat_map(|target| target.state.addresses.listed()).filter_map(|address| {
            let health = address.health();
            health.sickness().filter(|_| !health.is_down())
        });
        metrics.sick(label).set(i64::from(sicknesses.any(|sickness| sickness.reason() == reason)));
    }
    let expiry = upstream.iter().filter_map(|target| targets.certificate_expiry(target)).min();
    metrics.certificate_not_after(&upstream.configured.name, expiry);
    metrics.distrusted.set(i64::from(upstream.iter().any(|target| shared.gate.cache().distrusts(&target.name))));
}
