//! Finds the accounts for which soft lockout may throttle every unknown password.
//!
//! Only a read of an account shows whether it does, and the list of locked users may read only a few. The members'
//! records select the accounts that are worth a read.

use std::cmp::Reverse;

use bindproxy_core::account::LockoutPolicy;
use bindproxy_core::store::record::{Record, RecordKey};
use bindproxy_core::time::Tick;

use super::Api;
use super::query::Hex;
use super::records::Sought;

impl Api {
    /// Returns the accounts that may be throttled, the most likely first.
    pub(super) fn throttling_candidates(&self) -> Vec<RecordKey> {
        let (settings, gate) = (self.settings.load(), &self.shared.gate);
        let soft_lockout = settings.config.soft_lockout.as_ref().filter(|_| self.is_enforcing());
        let Some((soft_lockout, service_account)) = soft_lockout.zip(settings.targets.service_account.as_ref()) else {
            return Vec::new();
        };
        let policies = settings.targets.iter().filter_map(|target| service_account.directory(&target.name)?.policy());
        let strictest = policies.min_by_key(|policy| policy.max_failures);
        let now = gate.time().now();
        let sign = |record: &Record| sign_of_throttling(record, strictest, soft_lockout.reserve, now);
        let mut found = gate.cache().records_with(|record| sign(record).is_some());
        found.retain(|(key, _)| key.account().is_some());
        found.sort_by_cached_key(|(_, record)| Reverse(sign(record)));
        found.into_iter().map(|(key, _)| key).collect()
    }

    /// Returns a bind name for each of these accounts of which a member knows one.
    pub(super) async fn bind_names_of(&self, accounts: &[RecordKey]) -> Vec<(Hex, String)> {
        let sought: Vec<Sought> = accounts.iter().map(|key| self.sought(&[], key.account())).collect();
        let named = accounts.iter().zip(self.records(&sought).await);
        named.filter_map(|(key, found)| Some((Hex(key.octets()), self.whole_name(&found.devices)?.clone()))).collect()
    }
}

/// Looks for a throttled password, or a failure that spent the failure budget, since the last login. Returns whether it
/// may have been the user's, and its time. Otherwise, phones that poll every minute would take all places in the list.
fn sign_of_throttling(record: &Record, policy: Option<LockoutPolicy>, reserve: u32, now: Tick) -> Option<(bool, Tick)> {
    let (login, window) = (record.last_success(), policy.and_then(|policy| policy.window));
    let still_counts = |at: Tick| Some(at) >= login && window.is_none_or(|window| now.since(at) <= window);
    let throttled = record.throttled().take_while(|held| still_counts(held.at)).map(|held| (held.presented, held.at));
    let has_spent_budget = |spent: u32| policy.is_some_and(|policy| spent >= policy.budget(reserve));
    let failed =
        record.failures().next_back().filter(|(at, failed)| still_counts(*at) && has_spent_budget(failed.spent));
    let signs = throttled.chain(failed.map(|(at, failed)| (failed.presented, at)));
    signs.map(|(presented, at)| (!presented.is_stale, at)).max()
}
