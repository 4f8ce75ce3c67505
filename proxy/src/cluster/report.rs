//! The cluster as one node sees it, in the format of the admin API.

use std::collections::BTreeSet;

use bindproxy_core::cluster::members::{Member, State};
use bindproxy_core::cluster::message::{KeyIds, MemberPhase, NodeId};
use bindproxy_core::cluster::node::Node;
use bindproxy_help_desk::api::{ClusterReport, MemberReport, MemberStanding, Mode};
use bindproxy_status::MemberState;

pub(super) fn of(node: &Node, unlisted: &BTreeSet<NodeId>) -> ClusterReport {
    let settings = node.settings();
    ClusterReport {
        name: settings.cluster.clone(),
        node: settings.name.clone(),
        joined: node.phase() != MemberPhase::Joining,
        members: node.members().map(|it| member(it, &settings.keys, unlisted)).collect(),
        missing: Vec::new(),
    }
}

fn member(member: &Member, own_keys: &KeyIds, unlisted: &BTreeSet<NodeId>) -> MemberReport {
    MemberReport {
        name: member.name.clone(),
        state: match member.state() {
            State::Alive => MemberState::Alive,
            State::Suspect => MemberState::Suspect,
            State::Left => MemberState::Left,
        },
        standing: match member.phase {
            MemberPhase::Joining => MemberStanding::Joining,
            MemberPhase::Joined => MemberStanding::Joined,
            MemberPhase::Leaving => MemberStanding::Leaving,
        },
        entries: u64::from(member.entries),
        mode: Mode::Unknown,
        unlisted: unlisted.contains(&member.node),
        different_key: member.has_different_key(own_keys),
        removed: false,
        comparison: None,
        lockout: None,
    }
}

/// Returns true if a member that was serving clients while it was cut off from this one is reachable again.
///
/// A member is also suspect while it joins and after it has crashed, but it forwards no binds then.
pub(super) fn ends_partition(earlier: &ClusterReport, later: &ClusterReport) -> bool {
    let is = |it: &MemberReport, state| it.state == state && it.standing != MemberStanding::Joining;
    let is_back = |name| later.members.iter().any(|it| it.name == name && is(it, MemberState::Alive));
    earlier.joined && earlier.members.iter().any(|it| is(it, MemberState::Suspect) && is_back(it.name.as_str()))
}

#[cfg(test)]
mod tests {
    use MemberStanding::{Joined, Joining};
    use MemberState::{Alive, Suspect};

    use super::*;

    fn report(other: Option<(MemberState, MemberStanding)>) -> ClusterReport {
        let member = |(state, standing)| MemberReport {
            name: "b".to_owned(),
            state,
            standing,
            entries: 0,
            mode: Mode::Unknown,
            unlisted: false,
            different_key: false,
            removed: false,
            comparison: None,
            lockout: None,
        };
        let members = other.map(member).into_iter().collect();
        ClusterReport { name: "corp".to_owned(), node: "a".to_owned(), joined: true, members, missing: Vec::new() }
    }

    #[test]
    fn a_partition_ends_when_a_serving_member_returns_but_not_when_a_member_joins_crashes_or_restarts() {
        let (cut_off, whole) = (report(Some((Suspect, Joined))), report(Some((Alive, Joined))));
        assert!(ends_partition(&cut_off, &whole));
        assert!(!ends_partition(&whole, &whole) && !ends_partition(&cut_off, &cut_off));
        assert!(!ends_partition(&report(Some((Suspect, Joining))), &whole));
        assert!(!ends_partition(&ClusterReport { joined: false, ..cut_off.clone() }, &whole));
        assert!(!ends_partition(&cut_off, &report(None)));
        assert!(!ends_partition(&cut_off, &report(Some((Alive, Joining)))));
    }
}
