//! The simulated servers and DNS. The servers answer health checks and binds as slapd does, by default
//! with ppolicy and syncrepl.

use std::cell::{Cell, RefCell};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use bindproxy_directory::message;
use tokio::sync::watch;

use super::site::{BASE, Condition, Data, Naming, PEOPLE, SERVICE_ACCOUNT, SHARED_NAME, Site, address_of, hostname_of};
use crate::codec::bind_request::{self, Authentication};
use crate::codec::frame::Peek;
use crate::codec::{code, edit, element, oid, op};
use crate::net::records::{Records, Service};
use crate::net::simulated::{Network, Pipe};

pub const CORRECT: &str = "correct";
pub const OLD: &str = "old";
/// The diagnostic that distinguishes a server's error from one that the proxy generated.
pub const SERVER_IS_BUSY: &str = "the server is busy";

/// A line in a server's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Logged {
    /// A bind with a user's correct password has arrived.
    Login {
        name: String,
    },
    OldPasswordFailed {
        name: String,
    },
    ServiceAccountAccepted {
        password: u32,
    },
    ServiceAccountFailed {
        password: u32,
    },
}

/// Returns how long a server takes to check a name and a password.
pub type BackendDelay = fn(server: usize, name: &str, password: &str) -> Duration;

pub struct Directory {
    pub site: watch::Sender<Site>,
    /// True while the servers refuse new connections, and keep the open ones.
    pub is_full: Cell<bool>,
    pub log: RefCell<Vec<(usize, Logged)>>,
    /// The number of connections that the servers have accepted.
    pub connections: Cell<usize>,
    /// The server and the name of each bind that has arrived, whether or not it was answered.
    pub binds: RefCell<Vec<(usize, String)>>,
    pub backend_delay: Cell<BackendDelay>,
}

impl Network for Directory {
    fn connect(self: Rc<Self>, address: SocketAddr) -> io::Result<Pipe> {
        let number = (0..).find(|number| address_of(*number) == address.ip()).unwrap();
        let server = self.site.borrow().servers[number];
        if server.condition == Condition::Refusing || self.is_full.get() {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        self.connections.update(|count| count + 1);
        let (near, far) = Pipe::pair();
        let mut site = self.site.subscribe();
        let connection = Connection { directory: self, number, login: None };
        tokio::task::spawn_local(async move {
            tokio::select! {
                biased;
                _ = site.wait_for(|site| site.servers[number].restarts != server.restarts) => {}
                () = connection.serve(far) => {}
            }
        });
        Ok(near)
    }

    fn addresses(&self, host: &str) -> Vec<IpAddr> {
        let site = self.site.borrow();
        let named = site.servers.iter().enumerate().filter(|(number, server)| {
            host == hostname_of(*number) || (host == SHARED_NAME && server.naming == Naming::SharedName)
        });
        named.map(|(number, _)| address_of(number)).collect()
    }

    fn services(&self) -> Records<Service> {
        let site = self.site.borrow();
        let mut records = Vec::new();
        for (number, server) in site.servers.iter().enumerate() {
            if server.naming == Naming::Discovered && server.is_listed {
                records.push(Service {
                    host: hostname_of(number),
                    port: 389,
                    priority: site.priority_of(number),
                    weight: 1,
                });
            }
        }
        Records::of(records, Duration::from_secs(site.dns_ttl_seconds))
    }
}

struct Connection {
    directory: Rc<Directory>,
    number: usize,
    login: Option<String>,
}

impl Connection {
    async fn serve(mut self, mut pipe: Pipe) {
        let mut changes = self.directory.site.subscribe();
        let latency = Duration::from_millis(changes.borrow().latency_milliseconds);
        while let Some((request, peek)) = pipe.message().await {
            let Some(tag) = op::response_to(peek.op) else { continue };
            let credentials = credentials(&request, &peek);
            if let Some((name, password)) = credentials {
                self.directory.binds.borrow_mut().push((self.number, name.to_owned()));
                if password == CORRECT {
                    self.log(Logged::Login { name: name.to_owned() });
                }
            }
            let backend_delay = self.directory.backend_delay.get();
            let backend = credentials.map(|(name, password)| backend_delay(self.number, name, password));
            let delay = latency + backend.unwrap_or_default();
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            let base = search_base(&request, &peek);
            let responding = changes.wait_for(|site| match site.servers[self.number].condition {
                Condition::Up | Condition::Busy => true,
                Condition::Stalled => base == Some(""),
                Condition::Silent | Condition::Refusing => false,
            });
            let site = responding.await.unwrap().clone();
            if pipe.is_closed() {
                return;
            }
            let mut controls = Vec::new();
            let result = match (credentials, base) {
                (_, Some("")) => send_entry(&pipe, &peek, "", ROOT_DSE),
                _ if site.servers[self.number].condition == Condition::Busy => code::BUSY,
                (Some((name, password)), _) => self.bind(&site, name, password, &mut controls),
                (_, Some(base)) => self.search(&site, base, &pipe, &request, &peek),
                (None, None) => code::SUCCESS,
            };
            // The simulated client puts its number of remaining pages into the page size. That number also serves as
            // the cookie for the next page.
            if let Some(remaining) = page_size(&request, &peek) {
                controls.push(page_control(0, (remaining > 1).then_some(remaining)));
            }
            let operation = message::result(tag, result, b"", self.diagnostic(result).as_bytes(), b"");
            pipe.send(message::message(peek.message_id, &operation, &controls));
        }
    }

    /// A success tells the client which server it has reached.
    fn diagnostic(&self, result: u32) -> String {
        match result {
            code::SUCCESS => self.number.to_string(),
            code::BUSY => SERVER_IS_BUSY.to_owned(),
            _ => String::new(),
        }
    }

    fn bind(&mut self, site: &Site, name: &str, password: &str, controls: &mut Vec<Vec<u8>>) -> u32 {
        self.login = None;
        if name.is_empty() {
            return code::SUCCESS;
        }
        let server = site.servers[self.number];
        if !server.has_user(name) {
            return code::INVALID_CREDENTIALS;
        }
        if server.has_policy_control || name == SERVICE_ACCOUNT {
            controls.push(message::password_policy_response(None));
        }
        if name == SERVICE_ACCOUNT {
            let password = password.parse().unwrap();
            if password != site.directory_password {
                self.log(Logged::ServiceAccountFailed { password });
                return code::INVALID_CREDENTIALS;
            }
            self.log(Logged::ServiceAccountAccepted { password });
        } else if password != CORRECT {
            if password == OLD {
                self.log(Logged::OldPasswordFailed { name: name.to_owned() });
            }
            return code::INVALID_CREDENTIALS;
        }
        self.login = Some(name.to_owned());
        code::SUCCESS
    }

    /// Answers a search. The entries contain no account state, so the negative cache relies on its TTL alone.
    fn search(&self, site: &Site, base: &str, pipe: &Pipe, request: &[u8], peek: &Peek) -> u32 {
        let server = site.servers[self.number];
        let is_subtree = parts(request, peek).nth(1) != Some(&[0]);
        let may_read_user = site.shows_users || self.login.as_deref() == Some(base);
        match server.data {
            _ if server.is_closed && self.login.is_none() => code::NO_SUCH_OBJECT,
            _ if base.starts_with("uid=") && server.has_user(base) && may_read_user => {
                send_entry(pipe, peek, base, &[])
            }
            Data::Complete if base == PEOPLE => send_entry(pipe, peek, &format!("uid=found,{PEOPLE}"), &[]),
            Data::Partial if base == PEOPLE => code::SUCCESS,
            Data::Empty => code::NO_SUCH_OBJECT,
            _ if base != BASE => code::NO_SUCH_OBJECT,
            _ if is_subtree => code::SUCCESS,
            Data::Complete if server.has_context_csn => send_entry(pipe, peek, BASE, &[("contextCSN", b"1")]),
            Data::Complete | Data::Partial => send_entry(pipe, peek, BASE, &[]),
        }
    }

    fn log(&self, line: Logged) {
        self.directory.log.borrow_mut().push((self.number, line));
    }
}

const ROOT_DSE: &[(&str, &[u8])] = &[
    ("objectClass", b"OpenLDAProotDSE"),
    ("namingContexts", BASE.as_bytes()),
    ("supportedControl", oid::PASSWORD_POLICY),
];

fn send_entry(pipe: &Pipe, peek: &Peek, dn: &str, attributes: &[(&str, &[u8])]) -> u32 {
    let attributes: Vec<_> =
        attributes.iter().map(|(name, value)| ((*name).to_owned(), vec![value.to_vec()])).collect();
    pipe.send(message::message(peek.message_id, &message::search_entry(dn, &attributes), &[]));
    code::SUCCESS
}

pub fn page_control(size: u8, cookie: Option<u8>) -> Vec<u8> {
    let length = u8::from(cookie.is_some());
    let mut value = vec![element::SEQUENCE, 5 + length, element::INTEGER, 1, size, element::OCTET_STRING, length];
    value.extend(cookie);
    message::control(oid::PAGED_RESULTS, true, Some(&value))
}

fn page_size(request: &[u8], peek: &Peek) -> Option<u8> {
    let (_, controls) = edit::split(request, peek).ok()?;
    Some(controls.find(oid::PAGED_RESULTS)?.value?[4])
}

fn parts<'a>(request: &'a [u8], peek: &Peek) -> impl Iterator<Item = &'a [u8]> + use<'a> {
    element::each(element::take(&mut &request[peek.op_offset..]).unwrap().body).map(|part| part.body)
}

fn search_base<'a>(request: &'a [u8], peek: &Peek) -> Option<&'a str> {
    str::from_utf8(parts(request, peek).next().filter(|_| peek.op == op::SEARCH_REQUEST)?).ok()
}

fn credentials<'a>(request: &'a [u8], peek: &Peek) -> Option<(&'a str, &'a str)> {
    let bind = bind_request::parse(request, peek).ok()?;
    let Authentication::Simple(password) = bind.authentication else { return None };
    Some((str::from_utf8(bind.name).ok()?, str::from_utf8(password).ok()?))
}
