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
use crate::config::{CacheMode, Listener, Loaded, RequestPasswordPolicy, Strategy, TellClientAddress, UpstreamPolicy};
use crate::directory_server::affinity::NameHash;
use crate::directory_server::connection::implicit_login::FirstUse;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::mark::{CheckMark, Origin};
use crate::directory_server::endpoint::route::{Route, Standing};
use crate::directory_server::endpoint::session_slots::HeldByClients;
use crate::directory_server::endpoint::suffixes;
use crate::directory_server::planner::{PlannedServer, Planner};
use crate::metrics::Metrics;
use crate::service_account::ServiceAccount;
use bindproxy_core::failover::{Advice, Observation, Preference, Reach, ServerPlan, Tier};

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
    /// True if a listener may get clients from other hosts.
    has_remote_clients: bool,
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
            has_remote_clients: config.listeners.iter().any(Listener::serves_other_hosts),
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

    /// Makes these the servers for which `planner` plans. That must happen before a client can get them.
    pub fn activate(&self, planner: &Arc<Planner>) {
        // `bindproxy reload --force` confirms that the servers should show no more than they do.
        for target in self.with_unlisted().filter(|_| self.removal == Removal::AtOnce) {
            target.state.addresses.all().iter().for_each(|address| target.observe(address, Observation::NewBaseline));
        }
        planner.follow(self.planned(self.policy.strategy).collect(), self.policy.health_check.clone());
    }

    fn planned(&self, strategy: Strategy) -> impl Iterator<Item = PlannedServer> {
        self.upstreams.iter().enumerate().flat_map(move |(number, upstream)| {
            let priority = match strategy {
                _ if upstream.configured.weight == 0 => u64::MAX,
                Strategy::Priority | Strategy::Affinity => upstream.configured.priority.into(),
                Strategy::RoundRobin | Strategy::LeastConnections => 0,
            };
            let listed = upstream.members().iter().map(|(target, rank)| (target, rank.tier(), true));
            let all = listed.chain(upstream.unlisted().iter().map(|target| (target, 0, false)));
            all.map(move |(target, within_upstream, is_listed)| PlannedServer {
                target: target.clone(),
                preference: Preference { priority, upstream: number, within_upstream },
                is_listed,
            })
        })
    }

    /// Returns how health checks use a connection. Servers are compared by the entries that they show, so none may be
    /// read with more rights than another. If only one is logged in by a client certificate, the others would look empty.
    pub fn first_use_of_checks(&self) -> FirstUse {
        if self.iter().all(|target| target.has_own_identity) { FirstUse::Check } else { FirstUse::Anonymous }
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
    pub fn iter(&self) -> std::slice::Iter<'_, Arc<Target>> {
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

    /// Returns the servers that are worth trying, best first. `name` is the name of a bind, see [`Self::affinity_of`].
    /// The skipped ones are included, because they may take over while the others are tried.
    pub fn in_order(&self, name: Option<NameHash>) -> Vec<(Arc<Target>, Tier)> {
        let counter = self.list.first().map_or(0, |target| target.state.next_round_robin());
        let healthy = self.order(name, counter, ServerPlan::is_healthy);
        let mut order: Vec<_> = healthy.map(|target| (target.clone(), Tier::Healthy)).collect();
        if order.len() == self.list.len() {
            return order;
        }
        // Append all servers that are not listed yet, whatever their health is by now. Otherwise, a server that comes up
        // between the two passes would be in neither list, and a client would fail if it were the only one.
        let is_new = |target: &&Arc<Target>| !order.iter().any(|(listed, _)| Arc::ptr_eq(listed, target));
        let mut others: Vec<_> = self.order(name, counter, |_| true).filter(is_new).map(|it| (it, it.plan())).collect();
        others.sort_by_key(|(_, plan)| plan.rank());
        order.extend(
            others.iter().filter(|(_, plan)| plan.is_worth_trying).map(|(it, plan)| ((*it).clone(), plan.tier)),
        );
        order
    }

    fn order(
        &self,
        name: Option<NameHash>,
        counter: u64,
        is_usable: fn(&ServerPlan) -> bool,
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
        self.order(Some(name), 0, |plan| plan.is_candidate).next()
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
            return Vec::from_iter(order(|plan| plan.is_candidate).chain(order(|_| true)).find(|it| reachable(it)));
        }
        let all = self.list.iter().filter(|target| reachable(target));
        let (best, others): (Vec<_>, Vec<_>) = all.partition(|target| self.takes_new_clients(target));
        if best.is_empty() { others } else { best }
    }

    /// Returns whether a client that could not keep its connection would keep one after its next bind.
    pub fn has_room_again(&self, held: &HeldByClients) -> bool {
        let up = || self.list.iter().filter(|target| target.plan().is_up);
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
        target.plan().is_chosen && self.is_current(target)
    }

    /// Returns true if `target` gets clients only while a better server is down or degraded.
    pub fn is_standby(&self, target: &Arc<Target>) -> bool {
        target.plan().is_standby || !self.is_current(target)
    }

    /// Returns true if no server has a better priority than `target`, even if the strategy ignores priorities. Binds
    /// that are pinned to an account's server follow the priorities with every strategy.
    pub fn has_best_priority(&self, target: &Arc<Target>) -> bool {
        let listed = || self.planned(Strategy::Affinity).filter(|it| it.is_listed);
        let own = listed().find(|it| Arc::ptr_eq(&it.target, target));
        own.is_some_and(|own| !listed().any(|other| other.preference.is_before(own.preference)))
    }

    /// Returns whether a client that is free to move would be better served elsewhere than at this address. A client at
    /// a healthy standby moves only if the primary has room for it, or it would give up a working connection for
    /// nothing.
    pub fn has_better_than(&self, target: &Arc<Target>, address: &Address) -> bool {
        let is_better = |other: &Arc<Target>| {
            other.plan().is_chosen && other.plan().is_working() && other.state.capacity.slots.has_room()
        };
        address.plan().has_better
            || (self.list.len() > 1 && !self.takes_new_clients(target) && self.iter().any(is_better))
    }

    /// Returns whether a session should keep or leave its connection on `route`.
    pub fn advice(&self, route: &Route, opened: ProcessTick, now: ProcessTick) -> Advice {
        let address = &route.address;
        match route.standing() {
            Standing::Revoked => Advice::CutOff,
            Standing::Retired { since, finish_by: _ } => {
                Advice::at_removed_server(address.last_heard().max(since), &self.policy.health_check, now)
            }
            Standing::Current | Standing::Unlisted { .. } | Standing::Outdated => address.plan().advice(opened),
        }
    }

    /// Returns true if a server that may get clients has neither failed nor lost a connection since it last answered.
    pub fn has_untroubled_server(&self) -> bool {
        let is_untroubled = |it: &Arc<Address>| it.plan().tier != Tier::Skipped && !it.has_recent_failure();
        self.iter().any(|target| !target.plan().has_failed && target.state.addresses.listed().iter().any(is_untroubled))
    }

    /// Returns whether any session may have a connection to a server that it should leave.
    pub fn has_connections_to_move(&self) -> bool {
        let has_some = |target: &Arc<Target>| {
            let mut used = target.state.addresses.all().into_iter().filter(|address| address.has_connections());
            used.any(|address| {
                !address.plan().is_healthy()
                    || address.plan().reach != Reach::Answering
                    || (self.is_current(target) && self.has_better_than(target, &address))
            })
        };
        self.with_unlisted().any(has_some)
    }

    pub fn has_working_server(&self) -> bool {
        self.iter().any(|target| target.plan().is_working())
    }

    /// Returns true if every server that may get clients has failed since its last check.
    pub fn are_all_failing(&self) -> bool {
        self.iter().map(|target| target.plan()).all(|plan| plan.has_failed || plan.tier == Tier::Skipped)
    }

    pub fn are_all_down(&self) -> bool {
        self.iter().all(|target| !target.plan().is_up)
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

    /// Returns true if `target` may get both local and remote clients, on connections from different addresses.
    #[inline]
    pub fn has_both_origins(&self, target: &Target) -> bool {
        self.has_remote_clients && target.separates_origins()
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
            Some(Origin::Other) => !self.list.is_empty() && self.list.iter().all(|target| target.plan().leads_back),
        }
    }
}
