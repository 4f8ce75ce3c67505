//! The members of a cluster, each with `directory`, `softLockout`, audit events, the status page and a state file.

use std::cell::Cell;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use bindproxy_tests::cluster::{Cluster, MemberConfig};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::Stopwatch;
use bindproxy_tests::{ports, wait};
use serde_json::Value;

use crate::clients::Service;
use crate::directory::{HELP_DESK, SERVICE_ACCOUNT, STAFF_PASSWORD};

pub(crate) const WORKERS: usize = 2;
/// The default of `audit.intervalSeconds`.
pub(crate) const AUDIT_INTERVAL_SECONDS: u64 = 300;
/// After writing its state file, a member pauses 50 times as long as the write took.
const MAX_WAIT_FOR_STATE_FILE: Duration = Duration::from_secs(900);

pub(crate) struct Site {
    pub(crate) members: Vec<Member>,
    pub(crate) has_state_files: bool,
    typing_errors: Cell<usize>,
    _certificates: Scratch,
}

impl Site {
    /// `cache_fields` are further fields of `cache`.
    pub(crate) fn start(slapd: &Slapd, size: usize, cache_fields: &str) -> Self {
        Self::of(slapd, size, cache_fields, true)
    }

    /// Starts three members without a state file, as the pods of a BindProxy are.
    pub(crate) fn of_pods(slapd: &Slapd) -> Self {
        Self::of(slapd, 3, "", false)
    }

    fn of(slapd: &Slapd, size: usize, cache_fields: &str, has_state_files: bool) -> Self {
        let certificates = Scratch::new("large-site");
        let cluster = Cluster::new(certificates.path(), "large-site", size);
        let members: Vec<Member> = std::thread::scope(|scope| {
            let start = |member| scope.spawn(move || Member::start(slapd, &member, cache_fields, has_state_files));
            let starting: Vec<_> = (0..size).map(|number| start(cluster.member(number))).collect();
            starting.into_iter().map(|thread| thread.join().expect("a member has not started")).collect()
        });
        let site = Self { members, has_state_files, typing_errors: Cell::new(0), _certificates: certificates };
        site.wait_until_whole();
        site
    }

    /// Replaces the members one by one, each with the default graceful shutdown. Returns the duration of the longest
    /// shutdown.
    pub(crate) fn roll(&mut self) -> Duration {
        let mut longest = Duration::ZERO;
        for number in (0..self.members.len()).rev() {
            let proxy = &mut self.members[number].proxy;
            let drain = Stopwatch::start();
            proxy.terminate();
            assert!(proxy.wait(wait::PATIENCE).success());
            longest = longest.max(drain.elapsed());
            proxy.start_again();
            self.wait_until_whole();
        }
        longest
    }

    fn wait_until_whole(&self) {
        for Member { proxy, .. } in &self.members {
            proxy.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], (self.members.len() - 1) as f64);
            let knows_policy = || proxy.get("/api/v1/report").is_some_and(|(_, it)| it.contains("lockoutsPrevented"));
            wait::until_true("the lockout policy", wait::PATIENCE, knows_policy);
        }
    }

    pub(crate) fn service(&self) -> Service {
        Service::new(self.members.iter().map(|member| member.proxy.endpoint()).collect())
    }

    /// Asks the API of the first member, which asks the others.
    pub(crate) fn ask(&self, route: &str) -> Value {
        let (status, body) = self.members[0].proxy.get(&format!("/api/v1/{route}")).expect("an answer");
        assert_eq!(status, 200, "{route}: {body}");
        serde_json::from_str(&body).expect("JSON")
    }

    /// Waits until a member has written its state file once more. A bind with a mistyped name gives the member
    /// something new to save.
    pub(crate) fn wait_for_a_state_file(&self) {
        let saved_at = || self.members.iter().map(Member::saved_at).max();
        let before = saved_at();
        let number = self.typing_errors.replace(self.typing_errors.get() + 1);
        assert_eq!(login(&self.members[0].proxy.endpoint(), &Slapd::dn(&format!("mistyped-{number}")), "wrong"), 49);
        wait::until_true("a new state file", MAX_WAIT_FOR_STATE_FILE, || saved_at() != before);
    }
}

pub(crate) struct Member {
    pub(crate) proxy: Proxy,
    pub(crate) page: SocketAddr,
    without_audit: Configuration,
    files: Scratch,
}

impl Member {
    const AUDIT_FILE: &str = "audit.json";
    const STATE_FILE: &str = "state";

    fn start(slapd: &Slapd, member: &MemberConfig, cache_fields: &str, has_state_file: bool) -> Self {
        let files = Scratch::new("member");
        let page = ports::free_address();
        let password_file = files.write("directory.password", STAFF_PASSWORD);
        let state_file =
            if has_state_file { format!("stateFile: {:?}, ", files.join(Self::STATE_FILE)) } else { String::new() };
        let without_audit = Configuration::in_front_of(&slapd.endpoint())
            .argument(&format!("--workers={WORKERS}"))
            .member(member, &format!("{state_file}{cache_fields}"))
            .section("directory", &format!("bindDN: '{}', passwordFile: {password_file:?}", Slapd::dn(SERVICE_ACCOUNT)))
            .section("softLockout", "")
            .section("statusPage", &format!("address: '{page}', login: {{viewers: '(uid={HELP_DESK})'}}"));
        let proxy = Self::with_audit(&without_audit, &files, AUDIT_INTERVAL_SECONDS).start();
        Self { proxy, page, without_audit, files }
    }

    fn with_audit(configuration: &Configuration, files: &Scratch, interval_seconds: u64) -> Configuration {
        let file = files.join(Self::AUDIT_FILE);
        let fields = format!("format: ECS, intervalSeconds: {interval_seconds}, output: {{file: {file:?}}}");
        configuration.clone().section("audit", &fields)
    }

    /// Triggers the audit events that would otherwise come up to five minutes later.
    pub(crate) fn end_audit_interval(&self) {
        self.proxy.reconfigure(&Self::with_audit(&self.without_audit, &self.files, 1));
    }

    pub(crate) fn audit_file(&self) -> PathBuf {
        self.files.join(Self::AUDIT_FILE)
    }

    pub(crate) fn state_file(&self) -> PathBuf {
        self.files.join(Self::STATE_FILE)
    }

    fn saved_at(&self) -> Option<SystemTime> {
        self.state_file().metadata().and_then(|file| file.modified()).ok()
    }
}
