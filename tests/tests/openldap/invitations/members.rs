//! Hosts that were set up by invitations run as one cluster.

use std::process::Command;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::scrape;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use rustix::process::Signal;

use super::{FILE, Host, REVISIONS, assert_in_order};

pub(super) struct Running {
    process: Process,
    _log: Scratch,
}

impl Host {
    /// Joins the inviter's cluster, and then gives this host its own ports for clients and metrics, because all hosts
    /// share one machine.
    fn join_beside(&self, inviter: &Self) -> String {
        let steps = self.joined(&inviter.invite(self));
        let mut text = self.read(FILE);
        for (theirs, ours) in [(inviter.listener, self.listener), (inviter.admin, self.admin)] {
            text = text.replace(&format!("\"{theirs}\""), &format!("\"{ours}\""));
        }
        self.folder.write(FILE, text);
        steps
    }

    fn start(&self) -> Running {
        self.start_with(self.command())
    }

    pub(super) fn start_with(&self, mut command: Command) -> Running {
        let log = Scratch::new("log");
        Running { process: Process::start("bindproxy", command.arg("run"), &log.join("log")), _log: log }
    }

    pub(super) fn wait_for_peers(&self, count: f64) {
        wait::until_true("the other members", 3 * PATIENCE, || {
            scrape::get(self.admin, "/readyz").is_some_and(|(status, _)| status == 200)
                && scrape::metric(self.admin, "bindproxy_cluster_peers", &[("state", "alive")]) == count
        });
    }

    pub(super) fn login(&self, name: &str, password: &str) -> u32 {
        login(&Endpoint::tcp(self.listener), name, password)
    }

    pub(super) fn wait_for_failures(&self, count: f64) {
        wait::until_true("the cached failures", PATIENCE, || {
            scrape::metric(self.admin, "bindproxy_cache_entries", &[]) == count
        });
    }
}

impl Running {
    pub(super) fn crash(mut self) {
        self.process.kill();
    }

    pub(super) fn stop(mut self) {
        self.process.signal(Signal::TERM);
        assert!(self.process.wait(3 * PATIENCE).success());
    }
}

#[test]
fn an_old_password_costs_one_failure_with_two_members_and_with_a_third_that_joins_without_a_restart() {
    let slapd = Slapd::start(&Settings::default());
    let [alice, bob] = ["alice", "bob"].map(|name| slapd.add_user(name, "right"));
    let first = Host::in_front_of(&slapd, "");
    let standalone = first.start();
    first.wait_for_peers(0.0);
    assert_eq!(first.login(&alice, "old"), INVALID_CREDENTIALS);

    let second = Host::empty();
    let steps = second.join_beside(&first);
    assert_in_order(&steps, &["ok    ldap1", "firewall", "bindproxy run", "restart the proxy", "bindproxy status"]);
    let _second = second.start();
    standalone.stop();
    assert!(first.files().contains_key("state"));
    let member = first.start();
    for host in [&first, &second] {
        host.wait_for_peers(1.0);
        host.wait_for_failures(1.0);
        assert_eq!(host.login(&alice, "old"), INVALID_CREDENTIALS);
    }
    assert_eq!(slapd.failures(&alice), 1);

    let third = Host::empty();
    let before = first.read(FILE);
    let steps = third.join_beside(&first);
    assert!(!steps.contains("restart"), "{steps}");
    assert_eq!(first.read(FILE), before);
    assert!(!third.files().contains_key("state"));
    let _third = third.start();
    for host in [&third, &first, &second] {
        host.wait_for_peers(2.0);
    }
    for host in [&third, &first, &second] {
        assert_eq!([&alice, &bob].map(|name| host.login(name, "old")), [INVALID_CREDENTIALS; 2]);
        for other in [&first, &second, &third] {
            other.wait_for_failures(2.0);
        }
    }
    assert_eq!([&alice, &bob].map(|name| slapd.failures(name)), [1, 1]);
    member.stop();
    assert_eq!([&second, &third].map(|host| host.login(&alice, "right")), [SUCCESS; 2]);
}

#[test]
fn a_cluster_created_by_the_example_certificate_script_can_invite_a_member_without_sending_the_ca_key() {
    let first = Host::in_front_of(Slapd::shared(), "");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/examples/cluster/certificates.sh");
    process::run(Command::new(script).arg(first.folder.path()).env("CLUSTER", "corp"));
    let section = format!(
        "cluster: {{name: corp, address: \"{0}\", discovery: {{static: ['{0}']}}, certificateFile: member.crt, \
         keyFile: member.key, caFile: ca.crt}}\n",
        first.cluster
    );
    first.folder.write(FILE, first.read(FILE) + &section);
    let before = first.files();
    let second = Host::empty();
    second.join_beside(&first);
    let mut after = first.files();
    assert!(after.remove(REVISIONS).is_some());
    assert_eq!(after, before);
    assert_eq!(
        Vec::from_iter(second.files().into_keys()),
        [REVISIONS, FILE, "ca.crt", "hash.key", "member.crt", "member.key"]
    );
    let _running = [first.start(), second.start()];
    first.wait_for_peers(1.0);
    second.wait_for_peers(1.0);
}
