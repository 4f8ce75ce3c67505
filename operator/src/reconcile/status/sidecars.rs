//! Names the pods whose sidecar is missing, outdated, or misplaced, with the commands that correct them.

use std::collections::BTreeMap;

use bindproxy_status::condition_message::WARNING;

use crate::reconcile::observation::{PodToUpdate, Sidecars};

const MAX_NAMED_PODS: usize = 5;
const MAX_COMMANDS: usize = 10;

pub(super) fn outdated(sidecars: &Sidecars) -> Option<String> {
    finding("pods have an outdated sidecar", &sidecars.outdated)
}

pub(super) fn other_files(sidecars: &Sidecars) -> Option<String> {
    finding("pods mount Secrets or ConfigMaps that differ from those in the spec", &sidecars.with_other_files)
}

/// These warnings make no condition false, because the pods may work as their author intends. The kubectl plugin
/// recognizes them by their prefix.
pub(super) fn warnings(sidecars: &Sidecars) -> impl Iterator<Item = String> {
    let late = format!("{WARNING}an init container runs before the sidecar and cannot log in through it");
    let exposed = format!("{WARNING}hostNetwork exposes the sidecar's admin API to the node");
    finding(&late, &sidecars.starting_late).into_iter().chain(finding(&exposed, &sidecars.on_host_network))
}

fn finding(problem: &str, pods: &[PodToUpdate]) -> Option<String> {
    (!pods.is_empty()).then(|| format!("{problem}: {}", describe(pods)))
}

/// Groups the pods by the command that updates them.
pub(super) fn describe(pods: &[PodToUpdate]) -> String {
    let mut by_remedy: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for PodToUpdate { name, remedy } in pods {
        by_remedy.entry(remedy).or_default().push(name);
    }
    let group = |(remedy, mut names): (&str, Vec<&str>)| {
        let more = names.split_off(names.len().min(MAX_NAMED_PODS)).len();
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        format!("for {}{more}, {remedy}", names.join(", "))
    };
    by_remedy.into_iter().take(MAX_COMMANDS).map(group).collect::<Vec<_>>().join("; ")
}
