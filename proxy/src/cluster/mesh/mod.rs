//! The state that the tasks of the cluster's thread share: the cluster's state machine (the node), its connections, and
//! the requests that wait for answers.
//!
//! It finds members (`discovery`, `introductions`, `dial_plan`), accepts them (`accept`, `admission`), greets them
//! (`greeting`, `hello`), serves their connections (`serve`, `link`, `outbox`) and performs the node's effects
//! (`perform`).

pub(super) mod accept;
mod admission;
mod answers;
pub(crate) mod dial_plan;
pub(super) mod discovery;
mod greeting;
mod hello;
mod incompatible;
mod introductions;
mod link;
mod outbox;
mod perform;
mod serve;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::cluster::event::{Direction, LinkId, NodeEvent, Permission};
use bindproxy_core::cluster::members::State;
use bindproxy_core::cluster::message::{AskId, Hello, Message, NodeId, OLDEST_PROTOCOL, PROTOCOL};
use bindproxy_core::cluster::node::{Node, NodeSettings};
use bindproxy_core::search_cache::update::SearchUpdate;
use bindproxy_core::store::{BindCache, Release, StoreEffect};
use bindproxy_core::time::ProcessTick;
use tokio::sync::{Notify, mpsc};

use self::admission::{CloseOnDrop, Greetings};
use self::dial_plan::DialPlan;
use self::incompatible::Incompatible;
use self::link::Link;
use crate::clock::Clock;
use crate::cluster::clock::ClusterClock;
use crate::cluster::handle::{ClusterHandle, GatherReply, Input};
use crate::cluster::overview::Overview;
use crate::cluster::peers::Awaited;
use crate::cluster::roster::Peer;
use crate::cluster::waiter::Waiter;
use crate::metrics::{ClusterMetrics, Metrics};
use crate::tls::PeerTls;

/// The maximum number of connections with other members. Further incoming ones are refused.
const MAX_LINKS: usize = 1_024;

/// The parts of the process that the cluster's thread uses.
pub struct Process {
    pub cache: Arc<BindCache<Waiter>>,
    pub clock: Clock,
    pub time: Arc<ClusterClock>,
    pub metrics: Arc<Metrics>,
    pub overview: Arc<Overview>,
    pub host: Box<dyn Host>,
}

/// The part of the process that serves clients.
pub trait Host: Send {
    /// Passes answers, and permissions to go to the directory, on to the binds of this process that wait for them.
    fn release(&self, released: Vec<(Waiter, Release)>);

    /// Counts and logs the cache changes that came from other members.
    fn learned(&self, effects: &[StoreEffect]);
    /// Notes that other members have reported newer logins with passwords that were already known-good.
    fn refreshed(&self);
    /// Passes another member's update on to the search cache.
    fn searches(&self, update: &SearchUpdate);

    fn members_changed(&self, peers: &[Peer]);

    /// Answers a member's query about statistics, or on behalf of its admin API.
    fn answer(&self, query: &[u8]) -> Vec<u8>;
    /// Returns the future reply if the query has to wait for the disk, which must not block the cluster's thread.
    fn answer_later(&self, query: &[u8]) -> Option<Awaited<'static, Vec<u8>>>;
}

pub(super) struct Mesh {
    pub(super) process: Process,
    pub(super) handle: Arc<ClusterHandle>,
    pub(super) node: RefCell<Node>,
    links: RefCell<BTreeMap<LinkId, Rc<Link>>>,
    next_link: Cell<u64>,
    events: mpsc::Sender<NodeEvent>,
    /// Sessions that wait for permission to forward a bind, from the member that coordinates its name.
    pub(super) asks: RefCell<BTreeMap<AskId, mpsc::UnboundedSender<Permission>>>,
    pub(super) gathers: RefCell<BTreeMap<u64, mpsc::UnboundedSender<GatherReply>>>,
    next_gather: Cell<u64>,
    greeting_timeout: Duration,
    others: Cell<Option<usize>>,
    has_discovered: Cell<bool>,
    pub(super) plan: RefCell<DialPlan>,
    incompatible: RefCell<Incompatible>,
    /// Wakes the task that dials, because an address may be due earlier than it expects.
    pub(super) plan_changed: Notify,
    /// Wakes discovery, because a member came or went.
    pub(super) ask_again: Notify,
    /// Incoming connections whose handshake is not complete yet.
    pub(super) greetings: RefCell<Greetings<CloseOnDrop>>,
}

impl Mesh {
    pub(super) fn new(
        process: Process,
        handle: Arc<ClusterHandle>,
        node: NodeSettings,
        greeting_timeout: Duration,
        events: mpsc::Sender<NodeEvent>,
    ) -> Rc<Self> {
        Rc::new(Self {
            process,
            handle,
            node: RefCell::new(Node::new(node)),
            links: RefCell::default(),
            next_link: Cell::new(0),
            events,
            asks: RefCell::default(),
            gathers: RefCell::default(),
            next_gather: Cell::new(0),
            greeting_timeout,
            others: Cell::new(None),
            has_discovered: Cell::new(false),
            plan: RefCell::default(),
            incompatible: RefCell::default(),
            plan_changed: Notify::new(),
            ask_again: Notify::new(),
            greetings: RefCell::default(),
        })
    }

    #[cfg(test)]
    pub(super) fn serve_pipe(
        self: &Rc<Self>,
        direction: Direction,
        address: SocketAddr,
        stream: crate::net::simulated::Pipe,
        hello: Hello,
    ) {
        let (mesh, greeted) = (self.clone(), greeting::Greeted { stream, hello, unread: Vec::new() });
        tokio::task::spawn_local(async move { serve::run(&mesh, direction, address, greeted).await });
    }

    pub(super) fn next_link(&self) -> LinkId {
        LinkId(self.next_link.replace(self.next_link.get() + 1))
    }

    pub(super) fn is_joining(&self) -> bool {
        self.handle.has_joined().is_none()
    }

    /// Returns the present tick of the process's own clock, for timers.
    pub(super) fn process_now(&self) -> ProcessTick {
        self.process.clock.now()
    }

    pub(super) fn metrics(&self) -> &ClusterMetrics {
        self.process.metrics.cluster()
    }

    pub(super) fn tls(&self) -> Arc<PeerTls> {
        self.handle.tls()
    }

    pub(super) fn greeting_timeout(&self) -> Duration {
        self.greeting_timeout
    }

    /// Returns this member's current `Hello` message, which begins each connection.
    pub(super) fn hello(&self) -> Hello {
        self.node.borrow().hello(&self.process.cache, self.process.time.now())
    }

    /// Returns whether there is a connection in this direction with this member process.
    pub(super) fn is_linked(&self, node: NodeId, direction: Direction) -> bool {
        self.links.borrow().values().any(|link| link.node == node && link.direction == direction)
    }

    /// Records and logs that this member cannot decode another member's messages, and closes the connections with it.
    pub(super) fn cannot_read(&self, member: &Hello, error: &dyn Display) {
        if self.incompatible.borrow_mut().insert(member.node, self.process_now()) {
            tracing::warn!(
                member = %member.name,
                member_version = %format_args!("protocol {} to {}", member.oldest, member.newest),
                own_version = %format_args!("{}, protocol {OLDEST_PROTOCOL} to {PROTOCOL}", env!("CARGO_PKG_VERSION")),
                %error,
                "cannot read the messages of a member, so no failed binds are shared with it; run the same release of \
                 bindproxy on all members, and see the steps in docs/upgrading.md; retrying in a minute"
            );
        }
        for link in self.links.borrow().values().filter(|link| link.node == member.node) {
            link.abort("its messages cannot be read");
        }
    }

    pub(super) fn is_incompatible(&self, node: NodeId) -> bool {
        self.incompatible.borrow().contains(node, self.process_now())
    }

    /// Returns whether a member may know failed binds that this one cannot get, because their protocols are
    /// incompatible.
    pub(super) fn has_incompatible(&self) -> bool {
        !self.incompatible.borrow().is_empty(self.process_now()) || self.plan.borrow().has_incompatible()
    }

    /// Returns whether there are too many connections to accept another one.
    pub(super) fn has_no_room(&self) -> bool {
        self.links.borrow().len() >= MAX_LINKS
    }

    /// Queues an event for the node. Waits while the queue is full.
    pub(super) async fn report(&self, event: NodeEvent) -> Result<(), mpsc::error::SendError<()>> {
        self.events.reserve().await.map(|permit| permit.send(event))
    }

    /// Takes the addresses that discovery found.
    pub(super) fn discovered(&self, found: &BTreeSet<SocketAddr>) {
        let learned = self.plan.borrow_mut().learn(found, self.process_now());
        let metrics = self.metrics();
        let ignored = i64::try_from(learned.ignored).unwrap_or(i64::MAX);
        if ignored > 0 && metrics.ignored.get() == 0 {
            tracing::warn!(
                found = found.len(),
                ignored,
                "cluster.discovery returns more addresses than are used; it should return only members of this cluster"
            );
        }
        metrics.ignored.set(ignored);
        self.has_discovered.set(true);
        self.publish_report();
        if learned.changed {
            self.plan_changed.notify_one();
        }
        self.count_others();
    }

    /// Tells the node how many other members to expect, if that has changed.
    pub(super) fn count_others(&self) {
        if !self.has_discovered.get() {
            return;
        }
        let others = self.plan.borrow().others();
        self.metrics().discovered.set(i64::try_from(self.plan.borrow().known_others()).unwrap_or(i64::MAX));
        if self.others.replace(Some(others)) != Some(others) {
            self.handle(NodeEvent::Discovered { others });
            self.flush();
        }
    }

    /// Processes one input. Returns `false` if the thread has to end.
    pub(super) fn take(&self, input: Input) -> bool {
        match input {
            Input::Learned(effects) => {
                self.handle.taken();
                self.handle(NodeEvent::Learned(effects));
            }
            Input::Searches => {
                for update in self.handle.take_searches() {
                    self.handle(NodeEvent::Searches(update));
                }
            }
            Input::Ask { ask, credential, replies } => {
                self.asks.borrow_mut().insert(ask, replies);
                self.handle(NodeEvent::Ask { ask, credential });
            }
            Input::Event(event) => {
                if let NodeEvent::Withdrawn { ask, timed_out: _ } = &event {
                    self.asks.borrow_mut().remove(ask);
                }
                if matches!(event, NodeEvent::Rotated(_)) {
                    self.plan.borrow_mut().certificate_changed(self.process_now());
                    self.plan_changed.notify_one();
                }
                self.handle(event);
            }
            Input::Gather { query, replies } => self.gather(query, replies),
            Input::Query { to, body, replies } => self.query(to, body, replies),
            Input::Stop => return false,
        }
        true
    }

    fn gather(&self, query: Option<Vec<u8>>, replies: mpsc::UnboundedSender<GatherReply>) {
        let (mut asked, mut cut_off) = (Vec::new(), Vec::new());
        for member in self.node.borrow().members().filter(|member| member.state() != State::Left) {
            // The same rule as in the cluster's state machine: a query goes to all members that this one has dialed. A
            // request that only waits for earlier gossip to be processed goes only to members that share a hashing key.
            let node = self.node.borrow();
            let channel = match query {
                Some(_) => member.dialled,
                None => member.channel(&node.settings().keys),
            };
            let list = if channel.is_some() { &mut asked } else { &mut cut_off };
            list.push(member.name.clone());
        }
        // If the caller has gone, the replies are dropped.
        let _ = replies.send(GatherReply::Expected { asked, cut_off });
        let number = self.next_gather.replace(self.next_gather.get() + 1);
        self.gathers.borrow_mut().insert(number, replies);
        self.handle(NodeEvent::Gather { number, query });
    }

    fn query(&self, to: NodeId, body: Vec<u8>, replies: mpsc::UnboundedSender<GatherReply>) {
        let dialled = self.node.borrow().members().find(|member| member.node == to).and_then(|member| member.dialled);
        let Some(link) = dialled else { return };
        if self.links.borrow().get(&link).is_none_or(|link| link.is_busy()) {
            return;
        }
        let number = self.next_gather.replace(self.next_gather.get() + 1);
        self.gathers.borrow_mut().insert(number, replies);
        self.send(&[link], &Message::Query { number, body }, false);
    }

    pub(super) fn check_deadlines(&self) {
        let now = self.process_now();
        for link in self.links.borrow().values() {
            link.check_deadlines(now);
        }
        self.gathers.borrow_mut().retain(|_, replies| !replies.is_closed());
        self.asks.borrow_mut().retain(|_, replies| !replies.is_closed());
    }

    /// Feeds one event to the cluster's state machine, performs its effects, and handles the events that result.
    pub(super) fn handle(&self, event: NodeEvent) {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let now = self.process.time.now();
            let effects = self.node.borrow_mut().handle(&self.process.cache, event, now, &mut crate::random::rng());
            self.perform(effects, &mut events);
        }
    }

    /// Lets the cluster's state machine send the gossip that it has collected.
    pub(super) fn flush(&self) {
        let now = self.process.time.now();
        let effects = self.node.borrow_mut().flush(&self.process.cache, now);
        let mut events = VecDeque::new();
        self.perform(effects, &mut events);
        while let Some(event) = events.pop_front() {
            self.handle(event);
        }
    }
}
