//! Checks the guarantees of a cluster of up to six nodes in a faulty network, on one thread and from one seed.
//!
//! Every node is the real [`bindproxy_core::cluster::node::Node`] with a real negative cache, and every bind runs the
//! real [`bindproxy_core::decision::flow::Flow`] (`session`). The rest is simulated, in virtual microseconds:
//! * clocks that are up to an hour apart, and drift;
//! * connections that have latency, stall, break and overflow, and partitions in one direction or both;
//! * processes that crash, hang, leave, join and are replaced, and rotations of the hashing key;
//! * one directory that locks accounts, and clients that send the same old password to several nodes at once.
//!
//! `model` is the oracle. From what sessions and administrators see, it works out what each node must know, and checks:
//! * I1: A password that a node must know to be wrong does not reach the directory. While all members see each other,
//!   the whole cluster makes one attempt at a time (single-flight), and none during the TTL of a failure.
//! * I2: No bind is refused after the TTL of its failure. Nor is it refused because of an attempt from before a
//!   password change, flush or success that the node must know of.
//! * I3: Nothing is refused that the directory did not refuse.
//! * No bind waits forever, and no lease is lost. After all faults have ended, all nodes have the same cache, and list
//!   exactly the living members.
//!
//! A node *must* know a fact once it has been connected to a node that knew it, without a fault, for the longest time
//! that a message can take. After a fault, it must know the fact once anti-entropy has had the time to repair the loss.
//! A pause that breaks no link triggers no anti-entropy, so after it a node need only know what the other one gossiped.
//!
//! [`run_with_state_files`] adds restarts of one member and of all, from files of different ages, on hosts whose clocks
//! are wrong and are set forwards and backwards. A restarted member must know the purges that it knew when it wrote its
//! file, and the failures and successes too unless clocks disagree. In these runs, a purge also invalidates failures
//! that are earlier in real time, whatever their timestamps say.
//!
//! [`run_single_pod`] runs the same world with one pod and no cluster, for hours instead of a minute. There, and in a
//! cluster of one member, `exact_model` also checks that the store gives exactly the answers that its rules call for.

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

/// A fault that is built into the simulation on purpose, so that a test sees the checks fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A member restarts the TTL of every failure that it receives.
    LivesStartAnew,
    /// Facts that invalidate failures are never gossiped.
    InvalidationsAreLost,
    /// Sessions never ask the coordinator for a lease.
    NobodyAsks,
    /// Coordinators never get the outcome of an attempt.
    ConclusionsAreLost,
    /// Gossip is dropped unnoticed, and there is no anti-entropy.
    FactsAreLost,
    /// No process notices that a connection has ended.
    EndsAreUnnoticed,
    /// A lease is dropped instead of given back, now and then.
    LeasesAreForgotten,
    /// Sessions that waited for a member which has died all go to the directory, without a new lease.
    SurvivorsGoAlone,
    /// The store occasionally rejects a password because of another password's cached failure.
    OtherPasswordsAreRefused,
    /// The store is given `ttl` as its `max_ttl`.
    TtlsDoNotGrow,
    /// The store is not told that there are several servers, of which one may not know a new password yet.
    ReplicasAreBelieved,
    /// A rotation leaves the store without the previous hashing key.
    PreviousKeyIsDropped,
    /// A password change is reported for another name.
    ChangesMissTheirName,
    /// Binds of LDAPv2 are taken for those of LDAPv3.
    VersionsAreMixed,
    /// An attempt without an answer is reported as refused.
    SilenceIsARefusal,
    /// The answers for each name seem to come from a different server, so that no server is seen to reject all users.
    OutagesAreNotNoticed,
    /// A member starts without the facts of its state file.
    FilesAreIgnored,
    /// A member merges its state file without adjusting the timestamps, although it then adopts the other members'
    /// time.
    FilesKeepTheirStamps,
}

/// Runs one seed of a cluster, optionally with an injected fault.
pub fn run(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_as(Deployment::Cluster, seed, fault)
}

/// Runs one seed of a cluster whose members restart from their state files, optionally with an injected fault.
pub fn run_with_state_files(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_as(Deployment::ClusterWithStateFiles, seed, fault)
}

/// Runs one seed of a pod without a cluster, optionally with an injected fault.
pub fn run_single_pod(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_as(Deployment::SinglePod, seed, fault)
}

fn run_as(deployment: Deployment, seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    // After a violation, repeat the run with a log of the events.
    World::new(deployment, seed, fault, false).run().or_else(|_| World::new(deployment, seed, fault, true).run())
}
