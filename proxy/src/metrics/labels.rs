//! The closed sets of label values, which limit the number of series.

use bindproxy_core::decision::ask_coordinator::LeaseResult;
use bindproxy_core::decision::unprotected::UnprotectedAttempt;
use bindproxy_core::search_cache::invalidations::SearchRemoval;

/// Defines a metric label whose values are known at compile time.
macro_rules! closed_label {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $label:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum $name {
            $($(#[$variant_doc])* $variant,)+
        }

        impl $name {
            /// Every value, in the order of the discriminants.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];
            /// The label text of every value, in the same order.
            pub const LABELS: &'static [&'static str] = &[$($label,)+];

            /// Returns the text of the label.
            pub const fn label(self) -> &'static str {
                Self::LABELS[self as usize]
            }
        }
    };
}

/// An enum of `bindproxy_core` whose variants are the values of a metric label.
pub trait CoreLabel {
    /// The label text of every value, in the order of the discriminants.
    const LABELS: &'static [&'static str];
}

/// Implements [`CoreLabel`]. It does not compile if a value is missing or out of order.
macro_rules! core_label {
    ($name:ident { $($variant:ident = $label:literal,)+ }) => {
        impl CoreLabel for $name {
            const LABELS: &'static [&'static str] = &[$($label,)+];
        }

        const _: () = {
            let all = [$($name::$variant,)+];
            let mut index = 0;
            while index < all.len() {
                let ($($name::$variant)|+) = all[index];
                assert!(all[index] as usize == index);
                index += 1;
            }
        };
    };
}

closed_label! {
    /// The decision about a bind.
    BindDecision {
        /// Forwarded to a directory.
        Upstream = "upstream",
        /// Answered from the failed-bind cache.
        CacheRejected = "cache_rejected",
        /// Answered with the result of an identical bind that was in progress.
        Coalesced = "coalesced",
        LockoutRefused = "lockout_refused",
        /// Refused because its password has failed for many other accounts.
        SprayRefused = "spray_refused",
        /// Rejected regardless of the password, because the guess limit has blocked its source.
        SourceBlocked = "source_stopped",
        /// A bind without name and password.
        Anonymous = "anonymous",
        /// A bind with any SASL mechanism. It is always forwarded.
        Sasl = "sasl",
        /// No directory was available.
        Unavailable = "unavailable",
        /// Refused by a rule of the proxy: `rejectUnauthenticated`, `requireTLS`, or a SASL EXTERNAL that must not be
        /// forwarded.
        LocalRefusal = "local_refused",
    }
}

closed_label! {
    /// The outcome of a search that matches a rule of the search cache.
    SearchLookup {
        Hit = "hit",
        Miss = "miss",
        /// Forwarded without a look at the cache.
        Bypass = "bypass",
    }
}

core_label! {
    SearchRemoval {
        Expired = "expired",
        Evicted = "evicted",
        Written = "written",
        Flushed = "flushed",
    }
}

// The store of the search cache has one counter for each element of `ALL`.
const _: () = assert!(SearchRemoval::ALL.len() == SearchRemoval::LABELS.len());

closed_label! {
    /// Whether an audit event was written or dropped.
    AuditResult {
        Written = "written",
        /// The audit output did not accept the event, or its queue was full.
        Dropped = "dropped",
    }
}

closed_label! {
    /// The result that a client received for its bind.
    BindResult {
        /// Result code 0, or 14 for a SASL exchange that continues.
        Success = "success",
        /// Result code 49.
        InvalidCredentials = "invalid_credentials",
        /// Any other result of the directory.
        Other = "other",
        /// The directory gave no answer.
        Error = "error",
    }
}

closed_label! {
    /// What the proxy would have done with a bind in shadow mode, which is forwarded in any case.
    Would {
        Refuse = "refuse",
        Forward = "forward",
    }
}

closed_label! {
    /// What the soft lockout preview has found.
    PreviewOutcome {
        PreventableLockout = "preventable_lockout",
        ExternalLockout = "external_lockout",
        RejectedLogin = "rejected_login",
        Unjudged = "unjudged",
    }
}

closed_label! {
    /// The result of reading the state of an account.
    AccountRead {
        Ok = "ok",
        /// The service account lacks a permission.
        Hidden = "hidden",
        NotFound = "not_found",
        /// The directory did not answer, rejected the service account, or is of an unknown kind.
        Failed = "failed",
    }
}

core_label! {
    UnprotectedAttempt {
        UnresolvedName = "unresolved_name",
        Unreadable = "unreadable",
        HiddenCounter = "hidden_counter",
        HiddenLock = "hidden_lock",
        HiddenChange = "hidden_change",
        UnknownPolicy = "unknown_policy",
        TooManyLogins = "too_many_logins",
        LastAttempt = "last_attempt",
        TooManyGuesses = "too_many_guesses",
    }
}

closed_label! {
    /// The reason for the end of a client connection.
    CloseReason {
        /// The client sent an unbind or closed the connection.
        Client = "client",
        /// `limits.idleTimeoutSeconds`.
        Idle = "idle",
        /// `limits.maxConnectionAgeSeconds`.
        MaxAge = "max_age",
        Drain = "drain",
        /// `limits.maxConnections` or `limits.maxConnectionsPerClient`.
        Limit = "limit",
        /// Invalid LDAP, or a message that is too long.
        ProtocolError = "protocol_error",
        /// The TLS handshake or a TLS record failed.
        TlsError = "tls_error",
        /// The upstream connection that carried the session's identity was lost, or no target of the relay could be
        /// reached.
        UpstreamLost = "upstream_lost",
        /// A panic, which ended only this session.
        Panic = "panic",
        /// A PROXY header from an address outside `trustedCIDRs`.
        UntrustedProxyHeader = "untrusted_proxy_header",
        /// `limits.handshakeTimeoutSeconds`.
        HandshakeTimeout = "handshake_timeout",
        /// `limits.messageTimeoutSeconds`.
        MessageTimeout = "message_timeout",
    }
}

closed_label! {
    /// An LDAP operation (RFC 4511 section 4.2 to 4.12).
    Operation {
        Bind = "bind",
        Unbind = "unbind",
        Search = "search",
        Modify = "modify",
        Add = "add",
        Delete = "delete",
        ModifyDn = "modify_dn",
        Compare = "compare",
        Abandon = "abandon",
        Extended = "extended",
        /// A tag that RFC 4511 does not define.
        Other = "other",
    }
}

impl Operation {
    /// Returns the operation for the tag byte of a request (RFC 4511 section 4.1.1), including the class and
    /// constructed bits: `0x60` is a BindRequest.
    pub const fn from_tag(tag: u8) -> Self {
        match tag {
            0x60 => Self::Bind,
            // Some clients set the constructed bit on the empty unbind.
            0x42 | 0x62 => Self::Unbind,
            0x63 => Self::Search,
            0x66 => Self::Modify,
            0x68 => Self::Add,
            0x4a => Self::Delete,
            0x6c => Self::ModifyDn,
            0x6e => Self::Compare,
            0x50 => Self::Abandon,
            0x77 => Self::Extended,
            _ => Self::Other,
        }
    }
}

closed_label! {
    /// The result of a request to an upstream.
    UpstreamResult {
        Success = "success",
        /// Result code 49 to a bind.
        InvalidCredentials = "invalid_credentials",
        /// Any other result code.
        Other = "other",
        /// No answer within `requestTimeoutSeconds`.
        Timeout = "timeout",
        /// The connection ended before the answer.
        ConnectionLost = "connection_lost",
    }
}

impl UpstreamResult {
    /// Converts a result code (RFC 4511 section 4.1.9). Besides 0, the two answers to a compare (5, 6) and a SASL
    /// exchange that continues (14) count as success.
    pub const fn from_code(code: u32) -> Self {
        match code {
            0 | 5 | 6 | 14 => Self::Success,
            49 => Self::InvalidCredentials,
            _ => Self::Other,
        }
    }

    /// Returns the result under which this one is counted for `operation`. Meaningless combinations have no series of
    /// their own, which keeps the number of series low.
    pub(super) const fn counted(self, operation: Operation) -> Self {
        match (operation, self) {
            (Operation::Bind, result) => result,
            // Unbind and abandon have no response, so success means that the request was sent.
            (Operation::Unbind | Operation::Abandon, _) => Self::Success,
            (_, Self::InvalidCredentials) => Self::Other,
            (Operation::Extended, result) => result,
            // The proxy has a timeout only for binds and extended operations.
            (_, Self::Timeout) => Self::ConnectionLost,
            (_, result) => result,
        }
    }
}

/// The result that a client received for a request, with the same values as for a bind.
pub type RequestResult = BindResult;

impl BindResult {
    /// Converts a result code of the directory, as in [`UpstreamResult::from_code`].
    pub const fn from_code(code: u32) -> Self {
        match UpstreamResult::from_code(code) {
            UpstreamResult::Success => Self::Success,
            UpstreamResult::InvalidCredentials => Self::InvalidCredentials,
            UpstreamResult::Other | UpstreamResult::Timeout | UpstreamResult::ConnectionLost => Self::Other,
        }
    }

    /// Returns the result under which this one is counted for `operation`, as in `UpstreamResult::counted`.
    pub(super) const fn counted(self, operation: Operation) -> Self {
        match (operation, self) {
            (Operation::Bind, result) => result,
            (Operation::Unbind | Operation::Abandon, _) => Self::Success,
            (_, Self::InvalidCredentials) => Self::Other,
            (_, result) => result,
        }
    }
}

closed_label! {
    /// The reason for a failed connection to an upstream.
    ConnectFailure {
        /// The name could not be resolved.
        Dns = "dns",
        /// The host refused the connection.
        Refused = "refused",
        /// No connection within `connectTimeoutSeconds`.
        Timeout = "timeout",
        /// The TLS handshake or the certificate check failed, or StartTLS was refused.
        Tls = "tls",
        /// The directory would treat every client as the proxy's own account.
        OwnIdentity = "own_identity",
        /// Another error, such as a missing route or file descriptor.
        Other = "other",
    }
}

closed_label! {
    /// The reason for the removal of a cache entry.
    Removal {
        /// The TTL passed.
        Expired = "expired",
        /// Evicted because of `cache.maxEntries` or a quota.
        Capacity = "capacity",
        /// The directory accepted the same password.
        SuccessSeen = "success_seen",
        /// The account's password changed, through the proxy or elsewhere.
        PasswordChanged = "password_changed",
        /// Removed by an administrator.
        Flushed = "flushed",
        /// The failure came from a server that turned out to reject correct passwords.
        UpstreamSuspect = "upstream_distrusted",
    }
}

closed_label! {
    /// The result of a lookup in the failed-bind cache.
    Lookup {
        Hit = "hit",
        Miss = "miss",
    }
}

closed_label! {
    /// The result of a reload.
    Reload {
        /// The new configuration is active.
        Success = "success",
        /// The new configuration was rejected, and the previous one stays active.
        Error = "error",
    }
}

closed_label! {
    /// The origin of a cache entry.
    Origin {
        /// Learned by this process.
        Local = "local",
        /// Received from another member.
        Cluster = "cluster",
    }
}

closed_label! {
    /// What is wrong with another member.
    MemberProblem {
        /// The member is listed or was met before, and is unreachable.
        Missing = "missing",
        /// The member's protection settings or secrets differ from this member's.
        Different = "different",
        /// The member was removed from the cluster, and has connected again.
        Removed = "removed",
    }
}

closed_label! {
    /// The state of another member.
    PeerState {
        /// Connected in both directions.
        Alive = "alive",
        /// The connection to or from the member is missing.
        Suspect = "suspect",
        /// The member has announced that it is leaving.
        Left = "left",
    }
}

closed_label! {
    /// The completeness of a member's state when it began to serve.
    Completeness {
        /// The member had received the state of the other members.
        True = "true",
        /// The time limit for joining passed first.
        False = "false",
    }
}

closed_label! {
    /// The result of an attempt to connect a relay's client to a target.
    RelayResult {
        Connected = "connected",
        /// The port is closed, the network is unreachable, or the connection broke before the first byte.
        Refused = "refused",
        /// No answer in time.
        Timeout = "timeout",
        /// The host name has no address, or DNS does not answer.
        Dns = "dns",
        Tls = "tls",
    }
}

closed_label! {
    /// The direction of a client's bytes through a relay.
    StreamDirection {
        /// From the client.
        In = "in",
        /// To the client.
        Out = "out",
    }
}

closed_label! {
    /// The direction of a message or connection between members.
    MessageDirection {
        /// To another member.
        Out = "out",
        /// From another member.
        In = "in",
    }
}

closed_label! {
    /// The kind of a message between members.
    MessageKind {
        /// A greeting, or its rejection.
        Hello = "hello",
        /// Gossip with new cache updates, such as failed binds.
        Facts = "facts",
        /// The complete state, for a member that joins.
        Snapshot = "snapshot",
        /// The comparison of two members' states.
        Sync = "sync",
        /// Requests and grants of the right to send a bind, so that only one member sends identical binds.
        Lease = "lease",
        /// The check that another member has received all updates sent so far.
        Barrier = "barrier",
        /// Queries of the admin API.
        Query = "query",
        /// Heartbeats.
        Ping = "ping",
        /// A changed state of the member, or new hash keys.
        Update = "update",
        /// Answers to searches, and the writes that remove them.
        Searches = "searches",
        /// The addresses of further members.
        Introductions = "introductions",
        /// A message kind of a later version, which is skipped.
        Unknown = "unknown",
    }
}

closed_label! {
    /// The reason for rejecting a cluster connection or gossiped cache updates.
    ClusterRejection {
        /// No certificate, or one that does not chain to `cluster.caFile`.
        Auth = "auth",
        /// The certificate of another cluster.
        Identity = "identity",
        /// No common protocol version.
        Version = "version",
        /// Bytes that are not a valid message.
        Malformed = "malformed",
        /// A different `cluster.name`.
        Cluster = "cluster",
        /// Cache updates hashed with a key that this member does not have.
        Key = "key",
        /// Cache updates with a time in the future.
        Future = "future",
        /// Too many connections.
        Limit = "limit",
        /// No greeting within `limits.handshakeTimeoutSeconds`.
        Timeout = "timeout",
    }
}

closed_label! {
    /// The result of comparing states with another member.
    SyncResult {
        Same = "same",
        /// One of the two members lacked something that the other had.
        Differed = "differed",
    }
}

core_label! {
    LeaseResult {
        Granted = "granted",
        Waited = "waited",
        Verdict = "verdict",
        Unleased = "unleased",
        Busy = "busy",
    }
}

closed_label! {
    /// The reason why a server is degraded: it responds, but is used only while no other server is healthy.
    DegradedReason {
        DatabaseUnavailable = "database_unavailable",
        EntriesMissing = "entries_missing",
        LoginsFail = "logins_fail",
    }
}

closed_label! {
    /// The state of one server of an upstream.
    EndpointState {
        /// In use.
        Up = "up",
        /// Considered down.
        Down = "down",
    }
}

closed_label! {
    /// The state of an upstream connection.
    PoolState {
        /// In the pool, for the next session.
        Idle = "idle",
        /// In use by a session.
        Busy = "busy",
        /// Shared by several sessions that are logged in with the same identity.
        Shared = "shared",
    }
}

closed_label! {
    /// The reason why a session cannot share its connection.
    OwnReason {
        /// The user must change the password, or the bind was of LDAPv2 or had a critical control.
        Restricted = "restricted",
        Sasl = "sasl",
        Control = "control",
        Extended = "extended",
        /// A paged search of an anonymous client.
        Paging = "paging",
    }
}

closed_label! {
    /// The operations that the duration histograms distinguish. There are only two, because each adds a dozen series.
    TimedOperation {
        Bind = "bind",
        Other = "other",
    }
}

impl From<Operation> for TimedOperation {
    fn from(operation: Operation) -> Self {
        match operation {
            Operation::Bind => Self::Bind,
            Operation::Unbind
            | Operation::Search
            | Operation::Modify
            | Operation::Add
            | Operation::Delete
            | Operation::ModifyDn
            | Operation::Compare
            | Operation::Abandon
            | Operation::Extended
            | Operation::Other => Self::Other,
        }
    }
}

closed_label! {
    /// The source of an answer.
    AnswerPath {
        /// The failed-bind cache.
        Cache = "cache",
        Upstream = "upstream",
    }
}
