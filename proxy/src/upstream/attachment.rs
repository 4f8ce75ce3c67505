//! A session's connection to a directory, whether it is its own or shared. Answers of any length are streamed through
//! it.

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bindproxy_core::time::ProcessTick;

use super::shared::channel::Channel;
use super::shared::membership::Membership;
use crate::codec::build;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::connection::{PROBE_AFTER_IDLE, ServerState};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::route::Route;
use crate::net::stream::Liveness;

/// The message ID of the proxy's own abandon requests, which get no answer.
const ABANDON_MESSAGE_ID: u32 = i32::MAX as u32;

pub enum Attachment {
    /// A connection that no other session uses. If the session belongs to a group of sessions with the same identity,
    /// it may share the connection later. Boxed, so that the many sessions without a connection stay small.
    Own(Box<ExclusiveConnection>, Option<Membership>),
    /// The connections of all sessions with the same identity.
    Shared(Channel),
}

impl Attachment {
    /// Returns the connection if no other session uses it. The session leaves the group of sessions that may share
    /// connections, because the caller may change the identity of the connection.
    pub fn own(&mut self) -> Option<&mut ExclusiveConnection> {
        match self {
            Self::Own(own, membership) => {
                *membership = None;
                Some(own)
            }
            Self::Shared(_) => None,
        }
    }

    /// Keeps the connection from being shared, and from being reused. Returns whether it could have been shared.
    pub fn make_unshareable(&mut self) -> bool {
        let Self::Own(own, membership) = self else { return false };
        own.connection.server_state = ServerState::Lasting;
        own.count_as_login();
        membership.take().is_some()
    }

    /// Records the state that the session's requests have left at the directory. If the session never calls this, a
    /// connection that has carried requests is closed when it is released, so that no sort or transaction reaches the
    /// next client.
    pub fn declare(&mut self, server_state: ServerState) {
        if let Self::Own(own, _) = self
            && own.connection.server_state == ServerState::Unchecked
        {
            own.connection.server_state = server_state;
        }
    }

    /// Returns whether the directory may keep state for the session on this very connection.
    pub fn has_server_side_state(&self) -> bool {
        matches!(self, Self::Own(own, _) if own.connection.server_state == ServerState::Lasting)
    }

    /// Returns whether the session's own connection has been idle for so long that a firewall may have dropped it.
    pub fn is_due_for_probe(&self, now: ProcessTick) -> bool {
        matches!(self, Self::Own(own, _) if own.connection.idle_for(now) >= PROBE_AFTER_IDLE)
    }

    /// Makes the session one of the last that are asked to share a connection.
    pub fn share_last(&self) {
        if let Self::Own(_, Some(membership)) = self {
            membership.share_last();
        }
    }

    /// Returns the session's membership in the group of sessions with its identity, if it could give up its own
    /// connection now and use the group's.
    pub fn could_share(&self) -> Option<&Membership> {
        match self {
            Self::Own(own, membership) => membership.as_ref().filter(|_| own.is_clean()),
            Self::Shared(_) => None,
        }
    }

    /// Gives the connection of a logged-in session to the group of sessions with the same identity, if the session
    /// belongs to one. No request may be outstanding.
    pub fn into_shared(self) -> Self {
        match self {
            Self::Own(mut own, Some(membership)) if own.is_clean() => {
                own.count_as_login();
                Self::Shared(Channel::in_exchange_for(own.connection, membership))
            }
            Self::Own(..) | Self::Shared(_) => self,
        }
    }

    pub fn target(&self) -> &Arc<Target> {
        match self {
            Self::Own(own, _) => own.target(),
            Self::Shared(channel) => channel.target(),
        }
    }

    pub fn route(&self) -> Option<&Route> {
        match self {
            Self::Own(own, _) => own.route(),
            Self::Shared(channel) => channel.route(),
        }
    }

    pub fn address(&self) -> &Arc<Address> {
        match self {
            Self::Own(own, _) => own.address(),
            Self::Shared(channel) => channel.address(),
        }
    }

    /// Returns whether the directory runs the next operation as anonymous.
    pub fn is_anonymous(&self) -> bool {
        match self {
            Self::Own(own, _) => own.connection.is_anonymous(),
            Self::Shared(channel) => channel.is_anonymous(),
        }
    }

    pub fn liveness(&self) -> Liveness {
        match self {
            Self::Own(own, _) => own.connection.transport.liveness(),
            Self::Shared(_) => Liveness::Quiet,
        }
    }

    /// Prevents the connection from being reused by another session.
    pub fn taint(&mut self) {
        match self {
            Self::Own(own, _) => own.connection.taint(),
            // Leaving a shared connection abandons the requests of the session, and drops late answers.
            Self::Shared(_) => {}
        }
    }

    /// Notes the message ID of a request that the session forwards.
    pub fn note_forwarded(&mut self, message_id: u32) {
        if let Self::Own(own, _) = self {
            own.connection.message_ids.note_forwarded(message_id);
        }
    }

    /// Asks the directory to abandon an operation.
    pub fn abandon(&mut self, message_id: u32) {
        let abandon = build::abandon(ABANDON_MESSAGE_ID, message_id);
        match self {
            Self::Own(own, _) => own.outbox.waiting.extend_from_slice(&abandon),
            Self::Shared(channel) => channel.send(&abandon),
        }
        self.expect_strays();
    }

    /// Notes that an operation was abandoned. The directory may still answer it, so no other session may use the
    /// connection.
    pub fn expect_strays(&mut self) {
        match self {
            Self::Own(own, _) => own.expects_strays = true,
            Self::Shared(_) => {}
        }
        self.taint();
    }

    /// Returns whether an answer that matches no outstanding operation may be a late answer to an abandoned one.
    pub fn expects_strays(&self) -> bool {
        match self {
            Self::Own(own, _) => own.expects_strays,
            // On a shared connection, a session gets only answers to its own requests.
            Self::Shared(_) => true,
        }
    }

    /// Returns the number of bytes that the directory's socket has not accepted yet.
    pub fn queued_len(&self) -> usize {
        match self {
            Self::Own(own, _) => own.outbox.waiting.len(),
            Self::Shared(channel) => channel.queued_len(),
        }
    }

    /// Returns whether a large request of the session may still be in memory.
    pub fn is_sending(&self) -> bool {
        self.queued_len() > 0 || matches!(self, Self::Shared(channel) if channel.is_sending_large())
    }

    /// Sends requests to the directory, and buffers the bytes that the socket does not accept now.
    pub fn send(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> io::Result<()> {
        match self {
            Self::Own(own, _) => {
                own.connection.server_state = own.connection.server_state.max(ServerState::Unchecked);
                own.outbox.send(cx, &mut own.connection.transport, bytes)
            }
            Self::Shared(channel) => {
                channel.send(bytes);
                Ok(())
            }
        }
    }

    /// Queues requests for the next [`Self::poll_flush`], without a copy if the connection is the session's own.
    pub fn enqueue(&mut self, bytes: Vec<u8>) {
        match self {
            Self::Own(own, _) => {
                own.connection.server_state = own.connection.server_state.max(ServerState::Unchecked);
                if own.outbox.waiting.is_empty() {
                    own.outbox.waiting = bytes;
                } else {
                    own.outbox.waiting.extend_from_slice(&bytes);
                }
            }
            Self::Shared(channel) => channel.send(&bytes),
        }
    }

    /// Ready when the connection has accepted all queued requests.
    pub fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Self::Own(own, _) => own.outbox.poll_flush(cx, &mut own.connection.transport),
            Self::Shared(channel) => channel.poll_flush(cx),
        }
    }

    fn held(&mut self) -> &mut Vec<u8> {
        match self {
            Self::Own(own, _) => &mut own.connection.unread,
            Self::Shared(channel) => &mut channel.held,
        }
    }

    fn streaming(&mut self) -> &mut usize {
        match self {
            Self::Own(own, _) => &mut own.streaming,
            Self::Shared(channel) => &mut channel.streaming,
        }
    }

    /// Returns the number of received bytes that are buffered until more of their message arrives.
    pub fn held_len(&self) -> usize {
        match self {
            Self::Own(own, _) => own.connection.unread.len(),
            Self::Shared(channel) => channel.held.len(),
        }
    }

    /// Buffers bytes until more of their message arrives. [`Self::poll_receive`] returns them again.
    pub fn hold_back(&mut self, bytes: &[u8]) {
        self.held().extend_from_slice(bytes);
    }

    /// Reads from the directory. `buffer` must be longer than [`Self::held_len`], and begins with the bytes that were
    /// buffered. Returns the number of bytes in it, which is never 0.
    pub fn poll_receive(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let (held, rest) = buffer.split_at_mut(self.held_len());
        let received = ready!(match self {
            Self::Own(own, _) => own.connection.poll_receive(cx, rest),
            Self::Shared(channel) => channel.poll_receive(cx, rest),
        })?;
        if received == 0 {
            return Poll::Ready(Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "the directory closed the connection",
            )));
        }
        held.copy_from_slice(&std::mem::take(self.held()));
        Poll::Ready(Ok(held.len() + received))
    }

    /// Returns whether only a part of the directory's last message has been passed on to the client.
    pub fn is_mid_message(&self) -> bool {
        match self {
            Self::Own(own, _) => own.streaming > 0,
            Self::Shared(channel) => channel.streaming > 0,
        }
    }

    /// Notes that a message is being passed on to the client, and that `bytes` more bytes of it have yet to arrive.
    pub fn stream(&mut self, bytes: usize) {
        *self.streaming() = bytes;
    }

    /// Returns how many of `received` bytes belong to the message that is being passed on, and counts them as passed.
    pub fn take_streamed(&mut self, received: usize) -> usize {
        let streaming = self.streaming();
        let taken = received.min(*streaming);
        *streaming -= taken;
        taken
    }

    /// Reads the rest of the message that is being passed on, and no later message.
    pub fn poll_receive_rest(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let room = buffer.len().min(*self.streaming());
        let received = ready!(self.poll_receive(cx, &mut buffer[..room]))?;
        Poll::Ready(Ok(self.take_streamed(received)))
    }
}
