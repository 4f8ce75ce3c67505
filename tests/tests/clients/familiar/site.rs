//! OpenLDAP behind two cluster members, which have the listeners and applications of the example for familiar
//! addresses.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::thread;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::guessing::{self, RIGHT};
use bindproxy_tests::ldap::{Endpoint, Security};
use bindproxy_tests::ports;
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::PATIENCE;
use rustix::process::Signal;
use serde_json::Value;

use crate::attempt::Attempt;
use crate::page::{AUTHORITY, PROXY, Page, SERVICE_PASSWORD};

pub const USER: &str = "alice";
pub const PHONE: &str = "192.0.2.7";
pub const LAPTOP: &str = "2001:db8:1::7";
pub const HOTEL: &str = "198.51.100.9";
/// An attacker can test at most this many passwords, if the user does not log in before the block.
const GUESS_LIMIT: usize = 30;

/// Names that would match [`USER`], or the recorded address, if they were not escaped in a filter or a path.
pub const ODD_NAMES: [&str; 11] = [
    "*",
    "ali*",
    "alice)(uid=*",
    "*)(!(uid=x)",
    "\\61lice",
    "~",
    "..",
    "../alice",
    "alice/",
    "alice/.",
    "x/../192.0.2.7_alice",
];

pub fn page() -> Page {
    Page::read("../familiar-addresses.md")
}

pub fn example(name: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/examples/familiar-addresses").join(name);
    std::fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

pub fn correct(address: &str) -> Attempt {
    Attempt::new(address, USER, RIGHT)
}

/// Returns an address that has not been used before. Every second one is an IPv6 address.
fn attacker(number: usize) -> String {
    if number.is_multiple_of(2) {
        format!("10.66.{}.{}", number / 256, number % 256)
    } else {
        format!("2001:db8:{number:x}::66")
    }
}

fn guesses(numbers: Range<usize>) -> Vec<Attempt> {
    numbers.map(|number| Attempt::new(&attacker(number), USER, &format!("guess-{number}"))).collect()
}

struct Listener {
    name: String,
    /// The listener's port in the example files.
    port: String,
    /// The listener's address at each cluster member.
    addresses: [SocketAddr; 2],
}

pub struct Site {
    pub directory: guessing::Site,
    /// The DN of [`USER`].
    pub dn: String,
    members: [Proxy; 2],
    listeners: Vec<Listener>,
    _files: Scratch,
}

impl Site {
    pub fn start() -> Self {
        let directory = guessing::Site::start(&Settings::default());
        for service in ["dovecot", "freeradius"] {
            directory.slapd.add_user_with(service, SERVICE_PASSWORD, &[("pwdChangedTime", &time_after(-3_600))]);
        }
        let dn = directory.add_account(USER);
        let shipped: Value = serde_saphyr::from_str(&example("bindproxy.yaml")).expect("YAML");
        let mut common = Configuration::in_front_of(&directory.slapd.ldaps())
            .certificate(&directory.slapd.authority().server("proxy", &[]))
            .section("upstreamPolicy", PATIENT)
            .section("directory", "")
            .section("applications", &shipped["applications"].to_string());
        for section in ["softLockout", "lockoutPolicy"] {
            common = common.section(section, shipped[section].to_string().trim_matches(['{', '}']));
        }
        let listeners: Vec<_> = shipped["listeners"]
            .as_array()
            .expect("listeners")
            .iter()
            .filter(|it| it["name"] != "ldaps")
            .map(listener)
            .collect();
        let files = Scratch::new("members");
        let cluster = Cluster::new(files.path(), "corp", 2);
        let members = [0, 1].map(|number| {
            let member = cluster.member(number).with_seeds(&[cluster.address(0)]).with_coordination("Strict");
            let mut configuration = common.clone().member(&member, "");
            for Listener { name, addresses, .. } in &listeners {
                configuration =
                    configuration.listener(&format!("name: {name}, address: '{}', tls: LDAPS", addresses[number]));
            }
            guessing::start(&configuration)
        });
        for member in &members {
            member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], 1.0);
        }
        Self { directory, dn, members, listeners, _files: files }
    }

    pub fn slapd(&self) -> &Slapd {
        &self.directory.slapd
    }

    fn endpoint(&self, address: SocketAddr) -> Endpoint {
        Endpoint::tcp(address).secured(Security::Ldaps, &self.slapd().authority().ca_file)
    }

    /// Replaces each proxy URL in an example file by those of both members, joined by `separator`. Logins from new
    /// client addresses prefer one member and those from familiar addresses the other, so that the members must share
    /// what they know about the account.
    pub fn localize(&self, text: &str, separator: &str) -> String {
        let mut text = text.replace(AUTHORITY, &self.slapd().authority().ca_file.display().to_string());
        for Listener { name, port, addresses } in &self.listeners {
            let mut urls = addresses.map(|address| self.endpoint(address).url());
            if name.ends_with("-familiar") {
                urls.reverse();
            }
            text = text.replace(&format!("{PROXY}:{port}"), &urls.join(separator));
        }
        assert!(!text.contains(PROXY), "a port that the example of the proxy lacks:\n{text}");
        text
    }

    pub fn stop_proxies(&mut self) {
        for member in &mut self.members {
            member.process().signal(Signal::KILL);
            member.wait(PATIENCE);
        }
    }

    /// Sends guesses until soft lockout blocks an application's logins for [`USER`] from unfamiliar addresses. `send`
    /// returns how many attempts succeeded.
    pub fn block(&self, send: impl Fn(&[Attempt]) -> usize) {
        assert_eq!(send(&guesses(0..GUESS_LIMIT)), 0);
        assert_eq!(send(&[correct(HOTEL)]), 0, "new addresses are not blocked");
    }

    /// Sends 1,000 guesses, and lets the user log in meanwhile. `send` returns how many attempts succeeded, and
    /// `log_in` how many logins it made.
    ///
    /// A guess that the proxy throttles still tests a password, although the directory never sees it. So the attacker
    /// sends the correct password as well, which must fail once the guess limit is reached.
    pub fn withstands(&self, send: impl Fn(&[Attempt]) -> usize + Sync, log_in: impl Fn() -> usize) {
        let round = |attempts: Vec<Attempt>| {
            thread::scope(|scope| {
                let attack = scope.spawn(|| send(&attempts));
                let logins = log_in();
                assert_eq!(attack.join().expect("the attacker's thread"), 0, "the attacker has logged in");
                logins
            })
        };
        // The user logs in only once the attacker is blocked. Each earlier login would reset the failure count, and so
        // allow more guesses.
        self.block(&send);
        let binds = self.slapd().binds(&self.dn);
        let mut logins = 0;
        for first in (GUESS_LIMIT..1_000).step_by(194) {
            logins += round([vec![correct(&attacker(1_000 + first))], guesses(first..first + 194)].concat());
        }
        assert_eq!(send(&[correct(HOTEL)]), 0);
        logins += log_in();
        assert_eq!(self.slapd().binds(&self.dn) - binds, logins, "only the user's logins reach the directory");
        let failures = self.slapd().refused_binds(&self.dn);
        assert!((1..=GUESS_LIMIT).contains(&failures), "{failures} failed binds");
        assert!(!self.slapd().locked(&self.dn));

        self.directory.add_account("bob");
        assert_eq!(send(&[Attempt::new(HOTEL, "bob", RIGHT)]), 1, "other users can log in from new addresses");
    }
}

fn listener(shipped: &Value) -> Listener {
    assert_eq!(shipped["tls"], "LDAPS");
    let (_, port) = shipped["address"].as_str().and_then(|address| address.rsplit_once(':')).expect("a port");
    Listener {
        name: shipped["name"].as_str().expect("a name").to_owned(),
        port: port.to_owned(),
        addresses: [ports::free_address(), ports::free_address()],
    }
}
