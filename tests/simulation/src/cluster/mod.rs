//! Checks the guarantees of a cluster of up to six nodes in a faulty network, on one thread and from one seed.
//!
//! Every node is the real [`bindproxy_core::cluster::node::Node`] with a real negative cache, and every bind runs the
//! real [`bindproxy_core::decision::flow::Flow`] (`session`). The rest is simulated, in virtual microseconds:
//! * clocks that are up to an hour apart, and drift;
//! * connections that have latency, stall, break and overflow, and partitions in one direction or both;
//! * processes that crash, hang, leave, join and are replaced, and rotations of the hashing key;
//! * one directory that locks accounts, and clients that send the same old password to several nodes at once.
//!
//! `model` is the reference. From what sessions and administrators see, it works out what each node must know, and
//! checks:
//! * I1: A password that a node must know to be wrong does not reach the directory. While all members see each other,
//!   the whole cluster makes one attempt at a time (single-flight), and none during the TTL of a failure.
//! * I2: No bind is refused after the TTL of its failure. Nor is it refused because of an attempt from before a
//!   password change, flush or success that the node must know of.
//! * I3: Nothing is refused that the directory did not refuse.
//! * No bind waits forever, and no lease (permission to forward a bind) is lost. After all faults have ended, all nodes
//!   have the same cache, and list exactly the living members.
//!
//! A node *must* know a gossiped cache update once it has been connected to a node that knew it, without a network
//! fault, for the longest time that a message can take. After a fault, it must know the update once anti-entropy (the
//! comparison of two nodes' caches) has had time to repair the loss. A pause that breaks no connection triggers no
//! anti-entropy, so after it a node need only know what the other one gossiped.
//!
//! [`run_with_state_files`] adds restarts of one member and of all, from state files of different ages, on hosts whose
//! clocks are wrong and are set forwards and backwards. A restarted member must know the purges (clearings of cached
//! failures) that it knew when it wrote its file, and the failures and successes too unless clocks disagree. In these
//! runs, a purge also invalidates failures that are earlier in real time, whatever their timestamps say.
//!
//! [`run_single_pod`] runs the same world with one pod and no cluster, for hours instead of a minute. There, and in a
//! cluster of one member, `exact_model` also checks that the negative cache gives exactly the answers that its rules
//! call for.

mod clients;
mod exact_model;
mod input;
mod model;
mod network;
mod node_thread;
mod plan;
mod process;
mod session;
mod single_pod;
mod state_files;
mod troubles;
mod world;

use self::world::World;
use super::{Report, Violation};

#[derive(Clone, Copy, Debug)]
enum Deployment {
    Cluster,
    ClusterWithStateFiles,
    SinglePod,
}

/// A bug that is injected on purpose, to show that the simulation's checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A member restarts the TTL of every failure that it receives.
    LivesStartAnew,
    /// Cache updates that invalidate failures, such as flushes and successes, are never gossiped.
    InvalidationsAreLost,
    /// Sessions never ask the coordinating member for permission to forward a bind.
    NobodyAsks,
    /// Coordinating members never learn the outcome of a bind that they permitted.
    ConclusionsAreLost,
    /// Gossip is dropped unnoticed, and members never compare their caches to repair the loss.
    FactsAreLost,
    /// No process notices that a connection has ended.
    EndsAreUnnoticed,
    /// A session occasionally drops its lease (permission to forward a bind) instead of returning it.
    LeasesAreForgotten,
    /// Sessions that waited for a member which has died all forward their binds, without asking for permission again.
    SurvivorsGoAlone,
    /// The negative cache occasionally rejects a password because of another password's cached failure.
    OtherPasswordsAreRefused,
    /// The negative cache is given `ttl` as its `max_ttl`, so TTLs never grow.
    TtlsDoNotGrow,
    /// The negative cache is not told that there are several servers, of which one may not know a new password yet.
    ReplicasAreBelieved,
    /// A key rotation leaves the negative cache without the previous hashing key.
    PreviousKeyIsDropped,
    /// A password change is reported to the negative cache under the wrong name.
    ChangesMissTheirName,
    /// Binds of LDAPv2 are taken for those of LDAPv3.
    VersionsAreMixed,
    /// A bind that the directory never answered is reported as rejected.
    SilenceIsARefusal,
    /// The answers for each name seem to come from a different server, so that no server is seen to reject all users.
    OutagesAreNotNoticed,
    /// A member starts without the cache contents from its state file.
    FilesAreIgnored,
    /// A member merges its state file without adjusting the timestamps, although it then adopts the other members'
    /// time.
    FilesKeepTheirStamps,
}

/// Runs the cluster simulation for one seed, optionally with an injected bug.
pub fn run(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_as(Deployment::Cluster, seed, fault)
}

/// Runs the cluster simulation for one seed, with members that restart from their state files, and optionally with an
/// injected bug.
pub fn run_with_state_files(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_as(Deployment::ClusterWithStateFiles, seed, fault)
}

/// Simulates a pod without a cluster for one seed, optionally with an injected bug.
pub fn run_single_pod(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_as(Deployment::SinglePod, seed, fault)
}

fn run_as(deployment: Deployment, seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    // After a violation, repeat the run with a log of the events.
    World::new(deployment, seed, fault, false).run().or_else(|_| World::new(deployment, seed, fault, true).run())
}
