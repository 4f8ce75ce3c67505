//! Warns of clusters in which a password change can lock an account although the soft lockout is on.
//!
//! When the password of a busy service account changes, all of its logins in flight fail together. The members
//! therefore limit these logins to two fewer than the lockout threshold, but each member may always send one. At a
//! threshold of 5 there is room for three, so a cluster of five members can exceed the limit.

use bindproxy_core::decision::flow::max_logins_in_flight;

use crate::cluster::handle::ClusterHandle;
use crate::upstream::targets::Targets;

const RISK: &str = "so changing a busy account's password can lock the account";

pub(super) fn limits(targets: &Targets, cluster: Option<&ClusterHandle>) -> Vec<String> {
    let Some(service_account) =
        targets.service_account.as_ref().filter(|service_account| service_account.soft_lockout.is_some())
    else {
        return Vec::new();
    };
    let policies = targets.iter().filter_map(|target| service_account.directory(&target.name)?.policy());
    let Some(threshold) = policies.map(|policy| policy.max_failures).min() else { return Vec::new() };
    let (members, mut limits) = (cluster.map_or(1, ClusterHandle::members), Vec::new());
    if members > max_logins_in_flight(threshold) {
        limits.push(format!(
            "each member may have one login in flight, and a threshold of {threshold} has room for {} of {members}, {RISK}; \
             exempt such accounts from the lockout policy",
            max_logins_in_flight(threshold)
        ));
    }
    limits
}
