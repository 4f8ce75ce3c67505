//! The traits that provide the JSON API's answers.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_help_desk::api::{
    ChangeReport, CheckReport, Explanation, FlushReport, FlushRequest, LockedAccounts, Offenders, ReloadReport,
    ReloadRequest, Report, SprayReport, StatusReport, Unresolved,
};
use bindproxy_status::PodStatus;

use crate::cluster::overview::RemovalError;
use crate::cluster::peers::Awaited;
use crate::config::SearchRule;
use crate::spent_tokens::Token;

/// Who has asked for a flush or a bypass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requester {
    /// The requester's login. `None` unless the requester has signed in to the status page.
    pub login: Option<String>,
    pub address: IpAddr,
}

/// Provides the answers of the API. The methods run on the control thread and must not block. Those that concern the
/// whole cluster ask the other members, with a time limit.
pub trait AdminApi: Send + Sync {
    /// Returns the status without asking the other members, so it is unknown whether they are in shadow mode.
    fn status(&self) -> StatusReport;
    /// Returns the status with the mode of each member.
    fn status_with_modes(&self) -> Awaited<'_, StatusReport> {
        Box::pin(async { self.status() })
    }
    /// Returns the part of the status that needs no token.
    fn pod_status(&self) -> PodStatus;
    /// Returns the devices that keep sending wrong passwords, at most `limit`.
    fn offenders(&self, limit: usize) -> Awaited<'_, Offenders>;
    /// Explains why somebody cannot log in. `who` is a login, a mail address, a part of a name, a bind name, or a short
    /// hash from the log (`~1a2b3c4d`).
    fn explain(&self, who: String) -> Awaited<'_, Result<Explanation, Unresolved>>;
    /// Returns the passwords that have failed for many accounts, and the accounts that use one.
    fn sprays(&self) -> Awaited<'_, SprayReport>;
    /// Returns the accounts that the directories have locked, and those that are blocked.
    fn locked(&self) -> Awaited<'_, LockedAccounts>;
    /// Forgets failed binds, here and at the other members. A name may be written as for [`Self::explain`], but not
    /// in part.
    fn flush(&self, request: FlushRequest, by: Requester) -> Awaited<'_, Result<FlushReport, Unresolved>>;
    /// Makes every member forward every bind for `length`, or ends that if it is zero. The members in `expected` must
    /// answer too.
    fn bypass(&self, length: Duration, expected: Vec<String>, by: Requester) -> Awaited<'_, ChangeReport>;
    /// Makes every member stop expecting the member with this name, or expect it again.
    fn remove_member(&self, name: String, is_removed: bool) -> Awaited<'_, Result<ChangeReport, RemovalError>>;
    /// Tells the other members that a token of the status page is no longer valid. Returns true if all have confirmed
    /// it.
    fn share_spent(&self, _token: Token) -> Awaited<'_, bool> {
        Box::pin(async { true })
    }
    /// Connects to each upstream and relay target.
    fn check(&self) -> Awaited<'_, CheckReport>;
    /// Returns the counts of the last `days` days, today included, and the devices to fix.
    fn report(&self, days: u32) -> Awaited<'_, Report>;
    /// Returns the active rules of the search cache.
    fn search_rules(&self) -> Vec<SearchRule> {
        Vec::new()
    }
    /// Updates the gauges that are only computed for a scrape. Called before the metrics are rendered.
    fn before_scrape(&self) {}
}

pub trait Reload: Send + Sync {
    /// Reloads the configuration files now, and returns the result.
    fn on_request(self: Arc<Self>, request: ReloadRequest) -> Awaited<'static, ReloadReport>;
}
