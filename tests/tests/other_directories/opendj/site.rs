//! A service account at OpenDJ, and proxies that use it.

use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::guessing::{self, RIGHT, USER, login_from};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::opendj::OpenDj;
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::{process, reading};

pub const WRITTEN_POLICY: &str = "maxFailures: 5, windowSeconds: 0, lockoutSeconds: 0";
pub const SHORT_TTLS: &str = "firstTTLSeconds: 1, ttlSeconds: 1, maxTTLSeconds: 1";

/// Waits until no password change counts as recent, and no proxy relies on an earlier account read.
pub fn settle() {
    sleep(Duration::from_millis(3_200));
}

pub struct Site<'s> {
    pub server: &'s OpenDj,
    pub service_account: String,
    pub files: Scratch,
}

impl<'s> Site<'s> {
    pub fn without_aci(server: &'s OpenDj, service_account: &str) -> Self {
        let files = Scratch::new("opendj-reader");
        files.write("password", "reader-password");
        Self { server, service_account: server.add_user(service_account, "reader-password", &[]), files }
    }

    /// Adds exactly the ACI that `check --connect` prints.
    pub fn new(server: &'s OpenDj, service_account: &str) -> Self {
        let site = Self::without_aci(server, service_account);
        let (status, output) = reading::check(&site.start());
        assert_eq!(status, Some(1), "{output}");
        server.add_aci(output.lines().find_map(|line| line.split_once(" aci: ")).expect(&output).1);
        site
    }

    /// Adds the `directory` section, which enables account state tracking, to a configuration that already has its
    /// upstreams.
    pub fn reading(&self, upstreams: Configuration) -> Configuration {
        let fields =
            format!("bindDN: '{}', passwordFile: {}", self.service_account, self.files.join("password").display());
        upstreams.section("directory", &fields)
    }

    pub fn directory_alone(&self) -> Configuration {
        self.reading(Configuration::in_front_of(&self.server.endpoint())).section("upstreamPolicy", PATIENT)
    }

    pub fn soft_lockout(&self) -> Configuration {
        self.directory_alone().section("softLockout", "").section("lockoutPolicy", WRITTEN_POLICY)
    }

    pub fn start(&self) -> Proxy {
        guessing::start(&self.soft_lockout())
    }

    /// Adds an account whose user has logged in at `front`.
    pub fn add_known_account(&self, user: &str, front: &Endpoint) -> String {
        let dn = self.server.add_user(user, RIGHT, &[]);
        settle();
        assert_eq!(login_from(USER, front, &dn, RIGHT), 0, "{dn}");
        dn
    }
}

pub fn run(proxy: &Proxy, arguments: &[&str]) -> String {
    process::run(Command::new(binary()).args(arguments).args(["--admin", &proxy.admin_url()]))
}

pub fn says_safe(proxy: &Proxy) -> bool {
    proxy.metric("bindproxy_lockout_safe", &[]) == 1.0
}
