//! Plays a sequence of events while users log in, applications stay connected, and a phone sends an old password.

use std::fmt::Write as _;
use std::time::Duration;

use tokio::task::JoinSet;

use super::client::{Client, Response};
use super::directory::{CORRECT, OLD};
use super::oracle::{Login, Oracle, Violation};
use super::run::{Run, pass, simulate};
use super::site::{BASE, Event, Site};

const WARM_UP_SECONDS: u64 = 20;
const LOGIN_INTERVAL_SECONDS: u64 = 3;
const PHONE_INTERVAL_SECONDS: u64 = 11;

#[derive(Clone, Debug)]
pub struct Story {
    pub site: Site,
    /// At a quiet site, only the phone binds.
    pub is_quiet: bool,
    /// Shifts the events against the health checks, so that some interrupt a check.
    pub offset_milliseconds: u64,
    /// Each event with the seconds that follow it.
    pub steps: Vec<(Event, u64)>,
}

impl Story {
    /// Returns what has happened. The error also names the violated guarantee.
    pub fn play(&self) -> Result<String, String> {
        simulate(self.site.clone(), async |run| {
            tokio::time::sleep(Duration::from_millis(self.offset_milliseconds)).await;
            let oracle = Oracle::new(self.site.clone());
            let mut stage =
                Stage { story: self, run, oracle, logins: JoinSet::new(), connected: Vec::new(), trace: String::new() };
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
    logins: JoinSet<(Login, Client)>,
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
        if began.is_multiple_of(PHONE_INTERVAL_SECONDS) {
            let mut phone = member.connect();
            tokio::task::spawn_local(async move { phone.bind(&format!("uid=phone,{BASE}"), OLD).await });
        }
        if began.is_multiple_of(LOGIN_INTERVAL_SECONDS) && !self.story.is_quiet {
            let mut client = member.connect();
            self.logins.spawn_local(async move {
                let name = format!("uid=user{began},{BASE}");
                let response = client.bind(&name, CORRECT).await;
                (Login { name, began, response }, client)
            });
        }
    }

    fn check_clients(&mut self) -> Result<(), Violation> {
        while let Some(ended) = self.logins.try_join_next() {
            let (login, client) = ended.unwrap();
            self.note(format_args!("  user{}: {:?}", login.began, login.response));
            self.oracle.check_login(&login)?;
            if let Response::Success(server) = login.response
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
                writeln!(report, "{:?}: {:?} {:?}", address.socket, health.sickness(), health.answered_view()).unwrap();
            }
        }
        report
    }

    fn note(&mut self, line: std::fmt::Arguments<'_>) {
        writeln!(self.trace, "{:4} s {line}", self.oracle.now).unwrap();
    }
}
