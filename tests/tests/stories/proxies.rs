//! The proxies of one scenario: a single one, or the members of a cluster on the loopback network.

use std::process::Command;

use bindproxy_tests::cluster::{Cluster, MemberConfig};
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{process, reading, scrape};
use serde_json::json;

use crate::directory::SERVICE_ACCOUNT_PASSWORD;
use crate::setup::{CHECK_SECONDS, HOUR, Kind, SHORT_MAX_TTL_SECONDS, SHORT_TTL_SECONDS, SPRAYED_NAMES, Setup};

const CLUSTER: &str = "stories/corp";

pub(crate) struct Proxies {
    pub(crate) members: Vec<Proxy>,
    configurations: Vec<Configuration>,
    _files: Scratch,
}

impl Proxies {
    pub(crate) fn start(setup: &Setup, kind: Kind, servers: &[Endpoint], service_account: &str) -> Self {
        let files = Scratch::new("story");
        let configurations = members(&configuration(setup, kind, servers, service_account, &files), setup, &files);
        let proxies =
            Self { members: configurations.iter().map(Configuration::start).collect(), configurations, _files: files };
        proxies.wait_until_whole();
        proxies
    }

    /// Takes `number` modulo the number of members, so that a scenario need not know how many there are.
    pub(crate) fn member(&self, number: usize) -> &Proxy {
        &self.members[number % self.members.len()]
    }

    pub(crate) fn restart(&mut self, number: usize) {
        let number = number % self.members.len();
        self.members[number].terminate();
        self.members[number].wait(PATIENCE * 3);
        self.members[number] = self.configurations[number].start();
        self.wait_until_whole();
    }

    pub(crate) fn flush(&self, member: usize, name: &str) {
        let answer = scrape::ask(self.member(member).admin_address(), "POST", "/api/v1/flush", &json!({"name": name}));
        assert_eq!(answer.as_ref().map(|(status, _)| *status), Some(200), "{answer:?}");
    }

    pub(crate) fn bypass(&self) {
        process::run(Command::new(binary()).args(["bypass", "--admin", &self.member(0).admin_url()]));
    }

    /// Returns whether `bindproxy_lockout_safe` is 1 at every member.
    pub(crate) fn say_safe(&self) -> bool {
        self.members.iter().all(|member| member.metric("bindproxy_lockout_safe", &[]) == 1.0)
    }

    /// Returns whether `status` says that the logins in flight can lock an account.
    pub(crate) fn name_too_little_room(&self) -> bool {
        self.members.iter().any(|it| it.get("/api/v1/status").is_some_and(|(_, body)| body.contains("login in flight")))
    }

    /// Returns how many logins the proxies reported for exceeding the number of concurrent logins that is safe for
    /// their account.
    pub(crate) fn too_many_logins(&self) -> f64 {
        self.unprotected("too_many_logins")
    }

    pub(crate) fn unprotected(&self, reason: &str) -> f64 {
        let reason = [("reason", reason)];
        self.members.iter().map(|member| member.metric("bindproxy_unprotected_attempts_total", &reason)).sum()
    }

    /// Waits until each member has finished its first policy discovery at all of the given number of servers.
    pub(crate) fn wait_for_surveys(&self, servers: usize) {
        for member in &self.members {
            let has_ended = || member.log().matches("the state of accounts can").count() >= servers;
            wait::until_true("the first survey", PATIENCE * 15, has_ended);
        }
    }

    /// Waits until each member can read this account at all servers. Unlike a bind, `explain` leaves no trace of its read.
    pub(crate) fn wait_until_readable(&self, dn: &str) {
        for member in &self.members {
            wait::until_true("a read at each server", PATIENCE * 15, || {
                std::thread::sleep(std::time::Duration::from_millis(300));
                let (_, explained) = reading::ask(member, dn);
                let servers = explained["directories"].as_array().filter(|servers| !servers.is_empty());
                servers.is_some_and(|servers| servers.iter().all(|server| server["account"].is_object()))
            });
        }
    }

    fn wait_until_whole(&self) {
        let others = self.members.len() as f64 - 1.0;
        for member in self.members.iter().filter(|_| others > 0.0) {
            let is_whole = || member.metric("bindproxy_cluster_peers", &[("state", "alive")]) == others;
            wait::until_true("the members to know each other", PATIENCE * 3, is_whole);
        }
    }
}

fn configuration(
    setup: &Setup,
    kind: Kind,
    servers: &[Endpoint],
    service_account: &str,
    files: &Scratch,
) -> Configuration {
    let password = files.write("reader.password", SERVICE_ACCOUNT_PASSWORD);
    let upstream = |all: Configuration, (number, server)| {
        let priority = if setup.has_priorities { format!("priority: {number}") } else { String::new() };
        all.upstream(&format!("server-{number}"), server, &priority)
    };
    let mut configuration = (servers.iter().enumerate().fold(Configuration::default(), upstream))
        .section("upstreamPolicy", &format!("strategy: {}, {PATIENT}", setup.strategy))
        .section(
            "directory",
            &format!(
                "bindDN: '{service_account}', passwordFile: {}, checkSeconds: {CHECK_SECONDS}",
                password.display()
            ),
        );
    if let Some(reserve) = setup.reserve {
        let unresolved = if setup.refuses_unresolved_names { ", unresolvedNames: Refuse" } else { "" };
        let extra = setup.extra_guesses.map(|number| format!(", extraGuesses: {number}")).unwrap_or_default();
        configuration = configuration.section("softLockout", &format!("reserve: {reserve}{extra}{unresolved}"));
    }
    if setup.keeps_read_limit {
        configuration = configuration.keep_read_limit();
    }
    if setup.refuses_sprays {
        configuration = configuration.section("spraying", &format!("mode: Refuse, names: {SPRAYED_NAMES}"));
    }
    if setup.is_policy_written {
        let window =
            setup.policy.window_seconds.unwrap_or(if matches!(kind, Kind::OpenLdap | Kind::OpenDj) { 0 } else { HOUR });
        let (failures, lock) = (setup.policy.threshold, setup.policy.lock_seconds.unwrap_or(0));
        let fields = format!("maxFailures: {failures}, windowSeconds: {window}, lockoutSeconds: {lock}");
        configuration = configuration.section("lockoutPolicy", &fields);
    }
    configuration
}

/// Returns the configuration of each proxy: what all share, and the sections `cache` and `cluster`.
fn members(shared: &Configuration, setup: &Setup, files: &Scratch) -> Vec<Configuration> {
    let key = files.write("key", new_hash_key());
    let mut cache = "firstTTLSeconds: 1".to_owned();
    if setup.has_short_ttls {
        cache += &format!(", ttlSeconds: {SHORT_TTL_SECONDS}, maxTTLSeconds: {SHORT_MAX_TTL_SECONDS}");
    }
    if setup.is_in_shadow {
        cache += ", mode: Shadow";
    }
    let cache = |number: usize| match setup.has_state_file {
        true => format!("{cache}, stateFile: {}", files.join(&format!("state-{number}")).display()),
        false => cache.clone(),
    };
    if setup.members == 1 {
        return vec![shared.clone().section("cache", &format!("keyFile: {}, {}", key.display(), cache(0)))];
    }
    let cluster = Cluster::new(&files.join("cluster"), CLUSTER, setup.members);
    let member = |number| {
        // Use `Strict` coordination. In `Lease` mode, a member stops waiting for a coordinating member that answers
        // late on a busy machine, which would cost the account an extra failure.
        let member = cluster.member(number).with_coordination("Strict");
        shared.clone().member(&MemberConfig { hash_key_file: key.clone(), ..member }, &cache(number))
    };
    (0..setup.members).map(member).collect()
}
