//! The interface of the rest of the process to the cluster's thread. A bind waits only in [`Question::reply`].

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use bindproxy_core::cluster::coordinators::{Coordinator, Coordinators};
use bindproxy_core::cluster::event::{NodeEvent, Permission};
use bindproxy_core::cluster::message::{AskId, KeyIds, NodeId};
use bindproxy_core::cluster::waiter::PeerWaiter;
use bindproxy_core::search_cache::update::SearchUpdate;
use bindproxy_core::store::{Conclusion, Credential, Delivery, Release, StoreEffect};
use bindproxy_help_desk::api::ClusterReport;
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::peers::{Awaited, Gathered, Peers};
use super::pending_updates::PendingUpdates;
use super::report::ends_partition;
use super::roster::Peer;
use crate::config::Coordination;
use crate::metrics::ClusterMetrics;
use crate::tls::PeerTls;

/// The maximum number of [`Input::Learned`]s that may be queued. The cluster's thread takes a thousand at a time; if it
/// is this far behind, failures are dropped, and anti-entropy (a comparison with the other members) makes up for them.
const MAX_PENDING_GOSSIP: usize = 65_536;

/// An input of the cluster's thread.
pub(super) enum Input {
    /// This process's cache has added or removed entries.
    Learned(Vec<StoreEffect>),
    /// Updates of the search cache are waiting. The cluster's thread must call [`ClusterHandle::take_searches`].
    Searches,
    /// A session asks the member that coordinates the binds of a name for permission to forward a bind.
    Ask { ask: AskId, credential: Credential, replies: mpsc::UnboundedSender<Permission> },
    /// An event that is passed directly to the cluster's state machine (the node).
    Event(NodeEvent),
    /// The admin API asks every member.
    Gather { query: Option<Vec<u8>>, replies: mpsc::UnboundedSender<GatherReply> },
    /// A query to one member. It has lower priority than gossip and permissions to forward a bind.
    Query { to: NodeId, body: Vec<u8>, replies: mpsc::UnboundedSender<GatherReply> },
    /// The cluster's thread has to end.
    Stop,
}

/// A reply to a question to every member.
pub(super) enum GatherReply {
    /// The node names of the members that are asked, and of those that cannot be reached.
    Expected { asked: Vec<String>, cut_off: Vec<String> },
    /// The answer of one member.
    From(String, Option<Vec<u8>>),
}

/// The obligation to report the outcome of a bind to the member that coordinates its name. If it is dropped without a
/// report, the bind counts as unanswered, and the next waiting bind gets permission to go to the directory.
#[derive(Debug)]
#[must_use = "dropping it reports a fault to the owner"]
pub struct Report {
    cluster: Arc<ClusterHandle>,
    ask: Option<AskId>,
}

impl Report {
    pub fn conclude(mut self, conclusion: Conclusion) {
        if let Some(ask) = self.ask.take() {
            self.cluster.tell(NodeEvent::Concluded { ask, conclusion });
        }
    }
}

impl Drop for Report {
    fn drop(&mut self) {
        if let Some(ask) = self.ask.take() {
            self.cluster.tell(NodeEvent::Concluded { ask, conclusion: Conclusion::Fault });
        }
    }
}

/// A request for permission to forward one bind, sent to the member that coordinates its name. If it is dropped before
/// the last reply, it is withdrawn.
#[must_use = "dropping it withdraws the question"]
pub struct Question {
    cluster: Arc<ClusterHandle>,
    ask: Option<AskId>,
    replies: mpsc::UnboundedReceiver<Permission>,
    told_to_wait: bool,
}

impl Question {
    /// Waits for the next reply. A [`Permission::Granted`] comes with the obligation to report the outcome.
    pub async fn reply(&mut self) -> (Permission, Option<Report>) {
        let permission = self.replies.recv().await.unwrap_or(Permission::Unable);
        if permission == Permission::Waiting {
            self.told_to_wait = true;
            return (permission, None);
        }
        let ask = self.ask.take();
        let report = (permission == Permission::Granted).then(|| Report { cluster: self.cluster.clone(), ask });
        (permission, report)
    }

    /// Repeats the request to the name's current coordinating member.
    pub fn ask_again(&mut self, credential: &Credential) {
        self.withdraw(false);
        *self = self.cluster.ask(credential);
    }

    /// Ends the request at its deadline. A coordinating member that has not replied at all is skipped until it sends
    /// something again.
    ///
    /// A request that is merely dropped says nothing about the coordinating member. If that member were skipped then,
    /// this member could forward a password while the coordinating member has an identical attempt in flight.
    pub fn time_out(&mut self) {
        self.withdraw(!self.told_to_wait);
    }

    fn withdraw(&mut self, timed_out: bool) {
        if let Some(ask) = self.ask.take() {
            self.cluster.tell(NodeEvent::Withdrawn { ask, timed_out });
        }
    }
}

impl Drop for Question {
    fn drop(&mut self) {
        self.withdraw(false);
    }
}

pub struct ClusterHandle {
    own_run: NodeId,
    peers: ArcSwap<Vec<Peer>>,
    inputs: mpsc::UnboundedSender<Input>,
    /// The number of queued [`Input::Learned`]s. The other inputs are bounded by the tasks that wait for them.
    pending: AtomicUsize,
    overran: AtomicBool,
    searches: Mutex<PendingUpdates>,
    next_ask: AtomicU64,
    coordinators: ArcSwapOption<Coordinators>,
    coordination: ArcSwap<Coordination>,
    tls: ArcSwap<PeerTls>,
    joined: watch::Sender<Option<bool>>,
    /// Shown by the admin API.
    report: ArcSwap<ClusterReport>,
    /// When a member that had been cut off last became reachable again.
    last_partition: Mutex<Option<Instant>>,
    left: AtomicBool,
    metrics: ClusterMetrics,
}

impl std::fmt::Debug for ClusterHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClusterHandle").field("joined", &*self.joined.borrow()).finish_non_exhaustive()
    }
}

impl ClusterHandle {
    /// Returns a handle, and its inputs for the cluster's thread.
    pub(super) fn new(
        own_run: NodeId,
        coordination: Coordination,
        tls: PeerTls,
        report: ClusterReport,
        metrics: ClusterMetrics,
    ) -> (Arc<Self>, mpsc::UnboundedReceiver<Input>) {
        let (inputs, receiver) = mpsc::unbounded_channel();
        let handle = Self {
            own_run,
            peers: ArcSwap::default(),
            inputs,
            pending: AtomicUsize::new(0),
            overran: AtomicBool::new(false),
            searches: Mutex::default(),
            next_ask: AtomicU64::new(1),
            coordinators: ArcSwapOption::empty(),
            coordination: ArcSwap::from_pointee(coordination),
            tls: ArcSwap::from_pointee(tls),
            joined: watch::Sender::new(None),
            report: ArcSwap::from_pointee(report),
            last_partition: Mutex::new(None),
            left: AtomicBool::new(false),
            metrics,
        };
        (Arc::new(handle), receiver)
    }

    /// Gossips what this process's cache learned or forgot to the other members. Never waits: failures that find no
    /// room are dropped, and anti-entropy repairs that.
    pub fn publish(&self, effects: Vec<StoreEffect>) {
        let delivery = effects.iter().map(StoreEffect::delivery).max().unwrap_or(Delivery::LocalOnly);
        if delivery == Delivery::LocalOnly {
            return;
        }
        if self.pending.fetch_add(1, Ordering::Relaxed) >= MAX_PENDING_GOSSIP && delivery == Delivery::BestEffort {
            self.pending.fetch_sub(1, Ordering::Relaxed);
            self.metrics.dropped.inc_by(effects.len() as u64);
            self.overran.store(true, Ordering::Release);
            return;
        }
        // If the cluster's thread is gone, the process is no longer a member.
        let _ = self.inputs.send(Input::Learned(effects));
    }

    /// Tells the other members an update of the search cache. Never waits.
    pub fn publish_searches(&self, update: SearchUpdate) {
        // The input is sent under the lock. Otherwise, another worker's request to wait until all members have
        // processed the updates could overtake it.
        let mut pending = self.searches.lock();
        if pending.push(update) {
            let _ = self.inputs.send(Input::Searches);
        }
    }

    pub(super) fn take_searches(&self) -> Vec<SearchUpdate> {
        self.searches.lock().take()
    }

    /// Returns whether another member has to be asked before the directory.
    pub fn is_owned_by_peer(&self, credential: &Credential) -> bool {
        let coordinators = self.coordinators.load();
        !matches!(**self.coordination.load(), Coordination::Local)
            && coordinators
                .as_ref()
                .is_some_and(|coordinators| matches!(coordinators.coordinator_of(credential), Coordinator::Other(_)))
    }

    /// Returns the number of members that serve binds, with this one.
    pub fn members(&self) -> u32 {
        self.coordinators.load().as_ref().map_or(1, |coordinators| coordinators.count())
    }

    /// Returns whether a bind is rejected when its name's coordinating member cannot be reached.
    pub fn is_strict(&self) -> bool {
        matches!(**self.coordination.load(), Coordination::Strict)
    }

    /// Asks the name's current coordinating member for permission to forward the bind to the directory.
    pub fn ask(self: &Arc<Self>, credential: &Credential) -> Question {
        let ask = AskId(self.next_ask.fetch_add(1, Ordering::Relaxed));
        let (replies, replied) = mpsc::unbounded_channel();
        // If the cluster's thread is gone, `replies` is dropped, which reads as `Unable`.
        let _ = self.inputs.send(Input::Ask { ask, credential: *credential, replies });
        Question { cluster: self.clone(), ask: Some(ask), replies: replied, told_to_wait: false }
    }

    /// Tells another member that its waiting bind now has an answer, or permission to go to the directory.
    pub fn released(&self, waiter: PeerWaiter, release: Release) {
        self.tell(NodeEvent::Released { waiter, release });
    }

    /// Asks every member on behalf of the admin API, and waits for at most `limit`. Without a query it only waits until
    /// each has processed what this process has sent so far.
    pub async fn gather(&self, query: Option<Vec<u8>>, limit: Duration) -> Gathered {
        let (replies, mut replied) = mpsc::unbounded_channel();
        let mut gathered = Gathered::default();
        // Unreachable members are not waited for.
        let mut unreachable = Vec::new();
        if self.inputs.send(Input::Gather { query, replies }).is_err() {
            return gathered;
        }
        // After the time limit, `missing` has the members that did not answer.
        let _ = tokio::time::timeout(limit, async {
            let mut expected = false;
            while !expected || !gathered.missing.is_empty() {
                match replied.recv().await {
                    Some(GatherReply::Expected { asked, cut_off }) => {
                        expected = true;
                        gathered.missing = asked;
                        unreachable = cut_off;
                    }
                    Some(GatherReply::From(name, body)) => {
                        if let Some(at) = gathered.missing.iter().position(|missing| *missing == name) {
                            gathered.missing.swap_remove(at);
                        }
                        gathered.answers.push((name, body));
                    }
                    None => return,
                }
            }
        })
        .await;
        gathered.missing.append(&mut unreachable);
        gathered.missing.sort();
        gathered
    }

    /// Asks one member. Returns `None` if its connection is missing or busy, or it has not answered within `limit`.
    pub async fn query(&self, to: NodeId, body: Vec<u8>, limit: Duration) -> Option<Vec<u8>> {
        let (replies, mut replied) = mpsc::unbounded_channel();
        self.inputs.send(Input::Query { to, body, replies }).ok()?;
        match tokio::time::timeout(limit, replied.recv()).await {
            Ok(Some(GatherReply::From(_, body))) => body,
            Ok(Some(GatherReply::Expected { .. }) | None) | Err(_) => None,
        }
    }

    pub fn own_run(&self) -> NodeId {
        self.own_run
    }

    pub fn peers(&self) -> Arc<Vec<Peer>> {
        self.peers.load_full()
    }

    pub(super) fn set_peers(&self, peers: Vec<Peer>) {
        self.peers.store(Arc::new(peers));
    }

    /// Uses new certificates, CAs or hashing keys from now on. Open connections stay.
    pub fn rotate(&self, tls: PeerTls, keys: KeyIds, coordination: Coordination) {
        self.tls.store(Arc::new(tls));
        self.coordination.store(Arc::new(coordination));
        self.tell(NodeEvent::Rotated(keys));
    }

    /// Waits until this process has joined the cluster. Returns whether it has copied all of the other members' state.
    pub async fn joined(&self) -> bool {
        let mut joined = self.joined.subscribe();
        let complete = joined.wait_for(Option::is_some).await.ok().and_then(|complete| *complete);
        complete.unwrap_or(false)
    }

    /// Returns `None` while this process joins the cluster, and afterward whether it has copied all of the other
    /// members' state.
    pub fn has_joined(&self) -> Option<bool> {
        *self.joined.borrow()
    }

    /// Begins to leave: hands all cached state over to the other members, and sends a goodbye message.
    /// [`Self::has_left`] tells when this is done.
    pub fn leave(&self) {
        self.tell(NodeEvent::Leave);
    }

    /// Returns whether all cached state has been handed over to the other members, or the cluster's thread has ended.
    pub fn has_left(&self) -> bool {
        self.left.load(Ordering::Acquire) || self.inputs.is_closed()
    }

    /// Ends the cluster's thread.
    pub fn stop(&self) {
        let _ = self.inputs.send(Input::Stop);
    }

    /// Returns this process's certificate and the CAs that it trusts for members.
    pub(super) fn tls(&self) -> Arc<PeerTls> {
        self.tls.load_full()
    }

    /// Notes that an [`Input::Learned`] was taken from the queue.
    pub(super) fn taken(&self) {
        self.pending.fetch_sub(1, Ordering::Relaxed);
    }

    /// Returns whether an input was dropped since the last call.
    pub(super) fn take_overrun(&self) -> bool {
        self.overran.swap(false, Ordering::AcqRel)
    }

    pub(super) fn set_coordinators(&self, coordinators: Coordinators) {
        self.coordinators.store(Some(Arc::new(coordinators)));
    }

    pub(super) fn set_report(&self, report: ClusterReport) {
        if ends_partition(&self.report.load(), &report) {
            *self.last_partition.lock() = Some(Instant::now());
        }
        self.report.store(Arc::new(report));
    }

    /// Returns the time since the last network partition ended, or `None` if none has.
    pub fn time_since_partition(&self) -> Option<Duration> {
        self.last_partition.lock().map(|at| at.elapsed())
    }

    pub(super) fn set_joined(&self, complete: bool) {
        // Only the first result of joining the cluster counts.
        self.joined.send_if_modified(|joined| {
            let first = joined.is_none();
            joined.get_or_insert(complete);
            first
        });
    }

    pub(super) fn set_left(&self) {
        self.left.store(true, Ordering::Release);
    }

    fn tell(&self, event: NodeEvent) {
        // If the cluster's thread is gone, the process is no longer a member.
        let _ = self.inputs.send(Input::Event(event));
    }
}

impl Peers for ClusterHandle {
    fn own_name(&self) -> Option<String> {
        Some(self.report.load().node.clone())
    }

    fn gather(&self, query: Option<Vec<u8>>, limit: Duration) -> Awaited<'_, Gathered> {
        Box::pin(self.gather(query, limit))
    }

    fn report(&self) -> Option<ClusterReport> {
        Some(ClusterReport::clone(&self.report.load()))
    }
}
