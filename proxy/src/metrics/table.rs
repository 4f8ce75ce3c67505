//! The table of all metrics, with their names, kinds, labels and help texts. `docs/metrics.md` is generated from it.
//!
//! No label may contain a user, a DN, an address or anything derived from a password.

use bindproxy_core::decision::ask_owner::LeaseResult;
use bindproxy_core::decision::unprotected::UnprotectedAttempt;
use bindproxy_core::search_cache::invalidations::SearchRemoval;

use super::labels::{
    AccountRead, AnswerPath, AuditResult, BindDecision, BindResult, CloseReason, ClusterRejection, Completeness,
    ConnectFailure, CoreLabel as _, EndpointState, Lookup, MessageDirection, MessageKind, Operation, Origin, OwnReason,
    PeerState, PoolState, RelayResult, Reload, Removal, RequestResult, SearchLookup, SickReason, StreamDirection,
    SyncResult, TimedOperation, UpstreamResult, Would,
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
    /// The help text, in one or two sentences.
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

/// From an answer out of the cache (tens of microseconds) to the timeout of a directory.
const REQUEST_SECONDS: &[f64] = &[1e-5, 2.5e-5, 5e-5, 1e-4, 2.5e-4, 1e-3, 5e-3, 2.5e-2, 0.1, 0.5, 2.0, 10.0];
/// A directory needs at least a fraction of a millisecond.
const UPSTREAM_SECONDS: &[f64] = &[2.5e-4, 1e-3, 2.5e-3, 1e-2, 5e-2, 0.25, 1.0, 2.5, 10.0];
/// From a message within one network to a repair by comparison.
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
        [open("version", "the release"), open("revision", "the commit it was built from, or `unknown`")],
        "Always 1. The labels show the running version.";

    BINDS = Kind::Counter, "bindproxy_binds_total",
        [closed("decision", BindDecision::LABELS), closed("result", BindResult::LABELS)],
        "Answered binds, by decision and by the result for the client.";
    LOCKOUT_ATTEMPTS_PREVENTED = Kind::Counter, "bindproxy_lockout_attempts_prevented_total", [],
        "Failed binds that the proxy answered itself, so that the directory could not count them towards a lockout.";
    LOCKOUTS_PREVENTED = Kind::Counter, "bindproxy_lockouts_prevented_total", [],
        "Lockouts that did not happen because of the cache, by this proxy's binds alone. Needs the directory's lockout policy (`lockoutPolicy` or `directory`).";
    SHADOW_BINDS = Kind::Counter, "bindproxy_shadow_binds_total",
        [closed("would", Would::LABELS), closed("result", BindResult::LABELS)],
        "Binds in shadow mode, by what `Enforce` would have done and by the result for the client. `would=\"refuse\",result=\"success\"` is a right password that would have been refused.";
    UPSTREAM_LOCKOUTS_SEEN = Kind::Counter, "bindproxy_upstream_lockouts_seen_total", [],
        "Binds whose answer from the directory shows a locked account.";
    SPRAYED_PASSWORDS = Kind::Gauge, "bindproxy_sprayed_passwords", [],
        "Passwords that have lately failed for many accounts (`spraying`).";
    SPRAY_HITS = Kind::Counter, "bindproxy_spray_hits_total", [],
        "Binds in which a sprayed password was right. `bindproxy sprays` names the accounts.";
    SPRAY_EVICTIONS = Kind::Counter, "bindproxy_spray_evictions_total", [],
        "Wrong passwords that `spraying` forgot early, because a table was full.";

    REQUESTS = Kind::Counter, "bindproxy_requests_total",
        [closed("op", Operation::LABELS), closed("result", RequestResult::LABELS)],
        "Answered client requests. Unbind and abandon have no answer and are counted when they are received.";
    REQUEST_DURATION = Kind::Histogram(REQUEST_SECONDS), "bindproxy_request_duration_seconds",
        [TIMED_OP, closed("path", AnswerPath::LABELS)],
        "Time from a client's request to its answer, by the source of the answer.";

    CONNECTIONS_ACTIVE = Kind::Gauge, "bindproxy_connections_active", [LISTENER],
        "Open client connections.";
    CONNECTIONS_ACCEPTED = Kind::Counter, "bindproxy_connections_accepted_total", [LISTENER],
        "Accepted client connections.";
    CONNECTIONS_CLOSED = Kind::Counter, "bindproxy_connections_closed_total",
        [LISTENER, closed("reason", CloseReason::LABELS)],
        "Closed client connections, by reason.";
    CONNECTIONS_LIMIT = Kind::Gauge, "bindproxy_connections_limit", [],
        "The limit on client connections of all listeners together (`limits.maxConnections`, or less if the limit of open files is too low).";

    CACHE_LOOKUPS = Kind::Counter, "bindproxy_cache_lookups_total", [closed("result", Lookup::LABELS)],
        "Binds that were looked up in the failed-bind cache.";
    CACHE_ENTRIES = Kind::Gauge, "bindproxy_cache_entries", [],
        "Failed binds in the cache.";
    CACHE_CAPACITY = Kind::Gauge, "bindproxy_cache_capacity_entries", [],
        "The most failed binds that the cache can hold (`cache.maxEntries`).";
    NAMES_FILL = Kind::Gauge, "bindproxy_cache_names_fill_ratio", [],
        "How full the table of names with good passwords is (`cache.maxEntries`), in its fullest shard. At 1 it forgets some.";
    ACCOUNT_RECORDS_FILL = Kind::Gauge, "bindproxy_account_records_fill_ratio", [],
        "How full the table of account records is, whose size is fixed. At 1 it forgets some.";
    CACHE_INSERTIONS = Kind::Counter, "bindproxy_cache_insertions_total", [closed("origin", Origin::LABELS)],
        "Failed binds that were added to the cache, by origin.";
    CACHE_REMOVALS = Kind::Counter, "bindproxy_cache_removals_total", [closed("reason", Removal::LABELS)],
        "Failed binds that were removed from the cache, by reason.";

    SEARCH_LOOKUPS = Kind::Counter, "bindproxy_search_cache_lookups_total", [RULE, closed("result", SearchLookup::LABELS)],
        "Searches that a rule takes. `bypass`: the session, a control or a write in progress ruled the cache out.";
    SEARCH_BYTES = Kind::Gauge, "bindproxy_search_cache_bytes", [],
        "Memory of the answers in the search cache, as it counts towards `searchCache.maxBytes`.";
    SEARCH_ENTRIES = Kind::Gauge, "bindproxy_search_cache_entries", [],
        "Answers in the search cache.";
    SEARCH_INSERTIONS = Kind::Counter, "bindproxy_search_cache_insertions_total", [RULE, closed("origin", Origin::LABELS)],
        "Answers that were added to the search cache, by origin.";
    SEARCH_REMOVALS = Kind::Counter, "bindproxy_search_cache_removals_total", [RULE, closed("reason", SearchRemoval::LABELS)],
        "Answers that were removed from the search cache, by reason.";

    UPSTREAM_UP = Kind::Gauge, "bindproxy_upstream_up", [UPSTREAM],
        "1 while the directory server is in use, 0 while it is considered down. With `discover`: 1 while one of the servers is in use.";
    UPSTREAM_ENDPOINTS = Kind::Gauge, "bindproxy_upstream_endpoints",
        [UPSTREAM, closed("state", EndpointState::LABELS)],
        "Servers of the upstream: those that `discover` has found, or the one that `host` or `socket` names.";
    UPSTREAM_SICK = Kind::Gauge, "bindproxy_upstream_sick", [UPSTREAM, closed("reason", SickReason::LABELS)],
        "1 while a directory server of the upstream answers but cannot log people in, so that others are preferred.";
    UPSTREAM_CERTIFICATE_NOT_AFTER = Kind::Gauge, "bindproxy_upstream_certificate_not_after_timestamp_seconds", [UPSTREAM],
        "Expiry time of the first certificate to expire among those that the directory server shows, in seconds since 1970. Absent until a handshake has succeeded, and for a pinned certificate.";
    UPSTREAM_DISTRUSTED = Kind::Gauge, "bindproxy_upstream_distrusted", [UPSTREAM],
        "1 while the directory server refuses passwords that were right, for many accounts at once. These failures are forgotten as soon as one of the passwords is accepted again.";
    UPSTREAM_CONNECTIONS = Kind::Gauge, "bindproxy_upstream_connections",
        [UPSTREAM, closed("state", PoolState::LABELS)],
        "Open connections to the directory server.";
    UPSTREAM_EXHAUSTED = Kind::Gauge, "bindproxy_upstream_exhausted", [UPSTREAM],
        "1 while logged-in clients hold all connections to the directory server. Other clients can then log in, but do nothing else.";
    UPSTREAM_SHARING = Kind::Gauge, "bindproxy_upstream_sharing", [UPSTREAM],
        "1 while logged-in clients share connections to the directory server. By default they do only when connections are short.";
    SHARED_SESSIONS = Kind::Gauge, "bindproxy_shared_sessions", [UPSTREAM],
        "Clients that use shared connections to the directory server.";
    SHARED_IDENTITIES = Kind::Gauge, "bindproxy_shared_identities", [],
        "Identities whose clients share connections. Each counts once for every thread that serves it.";
    SHARED_BACKLOG_CLOSED = Kind::Counter, "bindproxy_shared_backlog_closed_total", [],
        "Clients that were disconnected because they read the answers from a shared connection too slowly.";
    SHARED_REFUSED = Kind::Counter, "bindproxy_shared_refused_total", [],
        "Requests that were answered with busy because no shared connection could be spared for them.";
    OWN_CONNECTIONS = Kind::Counter, "bindproxy_own_connection_total", [closed("reason", OwnReason::LABELS)],
        "Logins and requests for which a client needed a connection of its own.";
    UPSTREAM_REQUESTS = Kind::Counter, "bindproxy_upstream_requests_total",
        [UPSTREAM, closed("op", Operation::LABELS), closed("result", UpstreamResult::LABELS)],
        "Requests that were sent to the directory server, by result.";
    UPSTREAM_REQUEST_DURATION = Kind::Histogram(UPSTREAM_SECONDS), "bindproxy_upstream_request_duration_seconds",
        [UPSTREAM, TIMED_OP],
        "Time from a request sent to the directory server to its answer.";
    UPSTREAM_CONNECT_FAILURES = Kind::Counter, "bindproxy_upstream_connect_failures_total",
        [UPSTREAM, closed("reason", ConnectFailure::LABELS)],
        "Failed connection attempts to the directory server, by reason.";
    UPSTREAM_FAILOVERS = Kind::Counter, "bindproxy_upstream_failovers_total",
        [open("from", "`upstreams[].name`"), open("to", "`upstreams[].name`")],
        "Failovers from one directory server to another.";
    UPSTREAM_UNEXPECTED = Kind::Counter, "bindproxy_upstream_unexpected_responses_total", [],
        "Messages from directory servers that answer no request.";
    ACCOUNT_READS = Kind::Counter, "bindproxy_account_reads_total", [closed("result", AccountRead::LABELS)],
        "Reads of an account's state in the directory (`directory`), by result.";
    UNPROTECTED_ATTEMPTS = Kind::Counter, "bindproxy_unprotected_attempts_total", [closed("reason", UnprotectedAttempt::LABELS)],
        "Forwarded passwords for which the soft lockout could not make sure that they lock nobody, by reason.";
    LOCKOUT_SAFE = Kind::Gauge, "bindproxy_lockout_safe", [],
        "1 if one old password cannot lock its owner's account. 0 if it can, if a lockout policy is not known, while an upstream whose accounts are read is down, or while an account has too many logins in flight and for a minute after.";
    LOCKOUT_AT_RISK = Kind::Gauge, "bindproxy_lockout_at_risk", [],
        "1 if the directory's lockout policy is known, no listener is in shadow mode, and one old password can still lock its owner's account. Neither other domains nor a server that takes no binds set it. Updated once a minute.";
    QUEUE_WAITING = Kind::Gauge, "bindproxy_upstream_queue_waiting", [],
        "Sessions that wait for an upstream connection because all are in use.";
    QUEUE_TIMEOUTS = Kind::Counter, "bindproxy_upstream_queue_timeouts_total", [],
        "Operations that were refused with busy (51), because no upstream connection became free in time.";

    RELAY_TARGET_UP = Kind::Gauge, "bindproxy_relay_target_up", [RELAY, TARGET],
        "1 while the target of a relay is in use, 0 while it is considered down.";
    RELAY_CONNECTIONS = Kind::Counter, "bindproxy_relay_connections_total",
        [RELAY, TARGET, closed("result", RelayResult::LABELS)],
        "Connection attempts to the target of a relay for clients, by result.";
    RELAY_ACTIVE = Kind::Gauge, "bindproxy_relay_connections_active", [RELAY, TARGET],
        "Open connections to the target of a relay.";
    RELAY_BYTES = Kind::Counter, "bindproxy_relay_bytes_total", [RELAY, closed("direction", StreamDirection::LABELS)],
        "Octets that a relay carried, without TLS: `in` from clients, `out` to clients.";

    CLUSTER_PEERS = Kind::Gauge, "bindproxy_cluster_peers", [closed("state", PeerState::LABELS)],
        "Other members of the cluster: alive with connections in both directions, suspect while one is missing, left after they announced it.";
    CLUSTER_DISCOVERED = Kind::Gauge, "bindproxy_cluster_discovered_peers", [],
        "Addresses of other members that discovery found.";
    CLUSTER_OVER_BOUND = Kind::Gauge, "bindproxy_cluster_discovery_ignored_addresses", [],
        "Addresses that the last discovery found beyond the limit of 256, and that are ignored.";
    CLUSTER_LINKS = Kind::Gauge, "bindproxy_cluster_links", [closed("direction", MessageDirection::LABELS)],
        "Open connections with other members, by direction (`out`: opened by this process).";
    CLUSTER_JOINED = Kind::Gauge, "bindproxy_cluster_joined", [closed("complete", Completeness::LABELS)],
        "1 once this process has joined. `complete` is `false` if the time limit for joining passed first, or a member could not be read.";
    CLUSTER_MESSAGES = Kind::Counter, "bindproxy_cluster_messages_total",
        [closed("direction", MessageDirection::LABELS), closed("kind", MessageKind::LABELS)],
        "Messages between members.";
    CLUSTER_BYTES = Kind::Counter, "bindproxy_cluster_bytes_total", [closed("direction", MessageDirection::LABELS)],
        "Octets of the messages between members, before encryption.";
    CLUSTER_REJECTED = Kind::Counter, "bindproxy_cluster_rejected_total",
        [closed("reason", ClusterRejection::LABELS)],
        "Rejected connections and facts, by reason.";
    CLUSTER_PROPAGATION = Kind::Histogram(PROPAGATION_SECONDS), "bindproxy_cluster_propagation_seconds", [],
        "Time until a fact that another member sent takes effect here.";
    CLUSTER_DROPPED = Kind::Counter, "bindproxy_cluster_dropped_total", [],
        "Messages that were dropped because a queue was full. A later comparison repairs the loss.";
    CLUSTER_SYNCS = Kind::Counter, "bindproxy_cluster_syncs_total", [closed("result", SyncResult::LABELS)],
        "Comparisons of state with other members.";
    CLUSTER_LEASES = Kind::Counter, "bindproxy_cluster_leases_total", [closed("result", LeaseResult::LABELS)],
        "Binds whose name another member owns, by result.";
    CLUSTER_LOCKOUTS_PREVENTED = Kind::Counter, "bindproxy_cluster_lockouts_prevented_total", [],
        "This member's share of the lockouts that the cluster has prevented, counted from the binds of all members. Their sum is the cluster's count. 0 without a cluster.";
    CLUSTER_CLOCK_JUMPS = Kind::Counter, "bindproxy_cluster_clock_jumps_total", [],
        "Times that this member dropped its failed binds, because its cluster time had to be raised by more than the limit.";
    CLUSTER_ACCEPT_FAULTS = Kind::Counter, "bindproxy_cluster_accept_faults_total", [],
        "Errors while accepting connections from members, such as a lack of file descriptors.";

    AUDIT_EVENTS = Kind::Counter, "bindproxy_audit_events_total", [closed("result", AuditResult::LABELS)],
        "Events for the security team (`audit`), with those of the access log. Dropped ones found the output failing or too slow.";

    STATE_FILE_FAILING = Kind::Gauge, "bindproxy_state_file_write_failing", [],
        "1 while `cache.stateFile` cannot be written, so that a restart would lose what was learned since the last write.";

    CONFIG_INFO = Kind::Gauge, "bindproxy_config_info", [open("hash", "hash of the effective configuration")],
        "Always 1. The label is the hash of the active configuration.";
    CONFIG_RELOADS = Kind::Counter, "bindproxy_config_reloads_total", [closed("result", Reload::LABELS)],
        "Reloads of the configuration.";
    CONFIG_LAST_SUCCESS = Kind::Gauge, "bindproxy_config_last_success_timestamp_seconds", [],
        "Time at which the active configuration was loaded, in seconds since 1970.";
    CONFIG_LAST_RELOAD_SUCCESSFUL = Kind::Gauge, "bindproxy_config_last_reload_successful", [],
        "0 while the latest configuration is rejected and an older one is active.";
    CERTIFICATE_NOT_AFTER = Kind::Gauge, "bindproxy_certificate_not_after_timestamp_seconds",
        [open("role", "the purpose of the certificate")],
        "Expiry time of a certificate, in seconds since 1970.";
    DRAINING = Kind::Gauge, "bindproxy_draining", [],
        "1 while the proxy drains.";
    PANICS = Kind::Counter, "bindproxy_panics_total", [],
        "Panics that ended one session while the process continued.";

    PROCESS_CPU = Kind::Counter, "process_cpu_seconds_total", [],
        "CPU time, user and system, in seconds.";
    PROCESS_RSS = Kind::Gauge, "process_resident_memory_bytes", [],
        "Resident memory.";
    PROCESS_VIRTUAL = Kind::Gauge, "process_virtual_memory_bytes", [],
        "Virtual memory.";
    PROCESS_THREADS = Kind::Gauge, "process_threads", [],
        "Threads.";
    PROCESS_OPEN_FDS = Kind::Gauge, "process_open_fds", [],
        "Open file descriptors.";
    PROCESS_MAX_FDS = Kind::Gauge, "process_max_fds", [],
        "The limit on open file descriptors.";
    PROCESS_START_TIME = Kind::Gauge, "process_start_time_seconds", [],
        "Time at which the process started, in seconds since 1970.";
}
