//! Answers searches from the search cache, and informs the search cache of the answers and writes that pass through the
//! session.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Poll, ready};

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::search_cache::invalidations::UNANSWERED_WRITE_DURATION;
use bindproxy_core::search_cache::rule::Identity;
use bindproxy_core::search_cache::store::COALESCE_TIMEOUT;
use bindproxy_core::time::{ProcessTick, Tick};
use tokio::sync::oneshot;

use super::link::Login;
use super::requests::Handled;
use super::state::Watched;
use super::write_effects::OnSuccess;
use super::{Next, Session, SessionStep};
use crate::access_log::record::Ending;
use crate::codec::frame::Peek;
use crate::codec::{op, result};
use crate::config::RequestPasswordPolicy;
use crate::metrics::labels::SearchLookup;
use crate::metrics::{Operation, RequestResult};
use crate::refusal::End;
use crate::search_cache::{Coalescing, Lookup, Wanted, Write};
use crate::upstream::attachment::Attachment;

/// A session's state for the search cache.
#[derive(Default)]
pub(super) struct Searches {
    /// The deadline for waiting for an identical search. Set once the next search has begun to wait.
    waits_until: Option<ProcessTick>,
    /// True after an extended operation that may have changed the connection. After Active Directory's fast bind, for
    /// example, a login has no rights, so its search results differ from those of other logins of the same name.
    pub(super) has_sent_stateful_extended: bool,
    /// True if the last bind was sent with `cache.requestPasswordPolicy: Never`. The proxy then may not know that the
    /// user must change the password first, and would serve from the cache what the directory refuses. The flag is set
    /// at the bind, because a reload that changes the setting says nothing about earlier logins.
    login_is_unchecked: bool,
    /// The time just before the last bind was sent, on the clock that the cluster members share.
    logged_in: Tick,
}

impl Session {
    pub(super) fn take_search(
        &mut self,
        request: &[u8],
        peek: &Peek,
        now: ProcessTick,
        to_client: &mut Vec<u8>,
        to_upstream: &mut Vec<u8>,
    ) -> Handled {
        let shared = &self.worker.shared;
        let has_cache = self.worker.with_settings(|settings| settings.config.search_cache.is_some());
        let wanted =
            has_cache.then(|| Wanted::by(&shared.searches, self.identity(), self.origin_seen(), request, peek));
        let Some(Some(wanted)) = wanted else {
            return self.forward(request, peek, OnSuccess::Nothing, now, to_upstream);
        };
        let has_time = self.searches.waits_until.is_none_or(|until| now < until);
        let coalescing = if has_time { Coalescing::Allowed } else { Coalescing::TimedOut };
        let lookup = if self.may_use_cache(peek.message_id) {
            wanted.look_up(&shared.searches, coalescing, shared.gate.time().of(now))
        } else {
            Lookup::Bypass
        };
        let (result, fetch) = match lookup {
            Lookup::Hit(answer) => {
                let code = answer.replay(peek.message_id, to_client);
                shared.metrics.request(Operation::Search, code.map_or(RequestResult::Other, RequestResult::from_code));
                wanted.count(SearchLookup::Hit);
                self.searches.waits_until = None;
                if let Some(record) = self.record() {
                    let entries = answer.messages().filter(|(_, peek)| peek.op == op::SEARCH_RESULT_ENTRY).count();
                    record.add_entries(entries as u64);
                    record.set_ending(Ending::SearchCache(code));
                }
                return Handled::Done;
            }
            Lookup::Wait(ended) => return Handled::Needs(SessionStep::AwaitIdenticalSearch(ended)),
            Lookup::Miss(fetch) => (SearchLookup::Miss, Some(fetch)),
            Lookup::Bypass => (SearchLookup::Bypass, None),
        };
        let outstanding = self.operations.len();
        let handled = self.forward(request, peek, OnSuccess::Nothing, now, to_upstream);
        // Count the search only if it was forwarded. Otherwise, it is processed here again once the session has a
        // connection.
        if self.operations.len() > outstanding {
            wanted.count(result);
            self.searches.waits_until = None;
            if let Some(fetch) = fetch {
                self.operations.watch_last(Watched::Search(fetch));
            }
        }
        handled
    }

    /// Records the time and the settings of a login for the search cache. Call it before a simple bind is sent.
    pub(super) fn note_bind_for_searches(&mut self) {
        let asks = self.worker.with_settings(|settings| settings.config.cache.request_password_policy);
        self.searches.login_is_unchecked = asks == RequestPasswordPolicy::Never;
        self.searches.logged_in = self.worker.shared.gate.time().now();
    }

    /// Returns the identity under which the search cache stores and finds this session's answers.
    fn identity(&self) -> Identity<'_> {
        match self.link.login() {
            // After a failed bind or an LDAPv2 bind, the connection may return different results than other anonymous
            // connections.
            Login::Anonymous if self.link.attached().is_none_or(Attachment::is_anonymous) => Identity::Anonymous,
            Login::Bound(name) if !self.searches.login_is_unchecked => {
                // Active Directory determines a connection's rights once, at its login. After Alice is removed from a
                // group, her old connection still sees what the group may see, and must not fill the cache for her new
                // logins.
                let fixes_rights = |attached: &Attachment| attached.target().state.root_dse.may_be_active_directory();
                if self.link.attached().is_none_or(fixes_rights) {
                    Identity::BoundAt(name, self.searches.logged_in)
                } else {
                    Identity::Bound(name)
                }
            }
            Login::Anonymous
            | Login::Bound(_)
            | Login::Restricted(_)
            | Login::Expired(_)
            | Login::Unattached(_)
            | Login::SaslUnderWay
            | Login::Opaque { .. }
            | Login::OpaqueMaybeWrapped { .. } => Identity::Uncertain,
        }
    }

    /// Returns the client's origin if a directory on this host could make its answers depend on it.
    fn origin_seen(&self) -> Option<ClientOrigin> {
        // A reload or DNS may have removed the server of the attached connection from the settings.
        let is_seen = self.link.attached().is_some_and(|it| it.target().separates_origins_at(it.address()))
            || self.worker.with_settings(|settings| settings.targets.iter().any(|it| it.separates_origins()));
        is_seen.then(|| self.link.origin())
    }

    fn may_use_cache(&self, message_id: u32) -> bool {
        !self.searches.has_sent_stateful_extended
            && !self.link.is_mid_message()
            && !self.operations.has_write()
            && !self.operations.is_ambiguous(message_id)
    }

    /// Waits until an identical search has ended. This session's own answers keep passing meanwhile, because other
    /// sessions may be waiting for those.
    pub(super) async fn await_identical_search(&mut self, mut ended: oneshot::Receiver<()>) -> Next {
        let worker = self.worker.clone();
        let now = worker.now();
        let until = *self.searches.waits_until.get_or_insert(now.after(COALESCE_TIMEOUT));
        let waiting = poll_fn(|cx| {
            loop {
                if let Poll::Ready(answered) = Pin::new(&mut ended).poll(cx) {
                    return Poll::Ready(Ok(answered));
                }
                if let Some(step) = ready!(self.poll_answers_only(cx, &mut worker.scratch.borrow_mut())) {
                    return Poll::Ready(Err(step));
                }
            }
        });
        match tokio::time::timeout(now.until(until), waiting).await {
            // Do not wait for an identical search a second time. If the first one's answer was not cached, the next
            // will not be either, and the waiting clients would reach the directory one after the other.
            Ok(Ok(Ok(()))) | Err(_) => self.searches.waits_until = Some(now),
            // The client that sent the identical search has left. One of the waiting sessions now sends the search for
            // all of them.
            Ok(Ok(Err(_))) => {}
            Ok(Err(SessionStep::UpstreamLost(detail))) => return self.lose_upstream(&detail),
            Ok(Err(_)) => return Next::End(End::Client),
        }
        Next::Continue
    }

    /// Lets the search cache track the request that was just forwarded, if it may change the directory.
    pub(super) fn watch_write(&mut self, request: &[u8], peek: &Peek) {
        if let Some(write) = Write::of(&self.worker.shared.searches, request, peek) {
            self.operations.watch_last(Watched::Write(write));
        }
    }

    /// Handles the final answer to an operation with the tag `request`, before the client gets it.
    pub(super) fn finish_watched(
        &mut self,
        watched: Watched,
        request: u8,
        answer: &[u8],
        peek: &Peek,
        now: ProcessTick,
    ) {
        match watched {
            // An empty replica finds no users. If its answer were cached, clients of healthy servers would get it too.
            Watched::Search(_) if self.link.attached().is_some_and(|it| it.address().plan().lacks_entries()) => {}
            Watched::Search(fetch) => fetch.finish(answer, peek, self.worker.shared.gate.time().of(now)),
            Watched::Write(write) => {
                if write.finish(result::code_of(answer, peek).filter(|_| op::response_to(request) == Some(peek.op))) {
                    self.hold_answers();
                }
            }
        }
    }

    /// Tells the search cache, at most once a second, that bytes under a SASL security layer are about to pass. The
    /// proxy cannot read them, so they may be a write that makes cached answers stale.
    pub(super) fn announce_sealed(&mut self, announced: &mut ProcessTick) {
        let now = self.worker.now();
        if now.since(*announced) >= UNANSWERED_WRITE_DURATION / 10 && self.worker.shared.searches.sealed_traffic() {
            *announced = now;
            self.hold_answers();
        }
    }
}
