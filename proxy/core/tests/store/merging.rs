//! Facts (the records that members replicate) merge with the same result in any order, any number of times, and by any
//! route.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::store::{
    BindCache, Credential, Decision, Digest, EventTime, Fact, FailureFact, LdapVersion, Lease, NameFacts, NameKey,
    Origin, Outcome, Release, Stamp, Success,
};
use bindproxy_core::time::Tick;
use proptest::prelude::{Just, Strategy, TestCaseError, any, prop, prop_assert, prop_assert_eq, prop_oneof, proptest};

use super::world::{FIRST_TTL, MAX_TTL, TTL, WRONG, answered, host, policy, verdict};

const NOW: Tick = Tick(200_000_000);
/// All generated events fall within this many milliseconds before now, so that ties are frequent.
const SPAN: u64 = 12;

pub(super) fn name(number: u8) -> NameKey {
    NameKey([number; 16])
}

pub(super) fn digest(number: u8) -> Digest {
    Digest([number; 16])
}

fn past(at: Option<u64>) -> EventTime {
    at.map_or(EventTime::NEVER, |at| EventTime::at(Tick(NOW.0 - SPAN + at)))
}

/// Returns a failure whose TTL and escalation level follow from its timestamp, because two copies of one attempt never
/// differ in them.
fn failure(name_of: u8, password: u8, at: u64, origin: u64) -> Fact {
    let ttl = match (at + origin) % 4 {
        0 => -60_000,
        1 => 60_000,
        _ => TTL as i64 * 1000,
    };
    Fact::Failure(FailureFact {
        name: name(name_of),
        digest: digest(password),
        stamp: Stamp::new(Tick(NOW.0 - SPAN + at), Origin::new(origin)),
        expires: Tick(NOW.0.saturating_add_signed(ttl)),
        level: (at + 2 * origin) as u8,
        password_version: None,
        verdict: Arc::new(verdict(49, WRONG)),
    })
}

fn a_failure() -> impl Strategy<Value = Fact> {
    (0..2_u8, 1..5_u8, 0..SPAN, 0..2_u64).prop_map(|(name, password, at, origin)| failure(name, password, at, origin))
}

fn a_time() -> impl Strategy<Value = Option<u64>> {
    prop_oneof![3 => Just(None), 2 => (0..SPAN).prop_map(Some)]
}

fn name_facts() -> impl Strategy<Value = Fact> {
    let success = || (1..5_u8, a_time());
    (0..2_u8, success(), success(), a_time(), a_time(), a_time(), 1..5_u8).prop_map(
        |(number, first, second, purged, ended, others, except)| {
            let success = |(password, at): (u8, Option<u64>)| Success {
                digest: digest(if at.is_some() { password } else { 0 }).password(),
                at: past(at),
            };
            let (first, mut second) = (success(first), success(second));
            if first.digest == second.digest {
                second = success((0, None));
            }
            let mut successes = [first, second];
            successes.sort_by_key(|success| std::cmp::Reverse((success.at, *success.digest.octets())));
            Fact::Name(NameFacts {
                name: name(number),
                successes,
                // Generate purges, which invalidate all of a name's failures, less often than other records, because a
                // purge leaves nothing to compare.
                purged: past(purged.filter(|at| at % 3 == 0)),
                last_good_ended: past(ended),
                others_purged: past(others),
                others_except: digest(if others.is_some() { except } else { 0 }).password(),
            })
        },
    )
}

fn a_fact() -> impl Strategy<Value = Fact> {
    prop_oneof![
        12 => a_failure(),
        6 => name_facts(),
        1 => (0..SPAN / 2).prop_map(|at| Fact::FlushedAll(past(Some(at)))),
    ]
}

fn facts_in_two_orders() -> impl Strategy<Value = (Vec<Fact>, Vec<Fact>)> {
    prop::collection::vec(a_fact(), 1..24).prop_flat_map(|facts| {
        let twice: Vec<Fact> = facts.iter().chain(facts.iter().step_by(2)).cloned().collect();
        (Just(facts), Just(twice).prop_shuffle())
    })
}

pub(super) fn empty() -> BindCache<u64> {
    BindCache::new(10_000, policy())
}

fn merged(facts: &[Fact]) -> BindCache<u64> {
    let cache = empty();
    facts.iter().for_each(|fact| drop(cache.merge(fact, NOW)));
    cache
}

pub(super) fn everything(cache: &BindCache<u64>, limit: usize, now: Tick) -> Vec<Fact> {
    let mut all = Vec::new();
    let mut cursor = Some(0);
    while let Some(at) = cursor {
        let part = cache.export(at, limit, now);
        assert!(part.facts.len() <= limit.max(2), "{} facts", part.facts.len());
        all.extend(part.facts);
        cursor = part.next;
    }
    all
}

/// A failure as the tests compare it: name, digest, timestamp, escalation level, and the end of its TTL if it is still
/// in effect.
type Shown = ([u8; 16], [u8; 16], u64, u8, Option<Tick>);

fn failures(cache: &BindCache<u64>, now: Tick) -> BTreeSet<Shown> {
    let failure = |fact: Fact| match fact {
        Fact::Failure(FailureFact { name, digest, stamp, expires, level, password_version: _, verdict: _ }) => {
            Some((name.0, digest.0, stamp.bits(), level, Some(expires).filter(|&expires| expires > now)))
        }
        Fact::Name(_) | Fact::FlushedAll(_) | Fact::Account(_) => None,
    };
    everything(cache, 7, now).into_iter().filter_map(failure).collect()
}

/// Returns whether `fact` invalidates a failure. This restates the rule independently of the store.
fn voids(fact: &Fact, name: &NameKey, password: &Digest, sent: Tick) -> bool {
    let reaches = |past: EventTime| past.tick().is_some_and(|tick| sent <= tick);
    match fact {
        Fact::Failure(_) | Fact::Account(_) => false,
        Fact::FlushedAll(until) => reaches(*until),
        Fact::Name(known) if known.name != *name => false,
        Fact::Name(known) => {
            reaches(known.purged)
                || known.successes.iter().any(|success| success.digest == password.password() && reaches(success.at))
                || (reaches(known.others_purged) && known.others_except != password.password())
        }
    }
}

fn exchange(one: &BindCache<u64>, other: &BindCache<u64>, now: Tick) -> bool {
    let mut changed = false;
    for (from, to) in [(one, other), (other, one)] {
        for fact in everything(from, 5, now) {
            changed |= to.merge(&fact, now).changed;
        }
    }
    changed
}

fn same(one: &BindCache<u64>, other: &BindCache<u64>, now: Tick) -> Result<(), TestCaseError> {
    prop_assert_eq!(failures(one, now), failures(other, now));
    prop_assert_eq!(one.tree(now, now), other.tree(now, now));
    Ok(())
}

proptest! {
    #[test]
    fn merging_replicated_records_gives_the_same_store_in_any_order_and_with_duplicates((facts, shuffled) in facts_in_two_orders()) {
        let cache = merged(&facts);
        same(&cache, &merged(&shuffled), NOW)?;
        for fact in &shuffled {
            let again = cache.merge(fact, NOW);
            prop_assert!(!again.changed && again.effects.is_empty(), "{:?}", fact);
        }
    }

    #[test]
    fn an_invalidated_failure_is_never_in_effect((facts, shuffled) in facts_in_two_orders()) {
        let cache = empty();
        for fact in &shuffled {
            let _ = cache.merge(fact, NOW);
        }
        let voided = |fact: &FailureFact| {
            facts.iter().any(|by| voids(by, &fact.name, &fact.digest, fact.stamp.at()))
        };
        for fact in &facts {
            let Fact::Failure(fact) = fact else { continue };
            let decision = cache.decide(&Credential::of(fact.name, fact.digest), host(1), NOW, || 0);
            let stored = cache.failure(&fact.name, &fact.digest, NOW);
            if let Decision::Answer(_) = decision {
                let stored = stored.unwrap();
                prop_assert!(stored.expires > NOW && stored.stamp >= fact.stamp);
                prop_assert!(!voided(&stored), "{:?}", stored);
            } else if let Some(stored) = stored {
                prop_assert!(stored.expires <= NOW);
            } else {
                // The failure may be missing only if it was invalidated. A record about the name can do that, and so
                // can a merge that has no room for all such records and invalidates the name's failures instead.
                let names = facts.iter().any(|fact| !matches!(fact, Fact::Failure(_)));
                prop_assert!(names, "{:?} is lost", fact);
            }
        }
    }

    #[test]
    fn stores_that_exchange_all_their_records_are_equal(
        facts in prop::collection::vec((a_fact(), any::<bool>()), 1..24),
    ) {
        let part = |half| facts.iter().filter(|(_, to)| *to == half).map(|(fact, _)| fact.clone()).collect::<Vec<_>>();
        let (one, other) = (merged(&part(true)), merged(&part(false)));
        let all = merged(&facts.iter().map(|(fact, _)| fact.clone()).collect::<Vec<_>>());
        exchange(&one, &other, NOW);
        prop_assert!(!exchange(&one, &other, NOW));
        same(&one, &other, NOW)?;
        same(&one, &all, NOW)?;
    }

    #[test]
    fn a_member_that_sends_an_invalidated_failure_gets_back_the_record_that_invalidates_it(
        known in prop::collection::vec(a_fact(), 1..16), fact in a_fact(),
    ) {
        let cache = merged(&known);
        let sender = merged(std::slice::from_ref(&fact));
        let answer = cache.merge(&fact, NOW);
        if let Some(newer) = answer.newer {
            let _ = sender.merge(&newer, NOW);
            if let Fact::Failure(FailureFact { name, digest, stamp, .. }) = fact {
                let is_live = |cache: &BindCache<u64>| {
                    cache.failure(&name, &digest, NOW).is_some_and(|fact| fact.expires > NOW && fact.stamp == stamp)
                };
                prop_assert!(!is_live(&cache) && !is_live(&sender));
            }
        } else if let Fact::Failure(FailureFact { name, digest, stamp, expires, .. }) = fact {
            let stored = cache.failure(&name, &digest, NOW);
            prop_assert_eq!(stored.map(|fact| (fact.stamp, fact.expires)), Some((stamp, expires)));
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Present {
        at: usize,
        password: u8,
    },
    Settle {
        which: usize,
        code: u32,
    },
    Lost {
        which: usize,
    },
    Changed {
        at: usize,
    },
    /// Delivers any one of the gossiped records in transit, so that records can be reordered.
    Deliver {
        which: usize,
        again: bool,
    },
    Pass {
        milliseconds: u64,
    },
}

fn a_step() -> impl Strategy<Value = Step> {
    let pause = prop_oneof![3 => 0..3_u64, 1 => Just(FIRST_TTL * 1000), 1 => 1..2 * TTL * 1000];
    prop_oneof![
        8 => (0..2_usize, 0..4_u8).prop_map(|(at, password)| Step::Present { at, password }),
        8 => (any::<usize>(), prop_oneof![2 => Just(49), 1 => Just(0)])
            .prop_map(|(which, code)| Step::Settle { which, code }),
        1 => any::<usize>().prop_map(|which| Step::Lost { which }),
        1 => (0..2_usize).prop_map(|at| Step::Changed { at }),
        10 => (any::<usize>(), any::<bool>()).prop_map(|(which, again)| Step::Deliver { which, again }),
        6 => pause.prop_map(|milliseconds| Step::Pass { milliseconds }),
    ]
}

/// Two members that receive binds for a single name, and a network that delivers late, twice and in any order.
struct Pair {
    caches: [BindCache<u64>; 2],
    now: Tick,
    /// The replicated records that each member has received or created.
    known: [Vec<Fact>; 2],
    on_the_way: Vec<(usize, Fact)>,
    in_flight: Vec<(usize, Lease)>,
}

impl Pair {
    fn new() -> Self {
        let caches = [empty(), empty()];
        caches[1].set_origin(Origin::new(1));
        let (known, on_the_way, in_flight) = <_>::default();
        Self { caches, now: NOW, known, on_the_way, in_flight }
    }

    fn credential(&self, password: u8) -> Credential {
        self.caches[0].hasher().credential(LdapVersion::V3, b"cn=a", &[password])
    }

    fn step(&mut self, step: Step) -> Result<(), TestCaseError> {
        match step {
            Step::Present { at, password } => {
                let credential = self.credential(password);
                match self.caches[at].decide(&credential, host(1), self.now, || 0) {
                    Decision::Answer(_) => self.check_answer(at, &credential)?,
                    Decision::Wait => {}
                    Decision::Lead(lease) => self.in_flight.push((at, lease)),
                }
            }
            Step::Settle { .. } | Step::Lost { .. } if self.in_flight.is_empty() => {}
            Step::Settle { which, code } => {
                let (at, lease) = self.in_flight.swap_remove(which % self.in_flight.len());
                self.settle(at, lease, answered(code, WRONG));
            }
            Step::Lost { which } => {
                let (at, lease) = self.in_flight.swap_remove(which % self.in_flight.len());
                self.settle(at, lease, Outcome::Fault);
            }
            Step::Changed { at } => {
                let effects = self.caches[at].password_changed(b"cn=a", self.now);
                self.tell(at, &effects);
            }
            Step::Deliver { .. } if self.on_the_way.is_empty() => {}
            Step::Deliver { which, again } => {
                let which = which % self.on_the_way.len();
                let (to, fact) =
                    if again { self.on_the_way[which].clone() } else { self.on_the_way.swap_remove(which) };
                self.deliver(to, fact);
            }
            Step::Pass { milliseconds } => self.now = self.now.after(Duration::from_millis(milliseconds)),
        }
        Ok(())
    }

    fn settle(&mut self, at: usize, lease: Lease, outcome: Outcome) {
        let settled = self.caches[at].settle(lease, outcome, self.now);
        self.tell(at, &settled.effects);
        for (_, release) in settled.released {
            if let Release::Forward(lease) = release {
                self.in_flight.push((at, lease));
            }
        }
    }

    /// Gossips the records that these effects contain, as a cluster member does.
    fn tell(&mut self, at: usize, effects: &[bindproxy_core::store::StoreEffect]) {
        for effect in effects {
            let fact = match effect {
                bindproxy_core::store::StoreEffect::Learned { name, digest, .. } => {
                    self.caches[at].failure(name, digest, self.now).map(Fact::Failure)
                }
                effect => effect
                    .name_to_replicate()
                    .and_then(|name| self.caches[at].shards().name_facts(&name))
                    .map(Fact::Name),
            };
            if let Some(fact) = fact {
                self.known[at].push(fact.clone());
                self.on_the_way.push((1 - at, fact));
            }
        }
    }

    fn deliver(&mut self, to: usize, fact: Fact) {
        let answer = self.caches[to].merge(&fact, self.now);
        self.known[to].push(fact);
        if let Some(newer) = answer.newer {
            self.on_the_way.push((1 - to, newer));
        }
    }

    /// Checks that no client is rejected because of a cached failure that this member knows to be invalidated.
    fn check_answer(&self, at: usize, credential: &Credential) -> Result<(), TestCaseError> {
        let Credential { name, digest, previous: _, legacy: _ } = credential;
        let Some(fact) = self.caches[at].failure(name, digest, self.now) else {
            return Err(TestCaseError::fail("an answer out of nothing"));
        };
        prop_assert!(fact.expires > self.now && fact.expires <= self.now.after(Duration::from_secs(MAX_TTL)));
        let by = self.known[at].iter().find(|by| voids(by, name, digest, fact.stamp.at()));
        prop_assert!(by.is_none(), "{:?} is answered though {:?}", fact, by);
        Ok(())
    }
}

/// Returns all records that anti-entropy compares, sorted.
fn all_on_leaves(cache: &BindCache<u64>, now: Tick) -> Vec<(u16, u64, Fact)> {
    let leaves: Vec<u16> = (0..=u16::MAX).collect();
    let mut all = cache.on_leaves(&leaves, now, now);
    all.sort_by_key(|(leaf, fingerprint, _)| (*leaf, *fingerprint));
    all
}

proptest! {
    #[test]
    fn two_members_never_answer_from_an_invalidated_failure_and_eventually_converge(
        steps in prop::collection::vec(a_step(), 1..150),
    ) {
        let mut pair = Pair::new();
        for step in steps {
            pair.step(step)?;
        }
        while let Some((at, lease)) = pair.in_flight.pop() {
            pair.settle(at, lease, Outcome::Fault);
        }
        // Gossip alone must be enough, without anti-entropy.
        let mut deliveries = 0;
        while let Some((to, fact)) = pair.on_the_way.pop() {
            pair.deliver(to, fact);
            deliveries += 1;
            prop_assert!(deliveries < 1000, "they tell each other for ever");
        }
        let [one, other] = &pair.caches;
        prop_assert_eq!(all_on_leaves(one, pair.now), all_on_leaves(other, pair.now));
        prop_assert_eq!(one.tree(pair.now, pair.now).root(), other.tree(pair.now, pair.now).root());
        prop_assert!(one.stats().waiting + other.stats().waiting + one.stats().in_flight + other.stats().in_flight == 0);
    }
}

/// These tests are slow, because each generated case walks the whole Merkle tree.
mod slow {
    use super::*;

    proptest! {
        #[test]
        #[ignore = "make test-slow"]
        fn the_fingerprints_of_a_leafs_records_add_up_to_its_sum_in_the_merkle_tree(
            facts in prop::collection::vec(a_fact(), 1..24), cut in 0..SPAN, leaf in 0..3_u8,
        ) {
            let cache = merged(&facts);
            let cut = Tick(NOW.0 - SPAN + cut);
            let tree = cache.tree(cut, NOW);
            let all: Vec<u16> = (0..=u16::MAX).collect();
            let mut sums: HashMap<u16, u64> = HashMap::new();
            for (leaf, fingerprint, fact) in cache.on_leaves(&all, cut, NOW) {
                let sum = sums.entry(leaf).or_default();
                *sum = sum.wrapping_add(fingerprint);
                // A cache that holds only this record has the same sum at this leaf of the Merkle tree.
                prop_assert_eq!(merged(std::slice::from_ref(&fact)).tree(cut, NOW).leaf(leaf), fingerprint);
            }
            for leaf in all {
                prop_assert_eq!(tree.leaf(leaf), sums.get(&leaf).copied().unwrap_or(0));
            }
            let branches = (0..=u8::MAX).fold(0_u64, |sum, branch| sum.wrapping_add(tree.branch(branch)));
            prop_assert_eq!(tree.root(), branches);
            let leaf = u16::from_be_bytes([leaf, leaf]);
            let one = cache.on_leaves(&[leaf], cut, NOW);
            prop_assert!(one.iter().all(|(of, _, _)| *of == leaf));
            prop_assert_eq!(one.iter().fold(0_u64, |sum, (_, of, _)| sum.wrapping_add(*of)), tree.leaf(leaf));
        }
    }
}
