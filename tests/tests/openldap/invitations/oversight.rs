//! Members keep track of each other, compare their settings, and keep their statistics.

use bindproxy::codec::code::INVALID_CREDENTIALS;
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::slapd::{Settings, Slapd};

use super::site::{hosts, start_all};
use super::{FAULT, FILE, Host, assert_in_order};

const PROBLEM: &str = "bindproxy_cluster_member_problem";

#[test]
fn if_one_host_lacks_soft_lockout_that_is_reported_and_no_host_reports_accounts_as_safe_from_lockout() {
    let slapd = Slapd::start(&Settings::default());
    slapd.add_user("alice", "right");
    let [a, b] = hosts(&slapd, "directory: {}\n");
    let _running = start_all([&a, &b]);
    a.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);

    a.edit("directory: {}", "directory: {}\nsoftLockout: {}");
    a.must("reload");
    for (host, other) in [(&a, "b"), (&b, "a")] {
        host.wait_for_gauge("bindproxy_lockout_safe", &[], 0.0);
        host.wait_for_gauge(PROBLEM, &[("member", other), ("problem", "different")], 1.0);
        assert_in_order(&host.must("status"), &["not safe", &format!("the member {other} differs"), "in softLockout;"]);
    }

    assert!(b.update(&a).starts_with("updated  section softLockout\nreloaded"));
    for host in [&a, &b] {
        host.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
        host.wait_for_gauge(PROBLEM, &[], 0.0);
    }
}

#[test]
fn a_host_whose_member_list_has_only_itself_does_not_wait_for_previously_seen_members() {
    let [a, b] = hosts(Slapd::shared(), "");
    for host in [&a, &b] {
        host.edit(&format!(", \"{}\"]", b.cluster), "]");
    }
    let running = start_all([&a, &b]);
    a.must("status");
    running.into_iter().for_each(|member| member.stop());
    let _first = a.start_member();
    a.wait_for_warning("the member b at ");
    a.wait_for_gauge("bindproxy_cluster_joined", &[("complete", "true")], 1.0);
}

#[test]
fn hosts_that_each_generated_a_different_new_hashing_key_are_reported() {
    let [a, b] = hosts(Slapd::shared(), "");
    for host in [&a, &b] {
        host.folder.write("old.key", &host.files()["hash.key"]);
        host.folder.write("hash.key", new_hash_key());
        host.edit("keyFile: hash.key", "keyFile: hash.key, previousKeyFile: old.key");
    }
    let _running = start_all([&a, &b]);
    a.wait_for_warning("the member b differs from a in cache.keyFile");
}

#[test]
fn the_cluster_keeps_working_after_the_hosts_listed_in_its_configuration_are_gone() {
    let [a, b, c, d] = hosts(Slapd::shared(), "");
    let [first, second, third, _fourth] = start_all([&a, &b, &c, &d]);
    assert_eq!((c.warnings(), d.warnings()), (vec![], vec![]));
    assert_in_order(&c.ask("cluster remove a").1, &["is running"]);
    first.stop();
    second.stop();
    third.stop();
    let third = c.start_member();
    c.wait_for_peers(1.0);
    for name in ["a", "b"] {
        c.wait_for_warning(&format!("the member {name} at "));
        c.wait_for_gauge(PROBLEM, &[("member", name), ("problem", "missing")], 1.0);
    }
    let (code, output) = c.ask("flush --all");
    assert!(code == FAULT && output.contains("Not flushed yet: a, b."), "{output}");

    assert_in_order(&d.ask("cluster remove nobody").1, &["no member has this name"]);
    assert_in_order(&d.ask("cluster remove a").1, &["Removed a.", "d, c", "Not reached: b."]);
    d.must(&format!("cluster remove {}", b.cluster));
    third.stop();
    let _third = c.start_member();
    c.wait_for_peers(1.0);
    assert_eq!(c.warnings(), [""; 0]);
    c.must("flush --all");

    let _returned = a.start_member();
    c.wait_for_warning("the member a was removed, but has connected again");
    a.wait_for_peers(2.0);
    c.must("cluster remove --undo a");
    assert_eq!((a.warnings(), d.warnings()), (vec![], vec![]));
}

#[test]
fn a_pod_with_static_discovery_does_not_miss_a_pod_that_is_gone() {
    let [a, b] = hosts(Slapd::shared(), "");
    let [first, second] = [&a, &b].map(Host::start_as_pod);
    a.wait_for_peers(1.0);
    a.must("status");
    first.stop();
    second.stop();
    let _first = a.start_as_pod();
    a.wait_for_gauge("bindproxy_cluster_joined", &[], 1.0);
    a.must("flush --all");
    assert_eq!(a.warnings(), [""; 0]);
    assert_in_order(&a.ask("cluster remove b").1, &["there is nothing to remove"]);
}

#[test]
fn an_invitation_names_the_members_that_the_configuration_does_not_list() {
    let [a, b, c] = hosts(Slapd::shared(), "");
    let [first, second, third] = start_all([&a, &b, &c]);
    c.must("status");
    first.stop();
    second.stop();
    third.stop();
    let d = Host::empty();
    d.joined(&c.invite(&d));
    d.name("d");
    let _fourth = d.start_member();
    d.wait_for_gauge(PROBLEM, &[("member", "c"), ("problem", "missing")], 1.0);
}

#[test]
fn a_host_restored_with_an_old_cluster_certificate_causes_a_warning_on_both_hosts_until_updated() {
    let slapd = Slapd::start(&Settings::default());
    slapd.add_user("alice", "right");
    let [a, b] = hosts(&slapd, "directory: {}\n");
    let backup = b.files();
    // Recreate the cluster from a standalone configuration. This replaces the cluster certificate without a rotation
    // command that the other host could have missed.
    let standalone = a.read(FILE).split("# Written by").next().unwrap().to_owned();
    a.folder.write(FILE, standalone);
    for name in ["cluster-ca.crt", "cluster.crt", "cluster.key"] {
        std::fs::remove_file(a.folder.join(name)).unwrap();
    }
    a.invite(&b);
    b.restore(&backup);

    let _running = [a.start_member(), b.start_member()];
    for host in [&a, &b] {
        host.wait_for_peers(0.0);
        let (code, output) = host.ask("flush --all");
        assert!(code == FAULT && output.contains("Not flushed yet: 127."), "{output}");
        host.wait_for_warning("is missing: it answers, but has another cluster certificate");
        host.wait_for_gauge("bindproxy_lockout_at_risk", &[], 1.0);
    }
    b.update(&a);
    for host in [&a, &b] {
        host.wait_for_peers(1.0);
        host.must("flush --all");
        host.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    }
}

#[test]
fn statistics_survive_adding_a_host_and_stopping_all_hosts_and_are_never_doubled() {
    let slapd = Slapd::start(&Settings::default());
    let alice = slapd.add_user("alice", "right");
    let fail = |host: &Host, times| (0..times).for_each(|_| assert_eq!(host.login(&alice, "old"), INVALID_CREDENTIALS));
    let counted = |host: &Host| {
        let report = host.api("report");
        ["forwarded", "refused"].iter().map(|kind| report["total"][kind].as_u64().unwrap()).sum::<u64>()
    };
    let (a, b) = (Host::in_front_of(&slapd, ""), Host::empty());
    let standalone = a.start_with(a.command());
    a.wait_for_peers(0.0);
    fail(&a, 3);
    let since = a.api("report")["countedSince"].clone();
    b.joined(&a.invite(&b));
    a.name("a");
    b.name("b");
    standalone.stop();

    let [first, second] = start_all([&a, &b]);
    fail(&b, 4);
    assert_eq!([&a, &b].map(counted), [7, 7]);
    second.stop();
    assert_eq!(counted(&a), 7);
    first.stop();
    let backup = a.files();

    let [first, second] = start_all([&a, &b]);
    assert_eq!([&a, &b].map(counted), [7, 7]);
    let seconds = |date: &serde_json::Value| {
        let format = time::format_description::well_known::Rfc3339;
        time::OffsetDateTime::parse(date.as_str().unwrap(), &format).unwrap().unix_timestamp()
    };
    // Members exchange the start time of the statistics as an age, which is rounded to seconds.
    assert!((seconds(&b.api("report")["countedSince"]) - seconds(&since)).abs() <= 1);
    first.stop();
    a.restore(&backup);
    let first = a.start_member();
    a.wait_for_peers(1.0);
    assert_eq!([&a, &b].map(counted), [7, 7]);

    // Both members leave at once, so that neither may find a member to hand its statistics over to.
    fail(&a, 1);
    assert_eq!([&a, &b].map(counted), [8, 8]);
    std::thread::scope(|scope| {
        [first, second].map(|member| scope.spawn(|| member.stop())).map(|it| it.join().unwrap())
    });
    let [first, second] = start_all([&a, &b]);
    assert_eq!([&a, &b].map(counted), [8, 8]);

    // Simulate containers that have no volume, and are replaced one at a time.
    let mut replacements = Vec::new();
    for (host, member) in [(&a, first), (&b, second)] {
        member.stop();
        std::fs::remove_file(host.folder.join("state")).unwrap();
        replacements.push(host.start_member());
        [&a, &b].into_iter().for_each(|host| host.wait_for_peers(1.0));
    }
    assert_eq!([&a, &b].map(counted), [8, 8]);
}

mod slow {
    use bindproxy_tests::releases;

    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_rolling_upgrade_shows_no_warning_and_the_bypass_command_reaches_members_not_yet_upgraded() {
        let [a, b, c] = hosts(Slapd::shared(), "");
        let all = [&a, &b, &c];
        let release = releases::previous().binary();
        let running = all.map(|host| host.start_release(&release));
        all.iter().for_each(|host| host.wait_for_peers(2.0));
        let mut updated = Vec::new();
        for (host, old) in all.into_iter().zip(running) {
            old.stop();
            assert!(all[..updated.len()].iter().all(|other| other.warnings().is_empty()));
            updated.push(host.start_member());
            for other in all {
                other.wait_for_peers(2.0);
                assert_eq!(other.warnings(), [""; 0]);
            }
            if updated.len() == 1 {
                for (from, other) in [(&a, &b), (&b, &a)] {
                    from.must("bypass");
                    assert_ne!(other.warnings(), [""; 0]);
                    from.must("bypass --end");
                }
            }
        }
        a.must("flush --all");
    }
}
