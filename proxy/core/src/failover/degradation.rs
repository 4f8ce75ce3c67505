//! The ways in which a server can answer and yet be unable to log people in.

use std::fmt;
use std::time::Duration;

use bindproxy_status::UpstreamReason;
use bindproxy_terminal::safe;

/// The reason why other servers are preferred to one that answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Degradation {
    /// The server answers a read of its base entry with this result code.
    BaseFails(u32),
    /// The server does not answer a read of its base entry within this time.
    BaseUnanswered(Duration),
    /// The server is a domain controller whose rootDSE says `isSynchronized: FALSE`.
    NotSynchronized,
    /// The server reports a base entry as missing, or rejects the service account.
    Empty,
    /// The server is an OpenLDAP replica that has its base entry, but not yet the `contextCSN` of a complete copy.
    Incomplete,
    /// The server answers binds below its base with this result code.
    BindsFail(u32),
    /// The server does not answer binds within this time.
    BindsUnanswered(Duration),
    /// The server closes the connection at a bind, or at the read of its base entry.
    Disconnects,
    /// The server rejects many known-good passwords, and another server has accepted one of them.
    RefusesGoodPasswords,
    /// The server is a domain controller that cannot reach the one that would check a password.
    NoLogonServer,
}

impl Degradation {
    pub fn lacks_entries(self) -> bool {
        self.reason() == UpstreamReason::EntriesMissing
    }

    pub fn reason(self) -> UpstreamReason {
        match self {
            Self::BaseFails(_) | Self::BaseUnanswered(_) | Self::BindsFail(_) | Self::Disconnects => {
                UpstreamReason::DatabaseUnavailable
            }
            Self::NotSynchronized | Self::Empty | Self::Incomplete => UpstreamReason::EntriesMissing,
            Self::BindsUnanswered(_) | Self::RefusesGoodPasswords | Self::NoLogonServer => UpstreamReason::LoginsFail,
        }
    }
}

/// The reason why a server is degraded, with the base entry at which it was observed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnosis {
    pub degradation: Degradation,
    /// `None` if the problem was observed in the rootDSE or at a bind.
    pub base: Option<String>,
    /// True if the server has shown before what it now lacks.
    pub is_loss: bool,
}

impl From<Degradation> for Diagnosis {
    fn from(degradation: Degradation) -> Self {
        Self { degradation, base: None, is_loss: false }
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let base = self.base.as_deref().map_or_else(|| "its base entry".to_owned(), safe);
        match (self.degradation, &self.base) {
            (Degradation::BaseFails(code), _) => write!(f, "the read of {base} is answered with result {code}"),
            (Degradation::BaseUnanswered(limit), _) => {
                write!(f, "the read of {base} gets no answer within {} s", limit.as_secs_f32())
            }
            (Degradation::NotSynchronized, _) => f.write_str("it has not finished its first replication"),
            (Degradation::Empty, Some(_)) => write!(
                f,
                "it does not show the entry {base}; unless it is a new replica, give it the same access rules as the \
                 other servers"
            ),
            (Degradation::Empty, None) => f.write_str(
                "it rejects the account directory.bindDN; unless it is a new replica, add that account to it",
            ),
            (Degradation::Incomplete, _) => write!(f, "{base} lacks the contextCSN that marks a complete copy"),
            (Degradation::BindsFail(code), _) => write!(f, "binds are answered with result {code}"),
            (Degradation::BindsUnanswered(limit), _) => {
                write!(f, "binds get no answer within {} s", limit.as_secs_f32())
            }
            (Degradation::Disconnects, Some(_)) => write!(f, "it closes the connection when {base} is read"),
            (Degradation::Disconnects, None) => f.write_str("it closes the connection when it receives a bind"),
            (Degradation::RefusesGoodPasswords, _) => f.write_str(
                "it rejects the passwords of many accounts, and another server has accepted one of them; check its \
                 password backend",
            ),
            (Degradation::NoLogonServer, _) => f.write_str(
                "it finds no logon server to check passwords (data 51f or 54f); check its link to a writable domain \
                 controller, or to the trusted domain of those accounts",
            ),
        }?;
        if self.is_loss {
            f.write_str(
                "; it has lost this since an earlier check, so if that is intended, run `bindproxy reload --force`",
            )?;
        }
        Ok(())
    }
}
