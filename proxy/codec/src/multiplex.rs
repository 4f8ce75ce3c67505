//! Several clients on one connection to a directory: each request gets a message ID of its own, and each answer goes to
//! its client with the client's message ID.

use std::collections::VecDeque;

use thiserror::Error;

use crate::frame::{self, FrameError, Peek};
use crate::{build, edit, element, extended, oid, op};

/// Answers up to this size are passed on only when they are complete. If the connection is lost, a client with half a
/// message could not be sent an error.
pub const WHOLE_ANSWER_BYTES: usize = 32 * 1024;
/// A message ID that is never given to a request. If a client cancels an operation that it does not have, the cancel
/// gets this target. The ID that the client wrote could belong to a request of another client on this connection.
const UNUSED_ID: u32 = i32::MAX as u32;
/// After this value, message IDs wrap around to 1.
const LAST_ID: u32 = 1 << 30;
/// slapd queues abandons like other requests, and closes a connection with more than 100 waiting ones.
const MAX_ABANDONS_AT_ONCE: usize = 8;

/// The connection cannot be used any more.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum AnswerError {
    #[error("not an LDAP answer: {0}")]
    Garbage(#[from] FrameError),
    #[error("the directory sent a notice of disconnection")]
    Disconnected,
}

/// The requests of several clients on one connection.
#[derive(Debug)]
pub struct Multiplexer<Client> {
    /// The unanswered requests with their message IDs on this connection, oldest first.
    requests: VecDeque<(u32, Request<Client>)>,
    last_id: u32,
    /// False if no abandon is waiting to be sent, that is, if no request is [`Request::Unwanted`].
    has_unwanted: bool,
    expects_strays: bool,
    /// The large response that has partly arrived and is being streamed to its client.
    passing: Option<Passing<Client>>,
}

#[derive(Debug, PartialEq)]
enum Request<Client> {
    /// A client's request, with the message ID that the client used.
    Of(Client, u32),
    /// The client has abandoned the request or disconnected, and no abandon has been sent to the directory yet.
    Unwanted,
    /// The abandon has been sent. An abandon has no answer, so a minimal search (a ping) follows it. The request counts
    /// as outstanding until the answer to that ping shows that the directory has taken both from its queue.
    Abandoned,
    Ping,
    /// A request of the proxy's own that ends what a client has left open at the directory, such as a paged search.
    CleanUp,
}

#[derive(Debug)]
struct Passing<Client> {
    /// The message ID on this connection.
    id: u32,
    /// `None` if no client waits for the answer.
    client: Option<Client>,
    /// True if the client gets no further answer to this request.
    is_last: bool,
    /// Number of bytes that have not arrived yet.
    left: usize,
}

/// The recipient of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Receiver<Client> {
    One(Client),
    /// Every client of the connection gets an unsolicited notification.
    All,
}

/// An answer, or a part of a long one.
#[derive(Debug)]
pub struct Piece<'a> {
    /// For the first part: the client's message ID, and the length of all that follows it in the message.
    header: Option<(u32, usize)>,
    octets: &'a [u8],
    /// True if it ends the last answer to a request.
    pub is_last: bool,
}

impl Piece<'_> {
    #[inline]
    pub fn append_to(&self, out: &mut Vec<u8>) {
        if let Some((message_id, rest)) = self.header {
            edit::put_message_header(out, message_id, rest);
        }
        out.extend_from_slice(self.octets);
    }
}

impl<Client> Default for Multiplexer<Client> {
    fn default() -> Self {
        Self { requests: VecDeque::new(), last_id: 0, has_unwanted: false, expects_strays: false, passing: None }
    }
}

impl<Client> Request<Client> {
    fn client(&self) -> Option<&Client> {
        match self {
            Self::Of(client, _) => Some(client),
            Self::Unwanted | Self::Abandoned | Self::Ping | Self::CleanUp => None,
        }
    }
}

impl<Client: Clone + PartialEq> Multiplexer<Client> {
    /// Creates a multiplexer whose message IDs follow `last_id`, for a connection that has carried requests before.
    pub fn after(last_id: u32) -> Self {
        Self { last_id, ..Self::default() }
    }

    /// Returns the message ID of the last request on the connection.
    pub fn last_id(&self) -> u32 {
        self.last_id
    }

    /// Returns the number of requests that the directory may be working on.
    pub fn outstanding(&self) -> usize {
        self.requests.len()
    }

    /// Returns the clients that wait for answers, some of them more than once.
    pub fn clients(&self) -> impl Iterator<Item = &Client> {
        let passing = self.passing.iter().filter_map(|passing| passing.client.as_ref());
        self.requests.iter().filter_map(|(_, request)| request.client()).chain(passing)
    }

    pub fn has_clients(&self) -> bool {
        self.clients().next().is_some()
    }

    pub fn is_abandoning(&self) -> bool {
        self.requests
            .iter()
            .any(|(_, request)| matches!(request, Request::Unwanted | Request::Abandoned | Request::CleanUp))
    }

    /// Returns whether a request was abandoned and never answered. The directory may still answer it.
    pub fn expects_strays(&self) -> bool {
        self.expects_strays
    }

    /// Returns whether the directory has answered every request.
    pub fn is_clean(&self) -> bool {
        self.requests.is_empty() && self.passing.is_none() && !self.expects_strays
    }

    /// Appends a client's request, which must not be an abandon, to `out`.
    pub fn request(&mut self, client: Client, request: &[u8], peek: &Peek, out: &mut Vec<u8>) {
        let id = self.next_id();
        if let Some(target) = canceled_by(request, peek) {
            let target = self.oldest(&client, target).map_or(UNUSED_ID, |(id, _)| *id);
            out.extend_from_slice(&build::cancel(id, target));
        } else {
            let rest = &request[peek.op_offset..peek.total];
            edit::put_message_header(out, id, rest.len());
            out.extend_from_slice(rest);
        }
        self.requests.push_back((id, Request::Of(client, peek.message_id)));
    }

    /// Appends a minimal search of the rootDSE, whose answer no client gets.
    pub fn ping(&mut self, out: &mut Vec<u8>) {
        let id = self.next_id();
        self.requests.push_back((id, Request::Ping));
        out.extend_from_slice(&build::base_search(id, "", &["1.1"], 0));
    }

    /// Appends a request whose answer no client wants. Until it is answered, `is_abandoning` returns true, as it does
    /// for an abandoned request.
    pub fn clean_up(&mut self, request: &[u8], out: &mut Vec<u8>) {
        let Ok(Some(peek)) = frame::peek_tolerant(request, usize::MAX) else { return };
        let Some(rest) = request.get(peek.op_offset..peek.total) else { return };
        let id = self.next_id();
        edit::put_message_header(out, id, rest.len());
        out.extend_from_slice(rest);
        self.requests.push_back((id, Request::CleanUp));
    }

    /// Processes a client's abandon. Returns true if this ends a request for which no final [`Piece`] will be
    /// delivered.
    pub fn abandon(&mut self, client: &Client, abandon: &[u8], peek: &Peek) -> bool {
        let target = element::take(&mut &abandon[peek.op_offset..]).ok().and_then(|abandon| message_id(abandon.body));
        let Some((id, request)) = target.and_then(|target| self.oldest(client, target)) else { return false };
        let id = *id;
        *request = Request::Unwanted;
        self.has_unwanted = true;
        // A client that has received part of a message must still receive the rest of it.
        let Some(passing) = self.passing.as_mut().filter(|passing| passing.id == id) else { return true };
        passing.is_last = true;
        false
    }

    /// Gives up the requests of a client that leaves the connection.
    pub fn leave(&mut self, client: &Client) {
        for (_, request) in self.requests.iter_mut().filter(|(_, request)| request.client() == Some(client)) {
            *request = Request::Unwanted;
            self.has_unwanted = true;
        }
        if let Some(passing) = &mut self.passing {
            passing.client.take_if(|other| other == client);
        }
    }

    /// Appends the abandons that are due to `out`. Call it before every write.
    ///
    /// Abandons are sent in small batches, each followed by a minimal search (a ping), and the next batch waits for the
    /// ping's answer. If a client left with many open searches and all were abandoned at once, slapd's queue could
    /// overflow, and it would close the connection of all other clients too.
    pub fn send_abandons(&mut self, out: &mut Vec<u8>) {
        if !self.has_unwanted || self.requests.iter().any(|(_, request)| *request == Request::Ping) {
            return;
        }
        let mut due = Vec::new();
        let unwanted = self.requests.iter_mut().filter(|(_, request)| *request == Request::Unwanted);
        for (id, request) in unwanted.take(MAX_ABANDONS_AT_ONCE) {
            *request = Request::Abandoned;
            due.push(*id);
        }
        self.has_unwanted = !due.is_empty();
        if self.has_unwanted {
            due.into_iter().for_each(|id| out.extend_from_slice(&build::abandon(self.next_id(), id)));
            self.ping(out);
        }
    }

    /// Passes the responses in `octets` to `deliver`, and returns the number of bytes processed. When more data
    /// arrives, call it again with the unprocessed bytes first.
    pub fn answers(
        &mut self,
        octets: &[u8],
        mut deliver: impl FnMut(Receiver<&Client>, &Piece<'_>),
    ) -> Result<usize, AnswerError> {
        let mut rest = octets;
        if let Some(Passing { id: _, client, is_last, left }) = &mut self.passing {
            let octets;
            (octets, rest) = rest.split_at(rest.len().min(*left));
            *left -= octets.len();
            if let Some(client) = client {
                deliver(Receiver::One(client), &Piece { header: None, octets, is_last: *is_last && *left == 0 });
            }
            self.passing.take_if(|passing| passing.left == 0);
        }
        while let Some(peek) = frame::peek_tolerant(rest, usize::MAX)? {
            if rest.len() < peek.total && peek.total <= WHOLE_ANSWER_BYTES {
                break;
            }
            let message;
            (message, rest) = rest.split_at(rest.len().min(peek.total));
            self.answer(message, &peek, &mut deliver)?;
        }
        Ok(octets.len() - rest.len())
    }

    fn answer(
        &mut self,
        message: &[u8],
        peek: &Peek,
        deliver: &mut impl FnMut(Receiver<&Client>, &Piece<'_>),
    ) -> Result<(), AnswerError> {
        let (left, is_final) = (peek.total - message.len(), !op::is_intermediate(peek.op));
        let piece = |message_id, is_last| Piece {
            header: Some((message_id, peek.total - peek.op_offset)),
            octets: &message[peek.op_offset..],
            is_last,
        };
        if peek.message_id == 0 {
            if left > 0 || extended::response_name(message, peek) == Some(oid::NOTICE_OF_DISCONNECTION) {
                return Err(AnswerError::Disconnected);
            }
            deliver(Receiver::All, &piece(0, false));
            return Ok(());
        }
        let place = self.requests.iter().position(|(id, _)| *id == peek.message_id);
        let request = place.map(|place| &self.requests[place].1);
        if let Some(Request::Of(client, message_id)) = request {
            deliver(Receiver::One(client), &piece(*message_id, is_final && left == 0));
        }
        if left > 0 {
            let client = request.and_then(Request::client).cloned();
            self.passing = Some(Passing { id: peek.message_id, client, is_last: is_final, left });
        }
        if is_final && let Some((_, Request::Ping)) = place.and_then(|place| self.requests.remove(place)) {
            let before = self.requests.len();
            self.requests.retain(|(_, request)| *request != Request::Abandoned);
            self.expects_strays |= self.requests.len() < before;
        }
        Ok(())
    }

    fn next_id(&mut self) -> u32 {
        self.last_id = self.last_id % LAST_ID + 1;
        // The requests are in the order of their IDs, so only the oldest can still be using the new ID after a
        // wraparound.
        if self.requests.front().is_some_and(|(id, _)| *id == self.last_id) {
            self.requests.rotate_left(1);
            return self.next_id();
        }
        self.last_id
    }

    /// Returns the client's oldest unanswered request with this message ID. There may be several, if the client reuses
    /// an ID before it has the answer.
    fn oldest(&mut self, client: &Client, message_id: u32) -> Option<&mut (u32, Request<Client>)> {
        let is_it =
            |request: &Request<Client>| matches!(request, Request::Of(of, id) if of == client && *id == message_id);
        self.requests.iter_mut().find(|(_, request)| is_it(request))
    }
}

/// Returns which operation a request cancels (RFC 3909), or `None` if it is no cancel. An operation that cannot be read is
/// 0, which is the message ID of no request.
#[inline]
fn canceled_by(request: &[u8], peek: &Peek) -> Option<u32> {
    if peek.op != op::EXTENDED_REQUEST {
        return None;
    }
    let extended = extended::parse_request(request, peek).ok().filter(|extended| extended.oid == oid::CANCEL)?;
    let mut value = extended.value.unwrap_or_default();
    let target = element::expect(&mut value, element::SEQUENCE).and_then(|mut value| element::take(&mut value.body));
    Some(target.ok().and_then(|target| message_id(target.body)).unwrap_or_default())
}

fn message_id(integer: &[u8]) -> Option<u32> {
    element::integer(integer).ok().map(i32::cast_unsigned)
}

#[cfg(test)]
mod tests;
