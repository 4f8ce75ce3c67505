//! Binds with invented names fill every in-memory table of one member.

use std::ops::Range;

use bindproxy_core::stats::offenders::MAX_NAME;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::slapd::PEOPLE;

use crate::directory::{self, THRESHOLD};
use crate::site::{Site, WORKERS};
use crate::{clients, costs, options};

/// The limit on peak memory that `docs/bench.md` states.
const MAX_PEAK_MB: f64 = 200.0;
/// The cache size of a BindProxy.
const MAX_ENTRIES: usize = 100_000;

#[test]
#[ignore = "takes a minute: make large-site"]
fn binds_with_invented_user_names_take_bounded_memory() {
    let repeated = options::accounts() / 2;
    let single = 3 * repeated;
    let tries = THRESHOLD.next_multiple_of(WORKERS);
    println!("\nnames of {} bytes, at one member with maxEntries: {MAX_ENTRIES}", name(0).len());
    let slapd = directory::start(0);
    let site = Site::start(&slapd, 1, &format!("maxEntries: {MAX_ENTRIES}"));
    let member = site.members[0].proxy.endpoint();

    let mut refused = flood(&member, 0..single, 1);
    costs::memory(&format!("after {single} invented names"), &site);
    refused += flood(&member, single..single + repeated, tries);
    let peak = costs::memory(&format!("after {repeated} more, {tries} times each"), &site);

    assert_eq!(refused, single + repeated);
    assert!(peak <= MAX_PEAK_MB, "the peak of {peak:.0} MB is above {MAX_PEAK_MB} MB");
}

#[test]
#[ignore = "a measurement: make large-site"]
fn measure_the_cluster_traffic_caused_by_invented_names() {
    let names = options::accounts() / 10;
    let slapd = directory::start(0);
    let site = Site::start(&slapd, 3, "");
    let member = &site.members[0].proxy;
    println!();
    for what in ["an invented name", "an invented name again"] {
        assert_eq!(costs::per_bind(what, &site, &slapd, names, || flood(&member.endpoint(), 0..names, 1)), names);
    }
}

/// Returns how many names got "wrong password" each time.
///
/// Connections that are opened one after the other go to different worker threads, so a repeated name ends up in the
/// tables of every worker.
pub(crate) fn flood(member: &Endpoint, numbers: Range<usize>, tries: usize) -> usize {
    clients::in_parallel(
        clients::PARALLEL_CLIENTS,
        numbers,
        || ([(); WORKERS].map(|()| member.connect()), 0),
        |(connections, sent), number| {
            let name = name(number);
            (0..tries).all(|_| {
                *sent += 1;
                connections[*sent % WORKERS].bind(&name, "wrong") == 49
            })
        },
    )
}

/// Returns a DN of the greatest length that the proxy keeps whole.
fn name(number: usize) -> String {
    let parent = format!("ou={},{PEOPLE}", "x".repeat(MAX_NAME / 2));
    format!("uid={number:x<width$},{parent}", width = MAX_NAME - parent.len() - "uid=,".len())
}
