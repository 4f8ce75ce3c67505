//! Applications that behave like real ones. They act on a fixed schedule, so that each request through the proxies can
//! be paired with the same request of the direct twin.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::client::{Client, Reply, Response};
use super::directory::Directory;
use super::member::Member;
use super::site::{BASE, CORRECT, OLD, SECOND_SUFFIX, STAFF, address_of, staff};
use crate::net::simulated::Network as _;

/// A request that is due this long before its client is free is dropped.
const MAX_DELAY: Duration = Duration::from_secs(20);
/// How long most clients wait for an answer.
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Application {
    /// Sends all logins on one connection, and sends a login again if that connection is closed. Its users make two
    /// typos each.
    Dovecot,
    /// Keeps one connection for its whole life.
    NeverReconnects,
    /// Tries its second address if the first fails or has not answered after 5 seconds.
    TwoAddresses,
    /// Searches for a user anonymously, and then binds.
    Sssd,
    /// Lists all users, and believes any result. In the twin, it has only the primary's address.
    ListingJob,
    /// Sends an old password. Now and then, its owner logs in with the new one.
    Phone,
    /// Logs in users of the second suffix.
    Partner,
}

impl Application {
    pub const ALL: [Self; 7] = [
        Self::Dovecot,
        Self::NeverReconnects,
        Self::TwoAddresses,
        Self::Sssd,
        Self::ListingJob,
        Self::Phone,
        Self::Partner,
    ];

    fn interval(self) -> Duration {
        Duration::from_millis(match self {
            Self::Dovecot => 8_100,
            Self::NeverReconnects => 5_300,
            Self::TwoAddresses => 6_700,
            Self::Sssd => 9_100,
            Self::ListingJob => 7_300,
            Self::Phone => 11_300,
            Self::Partner => 10_700,
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Task {
    LogIn {
        name: String,
        password: String,
    },
    /// A search that finds this many entries at a complete server.
    Search {
        entries: usize,
    },
}

/// One request, including the repetitions that its application makes by itself. Times count from the story's start.
#[derive(Clone, Debug)]
pub struct Attempt {
    pub application: Application,
    pub due: Duration,
    pub ended: Duration,
    pub task: Task,
    pub reply: Reply,
}

/// The addresses that the applications have.
#[derive(Clone)]
pub enum Addresses {
    Proxies(Vec<Member>),
    /// The servers in order of priority, without those that the administrator has removed.
    Servers(Rc<Directory>),
}

impl Addresses {
    /// Connects to the first address that does not refuse, after skipping some.
    fn connect(&self, application: Application, skipped: usize) -> Option<Client> {
        let tried = if application == Application::ListingJob { 1 } else { usize::MAX };
        match self {
            Self::Proxies(members) => {
                let in_turn = members.iter().cycle().skip(application as usize + skipped);
                in_turn.take(members.len().min(tried)).find_map(Member::try_connect)
            }
            Self::Servers(directory) => {
                let servers: Vec<_> = directory.site().in_use().collect();
                let mut in_turn = servers.iter().cycle().skip(skipped).take(servers.len().min(tried));
                in_turn.find_map(|it| directory.clone().connect(SocketAddr::new(address_of(*it), 389)).ok().map(Client))
            }
        }
    }
}

/// Starts the applications, and returns the list to which they add their attempts.
pub fn start(applications: &[Application], addresses: &Addresses) -> Rc<RefCell<Vec<Attempt>>> {
    let attempts = Rc::default();
    for &application in applications {
        let (addresses, attempts, began) = (addresses.clone(), Rc::clone(&attempts), Instant::now());
        tokio::task::spawn_local(Actor { application, addresses, attempts, began, due: Duration::ZERO }.run());
    }
    attempts
}

#[derive(Clone)]
struct Actor {
    application: Application,
    addresses: Addresses,
    attempts: Rc<RefCell<Vec<Attempt>>>,
    began: Instant,
    due: Duration,
}

impl Actor {
    async fn run(mut self) {
        let mut kept = None;
        for turn in 0.. {
            self.due += self.application.interval();
            sleep_until(self.began + self.due).await;
            match self.application {
                _ if self.began.elapsed() > self.due + MAX_DELAY => {}
                Application::Dovecot => self.log_in_with_resending(turn, &mut kept).await,
                Application::NeverReconnects => {
                    kept = kept.or_else(|| self.connect(0));
                    let reply = self.log_in(kept.as_mut(), &staff(turn % 4), CORRECT, Duration::from_secs(150)).await;
                    if !reply.is_answer() {
                        return;
                    }
                }
                _ => drop(tokio::task::spawn_local(self.clone().use_new_connection(turn))),
            }
        }
    }

    async fn log_in_with_resending(&self, turn: usize, kept: &mut Option<Client>) {
        let name = format!("uid=mail{},{BASE}", turn / 4);
        let password = match turn % 8 {
            // Every other user has never logged in before the typos.
            0 => return,
            1 | 2 | 5 | 6 => format!("typo {turn}"),
            _ => CORRECT.to_owned(),
        };
        let resending = async {
            loop {
                if kept.is_none() {
                    *kept = self.connect(0);
                    bind(kept.as_mut(), &staff(0), CORRECT, Duration::MAX).await;
                }
                let reply = bind(kept.as_mut(), &name, &password, Duration::MAX).await;
                if reply.is_answer() {
                    return reply;
                }
                *kept = None;
                sleep(Duration::from_secs(1)).await;
            }
        };
        let reply = timeout(2 * PATIENCE, resending).await.unwrap_or(Response::TimedOut.into());
        kept.take_if(|_| !reply.is_answer());
        self.note(Task::LogIn { name, password }, reply);
    }

    async fn use_new_connection(self, turn: usize) {
        let mut client = self.connect(0);
        let (name, password) = match self.application {
            Application::Phone => (staff(STAFF - 1), if turn % 7 == 6 { CORRECT } else { OLD }),
            Application::Partner => (format!("uid=partner{},{SECOND_SUFFIX}", turn % 3), CORRECT),
            Application::ListingJob => (staff(0), CORRECT),
            _ => (staff(4 + turn % (STAFF - 5)), CORRECT),
        };
        match self.application {
            Application::TwoAddresses => {
                let mut reply = bind(client.as_mut(), &name, password, Duration::from_secs(5)).await;
                if !reply.is_answer() {
                    client = self.connect(1);
                    reply = bind(client.as_mut(), &name, password, PATIENCE).await;
                }
                self.note(Task::LogIn { name, password: password.to_owned() }, reply);
            }
            Application::Sssd => {
                if self.search(client.as_mut(), Some(&name), Duration::from_secs(6)).await.entries > 0 {
                    self.log_in(client.as_mut(), &name, password, PATIENCE).await;
                }
            }
            _ => {
                let reply = self.log_in(client.as_mut(), &name, password, PATIENCE).await;
                if self.application == Application::ListingJob && matches!(reply.response, Response::Success(_)) {
                    self.search(client.as_mut(), None, PATIENCE).await;
                }
            }
        }
    }

    fn connect(&self, skipped: usize) -> Option<Client> {
        self.addresses.connect(self.application, skipped)
    }

    async fn log_in(&self, client: Option<&mut Client>, name: &str, password: &str, patience: Duration) -> Reply {
        let reply = bind(client, name, password, patience).await;
        self.note(Task::LogIn { name: name.to_owned(), password: password.to_owned() }, reply)
    }

    async fn search(&self, client: Option<&mut Client>, user: Option<&str>, patience: Duration) -> Reply {
        let reply = match client {
            Some(client) => timeout(patience, client.list(user)).await.unwrap_or(Response::TimedOut.into()),
            None => Response::Refused.into(),
        };
        self.note(Task::Search { entries: if user.is_some() { 1 } else { STAFF } }, reply)
    }

    fn note(&self, task: Task, reply: Reply) -> Reply {
        let Self { application, due, .. } = *self;
        self.attempts.borrow_mut().push(Attempt { application, due, ended: self.began.elapsed(), task, reply });
        reply
    }
}

async fn bind(client: Option<&mut Client>, name: &str, password: &str, patience: Duration) -> Reply {
    let Some(client) = client else { return Response::Refused.into() };
    timeout(patience, client.bind(name, password)).await.unwrap_or(Response::TimedOut).into()
}
