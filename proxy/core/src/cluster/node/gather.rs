//! Sends admin API queries to every member, and collects their answers.

use super::super::event::{LinkId, NodeEffect};
use super::super::message::Message;
use super::{Node, NodeStep, leave};

impl Node {
    /// Asks all reachable members. `ClusterHandle::gather` notices those that do not answer.
    pub(super) fn gather<S>(&mut self, step: &mut NodeStep<'_, S>, number: u64, query: Option<Vec<u8>>) {
        let (links, message) = match query {
            Some(body) => (self.members.dialled_links(), Message::Query { number, body }),
            None => {
                // A member without a common hashing key was sent no cache entries, so there is no need to wait until it
                // has processed them.
                let keys = self.settings.keys;
                let told = self.members.iter().filter_map(|member| member.channel(&keys));
                (told.collect(), Message::Barrier { number })
            }
        };
        self.send(step, links, message);
    }

    /// Notes that a member has answered a `Barrier` message, which means that it has processed everything that was sent
    /// to it earlier.
    pub(super) fn on_barrier_passed<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, number: u64) {
        if number == leave::BARRIER {
            self.leaving.forget(link);
        } else if let Some(member) = self.members.at(link) {
            step.effects.push(NodeEffect::Gathered { number, from: member.name.clone(), body: None });
        }
    }

    /// Passes a member's answer on to the admin API.
    pub(super) fn on_reply<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, number: u64, body: Vec<u8>) {
        if let Some(member) = self.members.at(link) {
            step.effects.push(NodeEffect::Gathered { number, from: member.name.clone(), body: Some(body) });
        }
    }
}
