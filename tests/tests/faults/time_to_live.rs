//! How long an incorrect password stays in the negative cache.

use std::time::Duration;

use bindproxy_tests::process;
use bindproxy_tests::stale_device::{hammer_expecting, login};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::fixture::{ALICE, ALICE_PASSWORD, fixture_with};

/// Asserts that a device that keeps trying is rejected from the cache for each of these periods in turn, given in
/// seconds.
///
/// The proxy starts a period at some time between the request and its answer. Each bound of the check is measured from
/// whichever of the two keeps it valid on a slow machine.
fn assert_remembered_for(cache: &str, periods: [u64; 3]) {
    let (directory, proxy) = fixture_with(|c| c.section("cache", cache));
    let attempt = || {
        let (before, sent) = (directory.binds(ALICE), Stopwatch::start());
        assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
        // Unlock the account, because a locked account is rejected with the same answer as a cached failure, but its
        // user could not log in.
        directory.unlock(ALICE);
        (directory.binds(ALICE) > before).then(|| (sent, Stopwatch::start()))
    };
    let (mut sent, mut answered) = attempt().expect("the first attempt reaches the directory");
    for ttl in periods.map(Duration::from_secs) {
        let next = wait::until("the directory to be asked again", PATIENCE, || {
            let age = answered.elapsed();
            let asked = attempt();
            assert!(asked.is_some() || age < ttl + Duration::from_millis(20), "remembered after {age:?} of {ttl:?}");
            asked
        });
        assert!(sent.has_reached(ttl), "forgotten after {:?} of {ttl:?}", sent.elapsed());
        (sent, answered) = next;
    }
}

/// The TTL doubles each time, so the failures that a retrying device causes in the directory grow only logarithmically.
#[test]
fn the_ttl_grows_while_the_device_keeps_trying() {
    assert_remembered_for("ttlSeconds: 1, firstTTLSeconds: 1, maxTTLSeconds: 60", [1, 2, 4]);
}

/// `maxTTLSeconds` is the ceiling.
#[test]
fn the_ttl_stops_growing_at_its_maximum() {
    assert_remembered_for("ttlSeconds: 1, firstTTLSeconds: 1, maxTTLSeconds: 1", [1, 1, 1]);
}

#[test]
fn a_rejection_from_the_cache_can_be_delayed() {
    let (_directory, proxy) = fixture_with(|c| c.section("cache", "answerDelayMilliseconds: 400"));
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    let watch = Stopwatch::start();
    hammer_expecting(49, &proxy.endpoint(), ALICE, "stale");
    // With twenty attempts over eight connections, some connection makes three in a row, each delayed by 300 to 500 ms.
    assert!(watch.elapsed() >= Duration::from_millis(900), "{:?}", watch.elapsed());
}

#[test]
fn only_rejections_from_the_cache_are_delayed() {
    let (_directory, proxy) = fixture_with(|c| c.section("cache", "answerDelayMilliseconds: 60000"));
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
}

/// Follows the help desk's steps: identify the user, find out why the user is rejected, and flush the failure.
#[test]
fn a_flush_clears_a_cached_failure() {
    let (directory, proxy) = fixture_with(|c| c);
    hammer_expecting(49, &proxy.endpoint(), ALICE, "stale");
    let command = |arguments: &[&str]| {
        let mut command = std::process::Command::new(bindproxy_tests::proxy::binary());
        process::run(command.args(arguments).args(["--admin", &proxy.admin_url()]))
    };
    assert!(command(&["offenders"]).contains("127.0.0.1"), "{}", command(&["offenders"]));
    let explained: serde_json::Value = serde_json::from_str(&command(&["explain", ALICE, "-o", "json"])).expect("JSON");
    assert_eq!(explained["entries"].as_array().map(Vec::len), Some(1), "{explained}");
    assert!(command(&["status"]).contains("directory"), "{}", command(&["status"]));

    let before = directory.binds(ALICE);
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    assert_eq!(directory.binds(ALICE), before);
    command(&["flush", &ALICE.to_uppercase()]);
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    assert_eq!(directory.binds(ALICE), before + 1, "asked again after the flush");
}
