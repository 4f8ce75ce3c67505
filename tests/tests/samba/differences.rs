//! What `docs/differences.md` says about the clients of a domain controller is still true.

use std::process::Command;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::samba::{DOMAIN, Samba};

/// Logs in as a domain-joined machine does, by NTLM with sealing (SASL encryption).
fn sealed_login(server: &Endpoint, user: &str, password: &str) -> (bool, String) {
    let mut search = Command::new("ldbsearch");
    search.args(["--configfile=/dev/null", "--use-kerberos=off", "--option=client ldap sasl wrapping=seal"]);
    search.args([
        "-H",
        &server.url(),
        &format!("--user=EXAMPLE\\{user}%{password}"),
        "--scope=base",
        "-b",
        DOMAIN,
        "dn",
    ]);
    let (status, output) = process::outcome(&mut search);
    (status.success(), output)
}

#[test]
fn a_client_with_ntlm_sealing_is_refused_inside_tls_and_the_log_says_why() {
    let samba = Samba::shared();
    samba.add_user("sealing", "right");
    let clear = Configuration::in_front_of(&samba.endpoint()).start();
    let (is_served, output) = sealed_login(&clear.endpoint(), "sealing", "right");
    assert!(is_served, "{output}");
    let secure = Configuration::in_front_of(&samba.ldaps()).start();
    let (is_served, output) = sealed_login(&secure.endpoint(), "sealing", "right");
    assert!(!is_served && output.contains("LDAP error 53"), "{output}");
    assert!(secure.log().contains("connect these clients directly to the domain controllers"), "{}", secure.log());
}

#[test]
fn an_old_password_sent_by_ntlm_counts_as_a_failure_every_time() {
    let samba = Samba::shared();
    let dn = samba.add_user("by-ntlm", "right");
    let proxy = Configuration::in_front_of(&samba.endpoint()).start();
    (0..3).for_each(|_| assert!(!sealed_login(&proxy.endpoint(), "by-ntlm", "stale").0));
    assert!(samba.locked(&dn));
}

#[test]
fn a_login_survives_start_tls_as_it_does_without_the_proxy() {
    let samba = Samba::shared();
    let dn = samba.add_user("late-tls", "right");
    let proxy = Configuration::in_front_of(&samba.endpoint()).start();
    for (clear, secured) in [(samba.endpoint(), samba.start_tls()), (proxy.endpoint(), proxy.start_tls())] {
        let mut client = clear.connect();
        assert_eq!(client.bind(&dn, "right"), 0);
        assert_eq!(client.ask(&request::extended(request::START_TLS, None)).code(), 0);
        let mut client = client.upgrade(&secured).expect("the handshake");
        let search = request::search(DOMAIN, Scope::Base, &request::present("objectClass"), &["cn"], 0);
        assert_eq!(client.call(&search).last().expect("a result").code(), 0);
    }
}
