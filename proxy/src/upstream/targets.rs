//! The upstreams of one generation of the configuration.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::safety::TtlRange;
use bindproxy_core::account::{AccountId, Kind, Lockout};
use bindproxy_core::store::VerdictRules;
use bindproxy_core::time::ProcessTick;

use super::discover::endpoints::{Endpoints, TargetError};
use super::select;
use crate::codec::frame::Peek;
use crate::config::{CacheMode, Loaded, RequestPasswordPolicy, Strategy, TellClientAddress, UpstreamPolicy};
use crate::directory_server::affinity::NameHash;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::mark::{CheckMark, Origin};
use crate::directory_server::endpoint::route::{Route, Standing};
use crate::directory_server::endpoint::session_slots::HeldByClients;
use crate::directory_server::endpoint::suffixes;
use crate::directory_server::endpoint::{Target, TargetState};
use crate::directory_server::health::address::Observation;
use crate::directory_server::health::advice::{Advice, Situation};
use crate::metrics::Metrics;
use crate::service_account::ServiceAccount;

/// Ranks a server by its health. Servers are tried in the order of these variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tier {
    Healthy,
    /// The server is down, but is still tried because it may be back. In a rolling restart the second server stops
    /// before the checks have noticed the first one's return, and for some seconds the only running server counts as
    /// down.
    Down,
    /// The server answers, but logins may fail there. That is worse for a client than waiting.
    Degraded,
    /// The server lacks the users' entries, so it rejects correct passwords with result 49. Even no answer from a
    /// stalled server is better than that.
    Empty,
}

impl Tier {
    fn of_unhealthy(state: &TargetState, now: ProcessTick) -> Self {
        if state.lacks_entries(now) {
            Self::Empty
        } else if state.was_last_seen_degraded() {
            Self::Degraded
        } else {
            Self::Down
        }
    }
}

/// When clients must leave a server that a reload has removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// Clients leave once another server works and their requests have finished.
    WhenReplaced,
    /// Clients leave once their requests have finished. Used for a reload by SIGHUP.
    WhenFinished,
    /// Clients leave at once. Used for `bindproxy reload --force`.
    AtOnce,
}

#[derive(Clone)]
pub struct Targets {
    /// In the order of the configuration.
    upstreams: Vec<Arc<Endpoints>>,
    /// The servers of all upstreams. It may be empty.
    list: Vec<Arc<Target>>,
    pub policy: UpstreamPolicy,
    pub request_password_policy: RequestPasswordPolicy,
    /// Identifies the health checks of this process, so that it notices if one comes back to its own listener.
    pub check_mark: CheckMark,
    /// Reads the state of accounts, if `directory` is configured.
    pub service_account: Option<Arc<ServiceAccount>>,
    /// The configured lockout policy.
    pub lockout: Option<Lockout>,
    /// True if a listener is in shadow mode.
    pub in_shadow: bool,
    /// How long failures are cached.
    pub ttls: TtlRange,
    /// The rules that say which bind responses the negative cache stores.
    pub rules: VerdictRules,
    pub removal: Removal,
}

impl Targets {
    /// Builds the upstreams of `loaded`. Unchanged ones keep their connections, and those that keep their name and
    /// address keep their health.
    pub fn build(
        loaded: &Loaded,
        check_mark: CheckMark,
        metrics: &Metrics,
        previous: Option<&Self>,
    ) -> Result<Arc<Self>, TargetError> {
        let config = &loaded.config;
        let mut upstreams = Vec::with_capacity(config.upstreams.len());
        for upstream in &config.upstreams {
            upstreams.push(Arc::new(Endpoints::build(
                upstream,
                loaded,
                metrics,
                previous.map_or(&[], Self::upstreams),
            )?));
        }
        let targets = Self {
            list: Vec::new(),
            upstreams,
            policy: config.upstream_policy.clone(),
            request_password_policy: config.cache.request_password_policy,
            check_mark,
            service_account: ServiceAccount::build(loaded, metrics),
            lockout: config.lockout_policy.as_ref().map(Lockout::from),
            in_shadow: config.listeners.iter().any(|listener| listener.mode(&config.cache) == Some(CacheMode::Shadow)),
            removal: Removal::WhenReplaced,
            rules: VerdictRules::new(&config.cache.verdicts),
            ttls: TtlRange {
                first_ttl: config.cache.first_ttl_seconds.duration(),
                ttl: config.cache.ttl_seconds.duration(),
                max_ttl: config.cache.max_ttl_seconds.duration(),
            },
        };
        Ok(targets.with_servers())
    }

    /// Lists the servers of all upstreams, and tells the service account which server is preferred.
    fn with_servers(mut self) -> Arc<Self> {
        self.list = self.upstreams.iter().flat_map(|upstream| upstream.iter()).cloned().collect();
        if let Some(service_account) = &self.service_account {
            service_account.prefer(self.preferred().map(|target| target.name.clone()));
        }
        Arc::new(self)
    }

    pub fn after_reload(&self, service_account: Option<Arc<ServiceAccount>>, removal: Removal) -> Arc<Self> {
        Self { service_account, removal, ..self.clone() }.with_servers()
    }

    /// Returns the server with the best priority. The service account may try its password there even if another server
    /// has rejected it.
    pub fn preferred(&self) -> Option<&Arc<Target>> {
        let rank = |upstream: &&Arc<Endpoints>| (upstream.configured.weight == 0, upstream.configured.priority);
        self.upstreams.iter().min_by_key(rank)?.iter().next()
    }

    /// Returns these upstreams with `after` in the place of `before`, or `None` if `before` is not among them.
    pub fn replacing(&self, before: &Arc<Endpoints>, after: Arc<Endpoints>) -> Option<Arc<Self>> {
        // Reset the removal mode: even after a forced reload, a server that DNS drops later was not removed by force.
        let mut next = Self { removal: Removal::WhenReplaced, ..self.clone() };
        *next.upstreams.iter_mut().find(|upstream| Arc::ptr_eq(upstream, before))? = after;
        Some(next.with_servers())
    }

    pub fn upstreams(&self) -> &[Arc<Endpoints>] {
        &self.upstreams
    }

    /// Returns the servers that represent their upstreams, see [`Endpoints::representatives`].
    pub fn representatives(&self) -> Vec<&Arc<Target>> {
        self.upstreams.iter().flat_map(|upstream| upstream.representatives()).collect()
    }

    /// Iterates over all servers, in the order of the configuration.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Arc<Target>> {
        self.list.iter()
    }

    /// Iterates over the servers that DNS has recently stopped listing. They keep their clients, but get no new ones.
    pub fn unlisted(&self) -> impl Iterator<Item = &Arc<Target>> {
        self.upstreams.iter().flat_map(|upstream| upstream.unlisted())
    }

    pub fn with_unlisted(&self) -> impl Iterator<Item = &Arc<Target>> {
        self.iter().chain(self.unlisted())
    }

    /// Iterates over the servers that get health checks. The address of an unlisted server without clients may belong to
    /// another machine by now, which must not get the service account's password.
    pub fn checked(&self) -> impl Iterator<Item = &Arc<Target>> {
        self.iter().chain(self.unlisted().filter(|target| target.state.addresses.have_connections()))
    }

    pub fn is_checked(&self, target: &Arc<Target>) -> bool {
        self.checked().any(|checked| Arc::ptr_eq(checked, target))
    }

    /// Returns the servers that may be tried now, best first. `name` is the name of a bind, see [`Self::affinity_of`].
    pub fn in_order(&self, name: Option<NameHash>, now: ProcessTick) -> Vec<(Arc<Target>, Tier)> {
        let counter = self.list.first().map_or(0, |target| target.state.next_round_robin());
        let healthy = self.order(name, counter, TargetState::is_healthy);
        let mut order: Vec<_> = healthy.map(|target| (target.clone(), Tier::Healthy)).collect();
        if order.len() == self.list.len() {
            return order;
        }
        // Append all servers that are not listed yet, whatever their health is by now. If we listed only those that are
        // down or degraded, a server that comes up between the pass over the healthy servers and this pass would be in
        // neither list, and a client would fail if it were the only one.
        for target in self.order(name, counter, |_| true) {
            if !order.iter().any(|(listed, _)| Arc::ptr_eq(listed, target)) {
                order.push((target.clone(), Tier::of_unhealthy(&target.state, now)));
            }
        }
        // A server that lacks only its `contextCSN` may be a complete copy, unlike one that reports its base entry as
        // missing.
        order.sort_by_cached_key(|(target, tier)| (*tier, *tier == Tier::Empty && !target.state.may_be_complete()));
        // A server that has been silent for long is left out, so that in an outage clients fail at once instead of
        // waiting. A health check brings it back. Without health checks, one client a second may try it.
        let is_due = |state: &TargetState| !self.policy.health_check.enabled && state.may_probe(now);
        order.retain(|(target, _)| {
            target.state.is_up() || !target.state.is_not_worth_trying(now) || is_due(&target.state)
        });
        order
    }

    fn order(
        &self,
        name: Option<NameHash>,
        counter: u64,
        is_usable: fn(&TargetState) -> bool,
    ) -> impl Iterator<Item = &Arc<Target>> {
        let strategy = if name.is_some() { Strategy::Affinity } else { self.policy.strategy };
        let candidates: Vec<_> = self.upstreams.iter().map(|upstream| upstream.candidate(is_usable)).collect();
        let order = select::order(strategy, &candidates, name, counter, &mut crate::random::rng());
        order.into_iter().flat_map(move |index| self.upstreams[index].in_order(strategy, name, is_usable))
    }

    /// Returns how long a request waits for a connection to a silent server.
    pub fn connection_wait(&self) -> Duration {
        self.policy.connect_timeout_seconds.duration().max(self.policy.request_timeout_seconds.duration())
    }

    /// Returns for how long a request waits for the silent servers of the best priority, before it also tries a standby.
    ///
    /// sssd waits 6 s at each proxy, and then stays offline for a minute. So this is 4 s by default, and does not grow with
    /// `requestTimeoutSeconds`.
    pub fn standby_delay(&self) -> Duration {
        (self.policy.connect_timeout_seconds.duration() + Duration::from_secs(1)).min(self.connection_wait() * 4 / 5)
    }

    /// Returns the hash that decides to which upstream the binds of `name` go, or `None` if the name does not matter.
    pub fn affinity_of(&self, name: &[u8]) -> Option<NameHash> {
        (self.policy.strategy == Strategy::Affinity && !name.is_empty()).then(|| NameHash::of(name))
    }

    /// Returns true if there are several servers, of a kind of directory that [pins accounts](Kind::pins_accounts): the
    /// binds of one account must go to the same server.
    pub fn pins_accounts(&self) -> bool {
        let kind = |target: &Arc<Target>| Some(self.service_account.as_ref()?.directory(&target.name)?.kind);
        self.list.len() > 1 && self.list.iter().any(|target| kind(target).is_some_and(Kind::pins_accounts))
    }

    /// Returns the server to which the binds of `name` go now, or `None` if all are down.
    pub fn upstream_of(&self, name: NameHash) -> Option<&Arc<Target>> {
        let first = |is_usable| self.order(Some(name), 0, is_usable).next();
        first(TargetState::is_healthy).or_else(|| first(TargetState::is_up))
    }

    /// Returns the servers to which the next unknown password of `account` may go, among those that are `reachable`.
    pub fn next_for_password(
        &self,
        account: Option<AccountId>,
        reachable: impl Fn(&Target) -> bool,
    ) -> Vec<&Arc<Target>> {
        let has_soft_lockout =
            self.service_account.as_ref().is_some_and(|service_account| service_account.soft_lockout.is_some());
        if let Some(account) = account.filter(|_| has_soft_lockout && self.pins_accounts()) {
            let order = |is_usable| self.order(Some(NameHash::of_account(account)), 0, is_usable);
            return Vec::from_iter(order(TargetState::is_healthy).chain(order(|_| true)).find(|it| reachable(it)));
        }
        let all = self.list.iter().filter(|target| reachable(target));
        let (best, others): (Vec<_>, Vec<_>) = all.partition(|target| self.takes_new_clients(target));
        if best.is_empty() { others } else { best }
    }

    /// Returns whether a client that could not keep its connection would keep one after its next bind.
    pub fn has_room_again(&self, held: &HeldByClients) -> bool {
        let up = || self.list.iter().filter(|target| target.state.is_up());
        // The next bind of the same name goes to the same upstream.
        let bound_to = up().find(|target| self.policy.strategy == Strategy::Affinity && target.name == held.upstream);
        match bound_to {
            Some(target) => target.state.capacity.slots.has_room(),
            None => up().any(|target| target.state.capacity.slots.has_room()),
        }
    }

    /// Returns whether `target` is part of this configuration, with unchanged settings.
    pub fn is_current(&self, target: &Arc<Target>) -> bool {
        self.list.iter().any(|current| Arc::ptr_eq(current, target))
    }

    /// Returns whether the server of `target` is still configured or listed, even with changed settings.
    pub fn has_server_of(&self, target: &Target) -> bool {
        self.list.iter().any(|current| Arc::ptr_eq(&current.state, &target.state))
    }

    /// Returns whether the server of `target` was removed, and not merely omitted from recent DNS answers.
    pub fn has_removed(&self, target: &Target) -> bool {
        !self.with_unlisted().any(|known| Arc::ptr_eq(&known.state, &target.state))
    }

    /// Returns whether a new anonymous client may be sent to `target`. A standby takes none while a server with a
    /// better priority is healthy.
    pub fn takes_new_clients(&self, target: &Arc<Target>) -> bool {
        let has_healthy_server = self.list.iter().any(|target| target.state.is_healthy());
        let is_usable = if has_healthy_server { TargetState::is_healthy } else { TargetState::is_up };
        self.is_best(target, is_usable)
    }

    /// Returns true if `target` gets clients only while a better server is down or degraded.
    pub fn is_standby(&self, target: &Arc<Target>) -> bool {
        !self.is_best(target, |_| true)
    }

    /// Returns true if no server has a better priority than `target`, even if the strategy ignores priorities. Binds
    /// that are pinned to an account's server follow the priorities with every strategy.
    pub fn has_best_priority(&self, target: &Arc<Target>) -> bool {
        self.is_best_by(Strategy::Affinity, target, |_| true)
    }

    /// Returns true if `target` is usable, and no usable server has a better priority.
    fn is_best(&self, target: &Arc<Target>, is_usable: fn(&TargetState) -> bool) -> bool {
        self.is_best_by(self.policy.strategy, target, is_usable)
    }

    fn is_best_by(&self, strategy: Strategy, target: &Arc<Target>, is_usable: fn(&TargetState) -> bool) -> bool {
        let Some(own) = self.upstreams.iter().find(|upstream| upstream.prefers(target, is_usable)) else {
            return false;
        };
        let has_priorities = match strategy {
            Strategy::Priority | Strategy::Affinity => true,
            Strategy::RoundRobin | Strategy::LeastConnections => false,
        };
        !self.upstreams.iter().any(|other| {
            other.configured.weight > 0
                && (own.configured.weight == 0 || has_priorities && other.configured.priority < own.configured.priority)
                && other.iter().any(|target| is_usable(&target.state))
        })
    }

    /// Returns whether a client that is free to move would be better served elsewhere than at this address. A client at
    /// a healthy standby moves only if the primary has room for it, or it would give up a working connection for
    /// nothing.
    pub fn has_better_than(&self, target: &Arc<Target>, address: &Address) -> bool {
        if !address.is_healthy() {
            return self.has_healthy_server();
        }
        let is_better = |other: &Arc<Target>| {
            other.state.is_healthy() && other.state.capacity.slots.has_room() && self.takes_new_clients(other)
        };
        self.list.len() > 1 && !self.takes_new_clients(target) && self.list.iter().any(is_better)
    }

    /// Returns the best server that has a better priority than `standby`, and is skipped only because it appears to
    /// have no entries.
    pub fn empty_looking_server_before(&self, standby: &Target) -> Option<&Arc<Target>> {
        let priority = |target: &Target| {
            let upstream = self.upstreams.iter().find(|upstream| *upstream.configured.name == *target.upstream)?;
            Some(upstream.configured.priority)
        };
        let has_priorities = matches!(self.policy.strategy, Strategy::Priority | Strategy::Affinity);
        let suspects = self.list.iter().filter(|target| has_priorities && target.state.may_hide_entries());
        suspects.filter(|target| priority(target) < priority(standby)).min_by_key(|target| priority(target))
    }

    /// Returns the server addresses that are not known to lack entries. They get binds in preference to an empty
    /// server.
    pub fn complete_addresses(&self, now: ProcessTick) -> Vec<Arc<Address>> {
        self.iter().flat_map(|target| target.state.addresses.complete(now)).collect()
    }

    /// Returns a server that counts as incomplete only because it has no `contextCSN`, so that anonymous searches can
    /// test it. That is done only if the database of every complete server has failed, and a client has noticed.
    pub fn standby_for_searches(&self, now: ProcessTick) -> Option<&Arc<Target>> {
        let can_be_tested = |it: &Arc<Address>| it.health().can_be_tested_by_search();
        let standbys = self.iter().filter(|target| {
            target.state.only_lacks_entries() && target.state.addresses.listed().iter().any(can_be_tested)
        });
        let standby = standbys.min_by_key(|target| target.state.health().canary_logins.last_failed_test())?;
        let preferred = self.complete_addresses(now);
        let has_failed = preferred.iter().any(|it| it.has_failed_bind() || it.health().has_failed_search());
        (has_failed && preferred.iter().all(|it| it.health().has_lost_database(now))).then_some(standby)
    }

    /// Returns true if `address` lacks entries, while another one has them and is at worst slow.
    #[inline]
    pub fn is_outranked(&self, address: &Address, now: impl FnOnce() -> ProcessTick) -> bool {
        address.lacks_entries() && !self.complete_addresses(now()).is_empty()
    }

    /// Reports the name of a client's bind to the servers at which reading one of the suffixes fails, so that they
    /// learn whether clients use that suffix. Usually there is no such server, and then `now` is not called.
    #[inline]
    pub fn note_bind(&self, name: &[u8], now: impl Fn() -> ProcessTick) {
        for target in self.list.iter().filter(|target| target.state.watches_suffixes()) {
            for address in target.state.addresses.listed() {
                target.observe(&address, Observation::Requested { name, now: now() });
            }
        }
    }

    /// Returns whether a session should keep or leave its connection on `route`.
    pub fn advice(&self, route: &Route, opened: ProcessTick, now: ProcessTick) -> Advice {
        let address = &route.address;
        match route.standing() {
            Standing::Revoked => return Advice::CutOff,
            Standing::Retired { since, finish_by: _ } => {
                return Advice::at_removed_server(address.last_heard().max(since), &self.policy.health_check, now);
            }
            Standing::Current | Standing::Unlisted { .. } | Standing::Outdated => {}
        }
        if address.is_healthy() {
            return Advice::Stay;
        }
        let last_heard = address.last_heard();
        // Check whether this server is lost. If no complete server is left, new clients go to a server that seems to
        // lack entries, although it may only hide them.
        let is_lost = {
            let health = address.health();
            health.is_long_silent(last_heard, now) || health.has_lost_database(now)
        };
        let is_given_up = is_lost && self.complete_addresses(now).is_empty();
        let is_another_healthy = self.has_serving_server()
            || (is_given_up
                && self.iter().any(|it| it.state.lacks_entries(now) && it.state.addresses.has_working_one()));
        let situation = Situation { opened, last_heard, is_another_healthy, now };
        address.health().advice(situation, &self.policy.health_check)
    }

    /// Returns whether a session should test its idle connection to `address`, see `AddressHealth::begin_test`.
    pub fn begin_test(&self, target: &Target, address: &Address, now: ProcessTick) -> bool {
        // A test that times out costs its client the connection. Unless another server works, the client would stay on
        // its connection anyway. So while the only server pauses, the test could only do harm.
        let may_be_at_limit = address.needs_sign_of_life(now) && address.health().rejects_connections();
        address.health().has_recent_failure()
            && (self.has_serving_server() || may_be_at_limit)
            && target.begin_test(address, &self.policy.health_check, now)
    }

    /// Returns true if some server is healthy and has not failed since it last answered.
    ///
    /// Healthy alone is not enough. When all servers pause together, one of them counts as down before the others. Its
    /// clients would be disconnected in favour of servers that are just as silent.
    fn has_serving_server(&self) -> bool {
        let serves = |address: &Arc<Address>| address.is_healthy() && !address.health().has_recent_failure();
        self.list.iter().filter(|target| target.state.is_healthy()).any(|target| {
            let addresses = target.state.addresses.listed();
            addresses.is_empty() || addresses.iter().any(serves)
        })
    }

    /// Returns true if a server has neither failed nor lost a connection since it last answered.
    pub fn has_untroubled_server(&self) -> bool {
        let mut working = self.list.iter().filter(|target| !target.state.has_recent_failure());
        working.any(|target| target.state.addresses.listed().iter().any(|address| !address.has_recent_failure()))
    }

    /// Returns whether any session may have a connection to a server that it should leave.
    pub fn has_connections_to_move(&self) -> bool {
        let has_some = |target: &Arc<Target>| {
            let mut used = target.state.addresses.all().into_iter().filter(|address| address.has_connections());
            used.any(|address| {
                !address.is_healthy()
                    || address.health().has_recent_failure()
                    || (self.is_current(target) && self.has_better_than(target, &address))
            })
        };
        self.with_unlisted().any(has_some)
    }

    pub fn has_healthy_server(&self) -> bool {
        self.list.iter().any(|target| target.state.is_healthy() && target.state.addresses.may_be_healthy())
    }

    pub fn are_all_failing(&self) -> bool {
        self.list.iter().all(|target| target.state.is_failing())
    }

    pub fn are_all_down(&self) -> bool {
        self.list.iter().all(|target| !target.state.is_up())
    }

    /// Returns the problem and its remedy if the servers, as last seen, do not all hold the same directory.
    pub fn different_directories(&self) -> Option<String> {
        let servers = self.list.iter().filter_map(|it| Some((&*it.name, it.state.root_dse.suffixes()?)));
        suffixes::different_directories(&servers.collect::<Vec<_>>())
    }

    /// Returns when the certificate of `target` expires, in seconds since 1970. A pinned one is accepted for ever.
    pub fn certificate_expiry(&self, target: &Target) -> Option<i64> {
        let upstream = self.upstreams.iter().find(|upstream| *upstream.configured.name == *target.upstream)?;
        target
            .state
            .certificate_expiry()
            .filter(|_| target.tls.is_some() && upstream.configured.tls.pinned_certificate_file.is_none())
    }

    /// Returns whether clients that have not logged in are refused at `target`, because they might act as the proxy.
    pub fn refuses_anonymous(&self, target: &Target) -> bool {
        target.hides_login() && !self.allows_anonymous(target)
    }

    /// Returns `insecureAllowAnonymous` of the target's upstream.
    pub fn allows_anonymous(&self, target: &Target) -> bool {
        let mut configured = self.upstreams.iter().map(|upstream| &upstream.configured);
        configured.any(|it| *it.name == *target.upstream && it.insecure_allow_anonymous)
    }

    /// Returns true if any server is on this host, and anonymous clients on other hosts may not use it.
    pub fn refuses_remote_anonymous(&self) -> bool {
        self.iter().any(|target| target.state.addresses.has_local() && !self.allows_anonymous(target))
    }

    /// Returns whether binds to `target` carry the password policy control even if the client did not send it.
    pub fn adds_password_policy(&self, target: &Target) -> bool {
        match self.request_password_policy {
            RequestPasswordPolicy::Always => true,
            RequestPasswordPolicy::Never => false,
            RequestPasswordPolicy::Auto => target.state.root_dse.supports_password_policy(),
        }
    }

    /// Returns whether requests to `target` carry the address of their client.
    pub fn tells_client_address(&self, target: &Target) -> bool {
        match self.policy.tell_client_address {
            TellClientAddress::Always => true,
            TellClientAddress::Never => false,
            TellClientAddress::Auto => !target.state.root_dse.may_be_active_directory(),
        }
    }

    /// Returns whether a client's search is really a health check that an upstream has led back to this proxy. A health
    /// check of another proxy counts only while all upstreams lead back, because then the two proxies lead only to each
    /// other.
    pub fn is_check_that_came_back(&self, search: &[u8], peek: &Peek) -> bool {
        match self.check_mark.origin_of(search, peek) {
            None => false,
            Some(Origin::Own) => true,
            Some(Origin::Other) => !self.list.is_empty() && self.list.iter().all(|target| target.state.leads_back()),
        }
    }
}
