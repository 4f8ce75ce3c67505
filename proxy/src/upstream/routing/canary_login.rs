//! Reacts when a standby rejects a write. If the primary is down, it is checked more often. If the primary looks empty,
//! that client's next login is sent to the primary as a test (a canary login), which may show that the primary only
//! hides its entries. The rules are in [`crate::directory_server::health::canary_login`].

use std::sync::Arc;

use super::Routing;
use super::redispatch::hash_of;
use crate::codec::bind::{Bind, Method};
use crate::directory_server::affinity::NameHash;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::Target;
use crate::directory_server::health::address::{AddressHealth, Observation};
use crate::directory_server::health::canary_login::CanaryLogins;

impl Routing {
    /// Notes that a standby has refused a write.
    pub fn report_refused_write(&self) {
        let (targets, now) = (self.targets(), self.now());
        for primary in targets.iter().filter(|target| !targets.is_standby(target)) {
            primary.state.change_health(|health| health.write_refused_elsewhere(now));
        }
    }

    /// Returns true if the next login of this client, whose write `standby` has rejected, will go to a better server
    /// that looks empty.
    pub fn choose_canary(&self, name: &[u8], standby: &Target) -> bool {
        let (targets, name, now) = (self.targets(), NameHash::of(name), self.now());
        targets
            .empty_looking_server_before(standby)
            .is_some_and(|it| it.state.change_health(|health| health.canary_logins.choose(name, now)))
    }

    /// Returns true if a server is skipped only because it appears to have no entries.
    pub fn has_server_that_looks_empty(&self) -> bool {
        self.targets.borrow().iter().any(|target| target.state.only_lacks_entries())
    }

    /// Returns the server that looks empty and that this bind was chosen to test, if there is one.
    pub(in crate::upstream) fn begin_canary_login(&self, bind: &Bind) -> Option<Arc<Target>> {
        let targets = self.targets();
        let name = NameHash::of(bind.name());
        let mut suspects = targets.iter().filter(|it| bind.method() == Method::Password && it.state.may_hide_entries());
        suspects.find(|target| target.state.change_health(|it| it.canary_logins.begin(name))).cloned()
    }

    /// Returns a server that looks empty but may have the data, if this bind would fail at all other servers anyway.
    /// Without this, a primary that never recovers would keep all clients from a working standby.
    pub fn last_resort(&self, bind: &Bind) -> Option<Arc<Target>> {
        if bind.is_simple() && bind.method() == Method::NoPassword {
            // Many clients send an anonymous bind before their search.
            return self.standby_for_searches();
        }
        let (targets, now) = (self.targets(), self.now());
        let preferred = targets.complete_addresses(now);
        // A server that is too slow for the checks may still be fast enough for its clients, so a bind must have failed
        // too. A failed bind at one server is enough, because the servers with a worse priority get no binds.
        let fails_anyway = preferred.iter().any(|it| it.has_failed_bind())
            && preferred.iter().all(|it| it.health().is_long_degraded(now));
        if !fails_anyway || bind.method() != Method::Password {
            return None;
        }
        let candidates = targets.iter().filter(|target| {
            let state = &target.state;
            let may_have_users = state.addresses.listed().iter().any(|it| it.health().may_have_users());
            state.only_lacks_entries() && may_have_users && !state.health().canary_logins.has_rejected(hash_of(bind))
        });
        let rank = |target: &&Arc<Target>| {
            let last_failed_test = target.state.health().canary_logins.last_failed_test();
            (last_failed_test, !target.state.may_be_complete())
        };
        candidates.min_by_key(rank).cloned()
    }

    /// Returns a server that counts as incomplete only because it has no `contextCSN`, if an anonymous search would
    /// fail at all other servers.
    pub fn standby_for_searches(&self) -> Option<Arc<Target>> {
        self.targets.borrow().standby_for_searches(self.now()).cloned()
    }

    pub fn report_empty_test_search(&self, target: &Target) {
        target.state.change_health(|health| health.canary_logins.note_failed_test(self.now()));
    }

    /// Returns true if the server shows anonymous clients the entry of a bind that it has just rejected.
    pub async fn shows_account(&self, own: &mut ExclusiveConnection, bind: &Bind) -> bool {
        let limit = self.targets().policy.connect_timeout_seconds.duration();
        let Some(name) = str::from_utf8(bind.name()).ok().filter(|name| !name.trim().is_empty()) else { return false };
        own.connection.shows_entry(name, limit).await.unwrap_or(false)
    }

    /// Reads the entries that the server reports as missing, with the rights of the client that needs to write (the
    /// writer). The login alone proves nothing, because the `rootdn` can log in at an empty server. Returns false
    /// unless the writer is logged in on `own`.
    pub async fn finish_canary_login(&self, own: &mut ExclusiveConnection, bind: &Bind, has_logged_in: bool) -> bool {
        if bind.method() != Method::Password {
            return true;
        }
        let limit = self.targets().policy.connect_timeout_seconds.duration();
        let tests = if has_logged_in { entry_tests(&own.address().health(), bind.name()) } else { Vec::new() };
        for (entry, success) in tests {
            let Ok(is_shown) = own.connection.shows_entry(&entry, limit).await else { return false };
            if is_shown {
                own.target().observe(own.address(), success);
                break;
            }
        }
        let (is_proven, now) = (own.address().is_healthy(), self.now());
        own.target().state.change_health(|it| {
            if !has_logged_in {
                it.canary_logins.note_rejection(hash_of(bind));
            }
            if is_proven { it.canary_logins = CanaryLogins::default() } else { it.canary_logins.fail(now) }
        });
        has_logged_in
    }
}

/// Returns the entries that the client `name` should try to read, each with what a successful read shows. That is
/// decided before the reads, because the server may lose its entries while a response is on its way.
fn entry_tests(health: &AddressHealth, name: &[u8]) -> Vec<(String, Observation<'static>)> {
    let mut tests = Vec::from_iter(health.entries_to_prove(name).into_iter().map(|it| (it, Observation::ShowedEntry)));
    if health.lacks_only_context_csn() {
        tests.push((String::from_utf8_lossy(name).into_owned(), Observation::ShowedEntryWithoutCsn));
    }
    tests
}
