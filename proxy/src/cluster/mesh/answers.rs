//! Reports the results of connection attempts to the cluster overview.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use bindproxy_core::cluster::node::Node;
use bindproxy_help_desk::api::MissingReason;

use super::dial_plan::{DialPlan, Failure};
use crate::cluster::overview::Answer;

/// Returns what has answered at each address that was dialed.
pub(super) fn of(node: &Node, plan: &DialPlan, own_name: &str) -> BTreeMap<SocketAddr, Answer> {
    let answer = |result| match result {
        Ok(run) => node.members().find(|member| member.node == run).map(|member| Answer::Member(member.name.clone())),
        Err(Failure::Myself | Failure::Hairpin) => Some(Answer::Member(own_name.to_owned())),
        Err(Failure::Unreachable) => Some(Answer::Failed(MissingReason::Unreachable)),
        Err(Failure::NotAMember) => Some(Answer::Failed(MissingReason::Rejected)),
        Err(Failure::Incompatible) => Some(Answer::Failed(MissingReason::Incompatible)),
        Err(Failure::Alias) => None,
    };
    plan.results().filter_map(|(address, result)| Some((address, answer(result)?))).collect()
}
