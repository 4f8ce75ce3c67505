//! The log, `status`, and `check --connect` report what was observed, and suggest a fix only if it applies.

use std::io;
use std::process::Command;
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::forwarder::State;
use bindproxy_tests::front::{self, Front, Request, Script};
use bindproxy_tests::process;
use bindproxy_tests::proxy::{self, Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::harmless::two;
use crate::server::{Server, slapd};
use crate::site::{BRISK, Site, with_service_account};
use crate::suffixes::empty_and_filled;

/// Returns the output of `check --connect` for the configuration of the given proxy.
fn check(proxy: &Proxy) -> String {
    let mut check = Command::new(proxy::binary());
    process::outcome(check.args(["check", "--connect", "--config"]).arg(proxy.file())).1
}

fn health_warnings(proxy: &Proxy) -> Vec<String> {
    check(proxy).lines().filter(|line| line.contains("health of")).map(str::to_owned).collect()
}

/// Makes the directory take 6 s to answer each login of the service account.
struct SlowServiceLogin;

impl Script for SlowServiceLogin {
    fn answer(&self, request: &Request, server: &mut front::Server) -> io::Result<Vec<u8>> {
        if request.login().is_some_and(|(name, _)| name == Slapd::dn("reader")) {
            sleep(Duration::from_secs(6));
        }
        Ok(server.pass(request)?.octets())
    }
}

#[test]
fn the_check_command_gives_lockout_policy_discovery_as_much_time_as_the_proxy_does() {
    let server = slapd(Settings::default());
    let scratch = Scratch::new("reports");
    let front = Front::before(server.endpoint(), Arc::new(SlowServiceLogin));
    let policy = "connectTimeoutSeconds: 5, requestTimeoutSeconds: 60, healthCheck: {enabled: false}";
    let configuration = Configuration::in_front_of(&front.endpoint()).section("upstreamPolicy", policy);
    let output = check(&with_service_account(configuration, &scratch).start());
    assert!(output.contains("their state can be read") && !output.contains("no answer"), "{output}");
}

#[test]
fn the_check_command_warns_of_a_skipped_server_in_the_same_words_as_the_proxy() {
    let strict = || Settings { access: vec!["to * by users read by * none".to_owned()], ..Settings::default() };
    let copied = || Settings { provides_sync: true, ..Settings::default() };
    for (first, second, has_service_account, expected) in [
        (Settings { is_empty: true, ..strict() }, strict(), true, "it rejects the account directory.bindDN"),
        (Settings::default(), copied(), false, "dc=example,dc=org lacks the contextCSN"),
    ] {
        let first = slapd(first);
        let second = slapd(second);
        // A replication provider has no contextCSN until its first write.
        second.add_user("late", "any");
        let (both, scratch) = (two(&first.endpoint(), &second), Scratch::new("reports"));
        let proxy = if has_service_account { with_service_account(both, &scratch) } else { both }.start();
        wait::until_true(expected, PATIENCE, || proxy.log().contains(expected));
        assert!(proxy.get("/statusz").unwrap().1.contains(expected));
        let warnings = health_warnings(&proxy);
        assert!(
            matches!(&warnings[..], [only] if only.starts_with("WARN  health of first: ") && only.contains(expected)),
            "{warnings:?}"
        );
    }
}

#[test]
fn the_check_command_warns_if_a_suffix_has_entries_on_only_one_of_two_servers() {
    let server = slapd(Settings::default());
    let [empty, filled] = empty_and_filled();
    let warnings = |first: &Slapd| health_warnings(&two(&first.endpoint(), &filled).start());
    assert_eq!(warnings(&server), [""; 0]);
    let warnings = warnings(&empty);
    assert!(
        matches!(&warnings[..], [only] if only.contains("the proxy uses it, although") && only.contains("o=guests")),
        "{warnings:?}"
    );
}

#[test]
fn the_check_command_warns_of_a_primary_that_is_used_although_it_shows_no_entries() {
    let (empty, standby) = (slapd(Settings { is_empty: true, ..Settings::default() }), slapd(Settings::default()));
    let warnings = health_warnings(&two(&empty.endpoint(), &standby).start());
    let expected = "health of first: the proxy uses it, although it does not show the entry dc=example,dc=org";
    assert!(matches!(&warnings[..], [only] if only.contains(expected)), "{warnings:?}");
}

#[test]
fn the_log_does_not_blame_the_configuration_when_a_server_that_worked_before_pauses_or_stops() {
    for (has_tls, is_paused) in [(true, true), (false, true), (true, false)] {
        let mut servers = [Server::slapd()];
        let site = Site::new(&mut servers, has_tls);
        let proxy = site.by_upstreams().section("upstreamPolicy", BRISK).start();
        wait::until_true("a check", PATIENCE, || site.servers[0].log().contains("SRCH attr=contextCSN"));
        let expected = if is_paused {
            site.servers[0].process().freeze();
            ["within 3", "it has responded before with these settings, so it may be paused"]
        } else {
            site.forwarders[0].set(State::Refused);
            ["refused", "it has responded before with these settings, so it may be stopped"]
        };
        let is_it = |line: &&str| line.contains("upstream is down");
        let line = wait::until("the outage", PATIENCE, || proxy.log().lines().find(is_it).map(str::to_owned));
        assert!(expected.iter().all(|words| line.contains(words)), "{line}");
        assert!(
            !["correct ", "set tls.", "set port", "set host", "certificate"].iter().any(|remedy| line.contains(remedy)),
            "{line}"
        );
    }
}
