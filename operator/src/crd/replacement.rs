//! The fields of a BindProxy that are part of the pod template, so that a change replaces the pods.

/// Fields that are part of the pod template, including all their subfields.
const IN_TEMPLATE: [&str; 10] = [
    "spec.cluster.port",
    "spec.drain.preStopSeconds",
    "spec.drain.terminationGracePeriodSeconds",
    "spec.image",
    "spec.listeners",
    "spec.logging.format",
    "spec.mode",
    "spec.pod",
    "spec.rollout.requireDirectory",
    "spec.statusPage.enabled",
];
/// Fields with these names refer to a Secret or a ConfigMap, which the pods mount.
const MOUNTED: [&str; 4] = ["ca", "clientCA", "pinnedCertificate", "secretRef"];
const IN_MEMORY_LIMIT: [&str; 4] = [
    "spec.cache.maxEntries",
    "spec.limits.maxConnectionsPerPod",
    "spec.limits.maxMessageBytes",
    "spec.searchCache.maxBytes",
];

/// Returns true if the field is, or is part of, a reference to a Secret or ConfigMap that the pods mount.
pub fn is_mounted(path: &str) -> bool {
    path.split('.').any(|name| MOUNTED.contains(&name) || name.ends_with("SecretRef"))
}

/// Returns the note, such as "Replaces the pods.", that the reference page shows for a field such as
/// `spec.listeners[].cacheMode`. Returns `None` if a change of the field leaves the pods running.
pub fn replacement_mark(path: &str) -> Option<&'static str> {
    let is_within = |field: &&str| path.strip_prefix(field).is_some_and(|rest| rest.starts_with(['.', '[']));
    if IN_TEMPLATE.contains(&path) || IN_TEMPLATE.iter().any(is_within) || is_mounted(path) {
        Some("Replaces the pods.")
    } else if IN_MEMORY_LIMIT.contains(&path) {
        Some("Replaces the pods if their default memory limit changes.")
    } else if path == "spec.serverTLS.dnsNames" {
        Some("Replaces the pods in the last step of the rotation.")
    } else if path == "spec.serverTLS.certManager" {
        Some("Replaces the pods when it is added or removed.")
    } else {
        None
    }
}
