//! Lets an anonymous search test a standby that may be incomplete, while the database of the primary does not work.
//!
//! A standby that was loaded from LDIF has no `contextCSN`, and looks like a replica in the middle of its first copy.
//! A login can show that it has the data, but a client that first searches for the user's DN never sends one. If the
//! search finds an entry, the standby takes over. If it finds nothing, the entry may be missing only there, so the client
//! gets no answer.

use bindproxy_core::time::ProcessTick;

use super::findings::Findings;
use super::{Next, Session};
use crate::codec::frame::Peek;
use crate::codec::{breadth, code, op};
use crate::metrics::UpstreamResult;
use crate::refusal::Unanswered;
use crate::upstream::health::address::Observation;

impl Session {
    /// Follows the request that was just forwarded, if it is a search at a server that is not healthy.
    #[inline]
    pub(super) fn observe_search(&mut self, request: &[u8], peek: &Peek) {
        let Some(address) = self.link.attached().map(|attached| attached.address()) else { return };
        if !address.is_healthy() && peek.op == op::SEARCH_REQUEST && !breadth::is_root_dse(&request[peek.op_offset..]) {
            self.operations.observe_last(Findings::at(address.clone(), self.link.is_testing_standby()));
        }
    }

    /// Reports what a search has found, and returns false if the client must not get its result.
    #[cold]
    pub(super) fn accepts_findings(&self, findings: Findings, result: Option<u32>, now: ProcessTick) -> bool {
        let Findings { address, is_test, has_entry, has_data } = findings;
        if let Some(attached) = self.link.attached().filter(|_| has_data) {
            let observation = if is_test { Observation::ShowedEntry } else { Observation::SearchFoundData { now } };
            attached.target().observe(&address, observation);
        }
        let is_empty = !has_entry && matches!(result, Some(code::SUCCESS | code::NO_SUCH_OBJECT) | None);
        !(is_test && is_empty && address.lacks_entries())
    }

    pub(super) fn end_after_empty_test_result(&self) -> Next {
        if let Some(attached) = self.link.attached() {
            self.worker.pool.routing.report_empty_test_search(attached.target());
        }
        self.give_up(UpstreamResult::Other, Unanswered::MayLackEntry.into())
    }

    /// Returns true if a request has waited since `since` for a primary whose standby is due for a test. If all clients
    /// waited there, none would send that test.
    pub(super) fn waits_beside_untested_standby(&self, since: ProcessTick) -> bool {
        let now = self.worker.now();
        self.link.login().is_anonymous()
            && self.link.may_be_canary()
            && self.link.attached().is_some_and(|attached| attached.address().health().has_lost_database(now))
            && self.worker.with_settings(|settings| now.since(since) >= settings.request_timeout)
            && self.worker.pool.routing.standby_for_searches().is_some()
    }
}
