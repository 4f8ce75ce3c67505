//! Names in the log the limit that has ended a client's connection. Most programs do not show the text that they get.

use std::time::Duration;

use bindproxy_core::time::Tick;

use crate::log_throttle::LogThrottle;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    Connections,
    ConnectionsPerClient,
    Handshake,
    Idle,
    RelayIdle,
    Age,
    SaslStep,
    MessageTime,
    MessageBytes,
    MessageBytesBeforeBind,
    Backlog,
}

impl Limit {
    const COUNT: usize = Self::Backlog as usize + 1;

    /// Logs the cause, at most once a minute for each limit.
    pub fn log(self, now: Tick) {
        static THROTTLES: [LogThrottle; Limit::COUNT] =
            [const { LogThrottle::every(Duration::from_secs(60)) }; Limit::COUNT];
        if THROTTLES.get(self as usize).is_none_or(|throttle| throttle.is_due(now)) {
            tracing::info!("a client was disconnected: {}", self.cause());
        }
    }

    fn cause(self) -> &'static str {
        match self {
            Self::Connections => "too many are connected; raise limits.maxConnections",
            Self::ConnectionsPerClient => "its address has too many connections; raise limits.maxConnectionsPerClient",
            Self::Handshake => "its TLS handshake or PROXY header took longer than limits.handshakeTimeoutSeconds",
            Self::Idle => {
                "it was idle for limits.idleTimeoutSeconds (if that is not set: for 900 s while connections were short)"
            }
            Self::RelayIdle => "it was idle for the idleTimeoutSeconds of its relay",
            Self::Age => "its connection was older than limits.maxConnectionAgeSeconds",
            Self::SaslStep => "the next step of its SASL bind did not arrive within 10 s while connections were short",
            Self::MessageTime => "a request took longer to arrive than limits.messageTimeoutSeconds allows",
            Self::MessageBytes => "a request was too long; raise limits.maxMessageBytes",
            Self::MessageBytesBeforeBind => "it sent a request of more than 256 KiB before it had logged in",
            Self::Backlog => {
                "it read too slowly from a connection that others needed; raise upstreamPolicy.sharing.maxBacklogBytes"
            }
        }
    }
}
