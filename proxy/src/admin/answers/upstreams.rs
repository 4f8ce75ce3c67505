//! Sums up the servers of one upstream for `/api/v1/status`, `/statusz` and the metrics.

use bindproxy_core::account::assessment::Survey;
use bindproxy_core::account::invisible::InvisibleLogins;
use bindproxy_help_desk::api::{EndpointReport, UpstreamReport};
use bindproxy_status::{EndpointHealth, Safety, UnprotectedReason, UpstreamHealth, UpstreamReason};
use bindproxy_terminal::Escaped;

use crate::admin::logins::Logins;
use crate::clock::Clock;
use crate::directory_server::endpoint::Target;
use crate::metrics::labels::DegradedReason;
use crate::service_account::own_expiry;
use crate::upstream::discover::endpoints::Endpoints;
use crate::upstream::safety::{self, Circumstances};
use crate::upstream::targets::Targets;
use crate::worker::Shared;
use crate::worker::settings::Settings;

pub(super) fn report(upstream: &Endpoints) -> UpstreamReport {
    let servers = upstream.members().iter().map(|(target, rank)| EndpointReport {
        address: target.endpoint.to_string(),
        up: target.plan().is_up,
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

pub(super) fn warnings(settings: &Settings, clock: Clock) -> Vec<String> {
    let (logins, targets) = (Logins::of(&settings.config), &settings.targets);
    let seen = targets.iter().flat_map(|target| {
        logins.seen(targets, target, clock.now()).into_iter().map(|problem| format!("{}: {problem}", target.name))
    });
    let mut directories = targets.iter().filter_map(|target| targets.service_account.as_ref()?.directory(&target.name));
    let expiry = directories.find_map(|directory| own_expiry::urgent_warning(&directory, clock));
    seen.chain(targets.iter().filter_map(|target| unreadable_accounts(targets, target))).chain(expiry).collect()
}

pub(super) fn notes(targets: &Targets) -> Vec<String> {
    let note = |target: &Target| {
        let names = targets.service_account.as_ref()?.invisible_logins(&target.name, InvisibleLogins::names);
        let names: Vec<String> = names.iter().map(|name| Escaped(name).to_string()).collect();
        (!names.is_empty()).then(|| {
            format!(
                "{}: these names have logged in, but have no visible entry: {}; that is normal for a root DN, but other \
                 accounts have only the negative cache until the service account can read them",
                target.name,
                names.join("; ")
            )
        })
    };
    let notes = targets.iter().flat_map(|target| note(target).into_iter().chain(accounts_with_gaps(targets, target)));
    notes.chain(idle_soft_lockout(targets)).collect()
}

/// Explains why it is unknown whether accounts are safe from lockouts, although every visible password policy can be
/// read.
fn idle_soft_lockout(targets: &Targets) -> Option<String> {
    let service_account =
        targets.service_account.as_ref().filter(|service_account| service_account.soft_lockout.is_some())?;
    let mut directories = targets.iter().filter_map(|target| service_account.directory(&target.name));
    directories.any(|directory| directory.may_lock_unseen()).then(|| {
        "soft lockout has no threshold to follow: no visible policy locks accounts, but a hidden one or a password \
         backend may; set lockoutPolicy, with 0 for maxFailures, windowSeconds, and lockoutSeconds if nothing does"
            .to_owned()
    })
}

/// Names the accounts whose state the proxy could not fully track. `/statusz` must not name them, because it needs no
/// token.
fn accounts_with_gaps(targets: &Targets, target: &Target) -> Vec<String> {
    let directory =
        targets.service_account.as_ref().and_then(|service_account| service_account.directory(&target.name));
    let Some(directory) = directory.filter(|it| it.readable.is_ok()) else { return Vec::new() };
    let is_of_server = |gap: UnprotectedReason| match gap {
        UnprotectedReason::HiddenPolicy => !directory.policies.covers_default_policy(),
        _ => gap == UnprotectedReason::ReadOnlyController,
    };
    let examples = directory.gap_examples.iter().filter(|(gap, _)| !is_of_server(**gap));
    examples.map(|(gap, dn)| format!("{}: {}: {gap}", target.name, Escaped(dn.as_bytes()))).collect()
}

/// A server that is down is already reported in a separate line.
fn unreadable_accounts(targets: &Targets, target: &Target) -> Option<String> {
    let access = targets.service_account.as_ref()?.public_access(&target.name)?;
    if access.is_readable() || !target.plan().is_up {
        return None;
    }
    Some(format!(
        "{}: accounts are not fully protected (see `bindproxy check --connect`): {}",
        target.name, access.message?
    ))
}

/// Returns the health of an upstream, which is healthy as long as one of its servers is. For the access to accounts and
/// the safety from lockouts it reports the worst server, because a bind may go to any of them.
pub(super) fn health(targets: &Targets, upstream: &Endpoints, circumstances: Circumstances) -> UpstreamHealth {
    let (servers, listing) = (upstream.representatives(), upstream.listing());
    let verdicts = servers.iter().map(|target| match target.verdict() {
        (reason, Some(message)) if listing.is_some() => (reason, Some(format!("{}: {message}", target.endpoint))),
        verdict => verdict,
    });
    let (reason, message) = verdicts
        .min_by_key(|(reason, _)| *reason != UpstreamReason::Healthy)
        .unwrap_or_else(|| (UpstreamReason::DNSFailed, listing.as_ref().map(|listing| listing.remarks().join("; "))));
    let service_account = targets.service_account.as_ref();
    let accesses = servers.iter().filter_map(|target| service_account?.public_access(&target.name));
    let accounts = accesses.min_by_key(|access| (access.is_readable(), access.message.is_none()));
    let assess = |target: Option<&Target>, survey: Survey<'_>| safety::assess(targets, target, survey, circumstances);
    let surveyed = servers
        .iter()
        .filter_map(|target| Some(assess(Some(target), Survey::Known(&*service_account?.directory(&target.name)?))));
    let unread = match accounts {
        _ if !reason.is_up() => Survey::Down,
        _ if service_account
            .is_some_and(|service_account| servers.iter().all(|it| service_account.has_met_outage(&it.name))) =>
        {
            Survey::Down
        }
        None => Survey::Pending,
        Some(_) => Survey::Unread,
    };
    let lockout = Safety::worst(surveyed)
        .or_else(|| Safety::worst(servers.iter().map(|target| assess(Some(target), unread))))
        .unwrap_or_else(|| assess(None, unread));
    let has_served = upstream.iter().any(|target| target.plan().has_served);
    let listed = upstream.iter().filter(|_| listing.is_some());
    UpstreamHealth {
        name: upstream.configured.name.clone(),
        up: reason.is_up(),
        // Without health checks, the server is not reported as pending, because it would stay so until a client comes.
        pending: targets.policy.health_check.enabled && reason == UpstreamReason::Healthy && !has_served,
        reason,
        message,
        accounts,
        lockout: Some(lockout),
        endpoints: listed
            .map(|target| EndpointHealth { address: target.endpoint.to_string(), reason: target.verdict().0 })
            .collect(),
    }
}

pub(super) fn set_gauges(shared: &Shared, targets: &Targets, upstream: &Endpoints) {
    let (mut up, mut down) = (0, 0);
    for target in upstream.iter() {
        if target.plan().is_up { up += 1 } else { down += 1 }
    }
    let metrics = &upstream.metrics;
    metrics.up.set(i64::from(up > 0));
    metrics.endpoints_up.set(up);
    metrics.endpoints_down.set(down);
    metrics.exhausted.set(i64::from(upstream.iter().any(|target| target.state.capacity.slots.is_exhausted())));
    metrics.sharing.set(i64::from(upstream.iter().any(|target| target.state.capacity.is_sharing())));
    for (label, reason) in [
        (DegradedReason::DatabaseUnavailable, UpstreamReason::DatabaseUnavailable),
        (DegradedReason::EntriesMissing, UpstreamReason::EntriesMissing),
        (DegradedReason::LoginsFail, UpstreamReason::LoginsFail),
    ] {
        let mut degradations =
            upstream.iter().flat_map(|target| target.state.addresses.listed()).filter_map(|address| {
                let plan = address.plan();
                plan.diagnosis.as_ref().filter(|_| !plan.is_down).map(|diagnosis| diagnosis.degradation)
            });
        metrics.degraded(label).set(i64::from(degradations.any(|degradation| degradation.reason() == reason)));
    }
    let expiry = upstream.iter().filter_map(|target| targets.certificate_expiry(target)).min();
    metrics.certificate_not_after(&upstream.configured.name, expiry);
    metrics.suspect.set(i64::from(upstream.iter().any(|target| shared.gate.cache().suspects(&target.name))));
}
