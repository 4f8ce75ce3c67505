//! Members with state files: a single proxy gets a second member, both restart together, and one misses a flush.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use bindproxy::server::state_file::format;
use bindproxy_core::store::Fact;
use bindproxy_core::time::Tick;
use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::guessing::{ATTACKER, GUESSES, RIGHT, Site, USER, assert_blocked, guess, login_from, start};
use bindproxy_tests::process::Process;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::scratch::{Scratch, memory_copies};
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::{releases, scrape, wait};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::fixture::SOON;

/// How many seconds an incorrect clock runs ahead. This is longer than a TTL, and as long as a lockout.
const WRONG: i32 = 1_800;

/// Two hosts in front of a slapd that locks accounts.
struct Hosts<'a> {
    site: &'a Site,
    files: Scratch,
    memory: [tempfile::TempDir; 2],
    cluster: Cluster,
    /// How far the second host's clock runs ahead.
    lead: i32,
}

/// Accounts about which a proxy has cached something that its state file must preserve.
struct Learned {
    /// An account for which a phone sends an old password.
    polled: String,
    /// An account whose attacker is blocked, and whose failure count is one below the lockout threshold.
    attacked: String,
}

impl<'a> Hosts<'a> {
    fn new(site: &'a Site, lead: i32) -> Self {
        let files = Scratch::new("hosts");
        let memory = [(); 2].map(|()| tempfile::tempdir_in("/dev/shm").unwrap());
        Self { site, cluster: Cluster::new(files.path(), "corp", 2), files, memory, lead }
    }

    fn state_file(&self, host: usize) -> PathBuf {
        self.files.join(&format!("failures-{host}"))
    }

    /// The configuration of the first host's proxy, before it has a cluster.
    fn single(&self) -> Configuration {
        let key = self.cluster.member(0).hash_key_file;
        self.on_host(0).section("cache", &format!("keyFile: {key:?}, stateFile: {:?}", self.state_file(0)))
    }

    fn on_host(&self, host: usize) -> Configuration {
        self.site.soft_lockout("").variable("RUNTIME_DIRECTORY", self.memory[host].path())
    }

    /// The configuration of a member that waits at startup for the members on the hosts `seeds`.
    fn member(&self, host: usize, seeds: &[usize]) -> Configuration {
        let seeds: Vec<SocketAddr> = seeds.iter().map(|&seed| self.cluster.address(seed)).collect();
        let member = self.cluster.member(host).with_seeds(&seeds).with_coordination("Strict");
        let configuration = self.on_host(host).member(&member, &format!("stateFile: {:?}", self.state_file(host)));
        configuration.clock_lead(if host == 1 { self.lead } else { 0 })
    }

    /// Starts the member on host `first`, and then the other. Returns them in the order of their hosts.
    fn start_in_turn(&self, first: usize) -> [Proxy; 2] {
        let mut members = [first, 1 - first].map(|host| start(&self.member(host, &[first])));
        members.rotate_left(first);
        wait_until_shared(&members);
        members
    }

    fn start_together(&self) -> [Proxy; 2] {
        let members = std::thread::scope(|scope| {
            let configurations = [0, 1].map(|host| self.member(host, &[0, 1]));
            configurations.map(|it| scope.spawn(move || start(&it))).map(|thread| thread.join().unwrap())
        });
        wait_until_shared(&members);
        members
    }

    /// Returns the cache records in a host's state file, and in the file's copy in the runtime folder (which is in
    /// memory).
    fn saved(&self, host: usize) -> Vec<Fact> {
        let key = std::fs::read(self.cluster.member(0).hash_key_file).unwrap().try_into().unwrap();
        // While the state is being written, the new copy in memory has no matching state file yet. During the first
        // write, that copy is the only one.
        let copies = self.state_file(host).exists().then(|| memory_copies(self.memory[host].path()));
        let copies = copies.filter(|copies| copies.len() == 1);
        let files = copies.into_iter().flatten().chain([self.state_file(host)]);
        let open = |contents: Vec<u8>| format::open(&contents, &[&key], Tick(0).after(Duration::from_secs(1 << 33)));
        files.filter_map(|file| std::fs::read(file).ok()).flat_map(|contents| open(contents).unwrap().facts).collect()
    }
}

impl Learned {
    fn at(proxy: &Proxy, site: &Site, prefix: &str) -> Self {
        let front = proxy.endpoint();
        let [polled, attacked] =
            ["polled", "attacked"].map(|it| site.add_known_account(&format!("{prefix}-{it}"), &front));
        assert_eq!(login_from(USER, &front, &polled, "stale"), 49);
        guess(&front, &attacked, 0..GUESSES);
        guess(&site.slapd.endpoint(), &attacked, 0..2);
        assert_eq!([&polled, &attacked].map(|dn| site.slapd.failures(dn)), [1, 4]);
        Self { polled, attacked }
    }

    #[track_caller]
    fn assert_is_known_at(&self, proxy: &Proxy, site: &Site) {
        let front = proxy.endpoint();
        assert_eq!(login_from(USER, &front, &self.polled, "stale"), 49);
        assert_eq!(site.slapd.failures(&self.polled), 1, "the old password was sent again");
        assert_blocked(&site.slapd, ATTACKER, &front, &self.attacked);
        // At four of the five failures that lock the account, only a password that has logged in before is forwarded.
        assert_eq!(login_from(USER, &front, &self.attacked, RIGHT), 0);
    }
}

fn flush(member: &Proxy, name: &str) {
    let (status, body) =
        scrape::ask(member.admin_address(), "POST", "/api/v1/flush", &json!({ "name": name })).unwrap();
    assert_eq!(status, 200, "{body}");
}

/// Waits until both members have processed each other's gossip. It uses a flush, which members acknowledge only after
/// all earlier gossip.
fn wait_until_shared(members: &[Proxy; 2]) {
    members.iter().for_each(|member| member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], 1.0));
    members.iter().for_each(|member| flush(member, "cn=no such name"));
}

fn stop(mut proxy: Proxy) {
    proxy.terminate();
    assert_eq!(proxy.wait(SOON).code(), Some(0));
}

fn unread(proxy: &Proxy) -> Vec<Value> {
    let status: Value = serde_json::from_str(&proxy.get("/statusz").unwrap().1).unwrap();
    status["stateFile"]["unread"].as_array().unwrap().clone()
}

#[test]
fn a_standalone_proxy_that_becomes_a_member_shares_its_whole_cache_whichever_member_starts_first() {
    let site = Site::start(&Settings::default());
    for (number, (first, lead)) in
        [(Some(0), WRONG), (Some(1), WRONG), (Some(1), -WRONG), (None, WRONG)].into_iter().enumerate()
    {
        let hosts = Hosts::new(&site, lead);
        let single = start(&hosts.single());
        let learned = Learned::at(&single, &site, &format!("order-{number}"));
        stop(single);

        let [former_single, second] = first.map_or_else(|| hosts.start_together(), |first| hosts.start_in_turn(first));
        stop(former_single);
        learned.assert_is_known_at(&second, &site);
    }
}

#[test]
fn members_that_restart_together_lose_nothing_although_their_clocks_differ() {
    let site = Site::start(&Settings::default());
    let hosts = Hosts::new(&site, WRONG);
    // The cluster adopts the second host's clock, so the first host's state file seems to be from the future.
    let members = hosts.start_in_turn(1);
    let learned = [0, 1].map(|host| Learned::at(&members[host], &site, &format!("host-{host}")));
    wait_until_shared(&members);
    members.into_iter().for_each(stop);

    let members = hosts.start_together();
    for (member, learned) in members.iter().rev().zip(&learned) {
        assert!(unread(member).is_empty());
        assert_eq!(member.metric("bindproxy_cluster_clock_jumps_total", &[]), 0.0);
        learned.assert_is_known_at(member, &site);
    }
}

#[test]
fn a_member_saves_failures_that_it_learned_only_by_gossip_in_its_state_file() {
    let site = Site::start(&Settings::default());
    let hosts = Hosts::new(&site, 0);
    let [first, mut second] = hosts.start_in_turn(0);
    let dn = site.add_known_account("heard-of", &first.endpoint());
    assert_eq!(login_from(USER, &first.endpoint(), &dn, "stale"), 49);
    wait::until_true("the failure to be saved", 8 * wait::PATIENCE, || {
        hosts.saved(1).iter().any(|it| matches!(it, Fact::Failure(_)))
    });
    second.process().signal(Signal::KILL);
    second.wait(SOON);
    stop(first);

    let second = start(&hosts.member(1, &[1]));
    assert_eq!(login_from(USER, &second.endpoint(), &dn, "stale"), 49);
    assert_eq!(site.slapd.failures(&dn), 1);
}

#[test]
fn a_state_file_does_not_bring_back_a_failure_that_was_flushed_while_its_proxy_was_down() {
    let site = Site::start(&Settings::default());
    for (was_member, lead) in [(true, WRONG), (false, -WRONG)] {
        let hosts = Hosts::new(&site, lead);
        let first = start(&if was_member { hosts.member(0, &[0]) } else { hosts.single() });
        let second = was_member.then(|| start(&hosts.member(1, &[0])));
        let [flushed, other] = ["flushed", "other"].map(|user| site.add_account(&format!("{user}-{was_member}")));
        for dn in [&flushed, &other] {
            assert_eq!(login_from(USER, &first.endpoint(), dn, "stale"), 49);
        }
        stop(first);
        // If the first host ran a single proxy, the second member is new and knows nothing about the account.
        let second = second.unwrap_or_else(|| start(&hosts.member(1, &[1])));
        let flush_of_name = json!({ "name": flushed });
        // The answer to the flush may report the first member as missing.
        scrape::ask(second.admin_address(), "POST", "/api/v1/flush", &flush_of_name).unwrap();

        let first = start(&hosts.member(0, &[1]));
        for dn in [&flushed, &other] {
            assert_eq!(login_from(USER, &first.endpoint(), dn, "stale"), 49);
        }
        assert_eq!([&flushed, &other].map(|dn| site.slapd.failures(dn)), [2, 1], "was a member: {was_member}");
    }
}

#[test]
fn a_member_keeps_a_state_file_that_it_cannot_read_or_has_not_restored_yet() {
    let site = Site::start(&Settings::default());
    let hosts = Hosts::new(&site, 0);
    std::fs::write(hosts.state_file(0), "notes").unwrap();
    let mut member = start(&hosts.member(0, &[0]));
    let [file] = &unread(&member)[..] else { panic!("{:?}", unread(&member)) };
    assert_eq!(file["reason"], "NotAStateFile");
    assert_eq!(std::fs::read(file["keptAs"].as_str().unwrap()).unwrap(), b"notes");
    let dn = site.add_account("kept");
    assert_eq!(login_from(USER, &member.endpoint(), &dn, "stale"), 49);
    member.terminate();
    assert_eq!(member.wait(SOON).code(), Some(0));

    // The member is stopped while it waits for the second member.
    member.write(&hosts.member(0, &[0, 1]));
    let mut command = Command::new(binary());
    let mut joining =
        Process::start("bindproxy", command.args(["run", "--config"]).arg(member.file()), &hosts.files.join("log"));
    joining.wait_until("its admin port", SOON, || member.get("/statusz").is_some());
    joining.signal(Signal::TERM);
    assert_eq!(joining.wait(SOON).code(), Some(0), "{}", joining.log());

    let member = start(&hosts.member(0, &[0]));
    assert_eq!(login_from(USER, &member.endpoint(), &dn, "stale"), 49);
    assert_eq!(site.slapd.failures(&dn), 1);
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn state_files_are_compatible_in_both_directions_between_a_member_and_the_previous_release() {
    let site = Site::start(&Settings::default());
    let release = releases::previous();
    let hosts = Hosts::new(&site, 0);
    let earlier = hosts.single().program(&release.binary());
    let single = earlier.start();
    let dn = site.add_known_account(release.commit(), &single.endpoint());
    assert_eq!(login_from(USER, &single.endpoint(), &dn, "stale"), 49);
    stop(single);
    let written = hosts.saved(0);
    assert!(written.len() >= 2, "{written:?}");

    let [first, second] = hosts.start_in_turn(0);
    assert!(unread(&first).is_empty());
    assert_eq!([&second, &first].map(|it| login_from(USER, &it.endpoint(), &dn, "stale")), [49; 2]);
    assert_eq!(site.slapd.failures(&dn), 1, "{}", release.commit());
    [first, second].into_iter().for_each(stop);
    let kept = hosts.saved(1);
    let lost: Vec<_> = written.iter().filter(|fact| !kept.iter().any(|it| has_subject_of(it, fact))).collect();
    assert!(lost.is_empty(), "{}: {lost:#?}", release.commit());

    let single = earlier.start();
    assert_eq!(login_from(USER, &single.endpoint(), &dn, "stale"), 49);
    assert_eq!(site.slapd.failures(&dn), 1, "back at {}", release.commit());
}

/// Compares two cache records without their timestamps, which a restore adjusts to the member's clock.
fn has_subject_of(one: &Fact, other: &Fact) -> bool {
    match (one, other) {
        (Fact::Failure(one), Fact::Failure(other)) => (one.digest, one.level) == (other.digest, other.level),
        (Fact::Name(one), Fact::Name(other)) => {
            one.successes.map(|it| it.digest) == other.successes.map(|it| it.digest)
        }
        (Fact::Account(one), Fact::Account(other)) => {
            let kinds = [one, other].map(|fact| std::mem::discriminant(&fact.event.kind));
            one.record_key == other.record_key && kinds[0] == kinds[1]
        }
        (Fact::FlushedAll(_), Fact::FlushedAll(_)) => true,
        _ => false,
    }
}
