//! Tracks the requests that limit which connections a session may use: paged searches, writes, and those that need a
//! connection of their own.

use bindproxy_core::time::ProcessTick;

use super::UpstreamLink;
use crate::codec::frame::Peek;
use crate::codec::{edit, oid, op};
use crate::directory_server::endpoint::route::Progress;
use crate::session::sharing::Class;
use crate::upstream::attachment::Attachment;
use crate::upstream::shared::membership::Membership;

impl UpstreamLink {
    /// Notes a request that is about to be sent on the attached connection.
    #[inline]
    pub fn note_forwarded(&mut self, request: &[u8], peek: &Peek, class: Class, now: ProcessTick) {
        self.is_just_attached = false;
        if class != Class::Shared {
            self.share_last();
            if edit::has_control(request, peek, oid::PAGED_RESULTS) {
                self.paging.request(request, peek, matches!(self.attached, Some(Attachment::Shared(_))), now);
            }
        }
        self.has_written |=
            matches!(peek.op, op::ADD_REQUEST | op::MODIFY_REQUEST | op::DELETE_REQUEST | op::MODIFY_DN_REQUEST);
        if let Some(attached) = &mut self.attached {
            attached.note_forwarded(peek.message_id);
        }
    }

    /// Notes that the client abandons an operation. Returns false if there is no connection to send the abandon on.
    pub fn note_abandoned(&mut self, message_id: u32) -> bool {
        let Some(attached) = &mut self.attached else { return false };
        self.paging.abandon(message_id);
        attached.expect_strays();
        true
    }

    /// Returns whether the client has begun a paged search and not finished it.
    #[inline]
    pub fn is_paging(&self) -> bool {
        self.paging.is_open()
    }

    pub fn paged_searches(&self) -> impl Iterator<Item = Progress> {
        self.paging.progress()
    }

    #[inline]
    pub fn awaits_page(&self, message_id: u32) -> bool {
        self.paging.awaits(message_id)
    }

    /// Records the result of a paged search.
    pub fn note_page(&mut self, result: &[u8], peek: &Peek, now: ProcessTick) {
        self.paging.answer(result, peek, now);
        if let Some(Attachment::Shared(channel)) = &self.attached {
            channel.note_page(self.paging.endings(), now);
        }
    }

    /// Lets the next client run paged searches on the shared connection, if this client has finished its own. Only one
    /// client at a time may do so.
    #[inline]
    pub fn free_paging_place(&self) {
        if let Some(Attachment::Shared(channel)) = &self.attached
            && !self.paging.is_open()
        {
            channel.free_paging_place();
        }
    }

    /// Returns the session's membership in the group of sessions with its identity, if it could give up its own
    /// connection and use the group's shared ones.
    #[inline]
    pub fn could_share(&self) -> Option<&Membership> {
        self.attached.as_ref()?.could_share().filter(|_| !self.paging.is_open())
    }

    /// Makes this session one of the last that are asked to share a connection.
    pub fn share_last(&mut self) {
        self.shares_last = true;
        if let Some(attached) = &self.attached {
            attached.share_last();
        }
    }
}
