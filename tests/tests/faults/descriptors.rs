//! There are more clients than the open file limit allows. Some are turned away, and the others are unaffected.

use std::time::Duration;

use bindproxy_tests::ldap::Connection;
use bindproxy_tests::request;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{ALICE, ALICE_PASSWORD, fixture_with};

const OPEN_FILES: u32 = 256;

#[test]
fn at_the_limit_of_open_files_only_new_clients_are_refused() {
    let (_directory, proxy) = fixture_with(|c| {
        c.section("upstreamPolicy", "connectTimeoutSeconds: 60, healthCheck: {intervalSeconds: 1, failureThreshold: 1}")
            .open_files(OPEN_FILES)
    });
    let mut early = proxy.endpoint().connect();
    assert_eq!(early.bind("", ""), 0);
    let mut crowd: Vec<Connection> = (0..2 * OPEN_FILES).filter_map(|_| proxy.endpoint().try_connect().ok()).collect();

    // Each admitted client gets a connection to the directory, and keeps it.
    let bind = request::message(1, &request::bind(ALICE, ALICE_PASSWORD));
    let (mut served, mut turned_away) = (0, 0);
    for client in &mut crowd {
        let _closed_already = client.try_send(&bind);
        match client.try_frame() {
            Ok(Some(frame)) => {
                assert_eq!((frame.message_id(), frame.code()), (1, 0), "{frame:?}");
                served += 1;
            }
            Ok(None) | Err(_) => turned_away += 1,
        }
    }
    println!("{served} served, {turned_away} turned away");
    assert!(served >= 32, "{served} clients are served with {OPEN_FILES} descriptors");
    assert_eq!(early.bind(ALICE, ALICE_PASSWORD), 0, "whoever was there before needs a connection only now");

    for _ in 0..20 {
        assert_eq!(proxy.get("/livez").map(|(status, _)| status), Some(200));
        assert_eq!(proxy.metric("bindproxy_upstream_up", &[]), 1.0);
        std::thread::sleep(Duration::from_millis(100));
    }
    let log = proxy.log();
    assert!(log.contains("raise the limit of open files"), "{log}");
    drop(crowd);
    wait::until_true("places to come free", PATIENCE, || {
        proxy.endpoint().try_connect().is_ok_and(|mut client| {
            client.try_send(&bind).is_ok() && matches!(client.try_frame(), Ok(Some(frame)) if frame.message_id() == 1)
        })
    });
}
