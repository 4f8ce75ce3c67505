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
