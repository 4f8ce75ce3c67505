//! Test helpers for password guessing: an attacker and the user of an account, each behind an application with its own
//! address.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::thread::sleep;
use std::time::Duration;

use crate::free_ipa::time_after;
use crate::front;
use crate::ldap::Endpoint;
use crate::proxy::{Configuration, PATIENT, Proxy};
use crate::slapd::{SUFFIX, Settings, Slapd};
use crate::test_directory::TestDirectory;
use crate::wait::{self, PATIENCE, Stopwatch};

pub const ATTACKER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
pub const USER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 3);
pub const RIGHT: &str = "right";
/// The number of guesses in an attack: far more than the default of `extraGuesses` allows.
pub const GUESSES: usize = 150;

/// Sends one bind on a new connection from the address `source`, and returns its result code.
pub fn login_from(source: Ipv4Addr, front: &Endpoint, name: &str, password: &str) -> u32 {
    front.connect_from(source).bind(name, password)
}

/// Logs in like a user who retypes a rejected password once, after the pause that soft lockout requires.
pub fn try_twice(source: Ipv4Addr, front: &Endpoint, name: &str, password: &str) -> u32 {
    if login_from(source, front, name, password) == 0 {
        return 0;
    }
    sleep(Duration::from_millis(1_100));
    login_from(source, front, name, password)
}

/// Sends the wrong passwords with these numbers from [`ATTACKER`].
pub fn guess(front: &Endpoint, name: &str, numbers: Range<usize>) {
    let mut attacker = front.connect_from(ATTACKER);
    for number in numbers {
        assert_eq!(attacker.bind(name, format!("guess-{number}")), 49, "guess {number} for {name}");
    }
}

/// A value of `applications` that names the listener of [`Proxy::endpoint`].
pub const WEBMAIL: &str = "[{name: Webmail, listeners: [plain], hint: 'grep {login} webmail.log'}]";

/// Returns the address of one of an application's 16 pods, which take turns.
pub fn pod(turn: usize) -> Ipv4Addr {
    Ipv4Addr::new(127, 0, 2, 1 + (turn % 16) as u8)
}

/// Sends the wrong passwords with these numbers, each from the next [`pod`].
pub fn guess_through_pods(front: &Endpoint, name: &str, numbers: Range<usize>) {
    for number in numbers {
        assert_eq!(login_from(pod(number), front, name, &format!("guess-{number}")), 49, "guess {number} for {name}");
    }
}

/// Asserts that the right password is refused from this address, although the directory has not locked the account and
/// has not been asked.
#[track_caller]
pub fn assert_blocked(directory: &dyn TestDirectory, source: Ipv4Addr, front: &Endpoint, dn: &str) {
    let before = directory.binds(dn);
    assert_eq!(login_from(source, front, dn, RIGHT), 49, "the right password of {dn} from {source}");
    assert_eq!(directory.binds(dn), before, "binds of {dn} in the directory's log");
    assert!(!directory.locked(dn), "the directory has locked {dn}");
}

/// Asserts that after too many guesses the correct password is rejected for `lock_time`, and not permanently.
/// `lock_time` must be the lockout duration of the account's policy.
///
/// The clock starts before the first guess, so a busy machine cannot fail the test.
pub fn block_ends_with_the_lock_time(directory: &dyn TestDirectory, front: &Endpoint, dn: &str, lock_time: Duration) {
    assert_eq!(login_from(USER, front, dn, RIGHT), 0);
    let watch = Stopwatch::start();
    guess(front, dn, 0..GUESSES);
    assert!(!directory.locked(dn));
    wait::until_true("the end of the stop", lock_time + PATIENCE, || login_from(ATTACKER, front, dn, RIGHT) == 0);
    assert!(watch.has_reached(lock_time), "the right password got in after {:?}", watch.elapsed());
}

/// A slapd that locks an account at the fifth failure, for half an hour.
pub struct Site {
    pub slapd: Slapd,
}

impl Site {
    pub fn start(settings: &Settings) -> Self {
        let site = Self { slapd: Slapd::start(settings) };
        site.set_policy(&[("pwdMaxFailure", "5"), ("pwdLockoutDuration", "1800"), ("pwdMustChange", "FALSE")]);
        // A proxy concludes that it can read account state only once some account shows a password change, so add one
        // that does.
        site.add_account("changed");
        site
    }

    /// Replaces attributes of the default password policy.
    pub fn set_policy(&self, attributes: &[(&str, &str)]) {
        front::replace(&mut self.slapd.admin(), &format!("cn=default,ou=policies,{SUFFIX}"), attributes);
    }

    /// Adds an account whose password is [`RIGHT`]. The password is dated an hour back, because the proxy delays logins
    /// just after a password change.
    pub fn add_account(&self, user: &str) -> String {
        self.slapd.add_user_with(user, RIGHT, &[("pwdChangedTime", &time_after(-3_600))])
    }

    /// Adds an account whose user has logged in at `front`, so that the password is known-good to the proxy.
    pub fn add_known_account(&self, user: &str, front: &Endpoint) -> String {
        let dn = self.add_account(user);
        assert_eq!(login_from(USER, front, &dn, RIGHT), 0, "{dn}");
        dn
    }

    /// Returns the configuration of a proxy with these fields of `softLockout`.
    pub fn soft_lockout(&self, fields: &str) -> Configuration {
        with_soft_lockout(&self.slapd.endpoint(), fields)
    }
}

/// Returns the configuration of a proxy that reads accounts anonymously, and has these fields of `softLockout`.
pub fn with_soft_lockout(directory: &Endpoint, fields: &str) -> Configuration {
    Configuration::in_front_of(directory)
        .section("upstreamPolicy", PATIENT)
        .section("directory", "")
        .section("softLockout", fields)
}

/// Starts a proxy that reads accounts, and waits until it knows the directory's policies.
pub fn start(configuration: &Configuration) -> Proxy {
    let proxy = configuration.start();
    wait::until_true("the survey", PATIENCE, || proxy.log().contains("the state of accounts can"));
    proxy
}
