//! The runs of the other members, for those who exchange statistics with them.

use bindproxy_core::cluster::message::{MemberPhase, NodeId, STATISTICS};
use bindproxy_core::cluster::node::Node;

/// Another member with which there is a connection.
#[derive(Clone, Debug)]
pub struct Peer {
    pub run: NodeId,
    pub name: String,
    pub phase: MemberPhase,
    /// False for a release up to 0.5.0, for another hashing key, and while this member cannot send to it.
    pub shares_statistics: bool,
}

/// Returns them in the order of their names.
pub(super) fn of(node: &Node) -> Vec<Peer> {
    let mut peers = Vec::new();
    for member in node.members().filter(|member| member.dialled.is_some() || member.accepted.is_some()) {
        let shares_statistics = member.features & STATISTICS != 0 && member.channel(&node.settings().keys).is_some();
        peers.push(Peer { run: member.node, name: member.name.clone(), phase: member.phase, shares_statistics });
    }
    peers.sort_by(|one, other| one.name.cmp(&other.name));
    peers
}
