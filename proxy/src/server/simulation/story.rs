//! Plays a sequence of events while users log in, applications stay connected, and a phone sends an old password.

use std::fmt::Write as _;
use std::time::Duration;

use tokio::task::JoinSet;

use super::client::{Client, Response};
use super::directory::OLD;
use super::habits::{self, Login, Traffic};
use super::oracle::{Oracle, Violation};
use super::run::{Run, pass, simulate};
use super::site::{BASE, Event, Site};

const WARM_UP_SECONDS: u64 = 20;
const LOGIN_INTERVAL_SECONDS: u64 = 3;
const PHONE_INTERVAL_SECONDS: u64 = 11;
const NEW_PHONE_INTERVAL_SECONDS: u64 = 33;
const POOL_CONNECTIONS: usize = 3;

#[derive(Clone, Debug)]
pub struct Story {
    pub site: Site,
    pub traffic: Traffic,
    /// True if further phones begin to send an old password, so that some first fail while a server is failing.
    pub has_new_phones: bool,
    /// Shifts the time of the events relative to the health checks, so that some events interrupt a check.
    pub offset_milliseconds: u64,
    /// Each event with the seconds that follow it.
    pub steps: Vec<(Event, u64)>,
}

impl Story {
    /// Returns what has happened. The error also names the violated guarantee.
    pub fn play(&self) -> Result<String, String> {
        simulate(self.site.clone(), async |run| {
            tokio::time::sleep(Duration::from_millis(self.offset_milliseconds)).await;
            let oracle = Oracle::new(self.site.clone(), self.traffic);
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
                trace: String::new(),
            };
            match stage.play().await {
                Ok(()) => Ok(stage.trace),
                Err(violation) => Err(stage.report(&violation)),
            }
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
    trace: String,
}

impl Stage<'_> {
    async fn play(&mut self) -> Result<(), Violation> {
        self.advance(WARM_UP_SECONDS).await?;
        for &(event, seconds) in &self.story.steps {
            self.note(format_args!("{event:?}"));
            self.run.apply(event);
            self.oracle.note_event(event, self.run);
            self.advance(seconds).await?;
        }
        Ok(())
    }

    async fn advance(&mut self, seconds: u64) -> Result<(), Violation> {
        for _ in 0..seconds {
            self.send_binds();
            pass(1).await;
            self.oracle.tick(self.run)?;
            for (server, line) in self.run.directory.log.take() {
                self.note(format_args!("  server {server}: {line:?}"));
                self.oracle.check_log(server, line)?;
            }
            self.check_clients()?;
        }
        Ok(())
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

    fn check_clients(&mut self) -> Result<(), Violation> {
        if let Some(ended) = self.pool.try_join_next() {
            ended.unwrap();
            return Err(Violation::InventedResult);
        }
        while let Some(ended) = self.logins.try_join_next() {
            let (login, client) = ended.unwrap();
            self.note(format_args!("  user{}: search {:?}, bind {:?}", login.began, login.search, login.response));
            self.oracle.check_login(&login)?;
            if let Some((Response::Success(server), client)) = login.response.zip(client)
                && self.connected.iter().all(|(other, _)| *other != server)
            {
                self.connected.push((server, client));
            }
        }
        for (server, client) in std::mem::take(&mut self.connected) {
            self.oracle.check_client(server, client.is_connected())?;
            if client.is_connected() {
                self.connected.push((server, client));
            } else {
                self.note(format_args!("  the client of server {server} is disconnected"));
            }
        }
        Ok(())
    }

    fn report(&self, violation: &Violation) -> String {
        let mut report = format!("{violation:?} at {} s\n{:?}\n{}", self.oracle.now, self.story, self.trace);
        for member in &self.run.members {
            for address in (0..self.story.site.servers.len()).filter_map(|server| member.address(server)) {
                let health = address.health();
                writeln!(report, "{:?}: {:?} {:?}", address.socket, health.degradation(), health.answered_view())
                    .unwrap();
            }
        }
        report
    }

    fn note(&mut self, line: std::fmt::Arguments<'_>) {
        writeln!(self.trace, "{:4} s {line}", self.oracle.now).unwrap();
    }
}
