//! Negotiates the protocol between two members. Does no I/O.

use bindproxy_core::cluster::message::{Hello, HelloRefusal};

/// The protocol that both sides of a connection use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Agreed {
    /// The newest version that both know.
    pub protocol: u16,
    /// The optional protocol features that both members know.
    pub features: u64,
}

/// Returns what two members agree on. Both sides come to the same result.
///
/// The error is the reason why they cannot talk; it is sent to the other side.
pub fn negotiate(mine: &Hello, theirs: &Hello) -> Result<Agreed, HelloRefusal> {
    if mine.cluster != theirs.cluster {
        return Err(HelloRefusal::OtherCluster);
    }
    if mine.node == theirs.node {
        return Err(HelloRefusal::Myself);
    }
    let protocol = mine.newest.min(theirs.newest);
    if protocol < mine.oldest.max(theirs.oldest) {
        return Err(HelloRefusal::Protocol);
    }
    Ok(Agreed { protocol, features: mine.features & theirs.features })
}

#[cfg(test)]
mod tests {
    use bindproxy_core::cluster::message::{KeyId, KeyIds, MemberPhase, NodeId};
    use bindproxy_core::time::Tick;

    use super::*;

    fn hello(node: u64, oldest: u16, newest: u16, features: u64) -> Hello {
        Hello {
            oldest,
            newest,
            features,
            cluster: "mail/corp".to_owned(),
            node: NodeId(node),
            name: format!("corp-{node}"),
            keys: KeyIds { current: KeyId(1), previous: None },
            now: Tick(0),
            phase: MemberPhase::Joined,
            entries: 0,
            port: 7946,
        }
    }

    #[test]
    fn the_newest_protocol_and_the_features_that_both_know_are_used() {
        let (older, newer) = (hello(1, 1, 2, 0b011), hello(2, 2, 5, 0b110));
        let agreed = Ok(Agreed { protocol: 2, features: 0b010 });
        assert_eq!(negotiate(&older, &newer), agreed);
        assert_eq!(negotiate(&newer, &older), agreed);
    }

    #[test]
    fn without_a_common_protocol_both_sides_refuse() {
        let (older, newer) = (hello(1, 1, 2, 0), hello(2, 3, 5, 0));
        assert_eq!(negotiate(&older, &newer), Err(HelloRefusal::Protocol));
        assert_eq!(negotiate(&newer, &older), Err(HelloRefusal::Protocol));
    }

    #[test]
    fn members_of_other_clusters_are_refused_before_anything_else() {
        let mine = hello(1, 1, 1, 0);
        let other = Hello { cluster: "mail/other".to_owned(), ..hello(1, 9, 9, 0) };
        assert_eq!(negotiate(&mine, &other), Err(HelloRefusal::OtherCluster));
    }

    #[test]
    fn a_node_recognises_itself_by_its_random_id_and_not_by_its_name() {
        let mine = hello(1, 1, 1, 0);
        assert_eq!(negotiate(&mine, &mine), Err(HelloRefusal::Myself));
        let restarted = Hello { node: NodeId(9), ..mine.clone() };
        assert!(negotiate(&mine, &restarted).is_ok());
    }
}
