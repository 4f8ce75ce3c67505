//! A small scriptable proxy in front of a real directory. It forwards one request at a time, and a [`Script`] sees
//! each.

use std::io::{self, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use bindproxy::codec::bind_request::{self, Authentication};
use bindproxy::codec::{edit, element, frame, op};

use crate::ldap::{Connection, Endpoint, Frame};
use crate::{ber, ports, request, socket};

const MESSAGE_LIMIT: usize = 1 << 20;

pub trait Script: Send + Sync + 'static {
    /// Returns the bytes of all answers to the request.
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>>;
}

/// Listens in clear text until it is dropped.
#[derive(Debug)]
pub struct Front {
    address: SocketAddr,
    ended: Arc<AtomicBool>,
}

impl Front {
    pub fn before(server: Endpoint, script: Arc<dyn Script>) -> Self {
        let front = Self { address: ports::free_address(), ended: Arc::default() };
        let listener = TcpListener::bind(front.address).expect("listen on a free port");
        let ended = Arc::clone(&front.ended);
        thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| !ended.load(Ordering::Relaxed)) {
                let (server, script) = (server.clone(), Arc::clone(&script));
                thread::spawn(move || serve(client, &server, &*script));
            }
        });
        front
    }

    pub fn endpoint(&self) -> Endpoint {
        Endpoint::tcp(self.address)
    }
}

impl Drop for Front {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        let _wakes_the_listener = TcpStream::connect(self.address);
    }
}

fn serve(mut client: TcpStream, server: &Endpoint, script: &dyn Script) -> io::Result<()> {
    client.set_nodelay(true)?;
    let mut server = Server { connection: server.try_connect()?, bound_as: String::new() };
    let (mut unread, mut chunk) = (Vec::new(), [0; 4096]);
    while let length @ 1.. = socket::read(&mut client, &mut chunk)? {
        unread.extend_from_slice(&chunk[..length]);
        while let Some(peek) = frame::peek_tolerant(&unread, MESSAGE_LIMIT).map_err(io::Error::other)?
            && peek.total <= unread.len()
        {
            let request = Request { octets: unread.drain(..peek.total).collect(), peek };
            match peek.op {
                op::UNBIND_REQUEST => return Ok(()),
                op::ABANDON_REQUEST => {}
                _ => client.write_all(&script.answer(&request, &mut server)?)?,
            }
        }
    }
    Ok(())
}

#[derive(Clone)]
pub struct Request {
    octets: Vec<u8>,
    peek: frame::Peek,
}

impl Request {
    pub fn message_id(&self) -> u32 {
        self.peek.message_id
    }

    pub fn op(&self) -> u8 {
        self.peek.op
    }

    /// Returns the bodies of the operation's components.
    pub fn parts(&self) -> Vec<&[u8]> {
        parts(parts(&self.octets[self.peek.op_offset..])[0])
    }

    /// Returns name and password of a simple bind that is not anonymous.
    pub fn login(&self) -> Option<(String, String)> {
        let bind = bind_request::parse(&self.octets, &self.peek).ok()?;
        let Authentication::Simple(password) = bind.authentication else { return None };
        (!password.is_empty()).then(|| (text(bind.name), text(password)))
    }

    pub fn has_control(&self, oid: &str) -> bool {
        edit::has_control(&self.octets, &self.peek, oid.as_bytes())
    }

    /// Returns true for a search that names the attribute, or wants all.
    pub fn asks_for(&self, attribute: &str) -> bool {
        let names = || parts(self.parts()[7]);
        let is_meant = |name: &&[u8]| *name == b"*" || name.eq_ignore_ascii_case(attribute.as_bytes());
        self.op() == op::SEARCH_REQUEST && (names().is_empty() || names().iter().any(is_meant))
    }

    /// Returns the DN of a modify request that writes the attribute.
    pub fn modifies(&self, attribute: &str) -> Option<String> {
        let [dn, changes] = (self.op() == op::MODIFY_REQUEST).then(|| self.parts())?[..] else { return None };
        let is_meant = |change: &&[u8]| parts(parts(change)[1])[0].eq_ignore_ascii_case(attribute.as_bytes());
        parts(changes).iter().any(is_meant).then(|| text(dn))
    }

    /// Returns this bind with another name, and with the same controls.
    pub fn bind_as(&self, name: &str, password: &str) -> Self {
        let mut controls = &self.octets[self.peek.op_offset..];
        element::take(&mut controls).expect("the operation");
        let octets = request::message(self.message_id(), &[&request::bind(name, password), controls].concat());
        Self { peek: frame::peek_tolerant(&octets, MESSAGE_LIMIT).expect("a message").expect("a whole one"), octets }
    }
}

/// The connection to the real directory that belongs to one client.
pub struct Server {
    connection: Connection,
    /// The bind name of the last successful login on this connection.
    pub bound_as: String,
}

impl Server {
    pub fn pass(&mut self, request: &Request) -> io::Result<Answers> {
        self.connection.try_send(&request.octets)?;
        let mut frames: Vec<Frame> = Vec::new();
        while !frames.last().is_some_and(Frame::is_final) {
            frames.push(self.connection.try_frame()?.ok_or(io::ErrorKind::UnexpectedEof)?);
        }
        let answers = Answers(frames);
        if request.op() == op::BIND_REQUEST {
            self.bound_as = request.login().filter(|_| answers.result().code() == 0).unwrap_or_default().0;
        }
        Ok(answers)
    }
}

/// All messages that answer one request.
pub struct Answers(Vec<Frame>);

impl Answers {
    pub fn result(&self) -> &Frame {
        self.0.last().expect("the final answer")
    }

    pub fn octets(&self) -> Vec<u8> {
        self.0.iter().flat_map(|frame| frame.octets.clone()).collect()
    }

    /// Returns the bytes after `edit` has changed each entry.
    pub fn edited(&self, edit: impl Fn(&mut Entry)) -> Vec<u8> {
        let one = |frame: &Frame| match Entry::of(frame) {
            Some(mut entry) => {
                edit(&mut entry);
                request::message(frame.message_id(), &entry.operation())
            }
            None => frame.octets.clone(),
        };
        self.0.iter().flat_map(one).collect()
    }
}

#[derive(Clone, Debug)]
pub struct Entry {
    pub dn: String,
    pub attributes: Vec<(String, Vec<Vec<u8>>)>,
}

impl Entry {
    pub fn of(frame: &Frame) -> Option<Self> {
        let body = element::expect(&mut frame.after_message_id(), op::SEARCH_RESULT_ENTRY).ok()?.body;
        let [dn, attributes] = parts(body)[..] else { return None };
        let attribute = |body| {
            let pair = parts(body);
            (text(pair[0]), parts(pair[1]).into_iter().map(<[u8]>::to_vec).collect())
        };
        Some(Self { dn: text(dn), attributes: parts(attributes).into_iter().map(attribute).collect() })
    }

    /// Reads some attributes of one entry.
    pub fn read(connection: &mut Connection, dn: &str, attributes: &[&str]) -> Option<Self> {
        let search = request::search(dn, request::Scope::Base, &request::present("objectClass"), attributes, 0);
        Self::of(&connection.call(&search)[0])
    }

    pub fn values(&self, attribute: &str) -> &[Vec<u8>] {
        let found = self.attributes.iter().find(|(name, _)| name.eq_ignore_ascii_case(attribute));
        found.map_or(&[], |(_, values)| values)
    }

    pub fn text(&self, attribute: &str) -> Option<String> {
        self.values(attribute).first().map(|value| text(value))
    }

    /// Returns 0 if the attribute is missing.
    pub fn number(&self, attribute: &str) -> i64 {
        self.text(attribute).map_or(0, |text| text.parse().expect("a number"))
    }

    /// Replaces the value of an attribute, if the entry shows it.
    pub fn replace(&mut self, attribute: &str, value: &str) {
        for (_, values) in self.attributes.iter_mut().filter(|(name, _)| name.eq_ignore_ascii_case(attribute)) {
            *values = vec![value.into()];
        }
    }

    pub(crate) fn operation(&self) -> Vec<u8> {
        let attribute = |(name, values): &(String, Vec<Vec<u8>>)| {
            let values: Vec<u8> = values.iter().flat_map(ber::octets).collect();
            ber::sequence(&[&ber::octets(name), &ber::element(element::SET, &values)])
        };
        let attributes: Vec<u8> = self.attributes.iter().flat_map(attribute).collect();
        ber::constructed(op::SEARCH_RESULT_ENTRY, &[&ber::octets(&self.dn), &ber::sequence(&[&attributes])])
    }
}

/// Adds an entry; an attribute may be named several times.
pub fn add(admin: &mut Connection, dn: &str, pairs: &[(&str, &str)]) {
    let mut grouped: Vec<(&str, Vec<&[u8]>)> = Vec::new();
    for &(attribute, value) in pairs {
        match grouped.iter_mut().find(|(name, _)| *name == attribute) {
            Some((_, values)) => values.push(value.as_bytes()),
            None => grouped.push((attribute, vec![value.as_bytes()])),
        }
    }
    let attributes: Vec<(&str, &[&[u8]])> = grouped.iter().map(|(name, values)| (*name, &values[..])).collect();
    let answer = admin.ask(&request::add(dn, &attributes));
    assert_eq!(answer.code(), 0, "add {dn}: {answer:?}");
}

/// Gives each attribute this one value.
pub fn replace(admin: &mut Connection, dn: &str, pairs: &[(&str, &str)]) {
    let values: Vec<_> = pairs.iter().map(|(attribute, value)| (*attribute, [value.as_bytes()])).collect();
    let changes: Vec<_> = values.iter().map(|(name, value)| (request::Change::Replace, *name, &value[..])).collect();
    let answer = admin.ask(&request::modify(dn, &changes));
    assert_eq!(answer.code(), 0, "modify {dn}: {answer:?}");
}

fn parts(body: &[u8]) -> Vec<&[u8]> {
    element::each(body).map(|part| part.body).collect()
}

fn text(octets: &[u8]) -> String {
    String::from_utf8_lossy(octets).into_owned()
}
