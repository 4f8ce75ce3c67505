//! The messages between members. `wire` encodes them.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::search_cache::update::SearchUpdate;
use crate::store::{Conclusion, Digest, Fact, NameKey, Verdict};
use crate::time::Tick;

/// The newest protocol version of this build.
pub const PROTOCOL: u16 = 1;
/// The oldest protocol version that this build still speaks.
pub const OLDEST_PROTOCOL: u16 = 1;

/// The feature bit of a joining member that is about to restore a state file.
pub(crate) const RESTORING: u64 = 0b001_0000;

/// Identifies one member process: a random number, new at every start, so that a restarted pod is never confused with
/// its previous process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct NodeId(pub u64);

/// Identifies a hashing key without revealing it ([`crate::store::Keys`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyId(pub u64);

/// The hashing keys of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyIds {
    /// The key for hashing new entries.
    pub current: KeyId,
    /// The key before the last rotation, while it is still accepted.
    pub previous: Option<KeyId>,
}

impl KeyIds {
    /// Returns whether entries hashed with `key` are usable here.
    pub fn accepts(&self, key: KeyId) -> bool {
        self.current == key || self.previous == Some(key)
    }
}

/// The stage in a member's life from start to shutdown. It only moves forward.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberPhase {
    /// The member is copying the other members' cache entries, and serves no clients yet.
    Joining,
    Joined,
    /// The member is shutting down.
    Leaving,
}

/// The first message on a connection, from both sides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The oldest protocol version that the member speaks.
    pub oldest: u16,
    /// The newest protocol version that the member speaks.
    pub newest: u16,
    /// One bit for each optional part of the protocol. A part is used if both sides know it. Members of 0.10.0 set
    /// the bits 0 to 6, so a new part needs a higher one.
    pub features: u64,
    /// `cluster.name`; members of other clusters are refused.
    pub cluster: String,
    pub node: NodeId,
    /// `cluster.nodeName`, at most 255 bytes.
    pub name: String,
    pub keys: KeyIds,
    /// The member's cluster time.
    pub now: Tick,
    pub phase: MemberPhase,
    /// The number of failed binds that the member holds.
    pub entries: u32,
    /// The port that the member listens on. The other side dials it back there, at the address that the connection came
    /// from.
    pub port: u16,
}

/// The reason why a connection is refused; sent instead of a `Hello`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HelloRefusal {
    /// `cluster.name` differs.
    OtherCluster,
    /// No common protocol version.
    Protocol,
    /// The node has connected to itself.
    Myself,
    /// The limit of connections is reached.
    TooMany,
    /// A reason that only a later version knows.
    Other(u16),
}

/// Identifies a request for a lease (permission to try a password at the directory). The asking member chooses it,
/// unique until that member restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AskId(pub u64);

/// The coordinating member's answer to a request for a lease (permission to try a password at the directory).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaseAnswer {
    /// Ask the directory, and report the outcome.
    Granted,
    /// Ask the directory. No report is needed, because no other attempt waits for the outcome.
    Free,
    /// An identical attempt is under way. Another answer follows.
    Waiting,
    /// Answer the client with this earlier response of the directory; do not ask the directory.
    Verdict(Arc<Verdict>),
    /// The coordinator cannot decide: it does not have the hashing key, coordinates too many attempts, or is not
    /// serving.
    Unable,
}

/// Checksums over parts of a member's cache, used to find the entries that two members do not share. The tree has a
/// root with 256 branches of 256 leaves each. Sums of 0 are omitted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sums(pub Vec<(u8, u64)>);

/// Identifies a comparison of two members' caches; chosen by the member that began it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SyncId(pub u32);

/// One leaf of the tree of cache checksums, with a fingerprint of each cache entry on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leaf {
    /// The number of the leaf's branch times 256, plus the leaf's position on that branch.
    pub index: u16,
    /// In ascending order.
    pub fingerprints: Vec<u64>,
}

/// An address at which a member can probably be reached. Only its certificate proves that it is a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Introduction {
    pub node: NodeId,
    pub address: SocketAddr,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    Hello(Hello),
    Refused(HelloRefusal),
    /// Cache entries, hashed with the sender's keys. Pushed as they are learned, and sent in reply to `Want` and
    /// `Leaves`.
    Facts {
        /// The sender's cluster time. TTLs count from then, so the time in transit does not lengthen them.
        sent: Tick,
        /// At most as many cache entries as fit in one frame.
        facts: Vec<Fact>,
    },
    /// Asks for a copy of the other member's whole cache, from `cursor` on.
    SnapshotRequest {
        /// 0 at the start, then `next` of the last part.
        cursor: u64,
    },
    /// The answer to `SnapshotRequest`.
    SnapshotPart {
        sent: Tick,
        facts: Vec<Fact>,
        /// The cursor of the next request; `None` in the last part.
        next: Option<u64>,
    },
    /// Begins a comparison of the two members' caches. It covers all entries that were created no later than `cut` and
    /// do not expire soon.
    Compare {
        sync: SyncId,
        cut: Tick,
        /// The checksum at the root of the sender's Merkle tree, which covers all compared cache entries.
        root: u64,
    },
    /// The answer to `Compare` if the checksums of the two caches are equal.
    Same {
        sync: SyncId,
    },
    /// The answer to `Compare` if the checksums of the two caches differ: the checksums of the branches of the sender's
    /// Merkle tree.
    Branches {
        sync: SyncId,
        sums: Sums,
    },
    /// Asks for the checksums of the leaves on these branches of the Merkle tree.
    Descend {
        sync: SyncId,
        cut: Tick,
        branches: Vec<u8>,
    },
    /// The checksums of the leaves on one branch of the Merkle tree. The answer to `Descend` is one such message for
    /// each branch.
    LeafSums {
        sync: SyncId,
        branch: u8,
        sums: Sums,
        /// True if this is the last of the branches that `Descend` asked for.
        last: bool,
    },
    /// The fingerprints of the sender's cache entries on Merkle tree leaves that differ. The other side sends the
    /// entries that the sender lacks, and then asks with `Want` for those that it lacks itself.
    Leaves {
        sync: SyncId,
        cut: Tick,
        leaves: Vec<Leaf>,
    },
    /// The answer to `Leaves`, sent after the cache entries that the other side lacks: the fingerprints of the entries
    /// that the sender of this message lacks.
    Want {
        sync: SyncId,
        leaves: Vec<Leaf>,
    },
    /// Asks the coordinator of a name for permission to try a password at the directory.
    Ask {
        ask: AskId,
        /// The hashing key of `name` and `digest`.
        key: KeyId,
        name: NameKey,
        digest: Digest,
    },
    /// The coordinator's answer to `Ask`. After `Waiting` another one follows.
    Answer {
        ask: AskId,
        answer: LeaseAnswer,
    },
    /// The outcome of a bind that the coordinating member allowed the sender to forward to the directory.
    Concluded {
        ask: AskId,
        conclusion: Conclusion,
    },
    /// The sender no longer waits for an answer to its `Ask`. If permission was granted, the sender has not forwarded
    /// the bind.
    Withdraw {
        ask: AskId,
    },
    /// Asks for `Passed` once the receiver has processed everything that the sender sent before.
    Barrier {
        number: u64,
    },
    /// The answer to `Barrier`.
    Passed {
        number: u64,
    },
    /// A question from the sender's admin API.
    Query {
        number: u64,
        /// JSON.
        body: Vec<u8>,
    },
    /// The answer to `Query`.
    Reply {
        number: u64,
        /// JSON. Contains names, so it must not be logged.
        body: Vec<u8>,
    },
    /// Checks the connection and compares clocks.
    Ping {
        /// The sender's cluster time.
        now: Tick,
        /// Repeated in the pong.
        number: u64,
    },
    /// The answer to `Ping`.
    Pong {
        /// The sender's cluster time.
        now: Tick,
        number: u64,
        /// The number of failed binds that the sender holds.
        entries: u32,
    },
    /// The sender's phase or keys have changed.
    Update {
        phase: MemberPhase,
        keys: KeyIds,
    },
    /// An update of the sender's search cache.
    Searches {
        /// The sender's cluster time.
        sent: Tick,
        update: SearchUpdate,
    },
    /// The other members that the sender is connected with.
    Introductions(Vec<Introduction>),
    /// A message that this version cannot read and may skip.
    Unknown(u8),
}
