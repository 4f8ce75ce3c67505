//! `flush`, `bypass`, and `cluster remove` succeed only when their change would survive a crash.

use std::fs;

use bindproxy::codec::code::INVALID_CREDENTIALS;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{process, scrape};
use serde_json::{Value, json};

use super::bypass::is_forwarded;
use super::members::Running;
use super::site::{hosts, start_all};
use super::{FAULT, Host, assert_in_order};

const FILES: [&str; 3] = ["state", "state-bypass.json", "state-members.json"];

impl Host {
    /// Makes every write fail and leaves the previous files, as a full disk does. It needs no root.
    fn fill_disk(&self) {
        for file in FILES {
            let temporary = self.folder.join(&format!("{file}.new"));
            wait::until_true("the end of a write", PATIENCE, || fs::create_dir(&temporary).is_ok());
        }
    }

    fn free_disk(&self) {
        FILES.iter().for_each(|file| fs::remove_dir(self.folder.join(&format!("{file}.new"))).unwrap());
    }

    fn start_alone(&self) -> Running {
        let running = self.start_with(self.command());
        self.wait_for_peers(0.0);
        running
    }

    /// Repeats an old password after a login, which gets it into the state file.
    fn cache_failure(&self, dn: &str) {
        let codes = ["old", "right", "old"].map(|password| self.login(dn, password));
        assert_eq!(codes, [INVALID_CREDENTIALS, 0, INVALID_CREDENTIALS]);
    }
}

#[test]
fn a_crash_just_after_a_command_does_not_undo_it() {
    let slapd = Slapd::shared();
    let host = Host::in_front_of(slapd, "");
    let dn = slapd.add_user("flushed-before-crash", "right");
    let mut running = host.start_alone();
    let steps: [(&[&str], bool); 4] =
        [(&["flush", &dn], true), (&["flush", "--all"], true), (&["bypass"], true), (&["bypass", "--end"], false)];
    for (command, expected) in steps {
        // The login resets the failure count, so that the account is never locked.
        assert_eq!(login(&slapd.endpoint(), &dn, "right"), 0);
        host.cache_failure(&dn);
        running.stop();
        running = host.start_alone();
        process::run(host.command().args(command));
        running.crash();
        running = host.start_alone();
        assert_eq!(is_forwarded(&host, slapd, &dn), expected, "after {command:?}");
    }
}

#[test]
fn a_command_that_cannot_be_saved_takes_effect_but_fails_and_says_why() {
    let slapd = Slapd::shared();
    let host = Host::in_front_of(slapd, "");
    let dn = slapd.add_user("flushed-on-full-disk", "right");
    let _running = host.start_alone();
    host.cache_failure(&dn);
    host.fill_disk();
    let steps: [(&[&str], &str, bool); 4] = [
        (&["flush", &dn], "state: ", true),
        (&["flush", "--all"], "state: ", true),
        (&["bypass"], "state-bypass.json: ", true),
        (&["bypass", "--end"], "state-bypass.json: ", false),
    ];
    for (command, file, expected) in steps {
        let (code, output) = host.run(command);
        assert_eq!(code, FAULT, "{command:?}: {output}");
        assert_in_order(&output, &["Not saved on", "cannot write", file, "os error", "a restart can undo it"]);
        assert_eq!(is_forwarded(&host, slapd, &dn), expected, "after {command:?}");
    }
    host.free_disk();
    for (command, ..) in steps {
        process::run(host.command().args(command));
    }
}

#[test]
fn every_member_saves_a_command_and_one_that_cannot_is_named() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("flushed-at-members", "right");
    let [a, b, c] = hosts(slapd, "");
    let [first, second, third] = start_all([&a, &b, &c]);
    b.cache_failure(&dn);
    third.stop();
    b.fill_disk();
    for line in ["cluster remove c", "flush --all", "bypass", "bypass --end"] {
        let (code, output) = a.ask(line);
        assert!(code == FAULT && output.contains("Not saved on b: cannot write"), "{line}: {output}");
        assert_eq!(output.matches("Not saved").count(), 1, "{line}: {output}");
    }
    let (status, body) = scrape::ask(a.admin, "POST", "/api/v1/flush", &json!({ "name": "~00000000" })).unwrap();
    assert_eq!((status, &serde_json::from_str::<Value>(&body).unwrap()["unsaved"][0]["member"]), (202, &json!("b")));

    b.free_disk();
    b.cache_failure(&dn);
    second.stop();
    let second = b.start_member();
    [&a, &b].iter().for_each(|host| host.wait_for_peers(1.0));
    a.must(&format!("flush {dn}"));
    second.crash();
    first.crash();
    let _second = b.start_member();
    b.wait_for_peers(0.0);
    assert!(is_forwarded(&b, slapd, &dn));
}

#[test]
fn an_expired_bypass_does_not_return_when_the_host_boots_with_its_clock_behind() {
    const REMAINING: &str = "bindproxy_bypass_remaining_seconds";
    for has_expired_before_stop in [true, false] {
        let host = Host::in_front_of(Slapd::shared(), "");
        let running = host.start_alone();
        process::run(host.command().args(["bypass", "--for", "2s"]));
        if has_expired_before_stop {
            host.wait_for_gauge(REMAINING, &[], 0.0);
        }
        running.stop();
        // Moving the saved times a day ahead is the same as setting the clock back, and works with a static program.
        let mut saved: Value = serde_json::from_str(&host.read("state-bypass.json")).unwrap();
        for (field, day) in [("number", 86_400_000_000), ("until", 86_400), ("savedAt", 86_400)] {
            if let Some(time) = saved[field].as_u64().filter(|time| *time != 0) {
                saved[field] = json!(time + day);
            }
        }
        host.folder.write("state-bypass.json", saved.to_string());
        let _running = host.start_alone();
        assert_eq!(scrape::metric(host.admin, REMAINING, &[]), 0.0, "{saved}");
    }
}
