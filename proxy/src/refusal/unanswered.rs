//! The requests for which the proxy has no answer from the directory.
//!
//! The clients of unanswered requests are disconnected, as they would be by a directory that fails. Many applications
//! treat any result code as a complete answer: after `unavailable` (52), a synchronization job deletes the users that
//! it has not received. Only a bind can be given such a result, and only with `whenDown: Answer`.

use super::throttles::{Client, Throttles};
use crate::codec::{build, code, op};

/// Defines the reasons why a request gets no answer. Each row has the result code and the text for a bind with
/// `whenDown: Answer`, and the cause with its fix.
macro_rules! causes {
    ($($name:ident: $code:ident, $told:literal, $cause:literal;)+) => {
        /// The reason why a request gets no answer.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Unanswered {
            $($name,)+
        }

        const CAUSES: &[(u32, &str, &str)] = &[$((code::$code, $told, $cause),)+];
    };
}

causes! {
    NoServer: UNAVAILABLE, "no directory server can be reached",
        "no directory server can be reached; `bindproxy status` shows why";
    ConnectionLost: UNAVAILABLE, "the connection to the directory was lost",
        "its connection to the directory was lost; see the directory's log";
    TimedOut: UNAVAILABLE, "the directory did not answer in time",
        "the directory did not answer in time; see the directory's log, or raise upstreamPolicy.requestTimeoutSeconds";
    AllInUse: BUSY, "all connections to the directory are in use",
        "all connections to the directory are in use; raise upstreamPolicy.maxConnections";
    HeldByClients: BUSY, "clients hold all connections to the directory; raise upstreamPolicy.maxConnections",
        "clients that stay connected hold all connections to the directory; raise upstreamPolicy.maxConnections";
    CoordinatorUnreachable: BUSY, "the cluster member that coordinates binds for this account cannot be reached; try again",
        "the coordinating member for the account cannot be reached; check the network between the cluster members";
    FailuresUnknown: BUSY, "the proxy cannot read the account's failure count; try again",
        "softLockout could not read an account's state in time; run `bindproxy check --connect`";
}

static THROTTLES: Throttles<{ CAUSES.len() }> = Throttles::new();

/// Returns true for `busy` (51) and `unavailable` (52). The tables of the proxy's other results and of its notices of
/// disconnection do not compile if they contain one.
pub(super) const fn is_outage_code(result: u32) -> bool {
    matches!(result, code::BUSY | code::UNAVAILABLE)
}

impl Unanswered {
    /// Logs the cause, and returns the response to a bind with `whenDown: Answer`.
    pub fn to_bind(self, message_id: u32, Client { source, listener, now }: Client<'_>) -> Vec<u8> {
        let (code, told, cause) = CAUSES[self as usize];
        if THROTTLES.is_due(self as usize, now) {
            tracing::info!(%source, listener, code, "a request is refused: {cause}");
        }
        build::fault_response(message_id, op::BIND_REQUEST, code, told).unwrap_or_default()
    }

    /// Returns the result code of [`Self::to_bind`].
    pub fn bind_code(self) -> u32 {
        CAUSES[self as usize].0
    }

    /// Returns the cause with its fix, for the log.
    pub fn cause(self) -> &'static str {
        CAUSES[self as usize].2
    }

    pub(super) fn is_due_for_log(self, client: Client<'_>) -> bool {
        THROTTLES.is_due(self as usize, client.now)
    }
}
