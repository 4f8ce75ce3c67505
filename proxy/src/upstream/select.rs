//! Orders the upstreams by strategy, health and load. Does no I/O.

use rand::{Rng, RngExt};

use crate::config::Strategy;
use crate::directory_server::affinity::{NameHash, UpstreamHash};

/// The values that decide one upstream's place in the order in which upstreams are tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// Lower values are tried first.
    pub priority: u32,
    /// The share among equal priorities; 0 = last resort.
    pub weight: u32,
    pub up: bool,
    pub connections: u32,
    pub hash: UpstreamHash,
}

/// Returns the indexes of the upstreams to try, best first.
///
/// Those with weight 0 come last. Those that are not `up` are left out.
///
/// `name` is the name of a bind. With [`Strategy::Affinity`] it alone decides among equal priorities. `counter` goes up
/// with each call, for [`Strategy::RoundRobin`].
pub fn order(
    strategy: Strategy,
    candidates: &[Candidate],
    name: Option<NameHash>,
    counter: u64,
    rng: &mut impl Rng,
) -> Vec<usize> {
    let mut chosen: Vec<(u64, u64, usize)> = Vec::with_capacity(candidates.len());
    for (index, candidate) in candidates.iter().enumerate() {
        if candidate.up && candidate.weight > 0 {
            let (major, minor) = match strategy {
                Strategy::Priority => (u64::from(candidate.priority), weighted_lot(random(rng), candidate.weight)),
                Strategy::Affinity => {
                    let number = name.map_or_else(|| random(rng), |name| name.number_for(candidate.hash));
                    (u64::from(candidate.priority), weighted_lot(number, candidate.weight))
                }
                // Keep the order of the configuration. The round-robin rotation below picks the first server, and the
                // others stay in this order.
                Strategy::RoundRobin => (0, index as u64),
                Strategy::LeastConnections => (
                    // Scaled, so that 3 connections of weight 2 beat 2 of weight 1.
                    u64::from(candidate.connections) * 65_536 / u64::from(candidate.weight),
                    weighted_lot(random(rng), candidate.weight),
                ),
            };
            chosen.push((major, minor, index));
        }
    }
    chosen.sort_unstable();
    let mut order: Vec<usize> = chosen.into_iter().map(|(_, _, index)| index).collect();
    if strategy == Strategy::RoundRobin {
        let total: u64 = order.iter().map(|&index| u64::from(candidates[index].weight)).sum();
        if total > 0 {
            let mut place = counter % total;
            let first = order.iter().position(|&index| {
                let weight = u64::from(candidates[index].weight);
                let here = place < weight;
                place = place.saturating_sub(weight);
                here
            });
            order.rotate_left(first.unwrap_or(0));
        }
    }
    let mut last_resorts: Vec<usize> =
        (0..candidates.len()).filter(|&index| candidates[index].up && candidates[index].weight == 0).collect();
    last_resorts.sort_by_key(|&index| candidates[index].priority);
    order.extend(last_resorts);
    order
}

fn random(rng: &mut impl Rng) -> f64 {
    rng.random_range(f64::MIN_POSITIVE..1.0)
}

/// Turns a uniform number between 0 and 1 into a sort key (a lot). Each candidate draws the smallest lot with a
/// probability proportional to its weight (Efraimidis and Spirakis, "Weighted random sampling with a reservoir", 2006).
fn weighted_lot(uniform: f64, weight: u32) -> u64 {
    // -ln(u)/w is exponentially distributed with rate w, and the smallest of several such numbers belongs to each
    // candidate with a probability proportional to its rate. At most 745/1, so the scaling cannot overflow.
    (-uniform.ln() / f64::from(weight) * 1e12) as u64
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    use super::*;

    fn candidate(priority: u32, weight: u32, up: bool, connections: u32) -> Candidate {
        Candidate { priority, weight, up, connections, hash: UpstreamHash::of("dc") }
    }

    /// The servers `a`, `b`, `c` and so on, all up.
    fn servers(priorities_and_weights: &[(u32, u32)]) -> Vec<Candidate> {
        let names = ["a", "b", "c", "d", "e"].map(UpstreamHash::of);
        priorities_and_weights
            .iter()
            .zip(names)
            .map(|(&(priority, weight), hash)| Candidate { hash, ..candidate(priority, weight, true, 0) })
            .collect()
    }

    /// The order of these servers for each of 2,000 names.
    fn affinity(servers: &[Candidate]) -> Vec<Vec<usize>> {
        let names = (0..2_000).map(|number| NameHash::of(format!("uid=user{number},dc=example").as_bytes()));
        names.map(|name| order(Strategy::Affinity, servers, Some(name), 0, &mut rng())).collect()
    }

    fn rng() -> ChaCha8Rng {
        ChaCha8Rng::seed_from_u64(7)
    }

    #[test]
    fn priority_comes_before_weight_and_servers_that_are_down_are_omitted() {
        let all = [candidate(1, 100, true, 0), candidate(0, 1, true, 9), candidate(0, 1, false, 0)];
        assert_eq!(order(Strategy::Priority, &all, None, 0, &mut rng()), [1, 0]);
    }

    #[test]
    fn servers_with_weight_zero_come_last_in_every_strategy() {
        let all = [candidate(0, 0, true, 0), candidate(5, 1, true, 50)];
        for strategy in [Strategy::Priority, Strategy::RoundRobin, Strategy::LeastConnections, Strategy::Affinity] {
            assert_eq!(order(strategy, &all, None, 3, &mut rng()), [1, 0], "{strategy:?}");
        }
    }

    #[test]
    fn servers_of_equal_priority_share_clients_by_weight() {
        let all = [candidate(0, 3, true, 0), candidate(0, 1, true, 0)];
        let mut rng = rng();
        // Without a name, as for anonymous operations, Affinity does the same as Priority.
        for strategy in [Strategy::Priority, Strategy::Affinity] {
            let first = (0..10_000).filter(|_| order(strategy, &all, None, 0, &mut rng)[0] == 0).count();
            assert!((7_300..7_700).contains(&first), "{first} of 10,000 for weight 3 of 4");
        }
    }

    #[test]
    fn round_robin_chooses_each_server_as_often_as_its_weight() {
        let all = [candidate(0, 2, true, 0), candidate(9, 1, true, 0)];
        let firsts: Vec<usize> =
            (0..6).map(|counter| order(Strategy::RoundRobin, &all, None, counter, &mut rng())[0]).collect();
        assert_eq!(firsts, [0, 0, 1, 0, 0, 1]);
    }

    #[test]
    fn least_connections_compares_connection_counts_relative_to_weight() {
        let all = [candidate(0, 2, true, 3), candidate(0, 1, true, 2)];
        assert_eq!(order(Strategy::LeastConnections, &all, None, 0, &mut rng()), [0, 1]);
    }

    #[test]
    fn affinity_distributes_bind_names_by_weight_within_a_priority() {
        let orders = affinity(&servers(&[(0, 3), (0, 1), (1, 100), (0, 0)]));
        let first = orders.iter().filter(|order| order[0] == 0).count();
        assert!((1_440..=1_560).contains(&first), "{first} of 2,000 for weight 3 of 4");
        assert!(orders.iter().all(|order| order[2..] == [2, 3]), "the next priority, then the last resort");
    }

    #[test]
    fn when_a_server_goes_down_only_the_bind_names_assigned_to_it_move() {
        let mut servers = servers(&[(0, 1), (0, 2), (0, 3), (1, 1), (0, 0)]);
        let before = affinity(&servers);
        for down in 0..servers.len() {
            servers[down].up = false;
            for (before, after) in before.iter().zip(affinity(&servers)) {
                let others: Vec<usize> = before.iter().copied().filter(|&index| index != down).collect();
                assert_eq!(after, others, "the others keep their order");
            }
            servers[down].up = true;
        }
    }

    #[test]
    fn raising_a_servers_weight_moves_bind_names_only_to_that_server() {
        let (before, after) =
            (affinity(&servers(&[(0, 1), (0, 1), (0, 1)])), affinity(&servers(&[(0, 1), (0, 1), (0, 2)])));
        let moved = before.iter().zip(&after).filter(|(before, after)| before[0] != after[0]);
        assert!(moved.clone().all(|(_, after)| after[0] == 2));
        // The server's share grows from a third to a half, so about a sixth of all names move.
        assert!((270..400).contains(&moved.count()));
    }
}
