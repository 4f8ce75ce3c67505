//! One client on one side: plays a step, and reports everything that can be seen of it.

use std::io::ErrorKind;

use super::step::{Kind, Request, Step};
use super::wire::{Accounts, Answered, Sent, identity, who, writes};
use crate::ldap::{Connection, Endpoint, Frame};
use crate::request;
use crate::wait::PATIENCE;

/// Everything that was seen of a step.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The requests, each with its answers.
    pub answers: Vec<Answer>,
    /// Messages that answer none of them.
    pub others: Vec<Frame>,
    pub state: State,
    /// The identity that the directory gives for the client; none when the connection has ended.
    pub identity: Option<String>,
    /// The step's first message ID. What comes for an earlier one is the late answer to an abandoned operation.
    first_id: u32,
}

/// A request and its answers in order.
#[derive(Clone, Debug)]
pub struct Answer {
    pub sent: Sent,
    pub frames: Vec<Frame>,
}

impl Answer {
    /// Whether nothing more will come.
    pub fn is_complete(&self) -> bool {
        self.frames.last().is_some_and(Frame::is_final)
    }
}

/// How a connection stands after a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    #[default]
    Open,
    /// Closed by the server, or by the client's wish.
    Closed,
    /// Something that had to be answered was not.
    Silent,
}

#[derive(Debug)]
pub struct Client {
    pub kind: Kind,
    pub accounts: Accounts,
    pub server: Endpoint,
    /// How it goes on after StartTLS.
    pub start_tls: Endpoint,
    connection: Option<Connection>,
    /// Whether StartTLS was done, which tells the directory behind a proxy nothing.
    upgraded: bool,
}

impl Client {
    /// A client that connects with its first step.
    pub fn new(kind: Kind, accounts: &Accounts, server: &Endpoint, start_tls: &Endpoint) -> Self {
        let (accounts, server, start_tls) = (accounts.clone(), server.clone(), start_tls.clone());
        Self { kind, accounts, server, start_tls, connection: None, upgraded: false }
    }

    /// Ends the connection; the next step makes a new one.
    pub fn start_over(&mut self) {
        self.connection = None;
    }

    pub fn play(&mut self, step: &Step) -> Outcome {
        let mut connection = self.connection.take().unwrap_or_else(|| {
            self.upgraded = false;
            let connection = self.server.connect();
            connection.set_patience(PATIENCE);
            connection
        });
        let mut outcome = Outcome { first_id: connection.next_id(), ..Outcome::default() };
        match step {
            Step::HangUp => {
                return Outcome { state: State::Closed, ..outcome };
            }
            Step::Unbind => {
                let id = connection.next_id();
                connection.send(&request::message(id, &request::unbind()));
                outcome.state = outcome.receive(&mut connection, |_| false);
                return outcome;
            }
            Step::StartTls => {
                let start_tls = request::extended(request::START_TLS, None);
                let sent = Sent::new(connection.next_id(), &start_tls);
                outcome.ask(&mut connection, vec![sent]);
                if outcome.state == State::Open && outcome.answers[0].frames[0].code() == 0 {
                    connection = connection.upgrade(&self.start_tls).expect("the handshake after StartTLS");
                    connection.set_patience(PATIENCE);
                    self.upgraded = true;
                }
            }
            Step::Idle | Step::Ask(_) | Step::Pipeline(_) | Step::SameId(_) | Step::Abandon(_) => {
                for write in writes(step, self.kind, &self.accounts, || connection.next_id()) {
                    // What a directory allows only over TLS depends on the proxy's connection then.
                    let depends_on_tls = |sent: &Sent| sent.request.is_some_and(Request::changes_password);
                    if outcome.state == State::Open && !(self.upgraded && write.iter().any(depends_on_tls)) {
                        outcome.ask(&mut connection, write);
                    }
                }
            }
        }
        if outcome.state == State::Open {
            let question = who(connection.next_id(), self.kind);
            outcome.ask(&mut connection, vec![question]);
            let answer = outcome.answers.pop().expect("the question was asked last");
            if outcome.state == State::Open {
                outcome.identity = Some(identity(&answer.frames, &self.accounts));
                self.connection = Some(connection);
            }
        }
        outcome
    }
}

impl Outcome {
    /// The same with every `from` replaced by `to`.
    pub fn replacing(self, from: &str, to: &str) -> Self {
        let replaced = |frames: Vec<Frame>| frames.into_iter().map(|frame| frame.replacing(from, to)).collect();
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
    fn ask(&mut self, connection: &mut Connection, requests: Vec<Sent>) {
        let octets: Vec<u8> = requests.iter().flat_map(|sent| sent.octets.iter().copied()).collect();
        self.answers.extend(requests.into_iter().map(|sent| Answer { sent, frames: Vec::new() }));
        // A server that has closed is found out by reading.
        let _closed = connection.try_send(&octets);
        self.state = self.receive(connection, |outcome| {
            let open = |answer: &Answer| answer.sent.answered == Answered::Always && !answer.is_complete();
            !outcome.answers.iter().any(open)
        });
    }

    fn receive(&mut self, connection: &mut Connection, done: impl Fn(&Self) -> bool) -> State {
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
