//! Makes the plan from what has been observed at all servers.

use std::time::Duration;

use bindproxy_config::HealthCheck;
use bindproxy_status::UpstreamReason;

use super::address::AddressHealth;
use super::baselines::{CheckedAddress, accept_common_losses};
use super::degradation::{Degradation, Diagnosis};
use super::failed_logins::Logins;
use super::findings::{Checked, Findings, findings};
use super::plans::{AddressPlan, Advice, Plan, ServerPlan, ShownState};
use super::reach::{MAX_SERVER_PAUSE, Outage, Reach, ReachFailure, time_until_down};
use super::rules::{Condition, Data, Preference, Requests, Tier, tier};
use super::server::{ServerHealth, URGENT_CHECKS_DURATION};
use super::timers::Timers;
use crate::time::ProcessTick;

/// A server that is being rebuilt gets no clients until the others have been out for this long. That covers a restart
/// of the primary, and still ends an outage beside a server that may work.
const MAX_WAIT_BESIDE_REBUILD: Duration = Duration::from_secs(120);

pub struct ServerInput<'a> {
    pub health: &'a ServerHealth,
    pub preference: Preference,
    /// False while DNS omits the server.
    pub is_listed: bool,
    /// False if DNS has said that its host name does not exist.
    pub is_resolvable: bool,
    pub addresses: Vec<AddressInput<'a>>,
}

pub struct AddressInput<'a> {
    pub health: &'a mut AddressHealth,
    /// False if the server's host name no longer has this address.
    pub is_listed: bool,
    pub has_connections: bool,
    /// When a client last got an answer from it.
    pub last_heard: ProcessTick,
}

/// One address while the plan is made.
struct PlannedAddress<'a> {
    input: AddressInput<'a>,
    server: usize,
    is_listed: bool,
    is_standby: bool,
    findings: Findings,
    condition: Condition,
    tier: Tier,
}

pub fn plan(mut servers: Vec<ServerInput<'_>>, policy: &HealthCheck, now: ProcessTick) -> Plan {
    let timers = &Timers::new(now);
    let is_standby = |own: &ServerInput<'_>| {
        !own.is_listed || servers.iter().any(|it| it.is_listed && it.preference.is_before(own.preference))
    };
    let standbys: Vec<bool> = servers.iter().map(is_standby).collect();
    let mut entries = Vec::new();
    for (number, server) in servers.iter_mut().enumerate() {
        for input in std::mem::take(&mut server.addresses) {
            entries.push(PlannedAddress::new(input, number, server, standbys[number], timers));
        }
    }
    accept_common_losses(&mut entries.iter_mut().filter_map(PlannedAddress::checked_address).collect::<Vec<_>>());
    let all = findings(&entries.iter().map(PlannedAddress::checked).collect::<Vec<_>>());
    entries.iter_mut().zip(all).for_each(|(entry, found)| entry.take_findings(found, timers));
    let conditions: Vec<Condition> = entries.iter().map(|entry| entry.condition).collect();
    for (index, entry) in entries.iter_mut().enumerate() {
        entry.tier = tier(&conditions, index, entry.is_standby);
    }
    // A server has no addresses until it is first checked or used.
    let has_untried = servers.iter().enumerate().any(|(number, it)| {
        it.is_listed && it.health.availability.is_up() && entries.iter().all(|entry| entry.server != number)
    });
    let in_use = entries.iter().filter(|it| it.is_listed && it.tier != Tier::Skipped);
    let last_outage = in_use.filter_map(|it| Some(it.input.health.outage?.since)).max().unwrap_or_default();
    let mut is_cut_off = true;
    let mut plans = Vec::new();
    for (number, server) in servers.iter().enumerate() {
        let own = || entries.iter().filter(move |entry| entry.server == number);
        let addresses: Vec<_> = own().map(|entry| entry.plan(&entries, has_untried, policy, timers)).collect();
        let listed: Vec<_> = own().zip(&addresses).filter(|(entry, _)| entry.input.is_listed).collect();
        is_cut_off &= !server.is_listed || server.closes_port(&listed, last_outage);
        plans.push((server.plan(&listed, standbys[number], timers), addresses));
    }
    choose(&servers, &mut plans);
    Plan { servers: plans, is_cut_off, expires: timers.expires() }
}

/// Marks the servers that get new clients.
fn choose(servers: &[ServerInput<'_>], plans: &mut [(ServerPlan, Vec<AddressPlan>)]) {
    let rank = |(server, (plan, _)): (&ServerInput<'_>, &(ServerPlan, _))| {
        let is_usable = server.is_listed && plan.is_up && plan.tier != Tier::Skipped;
        is_usable.then(|| (!plan.is_working(), plan.rank()))
    };
    let ranks: Vec<_> = servers.iter().zip(&*plans).map(rank).collect();
    let best = ranks.iter().flatten().min();
    let is_candidate = |number: usize| best.is_some() && ranks[number].as_ref() == best;
    for (number, (plan, _)) in plans.iter_mut().enumerate() {
        let is_preferred =
            |other: usize| is_candidate(other) && servers[other].preference.is_before(servers[number].preference);
        plan.is_candidate = is_candidate(number);
        plan.is_chosen = plan.is_candidate && !(0..servers.len()).any(is_preferred);
    }
}

impl<'a> PlannedAddress<'a> {
    fn new(
        input: AddressInput<'a>,
        number: usize,
        server: &ServerInput<'_>,
        is_standby: bool,
        timers: &Timers,
    ) -> Self {
        let health = &*input.health;
        let is_silent = || timers.has_passed(MAX_SERVER_PAUSE, health.silent_since(input.last_heard));
        let reach = match health.outage {
            _ if !server.is_resolvable && is_silent() => Reach::Refusing,
            Some(outage) => outage.reach(is_silent(), input.has_connections),
            None if server.is_resolvable => Reach::Answering,
            None => Reach::Full,
        };
        let is_listed = server.is_listed && input.is_listed;
        let condition = Condition {
            preference: server.preference,
            is_alternative: is_listed && health.has_worked,
            reach,
            is_down: health.outage.is_some_and(|it| it.is_down) || !server.health.availability.is_up(),
            ..Condition::default()
        };
        Self {
            input,
            server: number,
            is_listed,
            is_standby,
            findings: Findings::default(),
            condition,
            tier: Tier::Healthy,
        }
    }

    fn checked_address(&mut self) -> Option<CheckedAddress<'_>> {
        let (preference, is_gone) = (self.condition.preference, self.condition.reach.is_gone());
        Some(CheckedAddress { checks: self.input.health.checks.as_mut()?, preference, is_gone })
    }

    fn checked(&self) -> Option<Checked<'_>> {
        Some(Checked {
            checks: self.input.health.checks.as_ref()?,
            preference: self.condition.preference,
            is_standby: self.is_standby,
            is_listed: self.is_listed,
            is_present: self.condition.reach.takes_connections(),
        })
    }

    fn take_findings(&mut self, findings: Findings, timers: &Timers) {
        let (health, condition) = (&mut *self.input.health, &mut self.condition);
        if let Some(checks) = health.checks.as_ref().filter(|_| !findings.has_new_fault) {
            health.last_faultless_check = checks.at;
        }
        health.has_failed_request &= findings.lack.is_some() || findings.fault.is_some();
        condition.data = findings.lack.as_ref().map_or(Data::Usable, |(data, _)| *data);
        condition.requests = match findings.fault {
            Some(_) if timers.has_passed(MAX_SERVER_PAUSE, health.last_faultless_check) => Requests::LongFailing,
            None if health.failed_logins.state() != Logins::Failing => Requests::Working,
            Some(_) | None => Requests::Failing,
        };
        health.out_since = (!condition.is_available()).then(|| health.out_since.unwrap_or(timers.now));
        condition.is_long_out =
            !health.has_worked || health.out_since.is_some_and(|it| timers.has_passed(MAX_WAIT_BESIDE_REBUILD, it));
        self.findings = findings;
    }

    /// Returns true if this address would serve a client of `other` better, once that has a problem.
    fn can_replace(&self, other: &Self) -> bool {
        let is_better = match self.tier {
            Tier::Healthy => true,
            Tier::Substitute => other.tier > Tier::Substitute || other.condition.reach.is_gone(),
            Tier::Down | Tier::Failing | Tier::Skipped => false,
        };
        is_better && self.is_listed && !self.condition.is_down && !std::ptr::eq(self, other)
    }

    fn plan(&self, all: &[Self], has_untried: bool, policy: &HealthCheck, timers: &Timers) -> AddressPlan {
        let (health, Condition { reach, data, .. }) = (&*self.input.health, self.condition);
        let (checks, outage, logins) = (health.checks.as_ref(), health.outage, &health.failed_logins);
        let Findings { lack, fault, has_new_fault: _, remark } = &self.findings;
        let replacements = || all.iter().filter(|other| other.can_replace(self));
        // When all servers pause together, one counts as down before the others. Its clients must not be disconnected
        // in favor of servers that are just as silent.
        let answering = || replacements().filter(|other| other.condition.reach == Reach::Answering);
        let has_replacement = has_untried || answering().next().is_some();
        let silent_since = health.silent_since(self.input.last_heard);
        let needs_sign_of_life = outage.is_some() && Outage::needs_sign_of_life(silent_since, timers);
        let (advice, spares_older_than) = self.advice(has_replacement, policy, timers);
        let errs_at_binds = outage.is_none() && checks.is_some_and(|it| it.latest.seen.errs_at_binds());
        let erred_before = checks.and_then(|it| it.previous.as_ref()).is_some_and(|it| it.seen.errs_at_binds());
        AddressPlan {
            tier: self.tier,
            data,
            reach,
            is_down: outage.is_some_and(|it| it.is_down),
            is_untrusted: outage.is_some_and(|it| it.is_down && it.last == ReachFailure::Tls),
            is_stalled: fault.as_ref().is_some_and(|it| matches!(it.degradation, Degradation::BaseUnanswered(_))),
            has_answered: health.has_answered(self.input.last_heard),
            diagnosis: (lack.as_ref().map(|(_, found)| found).or(fault.as_ref()).cloned())
                .or_else(|| logins.degradation().map(Diagnosis::from)),
            remark: remark.clone(),
            has_better: match self.tier {
                Tier::Healthy => false,
                Tier::Down | Tier::Substitute | Tier::Failing => has_untried || replacements().next().is_some(),
                Tier::Skipped => true,
            },
            advice,
            spares_older_than,
            patience: outage
                .filter(|_| timers.has_passed(MAX_SERVER_PAUSE, silent_since))
                .map(|it| it.patience(timers)),
            // A test that times out costs its client the connection. While the only server pauses, it could only harm.
            is_test_due: outage.is_some_and(|it| {
                (has_replacement || (needs_sign_of_life && it.last == ReachFailure::Other))
                    && it.is_test_due(policy, timers)
            }),
            needs_sign_of_life,
            logins: logins.state(),
            redispatched: logins.to_redispatch(),
            awaits_binds: logins.has_timeouts(),
            accepts_slowly: logins.accepts_slowly(),
            has_login_alternative: has_untried
                || answering().any(|other| other.input.health.failed_logins.state() == Logins::Working),
            last_checked: checks.map(|it| it.at),
            timed_out_checks: health.timed_out_checks,
            entries: checks.map(|it| it.latest.answered.clone()),
            shows_replication: checks.is_some_and(|it| it.shows_replication()),
            errs_at_binds,
            errs_like_the_others: errs_at_binds && erred_before && fault.is_none(),
        }
    }

    /// Returns the advice for its sessions, and the time before which a connection must have been opened to be exempt.
    ///
    /// The proxy keeps no passwords, so it can only disconnect a logged-in client, and that helps only if another server
    /// would take its next login. If the only server pauses for 15 s, disconnecting would end logins and running
    /// searches that survive without the proxy. But no answer is better than that of a server that is being rebuilt.
    fn advice(&self, has_replacement: bool, policy: &HealthCheck, timers: &Timers) -> (Advice, ProcessTick) {
        let (health, Findings { lack, fault, .. }) = (&*self.input.health, &self.findings);
        let is_withheld = self.tier == Tier::Skipped && self.condition.data >= Data::Emptied;
        let for_all = |advice| (advice, ProcessTick(0));
        if self.tier == Tier::Healthy || !(has_replacement || is_withheld) {
            return for_all(Advice::Stay);
        }
        // A server that still answers its clients may finish their requests. At a frozen one they would wait forever.
        let leave = || match timers.has_passed(time_until_down(policy), self.input.last_heard) {
            true => for_all(Advice::CutOff),
            false => for_all(Advice::Leave),
        };
        let lack = lack.as_ref().filter(|_| self.tier > Tier::Down);
        match (fault.as_ref().map(|it| it.degradation), lack.map(|(_, it)| it.degradation)) {
            _ if health.outage.is_some_and(|outage| outage.sends_clients_away(policy, timers)) => leave(),
            (Some(Degradation::BaseUnanswered(_)), _) => leave(),
            (Some(Degradation::BaseFails(_)), _) | (_, Some(Degradation::NotSynchronized)) => for_all(Advice::Leave),
            (Some(_), _) | (_, Some(_)) if health.has_failed_request => for_all(Advice::Leave),
            // Rebuilding a server closes all its connections. If one from before the change is still open, an
            // administrator has only tightened the access rules, and that client can go on working.
            (_, Some(_)) => (Advice::Leave, health.checks.as_ref().map_or(ProcessTick(0), |it| it.changed_after)),
            // Only binds fail, and these clients have logged in already.
            (_, None) => for_all(Advice::Stay),
        }
    }
}

impl ServerInput<'_> {
    /// Returns true if no client may be sent here, even when every other server is down.
    fn is_harmful(&self) -> bool {
        let reason = self.health.last_fault.as_ref().map(|fault| fault.reason);
        !self.health.availability.is_up()
            && matches!(reason, Some(UpstreamReason::PointsAtItself | UpstreamReason::OwnIdentity))
    }

    /// Returns true if the proxy's own checks have shown that it can take no client.
    ///
    /// The port stays open while an upstream leads back to the proxy, whose checks would otherwise report a refused
    /// connection instead of that configuration mistake.
    fn closes_port(&self, listed: &[(&PlannedAddress<'_>, &AddressPlan)], last_outage: ProcessTick) -> bool {
        let availability = &self.health.availability;
        let is_out = |(entry, plan): &(&PlannedAddress<'_>, &AddressPlan)| {
            let is_confirmed = match self.is_resolvable {
                true => entry.input.health.outage.is_some_and(|it| it.is_confirmed(last_outage)),
                false => availability.has_recent_failure(),
            };
            plan.tier == Tier::Skipped || (is_confirmed && entry.is_gone())
        };
        let has_none = if listed.is_empty() { !availability.is_up() } else { listed.iter().all(is_out) };
        (has_none || self.is_harmful()) && !availability.leads_back()
    }

    fn plan(&self, listed: &[(&PlannedAddress<'_>, &AddressPlan)], is_standby: bool, timers: &Timers) -> ServerPlan {
        let ServerHealth { availability, has_served, last_fault, last_write_refused_elsewhere } = self.health;
        let is_up = availability.is_up();
        let addresses = || listed.iter().map(|(_, plan)| *plan);
        // One empty machine behind a name with several addresses does not make the server degraded, because connections
        // go to the others. But an address that has never answered is no such alternative.
        let is_any_degraded = addresses().any(|it| it.diagnosis.is_some());
        let known = || addresses().filter(|it| it.has_answered || !is_any_degraded);
        let unplanned = (if is_up { Tier::Healthy } else { Tier::Down }, Data::Usable);
        // Connections go to an address that is up, even if one that is down has the better tier.
        let in_use = known().min_by_key(|it| (it.tier == Tier::Skipped, it.is_down, it.tier, it.data));
        let (tier, data) = in_use.map_or(unplanned, |it| (it.tier, it.data));
        let best_up = known().filter(|it| !it.is_down).min_by_key(|it| (it.diagnosis.is_some(), it.tier));
        // An address that gets no clients keeps the server up, but must not conceal an outage of the others.
        let is_concealed = tier != Tier::Skipped && addresses().any(|it| it.tier == Tier::Skipped);
        let usable = || addresses().filter(|it| !is_concealed || it.tier != Tier::Skipped);
        let has_none_answering = usable().all(|it| it.reach != Reach::Answering);
        // An address that refuses connections keeps nobody waiting, so that alone is no reason to stop trying.
        let is_silent = has_none_answering && (listed.is_empty() || usable().any(|it| it.reach == Reach::Silent));
        // A server can count as up although its usable addresses are down, for example just after a reload renames it.
        let seems_up = is_up && (listed.is_empty() || usable().any(|it| !it.is_down));
        let is_worth_trying = !self.is_harmful() && (seems_up || !is_silent);
        ServerPlan {
            tier,
            data,
            state: match (last_fault.as_ref().filter(|_| !is_up), best_up.and_then(|it| it.diagnosis.as_ref())) {
                (Some(fault), _) => ShownState::Down(fault.clone()),
                (None, Some(diagnosis)) => ShownState::Degraded(diagnosis.clone()),
                (None, None) => ShownState::Healthy,
            },
            last_fault: last_fault.clone(),
            is_up,
            has_failed: availability.has_recent_failure() || (is_concealed && has_none_answering),
            has_served: *has_served,
            has_working_address: addresses().any(|it| it.has_answered && it.reach == Reach::Answering),
            leads_back: availability.leads_back(),
            is_worth_trying,
            is_gone: !is_worth_trying || listed.iter().all(|(entry, _)| entry.is_gone()),
            is_stalled: tier > Tier::Down && addresses().any(|it| it.is_stalled),
            is_candidate: false,
            is_chosen: false,
            is_standby,
            watches_logins: addresses().any(|it| it.logins != Logins::Working),
            is_awaited_by_writers: !is_up
                && last_write_refused_elsewhere.is_some_and(|at| !timers.has_passed(URGENT_CHECKS_DURATION, at)),
        }
    }
}

impl PlannedAddress<'_> {
    fn is_gone(&self) -> bool {
        self.condition.reach == Reach::Refusing || (self.condition.reach == Reach::Silent && self.condition.is_down)
    }
}
