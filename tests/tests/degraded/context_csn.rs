//! A working server lacks the `contextCSN` that another has shown, so it looks like an incomplete replica. Its
//! rejections carry no password policy control. An old password must still add only one failure to that server's count.

use std::sync::OnceLock;

use bindproxy_tests::crowd;
use bindproxy_tests::directory_server_389::DirectoryServer389;
use bindproxy_tests::front;
use bindproxy_tests::lab::names::Names;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::ports;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::try_login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::harmless::during_checks;
use crate::server::{RIGHT, slapd};
use crate::site::BRISK;

const ATTEMPTS: usize = 5;

/// Returns a 389 DS that shows anonymous clients all entries except those whose `cn` ends in `hidden`.
fn server_389() -> &'static DirectoryServer389 {
    const READ: &str = "(targetattr!=\"userPassword\")(targetfilter=\"(!(cn=*hidden))\")\
                        (version 3.0; acl \"read\"; allow (read,search,compare) userdn=\"ldap:///anyone\";)";
    static SERVER: OnceLock<DirectoryServer389> = OnceLock::new();
    SERVER.get_or_init(|| {
        let server = DirectoryServer389::start_without_tls();
        server.modify(SUFFIX, &[(Change::Replace, "aci", &[READ.as_bytes()])]);
        server
    })
}

pub(crate) fn with_context_csn() -> Slapd {
    let server = slapd(Settings { provides_sync: true, ..Settings::default() });
    // The first write gives a provider its contextCSN.
    server.add_user("late", RIGHT);
    server
}

fn old_password(proxy: &Proxy, dn: &str) -> [Option<u32>; ATTEMPTS] {
    [(); ATTEMPTS].map(|()| try_login(&proxy.endpoint(), dn, "old"))
}

#[test]
fn an_old_password_counts_once_after_an_srv_record_has_moved_from_openldap_to_389_ds() {
    const RECORD: &str = "_ldap._tcp.corp.test";
    let (new, old) = (server_389(), with_context_csn());
    let [witness, phones @ ..] = ["moved", "moved-shown", "moved-hidden"].map(|uid| new.add_user(uid, RIGHT));
    let (address, scratch) = (ports::free_loopback(&[53]), Scratch::new("srv"));
    let names = Names::start(address);
    let list = |host: &str, server: Endpoint| {
        names.set_addresses(host, vec![server.socket_address().ip()]);
        names.set_services(RECORD, vec![(server.socket_address().port(), host.to_owned())]);
    };
    list("old.corp.test", old.endpoint());
    let proxy = Configuration::default()
        .resolv_conf(&scratch.write("resolv.conf", format!("nameserver {address}\n")))
        .written_upstream(&format!("name: corp, discover: {{srv: {RECORD}}}, insecureAllowCleartext: true"))
        .section("upstreamPolicy", BRISK)
        .start();
    let mut staying = crowd::log_in(&proxy.endpoint(), &Slapd::dn("service"), RIGHT);
    wait::until_true("a check", PATIENCE, || old.logged("SRCH attr=contextCSN") > 0);
    // An unfinished paged search keeps the client connected to the old server.
    assert!(!crowd::page(&mut staying, SUFFIX, &[]).1.is_empty());

    list("new.corp.test", new.endpoint());
    let clock = slapd(Settings::default());
    let _ticking = Configuration::in_front_of(&clock.endpoint()).section("upstreamPolicy", BRISK).start();
    wait::until_true("the new server", PATIENCE, || proxy.get("/statusz").unwrap().1.contains("new.corp.test"));
    during_checks(&clock, || {});
    assert_eq!(try_login(&proxy.endpoint(), &witness, RIGHT), Some(0));
    for dn in &phones {
        let answers = old_password(&proxy, dn);
        assert_eq!((new.binds(dn), new.failures(dn), answers), (1, 1, [Some(49); ATTEMPTS]), "{dn}");
        assert_eq!(try_login(&proxy.endpoint(), dn, RIGHT), Some(0), "{dn}");
    }
    assert_eq!(proxy.metric("bindproxy_upstream_sick", &[]), 0.0);
}

/// Returns a proxy whose primary has lost its database, once `witness` has logged in at the standby.
fn failed_over_to(standby: &Endpoint, witness: &str) -> (Proxy, Slapd) {
    let mut primary = with_context_csn();
    let both = Configuration::in_front_of(&primary.endpoint()).upstream("standby", standby, "priority: 1");
    let proxy = both.section("upstreamPolicy", BRISK).start();
    wait::until_true("the comparison", PATIENCE, || proxy.log().contains("lacks the contextCSN"));
    primary.lose_link("");
    wait::until_true("the failover", 3 * PATIENCE, || try_login(&proxy.endpoint(), witness, RIGHT) == Some(0));
    (proxy, primary)
}

/// Asserts that an old password adds only one failure at the standby, whether or not that shows the account.
fn assert_counted_once(proxy: &Proxy, [shown, hidden]: &[String; 2], failures: impl Fn(&str) -> usize) {
    let seen = [shown, hidden].map(|dn| (old_password(proxy, dn), failures(dn)));
    assert_eq!(seen, [([Some(49); ATTEMPTS], 1), ([Some(49); ATTEMPTS], 1)]);
    assert_eq!([shown, hidden].map(|dn| try_login(&proxy.endpoint(), dn, RIGHT)), [Some(0); 2]);
}

#[test]
fn an_old_password_counts_once_at_a_389_ds_standby() {
    let standby = server_389();
    let [witness, phones @ ..] = ["standby", "standby-shown", "standby-hidden"].map(|uid| standby.add_user(uid, RIGHT));
    let (proxy, _primary) = failed_over_to(&standby.endpoint(), &witness);
    assert_counted_once(&proxy, &phones, |dn| standby.failures(dn));
}

#[test]
fn an_old_password_counts_once_behind_a_standby_that_uses_the_remoteauth_overlay() {
    let backend = Slapd::start(&Settings::default());
    let standby = Slapd::start(&Settings {
        global: "moduleload remoteauth",
        access: vec!["to filter=(cn=hidden) by users read by anonymous auth".to_owned(), "to * by * read".to_owned()],
        after_database: format!(
            "overlay remoteauth\nremoteauth_dn_attribute seeAlso\nremoteauth_domain_attribute o\n\
             remoteauth_default_domain corp\nremoteauth_mapping corp {}\nremoteauth_tls starttls=no",
            backend.endpoint().url()
        ),
        ..Settings::default()
    });
    let [witness, phones @ ..] = ["witness", "shown", "hidden"].map(|uid| {
        let dn = backend.add_user(uid, RIGHT);
        let entry = [("objectClass", "inetOrgPerson"), ("cn", uid), ("sn", uid), ("seeAlso", &dn), ("o", "corp")];
        front::add(&mut standby.admin(), &dn, &entry);
        dn
    });
    let (proxy, _primary) = failed_over_to(&standby.endpoint(), &witness);
    assert_counted_once(&proxy, &phones, |dn| backend.failures(dn));
}
