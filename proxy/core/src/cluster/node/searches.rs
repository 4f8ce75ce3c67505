//! Sends the other members cached search results, and the changes that invalidate them.

use super::super::event::{LinkId, NodeEffect};
use super::super::members::State;
use super::super::message::Message;
use super::{Node, NodeStep};
use crate::search_cache::update::{Change, SearchUpdate};

/// In a larger cluster, sending every search result to every member costs more than it saves.
const MAX_SHARING_MEMBERS: usize = 5;

impl Node {
    pub(super) fn broadcast_search_update<S>(&mut self, step: &mut NodeStep<'_, S>, update: SearchUpdate) {
        let (links, repairable): (Vec<LinkId>, bool) = match &update {
            SearchUpdate::Changed(change) => {
                self.last_change = self.last_change.max(Some(change.until));
                // A member without a common key is notified too, and clears all its cached results.
                (self.members.iter().filter_map(|member| member.dialled).collect(), false)
            }
            SearchUpdate::Answered(_) => (self.sharing_links(), true),
        };
        if !links.is_empty() {
            step.effects.push(NodeEffect::Send {
                links,
                message: Message::Searches { sent: step.now, update },
                repairable,
            });
        }
    }

    /// Makes a member drop the cached search results from before this node's last write. It may have missed that write
    /// while this connection was down, and would go on serving the old data.
    pub(super) fn repeat_changes<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId) {
        if let Some(until) = self.last_change {
            let message =
                Message::Searches { sent: step.now, update: SearchUpdate::Changed(Change::of_everything(until)) };
            self.send(step, vec![link], message);
        }
    }

    /// Returns the connections to the members that receive this node's cached search results.
    fn sharing_links(&self) -> Vec<LinkId> {
        let others = || self.members.iter().filter(|member| member.state() != State::Left);
        if others().count() >= MAX_SHARING_MEMBERS {
            return Vec::new();
        }
        let same_key = others().filter(|member| member.keys.current == self.settings.keys.current);
        same_key.filter_map(|member| member.dialled).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rand::SeedableRng as _;

    use super::super::super::event::{Direction, NodeEvent};
    use super::super::super::message::{Hello, KeyId, KeyIds, NodeId};
    use super::super::super::waiter::Waiter;
    use super::super::NodeSettings;
    use super::*;
    use crate::store::BindCache;
    use crate::time::Tick;

    /// Returns how many of these members receive search results, and how many receive the changes that invalidate
    /// cached results.
    fn told(others: &[KeyId]) -> (usize, usize) {
        let keys = |current| KeyIds { current, previous: None };
        let cache = BindCache::<Waiter<()>>::new(1, super::super::tests::policy());
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(1);
        let mut node = Node::new(NodeSettings {
            cluster: "corp".into(),
            node: NodeId(0),
            name: "own".into(),
            port: 1,
            keys: keys(KeyId(1)),
            lease_life: Duration::ZERO,
        });
        for (number, &key) in (1..).zip(others) {
            let hello = Hello { keys: keys(key), node: NodeId(number), ..node.hello(&cache, Tick(1)) };
            node.members.linked(LinkId(number), Direction::Dialled, &hello);
        }
        let event = NodeEvent::Searches(SearchUpdate::Changed(Change::of_everything(Tick(1))));
        let effects = node.handle(&cache, event, Tick(1), &mut random);
        let [NodeEffect::Send { links, repairable: false, .. }] = &effects[..] else { panic!("{effects:?}") };
        (node.sharing_links().len(), links.len())
    }

    #[test]
    fn invalidations_go_to_all_members_but_search_results_only_to_small_clusters_with_the_same_key() {
        let (usual, other_key) = (KeyId(1), KeyId(2));
        assert_eq!(told(&[usual; 4]), (4, 4));
        assert_eq!(told(&[usual; 5]), (0, 5));
        assert_eq!(told(&[usual, other_key]), (1, 2));
    }
}
