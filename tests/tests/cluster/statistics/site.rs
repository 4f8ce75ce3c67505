//! Proxies on the loopback network, with account state tracking (`directory`) and audit events, in front of a slapd
//! that locks accounts at five failures.

use std::net::Ipv4Addr;
use std::process::Command;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::{front, process, reading, wait};
use serde_json::Value;

use crate::fixture::{SOON, own_slapd};

pub(super) const PHONE: &str = "127.0.7.7";
pub(super) const INVALID_CREDENTIALS: u32 = 49;

pub(super) struct Site {
    pub(super) members: Vec<Proxy>,
    pub(super) slapd: Slapd,
    files: Scratch,
}

impl Site {
    /// Starts `size` proxies. A single proxy gets a state file instead of a cluster.
    pub(super) fn start(size: usize, mode: &str) -> Self {
        let slapd = own_slapd();
        let policy = [
            ("pwdMaxFailure", "5"),
            ("pwdMustChange", "FALSE"),
            ("pwdFailureCountInterval", "3600"),
            ("pwdLockoutDuration", "3600"),
        ];
        front::replace(&mut slapd.admin(), "cn=default,ou=policies,dc=example,dc=org", &policy);
        slapd.add_user("for-the-survey", "right");
        let files = Scratch::new("statistics");
        let cluster = Cluster::new(files.path(), "statistics", size);
        let cache = format!("mode: {mode}, firstTTLSeconds: 900");
        let configurations = (0..size).map(|number| {
            let audit = files.join(&format!("audit-{number}"));
            let common = Configuration::in_front_of(&slapd.endpoint())
                .section("directory", "")
                .applications("{name: Mail, listeners: [plain]}")
                .section("audit", &format!("format: ECS, operations: [Logins], output: {{file: {audit:?}}}"));
            if size > 1 {
                return common.member(&cluster.member(number).with_coordination("Strict"), &cache);
            }
            let key = files.write("key", new_hash_key());
            common.section("cache", &format!("{cache}, keyFile: {key:?}, stateFile: {:?}", files.join("state")))
        });
        let members = std::thread::scope(|scope| {
            let starting: Vec<_> =
                configurations.map(|configuration| scope.spawn(move || configuration.start())).collect();
            starting.into_iter().map(|thread| thread.join().unwrap()).collect()
        });
        let site = Self { members, slapd, files };
        site.wait_until_whole();
        site
    }

    pub(super) fn wait_until_whole(&self) {
        let others = self.members.len() - 1;
        for member in &self.members {
            wait::until_true("the other members and the lockout policy", SOON, || {
                let is_whole =
                    others == 0 || member.metric("bindproxy_cluster_peers", &[("state", "alive")]) == others as f64;
                is_whole && report(member)["total"]["lockoutsPrevented"].is_u64()
            });
        }
    }

    /// Replaces the members in the order of a StatefulSet.
    pub(super) fn roll(&mut self) {
        for number in (0..self.members.len()).rev() {
            self.members[number].restart();
            self.wait_until_whole();
        }
    }

    /// Adds users who have each logged in once.
    pub(super) fn add_people(&self, kind: &str, count: usize) -> Vec<String> {
        let people: Vec<_> =
            (0..count).map(|number| self.slapd.add_user(&format!("{kind}-{number}"), "right")).collect();
        people.iter().for_each(|dn| assert_eq!(self.bind(0, dn, "right"), 0));
        people
    }

    pub(super) fn bind(&self, member: usize, dn: &str, password: &str) -> u32 {
        let endpoint = self.members[member % self.members.len()].endpoint();
        endpoint.connect_from(PHONE.parse::<Ipv4Addr>().unwrap()).bind(dn, password)
    }

    /// Sends each user's old password the given number of times, to one member after the other.
    pub(super) fn poll(&self, users: &[String], tries: usize) {
        for round in 0..tries {
            for (number, dn) in users.iter().enumerate() {
                assert_eq!(self.bind(round + number, dn, "old"), INVALID_CREDENTIALS);
            }
        }
    }

    pub(super) fn report(&self) -> Value {
        report(&self.members[0])
    }

    pub(super) fn failed_binds(&self) -> u64 {
        let total = &self.report()["total"];
        total["refused"].as_u64().unwrap() + total["forwarded"].as_u64().unwrap()
    }

    pub(super) fn counted_since(&self) -> i64 {
        counted_since(&self.report())
    }

    pub(super) fn explain(&self, dn: &str) -> Value {
        reading::ask(&self.members[0], dn).1
    }

    /// Returns the audit events whose action begins with this text, including those from before restarts.
    pub(super) fn events(&self, action: &str) -> Vec<Value> {
        let files =
            (0..3).filter_map(|number| std::fs::read_to_string(self.files.join(&format!("audit-{number}"))).ok());
        let text: String = files.collect();
        let events = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        events.filter(|event| event["event"]["action"].as_str().unwrap().starts_with(action)).collect()
    }
}

fn report(member: &Proxy) -> Value {
    serde_json::from_str(&member.get("/api/v1/report").unwrap().1).unwrap()
}

/// Returns `countedSince` in seconds since 1970.
pub(super) fn counted_since(report: &Value) -> i64 {
    let since = report["countedSince"].as_str().unwrap();
    process::run(Command::new("date").args(["+%s", "--date", since])).trim().parse().unwrap()
}
