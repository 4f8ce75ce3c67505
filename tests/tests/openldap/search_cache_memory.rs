//! How much the search cache holds, and what it does not hold.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::process::Command;

use bindproxy_tests::crowd::log_in;
use bindproxy_tests::group::{GROUPS, Group};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::wait::PATIENCE;
use bindproxy_tests::{process, wait};

use crate::search_cache::{EVERYTHING, caching};

/// The test ensures that no later traffic could overwrite password hashes in memory, and that all connections stay
/// open.
#[test]
fn no_password_and_no_hash_stays_in_memory() {
    const HASH: &str = "{SSHA}a-hash-that-must-not-stay";
    const PASSWORD: &str = "a-password-that-must-not-stay";
    const NOTE: &str = "a-note-that-stays-in-the-cache";
    let slapd = Slapd::start(&Settings::default());
    let add = |number| slapd.add_user_with(&format!("hashed-{number}"), HASH, &[("description", NOTE)]);
    let users: Vec<String> = (0..20).map(add).collect();
    let person = slapd.add_user("person", PASSWORD);
    for (tls, shares) in [(false, false), (false, true), (true, false), (true, true)] {
        let proxy = Configuration::in_front_of(&if tls { slapd.ldaps() } else { slapd.endpoint() })
            .section("searchCache", EVERYTHING)
            .section("upstreamPolicy", "sharing: {mode: SameCredentials, connections: 1, afterMilliseconds: 0}")
            .argument("--workers=1")
            .start();
        let endpoint = if tls { proxy.ldaps() } else { proxy.endpoint() };
        let mut client = log_in(&endpoint, ADMIN, ADMIN_PASSWORD);
        let _other = shares.then(|| log_in(&endpoint, ADMIN, ADMIN_PASSWORD));
        proxy.wait_for_metric("bindproxy_shared_sessions", &[], if shares { 2.0 } else { 0.0 });
        let _idle = log_in(&endpoint, &person, PASSWORD);
        let before = slapd.logged(" SRCH attr=userPassword");
        for (attribute, value) in [("description", NOTE), ("userPassword", HASH)] {
            for user in users.iter().chain(&users) {
                assert_eq!(client.values(user, attribute), [value.as_bytes()]);
            }
        }
        assert_eq!(slapd.logged(" SRCH attr=userPassword") - before, 2 * users.len());
        let scratch = Scratch::new("core");
        wait::until_true(&format!("wiped buffers; TLS: {tls}, shared: {shares}"), PATIENCE, || {
            let core = scratch.write("core", writable_memory(&proxy));
            let found = |text| process::outcome(Command::new("grep").args(["-aoF", text]).arg(&core)).1.lines().count();
            let [notes, hashes, passwords] = [NOTE, HASH, PASSWORD].map(found);
            println!("{hashes} hashes, {passwords} passwords");
            assert!(notes >= users.len(), "the search finds what is there");
            hashes + passwords == 0
        });
    }
}

/// Returns what a core dump would hold.
fn writable_memory(proxy: &Proxy) -> Vec<u8> {
    let id = proxy.process().id();
    proxy.process().freeze();
    let memory = File::open(format!("/proc/{id}/mem")).unwrap();
    let mut all = Vec::new();
    for line in std::fs::read_to_string(format!("/proc/{id}/maps")).unwrap().lines() {
        let Some((start, end)) = line.split_once(" rw").and_then(|(range, _)| range.split_once('-')) else { continue };
        let [start, end] = [start, end].map(|address| u64::from_str_radix(address, 16).unwrap());
        let mut part = vec![0; usize::try_from(end - start).unwrap()];
        memory.read_exact_at(&mut part, start).unwrap();
        all.append(&mut part);
    }
    proxy.process().thaw();
    all
}

mod slow {
    use super::*;

    /// Set `BINDPROXY_TESTS_FILTERS=1000000` to run this test at full size, with a 64 MB cache.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_flood_of_distinct_searches_neither_exceeds_the_cache_size_nor_evicts_a_result_in_use() {
        const AT_ONCE: u32 = 50;
        let filters = std::env::var("BINDPROXY_TESTS_FILTERS").map_or(30_000, |number| number.parse::<u32>().unwrap());
        let max_bytes = u64::from(filters) * 64;
        let slapd = Slapd::start(&Settings::default());
        let (group, proxy) =
            (Group::add(&slapd, "in-use"), caching(&slapd, &format!("maxBytes: {max_bytes}, {EVERYTHING}")));
        let mut client = group.client(&proxy.endpoint());
        group.until_cached(&mut client, &slapd);
        let mut before = None;
        for _ in 0..filters / AT_ONCE {
            let search = |id: u32| {
                request::message(
                    id,
                    &request::search(GROUPS, Scope::Base, &request::equals("uid", &id.to_string()), &[], 0),
                )
            };
            let searches: Vec<u8> = (0..AT_ONCE).flat_map(|_| search(client.next_id())).collect();
            client.send(&searches);
            assert!((0..AT_ONCE).all(|_| client.frame().code() == 0));
            before.get_or_insert_with(|| heap_bytes(&proxy));
        }
        let grown = heap_bytes(&proxy) - before.unwrap();
        println!("{filters} filters: grown by {grown} bytes, maxBytes is {max_bytes}");
        assert!((max_bytes / 2..max_bytes * 11 / 10).contains(&grown), "{grown} of {max_bytes}");
        assert_eq!((group.members(&mut client), group.lookups(&slapd)), (1, 1));
    }

    /// Returns the resident memory without the pages of the program's file.
    fn heap_bytes(proxy: &Proxy) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", proxy.process().id())).unwrap();
        status.split_once("RssAnon:").unwrap().1.split_whitespace().next().unwrap().parse::<u64>().unwrap() * 1024
    }
}
