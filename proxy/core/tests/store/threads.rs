//! Tests the store's guarantees with real threads and real locks.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use bindproxy_core::store::{BindCache, Credential, Decision, LdapVersion, Lease, Outcome, Release, Verdict};
use bindproxy_core::time::Tick;

use super::world::{WRONG, host, policy, verdict};

const THREADS: u64 = 4;
const ROUNDS: u64 = 3000;
const NAMES: usize = 3;

struct Stage {
    cache: BindCache<mpsc::Sender<Release>>,
    credentials: Vec<Credential>,
    /// For each credential, the number of attempts in flight that other binds can wait for.
    in_flight: Vec<AtomicU32>,
    clock: AtomicU64,
    waited: AtomicU64,
    right: Verdict,
    wrong: Verdict,
}

impl Stage {
    /// Time passes with every step, so that entries expire while other threads read them.
    fn now(&self) -> Tick {
        Tick(self.clock.fetch_add(60_000, Ordering::Relaxed))
    }

    fn bind(&self, which: usize, dice: u64) {
        let (sender, receiver) = mpsc::channel();
        match self.cache.decide(&self.credentials[which], host(1), self.now(), || sender) {
            Decision::Answer(_) => {}
            Decision::Lead(lease) => self.attempt(which, lease, dice),
            Decision::Wait => {
                self.waited.fetch_add(1, Ordering::Relaxed);
                match receiver.recv_timeout(Duration::from_secs(60)) {
                    Ok(Release::Answer(_)) => {}
                    Ok(Release::Forward(lease)) => self.attempt(which, lease, dice),
                    Ok(Release::Turn) => panic!("no bind waits in a queue of the limit on guessing"),
                    Err(error) => panic!("nobody lets the waiter go: {error}"),
                }
            }
        }
    }

    fn attempt(&self, which: usize, lease: Lease, dice: u64) {
        let shared = lease.is_shared();
        if shared {
            assert_eq!(self.in_flight[which].fetch_add(1, Ordering::SeqCst), 0, "two identical attempts in flight");
        }
        // Long enough for the other threads to find the attempt in flight.
        std::thread::sleep(Duration::from_micros(100));
        let outcome = match dice % 4 {
            0 => Outcome::Fault,
            1 => Outcome::Verdict { verdict: self.right.clone(), upstream: "dc1".into() },
            _ => Outcome::Verdict { verdict: self.wrong.clone(), upstream: "dc1".into() },
        };
        if shared {
            self.in_flight[which].fetch_sub(1, Ordering::SeqCst);
        }
        for (waiter, release) in self.cache.settle(lease, outcome, self.now()).released {
            waiter.send(release).expect("the waiter is there");
        }
    }
}

#[test]
fn concurrent_identical_attempts_are_forwarded_one_at_a_time_and_every_waiter_is_released() {
    let cache = BindCache::new(1000, policy());
    let credentials = (0..NAMES)
        .map(|name| cache.hasher().credential(LdapVersion::V3, format!("cn={name}").as_bytes(), b"p"))
        .collect();
    let stage = Stage {
        cache,
        credentials,
        in_flight: (0..NAMES).map(|_| AtomicU32::new(0)).collect(),
        clock: AtomicU64::new(3_600_000),
        waited: AtomicU64::new(0),
        right: verdict(0, ""),
        wrong: verdict(49, WRONG),
    };
    std::thread::scope(|scope| {
        for thread in 0..THREADS {
            let stage = &stage;
            scope.spawn(move || {
                let mut dice = thread + 1;
                for _ in 0..ROUNDS {
                    dice = dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                    stage.bind((dice >> 33) as usize % NAMES, dice >> 40);
                }
            });
        }
    });
    let waited = stage.waited.load(Ordering::Relaxed);
    assert!(waited > 20, "only {waited} had to wait: nothing was tested");
    let stats = stage.cache.stats();
    assert_eq!((stats.in_flight, stats.waiting), (0, 0));
    assert!(stats.live + stats.dormant <= NAMES);
}
