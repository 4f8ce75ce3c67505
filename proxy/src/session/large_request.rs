//! Receives a request that is longer than the read buffer, such as a modify with a large photo. It first has to reserve
//! *room* in the memory budget that the process has for such requests.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Sleep;

use super::Session;
use crate::codec::frame;
use crate::upstream::attachment::Attachment;
use crate::worker::READ_BYTES;
use crate::worker::request_budget::RequestBudget;

/// How often a large request that has exceeded its time limit checks whether other requests are waiting for the memory
/// that it has reserved.
const OVERDUE_RECHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Space for the control that carries the client's address.
const ADDRESS_CONTROL_BYTES: usize = 512;

pub(super) struct LargeRequest {
    budget: Arc<RequestBudget>,
    room: Room,
    /// True if the request is to be sent directly from the session's buffer.
    is_forwarded: bool,
}

enum Room {
    Awaited(Pin<Box<dyn Future<Output = Option<OwnedSemaphorePermit>>>>),
    /// The memory is reserved until the directory's socket has accepted the request.
    Reserved {
        _permit: Option<OwnedSemaphorePermit>,
        overdue: Pin<Box<Sleep>>,
    },
}

impl Session {
    /// Returns the length of the next request if it is a large one.
    pub(super) fn large_request_length(&self) -> Option<usize> {
        let peek = frame::peek_tolerant(&self.client.unread, usize::MAX).ok().flatten()?;
        Some(peek.total).filter(|&total| total > READ_BYTES)
    }

    /// Ready when the rest of the next request, which is `total` bytes long, may be read.
    pub(super) fn poll_room_for(&mut self, cx: &mut Context<'_>, total: usize) -> Poll<()> {
        let shared = &self.worker.shared;
        let budget = if self.link.login().is_unauthenticated() {
            &shared.unauthenticated_requests
        } else {
            &shared.logged_in_requests
        };
        let large = self.large_request.get_or_insert_with(|| {
            let room = Room::Awaited(Box::pin(budget.clone().reserve(total)));
            Box::new(LargeRequest { budget: budget.clone(), room, is_forwarded: false })
        });
        if let Room::Awaited(reservation) = &mut large.room {
            // The proxy does not read while it waits for a memory reservation, so the client's deadline for the rest of
            // the request must not run.
            self.handle.stop_awaiting_rest();
            let permit = ready!(reservation.as_mut().poll(cx));
            let limit = self.worker.with_settings(|settings| settings.config.limits.message_timeout_seconds.duration());
            large.room = Room::Reserved { _permit: permit, overdue: Box::pin(tokio::time::sleep(limit)) };
            self.client.unread.reserve_exact((total + ADDRESS_CONTROL_BYTES).saturating_sub(self.client.unread.len()));
        }
        Poll::Ready(())
    }

    /// Leaves the queue for a memory reservation, because the session has stopped reading. Otherwise it could get a
    /// reservation that it does not use, and other large requests would wait.
    pub(super) fn stop_awaiting_room(&mut self) {
        self.large_request.take_if(|large| matches!(large.room, Room::Awaited(_)));
    }

    /// Returns whether the request is a large one, which [`Self::send_in_place`] then sends without a copy. The
    /// allocator keeps freed memory for each thread, so copies would use several times the memory budget for large
    /// requests.
    pub(super) fn forward_in_place(&mut self, request: &[u8]) -> bool {
        let Some(large) = self.large_request.as_mut().filter(|_| request.len() > READ_BYTES) else { return false };
        large.is_forwarded = true;
        true
    }

    /// Hands `buffer` over to the connection if it holds a large request that is being forwarded. In that case the
    /// buffer holds nothing else.
    pub(super) fn send_in_place(&mut self, buffer: &mut Vec<u8>) {
        if !self.large_request.as_mut().is_some_and(|large| std::mem::take(&mut large.is_forwarded)) {
            return;
        }
        self.put_client_address(buffer);
        if let Some(mut attached) = self.link.traffic() {
            attached.enqueue(std::mem::take(buffer));
        }
    }

    /// Releases the memory reservation once the request has been sent. Returns whether the request is still being sent,
    /// so that the next one has to wait. Data that follows a large request is never read together with it.
    pub(super) fn is_sending_large_request(&mut self) -> bool {
        let has_arrived = self.large_request.is_some() && self.client.unread.is_empty();
        if has_arrived && !self.link.attached().is_some_and(Attachment::is_sending) {
            self.large_request = None;
            return false;
        }
        has_arrived
    }

    /// Returns whether a large request has held its memory reservation for `limits.messageTimeoutSeconds`, and other
    /// requests wait for that memory. A client that announces a large request and sends it very slowly would otherwise
    /// block all other large requests.
    pub(super) fn is_large_request_overdue(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(LargeRequest { budget, room: Room::Reserved { overdue, .. }, .. }) = self.large_request.as_deref_mut()
        else {
            return false;
        };
        while overdue.as_mut().poll(cx).is_ready() {
            if budget.is_waited_for() {
                return true;
            }
            overdue.set(tokio::time::sleep(OVERDUE_RECHECK_INTERVAL));
        }
        false
    }
}
