//! The scenario that is drawn from a seed for one pod without a cluster. There are no messages to simulate, so a run
//! can cover hours.

use std::ops::Range;
use std::time::Duration;

use bindproxy_core::store::Servers;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::super::policy::Ttls;
use super::plan::{Action, Client, Coordination, Faults, Micros, Plan, SECOND, SLOTS, Trouble, directory};

impl Plan {
    pub(super) fn of_single_pod(random: &mut ChaCha8Rng) -> Self {
        // With the shortest TTL, a slow directory answer can still be in flight after flushes, key rotations, and the
        // expiry of other attempts' failures.
        let ttl = [3, 20, 60, 300][random.random_range(0..4)];
        let first_ttl = if ttl == 3 { 1 } else { [2, 5, 10][random.random_range(0..3)] };
        let ttls = Ttls {
            ttl: Duration::from_secs(ttl),
            max_ttl: Duration::from_secs(ttl * [1, 4, 16, 96][random.random_range(0..4)]),
            first_ttl: Duration::from_secs(first_ttl),
            servers: if random.random_bool(0.3) { Servers::Several } else { Servers::One },
        };
        let duration = ttl * SECOND * random.random_range(5..40);
        let (is_faulty, rotates) = (random.random_bool(0.5), random.random_bool(0.2));
        let mut plan = Self {
            is_clustered: false,
            duration,
            ttls,
            directory: directory(&[30, 600, 3600], 60, random),
            names: random.random_range(1..6),
            clients: Vec::new(),
            actions: Vec::new(),
            first: 1,
            staggered: false,
            static_list: false,
            troubles: Vec::new(),
            faults: Faults { directory: is_faulty, overflow: 0.0 },
            outage: a_tenth_of(duration, if is_faulty { 0.5 } else { 0.0 }, random),
            checker_away: a_tenth_of(duration, 0.2, random),
            refuses_version_2: random.random_bool(0.5),
            has_server_per_name: rotates,
            coordination: Coordination::Lease,
            latency: [[0; SLOTS]; SLOTS],
            jitter: 0,
            skew: [0; SLOTS],
            drift: [0; SLOTS],
            hop: 0,
            batch: 0,
            octets: false,
            echoes: false,
            sweep_interval: (duration / 20).max(SECOND),
            save_interval: None,
            peace: 30 * SECOND,
        };
        plan.populate_single_pod(random);
        if rotates {
            plan.troubles.push((random.random_range(SECOND..duration), Trouble::Rotate { pause: 0 }));
        }
        plan
    }

    fn populate_single_pod(&mut self, random: &mut ChaCha8Rng) {
        let changes = random.random_bool(0.6);
        for name in 0..self.names {
            for _ in 0..random.random_range(1..4) {
                // Clients use passwords 0 to 4. At first 0 is correct, and a password change may make another one
                // correct.
                let password = random.random_bool(0.7).then(|| random.random_range(0..5));
                let every = self.duration / random.random_range(8..50);
                let at_once = if random.random_bool(0.3) { random.random_range(2..9) } else { 1 };
                let version_2 = random.random_bool(0.2);
                self.clients.push(Client { name, password, version_2, every, at_once, spread: false });
            }
            for _ in 0..if changes { random.random_range(0..4) } else { 0 } {
                let action = Action::Change { through: random.random_bool(0.5) };
                self.actions.push((random.random_range(0..self.duration), name, action));
            }
            for _ in 0..random.random_range(0..3) {
                self.actions.push((random.random_range(0..self.duration), name, Action::Unlock));
            }
        }
        if random.random_bool(0.2) {
            self.actions.push((
                random.random_range(0..self.duration),
                random.random_range(0..self.names),
                Action::Flush,
            ));
        }
    }
}

/// With this probability, returns a time range that covers a tenth of the simulation run. Otherwise returns an empty
/// range.
fn a_tenth_of(duration: Micros, probability: f64, random: &mut ChaCha8Rng) -> Range<Micros> {
    let start = random.random_range(0..duration);
    start..start + if random.random_bool(probability) { duration / 10 } else { 0 }
}
