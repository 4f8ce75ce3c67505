//! Tests the plans that follow from observations.

mod data;
mod reach;
mod table;
mod withdrawal;

use std::time::Duration;

use bindproxy_config::HealthCheck;
use bindproxy_status::UpstreamReason;

use super::view::{BaseAnswer, Bases, ServiceAccountView, View};
use super::{
    AddressHealth, AddressInput, AddressPlan, Fault, Observation, Observer, Plan, Preference, ReachFailure,
    ServerHealth, ServerInput, ServerPlan, Tier, plan,
};
use crate::time::ProcessTick;

const TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Default)]
struct Server {
    health: ServerHealth,
    address: AddressHealth,
    priority: u64,
    is_unlisted: bool,
    is_unresolvable: bool,
    has_connections: bool,
    last_heard: ProcessTick,
}

/// Servers with one address each, in the order of their priorities.
struct Site {
    servers: Vec<Server>,
    now: ProcessTick,
}

fn bases(answers: &[BaseAnswer]) -> Bases {
    answers.iter().enumerate().map(|(number, answer)| (format!("dc={number}"), *answer)).collect()
}

fn anonymous(answers: &[BaseAnswer]) -> View {
    View { anonymous: bases(answers), ..View::default() }
}

/// Returns the view of a server that shows anonymous clients nothing.
fn closed(service_account: ServiceAccountView) -> View {
    let has_new_login = matches!(service_account, ServiceAccountView::LoggedIn(_));
    View { service_account, has_new_login, ..anonymous(&[BaseAnswer::Missing]) }
}

fn logged_in(answer: BaseAnswer) -> View {
    closed(ServiceAccountView::LoggedIn(bases(&[answer])))
}

fn fault(reason: UpstreamReason) -> Fault {
    Fault { reason, detail: String::new(), public_text: String::new() }
}

impl Site {
    fn of(servers: u64) -> Self {
        let servers = (0..servers).map(|priority| Server { priority, ..Server::default() }).collect();
        Self { servers, now: ProcessTick(3_600_000) }
    }

    /// Returns a site whose servers have shown these views to two checks.
    fn showing(views: &[View]) -> Self {
        let mut site = Self::of(views.len() as u64);
        site.show(views);
        site
    }

    fn show(&mut self, views: &[View]) {
        (0..2).for_each(|_| self.check(views));
    }

    /// Checks the first servers, 5 s after the last check.
    fn check(&mut self, views: &[View]) {
        self.pass(5_000);
        for (number, view) in views.iter().enumerate() {
            self.check_one(number, view);
        }
    }

    fn check_one(&mut self, number: usize, view: &View) {
        let policy = &HealthCheck::default();
        self.servers[number].address.observe(Observation::Answered);
        self.servers[number].address.observe(Observation::Checked { view: view.clone(), began: self.now, policy });
        self.servers[number].health.record(Ok(()), policy);
        self.plan();
    }

    fn fail(&mut self, number: usize, failure: ReachFailure, source: Observer, times: u32) {
        let policy = &HealthCheck::default();
        for _ in 0..times {
            self.servers[number].health.record(Err(fault(UpstreamReason::ConnectFailed)), policy);
            self.servers[number].address.observe(Observation::Failed { failure, source, policy, now: self.now });
        }
        self.plan();
    }

    fn stop(&mut self, number: usize) {
        self.fail(number, ReachFailure::Other, Observer::Check, 3);
    }

    fn observe(&mut self, number: usize, observation: Observation<'_>) {
        self.servers[number].address.observe(observation);
        self.plan();
    }

    fn pass(&mut self, milliseconds: u64) -> &mut Self {
        self.now.0 += milliseconds;
        self
    }

    fn plan(&mut self) -> Plan {
        let servers = self.servers.iter_mut().enumerate().map(|(upstream, it)| ServerInput {
            health: &it.health,
            preference: Preference { priority: it.priority, upstream, within_upstream: 0 },
            is_listed: !it.is_unlisted,
            is_resolvable: !it.is_unresolvable,
            addresses: vec![AddressInput {
                health: &mut it.address,
                is_listed: true,
                has_connections: it.has_connections,
                last_heard: it.last_heard,
            }],
        });
        plan(servers.collect(), &HealthCheck::default(), self.now)
    }

    fn server(&mut self, number: usize) -> ServerPlan {
        self.plan().servers.swap_remove(number).0
    }

    fn address(&mut self, number: usize) -> AddressPlan {
        self.plan().servers.swap_remove(number).1.swap_remove(0)
    }

    fn tiers(&mut self) -> Vec<Tier> {
        self.plan().servers.iter().map(|(server, _)| server.tier).collect()
    }
}
