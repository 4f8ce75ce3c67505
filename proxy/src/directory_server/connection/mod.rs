//! A connection to a directory server, and the identity that decides who may use it next.

pub(crate) mod bound_as;
pub(crate) mod connect;
pub(crate) mod exclusive;
pub(crate) mod implicit_login;
mod message_ids;
pub(crate) mod probe;
pub(crate) mod race;

use std::borrow::Cow;
use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::failover::Tier;
use bindproxy_core::store::Verdict;
use bindproxy_core::time::ProcessTick;
use thiserror::Error;
use tokio::io::AsyncWriteExt;

use self::bound_as::{BoundAs, ServiceAccountId};
use self::message_ids::MessageIds;
use super::endpoint::Target;
use super::endpoint::addresses::Address;
use super::endpoint::permits::Permit;
use super::endpoint::route::Route;
use super::endpoint::session_slots::SessionSlot;
use crate::clock::Clock;
use crate::codec::bind::Bind;
use crate::codec::frame::{self, FrameError, Peek};
use crate::codec::{code, edit, extended, oid, op, result};
use crate::metrics::labels::PoolState;
use crate::net::stream::Transport;

/// Size limit of an answer that is read whole (to a bind or an extended operation). Search entries are streamed and
/// have no limit here.
pub const MAX_WHOLE_ANSWER_BYTES: usize = 1 << 20;
/// The placeholder message ID with which the proxy builds its own requests. The connection replaces it with a new ID
/// when it sends one.
const OWN_MESSAGE_ID: u32 = message_ids::FIRST_OWN_ID;
/// The minimum size of a read. It is small because the buffer is zeroed before each read and wiped after it, and most
/// answers are short.
const MIN_READ_BYTES: usize = 1024;
const MAX_READ_BYTES: usize = 4096;
/// After this long without an answer, a load balancer or a firewall may have silently dropped the connection.
pub const PROBE_AFTER_IDLE: Duration = Duration::from_secs(2);

/// The state that the directory may keep from clients' requests on a connection, apart from the login. A bind does not
/// clear it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServerState {
    None,
    /// Requests were sent, and their session has not yet reported whether they left any state at the directory.
    Unchecked,
    /// A sort, a virtual list view, a transaction, an unfinished paged search, or something that the proxy does not
    /// know.
    Lasting,
}

/// How far the binds of a client or a connection have come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BindHistory {
    NoBind,
    NoneAccepted,
    OneAccepted,
}

/// Says whether the password policy control is added to a bind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyControl {
    AsSent,
    Added,
}

/// Why an exchange with a directory ended without an answer. The connection cannot be used afterwards.
#[derive(Debug, Error)]
pub enum ExchangeError {
    #[error("connection lost: {0}")]
    Lost(#[from] io::Error),
    #[error("no answer within {} s", (.0.as_secs_f32() * 10.0).round() / 10.0)]
    Timeout(Duration),
    /// A Notice of Disconnection (RFC 4511 section 4.4.1).
    #[error("the directory sent a notice of disconnection")]
    Disconnected,
    #[error("not an LDAP answer: {0}")]
    Garbage(#[from] FrameError),
}

/// A request that has been written, and whose answer has not been read.
struct PendingRequest {
    /// Set if the response time is measured.
    sent_at: Option<ProcessTick>,
    /// True if unrelated messages have arrived since.
    has_strays: bool,
}

/// A bind that has been written, and whose answer has not been read.
pub struct PendingBind {
    before: BoundAs,
    /// The ID that the directory has seen.
    message_id: u32,
    request: PendingRequest,
}

/// A connection to one upstream. It stays on the worker whose event loop its socket is registered with.
pub struct UpstreamConnection {
    pub(crate) transport: Transport,
    pub(crate) target: Arc<Target>,
    pub(crate) address: Arc<Address>,
    /// See [`Self::origin`].
    origin: Option<ClientOrigin>,
    pub(crate) opened: ProcessTick,
    /// The address and certificates that this connection uses. `None` until the TLS handshake has finished.
    pub(crate) route: Option<Arc<Route>>,
    /// Bytes that were received but not passed on yet: at most the start of a message.
    pub(crate) unread: Vec<u8>,
    /// The permission to keep the connection for longer than a bind takes.
    pub(crate) slot: Option<SessionSlot>,
    /// Set while a client keeps the connection to change its expired password.
    pub(crate) expired_login: Option<Arc<()>>,
    bound_as: BoundAs,
    pub(crate) binds: BindHistory,
    pub(crate) message_ids: MessageIds,
    /// The value of [`super::endpoint::loop_guard::LoopGuard::loops_found`] when the connection was opened.
    loops_found: u64,
    pub(crate) server_state: ServerState,
    /// The name of the domain controller at the other end, once it was asked.
    pub(crate) controller: Option<Arc<str>>,
    /// The time limit of a probe that is sent together with the next search.
    pub(crate) probe_with_next_search: Option<Duration>,
    clock: Clock,
    last_answer: ProcessTick,
    state: PoolState,
    /// True if the connection became unnecessary when sessions began to share connections, and no session has needed it
    /// since.
    pub(crate) is_surplus: bool,
    /// True if the connection serves one client and is then closed.
    pub(crate) is_dedicated: bool,
    /// `None` for a health check's connection, which does not count toward any limit.
    permit: Option<Permit>,
}

impl UpstreamConnection {
    /// Wraps a new connection. It is anonymous (RFC 4513 section 4), unless the directory logs in the proxy by the
    /// connection itself.
    fn new(
        transport: Transport,
        target: Arc<Target>,
        address: Arc<Address>,
        origin: Option<ClientOrigin>,
        clock: Clock,
    ) -> Self {
        let bound_as = if target.has_own_identity { BoundAs::Somebody } else { BoundAs::Anonymous };
        Self {
            loops_found: target.state.loop_guard.loops_found(),
            transport,
            target,
            address,
            origin,
            opened: clock.now(),
            route: None,
            unread: Vec::new(),
            controller: None,
            probe_with_next_search: None,
            slot: None,
            expired_login: None,
            bound_as,
            binds: BindHistory::NoBind,
            message_ids: MessageIds::default(),
            server_state: ServerState::None,
            clock,
            last_answer: clock.now(),
            state: PoolState::Busy,
            is_surplus: false,
            is_dedicated: false,
            permit: None,
        }
    }

    /// Attaches a permit to a new connection, so that it counts among the connections that serve clients.
    #[must_use]
    pub(crate) fn admitted(mut self, permit: Permit) -> Self {
        // Remote clients skip `::1`. Local ones must not follow them, because they may depend on a rule for it.
        if self.origin != Some(ClientOrigin::Remote) {
            self.target.state.addresses.prefer(&self.address);
        }
        self.target.metrics.busy.inc();
        self.address.count_in();
        self.permit = Some(permit);
        self
    }

    /// Closes the connection, and returns its permit for opening another.
    pub(crate) fn into_permit(mut self) -> Option<Permit> {
        self.take_permit()
    }

    fn take_permit(&mut self) -> Option<Permit> {
        let permit = self.permit.take()?;
        self.target.metrics.connections(self.state).dec();
        self.address.count_out();
        Some(permit)
    }

    /// Returns the only kind of client that may use the connection, or `None` if the directory sees no difference.
    #[inline]
    pub fn origin(&self) -> Option<ClientOrigin> {
        self.origin
    }

    #[inline]
    pub fn serves(&self, origin: ClientOrigin) -> bool {
        self.origin.is_none_or(|own| own == origin)
    }

    fn note_answer(&mut self) {
        self.last_answer = self.clock.now();
        if self.permit.is_some() {
            self.address.note_received(self.last_answer);
        }
    }

    /// Returns whether another session may use the connection.
    pub fn is_reusable(&self) -> bool {
        self.server_state == ServerState::None && self.is_clean() && !self.has_bad_address()
    }

    /// Returns whether the connection is clean: its identity is known, no answer is outstanding, and it cannot lead
    /// back to this proxy. A dedicated connection never is, because it must serve no other client.
    pub fn is_clean(&self) -> bool {
        !self.is_dedicated
            && self.bound_as != BoundAs::Unknown
            && self.unread.is_empty()
            && self.loops_found == self.target.state.loop_guard.loops_found()
    }

    /// Returns whether a new connection to the same server would go to a healthier one of its addresses.
    pub(crate) fn has_better_address(&self) -> bool {
        let tier = self.address.plan().tier;
        tier != Tier::Healthy && self.target.plan().tier < tier
    }

    /// Returns whether the pool must not hand out the connection, because its server has a better address or TLS to its
    /// address now fails.
    fn has_bad_address(&self) -> bool {
        let plan = self.address.plan();
        !plan.is_healthy() && (plan.is_untrusted || self.has_better_address())
    }

    /// Returns whether the directory runs the next operation as anonymous.
    pub fn is_anonymous(&self) -> bool {
        self.bound_as == BoundAs::Anonymous
    }

    /// Returns whether the directory runs the next operation as this service account.
    pub(crate) fn is_service_account(&self, service_account: ServiceAccountId) -> bool {
        self.bound_as == BoundAs::ServiceAccount(service_account)
    }

    /// Prevents the connection from being reused by another session.
    pub fn taint(&mut self) {
        self.bound_as = BoundAs::Unknown;
    }

    /// Changes the pool state (idle, busy, or shared) under which the metrics count this connection.
    pub(crate) fn count_as(&mut self, state: PoolState) {
        self.target.metrics.connections(self.state).dec();
        self.target.metrics.connections(state).inc();
        self.state = state;
    }

    /// Marks the connection as idle.
    pub(crate) fn mark_idle(&mut self) {
        self.count_as(PoolState::Idle);
    }

    /// Marks the connection as checked out.
    pub(crate) fn mark_checked_out(&mut self) {
        self.count_as(PoolState::Busy);
        self.is_surplus = false;
    }

    /// Returns the time since the directory last sent something.
    pub fn idle_for(&self, now: ProcessTick) -> Duration {
        now.since(self.last_answer)
    }

    /// Returns whether the connection has been idle for so long that a firewall may have dropped it.
    pub(crate) fn needs_idle_probe(&self, now: ProcessTick) -> bool {
        let rest = self.idle_for(now);
        rest >= PROBE_AFTER_IDLE && !self.address.safe_idle_time.lock().covers(rest, now)
    }

    /// Returns whether the connection already has the identity for reading account state, so that no bind is needed
    /// first. `service_account` is `None` if accounts are read anonymously.
    pub(crate) fn can_read(&self, service_account: Option<ServiceAccountId>) -> bool {
        self.bound_as == service_account.map_or(BoundAs::Anonymous, BoundAs::ServiceAccount)
    }

    /// Returns whether another connection to the same address has broken since this one last answered.
    pub(crate) fn has_break_since_last_answer(&self) -> bool {
        self.address.has_break_since(self.last_answer)
    }

    /// Reads into `buffer`. `Ready(Ok(0))` is the end of the stream.
    pub(crate) fn poll_receive(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let received = self.transport.poll_receive(cx, buffer);
        if matches!(received, Poll::Ready(Ok(1..))) {
            self.note_answer();
        }
        received
    }

    /// Reads the rootDSE without any attribute, and returns the result code if it can be parsed.
    pub(crate) async fn read_root(&mut self, limit: Duration) -> Result<Option<u32>, ExchangeError> {
        let code = self.search(&probe::root_search(OWN_MESSAGE_ID), limit, |_| {}).await?;
        if code != Some(code::SUCCESS) {
            self.check_after_refusal(limit).await;
        }
        Ok(code)
    }

    /// Sends a search, gives each of its entries to `on_entry`, and returns the result code if it can be parsed. The
    /// answer is read to its end, because whatever stayed on the connection would reach the client that gets it next.
    ///
    /// # Errors
    /// After an error, the connection is never reused.
    pub(crate) async fn search(
        &mut self,
        request: &[u8],
        limit: Duration,
        on_entry: impl FnMut(&[u8]),
    ) -> Result<Option<u32>, ExchangeError> {
        let (done, peek) = self.search_until_done(request, limit, on_entry).await?;
        Ok(result::code_of(&done, &peek))
    }

    /// Like [`Self::search`], but returns the whole SearchResultDone.
    pub(crate) async fn search_until_done(
        &mut self,
        request: &[u8],
        limit: Duration,
        mut on_entry: impl FnMut(&[u8]),
    ) -> Result<(Vec<u8>, Peek), ExchangeError> {
        if let Some(probe_limit) = self.probe_with_next_search.take() {
            // Boxed, because this rare step would enlarge the future of every search.
            let answered = Box::pin(self.search_with_probe(request, probe_limit, limit, on_entry)).await;
            return answered.inspect_err(|_| self.taint());
        }
        let answering = async {
            let (mut message, mut peek) = self.exchange(request, limit).await?;
            while op::is_intermediate(peek.op) {
                if peek.op == op::SEARCH_RESULT_ENTRY {
                    on_entry(&message);
                }
                (message, peek) = self.answer_to(Cow::Borrowed(&[]), peek.message_id, limit).await?;
            }
            let code = result::code_of(&message, &peek);
            // This server closes a connection after it has rejected a search. A health check's connection (no permit)
            // is exempt, so that it tests that behavior again: the close that we saw may only have been a restart.
            if code != Some(code::SUCCESS) && self.permit.is_some() && self.address.after_refusal.closes() {
                self.taint();
            }
            Ok((message, peek))
        };
        let answered = tokio::time::timeout(limit, answering).await.unwrap_or(Err(ExchangeError::Timeout(limit)));
        answered.inspect_err(|_| self.taint())
    }

    /// Appends received bytes to `unread`. `Ready(Ok(0))` is the end of the stream.
    pub(crate) fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let start = self.unread.len();
        self.unread.resize(start + start.clamp(MIN_READ_BYTES, MAX_READ_BYTES), 0);
        let result = self.transport.poll_receive(cx, &mut self.unread[start..]);
        let kept = match &result {
            Poll::Ready(Ok(received)) => *received,
            Poll::Ready(Err(_)) | Poll::Pending => 0,
        };
        self.unread.truncate(start + kept);
        result
    }

    /// Returns the next complete message from the directory.
    async fn next_message(&mut self) -> Result<(Vec<u8>, Peek), ExchangeError> {
        loop {
            if let Some(peek) = frame::peek_tolerant(&self.unread, MAX_WHOLE_ANSWER_BYTES)?
                && self.unread.len() >= peek.total
            {
                let rest = self.unread.split_off(peek.total);
                return Ok((std::mem::replace(&mut self.unread, rest), peek));
            }
            if poll_fn(|cx| self.poll_fill(cx)).await? == 0 {
                return Err(ExchangeError::Lost(io::ErrorKind::UnexpectedEof.into()));
            }
        }
    }

    /// Sends `request`, which must not be a bind, under a new message ID, and waits for its first answer.
    ///
    /// Messages with other IDs are late answers to abandoned operations and are dropped.
    ///
    /// # Errors
    /// After an error, the directory may still have carried out the request.
    pub async fn exchange(&mut self, request: &[u8], limit: Duration) -> Result<(Vec<u8>, Peek), ExchangeError> {
        let message_id = self.message_ids.next_own();
        self.answer_to(renumbered(request, message_id), message_id, limit).await
    }

    async fn answer_to(
        &mut self,
        request: Cow<'_, [u8]>,
        message_id: u32,
        limit: Duration,
    ) -> Result<(Vec<u8>, Peek), ExchangeError> {
        let (answer, strays) = self.exchange_for(request, limit, |peek| peek.message_id == message_id).await?;
        if strays {
            self.taint();
        }
        Ok(answer)
    }

    /// Sends a bind, and waits for its answer.
    ///
    /// # Errors
    /// After an error, the directory may still have counted the bind, and the connection is never reused.
    pub async fn bind(&mut self, bind: &Bind, limit: Duration) -> Result<(Vec<u8>, Peek), ExchangeError> {
        let exchange = async {
            let mut pending = self.send_bind(bind, PolicyControl::AsSent).await?;
            self.bind_answer(&mut pending, bind).await
        };
        tokio::time::timeout(limit, exchange).await.unwrap_or(Err(ExchangeError::Timeout(limit)))
    }

    /// Sends a bind. The connection is not reused unless [`Self::bind_answer`] returns its answer.
    pub async fn send_bind(&mut self, bind: &Bind, policy: PolicyControl) -> Result<PendingBind, ExchangeError> {
        self.binds = self.binds.max(BindHistory::NoneAccepted);
        let before = std::mem::replace(&mut self.bound_as, BoundAs::Unknown);
        let message_id = self.message_ids.for_bind(bind.message_id());
        let request = self.write_request(octets_of(bind, message_id, policy)).await?;
        Ok(PendingBind { before, message_id, request })
    }

    /// Returns the answer with the bind's original message ID, even if the directory saw another ID. Only this method
    /// can make a connection anonymous. If its future is dropped, it can be called again.
    pub async fn bind_answer(
        &mut self,
        pending: &mut PendingBind,
        bind: &Bind,
    ) -> Result<(Vec<u8>, Peek), ExchangeError> {
        let message_id = pending.message_id;
        // A client may reuse the ID of an abandoned search, and late results of that search do not answer the bind.
        // Samba answers a bind with an unknown critical control by an ExtendedResponse.
        let answers = move |answer: &Peek| {
            answer.message_id == message_id && matches!(answer.op, op::BIND_RESPONSE | op::EXTENDED_RESPONSE)
        };
        let (mut message, mut answer) = self.read_answer(&mut pending.request, answers).await?;
        if message_id != bind.message_id() {
            message_ids::restore(&mut message, &mut answer, bind.message_id());
        }
        let code = (answer.op == op::BIND_RESPONSE).then(|| result::code_of(&message, &answer)).flatten();
        if code == Some(code::SUCCESS) {
            self.binds = BindHistory::OneAccepted;
        }
        if !pending.request.has_strays {
            self.bound_as = pending.before.after(bind, code);
        }
        Ok((message, answer))
    }

    /// Makes the connection anonymous, and fit for any session. Returns `false` if the directory refuses anonymous binds.
    pub async fn become_anonymous(&mut self, limit: Duration) -> Result<bool, ExchangeError> {
        Ok(self.bind_anonymously(limit).await? && self.is_anonymous())
    }

    /// Returns true if the directory accepts an anonymous bind, which ends any login.
    async fn bind_anonymously(&mut self, limit: Duration) -> Result<bool, ExchangeError> {
        let (message, answer) = self.bind(&Bind::simple(OWN_MESSAGE_ID, "", b""), limit).await?;
        Ok(answer.op == op::BIND_RESPONSE && result::code_of(&message, &answer) == Some(code::SUCCESS))
    }

    /// Moves the connection out of a place that must keep one, and leaves a closed one there.
    pub(crate) fn take(&mut self) -> Self {
        let mut closed =
            Self::new(Transport::Taken, self.target.clone(), self.address.clone(), self.origin, self.clock);
        closed.taint();
        closed.slot = self.slot.take();
        std::mem::replace(self, closed)
    }

    /// Like [`Self::bind_answer`], for a login of the service account. Returns the result code with the whole answer.
    pub(crate) async fn login_answer(
        &mut self,
        pending: &mut PendingBind,
        bind: &Bind,
        service_account: ServiceAccountId,
    ) -> Result<(u32, Option<Verdict>), ExchangeError> {
        let (answer, peek) = self.bind_answer(pending, bind).await?;
        let result = result::code_of(&answer, &peek).unwrap_or(code::PROTOCOL_ERROR);
        if result == code::SUCCESS && self.bound_as == BoundAs::Somebody {
            self.bound_as = BoundAs::ServiceAccount(service_account);
        }
        Ok((result, Verdict::from_response(&answer, &peek).ok()))
    }

    /// Returns the answer, and whether unrelated messages came before it.
    async fn exchange_for(
        &mut self,
        request: Cow<'_, [u8]>,
        limit: Duration,
        answers: impl Fn(&Peek) -> bool,
    ) -> Result<((Vec<u8>, Peek), bool), ExchangeError> {
        let exchange = async {
            let mut request = self.write_request(request).await?;
            let answer = self.read_answer(&mut request, answers).await?;
            Ok((answer, request.has_strays))
        };
        let answered = tokio::time::timeout(limit, exchange).await;
        answered.unwrap_or(Err(ExchangeError::Timeout(limit)))
    }

    async fn write_request(&mut self, request: Cow<'_, [u8]>) -> io::Result<PendingRequest> {
        let sent_at = (!request.is_empty() && !self.address.distance.is_near()).then(|| self.clock.now());
        self.transport.write_all(&request).await?;
        self.transport.flush().await?;
        // Reuse the request's buffer for the response, which saves an allocation. The read zeroes the buffer first,
        // which overwrites any password in it.
        if let Cow::Owned(mut buffer) = request
            && buffer.capacity() == MIN_READ_BYTES
            && self.unread.is_empty()
        {
            buffer.clear();
            self.unread = buffer;
        }
        Ok(PendingRequest { sent_at, has_strays: false })
    }

    async fn read_answer(
        &mut self,
        request: &mut PendingRequest,
        answers: impl Fn(&Peek) -> bool,
    ) -> Result<(Vec<u8>, Peek), ExchangeError> {
        loop {
            let (message, peek) = self.next_message().await?;
            // slapd answers an abandon between two SASL steps with message ID 0, and keeps the connection open.
            if peek.message_id == 0 && extended::response_name(&message, &peek) == Some(oid::NOTICE_OF_DISCONNECTION) {
                return Err(ExchangeError::Disconnected);
            }
            if answers(&peek) {
                self.target.state.count_answer();
                self.note_answer();
                if let Some(sent_at) = request.sent_at {
                    self.address.distance.note_answer(self.last_answer.since(sent_at));
                }
                return Ok((message, peek));
            }
            self.target.metrics.unexpected.inc();
            request.has_strays = true;
        }
    }
}

/// Returns the bind as it is sent. It is copied at most once.
fn octets_of(bind: &Bind, message_id: u32, policy: PolicyControl) -> Cow<'_, [u8]> {
    let bytes = bind.octets();
    if policy == PolicyControl::Added
        && let Ok(Some(peek)) = frame::peek_tolerant(bytes, bytes.len())
        && let Ok(extended) = edit::add_password_policy_request(bytes, &Peek { message_id, ..peek })
    {
        return Cow::Owned(extended);
    }
    if message_id == bind.message_id() { Cow::Borrowed(bytes) } else { renumbered(bytes, message_id) }
}

/// Returns the request with a new message ID, in a buffer that can be reused for the response.
fn renumbered(request: &[u8], message_id: u32) -> Cow<'static, [u8]> {
    let mut buffer = Vec::with_capacity(MIN_READ_BYTES);
    message_ids::put_renumbered(&mut buffer, request, message_id);
    Cow::Owned(buffer)
}

impl Drop for UpstreamConnection {
    fn drop(&mut self) {
        self.take_permit();
    }
}
