//! Up to six nodes, one thread, one seed: what a cluster promises, in a network that breaks.
//!
//! Every node is the real [`bindproxy_core::cluster::node::Node`] with a real cache, and every bind takes the real
//! [`bindproxy_core::decision::flow::Flow`] (`session`). Around them virtual time runs
//! in microseconds: clocks an hour apart that drift, connections with latencies that stall, break and
//! overflow, partitions of one direction or both, processes that crash, hang, leave, join and are
//! replaced, hashing keys that roll, one model directory that locks accounts, and clients that present the same
//! old password at several nodes in one instant.
//!
//! `model` believes what the cluster must believe, from what sessions and administrators see, and checks:
//! * I1: nothing that a node must know to be wrong reaches the directory; while everybody sees everybody, one
//!   attempt at a time over all nodes, and none in the life of a failure.
//! * I2: no refusal beyond the life of the failure that it rests on, none that rests on an attempt from before
//!   a change, a flush or a success of which the node must know.
//! * I3: nothing is refused that the directory did not refuse.
//! * Nobody waits for ever, no lease is lost; after everything has healed all nodes hold the same, and see
//!   exactly those who live.
//!
//! What a node *must* know is what was known to one that it was in touch with, undisturbed, for as long as
//! anything may be on its way; after a disturbance, once a comparison had the time to repair it. A pause that
//! breaks no link causes no comparison: after it, a node must know what the other one told.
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
mod troubles;
mod world;

use self::world::World;
use super::{Report, Violation};

#[derive(Clone, Copy, Debug)]
enum Deployment {
    Cluster,
    SinglePod,
}

/// A fault that is built into the simulation on purpose, so that a test sees the checks fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A receiver starts every failure's life anew.
    LivesStartAnew,
    /// What forgives is never told.
    PardonsAreLost,
    /// Sessions never ask the owner.
    NobodyAsks,
    /// Owners never hear what came of an attempt.
    ConclusionsAreLost,
    /// Facts are dropped, nobody notices, and nobody compares.
    FactsAreLost,
    /// The end of a connection is noticed by nobody.
    EndsAreUnnoticed,
    /// A lease is dropped instead of given back, now and then.
    LeasesAreForgotten,
    /// Sessions that waited for a member which ended go to the directory, each on its own.
    SurvivorsGoAlone,
    /// The store's answer is given to another password, now and then.
    StrangersAreRefused,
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
    /// The answers about each name seem to come from another server, so that none is seen to refuse everybody.
    OutagesAreNotNoticed,
}

/// Runs one seed of a cluster, with a fault built in or without.
pub fn run(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_as(Deployment::Cluster, seed, fault)
}

/// Runs one seed of a pod without a cluster, with a fault built in or without.
pub fn run_single_pod(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_as(Deployment::SinglePod, seed, fault)
}

fn run_as(deployment: Deployment, seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    // After a violation the same run again, this time writing down what happens.
    World::new(deployment, seed, fault, false).run().or_else(|_| World::new(deployment, seed, fault, true).run())
}
