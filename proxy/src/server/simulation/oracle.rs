//! The failover guarantees, judged by the true state of the site, the servers' logs, and what clients see.

use std::collections::{BTreeMap, BTreeSet};

use super::client::Response;
use super::directory::Logged;
use super::habits::Login;
use super::member::Member;
use super::run::Run;
use super::site::{Condition, Data, Event, Naming, Site};
use crate::directory_server::endpoint::addresses::Address;

/// The documented time within which the proxy adapts to any change.
const FAILOVER_SECONDS: u64 = 30;
/// The time limit for failover to a server without a `contextCSN`. It takes over only after the other server has failed
/// for 25 s.
const LAST_RESORT_SECONDS: u64 = 45;
/// Enough time for the health checks to detect an empty server.
const DETECTION_SECONDS: u64 = 18;
/// A server that is being rebuilt waits for two minutes from the time at which the others count as gone.
const REBUILD_SECONDS: u64 = 120 + FAILOVER_SECONDS + 5;
const UNLISTED_SECONDS: u64 = 300;
/// The proxy waits for a paused server until 25 s after the start of the last answered health check, so for at least
/// this long.
const PAUSE_SECONDS: u64 = 17;
/// The members apply a change within this time of each other.
const RELOAD_SECONDS: u64 = 3;
/// How often one old password may fail at the directory without the password policy control. The rejection may then
/// come from an incomplete server, so it is removed from the cache, at most twice. That stays below the lockout
/// threshold of 5.
const FAILURES_WITHOUT_CONTROL: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Violation {
    UnansweredRequestImprovedHealth,
    BindAtEmptyServer,
    LoginFailedBesideHealthyServer,
    ClientLostHealthyServer,
    ClientStayedTooLong,
    ValidChangeWaits,
    ServiceAccountFailedAgain,
    /// The same, but only because several logins were in flight when the password was changed.
    ServiceAccountFailedConcurrently,
    OldPasswordFailedAgain,
    InventedResult,
    SearchFailedBesideWorkingServer,
    EmptyResultFromIncompleteServer,
    PortClosedBesideReachableServer,
    PortOpenDuringOutage,
}

impl Violation {
    /// Returns true if the violated guarantee applies at this site. Most have time limits that need health checks, and
    /// servers that respond at once to a connection and to a rejected bind.
    pub fn applies_at(self, site: &Site) -> bool {
        let is_prompt = site.has_health_checks && site.rejection_seconds == 0 && site.accepts_per_second.is_none();
        let is_of_service_account =
            matches!(self, Self::ServiceAccountFailedAgain | Self::ServiceAccountFailedConcurrently);
        is_prompt || is_of_service_account || matches!(self, Self::OldPasswordFailedAgain | Self::InventedResult)
    }
}

/// For how many seconds each condition has held at a server without interruption.
#[derive(Clone, Copy, Default)]
struct History {
    /// Seconds for which the server has been up and complete, and a health check with the saved configuration files
    /// could see that.
    valid: u64,
    /// Seconds for which the server has been up and complete, and a health check with the active configuration could
    /// see that.
    healthy: u64,
    /// The server answers rootDSE searches.
    reachable: u64,
    unreachable: u64,
    in_use: u64,
    configured: u64,
    removed: u64,
    /// Seconds for which DNS has not listed the server. A brief listing that not every member has seen does not reset
    /// this count.
    unlisted: u64,
    /// Seconds for which no member has seen the server in DNS. A listing that even one member has seen resets this
    /// count, because that member's new clients may stay for another five minutes.
    unlisted_for_all: u64,
    within_five_minutes: u64,
    visibly_empty: u64,
    /// The server lacks its base entry. Counts only the time in which the server is up.
    without_base: u64,
    failing: u64,
    without_long_silence: u64,
    /// Logins may have proven that the server hides its entries. To anonymous checks, it looks the same after it has
    /// lost them.
    has_hidden_entries: bool,
    /// Seconds for which the server has been up, and has shown all entries to the checks.
    complete: u64,
    /// It has lacked or hidden entries, and the checks have not had time to see them since.
    may_seem_incomplete: bool,
    /// Seconds for which the server has been unreachable, or not in use.
    absent: u64,
}

pub struct Oracle {
    pub now: u64,
    site: Site,
    histories: Vec<History>,
    last_event: u64,
    waiting: u64,
    /// The password that the proxy uses. A new password file is not applied while a change of the servers is pending.
    active_password: u32,
    /// Each empty server, with a complete one that the proxy has had time to compare it with.
    known_empty: BTreeSet<(usize, usize)>,
    /// When each failed login with a password of the service account was sent, and to which server.
    rejections: BTreeMap<u32, Vec<(u64, usize)>>,
    /// The servers that have accepted each password of the service account.
    acceptances: BTreeMap<u32, BTreeSet<usize>>,
    has_changed_servers: bool,
    /// When a reload has removed a server, and which servers it has kept.
    removals: Vec<(u64, BTreeSet<usize>)>,
    last_in_use: BTreeSet<usize>,
    old_password_allowance: usize,
    /// For each name, the number of all failures, and of those that count toward the allowance.
    old_password_failures: BTreeMap<String, (usize, usize)>,
    /// When the proxy last had a reason to give up a server.
    last_fault: Option<u64>,
    /// True if users log in more than once, so that a server which rejects them becomes suspect.
    has_known_good_passwords: bool,
    may_suspect_outage: bool,
    /// The most seconds that a rejection of the service account has taken.
    slowest_rejection: u64,
    /// The password in the directory at the start.
    first_password: u32,
    last_password_change: Option<u64>,
    has_edit: bool,
    /// True once a configuration change may have made the service account log in at new servers to test them.
    has_trial: bool,
}

fn is_seen_empty(address: &Address) -> bool {
    address.plan().diagnosis.as_ref().is_some_and(|it| it.degradation.lacks_entries())
}

fn count(seconds: &mut u64, holds: bool, step: u64) {
    *seconds = if holds { *seconds + step } else { 0 };
}

impl Oracle {
    pub fn new(site: Site, has_known_good_passwords: bool) -> Self {
        Self {
            has_known_good_passwords,
            may_suspect_outage: false,
            slowest_rejection: 0,
            last_fault: None,
            now: 0,
            histories: vec![History::default(); site.servers.len()],
            last_event: 0,
            waiting: 0,
            active_password: site.saved_password,
            known_empty: BTreeSet::new(),
            rejections: BTreeMap::new(),
            acceptances: BTreeMap::new(),
            has_changed_servers: false,
            removals: Vec::new(),
            last_in_use: BTreeSet::new(),
            old_password_allowance: if site.servers.iter().all(|it| it.has_policy_control) {
                1
            } else {
                FAILURES_WITHOUT_CONTROL
            },
            old_password_failures: BTreeMap::new(),
            first_password: site.directory_password,
            last_password_change: None,
            has_edit: false,
            has_trial: false,
            site,
        }
    }

    pub fn note_event(&mut self, event: Event, run: &Run) {
        self.site = run.site();
        self.last_event = self.now;
        if matches!(event, Event::Add(_) | Event::Remove(_) | Event::Rename | Event::SavePassword) {
            self.waiting = 0;
            self.has_edit = true;
        }
        self.has_changed_servers |= matches!(event, Event::Add(_) | Event::Remove(_) | Event::List(_) | Event::Omit(_));
        // An empty server looks like a password backend outage. Its end clears the suspected failures, and a password
        // that a suspect server rejects is forwarded a second time.
        if self.has_known_good_passwords && matches!(event, Event::Holds(_, Data::Empty | Data::Partial)) {
            self.old_password_allowance += 2;
            self.may_suspect_outage = true;
        }
        if event == Event::ChangePassword {
            self.last_password_change = Some(self.now);
        }
        if let Event::Remove(_) = event {
            self.old_password_allowance += 1;
        }
        // The rejections that a server is delaying when it restarts or hangs reach no client, with or without the proxy.
        if let Event::Becomes(failed, Condition::Refusing | Condition::Silent | Condition::Stalled)
        | Event::Holds(failed, Data::Empty | Data::Partial) = event
        {
            let is_lost =
                |(at, server): &(u64, usize)| *server == failed && at + self.site.rejection_seconds > self.now;
            self.rejections.values_mut().for_each(|it| it.retain(|rejection| !is_lost(rejection)));
            self.rejections.retain(|_, it| !it.is_empty());
        }
        self.update(run, 0);
    }

    pub fn tick(&mut self, run: &Run) -> Result<(), Violation> {
        self.now += 1;
        self.update(run, 1);
        for (empty, _) in &self.known_empty {
            if run.members.iter().filter_map(|member| member.address(*empty)).any(|it| !is_seen_empty(&it)) {
                return Err(Violation::UnansweredRequestImprovedHealth);
            }
        }
        self.check_ports(run)?;
        let has_valid_server = self.histories.iter().any(|it| it.valid.min(it.configured) > FAILOVER_SECONDS);
        if self.waiting > FAILOVER_SECONDS && has_valid_server { Err(Violation::ValidChangeWaits) } else { Ok(()) }
    }

    fn check_ports(&self, run: &Run) -> Result<(), Violation> {
        // A server that the checks have seen incomplete waits for the others, and keeps no port open meanwhile.
        let may_get_clients = |own: usize| {
            let mut others = self.histories.iter().enumerate().filter(|(other, _)| *other != own);
            let has_waited = others.all(|(_, it)| it.absent > REBUILD_SECONDS.min(self.now - 1));
            !self.histories[own].may_seem_incomplete || has_waited
        };
        let is_reachable =
            |(number, it): (usize, &History)| it.reachable >= 1 && it.in_use > 1 && may_get_clients(number);
        let has_reachable_server = self.histories.iter().enumerate().any(is_reachable);
        let is_outage = self.histories.iter().all(|it| it.unreachable > FAILOVER_SECONDS)
            && self.now > self.last_event + FAILOVER_SECONDS;
        if has_reachable_server && !run.members.iter().all(Member::is_port_open) {
            return Err(Violation::PortClosedBesideReachableServer);
        }
        if is_outage && run.members.iter().any(Member::is_port_open) {
            return Err(Violation::PortOpenDuringOutage);
        }
        Ok(())
    }

    fn can_log_in(&self) -> bool {
        self.site.has_service_account && self.active_password == self.site.directory_password
    }

    fn update(&mut self, run: &Run, step: u64) {
        let is_applied = run.is_applied();
        count(&mut self.waiting, !is_applied, step);
        self.has_trial |= !is_applied && self.site.servers.iter().any(|it| it.is_configured && it.is_closed);
        if is_applied && self.now > self.last_event + 4 {
            self.active_password = self.site.saved_password;
        }
        let can_log_in = self.can_log_in();
        for (number, (server, it)) in self.site.servers.iter().zip(&mut self.histories).enumerate() {
            let is_up = server.condition == Condition::Up && !server.has_failed_suffix;
            let works = is_up && server.data == Data::Complete;
            let is_valid = works && server.is_listed && (!server.is_closed || self.site.has_correct_password());
            count(&mut it.valid, is_valid, step);
            let is_shown = server.data == Data::Complete && (!server.is_closed || can_log_in);
            count(&mut it.complete, is_up && is_shown, step);
            it.may_seem_incomplete = !is_shown || (it.may_seem_incomplete && it.complete <= DETECTION_SECONDS);
            count(&mut it.healthy, works && (!server.is_closed || can_log_in), step);
            let is_reachable = !matches!(server.condition, Condition::Refusing | Condition::Silent);
            count(&mut it.reachable, is_reachable, step);
            count(&mut it.unreachable, !is_reachable, step);
            count(&mut it.in_use, run.members.iter().all(|member| member.address(number).is_some()), step);
            // A silent server that returns to use may only have paused, so the wait for it starts again.
            let has_returned = server.is_listed && it.unlisted > 0;
            count(&mut it.absent, (!is_reachable || it.in_use == 0) && !has_returned, step);
            count(&mut it.configured, server.is_configured, step);
            count(&mut it.removed, !server.is_configured && is_applied, step);
            let is_unlisted = !server.is_listed || (it.in_use == 0 && it.unlisted > 0);
            count(&mut it.unlisted, is_unlisted, step);
            let is_known = run.members.iter().any(|member| member.address(number).is_some());
            let is_unlisted_for_all = !server.is_listed || (!is_known && it.unlisted_for_all > 0);
            count(&mut it.unlisted_for_all, is_unlisted_for_all, step);
            count(&mut it.within_five_minutes, it.unlisted < UNLISTED_SECONDS, step);
            it.has_hidden_entries |= server.is_closed && server.data == Data::Complete;
            let is_visible = can_log_in || !it.has_hidden_entries;
            count(&mut it.visibly_empty, is_up && server.data != Data::Complete && is_visible, step);
            count(&mut it.without_base, server.data == Data::Empty, if is_up { step } else { 0 });
            // A recovery that is shorter than the interval of the checks may go unnoticed.
            let is_failing = !is_up || (it.failing > 0 && it.healthy < 10);
            count(&mut it.failing, is_failing, step);
            let is_long_silent = server.condition == Condition::Silent && it.failing >= PAUSE_SECONDS;
            count(&mut it.without_long_silence, !is_long_silent, step);
        }
        let lacks_password = self.site.has_service_account && !can_log_in;
        if self.site.has(|it| !it.works()) || self.site.has_unlike_servers() || lacks_password {
            self.last_fault = Some(self.now);
        }
        self.compare_servers();
        self.note_removals(run);
    }

    fn compare_servers(&mut self) {
        let can_log_in = self.can_log_in();
        for (empty, own) in self.histories.iter().enumerate() {
            for (complete, other) in self.histories.iter().enumerate() {
                let witness = self.site.servers[complete];
                let has_entries = witness.data == Data::Complete && witness.condition != Condition::Refusing;
                // Only the `contextCSN` distinguishes a complete server from one that has only its base entry.
                let differing = if witness.has_context_csn { u64::MAX } else { own.without_base };
                let is_comparable = has_entries && differing > 0 && (!witness.is_closed || can_log_in);
                let both_in_use = own.in_use.min(other.in_use);
                if self.site.servers[empty].data == Data::Complete || !is_comparable || both_in_use == 0 {
                    self.known_empty.remove(&(empty, complete));
                } else if own.visibly_empty.min(differing).min(other.healthy).min(both_in_use) >= DETECTION_SECONDS {
                    self.known_empty.insert((empty, complete));
                }
            }
        }
    }

    fn note_removals(&mut self, run: &Run) {
        let in_use: BTreeSet<usize> = (0..self.histories.len())
            .filter(|it| {
                run.members.iter().all(|member| member.address(*it).is_some())
                    || self.site.servers[*it].naming != Naming::Own
            })
            .collect();
        if !self.last_in_use.is_subset(&in_use) {
            self.removals.push((self.now, in_use.clone()));
        }
        self.last_in_use = in_use;
    }

    pub fn check_log(&mut self, server: usize, line: Logged) -> Result<(), Violation> {
        match line {
            Logged::Login { .. } => return self.check_bind(server),
            Logged::OldPasswordFailed { name, is_slow } => {
                // Each member withdraws its own failures when it removes the server, and they reload one by one.
                let is_being_removed = !self.site.servers[server].is_configured && self.site.members > 1;
                self.old_password_allowance +=
                    usize::from(is_being_removed && self.now <= self.last_event + RELOAD_SECONDS);
                return self.check_old_password(name, is_slow);
            }
            Logged::ServiceAccountAccepted { password } => {
                _ = self.acceptances.entry(password).or_default().insert(server)
            }
            Logged::ServiceAccountFailed { password, waited } => {
                self.rejections.entry(password).or_default().push((self.now - waited, server));
                self.slowest_rejection = self.slowest_rejection.max(waited + self.site.rejection_seconds);
                let (rejections, allowed) = (&self.rejections[&password], self.allowed_failures(password));
                let in_flight_until = self.last_password_change.map(|at| at + 2 + self.site.rejection_seconds.min(2));
                let later = rejections[1..].iter().filter(|(at, _)| in_flight_until.is_none_or(|until| *at > until));
                if 1 + later.count() > allowed {
                    return Err(Violation::ServiceAccountFailedAgain);
                } else if rejections.len() > allowed {
                    return Err(Violation::ServiceAccountFailedConcurrently);
                }
            }
        }
        Ok(())
    }

    /// An identical bind does not wait for a slow one at a server that the proxy has given up. So around a fault, slow
    /// failures are limited only by the threshold.
    fn check_old_password(&mut self, name: String, is_slow: bool) -> Result<(), Violation> {
        let is_overtaken = is_slow && self.last_fault.is_some_and(|at| self.now < at + 2 * FAILOVER_SECONDS);
        let (all, counted) = self.old_password_failures.entry(name).or_default();
        *all += 1;
        *counted += usize::from(!is_overtaken);
        let is_within_limits = *counted <= self.old_password_allowance && *all < self.old_password_allowance + 4;
        if is_within_limits { Ok(()) } else { Err(Violation::OldPasswordFailedAgain) }
    }

    /// Returns how often a service account password may fail. The preferred server has one attempt, and all others
    /// share another. Replacing the servers gives the password new attempts, unless a server that has rejected it is
    /// kept.
    fn allowed_failures(&self, password: u32) -> usize {
        // If a reload comes before the matching password change, each member may cause its own failure, and so may the
        // check of the new servers.
        let is_overtaken = self.has_edit && password >= self.first_password;
        let attempts = if is_overtaken { 2 * self.site.members + usize::from(self.has_trial) } else { 2 };
        // Logins at other servers and members wait for a slow rejection only for the request timeout.
        let attempts = attempts + if self.slowest_rejection > 10 { 2 } else { 0 };
        let rejections = &self.rejections[&password];
        let mut allowed = attempts + usize::from(self.may_be_behind(password));
        // The end of a suspected outage also clears this failure, for the members that have not seen it yet.
        allowed += usize::from(self.may_suspect_outage && self.site.members > 1);
        let mut last_move = 0;
        for (moved, kept) in self.removals.iter().filter(|(moved, _)| rejections[0].0 <= moved + RELOAD_SECONDS) {
            if !rejections
                .iter()
                .any(|(at, server)| *at >= last_move && at + RELOAD_SECONDS < *moved && kept.contains(server))
            {
                allowed += attempts;
                last_move = *moved;
            }
        }
        allowed
    }

    /// Returns true if a server that has never accepted the password has rejected it, and another has accepted it. The
    /// first looks like a standby whose replication lags, and gets one more attempt when the servers change.
    fn may_be_behind(&self, password: u32) -> bool {
        let Some(accepting) = self.acceptances.get(&password) else { return false };
        self.has_changed_servers && self.rejections[&password].iter().any(|(_, server)| !accepting.contains(server))
    }

    fn check_bind(&self, server: usize) -> Result<(), Violation> {
        let witnesses = self.known_empty.iter().filter(|(empty, _)| *empty == server);
        let preferred = witnesses.filter(|(_, complete)| !self.is_last_resort(*complete));
        let mut slow: Vec<_> = preferred.map(|(_, complete)| self.histories[*complete]).collect();
        slow.retain(|it| it.without_long_silence > PAUSE_SECONDS);
        if slow.is_empty() { Ok(()) } else { Err(Violation::BindAtEmptyServer) }
    }

    pub fn check_login(&self, login: &Login) -> Result<(), Violation> {
        let is_settled = login.began > self.last_event + FAILOVER_SECONDS;
        if let Some(search) = login.search {
            self.check_search(search, login.began)?;
        }
        match login.response {
            None | Some(Response::Success(_)) => Ok(()),
            Some(Response::Invented(_)) => Err(Violation::InventedResult),
            Some(_) if is_settled && self.has_healthy_server(login.began) && !self.has_undetectable_fault() => {
                Err(Violation::LoginFailedBesideHealthyServer)
            }
            Some(_) => Ok(()),
        }
    }

    /// A server that is closed to anonymous clients returns no entries to them, with or without the proxy.
    fn check_search(&self, response: Response, began: u64) -> Result<(), Violation> {
        let is_settled = began > self.last_event + FAILOVER_SECONDS;
        let is_judged =
            is_settled && self.site.servers.iter().all(|it| !it.is_closed) && !self.has_undetectable_fault();
        let is_known_empty = |server| {
            self.known_empty
                .iter()
                .any(|(empty, complete)| *empty == server && self.histories[*complete].reachable > FAILOVER_SECONDS)
        };
        let mut incomplete = (0..self.histories.len()).filter(|it| self.site.servers[*it].data != Data::Complete);
        match response {
            Response::Success(_) => Ok(()),
            Response::Invented(_) => Err(Violation::InventedResult),
            _ if is_judged && self.has_healthy_server(began) => Err(Violation::SearchFailedBesideWorkingServer),
            Response::NothingFound if is_judged && incomplete.all(is_known_empty) => {
                Err(Violation::EmptyResultFromIncompleteServer)
            }
            _ => Ok(()),
        }
    }

    /// Returns true if a server lacks users, and a health check cannot see that.
    fn has_undetectable_fault(&self) -> bool {
        let mut servers = self.site.servers.iter().zip(&self.histories);
        let shows_context_csn =
            servers.clone().any(|(server, it)| server.has_context_csn && it.healthy.min(it.in_use) > FAILOVER_SECONDS);
        servers.any(|(server, it)| match server.data {
            Data::Complete => false,
            Data::Partial if !shows_context_csn => true,
            Data::Partial | Data::Empty => it.has_hidden_entries && !self.can_log_in(),
        })
    }

    /// Returns true if the server lacks a `contextCSN` while another has one. The proxy then treats it as degraded, and
    /// uses it only as a last resort.
    fn is_last_resort(&self, server: usize) -> bool {
        !self.site.servers[server].has_context_csn && self.site.servers.iter().any(|it| it.has_context_csn)
    }

    fn has_healthy_server(&self, at: u64) -> bool {
        self.histories.iter().enumerate().any(|(number, it)| {
            let can_take_over = at > self.last_event + LAST_RESORT_SECONDS;
            it.healthy.min(it.in_use) > FAILOVER_SECONDS && (can_take_over || !self.is_last_resort(number))
        })
    }

    pub fn check_client(&self, server: usize, is_connected: bool) -> Result<(), Violation> {
        let it = self.histories[server];
        let must_stay = !self.is_last_resort(server)
            && it.healthy.min(it.configured).min(it.within_five_minutes) >= FAILOVER_SECONDS.min(self.now);
        let is_settled = self.now > self.last_event + FAILOVER_SECONDS;
        let has_failed = is_settled && self.site.servers[server].condition != Condition::Up && it.configured > 0;
        let must_leave = has_failed
            || it.removed > FAILOVER_SECONDS
            || (!self.site.servers[server].is_listed && it.unlisted_for_all > UNLISTED_SECONDS + FAILOVER_SECONDS);
        match is_connected {
            false if must_stay => Err(Violation::ClientLostHealthyServer),
            true if must_leave && self.has_healthy_server(self.now) => Err(Violation::ClientStayedTooLong),
            true | false => Ok(()),
        }
    }
}
