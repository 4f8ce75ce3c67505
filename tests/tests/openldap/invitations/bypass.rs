//! `bindproxy bypass`.

use bindproxy::codec::code::INVALID_CREDENTIALS;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};

use super::site::{hosts, start_all};
use super::{BAD_INPUT, FAULT, FILE, Host, assert_in_order};

const REMAINING: &str = "bindproxy_bypass_remaining_seconds";

/// Returns true if the old password reaches the directory.
pub(super) fn is_forwarded(host: &Host, slapd: &Slapd, dn: &str) -> bool {
    let before = slapd.binds(dn);
    assert_eq!(host.login(dn, "old"), INVALID_CREDENTIALS);
    slapd.binds(dn) > before
}

#[test]
fn every_member_applies_the_bypass_command_even_after_a_restart_or_a_rejected_reload() {
    let slapd = Slapd::start(&Settings::default());
    // Use two accounts, because the old password locks Alice's account during the bypass, and a locked account is
    // handled differently.
    let [alice, bob] = ["alice", "bob"].map(|name| slapd.add_user(name, "right"));
    // A failure right after a password change is cached only briefly.
    std::thread::sleep(std::time::Duration::from_secs(3));
    let [a, b, c] = hosts(&slapd, "directory: {}\naudit: {format: ECS, output: {file: audit.json}}\n");
    let [_first, second, third] = start_all([&a, &b, &c]);
    let forwarding = |dn: &str, hosts: &[&Host]| hosts.iter().filter(|host| is_forwarded(host, &slapd, dn)).count();
    assert_eq!([&alice, &bob].map(|dn| forwarding(dn, &[&a, &b, &c])), [1, 1]);
    a.edit("directory: {}", "directory: {}\nlogging: {level: nonsense}");
    assert_eq!(a.ask("reload").0, FAULT);

    third.stop();
    let (code, output) = a.ask("bypass");
    assert_eq!(code, FAULT);
    assert_in_order(&output, &["forwards every bind until", "(1 hour)", "a, b", "Not reached: c."]);
    let _third = c.start_member();
    c.wait_for_peers(2.0);
    assert_eq!(forwarding(&alice, &[&c, &a, &b]), 3);
    assert_in_order(&c.must("status"), &["mode", "Bypass", "warning", "a bypass forwards every bind"]);
    assert_eq!(c.api("status")["lockout"]["reason"], "Bypass");
    c.wait_for_gauge("bindproxy_lockout_safe", &[], 0.0);
    assert!(c.must("explain alice").contains("the bypass forwards every password"));

    second.stop();
    assert_eq!(c.ask("bypass --end").0, FAULT);
    let _second = b.start_member();
    b.wait_for_peers(2.0);
    assert_eq!(forwarding(&bob, &[&b, &a, &c]), 0, "the saved bypass of the member that has missed the end must lose");
    for (host, action) in [(&a, "bypass-started"), (&c, "bypass-ended")] {
        wait::until_true(action, PATIENCE, || {
            host.files().get("audit.json").is_some_and(|it| String::from_utf8_lossy(it).contains(action))
        });
    }
}

#[test]
fn a_standalone_proxy_keeps_a_bypass_across_a_restart_and_protects_again_when_it_expires() {
    let slapd = Slapd::start(&Settings::default());
    let alice = slapd.add_user("alice", "right");
    let host = Host::in_front_of(&slapd, "");
    host.edit("name: ldap,", "name: ldap, cacheMode: Enforce,");
    let (file, running) = (host.read(FILE), host.start_with(host.command()));
    host.wait_for_peers(0.0);
    assert_eq!([(); 2].map(|()| is_forwarded(&host, &slapd, &alice)), [true, false]);
    for (time, expected) in [("8d", "the limit is 7d"), ("1", "a number and a unit"), ("0s", "use --end")] {
        let (code, output) = host.run(&["bypass", "--for", time]);
        assert!(code == BAD_INPUT && output.contains(expected), "{output}");
    }
    assert_eq!(host.run(&["bypass", "--for", "6d23h"]).0, 0);
    running.stop();
    let _running = host.start_with(host.command());
    host.wait_for_peers(0.0);
    assert!(is_forwarded(&host, &slapd, &alice));

    assert_eq!(host.run(&["bypass", "--for", "1s"]).0, 0);
    host.wait_for_gauge(REMAINING, &[], 0.0);
    assert!(!is_forwarded(&host, &slapd, &alice));
    assert_eq!(host.read(FILE), file);
}
