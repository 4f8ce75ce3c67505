//! Tunnels one client's bytes to a target and back.

use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll};
use std::time::Duration;

use super::Relay;
use super::dial::{Choice, Connection};
use crate::net::proxy_protocol::Ends;
use crate::net::stream::Transport;
use crate::net::tunnel::{Broken, Tunnel};
use crate::refusal::{Closing, End};
use crate::worker::Worker;
use crate::worker::sessions::{Command, Phase, SessionHandle};

/// Time without traffic after which a connection is closed when one side has finished and there is no idle timeout. The
/// other side may have disappeared without closing the connection.
const HALF_CLOSED_TIMEOUT: Duration = Duration::from_secs(60);

/// The end of a connection between a client and a target.
enum Outcome {
    /// Both sides have finished, or the connection was idle for too long.
    Regular(End),
    /// The process is shutting down.
    Cut,
    ClientBroke(io::Error),
    TargetBroke,
}

impl Relay {
    /// Serves a client until its connection ends, and returns how. `announced` holds the addresses of a PROXY
    /// header.
    pub async fn serve(&self, worker: &Worker, mut client: Transport, announced: Option<Ends>) -> End {
        let handle = worker.sessions.enter(worker.now());
        handle.work();
        let dialer = &worker.shared.dialer;
        let mut choice = Choice::new(self, dialer, &client, announced);
        loop {
            // The future of connecting is large and short-lived. Boxed, it takes no memory from an idle connection.
            let Some(Connection { stream: mut target, _counted }) = Box::pin(choice.connect(dialer)).await else {
                return Closing::NoRelayTarget.into();
            };
            let mut session = RelaySession {
                relay: self,
                worker,
                handle: &handle,
                idle_limit: choice.targets.config.idle_timeout_seconds.duration(),
                tunnel: Tunnel::default(),
            };
            handle.limit_idle(session.idle_limit);
            match poll_fn(|cx| session.poll(cx, &mut client, &mut target)).await {
                Outcome::Regular(end) => return end,
                Outcome::Cut => {
                    client.reset();
                    target.reset();
                    return End::Drain;
                }
                Outcome::ClientBroke(error) => {
                    target.reset();
                    return End::of_read(&error);
                }
                // The target accepted the connection and ended before it served it, for example in a restart. The
                // client has noticed nothing yet.
                Outcome::TargetBroke if !session.tunnel.has_begun() => {}
                Outcome::TargetBroke => {
                    client.reset();
                    return Closing::RelayTargetLost.into();
                }
            }
        }
    }
}

/// A client and a target that are connected.
struct RelaySession<'a> {
    relay: &'a Relay,
    worker: &'a Worker,
    handle: &'a SessionHandle,
    idle_limit: Duration,
    tunnel: Tunnel,
}

impl RelaySession<'_> {
    fn poll(&mut self, cx: &mut Context<'_>, client: &mut Transport, target: &mut Transport) -> Poll<Outcome> {
        match self.handle.take_command() {
            Some(Command::CloseIdle) => return Poll::Ready(Outcome::Regular(Closing::RelayIdle.into())),
            Some(Command::Close) => return Poll::Ready(Outcome::Cut),
            // The remaining commands for sessions apply only to LDAP, or wait for a pause between two requests, which a
            // relay cannot see.
            Some(
                Command::Drain
                | Command::CloseAged
                | Command::Detach
                | Command::CloseExchange
                | Command::CloseUnfinished
                | Command::ExpireExtended
                | Command::FollowServer,
            )
            | None => {}
        }
        let transferred = match self.tunnel.transfer(cx, client, target, &mut self.worker.scratch.borrow_mut().read) {
            Ok(transferred) => transferred,
            Err(Broken::Client(error)) => return Poll::Ready(Outcome::ClientBroke(error)),
            Err(Broken::Server) => return Poll::Ready(Outcome::TargetBroke),
        };
        if transferred.any {
            self.relay.metrics.received.inc_by(transferred.from_client as u64);
            self.relay.metrics.sent.inc_by(transferred.to_client as u64);
            self.handle.touch(self.worker.now());
        }
        match (self.tunnel.client_has_finished(), self.tunnel.server_has_finished()) {
            (true, true) => return Poll::Ready(Outcome::Regular(End::Client)),
            (true, false) | (false, true) if self.idle_limit.is_zero() => self.handle.limit_idle(HALF_CLOSED_TIMEOUT),
            (true, false) | (false, true | false) => {}
        }
        self.handle.sleep(Phase::Relaying, None, cx.waker());
        Poll::Pending
    }
}
