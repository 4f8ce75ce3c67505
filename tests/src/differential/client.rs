//! A client that runs the steps of a differential test, either directly against the directory or through the proxy.

use std::thread::sleep;
use std::time::Duration;

use super::outcome::{Answer, Outcome, State};
use super::searches::Searches;
use super::step::{Kind, Login, Request, Step};
use super::wire::{Accounts, Answered, Sent, identity, who, writes};
use super::work::{Reader, Then, Work};
use crate::ldap::{Connection, Endpoint};
use crate::request;
use crate::wait::{PATIENCE, Stopwatch};

/// How long clients and the proxy wait for an answer. It may be queued behind large ones, on an overloaded machine.
pub const ANSWER_PATIENCE: Duration = PATIENCE.saturating_mul(3);

/// What the clients of one side (direct or through the proxy) have in common.
#[derive(Clone, Debug)]
pub struct Side {
    pub kind: Kind,
    pub accounts: Accounts,
    pub server: Endpoint,
    /// The endpoint settings that a client uses after StartTLS.
    pub start_tls: Endpoint,
    /// Whether the clients of the proxy share connections, so that each bind ends their searches.
    pub shares: bool,
}

#[derive(Debug)]
pub struct Client {
    side: Side,
    /// The first request on each of its connections.
    login: Option<Login>,
    connection: Option<Connection>,
    past: Past,
    searches: Searches,
}

/// What has happened on a connection.
#[derive(Debug, Default)]
struct Past {
    /// The client has used StartTLS. Behind a proxy, the directory does not see that.
    upgraded: bool,
    /// The client has sent a bind other than a simple LDAPv3 bind. Through the proxy, the next bind may then get
    /// another connection to the directory.
    odd_bind: bool,
    /// The client has sent an unknown extended operation, or a request that may have been abandoned. Through the proxy,
    /// the next bind then gets another connection to the directory.
    out_of_step: bool,
    logged_in: bool,
    /// The directory has said that it waits for the next step of a SASL login.
    mid_sasl: bool,
}

impl Client {
    /// Returns a client that connects at its first step. `name` is the prefix of the unique strings that identify its
    /// searches in their filters.
    pub fn new(side: &Side, login: Option<Login>, name: String) -> Self {
        let searches = Searches::new(side.kind, name);
        Self { side: side.clone(), login, connection: None, past: Past::default(), searches }
    }

    /// Ends the connection; the next step makes a new one.
    pub fn start_over(&mut self) {
        self.connection = None;
    }

    /// Ends the connection, and returns the identifying strings of all searches for which the directory may still hold
    /// state.
    pub fn leave(self) -> Vec<String> {
        self.searches.into_left()
    }

    /// Replaces the connection, if there is one, and goes on with its message IDs.
    pub fn reconnect(&mut self) {
        let Some(mut old) = self.connection.take() else { return };
        let (last_id, mut new) = (old.next_id() - 1, self.connect());
        while new.next_id() < last_id {}
        self.connection = Some(new);
    }

    fn connect(&mut self) -> Connection {
        self.past = Past::default();
        self.searches.begin_connection();
        let connection = self.side.server.connect();
        connection.set_patience(ANSWER_PATIENCE);
        connection
    }

    pub fn play(&mut self, step: &Step) -> Outcome {
        let kept = self.connection.take();
        if *step == Step::Outage {
            return kept.map_or_else(Outcome::closed, |connection| self.sit_out(connection));
        }
        let login = self.login.filter(|_| kept.is_none());
        let mut connection = kept.unwrap_or_else(|| self.connect());
        let mut outcome = Outcome::on(&mut connection);
        if let Some(login) = login {
            self.request(&Step::Ask(vec![Request::Bind(login)]), &mut connection, &mut outcome);
            self.past.logged_in = true;
        }
        let mut then = Then::Stays;
        match step {
            Step::HangUp | Step::Outage => then = Then::HangsUp,
            Step::Unbind => then = Then::Unbinds,
            // StartTLS during a SASL exchange is not legal LDAP, and a server need not detect it (RFC 4513 section
            // 3.1.1).
            Step::StartTls if self.past.mid_sasl => {}
            Step::StartTls => connection = self.start_tls(connection, &mut outcome),
            Step::Work(works, after) => {
                works.iter().for_each(|&work| self.work(work, &mut connection, &mut outcome));
                then = *after;
            }
            Step::Idle | Step::Ask(_) | Step::Pipeline(_) | Step::SameId(_) | Step::Abandon(_) => {
                self.request(step, &mut connection, &mut outcome);
            }
        }
        if outcome.state == State::Open {
            self.end_step(then, connection, &mut outcome);
        }
        outcome
    }

    fn end_step(&mut self, then: Then, mut connection: Connection, outcome: &mut Outcome) {
        match then {
            Then::HangsUp => outcome.state = State::Closed,
            Then::Unbinds => {
                let id = connection.next_id();
                let _closed = connection.try_send(&request::message(id, &request::unbind()));
                outcome.state = outcome.receive(&mut connection, |_| false);
            }
            Then::Stays => {
                let question = who(connection.next_id(), self.side.kind);
                outcome.ask(&mut connection, vec![question]);
                let answer = outcome.answers.pop().expect("the question was asked last");
                if outcome.state == State::Open {
                    let identity = identity(&answer.frames, &self.side.accounts);
                    self.past.logged_in = identity.contains("user") && !identity.starts_with("error");
                    self.past.mid_sasl = identity.ends_with("SASL bind in progress");
                    outcome.identity = Some(identity);
                    self.connection = Some(connection);
                }
            }
        }
    }

    fn request(&mut self, step: &Step, connection: &mut Connection, outcome: &mut Outcome) {
        for write in writes(step, self.side.kind, &self.side.accounts, || connection.next_id()) {
            // Skip password changes after StartTLS. A directory may allow them only over TLS, and it sees the proxy's
            // connection and not the client's, so the two sides would differ.
            let depends_on_tls = |sent: &Sent| sent.request.is_some_and(Request::changes_password);
            if outcome.state == State::Open && !(self.past.upgraded && write.iter().any(depends_on_tls)) {
                outcome.ask(connection, write);
            }
        }
        let unsettles = |sent: &Sent| sent.answered == Answered::Perhaps || sent.request == Some(Request::Unknown);
        self.past.out_of_step |= outcome.answers.iter().any(|answer| unsettles(&answer.sent));
        for Answer { sent, frames } in &outcome.answers {
            let Some(bind) = sent.request.filter(|request| request.is_bind()) else { continue };
            let is_login = matches!(bind, Request::Bind(_) | Request::BindWithPolicy(_));
            self.past.odd_bind |= !is_login && bind != Request::Anonymous;
            // A bind that may stay unanswered counts as failed on both sides, so that both go on in the same way.
            let succeeded = sent.answered == Answered::Always && frames.last().is_some_and(|last| last.code() == 0);
            // The proxy may have changed the upstream connection at this bind, so earlier paged search cookies are no
            // longer valid. See "A failed bind ends the previous authentication" in `docs/differences.md`.
            if !is_login || !succeeded || self.past.odd_bind || self.past.out_of_step || self.side.shares {
                self.searches.forget_cookies();
            }
        }
    }

    fn start_tls(&mut self, mut connection: Connection, outcome: &mut Outcome) -> Connection {
        self.searches.forget_cookies();
        let sent = Sent::new(connection.next_id(), &request::extended(request::START_TLS, None));
        outcome.ask(&mut connection, vec![sent]);
        if outcome.state == State::Open && outcome.answers.last().is_some_and(|answer| answer.frames[0].code() == 0) {
            connection = connection.upgrade(&self.side.start_tls).expect("the handshake after StartTLS");
            connection.set_patience(ANSWER_PATIENCE);
            self.past.upgraded = true;
        }
        connection
    }

    fn work(&mut self, work: Work, connection: &mut Connection, outcome: &mut Outcome) {
        while outcome.state == State::Open
            && let Some((operation, controls)) = self.searches.request(work, self.past.logged_in)
        {
            let sent = Sent::with(connection.next_id(), &operation, &controls);
            match work {
                Work::Photos(reader) => read_photos(reader, sent, connection, outcome),
                _ => ask_when_ready(&sent, connection, outcome),
            }
            if let Some(done) = outcome.answers.last().and_then(|answer| answer.frames.last())
                && done.is_final()
            {
                self.searches.learn(work, done);
            }
            if !matches!(work, Work::RemainingPages(_)) {
                return;
            }
        }
    }

    /// Waits through an outage. A client that has lost state must be notified without having to send a request. An
    /// anonymous one keeps its connection, because through the proxy it can go on using it.
    fn sit_out(&mut self, mut connection: Connection) -> Outcome {
        let mut outcome = Outcome::on(&mut connection);
        outcome.state = State::Closed;
        if self.past.logged_in || self.searches.is_paging() {
            connection.set_patience(PATIENCE);
            outcome.state = outcome.receive(&mut connection, |_| false);
        } else if !(self.past.upgraded || self.past.odd_bind || self.searches.has_paged()) {
            self.searches.begin_connection();
            self.connection = Some(connection);
        }
        outcome
    }
}

/// Repeats a request until the directory has finished the previous one: slapd frees a sorted search only after it has
/// answered.
fn ask_when_ready(sent: &Sent, connection: &mut Connection, outcome: &mut Outcome) {
    let watch = Stopwatch::start();
    loop {
        outcome.ask(connection, vec![sent.clone()]);
        let last = outcome.answers.last().and_then(|answer| answer.frames.first()).filter(|frame| frame.is_final());
        let too_early = last.is_some_and(|done| done.diagnostic() == "Other sort requests already in progress");
        if !too_early || watch.has_reached(PATIENCE) {
            return;
        }
        outcome.answers.pop();
        sleep(Duration::from_millis(10));
    }
}

fn read_photos(reader: Reader, sent: Sent, connection: &mut Connection, outcome: &mut Outcome) {
    let (first_pause, pause) = match reader {
        Reader::Fast | Reader::Leaving => (0, 0),
        Reader::Slow => (200, 10),
        Reader::Stalling => (2500, 0),
    };
    outcome.send(connection, vec![sent]);
    sleep(Duration::from_millis(first_pause));
    let leaves = reader == Reader::Leaving;
    outcome.state = outcome.receive(connection, |outcome| {
        sleep(Duration::from_millis(pause));
        outcome.is_answered() || (leaves && outcome.answers.last().is_some_and(|answer| !answer.frames.is_empty()))
    });
    if leaves && outcome.state == State::Open {
        outcome.state = State::Closed;
    }
}
