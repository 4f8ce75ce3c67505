//! The search cache in a cluster. The `SRCH` lines in slapd's log show which searches were not answered from the cache.

use std::time::Duration;

use bindproxy_tests::group::{Group, rules};
use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::lab::plan::Plan;
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::wait::Stopwatch;
use bindproxy_tests::{request, wait};

use crate::fixture::{HELD, SOON, own_slapd, plan, slapd};

/// A search that has waited this long for an identical one goes to the directory itself.
const LONGEST_WAIT: Duration = Duration::from_secs(1);
const LASTING: &str = "ttlSeconds: 3600";

fn clients(lab: &Lab, group: &Group, count: usize) -> Vec<Connection> {
    lab.running().iter().cycle().take(count).map(|pod| group.client(&pod.endpoint())).collect()
}

fn wait_for_all(lab: &Lab, metric: &str) {
    wait::until_true(metric, SOON, || lab.pods().iter().all(|pod| pod.metric(metric, &[]) >= 1.0));
}

#[test]
fn a_thousand_lookups_cause_one_directory_search_whose_cached_result_outlives_the_pod_that_made_it() {
    for (share, searches) in [(true, 1), (false, 3)] {
        let group = Group::add(slapd(), &format!("thousand-{share}"));
        let mut lab = Lab::start(&plan(3).section("searchCache", &format!("share: {share}, {}", rules(LASTING))));
        let answer = |client: &mut Connection| -> Vec<Vec<u8>> {
            client.call(&group.lookup()).iter().map(|frame| frame.after_message_id().to_vec()).collect()
        };
        let expected = answer(&mut group.client(&slapd().endpoint()));
        let before = group.lookups(slapd());
        let mut twenty = clients(&lab, &group, 20);
        for number in 0..1_000 {
            assert_eq!(answer(&mut twenty[number % 20]), expected);
            if share && number == 0 {
                wait_for_all(&lab, "bindproxy_search_cache_insertions_total");
            }
        }
        assert_eq!(group.lookups(slapd()) - before, searches);

        lab.pod_mut(0).kill();
        wait::until_true("the loss to be noticed", SOON, || lab.running().iter().all(|pod| pod.peers("alive") == 1.0));
        assert_eq!([answer(&mut twenty[1]), answer(&mut twenty[2])], [expected.clone(), expected]);
        assert_eq!(group.lookups(slapd()) - before, searches);
        assert_eq!(twenty[1].ask(&group.joining("second")).code(), 0);
        wait::until_true("the new member", SOON, || group.members(&mut twenty[2]) == 2);
    }
}

#[test]
fn concurrent_identical_lookups_cost_one_search_for_each_pod() {
    let slapd = own_slapd();
    let group = Group::add(&slapd, "at-once");
    let lab = Lab::start(&Plan::new(3, slapd.endpoint().socket_address()).section("searchCache", &rules(LASTING)));
    let mut twenty = clients(&lab, &group, 20);
    let fifty: Vec<u8> = (10..60).flat_map(|id| request::message(id, &group.lookup())).collect();
    slapd.process().freeze();
    let watch = Stopwatch::start();
    twenty.iter_mut().for_each(|client| client.send(&fifty));
    wait_for_all(&lab, "bindproxy_search_cache_lookups_total");
    slapd.process().thaw();
    let answered = |client: &mut Connection| {
        assert_eq!((client.frame().values("memberUid").len(), client.frame().code()), (1, 0));
    };
    twenty.iter_mut().for_each(answered);
    let waited = watch.elapsed();
    for _ in 1..50 {
        twenty.iter_mut().for_each(answered);
    }
    let most = if waited < LONGEST_WAIT { 3 } else { 1_000 };
    let searches = group.lookups(&slapd);
    assert!((3..=most).contains(&searches), "{searches} searches, answered after {waited:?}");
}

#[test]
fn a_write_or_a_flush_through_one_pod_is_seen_at_the_others() {
    let group = Group::add(slapd(), "written");
    let mut lab = Lab::start(&plan(3).section("searchCache", &rules(LASTING)));
    let [mut writer, mut reader] = [0, 2].map(|pod| group.client(&lab.pod(pod).endpoint()));
    for members in 2..=10 {
        if members == 7 {
            lab.pod_mut(0).rotate_hash_key(&new_hash_key());
            lab.pod(0).reload();
        }
        group.until_cached(&mut writer, slapd());
        group.until_cached(&mut reader, slapd());
        let joining = group.joining(&format!("member-{members}"));
        if members % 2 == 0 {
            let watch = Stopwatch::start();
            assert_eq!(writer.ask(&joining).code(), 0);
            // Only a write that took at least `HELD` may have been confirmed without every member's acknowledgement.
            if watch.elapsed() >= HELD {
                lab.pod(0).wait_until_heard();
            }
        } else {
            assert_eq!(slapd().admin().ask(&joining).code(), 0);
            assert_eq!(group.members(&mut reader), members - 1);
            let flushed = if members % 4 == 1 { lab.pod(0).flush_all() } else { lab.pod(0).flush(&group.reader) };
            assert_eq!(flushed.acknowledged.len(), 3);
        }
        assert_eq!([group.members(&mut reader), group.members(&mut writer)], [members; 2]);
    }
}
