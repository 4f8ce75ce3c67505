//! Lets an anonymous search test whether a standby server has the data, while the database of the primary server does
//! not work.
//!
//! A standby that was loaded from LDIF has no `contextCSN`, and looks like a replica in the middle of its first copy. A
//! login can show that it has the data, but a client that first searches for the user's DN never gets as far as the
//! login. If the search finds an entry, the standby takes over. If it finds nothing, the entry may be missing only
//! there, so the result is withheld until another search finds something. The client is not disconnected at once,
//! because sssd begins each connection with a search for sudo rules, and would never get to the search for its user.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::findings::Findings;
use super::{Next, Session};
use crate::codec::frame::Peek;
use crate::codec::{breadth, code, op, result};
use crate::directory_server::health::address::Observation;
use crate::metrics::UpstreamResult;
use crate::refusal::Unanswered;

/// A client that gives up sooner than this is no evidence that the server is slow.
const MIN_WAIT_OF_CLIENT: Duration = Duration::from_secs(1);

impl Session {
    /// Tracks the request that was just forwarded, if it is a search at a server that is not healthy.
    #[inline]
    pub(super) fn observe_search(&mut self, request: &[u8], peek: &Peek) {
        let Some(address) = self.link.attached().map(|attached| attached.address()) else { return };
        if !address.is_healthy() && peek.op == op::SEARCH_REQUEST && !breadth::is_root_dse(&request[peek.op_offset..]) {
            self.operations.observe_last(Findings::at(address.clone(), self.link.is_testing_standby()));
        }
    }

    /// Reports what a search has found, as evidence of whether its server has the data. Returns true if the client must
    /// not get the result yet.
    #[cold]
    pub(super) fn withholds_result(
        &mut self,
        findings: Findings,
        message: &[u8],
        peek: &Peek,
        now: ProcessTick,
    ) -> bool {
        let Findings { address, is_test, has_data } = findings;
        let Some(attached) = self.link.attached() else { return false };
        let result = result::code_of(message, peek);
        if is_test && has_data {
            attached.target().observe(&address, Observation::ShowedEntryWithoutCsn);
        } else if !is_test && result == Some(code::SUCCESS) {
            attached.target().observe(&address, Observation::SearchSucceeded { now });
        }
        let is_empty = !has_data && matches!(result, Some(code::SUCCESS | code::NO_SUCH_OBJECT) | None);
        if !(is_test && is_empty && address.lacks_entries()) {
            return false;
        }
        self.worker.pool.routing.report_empty_test_search(attached.target());
        if let Some(observers) = self.operations.find_mut(peek.message_id).and_then(|it| it.observers.as_mut()) {
            observers.withheld = Some((message.to_vec(), *peek));
        }
        self.handle.follow_server_at_next_sweep();
        true
    }

    /// Passes on the empty search results that were withheld while a standby server was tested, if that server has
    /// taken over from the primary. Disconnects the client if that has not happened in time, or if another server can
    /// answer now.
    pub(super) fn review_withheld_results(&mut self) -> Next {
        let Some((since, _)) = self.operations.withheld().next() else { return Next::Continue };
        if self.link.attached().is_some_and(|attached| attached.address().is_healthy()) {
            let results: Vec<_> = self.operations.withheld().filter_map(|(_, result)| result.take()).collect();
            results.iter().for_each(|(message, peek)| self.pass_withheld(message, peek));
            return Next::Continue;
        }
        let is_overdue =
            self.worker.with_settings(|settings| self.worker.now().since(since) >= settings.request_timeout);
        if is_overdue || self.worker.pool.routing.standby_for_searches().is_none() {
            return self.give_up(UpstreamResult::Other, Unanswered::MayLackEntry.into());
        }
        self.handle.follow_server_at_next_sweep();
        Next::Continue
    }

    /// Reports the outstanding requests as slow if the client gives up on them, or if they have waited for
    /// `requestTimeoutSeconds`. A primary that is too slow for the health checks may still be fast enough for its
    /// clients, and then stays in use.
    pub(super) fn report_slow_requests(&self, is_given_up: bool) {
        let Some((since, attached)) = self.operations.waiting_since().zip(self.link.attached()) else { return };
        let now = self.worker.now();
        let limit = if is_given_up { MIN_WAIT_OF_CLIENT } else { self.worker.with_settings(|it| it.request_timeout) };
        if now.since(since) >= limit {
            attached.target().observe(attached.address(), Observation::SearchFailed { now });
        }
    }

    /// Returns true if a request has waited since `since` for the primary server, while a standby is due to be tested
    /// for whether it has the data. If all clients kept waiting at the primary, none would send the search that tests
    /// the standby.
    pub(super) fn waits_beside_untested_standby(&self, since: ProcessTick) -> bool {
        let now = self.worker.now();
        self.link.login().is_anonymous()
            && self.link.may_be_canary()
            && self.link.attached().is_some_and(|attached| attached.address().health().has_lost_database(now))
            && self.worker.with_settings(|settings| now.since(since) >= settings.request_timeout)
            && self.worker.pool.routing.standby_for_searches().is_some()
    }
}
