//! The table of all metrics, with their names, kinds, labels and help texts. `docs/metrics.md` is generated from it.
//!
//! No label may contain a user, a DN, an address or anything derived from a password.

use bindproxy_core::decision::ask_coordinator::LeaseResult;
use bindproxy_core::decision::unprotected::UnprotectedAttempt;
use bindproxy_core::search_cache::invalidations::SearchRemoval;

use super::labels::{
    AccountRead, AnswerPath, AuditResult, BindDecision, BindResult, CloseReason, ClusterRejection, Completeness,
    ConnectFailure, CoreLabel as _, DegradedReason, EndpointState, Lookup, MemberProblem, MessageDirection,
    MessageKind, Operation, Origin, OwnReason, PeerState, PoolState, PreviewOutcome, RelayResult, Reload, Removal,
    RequestResult, SearchLookup, StreamDirection, SyncResult, TimedOperation, UpstreamResult, Would,
};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    /// Only grows, and starts at 0 after a restart.
    Counter,
    Gauge,
    /// Counts for each upper bound, in seconds.
    Histogram(&'static [f64]),
}

/// The possible values of a label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Values {
    /// Exactly these values.
    Closed(&'static [&'static str]),
    /// A description of the values. The configuration limits their number.
    Open(&'static str),
}

#[derive(Clone, Copy, Debug)]
pub struct Label {
    pub name: &'static str,
    pub values: Values,
}

/// One metric, which is one row of the table.
#[derive(Clone, Copy, Debug)]
pub struct Family {
    pub name: &'static str,
    pub kind: Kind,
    pub labels: &'static [Label],
    /// The help text, in a few sentences.
    pub help: &'static str,
}

const fn closed(name: &'static str, values: &'static [&'static str]) -> Label {
    Label { name, values: Values::Closed(values) }
}

const fn open(name: &'static str, values: &'static str) -> Label {
    Label { name, values: Values::Open(values) }
}

const LISTENER: Label = open("listener", "`listeners[].name`");
const UPSTREAM: Label = open("upstream", "`upstreams[].name`");
const RELAY: Label = open("relay", "`relays[].name`");
const TARGET: Label = open("target", "`relays[].targets[].name`");
const RULE: Label = open("rule", "`searchCache.rules[].name`");
const TIMED_OP: Label = closed("op", TimedOperation::LABELS);

/// Buckets from a cached answer (tens of microseconds) up to the timeout of a directory.
const REQUEST_SECONDS: &[f64] = &[1e-5, 2.5e-5, 5e-5, 1e-4, 2.5e-4, 1e-3, 5e-3, 2.5e-2, 0.1, 0.5, 2.0, 10.0];
/// A directory needs at least a fraction of a millisecond.
const UPSTREAM_SECONDS: &[f64] = &[2.5e-4, 1e-3, 2.5e-3, 1e-2, 5e-2, 0.25, 1.0, 2.5, 10.0];
/// Histogram buckets for the delay of gossip: from the latency of a message within one network up to the time until a
/// periodic comparison between members repairs a lost message.
const PROPAGATION_SECONDS: &[f64] = &[1e-3, 2e-3, 5e-3, 1e-2, 2e-2, 5e-2, 0.1, 0.5, 2.0, 10.0];

macro_rules! families {
    ($($constant:ident = $kind:expr, $name:literal, [$($label:expr),*], $help:literal;)+) => {
        $(pub(super) const $constant: Family = Family { name: $name, kind: $kind, labels: &[$($label),*], help: $help };)+

        /// Every metric, in the order of the documentation.
        pub const FAMILIES: &[&Family] = &[$(&$constant),+];
    };
}

families! {
    BUILD_INFO = Kind::Gauge, "bindproxy_build_info",
        [open("version", "the release version"), open("revision", "the commit that it was built from, or `unknown`")],
        "Always 1. The labels identify the running version.";

    BINDS = Kind::Counter, "bindproxy_binds_total",
        [closed("decision", BindDecision::LABELS), closed("result", BindResult::LABELS)],
        "Completed binds, by the proxy's decision and by the result that the client received.";
    LOCKOUT_ATTEMPTS_PREVENTED = Kind::Counter, "bindproxy_lockout_attempts_prevented_total", [],
        "Failed binds that the proxy rejected itself, so that they did not count toward a lockout in the directory.";
    LOCKOUTS_PREVENTED = Kind::Counter, "bindproxy_lockouts_prevented_total", [],
        "Lockouts that the cache prevented, based only on the binds through this proxy. Requires the directory's lockout policy (`lockoutPolicy` or `directory`).";
    GUESSING_LOCKOUTS_PREVENTED = Kind::Counter, "bindproxy_guessing_lockouts_prevented_total", [],
        "Lockouts by different passwords that soft lockout prevented. Only one member counts each of them.";
    SOFT_LOCKOUT_PREVIEW = Kind::Counter, "bindproxy_soft_lockout_preview_total", [closed("outcome", PreviewOutcome::LABELS)],
        "What the soft lockout preview has found. Each member that sees a lockout counts it, whereas `bindproxy report` counts it once.";
    SHADOW_BINDS = Kind::Counter, "bindproxy_shadow_binds_total",
        [closed("would", Would::LABELS), closed("result", BindResult::LABELS)],
        "Binds in shadow mode, by what `Enforce` would have done and by the result that the client received. `would=\"refuse\",result=\"success\"` counts correct passwords that would have been rejected.";
    UPSTREAM_LOCKOUTS_SEEN = Kind::Counter, "bindproxy_upstream_lockouts_seen_total", [],
        "Binds for which the directory reported that the account is locked.";
    SPRAYED_PASSWORDS = Kind::Gauge, "bindproxy_sprayed_passwords", [],
        "Passwords that have recently failed for many accounts (`spraying`).";
    SPRAY_HITS = Kind::Counter, "bindproxy_spray_hits_total", [],
        "Binds in which a sprayed password was correct. `bindproxy sprays` lists the affected accounts.";
    SPRAY_EVICTIONS = Kind::Counter, "bindproxy_spray_evictions_total", [],
        "Incorrect passwords that spraying detection evicted early because one of its tables was full.";

    REQUESTS = Kind::Counter, "bindproxy_requests_total",
        [closed("op", Operation::LABELS), closed("result", RequestResult::LABELS)],
        "Completed client requests. Unbind and abandon requests have no response, so they are counted when they are received.";
    REQUEST_DURATION = Kind::Histogram(REQUEST_SECONDS), "bindproxy_request_duration_seconds",
        [TIMED_OP, closed("path", AnswerPath::LABELS)],
        "Time from a client's request to the response, by operation and by where the response came from.";

    CONNECTIONS_ACTIVE = Kind::Gauge, "bindproxy_connections_active", [LISTENER],
        "Open client connections.";
    CONNECTIONS_ACCEPTED = Kind::Counter, "bindproxy_connections_accepted_total", [LISTENER],
        "Accepted client connections.";
    CONNECTIONS_CLOSED = Kind::Counter, "bindproxy_connections_closed_total",
        [LISTENER, closed("reason", CloseReason::LABELS)],
        "Closed client connections, by reason.";
    CONNECTIONS_LIMIT = Kind::Gauge, "bindproxy_connections_limit", [],
        "The limit on client connections across all listeners. This is `limits.maxConnections`, or less if the limit on open files is too low.";

    CACHE_LOOKUPS = Kind::Counter, "bindproxy_cache_lookups_total", [closed("result", Lookup::LABELS)],
        "Binds that were looked up in the negative cache.";
    CACHE_ENTRIES = Kind::Gauge, "bindproxy_cache_entries", [],
        "Failed binds in the negative cache.";
    CACHE_CAPACITY = Kind::Gauge, "bindproxy_cache_capacity_entries", [],
        "The maximum number of failed binds that the negative cache can hold (`cache.maxEntries`).";
    NAMES_FILL = Kind::Gauge, "bindproxy_cache_names_fill_ratio", [],
        "The fill ratio of the fullest shard in the table of names with known-good passwords, which is sized by `cache.maxEntries`. At 1, the proxy evicts entries.";
    ACCOUNT_RECORDS_FILL = Kind::Gauge, "bindproxy_account_records_fill_ratio", [],
        "The fill ratio of the table of account records, which has a fixed size. At 1, the proxy evicts records.";
    CACHE_INSERTIONS = Kind::Counter, "bindproxy_cache_insertions_total", [closed("origin", Origin::LABELS)],
        "Failed binds that were added to the negative cache, by origin.";
    CACHE_REMOVALS = Kind::Counter, "bindproxy_cache_removals_total", [closed("reason", Removal::LABELS)],
        "Failed binds that were removed from the negative cache, by reason.";

    SEARCH_LOOKUPS = Kind::Counter, "bindproxy_search_cache_lookups_total", [RULE, closed("result", SearchLookup::LABELS)],
        "Searches that matched a rule of the search cache. `bypass` means that the cache could not be used because of the session, a control, or a write in progress.";
    SEARCH_BYTES = Kind::Gauge, "bindproxy_search_cache_bytes", [],
        "Memory used by the results in the search cache, as counted toward `searchCache.maxBytes`.";
    SEARCH_ENTRIES = Kind::Gauge, "bindproxy_search_cache_entries", [],
        "Results in the search cache.";
    SEARCH_INSERTIONS = Kind::Counter, "bindproxy_search_cache_insertions_total", [RULE, closed("origin", Origin::LABELS)],
        "Results that were added to the search cache, by origin.";
    SEARCH_REMOVALS = Kind::Counter, "bindproxy_search_cache_removals_total", [RULE, closed("reason", SearchRemoval::LABELS)],
        "Results that were removed from the search cache, by reason.";

    UPSTREAM_UP = Kind::Gauge, "bindproxy_upstream_up", [UPSTREAM],
        "1 while the directory server is in use, and 0 while it is considered down. For an upstream with `discover`, 1 while at least one of its servers is in use.";
    UPSTREAM_ENDPOINTS = Kind::Gauge, "bindproxy_upstream_endpoints",
        [UPSTREAM, closed("state", EndpointState::LABELS)],
        "The servers of the upstream, by state. These are the servers found by `discover`, or the single server in `host` or `socket`.";
    UPSTREAM_DEGRADED = Kind::Gauge, "bindproxy_upstream_sick", [UPSTREAM, closed("reason", DegradedReason::LABELS)],
        "1 while a directory server of the upstream is degraded: it responds but cannot authenticate users, so the proxy prefers other servers.";
    UPSTREAM_CERTIFICATE_NOT_AFTER = Kind::Gauge, "bindproxy_upstream_certificate_not_after_timestamp_seconds", [UPSTREAM],
        "The earliest expiration time of the certificates that the directory server presents, as a Unix timestamp. Absent until a TLS handshake has succeeded, and for a pinned certificate.";
    UPSTREAM_SUSPECT = Kind::Gauge, "bindproxy_upstream_distrusted", [UPSTREAM],
        "1 while the directory server is suspect: it rejects the known-good passwords of many accounts at once. The proxy clears these failures as soon as one of the passwords is accepted again.";
    UPSTREAM_CONNECTIONS = Kind::Gauge, "bindproxy_upstream_connections",
        [UPSTREAM, closed("state", PoolState::LABELS)],
        "Open connections to the directory server.";
    UPSTREAM_EXHAUSTED = Kind::Gauge, "bindproxy_upstream_exhausted", [UPSTREAM],
        "1 while logged-in clients hold all available connections to the directory server. Other clients can still log in, but cannot perform other operations.";
    UPSTREAM_SHARING = Kind::Gauge, "bindproxy_upstream_sharing", [UPSTREAM],
        "1 while logged-in clients share connections to the directory server. By default, they share only when connections are running out.";
    SHARED_SESSIONS = Kind::Gauge, "bindproxy_shared_sessions", [UPSTREAM],
        "Clients that use shared connections to the directory server.";
    SHARED_IDENTITIES = Kind::Gauge, "bindproxy_shared_identities", [],
        "Identities whose clients share connections. An identity is counted once for each thread that serves it.";
    SHARED_BACKLOG_CLOSED = Kind::Counter, "bindproxy_shared_backlog_closed_total", [],
        "Clients that were disconnected because they read responses from a shared connection too slowly.";
    SHARED_REFUSED = Kind::Counter, "bindproxy_shared_refused_total", [],
        "Requests that got no answer because no shared connection was available for them.";
    OWN_CONNECTIONS = Kind::Counter, "bindproxy_own_connection_total", [closed("reason", OwnReason::LABELS)],
        "Logins and requests for which a client needed a dedicated connection, by reason.";
    UPSTREAM_REQUESTS = Kind::Counter, "bindproxy_upstream_requests_total",
        [UPSTREAM, closed("op", Operation::LABELS), closed("result", UpstreamResult::LABELS)],
        "Requests that were sent to the directory server, by operation and result.";
    UPSTREAM_REQUEST_DURATION = Kind::Histogram(UPSTREAM_SECONDS), "bindproxy_upstream_request_duration_seconds",
        [UPSTREAM, TIMED_OP],
        "Time from sending a request to the directory server until its response arrives.";
    UPSTREAM_CONNECT_FAILURES = Kind::Counter, "bindproxy_upstream_connect_failures_total",
        [UPSTREAM, closed("reason", ConnectFailure::LABELS)],
        "Failed attempts to connect to the directory server, by reason.";
    UPSTREAM_FAILOVERS = Kind::Counter, "bindproxy_upstream_failovers_total",
        [open("from", "`upstreams[].name`"), open("to", "`upstreams[].name`")],
        "Failovers from one directory server to another.";
    UPSTREAM_UNEXPECTED = Kind::Counter, "bindproxy_upstream_unexpected_responses_total", [],
        "Messages from directory servers that do not correspond to any request.";
    ACCOUNT_READS = Kind::Counter, "bindproxy_account_reads_total", [closed("result", AccountRead::LABELS)],
        "Reads of an account's state from the directory for account state tracking (`directory`), by result.";
    UNPROTECTED_ATTEMPTS = Kind::Counter, "bindproxy_unprotected_attempts_total", [closed("reason", UnprotectedAttempt::LABELS)],
        "Forwarded binds for which soft lockout could not guarantee that the account would stay unlocked, by reason.";
    LOCKOUT_SAFE = Kind::Gauge, "bindproxy_lockout_safe", [],
        "1 if a single old password cannot lock a user's account. 0 if it can, if a lockout policy is unknown, while an upstream that account state is read from is down, or while an account has too many logins in progress and for one minute afterward.";
    LOCKOUT_AT_RISK = Kind::Gauge, "bindproxy_lockout_at_risk", [],
        "1 if the directory's lockout policy is known, no listener is in shadow mode, and a single old password can still lock a user's account. Other domains and servers that accept no binds do not set it to 1. Updated once a minute.";
    BYPASS_REMAINING = Kind::Gauge, "bindproxy_bypass_remaining_seconds", [],
        "Time until the bypass ends and the protection returns. 0 without a bypass.";
    QUEUE_WAITING = Kind::Gauge, "bindproxy_upstream_queue_waiting", [],
        "Sessions that are waiting for a connection to a directory server because all connections are in use.";
    QUEUE_TIMEOUTS = Kind::Counter, "bindproxy_upstream_queue_timeouts_total", [],
        "Operations that got no answer because no connection to a directory server became available in time.";

    RELAY_TARGET_UP = Kind::Gauge, "bindproxy_relay_target_up", [RELAY, TARGET],
        "1 while the relay target is in use, and 0 while it is considered down.";
    RELAY_CONNECTIONS = Kind::Counter, "bindproxy_relay_connections_total",
        [RELAY, TARGET, closed("result", RelayResult::LABELS)],
        "Attempts to connect to the relay target on behalf of clients, by result.";
    RELAY_ACTIVE = Kind::Gauge, "bindproxy_relay_connections_active", [RELAY, TARGET],
        "Open connections to the relay target.";
    RELAY_BYTES = Kind::Counter, "bindproxy_relay_bytes_total", [RELAY, closed("direction", StreamDirection::LABELS)],
        "Bytes transferred by the relay, excluding TLS overhead. `in` is data from clients, and `out` is data to clients.";

    CLUSTER_PEERS = Kind::Gauge, "bindproxy_cluster_peers", [closed("state", PeerState::LABELS)],
        "Other cluster members, by state. A member is `alive` if it is connected in both directions, `suspect` while a connection is missing, and `left` after it announced that it is leaving.";
    CLUSTER_DISCOVERED = Kind::Gauge, "bindproxy_cluster_discovered_peers", [],
        "Addresses of other members that discovery found.";
    CLUSTER_MEMBER_PROBLEM = Kind::Gauge, "bindproxy_cluster_member_problem",
        [open("member", "the node name"), closed("problem", MemberProblem::LABELS)],
        "1 for each other member that is missing, has different settings, or has connected again after it was removed. The operator's pods do not report it.";
    CLUSTER_OVER_BOUND = Kind::Gauge, "bindproxy_cluster_discovery_ignored_addresses", [],
        "Addresses that the last discovery ignored because they exceeded the limit of 256.";
    CLUSTER_LINKS = Kind::Gauge, "bindproxy_cluster_links", [closed("direction", MessageDirection::LABELS)],
        "Open connections with other members, by direction. `out` means that this process opened the connection.";
    CLUSTER_JOINED = Kind::Gauge, "bindproxy_cluster_joined", [closed("complete", Completeness::LABELS)],
        "1 once this process has joined the cluster. `complete` is `false` if joining timed out or the state of a member could not be read.";
    CLUSTER_MESSAGES = Kind::Counter, "bindproxy_cluster_messages_total",
        [closed("direction", MessageDirection::LABELS), closed("kind", MessageKind::LABELS)],
        "Messages exchanged with other members, by direction and kind.";
    CLUSTER_BYTES = Kind::Counter, "bindproxy_cluster_bytes_total", [closed("direction", MessageDirection::LABELS)],
        "The size of the messages exchanged with other members, in bytes before encryption.";
    CLUSTER_REJECTED = Kind::Counter, "bindproxy_cluster_rejected_total",
        [closed("reason", ClusterRejection::LABELS)],
        "Cluster connections and updates that this member rejected, by reason.";
    CLUSTER_PROPAGATION = Kind::Histogram(PROPAGATION_SECONDS), "bindproxy_cluster_propagation_seconds", [],
        "Time until an update sent by another member takes effect on this member.";
    CLUSTER_DROPPED = Kind::Counter, "bindproxy_cluster_dropped_total", [],
        "Messages that were dropped because a queue was full. A later synchronization recovers the lost data.";
    CLUSTER_SYNCS = Kind::Counter, "bindproxy_cluster_syncs_total", [closed("result", SyncResult::LABELS)],
        "Synchronizations, in which this member compares its state with another member's, by result.";
    CLUSTER_LEASES = Kind::Counter, "bindproxy_cluster_leases_total", [closed("result", LeaseResult::LABELS)],
        "Binds for names that another member coordinates, by the result of the coordination.";
    CLUSTER_LOCKOUTS_PREVENTED = Kind::Counter, "bindproxy_cluster_lockouts_prevented_total", [],
        "This member's share of the lockouts that the cluster prevented, based on the binds through all members. Sum it over all members to get the total for the cluster. It is 0 for a standalone proxy.";
    CLUSTER_CLOCK_JUMPS = Kind::Counter, "bindproxy_cluster_clock_jumps_total", [],
        "The number of times that this member discarded its cached failures because its cluster clock had to jump forward by more than the limit.";
    CLUSTER_ACCEPT_FAULTS = Kind::Counter, "bindproxy_cluster_accept_faults_total", [],
        "Errors while accepting connections from other members, such as running out of file descriptors.";

    AUDIT_EVENTS = Kind::Counter, "bindproxy_audit_events_total", [closed("result", AuditResult::LABELS)],
        "Audit events (`audit`), including those of the access log, by result. Events are dropped if the output fails or is too slow.";

    STATE_FILE_FAILING = Kind::Gauge, "bindproxy_state_file_write_failing", [],
        "1 while `cache.stateFile` cannot be written. A restart would then lose all changes since the last successful write.";

    CONFIG_INFO = Kind::Gauge, "bindproxy_config_info", [open("hash", "the hash of the effective configuration")],
        "Always 1. The label contains the hash of the active configuration.";
    CONFIG_RELOADS = Kind::Counter, "bindproxy_config_reloads_total", [closed("result", Reload::LABELS)],
        "Configuration reloads, by result.";
    CONFIG_LAST_SUCCESS = Kind::Gauge, "bindproxy_config_last_success_timestamp_seconds", [],
        "The time at which the active configuration was loaded, as a Unix timestamp.";
    CONFIG_LAST_RELOAD_SUCCESSFUL = Kind::Gauge, "bindproxy_config_last_reload_successful", [],
        "0 while the latest configuration is rejected and an older one remains active, and 1 otherwise.";
    CERTIFICATE_NOT_AFTER = Kind::Gauge, "bindproxy_certificate_not_after_timestamp_seconds",
        [open("role", "the purpose of the certificate")],
        "The expiration time of a certificate, as a Unix timestamp.";
    DRAINING = Kind::Gauge, "bindproxy_draining", [],
        "1 while the proxy is draining connections during shutdown.";
    PANICS = Kind::Counter, "bindproxy_panics_total", [],
        "Internal errors (panics) that ended one session while the process kept running.";

    PROCESS_CPU = Kind::Counter, "process_cpu_seconds_total", [],
        "Total user and system CPU time, in seconds.";
    PROCESS_RSS = Kind::Gauge, "process_resident_memory_bytes", [],
        "Resident memory, in bytes.";
    PROCESS_VIRTUAL = Kind::Gauge, "process_virtual_memory_bytes", [],
        "Virtual memory, in bytes.";
    PROCESS_THREADS = Kind::Gauge, "process_threads", [],
        "The number of threads in the process.";
    PROCESS_OPEN_FDS = Kind::Gauge, "process_open_fds", [],
        "Open file descriptors.";
    PROCESS_MAX_FDS = Kind::Gauge, "process_max_fds", [],
        "The limit on open file descriptors.";
    PROCESS_START_TIME = Kind::Gauge, "process_start_time_seconds", [],
        "The time at which the process started, as a Unix timestamp.";
}
