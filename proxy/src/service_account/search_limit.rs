//! The limits at which a directory gives up a search before it has looked at all entries, each with its remedy.

use bindproxy_core::account::Kind;
use bindproxy_core::account::grant::OPENDJ_LIMITS;
use thiserror::Error;

use crate::codec::code::INSUFFICIENT_ACCESS_RIGHTS;

const TIME_LIMIT_EXCEEDED: u32 = 3;
const ADMIN_LIMIT_EXCEEDED: u32 = 11;

const MAKE_INDEXES: &str = "index the attributes that bindproxy searches (docs/account-state.md)";

#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum SearchLimit {
    /// Without an index, 389 DS looks only at its 5,000 oldest entries by default, so new colleagues are never found.
    #[error(
        "the directory ended the search at its look-through limit (result 11); add `nsLookThroughLimit: -1` to the \
         entry of the service account (directory.bindDN)"
    )]
    LookThrough,
    #[error(
        "the directory rejected the search at an administrative limit (result 11); raise size.unchecked for the \
         service account in olcLimits, or {MAKE_INDEXES}"
    )]
    Unchecked,
    #[error("the directory ended the search at an administrative limit (result 11); its log may say which")]
    Administrative,
    #[error("the directory rejected a search of so many entries (result {0}); {OPENDJ_LIMITS}")]
    TooManyEntries(u32),
    #[error("the directory ended the search at its time limit (result 3); {MAKE_INDEXES}")]
    Time,
}

impl SearchLimit {
    /// Returns the limit that a result code stands for at this kind of directory.
    pub(super) fn of(code: u32, kind: Kind) -> Option<Self> {
        if code == TIME_LIMIT_EXCEEDED {
            return Some(Self::Time);
        }
        let administrative = match kind {
            Kind::DirectoryServer389 | Kind::FreeIpa => Self::LookThrough,
            Kind::OpenLdap => Self::Unchecked,
            Kind::ActiveDirectory => Self::Administrative,
            Kind::OpenDj if code == INSUFFICIENT_ACCESS_RIGHTS => return Some(Self::TooManyEntries(code)),
            Kind::OpenDj => Self::TooManyEntries(code),
        };
        (code == ADMIN_LIMIT_EXCEEDED).then_some(administrative)
    }
}
