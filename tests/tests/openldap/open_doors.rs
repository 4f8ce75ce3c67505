//! What the proxy must not allow unless the administrator has asked for it.

use std::process::Command;

use bindproxy::codec::code::{INSUFFICIENT_ACCESS_RIGHTS, INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::guessing::{self, RIGHT, Site};
use bindproxy_tests::proxy::{Configuration, PATIENT, binary};
use bindproxy_tests::remote::OtherHost;
use bindproxy_tests::request::{self, Change, Scope};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{PEOPLE, SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::{crowd, ports, process};
use serde_json::Value;

#[test]
fn a_remote_anonymous_client_does_not_get_the_access_of_the_proxys_host() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("read-by-address", RIGHT);
    let search = |base: &str| request::search(base, Scope::Base, &request::present("objectClass"), &["cn"], 0);
    for (upstream, more, expected) in [
        (slapd.endpoint(), "", INSUFFICIENT_ACCESS_RIGHTS),
        (slapd.unix(), "insecureAllowAnonymous: true", SUCCESS),
        (slapd.endpoint(), "insecureAllowAnonymous: true", SUCCESS),
    ] {
        let other_host = OtherHost::default();
        let proxy = Configuration::default()
            .upstream("directory", &upstream, more)
            .listener(&other_host.listener())
            .section("searchCache", &format!("rules: [{{name: all, base: '{SUFFIX}', ttlSeconds: 600}}]"))
            .start();
        // A local client fills the search cache.
        assert_eq!(proxy.endpoint().connect().try_code(&search(&dn)), Some(SUCCESS));
        let mut remote = other_host.connect();
        assert_eq!([remote.try_code(&search("")), remote.try_code(&search(&dn))], [Some(SUCCESS), Some(expected)]);
        assert_eq!((remote.bind(&dn, RIGHT), remote.try_code(&search(&dn))), (SUCCESS, Some(SUCCESS)));
    }
}

#[test]
fn a_client_that_loses_its_access_between_two_pages_is_disconnected() {
    let (slapd, other_host) = (Slapd::shared(), OtherHost::default());
    let dn = slapd.add_user("pages-remotely", RIGHT);
    slapd.add_user("second-page", RIGHT);
    let _proxy = Configuration::in_front_of(&slapd.endpoint()).listener(&other_host.listener()).start();
    let mut remote = other_host.connect();
    assert_eq!(crowd::page(&mut remote, PEOPLE, b"").0.code(), INSUFFICIENT_ACCESS_RIGHTS);
    assert_eq!(remote.bind(&dn, RIGHT), SUCCESS);
    let (_, cookie) = crowd::page(&mut remote, PEOPLE, b"");
    assert_eq!(remote.bind("", ""), SUCCESS);
    crowd::assert_page_is_cut_off(&mut remote, PEOPLE, &cookie);
}

#[test]
fn a_remote_client_with_an_expired_password_does_not_get_the_access_of_the_proxys_host() {
    let (slapd, other_host) = (Slapd::shared(), OtherHost::default());
    let dn = slapd.add_user("expired-remotely", RIGHT);
    slapd.modify(&dn, &[(Change::Replace, "pwdChangedTime", &[b"20200101000000Z"])]);
    let _proxy = Configuration::in_front_of(&slapd.endpoint()).listener(&other_host.listener()).start();
    let mut remote = other_host.connect();
    assert_eq!(remote.bind(&dn, RIGHT), INVALID_CREDENTIALS);
    assert_eq!(crowd::search(&mut remote, &dn), INSUFFICIENT_ACCESS_RIGHTS);
}

#[test]
fn a_password_that_was_typed_as_a_bind_name_is_not_shown() {
    let site = Site::start(&Settings::default());
    let configuration = Configuration::in_front_of(&site.slapd.endpoint()).section("upstreamPolicy", PATIENT);
    let proxy = guessing::start(&configuration.section("directory", ""));
    for dn in [Slapd::dn("Tr0ub4dor"), site.add_account("alice")] {
        assert_eq!([(); 4].map(|()| login(&proxy.endpoint(), &dn, "alice")), [INVALID_CREDENTIALS; 4]);
    }
    for command in [&["offenders"][..], &["offenders", "--output=json"], &["report"], &["explain", "Tr0u"]] {
        let (_, shown) = process::outcome(Command::new(binary()).args(command).args(["--admin", &proxy.admin_url()]));
        assert!(!shown.to_lowercase().contains("tr0ub4dor"), "{shown}");
        assert!(command[0] != "offenders" || (shown.contains("alice") && shown.contains('~')), "{shown}");
    }
}

#[test]
fn without_an_account_read_a_name_is_shown_only_after_a_login_or_to_a_user_who_types_it() {
    let site = Site::start(&Settings::default());
    let cache_alone = Configuration::in_front_of(&site.slapd.endpoint());
    let files = Scratch::new("reader");
    let reader =
        format!("bindDN: '{}', passwordFile: {:?}", site.add_account("reader"), files.write("password", "wrong"));
    for (user, configuration) in [("alone", cache_alone.clone()), ("unread", cache_alone.section("directory", &reader))]
    {
        let (proxy, dn) = (configuration.start(), site.add_account(user));
        let run = |command: &[&str]| {
            process::outcome(Command::new(binary()).args(command).args(["--admin", &proxy.admin_url()])).1
        };
        for dn in [&Slapd::dn("Tr0ub4dor"), &dn] {
            assert_eq!([(); 4].map(|()| login(&proxy.endpoint(), dn, "old")), [INVALID_CREDENTIALS; 4]);
        }
        assert!(!run(&["offenders"]).contains(&dn));
        for typed in [user, &dn] {
            let explained: Value = serde_json::from_str(&run(&["explain", typed, "--output=json"])).unwrap();
            assert_eq!(explained["devices"][0]["name"], dn, "{explained}");
        }
        assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), SUCCESS);
        assert!(run(&["offenders", "--output=json"]).contains(&dn));
        let lists = [&["offenders"][..], &["offenders", "--output=json"], &["report", "--output=csv"], &["report"]];
        for command in lists.into_iter().chain([&["explain", "Tr0u"][..]]) {
            let shown = run(command);
            assert!(!shown.to_lowercase().contains("tr0ub4dor"), "{shown}");
        }
    }
}

#[test]
fn the_process_writes_no_core_dump() {
    let proxy = Configuration::in_front_of(&Slapd::shared().endpoint()).start();
    let read = |file: &str| std::fs::read_to_string(format!("/proc/{}/{file}", proxy.process().id())).unwrap();
    let limits = read("limits");
    let core = limits.lines().find_map(|line| line.strip_prefix("Max core file size")).unwrap();
    assert_eq!(core.split_whitespace().collect::<Vec<_>>(), ["0", "0", "bytes"]);
    assert_eq!(read("coredump_filter").trim(), "00000000");
}

mod slow {
    use super::*;

    /// Needs root, to become another user.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn without_a_token_or_sign_in_only_root_and_the_proxys_unix_user_may_use_the_admin_api_and_status_page() {
        let page = ports::free_address();
        let proxy = Configuration::in_front_of(&Slapd::shared().endpoint())
            .section("statusPage", &format!("address: '{page}'"))
            .start();
        let status = |user: &str, url: &str| {
            let mut command = Command::new("setpriv");
            command
                .args([&format!("--reuid={user}"), "curl", "-q", "--silent", "--insecure", "--noproxy", "*"])
                .current_dir("/");
            command.args(["--output", "/dev/null", "--write-out", "%{http_code}", url]);
            process::run(&mut command)
        };
        let admin = proxy.admin_address();
        for (url, for_others) in [
            (format!("http://{admin}/api/v1/offenders"), "403"),
            (format!("https://{page}/status"), "403"),
            (format!("http://{admin}/metrics"), "200"),
        ] {
            assert_eq!(["root", "nobody"].map(|user| status(user, &url)), ["200", for_others], "{url}");
        }
    }
}
