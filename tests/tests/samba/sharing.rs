//! Active Directory determines the rights of a connection once, at its bind.

use std::time::Duration;

use bindproxy_tests::crowd::{self, eager_proxy};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::samba::Samba;
use bindproxy_tests::wait::Stopwatch;

#[test]
fn a_new_login_never_has_the_rights_of_an_earlier_one() {
    let samba = Samba::shared();
    let [dn, other] = ["promoted", "described"].map(|user| samba.add_user(user, "right"));
    let proxy = eager_proxy(&samba.endpoint(), 3);
    let mut clients = crowd::sharing(&proxy, &dn, "right", 4);
    let write = request::modify(&other, &[(Change::Replace, "description", &[b"changed"])]);
    for (change, code) in [(Change::Add, 0), (Change::Delete, 50)] {
        samba.modify(&Samba::dn("Domain Admins"), &[(change, "member", &[dn.as_bytes()])]);
        let mut newest = crowd::sharing(&proxy, &dn, "right", 1).remove(0);
        // While the newest connection is busy, load balancing alone would prefer an older one.
        clients[0].send(&request::message(9, &crowd::read(&dn, "cn")).repeat(60));
        clients[0].frame();
        assert_eq!(newest.ask(&write).code(), code);
        (1..120).for_each(|_| drop(clients[0].frame()));
        clients.push(newest);
    }
}

#[test]
fn cached_search_answers_of_an_earlier_login_do_not_reach_a_new_login() {
    let samba = Samba::shared();
    let dn = samba.add_user("long-lived", "right");
    let rules = format!("rules: [{{name: all, base: '{dn}', ttlSeconds: 2}}]");
    let proxy = Configuration::in_front_of(&samba.endpoint()).section("searchCache", &rules).start();
    let mut old = crowd::log_in(&proxy.endpoint(), &dn, "right");
    std::thread::sleep(Duration::from_millis(2_010));
    let mut new = crowd::log_in(&proxy.endpoint(), &dn, "right");
    let watch = Stopwatch::start();
    assert!(old.values(&dn, "title").is_empty());
    samba.modify(&dn, &[(Change::Replace, "title", &[b"changed"])]);
    assert!(old.values(&dn, "title").is_empty() || watch.has_reached(Duration::from_secs(2)), "from the cache");
    assert_eq!(new.values(&dn, "title"), [b"changed"]);
}
