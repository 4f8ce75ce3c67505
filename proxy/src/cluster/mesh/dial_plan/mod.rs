//! Decides which addresses are dialled, and when. Does no I/O.
//!
//! An address proves nothing: the certificate and the handshake message tell which member answers there. Several
//! addresses may lead to one member, and one of them to this process itself.
//!
//! A member is *expected* at an address that discovery lists, or from which it has connected to this one. Other
//! addresses are `hints`, and it is not an error if they lead nowhere.

mod hints;
#[cfg(test)]
mod tests;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use bindproxy_core::cluster::message::{Introduction, NodeId};
use bindproxy_core::time::ProcessTick;
use rand::{Rng, RngExt as _};

use self::hints::Hints;

/// The maximum number of addresses that are used from one discovery result.
pub const MAX_ADDRESSES: usize = 256;
/// The maximum number of known addresses, including those of members that dialled this process, and unlisted addresses
/// (hints) that are being dialed.
const MAX_KNOWN_ADDRESSES: usize = 2 * MAX_ADDRESSES + hints::MAX_HINTS;

const FIRST_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(5);
/// The backoff for addresses that lead to no member of this cluster, to a member with an incompatible protocol, to this
/// process, or to a member that is connected by another address.
const WRONG_ADDRESS_BACKOFF: Duration = Duration::from_secs(60);
/// How often this process must reach itself through a Kubernetes Service before it assumes that it is alone. A Service
/// chooses a member at random, so one attempt proves nothing. A member that concluded too early would start with an
/// empty cache, and would not be kept unready in a bad rollout.
const HAIRPINS_UNTIL_ALONE: u32 = 20;
const HAIRPIN_BACKOFF: Duration = Duration::from_millis(250);

/// The reason why an attempt to reach a member failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// No connection, or no complete handshake.
    Unreachable,
    /// The process that answers is not a member of this cluster.
    NotAMember,
    /// A member answers, but one side cannot read the other's messages.
    Incompatible,
    /// This process itself answers.
    Myself,
    /// This process answers at an address that is not its own, such as that of a Service, which may choose another
    /// member next time.
    Hairpin,
    /// The member that answers is already connected by another address.
    Alias,
}

/// How the connection to a member has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parting {
    /// The member has said that it shuts down.
    Goodbye,
    /// The member has crashed, or is unreachable.
    Silence,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The address is to be dialed at this time.
    Waiting(ProcessTick),
    Dialling,
    Linked(NodeId),
}

#[derive(Clone, Copy, Debug)]
struct AddressState {
    state: State,
    /// The reason why the last attempt failed, if it did.
    failure: Option<Failure>,
    failures: u32,
    /// True if the latest discovery result contains this address.
    listed: bool,
    /// The number of connections that the member at this address has opened to this process.
    calls: u32,
    /// The member that answered here last, while it was connected by another address.
    alias_of: Option<NodeId>,
}

impl AddressState {
    fn new(now: ProcessTick) -> Self {
        Self { state: State::Waiting(now), failure: None, failures: 0, listed: false, calls: 0, alias_of: None }
    }

    fn expects_member(&self) -> bool {
        self.listed || self.calls > 0
    }

    /// Returns true for a listed address, unless it is known to lead to no other member, and for a member that opened a
    /// connection, unless dialling it back has failed.
    fn leads_to_member(&self) -> bool {
        match self.failure {
            None => self.expects_member(),
            Some(Failure::Unreachable | Failure::Incompatible) => self.listed,
            Some(Failure::NotAMember | Failure::Myself | Failure::Hairpin | Failure::Alias) => false,
        }
    }

    fn is_wanted(&self) -> bool {
        self.expects_member() || !matches!(self.state, State::Waiting(_))
    }

    /// Brings the next attempt forward to `latest` if it is scheduled later. A running attempt or an open connection is
    /// not affected.
    fn dial_by(&mut self, latest: ProcessTick) {
        if let State::Waiting(at) = self.state {
            self.state = State::Waiting(at.min(latest));
        }
    }
}

/// The changes caused by a new discovery result.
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
    hints: Hints,
    /// The listed addresses that lead to no particular member, such as that of a Kubernetes Service.
    services: BTreeSet<SocketAddr>,
    /// The addresses that discovery does not list, but that count as listed because a member was reached there before.
    remembered: BTreeSet<SocketAddr>,
    /// True once a starting member no longer waits for the addresses at which members were reached before.
    ignores_remembered: bool,
    /// The attempts of this process that have ended with [`Failure::Hairpin`].
    hairpins: u32,
}

impl DialPlan {
    /// Applies a complete discovery result. Addresses that it no longer contains are removed, unless they are in use.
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

    pub fn set_services(&mut self, services: BTreeSet<SocketAddr>) {
        self.services = services;
    }

    pub fn set_remembered(&mut self, remembered: BTreeSet<SocketAddr>, is_waited_for: bool) {
        self.remembered = remembered;
        self.ignores_remembered = !is_waited_for;
    }

    /// Returns the member or the failure that the last attempt has found at each address.
    pub fn results(&self) -> impl Iterator<Item = (SocketAddr, Result<NodeId, Failure>)> {
        self.addresses.iter().filter_map(|(address, entry)| match (entry.state, entry.failure, entry.alias_of) {
            (State::Linked(node), ..) | (_, Some(Failure::Alias), Some(node)) => Some((*address, Ok(node))),
            (State::Waiting(_) | State::Dialling, failure, _) => Some((*address, Err(failure?))),
        })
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
        if !reached {
            entry.dial_by(now);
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

    /// Adds the members that another member has introduced, and dials those to which there is no connection.
    pub fn introduced(&mut self, members: &[Introduction], now: ProcessTick) {
        let reached: BTreeSet<NodeId> = self.reached().collect();
        for member in members {
            if !reached.contains(&member.node) {
                self.hints.introduced(member, now);
            }
        }
    }

    fn reached(&self) -> impl Iterator<Item = NodeId> {
        self.addresses.values().filter_map(|entry| match entry.state {
            State::Linked(node) => Some(node),
            State::Waiting(_) | State::Dialling => None,
        })
    }

    /// Returns false for an address that is only a hint and not listed by discovery. A failure to connect there is not
    /// worth a warning.
    pub fn expects_member(&self, address: SocketAddr) -> bool {
        self.addresses.get(&address).is_some_and(AddressState::expects_member)
    }

    /// Returns the addresses to dial now. None is returned again before its attempt has ended.
    pub fn due(&mut self, now: ProcessTick) -> Vec<SocketAddr> {
        for address in self.hints.due(now) {
            let entry = self.addresses.entry(address).or_insert(AddressState::new(now));
            match entry.state {
                State::Linked(node) => self.hints.reached(address, node),
                State::Waiting(_) | State::Dialling => entry.dial_by(now),
            }
        }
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
            State::Dialling | State::Linked(_) => None,
        };
        self.addresses.values().filter_map(waiting).chain(self.hints.next_due()).min()
    }

    /// Notes that a connection to `address` is up.
    pub fn linked(&mut self, address: SocketAddr, node: NodeId) {
        self.hints.reached(address, node);
        if let Some(entry) = self.addresses.get_mut(&address) {
            *entry = AddressState { state: State::Linked(node), failure: None, failures: 0, ..*entry };
        }
    }

    /// Notes which member has answered an attempt that ends with [`Failure::Alias`].
    pub fn aliased(&mut self, address: SocketAddr, node: NodeId) {
        if let Some(entry) = self.addresses.get_mut(&address) {
            entry.alias_of = Some(node);
        }
    }

    /// Returns the connected members to which no address from discovery has led.
    pub fn unlisted(&self) -> BTreeSet<NodeId> {
        let is_listed = |node: &NodeId| {
            let mut listed = self.addresses.iter().filter(|(at, entry)| entry.listed && !self.remembered.contains(at));
            listed.any(|(_, entry)| entry.state == State::Linked(*node) || entry.alias_of == Some(*node))
        };
        self.reached().filter(|node| !is_listed(node)).collect()
    }

    /// Notes that an attempt has failed, and schedules the next one.
    pub fn failed(&mut self, address: SocketAddr, failure: Failure, now: ProcessTick, random: &mut impl Rng) {
        // Half of the delay is random, so that members that were lost together are not all dialled together.
        let jitter = random.random_range(0.5..1.0);
        if failure == Failure::Unreachable {
            self.hints.unreachable(address, now, jitter);
        } else {
            self.hints.wrong(address);
        }
        let is_alone = self.reached().next().is_none();
        self.hairpins = self.hairpins.saturating_add(u32::from(failure == Failure::Hairpin));
        let is_undecided = failure == Failure::Hairpin && self.may_have_missed_others();
        let Some(entry) = self.addresses.get_mut(&address) else { return };
        if !entry.expects_member() {
            self.addresses.remove(&address);
            return;
        }
        let growing = FIRST_BACKOFF.saturating_mul(1 << entry.failures.min(16)).min(MAX_BACKOFF);
        let longest = match failure {
            Failure::Unreachable => growing,
            Failure::Hairpin if is_undecided => HAIRPIN_BACKOFF,
            // While DNS returns outdated addresses from its cache, the Kubernetes Service may be the only way to the
            // other pods, so it is retried soon.
            Failure::Hairpin if is_alone => growing,
            Failure::NotAMember | Failure::Incompatible | Failure::Myself | Failure::Hairpin | Failure::Alias => {
                WRONG_ADDRESS_BACKOFF
            }
        };
        *entry = AddressState {
            state: State::Waiting(now.after(longest.mul_f64(jitter))),
            failure: Some(failure),
            failures: if is_undecided { 0 } else { entry.failures.saturating_add(1) },
            ..*entry
        };
    }

    /// Notes that the connection to `address` is lost. It is dialled again soon, and so are the addresses that may lead
    /// to the same member.
    pub fn lost(&mut self, address: SocketAddr, parting: Parting, now: ProcessTick, random: &mut impl Rng) {
        if let Some(entry) = self.addresses.get_mut(&address) {
            if let State::Linked(node) = entry.state
                && parting == Parting::Silence
            {
                self.hints.lost(address, node, now);
            }
            if entry.expects_member() {
                let wait = FIRST_BACKOFF.mul_f64(random.random_range(0.0..1.0));
                *entry = AddressState { state: State::Waiting(now.after(wait)), failure: None, failures: 0, ..*entry };
            } else {
                self.addresses.remove(&address);
            }
        }
        for entry in self.addresses.values_mut() {
            if matches!(entry.failure, Some(Failure::Alias | Failure::Hairpin)) {
                entry.failure = None;
                entry.dial_by(now.after(FIRST_BACKOFF));
            }
        }
    }

    /// Immediately redials the expected addresses that did not answer or refused the connection. Called when a member
    /// appears to which this process has no connection.
    pub fn retry_now(&mut self, now: ProcessTick) {
        for entry in self.addresses.values_mut() {
            if matches!(entry.failure, None | Some(Failure::Unreachable | Failure::NotAMember)) {
                entry.dial_by(now);
            }
        }
    }

    /// Dials all addresses now at which the previous certificate may have been refused.
    pub fn certificate_changed(&mut self, now: ProcessTick) {
        self.retry_now(now);
        self.hints.retry_now(now);
    }

    /// Returns whether an address leads to a member whose protocol is incompatible with this member's.
    pub fn has_incompatible(&self) -> bool {
        self.addresses.values().any(|entry| entry.failure == Some(Failure::Incompatible))
    }

    fn may_have_missed_others(&self) -> bool {
        self.hairpins < HAIRPINS_UNTIL_ALONE && self.reached().next().is_none()
    }

    /// Returns the number of other members for which a starting member waits.
    pub fn others(&self) -> usize {
        let may_lead_to_one = |entry: &&AddressState| {
            entry.leads_to_member() || (entry.failure == Some(Failure::Hairpin) && self.may_have_missed_others())
        };
        // Stop waiting for previously known members that are unreachable: a host that lists only itself must start at
        // once while the others are down.
        let is_given_up = |(address, entry): &(&SocketAddr, &AddressState)| {
            let is_reached = matches!(entry.state, State::Linked(_)) || entry.calls > 0;
            self.remembered.contains(address) && !is_reached && (self.ignores_remembered || entry.failure.is_some())
        };
        self.addresses.iter().filter(|it| !is_given_up(it)).map(|(_, entry)| entry).filter(may_lead_to_one).count()
    }

    /// Returns the number of other members that should be connected. A Service that does not answer does not indicate
    /// another member: in some networks, the only pod cannot reach itself that way.
    pub fn known_others(&self) -> usize {
        let counts = |(address, entry): &(&SocketAddr, &AddressState)| {
            entry.leads_to_member() && (!self.services.contains(address) || matches!(entry.state, State::Linked(_)))
        };
        self.addresses.iter().filter(counts).count()
    }
}
