//! Looks up the servers of an upstream with `discover`, and checks the new ones before a client can get them.

use std::sync::Arc;

use tokio::task::JoinSet;

use super::round::{Pace, Round};
use crate::config::HealthCheck;
use crate::directory_server::connection::connect::Dialer;
use crate::upstream::discover::endpoints::Endpoints;
use crate::upstream::discover::listing::Listing;
use crate::upstream::discover::lookup;
use crate::upstream::targets::Targets;

/// Returns `targets` after a DNS lookup for each upstream that has not been looked up yet.
pub async fn first(dialer: &Arc<Dialer>, mut targets: Arc<Targets>) -> Arc<Targets> {
    let mut lookups = JoinSet::new();
    for upstream in targets.upstreams() {
        if upstream.listing().is_some_and(|listing| listing.due.is_none()) {
            lookups.spawn(again(dialer.clone(), targets.clone(), upstream.clone()));
        }
    }
    for change in lookups.join_all().await.into_iter().flatten() {
        targets = change.applied_to(&targets).unwrap_or(targets);
    }
    targets
}

/// A new list of servers for one upstream.
pub struct Change {
    before: Arc<Endpoints>,
    after: Arc<Endpoints>,
}

/// Asks DNS, and returns a change if the servers of `before` are no longer the right ones.
pub async fn again(dialer: Arc<Dialer>, targets: Arc<Targets>, before: Arc<Endpoints>) -> Option<Change> {
    let known = before.listing()?;
    let answer = lookup::ask(&known.source).await;
    let listing = known.after(answer, dialer.clock.now());
    log_remarks(&before.configured.name, &known, &listing);
    let after = before.with(listing.clone(), &targets.policy);
    let after = after.inspect_err(|error| tracing::error!(%error, "cannot use the servers that DNS lists")).ok()?;
    check(&dialer, &targets, &after).await;
    if listing.servers == known.servers && listing.unlisted == known.unlisted {
        *before.listing.as_ref()?.lock() = listing;
        return None;
    }
    Some(Change { before, after: Arc::new(after) })
}

async fn check(dialer: &Arc<Dialer>, targets: &Arc<Targets>, after: &Endpoints) {
    let regular = &targets.policy.health_check;
    // A newly listed server starts as up, and has no clients yet that it could lose. So a single failed check marks it
    // down. Otherwise, clients would be sent to a pod that DNS lists before it has started. Likewise, one successful
    // check is enough for a server that was down when DNS stopped listing it.
    let decisive = HealthCheck { enabled: true, failure_threshold: 1, success_threshold: 1, ..regular.clone() };
    let round = Round { dialer: dialer.clone(), targets: targets.clone(), policy: decisive, kept: Arc::default() };
    let mut checks = JoinSet::new();
    for target in after.iter() {
        // Without regular checks, a server that was listed before it had started would stay down.
        if !targets.is_checked(target) || (!regular.enabled && !target.plan().is_up) {
            checks.spawn(round.clone().check(target.clone(), Pace::Regular));
        }
    }
    checks.join_all().await;
}

fn log_remarks(upstream: &str, before: &Listing, after: &Listing) {
    let (told, remarks) = (before.remarks(), after.remarks());
    for remark in remarks.iter().filter(|remark| !told.contains(remark)) {
        tracing::warn!(upstream, endpoints = after.servers.len(), "{remark}");
    }
    if remarks.is_empty() && !told.is_empty() {
        tracing::info!(upstream, "the problems with the servers that DNS lists are resolved");
    }
}

impl Change {
    /// Returns the list of servers with this change applied, or `None` if a reload has replaced the upstream during the
    /// DNS lookup.
    pub fn applied_to(&self, targets: &Targets) -> Option<Arc<Targets>> {
        let Self { before, after } = self;
        let changed = targets.replacing(before, after.clone())?;
        for target in before.iter().filter(|target| !after.contains(target)) {
            tracing::info!(upstream = %target.upstream, endpoint = %target.endpoint, "endpoint is gone");
        }
        for target in after.iter().filter(|target| !before.contains(target)) {
            tracing::info!(upstream = %target.upstream, endpoint = %target.endpoint, "endpoint found");
        }
        Some(changed)
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;
    use std::time::Duration;

    use bindproxy_core::time::ProcessTick;

    use super::*;
    use crate::directory_server::endpoint::mark::CheckMark;
    use crate::metrics::Metrics;
    use crate::net::records::{Records, Service};
    use crate::upstream::check::diagnosis::silence;
    use crate::upstream::discover::listing::{Addresses, Answer};

    fn loaded(domain: &str, previous: Option<&Targets>) -> Arc<Targets> {
        let text = format!(
            "listeners: [{{name: ldap, address: '127.0.0.1:0'}}]\nupstreams:\n\
             - {{name: site, discover: {{srv: _ldap._tcp.{domain}}}, insecureAllowCleartext: true}}\n\
             - {{name: spare, host: 127.0.0.1, priority: 1}}"
        );
        let loaded = crate::config::load_text(&text, std::path::Path::new(".")).unwrap();
        Targets::build(&loaded, CheckMark::of_process(1), &Metrics::new(&[], &[]), previous).unwrap()
    }

    /// Builds a change that lists the server `dcN` for each pair of N and priority.
    fn change(targets: &Targets, records: &[(u8, u16)]) -> Change {
        let ttl = Duration::ZERO;
        let records = records.iter().map(|&(number, priority)| {
            let v4 = Records::Found { records: vec![IpAddr::from([10, 0, 0, number])], ttl };
            let service = Service { host: format!("dc{number}"), port: 389, priority, weight: 1 };
            (service, Addresses { v4, v6: Records::Empty })
        });
        let found = Records::Found { records: records.collect(), ttl };
        let answer = Answer::Services { targets: found, refusals: Vec::new(), left_out: 0 };
        let before = targets.upstreams()[0].clone();
        let after = before.with(before.listing().unwrap().after(answer, ProcessTick(0)), &targets.policy).unwrap();
        Change { before, after: Arc::new(after) }
    }

    thread_local!(static DIALER: Dialer = Dialer::new(crate::clock::Clock::start()));

    fn listed(targets: &Targets, records: &[(u8, u16)]) -> Arc<Targets> {
        let changed = change(targets, records).applied_to(targets).unwrap();
        DIALER.with(|dialer| changed.activate(&dialer.planner));
        changed
    }

    fn order(targets: &Targets) -> Vec<String> {
        targets.in_order(None).iter().map(|(target, _)| target.name.to_string()).collect()
    }

    #[test]
    fn servers_that_dns_still_lists_are_kept_and_only_the_best_priority_gets_new_clients() {
        let first = listed(&loaded("corp.example", None), &[(1, 7), (2, 5), (3, 9)]);
        assert_eq!(order(&first), ["site/dc2:389", "site/dc1:389", "site/dc3:389", "spare"]);
        let seen_by = |targets: &Targets| -> Vec<_> {
            first.iter().map(|target| (targets.is_current(target), targets.takes_new_clients(target))).collect()
        };
        assert_eq!(seen_by(&first), [(true, false), (true, true), (true, false), (true, false)]);
        let second = listed(&first, &[(1, 7), (3, 0)]);
        assert_eq!(seen_by(&second), [(true, false), (false, false), (true, true), (true, false)]);
    }

    #[test]
    fn a_server_that_goes_down_and_up_during_a_lookup_is_listed_exactly_once() {
        let targets = listed(&loaded("corp.example", None), &[(1, 7)]);
        let (spare, policy) = (
            targets.iter().last().unwrap(),
            HealthCheck { failure_threshold: 1, success_threshold: 1, ..HealthCheck::default() },
        );
        spare.state.addresses.in_order(&[None]);
        std::thread::scope(|scope| {
            let flapping = scope.spawn(|| {
                for _ in 0..20_000 {
                    spare.record_check(Err(Some(silence(Duration::ZERO))), &policy);
                    spare.record_check(Ok(()), &policy);
                }
            });
            while !flapping.is_finished() {
                assert_eq!(order(&targets), ["site/dc1:389", "spare"]);
            }
        });
    }

    #[test]
    fn a_reload_keeps_discovered_servers_only_if_the_dns_name_is_unchanged() {
        let first = listed(&loaded("corp.example", None), &[(1, 0)]);
        let same = loaded("corp.example", Some(&first));
        assert!(first.iter().all(|target| same.is_current(target)));
        let other = loaded("other.example", Some(&first));
        assert_eq!(order(&other), ["spare"]);
        assert!(change(&first, &[(2, 0)]).applied_to(&other).is_none(), "a late answer to the old question");
    }
}
