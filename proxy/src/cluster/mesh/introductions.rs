//! Members introduce each other, so that knowing one of them is enough.
//!
//! A Deployment replaces its pods faster than a cached DNS answer expires. The new pods discover only the old pods, and
//! without introductions each would be alone once those have gone.

use bindproxy_core::cluster::event::Direction;
use bindproxy_core::cluster::message::{Introduction, MemberPhase, Message};
use bindproxy_core::cluster::wire::MAX_INTRODUCTIONS;

use super::Mesh;
use super::link::Link;

/// Sends a newly connected member the list of the other members that have connected to this one. So of any two such
/// members, the later one learns of the earlier one.
///
/// The list has the addresses from which the members connected. An address that this member has dialled may belong to a
/// Service, which leads to a different pod each time.
pub(super) fn send(mesh: &Mesh, to: &Link) {
    if to.is_busy() {
        return;
    }
    let mut members = Vec::new();
    for link in mesh.links.borrow().values() {
        if link.direction == Direction::Accepted && link.node != to.node && !link.has_said_goodbye.get() {
            members.push(Introduction { node: link.node, address: link.listens });
        }
    }
    members.truncate(MAX_INTRODUCTIONS);
    if !members.is_empty() {
        mesh.send(&[to.id], &Message::Introductions(members), false);
    }
}

pub(super) fn on_message(mesh: &Mesh, from: &Link, message: &Message) {
    match message {
        Message::Introductions(members) => {
            mesh.plan.borrow_mut().introduced(members, mesh.process_now());
            mesh.plan_changed.notify_one();
        }
        // Each member starts an anti-entropy comparison every 10 s. It then gets the list of members again, so that it
        // retries those that it could not reach.
        Message::Compare { .. } => send(mesh, from),
        Message::Update { phase: MemberPhase::Leaving, keys: _ } => from.has_said_goodbye.set(true),
        _ => {}
    }
}
