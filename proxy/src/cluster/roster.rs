//! The processes of the other members, for the code that exchanges statistics with them.

use bindproxy_core::cluster::message::{MemberPhase, NodeId};
use bindproxy_core::cluster::node::Node;

/// Another member with which there is a connection.
#[derive(Clone, Debug)]
pub struct Peer {
    pub run: NodeId,
    pub name: String,
    pub phase: MemberPhase,
    /// False if the peer has another hashing key, and while this member cannot send to it.
    pub shares_statistics: bool,
    pub has_different_key: bool,
}

/// Returns the peers, sorted by name.
pub(super) fn of(node: &Node) -> Vec<Peer> {
    let mut peers = Vec::new();
    for member in node.members().filter(|member| member.dialled.is_some() || member.accepted.is_some()) {
        let shares_statistics = member.channel(&node.settings().keys).is_some();
        peers.push(Peer {
            run: member.node,
            name: member.name.clone(),
            phase: member.phase,
            shares_statistics,
            has_different_key: member.has_different_key(&node.settings().keys),
        });
    }
    peers.sort_by(|one, other| one.name.cmp(&other.name));
    peers
}

/// Returns a warning if some of the `peers` share no hashing key with this member.
pub fn key_warning(peers: &[Peer]) -> Option<String> {
    let names: Vec<&str> = peers.iter().filter(|it| it.has_different_key).map(|it| it.name.as_str()).collect();
    (!names.is_empty()).then(|| {
        format!(
            "this member shares no failures with {}, because their hashing keys differ, so each of them forwards an old \
             password; give all members the same cache.keyFile",
            names.join(", ")
        )
    })
}
