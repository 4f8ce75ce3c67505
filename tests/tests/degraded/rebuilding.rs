//! A server that has lost entries gets no clients while the others are out for less than two minutes.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::front::{self, Entry};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request::{self, Change, Scope};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{PEOPLE, SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::context_csn::with_context_csn;
use crate::harmless::{during_checks, two};
use crate::promotion::command;
use crate::server::{RIGHT, slapd};
use crate::site::with_service_account;

const WAIT_BESIDE_REBUILD: Duration = Duration::from_secs(120);

/// Returns how many people a job finds that synchronizes all users, or `None` if it gets an error.
fn listed(proxy: &Proxy) -> Option<usize> {
    let mut job = proxy.endpoint().try_connect().ok()?;
    job.try_bind(&Slapd::dn("service"), RIGHT).filter(|code| *code == 0)?;
    let search = request::search(PEOPLE, Scope::Subtree, &request::present("sn"), &["1.1"], 0);
    Some(job.call(&search).iter().filter_map(Entry::of).count())
}

fn wait_for_service_account(server: &Slapd) {
    during_checks(server, || {});
    assert!(server.binds(&Slapd::dn("reader")) > 0);
}

/// Asserts that `holds` for two minutes, counted from a moment before the fault.
fn assert_for_two_minutes(since: &Stopwatch, holds: impl Fn()) {
    while since.elapsed() < WAIT_BESIDE_REBUILD - Duration::from_secs(5) {
        holds();
        sleep(Duration::from_secs(1));
    }
}

#[test]
fn a_job_gets_no_short_list_from_a_standby_that_is_being_rebuilt_until_the_primary_has_been_gone_for_two_minutes() {
    let (mut primary, mut standby, scratch) = (with_context_csn(), with_context_csn(), Scratch::new("rebuild"));
    let proxy = with_service_account(two(&primary.endpoint(), &standby), &scratch).start();
    wait_for_service_account(&standby);
    let all = listed(&proxy).unwrap();

    // The new copy has both service accounts, and no `contextCSN` yet.
    standby.reconfigure(&Settings::default());
    standby.rebuild();
    front::add(&mut standby.admin(), SUFFIX, &[("objectClass", "domain")]);
    front::add(&mut standby.admin(), PEOPLE, &[("objectClass", "organizationalUnit")]);
    ["reader", "service"].iter().for_each(|uid| _ = standby.add_user(uid, RIGHT));
    wait::until_true("the loss", PATIENCE, || proxy.log().contains("lacks the contextCSN"));
    assert_eq!(listed(&proxy), Some(all));

    let since = Stopwatch::start();
    primary.stop();
    assert_for_two_minutes(&since, || assert_eq!(listed(&proxy), None));
    assert!(!proxy.log().contains("no longer degraded"), "{}", proxy.log());
    wait::until_true("the standby", PATIENCE, || listed(&proxy) == Some(2));
    primary.start_again();
    wait::until_true("the primary", PATIENCE, || {
        try_login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT) == Some(0)
    });
}

#[test]
fn a_standby_that_is_emptied_after_it_has_taken_over_rejects_no_password_while_the_primary_answers_52() {
    let (mut primary, mut standby, scratch) = (with_context_csn(), with_context_csn(), Scratch::new("emptied"));
    let proxy = with_service_account(two(&primary.endpoint(), &standby), &scratch).start();
    let (front, dn) = (proxy.endpoint(), Slapd::dn("person-0"));
    wait_for_service_account(&standby);
    let since = Stopwatch::start();
    primary.lose_link("");
    wait::until_true("the failover", PATIENCE, || try_login(&front, &dn, RIGHT) == Some(0));

    standby.rebuild();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[("upstream", "second"), ("reason", "entries_missing")], 1.0);
    assert_for_two_minutes(&since, || assert_eq!(login(&front, &dn, RIGHT), 52));
    standby.fill();
    wait::until_true("the standby", PATIENCE, || try_login(&front, &dn, RIGHT) == Some(0));
}

#[test]
fn a_forced_reload_brings_a_primary_back_whose_access_rules_were_tightened() {
    let rule = "to filter=(description=closed) by users read by * none\naccess to * by * read";
    let primary = slapd(Settings { access: vec![rule.to_owned()], ..Settings::default() });
    let standby = slapd(Settings::default());
    let (proxy, dn) = (two(&primary.endpoint(), &standby).start(), Slapd::dn("person-0"));
    during_checks(&primary, || {});
    primary.modify(SUFFIX, &[(Change::Add, "description", &[b"closed"])]);
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[("upstream", "first")], 1.0);
    assert_eq!((login(&proxy.endpoint(), &dn, RIGHT), standby.binds(&dn)), (0, 1));
    let (_, status) = command(&proxy, &["status"]);
    assert!(status.contains("--force"), "{status}");

    let (has_succeeded, output) = command(&proxy, &["reload", "--force"]);
    assert!(has_succeeded, "{output}");
    during_checks(&primary, || assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0));
    assert_eq!((standby.binds(&dn), proxy.metric("bindproxy_upstream_sick", &[])), (1, 0.0));
}
