//! The answers of the JSON API.

mod account;
mod block;
mod check;
mod cluster;
mod elsewhere;
mod explain;
mod flush;
mod mode;
mod offenders;
mod origin;
mod preview;
mod reload;
mod report;
mod search;
mod sprays;
mod status;

pub use account::{AccountReport, DirectoryReport, Product, Refusals, Remedy, ServerFacts, Throttled};
pub use bindproxy_core::account::people::Person;
pub use block::{BlockReport, BlockedSource};
pub use check::{CheckFinding, CheckReport, CheckResult};
pub use cluster::{
    ChangeReport, ClusterReport, Comparison, MemberReport, MemberStanding, MissingMember, MissingReason, Unsaved,
};
pub use elsewhere::{Elsewhere, Place};
pub use explain::{
    BlockedAccount, ExplainedEntry, Explanation, Finding, LockedAccount, LockedAccounts, NodeEntry, NodeExplanation,
    People, ThrottledAccount, Unresolved,
};
pub use flush::{FlushReport, FlushRequest, FlushedBlocks};
pub use mode::{Mode, ModeReport};
pub(super) use offenders::FEW_PASSWORDS;
pub use offenders::{Offender, Offenders, SourceKey};
pub use origin::Origin;
pub(super) use origin::STORED_PASSWORD_TRIES;
pub use preview::{PreviewAccount, PreviewCounts, PreviewDay, SoftLockoutPreview};
pub use reload::{ReloadReport, ReloadRequest};
pub use report::{DayReport, Report, ShadowLockouts, ShadowReport};
pub use search::{CachedBy, PassedOver, SearchExplanation};
use serde::{Deserialize, Serialize};
pub use sprays::{SprayHit, SprayReport, SprayedPassword};
pub use status::{
    AccountRecords, BindCounts, CacheReport, EndpointReport, ListenerReport, StatusReport, UpstreamReport,
};

/// The body of every error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ErrorReport {
    /// The problem and its fix.
    pub error: String,
    /// The existing paths, if the requested one does not exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<String>,
    /// The people who may be meant, if nobody has the name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub similar: Vec<Person>,
}
