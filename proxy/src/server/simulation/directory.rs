//! The simulated servers and DNS: how they accept connections, and when they answer. [`super::replica`] says what.

use std::cell::{Cell, Ref, RefCell};
use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use bindproxy_directory::answer::SessionState;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, sleep};

use super::replica::{Replica, Request};
use super::site::{CORRECT, Condition, Naming, OLD, SERVICE_ACCOUNT, SHARED_NAME, Site, address_of, hostname_of};
use crate::codec::{code, op};
use crate::net::records::{Records, Service};
use crate::net::simulated::{Network, Pipe};

/// The number of connections that wait to be accepted. Further ones are not completed until there is room.
pub const BACKLOG: usize = 128;

/// A line in a server's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Logged {
    /// A bind with a user's correct password has arrived.
    Login {
        name: String,
    },
    OldPasswordFailed {
        name: String,
        /// True if the answer takes more than a second.
        is_slow: bool,
    },
    ServiceAccountAccepted {
        password: u32,
    },
    ServiceAccountFailed {
        password: u32,
        /// The seconds for which the server has left the bind waiting.
        waited: u64,
    },
}

/// A user's bind that a server has answered with `invalidCredentials`.
#[derive(Clone, Debug)]
pub struct Rejection {
    pub at: Instant,
    pub server: usize,
    pub name: String,
    pub password: String,
    /// False if the server lacks the account, and therefore counts no failure.
    pub has_account: bool,
}

/// Returns how long a server takes to check a name and a password.
pub type BackendDelay = fn(server: usize, name: &str, password: &str) -> Duration;

pub struct Directory {
    site: RefCell<Site>,
    changed: Notify,
    servers: Vec<Host>,
    started: Instant,
    /// True while the servers refuse new connections, and keep the open ones.
    pub is_full: Cell<bool>,
    pub log: RefCell<Vec<(usize, Logged)>>,
    /// When each connection that was not refused has been opened, and to which server.
    pub connections: RefCell<Vec<(Instant, usize)>>,
    /// The server and the name of each bind that has arrived, whether or not it was answered.
    pub binds: RefCell<Vec<(usize, String)>>,
    pub rejections: RefCell<Vec<Rejection>>,
    /// The accounts that a server has locked.
    pub locked: RefCell<BTreeSet<String>>,
    pub backend_delay: Cell<BackendDelay>,
}

struct Host {
    replica: RefCell<Replica>,
    backlog: Semaphore,
    acceptor: Semaphore,
}

impl Directory {
    pub fn start(site: &Site) -> Rc<Self> {
        let host = |number| Host {
            replica: RefCell::new(Replica::new(site, number)),
            backlog: Semaphore::new(BACKLOG),
            acceptor: Semaphore::new(1),
        };
        Rc::new(Self {
            site: RefCell::new(site.clone()),
            changed: Notify::new(),
            servers: (0..site.servers.len()).map(host).collect(),
            started: Instant::now(),
            is_full: false.into(),
            log: RefCell::default(),
            connections: RefCell::default(),
            binds: RefCell::default(),
            rejections: RefCell::default(),
            locked: RefCell::default(),
            backend_delay: Cell::new(|_, _, _| Duration::ZERO),
        })
    }

    pub fn site(&self) -> Ref<'_, Site> {
        self.site.borrow()
    }

    pub fn change(&self, change: impl FnOnce(&mut Site)) {
        change(&mut self.site.borrow_mut());
        for host in &self.servers {
            host.replica.borrow_mut().follow(&self.site(), self.started.elapsed());
        }
        self.changed.notify_waiters();
    }

    pub fn set_password(&self, name: &str, password: &str) {
        for host in &self.servers {
            host.replica.borrow_mut().set_password(name, password, self.started.elapsed());
        }
    }

    async fn until(&self, holds: impl Fn(&Site) -> bool) {
        while !holds(&self.site()) {
            self.changed.notified().await;
        }
    }

    /// Waits until the server has accepted the connection. It also spends its time on those whose client has left.
    async fn accept(&self, number: usize, pipe: &Pipe) -> Option<()> {
        let Some(rate) = self.site().accepts_per_second else { return Some(()) };
        let _place = tokio::select! {
            biased;
            place = self.servers[number].backlog.acquire() => place,
            () = pipe.until_closed() => return None,
        };
        let _turn = self.servers[number].acceptor.acquire().await;
        self.until(|site| site.servers[number].condition != Condition::Silent).await;
        sleep(Duration::from_secs(1) / rate).await;
        Some(())
    }

    async fn serve(&self, number: usize, mut pipe: Pipe) -> Option<()> {
        let opened = Instant::now();
        self.accept(number, &pipe).await?;
        let mut in_backlog = opened.elapsed();
        let mut session = SessionState::default();
        loop {
            let (octets, peek) = pipe.message().await?;
            if op::response_to(peek.op).is_none() {
                continue;
            }
            let (request, arrived) = (Request::of(&octets, peek), Instant::now() - std::mem::take(&mut in_backlog));
            let mut delay = Duration::from_millis(self.site().latency_milliseconds);
            if let Some((name, password)) = request.credentials {
                self.binds.borrow_mut().push((number, name.to_owned()));
                if password == CORRECT {
                    self.log.borrow_mut().push((number, Logged::Login { name: name.to_owned() }));
                }
                delay += self.backend_delay.get()(number, name, password);
            }
            if !delay.is_zero() {
                sleep(delay).await;
            }
            let is_responding = |site: &Site| site.servers[number].condition.answers(request.base == Some(""));
            self.until(is_responding).await;
            if pipe.is_closed() {
                return None;
            }
            let now = self.started.elapsed();
            let (result, answer) =
                self.servers[number].replica.borrow_mut().answer(&self.site(), &mut session, &request, now);
            if let Some((name, password)) = request.credentials {
                // The server has counted the failure by now, even if the client does not wait for the answer.
                let delay = Duration::from_secs(self.site().rejection_seconds);
                self.note_bind(number, name, password, result, arrived.elapsed().as_secs());
                if password == OLD
                    && result == code::INVALID_CREDENTIALS
                    && self.servers[number].replica.borrow().has(name)
                {
                    let is_slow = arrived.elapsed() + delay > Duration::from_secs(1);
                    self.log.borrow_mut().push((number, Logged::OldPasswordFailed { name: name.to_owned(), is_slow }));
                }
                if result == code::INVALID_CREDENTIALS && !delay.is_zero() {
                    sleep(delay).await;
                    self.until(is_responding).await;
                }
            }
            pipe.send(answer);
        }
    }

    fn note_bind(&self, server: usize, name: &str, password: &str, result: u32, waited: u64) {
        let mut replica = self.servers[server].replica.borrow_mut();
        let (has_account, is_rejected) = (replica.has(name), result == code::INVALID_CREDENTIALS);
        let log = |line| self.log.borrow_mut().push((server, line));
        if is_rejected && replica.has_locked(name, self.started.elapsed()) {
            self.locked.borrow_mut().insert(name.to_owned());
        }
        if name == SERVICE_ACCOUNT {
            let password = password.parse().unwrap();
            match result {
                code::SUCCESS => log(Logged::ServiceAccountAccepted { password }),
                code::INVALID_CREDENTIALS if has_account => log(Logged::ServiceAccountFailed { password, waited }),
                _ => {}
            }
        } else if is_rejected {
            let (name, password) = (name.to_owned(), password.to_owned());
            self.rejections.borrow_mut().push(Rejection { at: Instant::now(), server, name, password, has_account });
        }
    }
}

impl Network for Directory {
    fn connect(self: Rc<Self>, address: SocketAddr) -> io::Result<Pipe> {
        let number = (0..).find(|number| address_of(*number) == address.ip()).unwrap();
        let server = self.site().servers[number];
        if server.condition == Condition::Refusing || self.is_full.get() {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        self.connections.borrow_mut().push((Instant::now(), number));
        let (near, far) = Pipe::pair();
        tokio::task::spawn_local(async move {
            tokio::select! {
                biased;
                () = self.until(|site| site.servers[number].restarts != server.restarts) => {}
                _ = self.serve(number, far) => {}
            }
        });
        Ok(near)
    }

    fn addresses(&self, host: &str) -> Vec<IpAddr> {
        let site = self.site();
        let named = site.servers.iter().enumerate().filter(|(number, server)| {
            host == hostname_of(*number) || (host == SHARED_NAME && server.naming == Naming::SharedName)
        });
        named.map(|(number, _)| address_of(number)).collect()
    }

    fn services(&self) -> Records<Service> {
        let site = self.site();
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
