//! A cache, a clock and a directory that answers what the test says.

use std::time::Duration;

use bindproxy_codec::{build, frame};
use bindproxy_config::Verdicts;
use bindproxy_core::store::{
    BindCache, Decision, HashKey, Keys, LdapVersion, Lease, Outcome, Release, Servers, Settled, Source, StoreEffect,
    StorePolicy, Verdict, VerdictClass, VerdictRules,
};
use bindproxy_core::time::Tick;

pub(crate) const TTL: u64 = 900;
pub(crate) const MAX_TTL: u64 = 86_400;
pub(crate) const FIRST_TTL: u64 = 10;

pub(crate) const WRONG: &str = "";
pub(crate) const NO_SUCH_USER: &str =
    "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 525, v1db1";
pub(crate) const MUST_CHANGE: &str =
    "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 773, v1db1";
pub(crate) const LOCKED: &str =
    "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 775, v1db1";

pub(crate) fn verdict(code: u32, diagnostic: &str) -> Verdict {
    let bytes = build::bind_response(1, code, diagnostic);
    let peek = frame::peek(&bytes, 1 << 20).unwrap().unwrap();
    Verdict::from_response(&bytes, &peek).unwrap()
}

pub(crate) fn policy() -> StorePolicy {
    StorePolicy {
        ttl: Duration::from_secs(TTL),
        max_ttl: Duration::from_secs(MAX_TTL),
        first_ttl: Duration::from_secs(FIRST_TTL),
        servers: Servers::One,
        max_clock_skew: Duration::ZERO,
        rules: VerdictRules::new(&Verdicts::default()),
        keys: Keys::new(&HashKey::from_bytes([1; 32]), None, true),
    }
}

pub(crate) fn host(number: u32) -> Source {
    Source::from(std::net::IpAddr::V4(std::net::Ipv4Addr::from_bits(0x0A00_0000 + number)))
}

/// The directory's answer, from a directory that has a single server.
pub(crate) fn answered(code: u32, diagnostic: &str) -> Outcome {
    Outcome::Verdict { verdict: verdict(code, diagnostic), upstream: "dc1".into() }
}

/// Who has answered a bind.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum AnsweredBy {
    Cache,
    Upstream,
}

pub(crate) struct World {
    pub(crate) cache: BindCache<u64>,
    pub(crate) now: Tick,
    waiters: u64,
}

impl World {
    pub(crate) fn new() -> Self {
        Self::with_capacity(10_000)
    }

    pub(crate) fn with_capacity(max_entries: u32) -> Self {
        Self { cache: BindCache::new(max_entries, policy()), now: Tick(3_600_000), waiters: 0 }
    }

    /// Returns the ID of the waiting bind that got the last [`Decision::Wait`].
    pub(crate) fn last_waiter(&self) -> u64 {
        self.waiters
    }

    pub(crate) fn pass(&mut self, seconds: u64) {
        self.now = self.now.after(Duration::from_secs(seconds));
    }

    /// Advances the clock by one millisecond, so that the next event is later than the previous one.
    pub(crate) fn tick(&mut self) {
        self.now = Tick(self.now.0 + 1);
    }

    pub(crate) fn decide(&mut self, name: &str, password: &str) -> Decision {
        self.decide_from(name, password, host(1))
    }

    pub(crate) fn decide_from(&mut self, name: &str, password: &str, source: Source) -> Decision {
        self.decide_in(LdapVersion::V3, name, password, source)
    }

    pub(crate) fn decide_in(&mut self, version: LdapVersion, name: &str, password: &str, source: Source) -> Decision {
        let credential = self.cache.hasher().credential(version, name.as_bytes(), password.as_bytes());
        let _ = self.cache.sync_legacy_hashes(&credential, self.now);
        let _ = self.cache.align_keys(&credential, self.now);
        let waiter = self.waiters + 1;
        let decision = self.cache.decide(&credential, source, self.now, || waiter);
        if matches!(decision, Decision::Wait) {
            self.waiters = waiter;
        }
        decision
    }

    pub(crate) fn lead(&mut self, name: &str, password: &str) -> Lease {
        match self.decide(name, password) {
            Decision::Lead(lease) => lease,
            other => panic!("{name} {password}: {other:?} instead of a lease"),
        }
    }

    pub(crate) fn answer(&mut self, lease: Lease, code: u32, diagnostic: &str) -> Settled<u64> {
        self.cache.settle(lease, answered(code, diagnostic), self.now)
    }

    pub(crate) fn fault(&mut self, lease: Lease) -> Settled<u64> {
        self.cache.settle(lease, Outcome::Fault, self.now)
    }

    /// One bind from beginning to end, a millisecond after the last step; the directory gives
    /// this answer if it is asked.
    pub(crate) fn present(&mut self, name: &str, password: &str, code: u32, diagnostic: &str) -> AnsweredBy {
        self.tick();
        match self.decide(name, password) {
            Decision::Answer(_) => AnsweredBy::Cache,
            Decision::Wait => panic!("nothing is in flight"),
            Decision::Lead(lease) => {
                self.tick();
                let settled = self.answer(lease, code, diagnostic);
                assert!(settled.released.is_empty());
                AnsweredBy::Upstream
            }
        }
    }

    pub(crate) fn fail(&mut self, name: &str, password: &str) -> AnsweredBy {
        self.present(name, password, 49, WRONG)
    }

    pub(crate) fn succeed(&mut self, name: &str, password: &str) -> AnsweredBy {
        self.present(name, password, 0, "")
    }

    /// Returns the TTL in seconds and the escalation level of the cache entry that the answer has created.
    pub(crate) fn learned(settled: &Settled<u64>) -> Option<(u64, u8)> {
        settled.effects.iter().find_map(|effect| match effect {
            StoreEffect::Learned { ttl, level, .. } => Some((ttl.as_secs(), *level)),
            _ => None,
        })
    }

    /// Fails once and returns the TTL of the entry in seconds.
    pub(crate) fn ttl_after_failure(&mut self, name: &str, password: &str) -> u64 {
        self.tick();
        let lease = self.lead(name, password);
        self.tick();
        let settled = self.answer(lease, 49, WRONG);
        assert_eq!(settled.class, Some(VerdictClass::WrongPassword));
        Self::learned(&settled).expect("the failure is recorded").0
    }
}

/// Returns the waiting binds that were released: those that got an answer, and those that got a lease (permission to go
/// to the directory).
pub(crate) fn released(settled: Settled<u64>) -> (Vec<u64>, Vec<(u64, Lease)>) {
    let (mut answered, mut forwarded) = (Vec::new(), Vec::new());
    for (waiter, release) in settled.released {
        match release {
            Release::Answer(_) => answered.push(waiter),
            Release::Forward(lease) => forwarded.push((waiter, lease)),
            Release::Turn => panic!("no bind waits in a queue of the limit on guessing"),
        }
    }
    (answered, forwarded)
}
