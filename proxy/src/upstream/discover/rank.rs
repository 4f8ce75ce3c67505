//! Orders the endpoints of one upstream (RFC 2782). Does no I/O.

use rand::Rng;

use crate::config::Strategy;
use crate::directory_server::affinity::NameHash;
use crate::upstream::select::{self, Candidate};

/// The priority and the weight of an SRV record. Servers found through A and AAAA records all have the default rank.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rank {
    pub priority: u16,
    pub weight: u16,
}

impl Rank {
    /// Returns a number that is lower for endpoints that are tried earlier. Weight 0 is the last resort of its priority.
    pub fn tier(self) -> u32 {
        2 * u32::from(self.priority) + u32::from(self.weight == 0)
    }

    /// Returns this server's share of the clients among the servers of the same priority: its weight, but at least 1.
    pub fn share(self) -> u32 {
        u32::from(self.weight.max(1))
    }
}

/// Returns the indexes of the endpoints to try, best first. Their priorities hold with every strategy.
pub fn order(strategy: Strategy, candidates: &[Candidate], name: Option<NameHash>, rng: &mut impl Rng) -> Vec<usize> {
    let within = match strategy {
        // Round-robin would send a hundred clients in a row to a record with the usual weight of 100.
        Strategy::Priority | Strategy::RoundRobin => Strategy::Priority,
        Strategy::LeastConnections | Strategy::Affinity => strategy,
    };
    let mut order = select::order(within, candidates, name, 0, rng);
    order.sort_by_key(|&index| candidates[index].priority);
    order
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    use super::*;
    use crate::directory_server::affinity::UpstreamHash;

    #[test]
    fn endpoints_are_ordered_by_priority_with_weight_zero_last_within_a_priority() {
        let candidates = [(1, 100), (0, 0), (0, 0), (0, 1)].map(|(priority, weight)| {
            let (rank, hash) = (Rank { priority, weight }, UpstreamHash::of("dc"));
            Candidate { priority: rank.tier(), weight: rank.share(), up: true, connections: 0, hash }
        });
        let mut rng = ChaCha8Rng::seed_from_u64(7);
        for strategy in [Strategy::Priority, Strategy::RoundRobin, Strategy::LeastConnections, Strategy::Affinity] {
            let seen: BTreeSet<_> = (0..100).map(|_| order(strategy, &candidates, None, &mut rng)).collect();
            assert_eq!(seen, [vec![3, 1, 2, 0], vec![3, 2, 1, 0]].into(), "{strategy:?}");
        }
    }
}
