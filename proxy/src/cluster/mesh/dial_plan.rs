//! Decides which addresses are dialled, and when. Pure.
//!
//! An address is only a hint: the certificate and the greeting tell which member answers there. Several addresses may
//! lead to one member, and one of them to this process itself.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use rand::{Rng, RngExt as _};

/// The most addresses that are used of one result of discovery.
pub const MAX_ADDRESSES: usize = 256;
/// The most addresses that are remembered, including those of members that dialled this process.
const MAX_KNOWN_ADDRESSES: usize = 2 * MAX_ADDRESSES;

const FIRST_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(5);
/// For addresses that lead to no member of this cluster, to one that cannot be read, to this process, or to a member
/// that is connected by another address.
const WRONG_ADDRESS_BACKOFF: Duration = Duration::from_secs(60);

/// The reason why an attempt to reach a member failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// No connection, or no complete greeting.
    Unreachable,
    /// The process that answers is no member of this cluster.
    NotAMember,
    /// A member answers, but one side cannot read the other's messages.
    Incompatible,
    /// This process itself answers.
    Myself,
    /// The member that answers is already connected by another address.
    Alias,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// To be dialled at this time.
    Waiting(ProcessTick),
    Dialling,
    Linked,
}

#[derive(Clone, Copy, Debug)]
struct AddressState {
    state: State,
    /// Of the last attempt, if it failed.
    failure: Option<Failure>,
    failures: u32,
    /// The latest result of discovery contains it.
    listed: bool,
    /// Connections that the member listening there has opened to this process.
    calls: u32,
}

impl AddressState {
    fn new(now: ProcessTick) -> Self {
        Self { state: State::Waiting(now), failure: None, failures: 0, listed: false, calls: 0 }
    }

    fn is_wanted(&self) -> bool {
        self.listed || self.calls > 0 || self.state == State::Linked
    }
}

/// The changes by a new result of discovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiscoveryChanges {
    /// Addresses beyond the limit, which are left out.
    pub ignored: usize,
    /// Addresses were added or removed.
    pub changed: bool,
}

/// The known addresses, with the state of each.
#[derive(Debug, Default)]
pub struct DialPlan {
    addresses: BTreeMap<SocketAddr, AddressState>,
}

impl DialPlan {
    /// Takes a complete result of discovery. Addresses that it no longer contains are forgotten, unless they are in
    /// use.
    pub fn learn(&mut self, found: &BTreeSet<SocketAddr>, now: ProcessTick) -> DiscoveryChanges {
        // Known addresses come first, so that a result in another order does not displace members.
        let (known, new): (Vec<_>, Vec<_>) = found.iter().partition(|address| self.addresses.contains_key(address));
        let kept: BTreeSet<SocketAddr> = known.into_iter().chain(new).copied().take(MAX_ADDRESSES).collect();
        let before = self.addresses.len();
        for (address, entry) in &mut self.addresses {
            entry.listed = kept.contains(address);
        }
        self.addresses.retain(|_, entry| entry.is_wanted());
        let mut changed = self.addresses.len() != before;
        for address in &kept {
            let entry = self.addresses.entry(*address).or_insert_with(|| {
                changed = true;
                AddressState::new(now)
            });
            entry.listed = true;
        }
        DiscoveryChanges { ignored: found.len() - kept.len(), changed }
    }

    /// Notes that the member listening at `address` has opened a connection, and dials it back at once unless it is
    /// `reached` already. The member may know this process before discovery finds the member.
    ///
    /// Returns whether [`Self::hung_up`] has to follow. A new address is not remembered if its member is reached
    /// elsewhere, or if there are too many.
    pub fn called(&mut self, address: SocketAddr, reached: bool, now: ProcessTick) -> bool {
        let room = !reached && self.addresses.len() < MAX_KNOWN_ADDRESSES;
        let entry = match self.addresses.entry(address) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) if room => new.insert(AddressState::new(now)),
            Entry::Vacant(_) => return false,
        };
        entry.calls += 1;
        if let State::Waiting(at) = entry.state
            && !reached
        {
            entry.state = State::Waiting(at.min(now));
        }
        true
    }

    /// Notes that a connection counted by [`Self::called`] has ended.
    pub fn hung_up(&mut self, address: SocketAddr) {
        if let Some(entry) = self.addresses.get_mut(&address) {
            entry.calls = entry.calls.saturating_sub(1);
            if !entry.is_wanted() {
                self.addresses.remove(&address);
            }
        }
    }

    /// Returns the addresses to dial now. None is returned again before its attempt has ended.
    pub fn due(&mut self, now: ProcessTick) -> Vec<SocketAddr> {
        let mut due = Vec::new();
        for (address, entry) in &mut self.addresses {
            if let State::Waiting(at) = entry.state
                && at <= now
            {
                entry.state = State::Dialling;
                due.push(*address);
            }
        }
        due
    }

    /// Returns the time at which the next address is due; `None` if none waits.
    pub fn next_due(&self) -> Option<ProcessTick> {
        let waiting = |entry: &AddressState| match entry.state {
            State::Waiting(at) => Some(at),
            State::Dialling | State::Linked => None,
        };
        self.addresses.values().filter_map(waiting).min()
    }

    /// Notes that a connection to `address` is up.
    pub fn linked(&mut self, address: SocketAddr) {
        if let Some(entry) = self.addresses.get_mut(&address) {
            *entry = AddressState { state: State::Linked, failure: None, failures: 0, ..*entry };
        }
    }

    /// Notes that an attempt has failed, and schedules the next one.
    pub fn failed(&mut self, address: SocketAddr, failure: Failure, now: ProcessTick, random: &mut impl Rng) {
        let Some(entry) = self.addresses.get_mut(&address) else { return };
        let longest = match failure {
            Failure::Unreachable => FIRST_BACKOFF.saturating_mul(1 << entry.failures.min(16)).min(MAX_BACKOFF),
            Failure::NotAMember | Failure::Incompatible | Failure::Myself | Failure::Alias => WRONG_ADDRESS_BACKOFF,
        };
        // Half of the delay is random, so that members that were lost together are not all dialled together.
        let wait = longest.mul_f64(random.random_range(0.5..1.0));
        *entry = AddressState {
            state: State::Waiting(now.after(wait)),
            failure: Some(failure),
            failures: entry.failures.saturating_add(1),
            ..*entry
        };
    }

    /// Notes that the connection to `address` is lost. It is dialled again soon, and so are the addresses that led to
    /// members already connected, because one of them may lead to the same member.
    pub fn lost(&mut self, address: SocketAddr, now: ProcessTick, random: &mut impl Rng) {
        if let Some(entry) = self.addresses.get_mut(&address) {
            if !entry.listed && entry.calls == 0 {
                self.addresses.remove(&address);
            } else {
                let wait = FIRST_BACKOFF.mul_f64(random.random_range(0.0..1.0));
                *entry = AddressState { state: State::Waiting(now.after(wait)), failure: None, failures: 0, ..*entry };
            }
        }
        for entry in self.addresses.values_mut() {
            if entry.failure == Some(Failure::Alias) {
                *entry = AddressState { state: State::Waiting(now.after(FIRST_BACKOFF)), failure: None, ..*entry };
            }
        }
    }

    /// Dials addresses now that did not answer or were refused before. Called when a member shows up that this process
    /// has no connection to, and when this process gets a new certificate.
    pub fn retry_now(&mut self, now: ProcessTick) {
        for entry in self.addresses.values_mut() {
            if let State::Waiting(at) = entry.state
                && matches!(entry.failure, None | Some(Failure::Unreachable | Failure::NotAMember))
            {
                entry.state = State::Waiting(at.min(now));
            }
        }
    }

    /// Returns whether an address leads to a member with which this one cannot talk.
    pub fn has_incompatible(&self) -> bool {
        self.addresses.values().any(|entry| entry.failure == Some(Failure::Incompatible))
    }

    /// Returns the expected number of other members: the listed addresses, except those known to lead to none, and
    /// members that opened a connection, unless dialling them back has failed.
    pub fn others(&self) -> usize {
        let leads_to_one = |entry: &&AddressState| match entry.failure {
            None => entry.listed || entry.calls > 0,
            Some(Failure::Unreachable | Failure::Incompatible) => entry.listed,
            Some(Failure::NotAMember | Failure::Myself | Failure::Alias) => false,
        };
        self.addresses.values().filter(leads_to_one).count()
    }
}

#[cfg(test)]
mod tests {
    use rand_chacha::ChaCha8Rng;
    use rand_chacha::rand_core::SeedableRng as _;

    use super::*;

    fn address(last: u16) -> SocketAddr {
        SocketAddr::from(([10, 0, (last >> 8) as u8, last as u8], 7946))
    }

    fn found(lasts: impl IntoIterator<Item = u16>) -> BTreeSet<SocketAddr> {
        lasts.into_iter().map(address).collect()
    }

    fn random() -> ChaCha8Rng {
        ChaCha8Rng::seed_from_u64(7)
    }

    #[test]
    fn each_address_is_dialled_once_until_its_attempt_has_ended() {
        let mut plan = DialPlan::default();
        assert_eq!(plan.learn(&found([1, 2]), ProcessTick(0)), DiscoveryChanges { ignored: 0, changed: true });
        assert_eq!(plan.due(ProcessTick(0)), [address(1), address(2)]);
        assert_eq!(plan.learn(&found([1, 2]), ProcessTick(1)), DiscoveryChanges { ignored: 0, changed: false });
        assert!(plan.due(ProcessTick(1_000_000)).is_empty());
        assert_eq!((plan.others(), plan.next_due()), (2, None));
    }

    #[test]
    fn backoff_grows_to_five_seconds_and_a_connection_forgets_it() {
        let (mut plan, mut random, mut now) = (DialPlan::default(), random(), ProcessTick(0));
        plan.learn(&found([1]), now);
        let mut waits = Vec::new();
        for _ in 0..12 {
            assert_eq!(plan.due(now), [address(1)]);
            plan.failed(address(1), Failure::Unreachable, now, &mut random);
            let next = plan.next_due().unwrap();
            waits.push(next.0 - now.0);
            now = next;
        }
        assert!((50..=100).contains(&waits[0]), "{waits:?}");
        assert!(waits[6..].iter().all(|wait| (2_500..=5_000).contains(wait)), "{waits:?}");
        assert_eq!(plan.due(now), [address(1)]);
        plan.linked(address(1));
        assert_eq!(plan.next_due(), None);
        plan.lost(address(1), now, &mut random);
        assert!(plan.next_due().unwrap().0 - now.0 <= 100, "a lost connection is dialled at once");
    }

    #[test]
    fn addresses_that_lead_to_no_further_member_are_not_counted_and_back_off_for_long() {
        for failure in [Failure::NotAMember, Failure::Myself, Failure::Alias] {
            let mut plan = DialPlan::default();
            plan.learn(&found([1, 2]), ProcessTick(0));
            plan.due(ProcessTick(0));
            plan.failed(address(1), failure, ProcessTick(0), &mut random());
            assert_eq!(plan.others(), 1);
            assert!(plan.next_due().unwrap() >= ProcessTick(30_000));
        }
    }

    #[test]
    fn another_way_to_a_member_is_tried_when_the_first_is_lost() {
        let mut plan = DialPlan::default();
        plan.learn(&found([1, 2]), ProcessTick(0));
        plan.due(ProcessTick(0));
        plan.linked(address(1));
        plan.failed(address(2), Failure::Alias, ProcessTick(0), &mut random());
        plan.lost(address(1), ProcessTick(5), &mut random());
        assert!(plan.next_due().unwrap() <= ProcessTick(105));
        assert_eq!((plan.due(ProcessTick(200)).len(), plan.others()), (2, 2));
    }

    #[test]
    fn a_member_that_shows_up_ends_the_wait_for_those_that_did_not_answer_or_were_refused() {
        let mut plan = DialPlan::default();
        plan.learn(&found([1, 2]), ProcessTick(0));
        plan.due(ProcessTick(0));
        plan.failed(address(1), Failure::Unreachable, ProcessTick(0), &mut random());
        plan.failed(address(2), Failure::NotAMember, ProcessTick(0), &mut random());
        assert!(plan.due(ProcessTick(1)).is_empty());
        plan.retry_now(ProcessTick(1));
        assert_eq!(plan.due(ProcessTick(1)), [address(1), address(2)]);
    }

    #[test]
    fn what_is_no_longer_listed_is_forgotten_unless_it_is_connected() {
        let mut plan = DialPlan::default();
        plan.learn(&found([1, 2]), ProcessTick(0));
        plan.due(ProcessTick(0));
        plan.linked(address(1));
        plan.failed(address(2), Failure::Unreachable, ProcessTick(0), &mut random());
        assert!(plan.learn(&found([3]), ProcessTick(1)).changed);
        assert_eq!((plan.others(), plan.due(ProcessTick(10_000))), (1, vec![address(3)]));
        plan.lost(address(1), ProcessTick(2), &mut random());
        plan.failed(address(1), Failure::Unreachable, ProcessTick(2), &mut random());
        assert!(!plan.due(ProcessTick(10_000)).contains(&address(1)), "a ghost is not dialled");
    }

    #[test]
    fn a_member_that_calls_is_dialled_back_until_it_hangs_up() {
        let (mut plan, mut random) = (DialPlan::default(), random());
        plan.learn(&found([1]), ProcessTick(0));
        plan.due(ProcessTick(0));
        assert!(plan.called(address(2), false, ProcessTick(1)));
        assert_eq!((plan.due(ProcessTick(1)), plan.others()), (vec![address(2)], 2));
        plan.failed(address(2), Failure::Unreachable, ProcessTick(1), &mut random);
        assert_eq!(plan.others(), 1, "it is not where it seemed to be, or not yet");
        assert!(!plan.learn(&found([1]), ProcessTick(2)).changed);
        let next = plan.next_due().unwrap();
        assert_eq!(plan.due(next), [address(2)]);
        plan.linked(address(2));
        plan.hung_up(address(2));
        assert!(!plan.learn(&found([1]), ProcessTick(3)).changed, "a connection is not given up for that");
        plan.lost(address(2), ProcessTick(4), &mut random);
        assert_eq!((plan.next_due(), plan.others()), (None, 1));
    }

    #[test]
    fn a_member_that_calls_anew_before_its_old_connection_ends_is_still_dialled_back() {
        let (mut plan, mut random) = (DialPlan::default(), random());
        assert!(plan.called(address(2), false, ProcessTick(0)));
        plan.due(ProcessTick(0));
        plan.linked(address(2));
        assert!(plan.called(address(2), true, ProcessTick(1)));
        plan.hung_up(address(2));
        plan.lost(address(2), ProcessTick(2), &mut random);
        assert!(plan.next_due().is_some());
        assert!(!plan.called(address(3), true, ProcessTick(2)), "it is reached elsewhere");
        assert_eq!(plan.due(ProcessTick(200)), [address(2)]);
    }

    #[test]
    fn a_call_ends_the_wait_for_a_listed_address_and_leaves_it_listed() {
        let (mut plan, mut random) = (DialPlan::default(), random());
        plan.learn(&found([1]), ProcessTick(0));
        plan.due(ProcessTick(0));
        plan.failed(address(1), Failure::Unreachable, ProcessTick(0), &mut random);
        assert!(plan.called(address(1), false, ProcessTick(1)));
        assert_eq!(plan.due(ProcessTick(1)), [address(1)]);
        plan.hung_up(address(1));
        plan.failed(address(1), Failure::Unreachable, ProcessTick(1), &mut random);
        assert_eq!((plan.next_due().is_some(), plan.others()), (true, 1));
    }

    #[test]
    fn calls_beyond_the_bound_are_dialled_only_when_they_are_listed() {
        let mut plan = DialPlan::default();
        let remembered = (0..5_000).filter(|&last| plan.called(address(last), false, ProcessTick(0))).count();
        assert_eq!(remembered, MAX_KNOWN_ADDRESSES);
        assert_eq!(plan.due(ProcessTick(0)).len(), MAX_KNOWN_ADDRESSES);
        plan.learn(&found([5_000]), ProcessTick(1));
        assert_eq!(plan.due(ProcessTick(1)), [address(5_000)]);
    }

    #[test]
    fn five_thousand_addresses_are_cut_to_the_bound_and_members_keep_their_place() {
        let mut plan = DialPlan::default();
        plan.learn(&found([4_000]), ProcessTick(0));
        plan.due(ProcessTick(0));
        plan.linked(address(4_000));
        let learned = plan.learn(&found(1..=5_000), ProcessTick(1));
        assert_eq!(learned, DiscoveryChanges { ignored: 5_000 - MAX_ADDRESSES, changed: true });
        assert_eq!(plan.others(), MAX_ADDRESSES);
        assert_eq!(plan.due(ProcessTick(1)).len(), MAX_ADDRESSES - 1);
    }
}
