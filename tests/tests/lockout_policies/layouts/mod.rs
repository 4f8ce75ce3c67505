//! Runs `init` against real directories with correct and faulty configurations, and simulates an old password, a reset,
//! and an unlock. Either the directory's failure counts confirm the guarantees that `init` printed, or the proxy
//! reports that protection is incomplete.

mod directory_server_389;
mod false_alarms;
mod hidden_default;
mod openldap;
mod openldap_2_7;
mod samba;

use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_core::account::invisible::CONFIRMATION_DELAY;
use bindproxy_tests::init::Init;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::Process;
use bindproxy_tests::proxy::PATIENT;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::test_directory::TestDirectory;
use bindproxy_tests::wait::{self, PATIENCE};
use serde_json::Value;

use crate::PASSWORD;

/// Longer than the period after a password change during which a failure is cached only briefly.
const SETTLED: Duration = Duration::from_secs(3);

type SetPassword<'a> = Box<dyn Fn(&str, &str) + Sync + 'a>;

struct Layout<'a> {
    name: &'static str,
    /// The directory that checks the passwords.
    directory: &'a dyn TestDirectory,
    set_password: SetPassword<'a>,
    /// The server's URL and the options for `init`, except those for the service account.
    arguments: Vec<String>,
    service_account: &'a str,
    /// Accounts with the password `right`.
    users: [String; 3],
    /// Additional logins that must not change the safety status that the proxy reports.
    other_logins: Vec<(String, &'static str)>,
    has_soft_lockout: bool,
    /// The threshold of `lockoutPolicy`, if it is configured.
    lockout_threshold: Option<u32>,
    /// What the report of `init` contains. Without the word `WARN` here, it must have no warning.
    init_says: &'a [&'a str],
    expected: Expected,
}

#[derive(Clone, Copy)]
enum Expected {
    /// The directory's failure counts confirm the guarantees that `init` printed, and the proxy reports accounts as
    /// safe.
    Safe,
    /// The guarantees that `init` printed hold, but `/statusz` gives this reason why it cannot confirm that accounts
    /// are safe.
    Unconfirmed(&'static str),
    /// `/statusz` gives this reason for its lockout safety status once the users have logged in.
    Reason(&'static str),
    /// Guesses lock an account. `/statusz` then gives this reason, and `status` names the account and `lockoutPolicy`.
    LocksEarly(&'static str),
}

struct Running {
    init: Init,
    proxy: Process,
}

impl Running {
    fn reason(&self) -> String {
        let status: Value = serde_json::from_str(&self.init.get("/statusz")).unwrap();
        let lockout = &status["upstreams"][0]["lockout"];
        lockout["gap"].as_str().or(lockout["reason"].as_str()).unwrap().to_owned()
    }

    fn wait_for_reason(&self, reason: &str) {
        wait::until_true(reason, 4 * PATIENCE, || self.reason() == reason);
        let gauge = format!("\nbindproxy_lockout_safe {}\n", u8::from(["Safe", "NoLockout"].contains(&reason)));
        wait::until_true(&gauge, PATIENCE, || self.init.get("/metrics").contains(&gauge));
    }

    /// Waits longer than the proxy needs to confirm a gap in its protection, and then until it has read the lockout
    /// policies again.
    fn assert_stays(&self, reason: &str) {
        sleep(CONFIRMATION_DELAY + SETTLED);
        self.append_to_configuration("sources: [{cidr: 192.0.2.0/24, name: Office}]");
        self.init.ask(&["reload"]);
        sleep(SETTLED);
        wait::until_true("the survey", PATIENCE, || self.reason() != "Pending");
        assert_eq!(self.reason(), reason, "{}", self.init.ask(&["status"]));
    }

    fn guess(&self, dn: &str, guesses: usize) {
        for guess in 0..guesses {
            assert_eq!(login(&self.init.endpoint(), dn, &format!("guess {guess}")), INVALID_CREDENTIALS, "{dn}");
        }
    }

    /// A changed configuration makes the proxy read the directory's lockout policies again.
    fn append_to_configuration(&self, line: &str) {
        self.init.folder.write("bindproxy.yaml", format!("{}\n{line}\n", self.init.read("bindproxy.yaml")));
    }
}

impl Layout<'_> {
    fn play(&self) -> Running {
        let name = self.name;
        let init = Init::default();
        for dn in &self.users {
            (self.set_password)(dn, "right");
        }
        let report = init.succeed(&[self.arguments.clone(), init.account(self.service_account, PASSWORD)].concat());
        for words in self.init_says {
            assert!(report.contains(words), "{name}: {words}:\n{report}");
        }
        let has_warning =
            report.lines().any(|line| line.starts_with("WARN") && !line.contains("clients without a login"));
        assert_eq!(has_warning, self.init_says.contains(&"WARN"), "{name}:\n{report}");
        assert!(!report.contains("never lock"), "{name}:\n{report}");

        let soft_lockout = if self.has_soft_lockout { "softLockout: {}" } else { "" };
        let policy = self.lockout_threshold.map_or(String::new(), |threshold| {
            format!("lockoutPolicy: {{maxFailures: {threshold}, windowSeconds: 0, lockoutSeconds: 0}}")
        });
        let text =
            format!("{}\nupstreamPolicy: {{{PATIENT}}}\n{soft_lockout}\n{policy}\n", init.read("bindproxy.yaml"));
        init.folder.write("bindproxy.yaml", text);
        let running = Running { proxy: init.start(&report), init };
        wait::until_true("the survey", 4 * PATIENCE, || running.proxy.log().contains("the state of accounts can"));
        sleep(SETTLED);
        let front = running.init.endpoint();
        for (dn, password) in
            self.users.iter().map(|dn| (dn, &"right")).chain(self.other_logins.iter().map(|(a, b)| (a, b)))
        {
            assert_eq!(login(&front, dn, password), SUCCESS, "{name}: {dn}");
        }
        for number in 0..5 {
            assert_ne!(login(&front, &self.users[0].replacen('=', &format!("=typo{number}"), 1), "right"), SUCCESS);
        }
        match self.expected {
            Expected::Reason(reason) => running.wait_for_reason(reason),
            Expected::LocksEarly(reason) => self.confirm_early_lockout(&running, reason),
            Expected::Safe => {
                self.confirm_guarantees(&front);
                running.wait_for_reason("Safe");
                let status = running.init.ask(&["status"]);
                assert!(
                    status.contains("ready") && !status.contains("warning") && !status.contains("not safe"),
                    "{name}:\n{status}"
                );
            }
            Expected::Unconfirmed(reason) => {
                self.confirm_guarantees(&front);
                running.wait_for_reason(reason);
            }
        }
        running
    }

    fn confirm_early_lockout(&self, running: &Running, reason: &str) {
        let [first, _, _] = &self.users;
        running.guess(first, 3);
        assert!(self.directory.locked(first), "{}", self.name);
        running.guess(first, 12);
        let evidence = format!("{first}: an account was locked sooner");
        wait::until_true(&evidence, 4 * PATIENCE, || running.init.ask(&["status"]).contains(&evidence));
        running.wait_for_reason(reason);
        let explanation: Value = serde_json::from_str(&running.init.ask(&["explain", first, "--output=json"])).unwrap();
        assert_eq!(explanation["directories"][0]["account"]["locked"], true, "{explanation}");
        let status = running.init.ask(&["status"]);
        assert!(status.contains("set lockoutPolicy"), "{}:\n{status}", self.name);
    }

    /// Runs for longer than the proxy needs to confirm a gap in its protection, and longer than the initial TTL of a
    /// failure in a cache-only configuration.
    fn confirm_guarantees(&self, front: &Endpoint) {
        let directory = self.directory;
        let [phone, locked, reset] = &self.users;
        let logs_in =
            |dn: &str, password| wait::until_true(self.name, PATIENCE, || login(front, dn, password) == SUCCESS);
        thread::scope(|scope| {
            scope.spawn(|| {
                // Samba does not count binds with the two previous passwords as failures.
                for password in ["changed", "changed again", "changed once more"] {
                    (self.set_password)(phone, password);
                }
                sleep(SETTLED);
                for _ in 0..13 {
                    assert_eq!(login(front, phone, "right"), INVALID_CREDENTIALS);
                    sleep(Duration::from_secs(1));
                }
                directory.assert_failures(phone, 1);
            });
            scope.spawn(|| {
                directory.lock(locked);
                assert_ne!(login(front, locked, "right"), SUCCESS);
                directory.unlock(locked);
                logs_in(locked, "right");
            });
            assert_eq!(login(front, reset, "next"), INVALID_CREDENTIALS);
            directory.assert_failures(reset, 1);
            (self.set_password)(reset, "next");
            logs_in(reset, "next");
        });
    }
}

fn cleartext(server: &Endpoint, more: &[&str]) -> Vec<String> {
    [&*server.url(), "--insecure-allow-cleartext"].iter().chain(more).map(|it| (*it).to_owned()).collect()
}
