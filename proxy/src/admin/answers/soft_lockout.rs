//! What the soft lockout cannot promise with these members and this policy.

use bindproxy_core::decision::flow::room_for_logins;

use crate::cluster::handle::ClusterHandle;
use crate::upstream::targets::Targets;

const HARM: &str = "so a change of a busy account's password can lock it";

pub(super) fn limits(targets: &Targets, cluster: Option<&ClusterHandle>) -> Vec<String> {
    let Some(reader) = targets.reader.as_ref().filter(|reader| reader.soft_lockout.is_some()) else {
        return Vec::new();
    };
    let surveyed = targets.iter().filter_map(|target| reader.directory(&target.name)?.policy());
    let Some(threshold) = surveyed.map(|policy| policy.max_failures).min() else { return Vec::new() };
    let (members, mut limits) = (cluster.map_or(1, ClusterHandle::members), Vec::new());
    if members > room_for_logins(threshold) {
        limits.push(format!(
            "each member may have one login in flight, and a threshold of {threshold} has room for {} of {members}, {HARM}; \
             exempt such accounts from the lockout policy",
            room_for_logins(threshold)
        ));
    }
    if cluster.is_some_and(|cluster| !cluster.all_limit_logins()) {
        limits.push(format!("a member of an earlier release sends any number of logins at once, {HARM}; update it"));
    }
    limits
}
