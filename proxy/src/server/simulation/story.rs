//! Plays a sequence of events while users log in, applications stay connected, and a phone sends an old password.

use std::fmt::Write as _;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::case::Case;
use super::cast::{self, Addresses, Application};
use super::client::{Client, Response};
use super::exceptions::{EXCEPTIONS, Exception};
use super::habits::{self, Login, Traffic};
use super::oracle::{Oracle, Violation};
use super::run::{Run, pass, simulate};
use super::site::{BASE, Event, OLD, Site};
use super::timeline::{Timeline, seconds};
use super::twin::{self, Harm, Record};

/// How long a story continues after its last event. It is long enough for every failover guarantee to apply, except the
/// five-minute limit for leaving a removed server.
pub const SETTLING_SECONDS: u64 = 40;
const WARM_UP_SECONDS: u64 = 20;
const LOGIN_INTERVAL_SECONDS: u64 = 3;
const PHONE_INTERVAL_SECONDS: u64 = 11;
const NEW_PHONE_INTERVAL_SECONDS: u64 = 33;
const POOL_CONNECTIONS: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Story {
    pub site: Site,
    pub traffic: Traffic,
    /// These also run in the direct twin.
    pub applications: Vec<Application>,
    /// True if further phones begin to send an old password, so that some first fail while a server is failing.
    pub has_new_phones: bool,
    /// Shifts the time of the events relative to the health checks, so that some events interrupt a check.
    pub offset_milliseconds: u64,
    /// Each event with the seconds that follow it.
    pub steps: Vec<(Event, u64)>,
}

pub struct Outcome {
    /// The first harm that no exception explains.
    pub violation: Option<Harm>,
    /// The exception for each difference from the direct twin.
    pub exceptions: Vec<&'static Exception>,
    pub trace: String,
}

impl Story {
    /// Returns a story in which new users log in, and no application runs.
    pub fn of(site: Site, steps: &[(Event, u64)]) -> Self {
        let (traffic, steps) = (Traffic::BindsFirst, steps.to_vec());
        Self { site, traffic, applications: Vec::new(), has_new_phones: false, offset_milliseconds: 0, steps }
    }

    /// Plays the story through the proxies, and then without them.
    pub fn play(&self) -> Outcome {
        let (mut outcome, proxied) = self.play_proxied();
        let timeline = Timeline::new(&self.site, seconds(WARM_UP_SECONDS), &self.steps);
        for difference in twin::differences(&proxied, &self.play_directly(), &timeline) {
            let case = Case { difference: &difference, timeline: &timeline, proxied: &proxied };
            let exception = EXCEPTIONS.iter().find(|it| (it.applies)(&case) && !case.is_from_known_rebuild());
            let verdict = exception.map_or("NO EXCEPTION", |exception| exception.name);
            writeln!(outcome.trace, "{verdict}: {:?}: {}", difference.harm, difference.detail).unwrap();
            match exception {
                Some(exception) => outcome.exceptions.push(exception),
                None => _ = outcome.violation.get_or_insert(difference.harm),
            }
        }
        outcome
    }

    fn play_proxied(&self) -> (Outcome, Record) {
        simulate(self.site.clone(), async |run| {
            tokio::time::sleep(Duration::from_millis(self.offset_milliseconds)).await;
            let began = Instant::now();
            let attempts = cast::start(&self.applications, &Addresses::Proxies(run.members.clone()));
            let oracle = Oracle::new(self.site.clone(), !self.applications.is_empty());
            let mut pool = JoinSet::new();
            for _ in 0..POOL_CONNECTIONS * usize::from(self.site.shares_connections) {
                pool.spawn_local(habits::search_until_invented_result(run.members[0].clone()));
            }
            let mut stage = Stage {
                story: self,
                run,
                oracle,
                logins: JoinSet::new(),
                pool,
                connected: Vec::new(),
                violations: Vec::new(),
                trace: String::new(),
            };
            stage.play().await;
            let outcome = Outcome { violation: None, exceptions: Vec::new(), trace: stage.report() };
            (
                outcome,
                Record {
                    violations: stage.violations,
                    has_logins: self.traffic != Traffic::Quiet || !self.applications.is_empty() || self.has_new_phones,
                    ..Record::of(run, began, attempts.take())
                },
            )
        })
    }

    fn play_directly(&self) -> Record {
        if self.applications.is_empty() {
            return Record::default();
        }
        simulate(Site { members: 0, ..self.site.clone() }, async |run| {
            let began = Instant::now();
            let attempts = cast::start(&self.applications, &Addresses::Servers(run.directory.clone()));
            pass(WARM_UP_SECONDS).await;
            for &(event, seconds) in &self.steps {
                run.directory.change(|site| *site = site.clone().after(event));
                pass(seconds).await;
            }
            Record::of(run, began, attempts.take())
        })
    }
}

struct Stage<'a> {
    story: &'a Story,
    run: &'a mut Run,
    oracle: Oracle,
    logins: JoinSet<(Login, Option<Client>)>,
    /// The clients that share connections.
    pool: JoinSet<()>,
    /// One client stays connected to each server.
    connected: Vec<(usize, Client)>,
    violations: Vec<(Duration, Violation)>,
    trace: String,
}

impl Stage<'_> {
    async fn play(&mut self) {
        self.advance(WARM_UP_SECONDS).await;
        for &(event, seconds) in &self.story.steps {
            self.note(format_args!("{event:?}"));
            self.run.apply(event);
            self.oracle.note_event(event, self.run);
            self.advance(seconds).await;
        }
    }

    async fn advance(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.send_binds();
            pass(1).await;
            let checked = self.oracle.tick(self.run);
            self.judge(checked);
            for (server, line) in self.run.directory.log.take() {
                self.note(format_args!("  server {server}: {line:?}"));
                let checked = self.oracle.check_log(server, line);
                self.judge(checked);
            }
            self.check_clients();
        }
    }

    fn send_binds(&mut self) {
        let began = self.oracle.now;
        let member = &self.run.members[usize::try_from(began).unwrap() % self.run.members.len()];
        let last_phone = if self.story.has_new_phones { began / NEW_PHONE_INTERVAL_SECONDS } else { 0 };
        for number in (0..=last_phone).filter(|_| began.is_multiple_of(PHONE_INTERVAL_SECONDS)) {
            if let Some(mut phone) = member.try_connect() {
                tokio::task::spawn_local(async move { phone.bind(&format!("uid=phone{number},{BASE}"), OLD).await });
            }
        }
        if began.is_multiple_of(LOGIN_INTERVAL_SECONDS) && self.story.traffic != Traffic::Quiet {
            self.logins.spawn_local(habits::log_in(
                member.clone(),
                began,
                self.story.traffic == Traffic::SearchesFirst,
            ));
        }
    }

    fn check_clients(&mut self) {
        if let Some(ended) = self.pool.try_join_next() {
            ended.unwrap();
            self.judge(Err(Violation::InventedResult));
        }
        while let Some(ended) = self.logins.try_join_next() {
            let (login, client) = ended.unwrap();
            self.note(format_args!("  user{}: search {:?}, bind {:?}", login.began, login.search, login.response));
            let checked = self.oracle.check_login(&login);
            self.judge(checked);
            if let Some((Response::Success(server), client)) = login.response.zip(client)
                && self.connected.iter().all(|(other, _)| *other != server)
            {
                self.connected.push((server, client));
            }
        }
        for (server, client) in std::mem::take(&mut self.connected) {
            let checked = self.oracle.check_client(server, client.is_connected());
            self.judge(checked);
            if client.is_connected() {
                self.connected.push((server, client));
            } else {
                self.note(format_args!("  the client of server {server} is disconnected"));
            }
        }
    }

    fn judge(&mut self, checked: Result<(), Violation>) {
        if let Some(violation) = checked.err().filter(|it| it.applies_at(&self.story.site)) {
            self.note(format_args!("{violation:?}"));
            self.violations.push((seconds(self.oracle.now), violation));
        }
    }

    fn report(&self) -> String {
        let mut report = format!("{}{:4} s end\n", self.trace, self.oracle.now);
        for member in &self.run.members {
            for address in (0..self.story.site.servers.len()).filter_map(|server| member.address(server)) {
                let plan = address.plan();
                let entries = plan.entries.as_ref().map(|it| (&it.anonymous, &it.service_account));
                writeln!(report, "{:?}: {:?} {:?} {:?}", address.socket, plan.tier, plan.diagnosis, entries).unwrap();
            }
        }
        report
    }

    fn note(&mut self, line: std::fmt::Arguments<'_>) {
        writeln!(self.trace, "{:4} s {line}", self.oracle.now).unwrap();
    }
}
