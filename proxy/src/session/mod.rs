//! Serves one client.
//!
//! A pass over the client's and the directory's sockets ([`pump`]) moves requests ([`requests`]) and answers
//! ([`responses`]). Work that has to wait is a [`SessionStep`] with a module of its own: a bind ([`bind`]), StartTLS
//! ([`start_tls`]), getting an upstream connection ([`attach`]), a SASL security layer ([`tunnel`]), closing
//! ([`close`]). Only the session's [`UpstreamLink`] changes the login and the upstream connection. A request that the
//! directory does not answer ends the session ([`unanswered`]).

pub mod attach;
pub mod bind;
pub mod client_address;
mod client_side;
pub mod close;
mod fail_back;
mod follow_server;
mod large_request;
mod link;
pub mod listener;
mod logging;
pub mod outstanding;
mod own_identity;
pub mod pump;
pub mod requests;
pub mod responses;
mod searches;
mod sharing;
pub mod start_tls;
pub mod state;
pub mod tunnel;
mod unanswered;
mod write_barrier;
mod write_effects;

use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::store::Source;
use tokio::sync::oneshot;

use self::bind::{BindExchange, BindPlan};
use self::client_address::ClientAddress;
use self::client_side::ClientSide;
use self::large_request::LargeRequest;
use self::link::UpstreamLink;
use self::logging::Logging;
use self::searches::Searches;
use self::sharing::Class;
use self::state::Operations;
use self::write_effects::Transactions;
use crate::access_log::record::Ending;
use crate::codec::bind::Bind;
use crate::codec::frame::Peek;
use crate::net::stream::Transport;
use crate::refusal::{Client, Closing, End, Refusable, Refusal};
use crate::session::listener::ListenerContext;
use crate::worker::Worker;
use crate::worker::sessions::{Command, SessionHandle};

/// The session of one client. While idle it is small: it owns no buffer, and the futures of its steps exist only while
/// they run.
pub struct Session {
    worker: Rc<Worker>,
    listener: Arc<ListenerContext>,
    handle: Rc<SessionHandle>,
    /// Where the client's binds come from. Includes the named application that the listener belonged to at the latest
    /// bind.
    source: Source,
    /// `None` for a client of a unix socket.
    address: Option<ClientAddress>,
    /// The client's origin, if a directory on this host could get binds from both when the current bind began.
    bind_origin: Option<ClientOrigin>,
    client: ClientSide,
    searches: Searches,
    operations: Operations,
    transactions: Transactions,
    link: UpstreamLink,
    large_request: Option<Box<LargeRequest>>,
    logging: Option<Box<Logging>>,
}

/// Work that has to wait for something, and so cannot be done in the session's non-blocking pass over its client and
/// upstream sockets.
#[derive(Debug)]
pub enum SessionStep {
    /// The client disconnected or sent an unbind.
    Closed(End),
    /// The client sent something that is not an LDAP request, or is too long (RFC 4511 section 5.3).
    Malformed(End),
    /// The proxy rejects a request that must get no result, see [`Refusable`].
    Refused(End),
    /// The next request is a bind, but operations are outstanding.
    FinishOutstanding,
    /// The next request is a search, and an identical one is on its way to the directory (single-flight).
    AwaitIdenticalSearch(oneshot::Receiver<()>),
    Bind(Bind, BindPlan),
    StartTls {
        message_id: u32,
    },
    /// The next request needs an upstream connection. The variant holds that request's header and class.
    Attach(Peek, Class),
    /// The client uses a SASL security layer, so its bytes are no longer LDAP.
    Tunnel,
    /// The upstream connection is lost, for this reason.
    UpstreamLost(String),
    Commanded(Command),
}

/// What the session does after a [`SessionStep`].
#[derive(Debug)]
pub enum Next {
    Continue,
    End(End),
    /// End the session so that the client can still read its last answers, and a notice of disconnection if one is due.
    Disconnect(End),
}

impl Session {
    /// Creates the session of a client that has completed its handshake.
    pub fn new(
        worker: Rc<Worker>,
        listener: Arc<ListenerContext>,
        client: Transport,
        address: Option<ClientAddress>,
    ) -> Box<Self> {
        let handle = worker.sessions.enter(worker.now());
        let reuses = worker.with_settings(|settings| settings.config.upstream_policy.reuse_connections);
        let origin = address.as_ref().map_or(ClientOrigin::Local, ClientAddress::origin);
        Box::new(Self {
            worker,
            listener,
            handle,
            source: address.as_ref().map_or_else(Source::local, |client| client.address().into()),
            address,
            bind_origin: None,
            client: ClientSide::new(client),
            searches: Searches::default(),
            operations: Operations::default(),
            transactions: Transactions::default(),
            link: UpstreamLink::new(origin, reuses),
            large_request: None,
            logging: None,
        })
    }

    /// Serves the client until the session ends.
    pub async fn run(mut self: Box<Self>) {
        let (end, is_orderly) = loop {
            let step = match poll_fn(|cx| self.poll_pass(cx)).await {
                // Nearly every session ends here. Handle this step directly, because allocating a future for it and
                // wiping that memory afterwards would be a waste.
                SessionStep::Closed(end) => {
                    self.handle.work();
                    break (end, false);
                }
                step => step,
            };
            self.handle.work();
            // The future of a step is large and short-lived. Boxed, it takes no memory from an idle session.
            match Box::pin(self.perform(step)).await {
                Next::Continue => {}
                Next::End(end) => break (end, false),
                Next::Disconnect(end) => break (end, true),
            }
        };
        Box::pin(self.close(end, is_orderly)).await;
    }

    fn client_for_refusal(&self) -> Client<'_> {
        Client { source: self.source, listener: &self.listener.name, now: self.worker.now() }
    }

    /// Returns the proxy's own error for the current request, or nothing if the request gets no answer.
    fn error_for(&mut self, request: Refusable, refusal: Refusal) -> Vec<u8> {
        self.record_ending(Ending::Refused(refusal.code()));
        refusal.to_request(request, self.client_for_refusal()).unwrap_or_default()
    }

    async fn perform(&mut self, step: SessionStep) -> Next {
        let next = match step {
            SessionStep::Closed(end) => Next::End(end),
            SessionStep::Malformed(end) | SessionStep::Refused(end) => Next::Disconnect(end),
            SessionStep::FinishOutstanding => self.finish_outstanding().await,
            SessionStep::AwaitIdenticalSearch(ended) => self.await_identical_search(ended).await,
            SessionStep::Bind(bind, plan) => {
                let next = BindExchange::new(self, &bind).run(plan).await;
                self.end_record();
                next
            }
            SessionStep::StartTls { message_id } => self.start_tls(message_id).await,
            SessionStep::Attach(request, class) => self.attach_for(&request, class).await,
            SessionStep::Tunnel => self.tunnel().await,
            SessionStep::UpstreamLost(detail) => self.lose_upstream(&detail),
            SessionStep::Commanded(command) => self.obey(command).await,
        };
        if matches!(next, Next::Continue) && self.link.has_lost_dedicated() {
            Next::Disconnect(Closing::DedicatedLost.into())
        } else {
            next
        }
    }
}
