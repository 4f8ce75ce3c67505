//! The default CPU and memory of a pod.
//!
//! The memory limit is only for leaks and floods that no other limit stops; a busy pod must never reach it. It is
//! computed from the limits in the spec and the measurements in docs/bench.md, with room to spare.

use std::collections::BTreeMap;

use bindproxy_config::Limits;
use k8s_openapi::api::core::v1::ResourceRequirements;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use crate::crd::{BindProxySpec, Mode};

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

/// The process needs 12 MB. Up to 14 peers may have 4 MiB each waiting to be sent. The long requests of clients that
/// have not logged in take up to 12 MiB.
const PROCESS_BYTES: u64 = 128 * MIB;
/// A cached failure takes 101 bytes. The same number of names may be cached with their known-good password.
const BYTES_PER_CACHE_ENTRY: u64 = 256;
/// 64 KiB for a request that is too short to count against the shared memory budget for long requests, and 9 KB for TLS
/// on either side.
const BYTES_PER_CONNECTION: u64 = 96 * KIB;
/// All long requests share a memory budget of this size, or of `limits.maxMessageBytes` if that is larger.
const REQUEST_BUDGET_BYTES: u64 = 32 * MIB;
const COPIES_OF_A_REQUEST: u64 = 3;
/// The connections that one pod of an application is assumed to open at most.
const SIDECAR_CONNECTIONS: i32 = 1_000;

/// There is no CPU limit, because it would only slow down logins.
pub(super) fn default_resources(spec: &BindProxySpec) -> ResourceRequirements {
    let quantities = |all: &[(&str, &str)]| -> BTreeMap<String, Quantity> {
        all.iter().map(|&(name, quantity)| (name.to_owned(), Quantity(quantity.to_owned()))).collect()
    };
    let (cpu, memory, limit) = match spec.mode {
        Mode::StatefulSet => ("50m", "64Mi", format!("{}Gi", memory_gibibytes(spec))),
        Mode::Sidecar => ("10m", "32Mi", format!("{}Mi", sidecar_mebibytes(spec))),
    };
    ResourceRequirements {
        requests: Some(quantities(&[("cpu", cpu), ("memory", memory)])),
        limits: Some(quantities(&[("memory", &limit)])),
        ..ResourceRequirements::default()
    }
}

/// Rounds up to a power of two, so that few changes of the spec change the limit and thereby replace pods.
fn memory_gibibytes(spec: &BindProxySpec) -> u64 {
    memory_bytes(spec, spec.limits.max_connections_per_pod).div_ceil(GIB).next_power_of_two()
}

fn sidecar_mebibytes(spec: &BindProxySpec) -> u64 {
    memory_bytes(spec, spec.limits.max_connections_per_pod.min(SIDECAR_CONNECTIONS)).div_ceil(MIB).next_power_of_two()
}

fn memory_bytes(spec: &BindProxySpec, connections: i32) -> u64 {
    // The schema allows no negative values.
    let times = |count: i32, bytes: u64| u64::try_from(count).unwrap_or(0).saturating_mul(bytes);
    let bytes = [
        PROCESS_BYTES,
        times(spec.cache.max_entries, BYTES_PER_CACHE_ENTRY),
        // Counted twice, because the allocator does not immediately make memory freed by one thread available to other
        // threads.
        spec.search_cache.as_ref().map_or(0, |cache| 2 * u64::from(cache.max_bytes)),
        times(connections, BYTES_PER_CONNECTION),
        long_request_bytes(spec),
    ];
    bytes.into_iter().fold(0, u64::saturating_add)
}

fn long_request_bytes(spec: &BindProxySpec) -> u64 {
    let longest = spec.limits.max_message_bytes.and_then(|bytes| u64::try_from(bytes).ok());
    COPIES_OF_A_REQUEST * longest.unwrap_or(Limits::DEFAULT_MESSAGE_BYTES.into()).max(REQUEST_BUDGET_BYTES)
}

#[cfg(test)]
mod tests {
    use super::memory_gibibytes;
    use crate::reconcile::build::fixture::MINIMAL;

    #[test]
    fn the_memory_limit_is_derived_from_the_limits_in_the_spec() {
        for (bounds, gibibytes) in [
            ("", 2),
            ("searchCache: {maxBytes: 1073741824, rules: []}", 4),
            ("limits: {maxConnectionsPerPod: 100}", 1),
            ("cache: {maxEntries: 1000000}", 2),
            ("cache: {maxEntries: 10000000}", 4),
            ("limits: {maxConnectionsPerPod: 100000}", 16),
            ("limits: {maxMessageBytes: 67108864}", 2),
            ("limits: {maxMessageBytes: 1073741824}", 8),
            ("image: {tag: 0.9.0}\nlimits: {maxMessageBytes: 67108864}", 2),
            ("cache: {maxEntries: 2147483647}\nlimits: {maxConnectionsPerPod: 2147483647}", 262_144),
        ] {
            let spec = serde_saphyr::from_str(&format!("{MINIMAL}\n{bounds}")).unwrap();
            assert_eq!(memory_gibibytes(&spec), gibibytes, "{bounds}");
        }
    }
}
