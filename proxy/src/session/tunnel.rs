//! Tunnels the bytes of a client that uses a SASL security layer (RFC 4513 section 5.2.1.5). They are signed or
//! encrypted, so the proxy cannot see LDAP messages in them. Time limits and shutdown still apply.

use std::future::poll_fn;
use std::task::{Context, Poll};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::link::OwnConnection;
use super::{Next, Session};
use crate::net::tunnel::{Broken, Tunnel};
use crate::refusal::{Closing, End, Unanswered};
use crate::worker::sessions::{Command, Phase};
use bindproxy_core::failover::Advice;

/// A stream without traffic for this long counts as idle, because the proxy cannot see where an operation ends.
const IDLE_AFTER_SILENCE: Duration = Duration::from_secs(1);
const LOST: End = End::Closed(Closing::LoginLost);

impl Session {
    /// Transfers bytes in both directions until one side finishes or a command ends the session.
    pub(super) async fn tunnel(&mut self) -> Next {
        let from_directory = self.link.own().map(OwnConnection::take_held).unwrap_or_default();
        let mut tunnel = Tunnel::beginning_with(std::mem::take(&mut self.client.unread), from_directory);
        let mut announced = ProcessTick(0);
        self.handle.note_own_connection(true);
        loop {
            let command = match poll_fn(|cx| self.poll_tunnel(cx, &mut tunnel, &mut announced)).await {
                Ok(command) => command,
                Err(end) => return Next::End(end),
            };
            let quiet = self.handle.quiet_for(self.worker.now()) >= IDLE_AFTER_SILENCE;
            // No notice of disconnection is ever sent, because it would have to be wrapped in the security layer.
            match command {
                Command::CloseIdle => return Next::End(Closing::Idle.into()),
                Command::CloseAged if quiet => return Next::End(Closing::Age.into()),
                Command::Drain if quiet => return Next::End(End::Drain),
                Command::Close => return Next::End(End::Drain),
                Command::FollowServer if self.is_at_revoked_server() => {
                    return Next::End(Closing::ServerRemoved.into());
                }
                Command::FollowServer if self.has_sent_in_vain() => return Next::End(Unanswered::TimedOut.into()),
                Command::FollowServer => match self.advice() {
                    Advice::CutOff => return Next::End(self.reason_for_leaving().into()),
                    Advice::Leave if quiet => return Next::End(self.reason_for_leaving().into()),
                    Advice::Leave | Advice::Stay => {}
                },
                Command::CloseAged | Command::Drain => {}
                // These commands concern LDAP requests, which the proxy cannot see in a tunnel.
                Command::Detach | Command::CloseExchange | Command::CloseUnfinished | Command::ExpireExtended => {}
            }
        }
    }

    /// Returns true if the client has sent data that will get no answer. The proxy cannot see requests in a tunnel, but
    /// any bytes that have passed since the server stopped responding came from the client.
    fn has_sent_in_vain(&self) -> bool {
        let (now, sent) = (self.worker.now(), self.handle.last_activity());
        self.link.attached().is_some_and(|it| it.address().silence(now) > now.since(sent) + IDLE_AFTER_SILENCE)
            && self.waits_in_vain(sent)
    }

    fn poll_tunnel(
        &mut self,
        cx: &mut Context<'_>,
        tunnel: &mut Tunnel,
        announced: &mut ProcessTick,
    ) -> Poll<Result<Command, End>> {
        if let Some(command) = self.handle.take_command() {
            return Poll::Ready(Ok(command));
        }
        self.announce_sealed(announced);
        let Some(mut attached) = self.link.traffic() else { return Poll::Ready(Err(LOST)) };
        // Messages from before the security layer was installed may still be waiting to be written to the sockets.
        let client_is_ready = self.client.poll_flush(cx).map_err(|_| End::Client)?.is_ready();
        let directory_is_ready = attached.poll_flush(cx).map_err(|_| LOST)?.is_ready();
        if client_is_ready && directory_is_ready {
            let buffer = &mut self.worker.scratch.borrow_mut().read;
            let Some(mut own) = self.link.own() else { return Poll::Ready(Err(LOST)) };
            if own.is_readable() {
                own.address().note_received(self.worker.now());
            }
            let transferred = own.transfer(cx, tunnel, &mut self.client.transport, buffer);
            let transferred = transferred.map_err(|broken| match broken {
                Broken::Client(error) => End::of_read(&error),
                Broken::Server => LOST,
            })?;
            if transferred.any {
                self.handle.touch(self.worker.now());
            }
            if tunnel.client_has_finished() {
                return Poll::Ready(Err(End::Client));
            }
            if tunnel.server_has_finished() {
                return Poll::Ready(Err(LOST));
            }
        }
        let phase = if client_is_ready && !tunnel.client_is_slow() { Phase::Idle } else { Phase::Stalled };
        self.handle.sleep(phase, None, cx.waker());
        Poll::Pending
    }
}
