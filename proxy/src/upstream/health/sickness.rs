//! The ways in which a server can answer and yet be unable to log people in.

use std::fmt;

use bindproxy_status::UpstreamReason;

/// The reason why a server that answers is used only while no other is well.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sickness {
    /// It answers for its base entry with this result code.
    BaseFails(u32),
    BaseUnanswered,
    NotSynchronized,
    Empty,
    Incomplete,
    /// It answers binds below its base with this result code.
    BindsFail(u32),
    BindsUnanswered,
    /// It closes the connection at a bind, or at the read of its base entry.
    Disconnects,
    Distrusted,
}

impl Sickness {
    #[must_use]
    pub fn lacks_entries(self) -> bool {
        self.reason() == UpstreamReason::EntriesMissing
    }

    #[must_use]
    pub fn reason(self) -> UpstreamReason {
        match self {
            Self::BaseFails(_) | Self::BaseUnanswered | Self::BindsFail(_) | Self::Disconnects => {
                UpstreamReason::DatabaseUnavailable
            }
            Self::NotSynchronized | Self::Empty | Self::Incomplete => UpstreamReason::EntriesMissing,
            Self::BindsUnanswered | Self::Distrusted => UpstreamReason::LoginsFail,
        }
    }
}

impl fmt::Display for Sickness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SAME_RULES: &str = "if it is no new replica, give it the access rules of the others";
        match self {
            Self::BaseFails(code) => write!(f, "the read of its base entry was answered with result {code}"),
            Self::BaseUnanswered => f.write_str("the read of its base entry gets no answer"),
            Self::NotSynchronized => f.write_str("it has not finished its first replication"),
            Self::Empty => {
                write!(f, "it denies the base entry or the reading account that another server has; {SAME_RULES}")
            }
            Self::Incomplete => f.write_str("its base entry lacks the contextCSN that another server shows"),
            Self::BindsFail(code) => write!(f, "binds are answered with result {code}"),
            Self::BindsUnanswered => f.write_str("binds get no answer"),
            Self::Disconnects => f.write_str("it closes the connection instead of answering"),
            Self::Distrusted => f.write_str("it refuses passwords that were right, for many accounts at once"),
        }
    }
}
