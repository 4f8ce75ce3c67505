//! One pass over the client and upstream sockets of a session: writes the bytes that are waiting, reads, processes
//! requests and answers, and writes again, until both sockets would block or a [`SessionStep`] is necessary.
//!
//! Reads use the worker's buffers, so an idle session owns no buffer. Bytes that a socket does not accept at once go to
//! a backlog, and while a socket has a backlog, nothing more is read that would have to be written to it.

use std::pin::pin;
use std::task::{Context, Poll, ready};

use bindproxy_core::time::ProcessTick;
use tokio::task::yield_now;
use zeroize::Zeroize as _;

use super::link::Login;
use super::requests::Taken;
use super::responses::PassedOn;
use super::{Session, SessionStep};
use crate::codec::frame;
use crate::refusal::{Closing, End};
use crate::upstream::attachment::Attachment;
use crate::upstream::shared::membership::Membership;
use crate::worker::sessions::{Command, Phase};
use crate::worker::{READ_BYTES, Scratch};

/// After this many bytes of requests, the session yields to the other sessions of its worker, so that a client that
/// pipelines cannot starve them. It is the size of 800 short binds, which take a millisecond.
const FAIRNESS_BUDGET_BYTES: usize = 16 * 1024;
/// Answers are only relayed, so this many answer bytes cost as much time as one request byte.
const ANSWER_BYTES_PER_REQUEST_BYTE: usize = 16;
/// The minimum size of a read from the directory, no matter how many bytes are already buffered for an anonymous
/// client.
const MIN_ANSWER_BYTES: usize = 4 * 1024;

impl Session {
    /// Moves bytes until both sockets would block. Ready with a [`SessionStep`] if something else has to be done.
    pub(super) fn poll_pass(&mut self, cx: &mut Context<'_>) -> Poll<SessionStep> {
        if let Some(command) = self.handle.take_command() {
            return Poll::Ready(SessionStep::Commanded(command));
        }
        let worker = self.worker.clone();
        let mut scratch = worker.scratch.borrow_mut();
        let mut spent = 0;
        loop {
            if self.client.needs_flush()
                && let Poll::Ready(Err(())) = self.poll_flush_client(cx)
            {
                return Poll::Ready(SessionStep::Closed(End::Client));
            }
            if self.link.attached().is_some()
                && let Poll::Ready(Err(detail)) = self.poll_flush_upstream(cx)
            {
                return Poll::Ready(SessionStep::UpstreamLost(detail));
            }
            let answers = match self.poll_answers(cx, &mut scratch) {
                Poll::Ready(Ok(bytes)) => bytes,
                Poll::Ready(Err(step)) => return Poll::Ready(step),
                Poll::Pending => 0,
            };
            let requests = match self.poll_requests(cx, &mut scratch) {
                Poll::Ready(Ok(bytes)) => bytes,
                Poll::Ready(Err(step)) => return Poll::Ready(step),
                Poll::Pending => 0,
            };
            if self.is_large_request_overdue(cx) {
                return Poll::Ready(SessionStep::Commanded(Command::CloseUnfinished));
            }
            self.link.free_paging_place();
            if answers + requests == 0 {
                break;
            }
            spent += requests + answers / ANSWER_BYTES_PER_REQUEST_BYTE;
            if spent >= FAIRNESS_BUDGET_BYTES {
                self.handle.sleep(Phase::Working, self.operations.oldest_extended(), cx.waker());
                // Yield instead of waking this task directly. Tokio polls a task that wakes itself up to 61 times
                // before it checks any socket again, so other clients' requests would go unnoticed. A task that yields
                // is polled after that check.
                let _ = pin!(yield_now()).poll(cx);
                return Poll::Pending;
            }
        }
        let phase = self.phase();
        if phase == Phase::Stalled {
            self.link.share_last();
        }
        self.handle.note_own_connection(self.link.has_own_connection());
        if worker.is_draining() && !matches!(phase, Phase::Working | Phase::Stalled) {
            return Poll::Ready(SessionStep::Commanded(Command::Drain));
        }
        if self.client.is_leaving_server
            && !matches!(phase, Phase::Working | Phase::Stalled)
            && !self.is_finishing_at_removed_server()
        {
            return Poll::Ready(SessionStep::Commanded(Command::FollowServer));
        }
        if self.is_due_to_detach(cx, phase) {
            return Poll::Ready(SessionStep::Commanded(Command::Detach));
        }
        if let Some(Attachment::Own(_, Some(membership))) = self.link.attached() {
            membership.keeps_connection(cx);
        }
        self.handle.sleep(phase, self.operations.oldest_extended(), cx.waker());
        Poll::Pending
    }

    pub(super) fn phase(&self) -> Phase {
        match self.link.attached() {
            // A client that does not read its answers is stalled, even if operations are outstanding.
            _ if self.client.is_stalled() => Phase::Stalled,
            _ if self.operations.are_all_endless() && !self.link.is_mid_message() => Phase::Listening,
            // A partly received request does not count as outstanding, so a client that never completes it is idle.
            _ if self.is_answering() => Phase::Working,
            Some(_) if *self.link.login() == Login::SaslUnderWay => Phase::Exchanging,
            Some(_) if self.link.login().is_anonymous() && self.link.is_tied_to_connection() => Phase::Continuing,
            Some(_) if self.link.login().is_anonymous() => Phase::IdleAttached,
            Some(_) if self.link.could_share().is_some_and(Membership::can_do_without_connection) => {
                Phase::IdleAttached
            }
            Some(_) | None => Phase::Idle,
        }
    }

    /// Reads from the directory once, passes the answers on, and returns the number of bytes. Pending if there is
    /// nothing to read, or if the client has not accepted earlier answers.
    fn poll_answers(&mut self, cx: &mut Context<'_>, scratch: &mut Scratch) -> Poll<Result<usize, SessionStep>> {
        if self.client.is_stalled() {
            return Poll::Pending;
        }
        let is_unauthenticated = self.link.login().is_unauthenticated();
        let Some(mut attached) = self.link.traffic() else { return Poll::Pending };
        let end = if is_unauthenticated {
            // An unauthenticated client may make the proxy buffer only about one read buffer in total. Answers that its
            // socket does not accept are buffered too, so subtract its buffered requests from the size of the read.
            let requests = self.client.unread.len() + attached.queued_len();
            READ_BYTES.saturating_sub(requests).max(attached.held_len() + MIN_ANSWER_BYTES)
        } else {
            READ_BYTES
        };
        let received = match ready!(attached.poll_receive(cx, &mut scratch.read[..end])) {
            Ok(received) => received,
            Err(error) => return Poll::Ready(Err(SessionStep::UpstreamLost(error.to_string()))),
        };
        let Scratch { read, to_client, .. } = scratch;
        to_client.clear();
        let PassedOn { unchanged, lost } = self.take_answers(&read[..received], to_client);
        let unchanged = &read[unchanged];
        if to_client.is_empty() {
            self.client.send(cx, unchanged);
        } else {
            to_client.extend_from_slice(unchanged);
            self.client.send(cx, to_client);
        }
        Poll::Ready(lost.map_or(Ok(received), |lost| Err(SessionStep::UpstreamLost(lost))))
    }

    /// Reads answers while a bind waits for outstanding operations. `None` means that the function can be called again.
    pub(super) fn poll_answers_only(
        &mut self,
        cx: &mut Context<'_>,
        scratch: &mut Scratch,
    ) -> Poll<Option<SessionStep>> {
        if ready!(self.poll_flush_client(cx)).is_err() {
            return Poll::Ready(Some(SessionStep::Closed(End::Client)));
        }
        if let Poll::Ready(Err(detail)) = self.poll_flush_upstream(cx) {
            return Poll::Ready(Some(SessionStep::UpstreamLost(detail)));
        }
        self.poll_answers(cx, scratch).map(Result::err)
    }

    /// Processes the requests that are left from the last read, or those of a new read. Returns the number of bytes.
    fn poll_requests(&mut self, cx: &mut Context<'_>, scratch: &mut Scratch) -> Poll<Result<usize, SessionStep>> {
        // Nothing more is read from a client that does not read its answers, or while the directory does not read the
        // client's requests.
        self.client.awaits_answers &= self.is_answering();
        let blocked = self.is_sending_large_request()
            || self.client.awaits_answers
            || self.client.is_stalled()
            || self.link.attached().is_some_and(|attached| attached.queued_len() > 0);
        if blocked || self.worker.with_settings(|settings| self.operations.len() >= settings.max_pipelined) {
            // The rest of a partly read request may be waiting in the socket already, so the deadline for receiving it
            // must not apply.
            self.handle.stop_awaiting_rest();
            self.stop_awaiting_room();
            return Poll::Pending;
        }
        let Scratch { read, to_client, to_upstream } = scratch;
        to_client.clear();
        to_upstream.clear();
        if !self.client.unread.is_empty() {
            let unread = std::mem::take(&mut self.client.unread);
            let before = unread.len();
            let result = self.take_and_send(cx, unread, to_client, to_upstream);
            if result.is_err() || self.client.unread.len() < before {
                return Poll::Ready(result.map(|()| before - self.client.unread.len()));
            }
        }
        let large = self.large_request_length();
        let room = match large {
            // The request is complete, and waits for the answers to earlier requests.
            Some(total) if self.client.unread.len() >= total => return Poll::Pending,
            Some(total) => {
                ready!(self.poll_room_for(cx, total));
                READ_BYTES.min(total - self.client.unread.len())
            }
            None if self.link.login().is_unauthenticated() => {
                READ_BYTES.saturating_sub(self.client.unread.len()).max(1)
            }
            None => READ_BYTES,
        };
        let received = match self.client.transport.poll_receive(cx, &mut read[..room]) {
            Poll::Ready(Ok(0)) => return Poll::Ready(Err(SessionStep::Closed(End::Client))),
            Poll::Ready(Ok(received)) => received,
            Poll::Ready(Err(error)) if self.client.is_new_to_tls => {
                return Poll::Ready(Err(SessionStep::Closed(End::of_first_read_over_tls(&error))));
            }
            Poll::Ready(Err(error)) => return Poll::Ready(Err(SessionStep::Closed(End::of_read(&error)))),
            Poll::Pending => {
                if !self.client.unread.is_empty() {
                    self.handle.await_rest(|| self.rest_deadline());
                }
                return Poll::Pending;
            }
        };
        self.client.is_new_to_tls = false;
        if self.client.unread.is_empty() {
            let taken = self.take_requests(&read[..received], to_client, to_upstream);
            self.client.unread.extend_from_slice(&read[taken.bytes..received]);
            if taken.saw_bind || taken.bytes < received {
                // The buffer outlives the session, but a password must not. The compiler cannot remove this write as a
                // dead store, because the buffer is passed to the system again.
                read[..received].fill(0);
            }
            Poll::Ready(self.send_both(cx, taken, to_client, to_upstream).map(|()| received))
        } else {
            let mut unread = std::mem::take(&mut self.client.unread);
            if large.is_some() {
                unread.extend_from_slice(&read[..received]);
            } else {
                unread = [&unread[..], &read[..received]].concat();
            }
            read[..received].fill(0);
            Poll::Ready(self.take_and_send(cx, unread, to_client, to_upstream).map(|()| received))
        }
    }

    /// Returns the deadline for the rest of the request at the start of `unread`. A long request gets more time,
    /// because it may come over a slow line.
    fn rest_deadline(&self) -> ProcessTick {
        let total = frame::peek_tolerant(&self.client.unread, usize::MAX).ok().flatten().map_or(0, |peek| peek.total);
        let parts = 1 + u32::try_from(total / READ_BYTES).unwrap_or(u32::MAX);
        let timeout = self.worker.with_settings(|settings| settings.config.limits.message_timeout_seconds.duration());
        self.worker.now().after(timeout.saturating_mul(parts))
    }

    fn take_and_send(
        &mut self,
        cx: &mut Context<'_>,
        mut bytes: Vec<u8>,
        to_client: &mut Vec<u8>,
        to_upstream: &mut Vec<u8>,
    ) -> Result<(), SessionStep> {
        let taken = self.take_requests(&bytes, to_client, to_upstream);
        if taken.bytes > 0 || taken.step.is_some() {
            self.handle.stop_awaiting_rest();
        }
        let left = bytes.len() - taken.bytes;
        self.send_in_place(&mut bytes);
        if taken.bytes > 0 && left > 0 {
            bytes.copy_within(taken.bytes.., 0);
        }
        if taken.saw_bind {
            // Wipe the bytes past the buffer's new end, or a password would remain in that memory.
            bytes[left..].zeroize();
        }
        bytes.truncate(left);
        // An idle session owns no buffer.
        if left == 0 {
            bytes = Vec::new();
        }
        self.client.unread = bytes;
        let sent = self.send_both(cx, taken, to_client, to_upstream);
        if self.large_request.is_some() {
            *to_upstream = Vec::new();
        }
        sent
    }

    fn send_both(
        &mut self,
        cx: &mut Context<'_>,
        taken: Taken,
        to_client: &[u8],
        to_upstream: &[u8],
    ) -> Result<(), SessionStep> {
        let lost = match self.link.traffic() {
            Some(mut attached) if !to_upstream.is_empty() => attached.send(cx, to_upstream).err(),
            Some(_) | None => None,
        };
        self.client.send(cx, to_client);
        // If there is a step to run and the upstream connection was also lost, return the step. The step's request,
        // such as a bind, may have been removed from the buffer already, and would otherwise never be answered. The
        // loss is noticed again at the next use of the connection.
        match (taken.step, lost) {
            (Some(step), _) => Err(step),
            (None, Some(error)) => Err(SessionStep::UpstreamLost(error.to_string())),
            (None, None) => Ok(()),
        }
    }

    /// Ready when the client's socket has accepted everything.
    pub(super) fn poll_flush_client(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), ()>> {
        let before = self.client.queue().len();
        let flushed = self.client.poll_flush(cx);
        if self.client.queue().len() < before {
            self.handle.touch(self.worker.now());
        }
        flushed.map_err(|_| ())
    }

    /// Ready when the directory's socket has accepted everything.
    pub(super) fn poll_flush_upstream(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), String>> {
        let Some(mut attached) = self.link.traffic() else { return Poll::Ready(Ok(())) };
        attached.poll_flush(cx).map_err(|error| error.to_string())
    }

    pub(super) async fn obey(&mut self, command: Command) -> super::Next {
        use super::Next;
        match command {
            // The cookie of a paged search is unknown on any other connection. 389 DS would take the next page for the
            // last one, and a sync job would delete the entries that it has not got.
            Command::Detach if self.phase() == Phase::Continuing && self.link.is_paging() => {
                Next::Disconnect(Closing::PagePause.into())
            }
            Command::Detach => {
                if matches!(self.phase(), Phase::IdleAttached | Phase::Continuing) {
                    self.link.detach_or_share(&self.worker.pool, &self.operations);
                }
                Next::Continue
            }
            Command::FollowServer => self.follow_server().await,
            Command::CloseIdle => Next::End(Closing::Idle.into()),
            Command::CloseExchange => Next::Disconnect(Closing::SaslStep.into()),
            Command::CloseAged => Next::Disconnect(Closing::Age.into()),
            Command::Drain if matches!(self.phase(), Phase::Working | Phase::Stalled) => Next::Continue,
            Command::Drain | Command::Close => Next::Disconnect(End::Drain),
            Command::CloseUnfinished => Next::Disconnect(Closing::MessageTime.into()),
            Command::ExpireExtended => self.expire_extended(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::io::{ErrorKind, Write as _};
    use std::os::unix::net::UnixStream;
    use std::sync::Arc;

    use super::*;
    use crate::codec::build;
    use crate::config::ListenerTls;
    use crate::metrics::{BindDecision, BindResult};
    use crate::net::stream::Transport;
    use crate::session::listener::ListenerContext;
    use crate::worker::tests::worker;

    /// Writes `bytes` until the socket is full.
    fn fill(mut socket: &UnixStream, bytes: &[u8]) -> usize {
        let mut written = 0;
        while let Ok(more) = socket.write(&bytes[written..]) {
            written += more;
        }
        written
    }

    #[test]
    fn a_client_that_pipelines_yields_to_other_sessions() {
        let options = tokio::runtime::LocalOptions::default();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build_local(options).unwrap();
        runtime.block_on(async {
            let worker = worker();
            // The proxy refuses these binds at once, without a directory.
            let listener = Arc::new(ListenerContext {
                name: "ldap".into(),
                position: None,
                tls: ListenerTls::StartTLS,
                require_tls: true,
                cache_mode: None,
                when_down: crate::config::WhenDown::Refuse,
                proxy_protocol: None,
                relay: None,
                metrics: worker.shared.metrics.listener("ldap"),
            });
            let (mut client, proxy) = UnixStream::pair().unwrap();
            client.set_nonblocking(true).unwrap();
            proxy.set_nonblocking(true).unwrap();
            let bind = build::simple_bind(1, "", b"");
            let sent = fill(&client, &bind.repeat(20_000)) / bind.len();
            assert!(sent * bind.len() > 2 * READ_BYTES, "{sent} binds wait");

            let client_side = Transport::Unix(tokio::net::UnixStream::from_std(proxy).unwrap());
            let mut session = Session::new(worker.clone(), listener, client_side, None);
            let (mut answered, mut max_at_once) = (0, 0);
            poll_fn(|cx| {
                assert!(session.poll_pass(cx).is_pending());
                let total = worker.shared.metrics.bind_count(BindDecision::LocalRefusal, BindResult::Other);
                max_at_once = max_at_once.max(total - answered);
                answered = total;
                let mut answers = [0; READ_BYTES];
                while bindproxy_testkit::socket::read(&mut client, &mut answers).map_err(|error| error.kind())
                    != Err(ErrorKind::WouldBlock)
                {}
                if answered as usize == sent { Poll::Ready(()) } else { Poll::Pending }
            })
            .await;
            assert!(max_at_once < 2_000, "{max_at_once} of {sent} binds without a break");
        });
    }
}
