//! The answers that Windows gives and Samba does not.

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::reading::ask;
use bindproxy_tests::stale_device::{login, try_login};

use super::site::{RIGHT, Site, json, wait_for_log};

#[test]
fn explain_finds_no_account_for_a_bind_name_that_is_an_incomplete_dn() {
    let site = Site::of_windows();
    let proxy = site.start(site.by_guide(), "");
    assert_eq!(ask(&proxy, "cn=admin").1["finding"], ask(&proxy, "cn=admin,dc=example,dc=test").1["finding"]);
    for name in ["cn=admin", "uid=admin,ou=system", "CN=Administrator,CN=Users"] {
        assert_eq!([(); 3].map(|()| login(&proxy.endpoint(), name, "secret")), [49; 3], "{name}");
        assert_eq!(site.domain.binds(name).iter().sum::<usize>(), 1, "{name}");
        assert_eq!(ask(&proxy, name).1["finding"], "noAccount", "{name}");
    }
}

#[test]
fn no_unknown_password_is_forwarded_if_the_account_read_fails_with_an_unexpected_operations_error() {
    let site = Site::of_windows();
    let dn = site.samba.add_user("broken-entry", RIGHT);
    let configuration = site.reading(site.hosts(&[(0, "")])).section("softLockout", "reserve: 2");
    let proxy = configuration.section("upstreamPolicy", "requestTimeoutSeconds: 5").start();
    site.domain.windows().broken_base = Some(dn.clone());
    assert_eq!(try_login(&proxy.endpoint(), &dn, "guess"), None);
    assert_eq!(site.domain.binds(&dn), [0; 3]);
}

#[test]
fn a_rejection_of_a_restricted_account_causes_no_warning_but_an_unknown_sub_code_does() {
    const WARNING: &str = "a response that matches no rule";
    let site = Site::of_windows();
    let proxy = site.start(site.hosts(&[(0, "")]), "");
    let refuse = |data: &'static str| {
        let dn = site.samba.add_user(&format!("restricted-{data}"), RIGHT);
        site.domain.windows().restricted.insert(dn.clone(), data);
        assert_eq!([RIGHT, "wrong", RIGHT, "wrong"].map(|password| login(&proxy.endpoint(), &dn, password)), [49; 4]);
        assert_eq!(site.domain.binds(&dn), [4, 0, 0], "nothing is remembered");
        dn
    };
    for dn in ["52f", "569"].map(refuse) {
        let explained = ask(&proxy, &dn).1;
        assert!(explained["canLogIn"].is_null() && explained.to_string().contains("Protected Users"), "{explained}");
        site.domain.windows().restricted.remove(&dn);
        assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);
    }
    for data in ["568", "710"] {
        refuse(data);
    }
    assert!(!json(&proxy, "/api/v1/status").to_string().contains(WARNING) && !proxy.log().contains(WARNING));
    refuse("fff");
    assert!(json(&proxy, "/api/v1/status").to_string().contains(WARNING));
    wait_for_log(&proxy, WARNING);
}

#[test]
fn check_says_that_a_controller_that_rejects_start_tls_with_52_needs_a_certificate() {
    let site = Site::of_windows();
    let proxy = site.hosts(&[(0, "")]).start();
    let port = site.links[0].address().port();
    let tls = format!("tls: {{mode: StartTLS, caFile: {}}}", proxy.authority().ca_file.display());
    proxy
        .write(&Configuration::default().written_upstream(&format!("name: dc1, host: 127.0.0.1, port: {port}, {tls}")));
    let (status, told) = site.check(&proxy);
    let line = told.lines().find(|line| line.starts_with("FAIL  dc1")).expect(&told);
    assert!(status == Some(1) && line.contains("StartTLS was refused with result 52"), "{told}");
    assert!(line.contains("give the server a certificate") && !line.contains("LDAPS"), "{told}");
}
