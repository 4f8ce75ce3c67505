//! Lets the rest of the session use the attached connection, but not replace it.
//!
//! Code that had a `&mut Attachment` could assign another connection to it, and the session's recorded login would no
//! longer match the connection. So these handles implement `Deref`, but must never implement `DerefMut`.

use std::io;
use std::ops::Deref;
use std::task::{Context, Poll};
use std::time::Duration;

use super::UpstreamLink;
use crate::codec::bind::Bind;
use crate::codec::frame::Peek;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::connection::{BindHistory, ExchangeError, PendingBind, PolicyControl};
use crate::net::stream::{Liveness, Transport};
use crate::net::tunnel::{Broken, Transferred, Tunnel};
use crate::service_account::ServiceAccount;
use crate::upstream::attachment::Attachment;
use crate::upstream::pool::Pool;
use crate::upstream::pool::probing_read::ProbedRead;
use crate::upstream::routing::Routing;

/// Sends requests and receives answers. The methods are those of [`Attachment`].
pub struct Traffic<'a>(&'a mut Attachment);

/// Offers the operations that need a connection which no other session uses.
pub struct OwnConnection<'a>(&'a mut ExclusiveConnection);

impl UpstreamLink {
    #[inline]
    pub fn traffic(&mut self) -> Option<Traffic<'_>> {
        self.attached.as_mut().map(Traffic)
    }

    /// Returns the connection if no other session uses it. The session leaves the group of sessions that may share
    /// connections, see [`Attachment::own`].
    #[inline]
    pub fn own(&mut self) -> Option<OwnConnection<'_>> {
        self.attached.as_mut().and_then(Attachment::own).map(OwnConnection)
    }
}

impl Traffic<'_> {
    #[inline]
    pub fn send(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> io::Result<()> {
        self.0.send(cx, bytes)
    }

    #[inline]
    pub fn enqueue(&mut self, bytes: Vec<u8>) {
        self.0.enqueue(bytes);
    }

    #[inline]
    pub fn abandon(&mut self, message_id: u32) {
        self.0.abandon(message_id);
    }

    #[inline]
    pub fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.poll_flush(cx)
    }

    #[inline]
    pub fn poll_receive(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        self.0.poll_receive(cx, buffer)
    }

    #[inline]
    pub fn poll_receive_rest(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        self.0.poll_receive_rest(cx, buffer)
    }

    #[inline]
    pub fn hold_back(&mut self, bytes: &[u8]) {
        self.0.hold_back(bytes);
    }

    #[inline]
    pub fn stream(&mut self, bytes: usize) {
        self.0.stream(bytes);
    }

    #[inline]
    pub fn take_streamed(&mut self, received: usize) -> usize {
        self.0.take_streamed(received)
    }

    #[inline]
    pub fn taint(&mut self) {
        self.0.taint();
    }
}

impl Deref for Traffic<'_> {
    type Target = Attachment;

    #[inline]
    fn deref(&self) -> &Attachment {
        self.0
    }
}

impl OwnConnection<'_> {
    #[inline]
    pub fn send_bind(
        &mut self,
        bind: &Bind,
        policy: PolicyControl,
    ) -> impl Future<Output = Result<PendingBind, ExchangeError>> {
        self.0.connection.send_bind(bind, policy)
    }

    #[inline]
    pub fn bind_answer(
        &mut self,
        pending: &mut PendingBind,
        bind: &Bind,
    ) -> impl Future<Output = Result<(Vec<u8>, Peek), ExchangeError>> {
        self.0.connection.bind_answer(pending, bind)
    }

    /// Gives up the permission to keep the connection after its bind. A login asks for it again.
    pub fn release_slot(&mut self) {
        self.0.connection.slot = None;
    }

    #[inline]
    pub fn is_alive(&mut self, pool: &Pool) -> impl Future<Output = bool> {
        pool.is_alive(self.0)
    }

    #[inline]
    pub fn read_account(
        &mut self,
        pool: &Pool,
        service_account: &ServiceAccount,
        name: &[u8],
        limit: Duration,
    ) -> impl Future<Output = ProbedRead> {
        pool.read_account(self.0, service_account, name, limit)
    }

    /// Returns true if the service account has logged in. A bind must follow, as after [`Self::read_account`].
    pub async fn log_in_as(&mut self, service_account: &ServiceAccount, limit: Duration) -> bool {
        let Some(id) = service_account.id() else { return false };
        service_account.log_in_ahead(&mut self.0.connection, limit).await;
        self.0.connection.is_service_account(id)
    }

    pub fn count_first_bind_as_rejected(&mut self) {
        self.0.connection.binds = BindHistory::NoneAccepted;
    }

    pub async fn read_root(&mut self, limit: Duration) -> Result<Option<u32>, ExchangeError> {
        self.0.connection.read_root(limit).await
    }

    pub async fn test_failing_server_if_due(self, routing: &Routing) -> bool {
        routing.test_failing_server_if_due(self.0).await
    }

    pub fn take_held(self) -> Vec<u8> {
        self.0.take_held()
    }

    pub fn is_readable(&mut self) -> bool {
        self.0.transport().liveness() == Liveness::Readable
    }

    pub fn transfer(
        self,
        cx: &mut Context<'_>,
        tunnel: &mut Tunnel,
        client: &mut Transport,
        buffer: &mut [u8],
    ) -> Result<Transferred, Broken> {
        tunnel.transfer(cx, client, self.0.transport(), buffer)
    }
}

impl<'a> From<&'a mut ExclusiveConnection> for OwnConnection<'a> {
    fn from(connection: &'a mut ExclusiveConnection) -> Self {
        Self(connection)
    }
}

impl Deref for OwnConnection<'_> {
    type Target = ExclusiveConnection;

    #[inline]
    fn deref(&self) -> &ExclusiveConnection {
        self.0
    }
}
