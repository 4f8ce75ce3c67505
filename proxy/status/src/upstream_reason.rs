//! The reasons why an upstream is not used.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of an upstream: healthy, or the reason why it cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum UpstreamReason {
    /// The upstream is used.
    Healthy,
    /// The upstream is used, but clients that stay connected hold all its connections. New clients can log in and do
    /// nothing else.
    HeldByClients,
    /// The host name has no address, or DNS does not answer.
    DNSFailed,
    /// The port is closed, the network is unreachable, or the connection broke before it could be used.
    ConnectFailed,
    /// No connection within `connectTimeoutSeconds`.
    ConnectTimeout,
    /// TLS failed: one side rejects the other's certificate, they have no version in common, or the directory refuses
    /// StartTLS.
    TLSVerifyFailed,
    /// The directory logs in the proxy by its certificate or unix socket, so every client would act as that account.
    OwnIdentity,
    /// The upstream leads back to this proxy: the health check arrived as a client's request.
    PointsAtItself,
    /// The server is used only while no other is well: it answers for its entries with a referral or an error, or not at
    /// all.
    DatabaseUnavailable,
    /// The server is used only while no other is well: it is a replica that does not have all entries yet.
    EntriesMissing,
    /// The server is used only while no other is well: it answers no binds, or refuses passwords that were right.
    LoginsFail,
    /// The server accepts connections but does not answer like a working directory. Unknown reasons of later versions
    /// are read as this one.
    #[serde(other)]
    Unavailable,
}

impl UpstreamReason {
    /// Returns true for the states of a server that is reached.
    pub fn is_up(self) -> bool {
        match self {
            Self::Healthy
            | Self::HeldByClients
            | Self::DatabaseUnavailable
            | Self::EntriesMissing
            | Self::LoginsFail => true,
            Self::DNSFailed
            | Self::ConnectFailed
            | Self::ConnectTimeout
            | Self::TLSVerifyFailed
            | Self::OwnIdentity
            | Self::PointsAtItself
            | Self::Unavailable => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_reason_from_a_later_version_can_be_parsed() {
        let read: UpstreamReason = serde_json::from_str("\"QuotaExceeded\"").unwrap();
        assert_eq!(read, UpstreamReason::Unavailable);
        assert_eq!(serde_json::to_string(&UpstreamReason::DNSFailed).unwrap(), "\"DNSFailed\"");
    }
}
