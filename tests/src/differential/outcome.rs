//! Everything that a client sees during one step of a test script.

use std::io::ErrorKind;

use super::wire::{Answered, Sent};
use crate::ldap::{Connection, Frame};

/// Only messages up to this size are searched for account names. Longer ones contain photos.
const NAMED_BYTES: usize = 1 << 16;

/// Everything that a client saw during one step of a test script.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The requests, each with its answers.
    pub answers: Vec<Answer>,
    /// Messages that answer none of the step's requests.
    pub others: Vec<Frame>,
    pub state: State,
    /// The identity that the directory gives for the client; none when the connection has ended.
    pub identity: Option<String>,
    /// The step's first message ID. A message with an earlier one is a late answer to an abandoned operation.
    first_id: u32,
}

/// A request and its answers in order.
#[derive(Clone, Debug)]
pub struct Answer {
    pub sent: Sent,
    pub frames: Vec<Frame>,
}

impl Answer {
    /// Whether all answers to the request have arrived.
    pub fn is_complete(&self) -> bool {
        self.frames.last().is_some_and(Frame::is_final)
    }
}

/// The state of a connection after a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    #[default]
    Open,
    /// Closed by the server, or at the client's request.
    Closed,
    /// A request that needed an answer got none.
    Silent,
}

impl Outcome {
    /// Begins a step on `connection`.
    pub fn on(connection: &mut Connection) -> Self {
        Self { first_id: connection.next_id(), ..Self::default() }
    }

    pub fn closed() -> Self {
        Self { state: State::Closed, ..Self::default() }
    }

    /// Returns this outcome with every `from` replaced by `to`.
    pub fn replacing(self, from: &str, to: &str) -> Self {
        let one = |frame: Frame| if frame.octets.len() > NAMED_BYTES { frame } else { frame.replacing(from, to) };
        let replaced = |frames: Vec<Frame>| frames.into_iter().map(one).collect();
        let answers = self.answers.into_iter().map(|answer| Answer { frames: replaced(answer.frames), ..answer });
        Self {
            answers: answers.collect(),
            others: replaced(self.others),
            state: self.state,
            identity: self.identity.map(|identity| identity.replace(from, to)),
            first_id: self.first_id,
        }
    }

    /// Sends requests in one write and waits until each has its answer.
    pub fn ask(&mut self, connection: &mut Connection, requests: Vec<Sent>) {
        self.send(connection, requests);
        self.state = self.receive(connection, Self::is_answered);
    }

    pub fn send(&mut self, connection: &mut Connection, requests: Vec<Sent>) {
        let octets = requests.iter().map(|sent| &sent.octets[..]).collect::<Vec<_>>().concat();
        self.answers.extend(requests.into_iter().map(|sent| Answer { sent, frames: Vec::new() }));
        // If the server has closed the connection, the next read shows it.
        let _closed = connection.try_send(&octets);
    }

    pub fn is_answered(&self) -> bool {
        self.answers.iter().all(|answer| answer.sent.answered != Answered::Always || answer.is_complete())
    }

    /// Reads messages until `done` returns true. It is called before each message.
    pub fn receive(&mut self, connection: &mut Connection, done: impl Fn(&Self) -> bool) -> State {
        while !done(self) {
            match connection.try_frame() {
                Ok(Some(frame)) => self.take(frame),
                Ok(None) => return State::Closed,
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                    return State::Silent;
                }
                Err(_) => return State::Closed,
            }
        }
        State::Open
    }

    fn take(&mut self, frame: Frame) {
        let id = frame.message_id();
        let open = |answer: &&mut Answer| answer.sent.id == id && !answer.is_complete();
        let fits = |answer: &&mut Answer| open(answer) && answer.sent.is_answered_by(frame.op());
        if let Some(answer) = self.answers.iter_mut().find(fits) {
            answer.frames.push(frame);
        } else if let Some(answer) = self.answers.iter_mut().rev().find(open) {
            answer.frames.push(frame);
        } else if id == 0 || id >= self.first_id {
            self.others.push(frame);
        }
    }
}
