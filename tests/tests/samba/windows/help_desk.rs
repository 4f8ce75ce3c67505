//! `explain` bases its answer on the controller that gets the next password, and the status page accepts the logins
//! that the domain accepts.

use std::process::Command;

use bindproxy_tests::forwarder::State;
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::reading::ask;
use bindproxy_tests::request::Change;
use bindproxy_tests::samba::unicode_password;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::{ports, process};

use super::site::{RIGHT, Site};

const NOT_SEEN: &str = "failures on other domain controllers are not included";

/// Adds an account for which only the controller with the index `place` still shows failures, one short of a lockout.
fn add_account_with_old_counter(site: &Site, user: &str, place: usize) -> String {
    let dn = site.add_failed_account(user, place, 4);
    assert!(site.domain.log_on(0, &dn, RIGHT));
    dn
}

/// Asks `explain`, and checks its answer by a login. Returns whether the password is throttled, and the sentence.
fn explain_and_log_in(site: &Site, proxy: &Proxy, dn: &str) -> (bool, String) {
    let (_, explained) = ask(proxy, dn);
    let (is_throttled, before) = (explained["finding"] == "heldBack", site.domain.binds(dn));
    assert_eq!(explained["next"].as_str().unwrap().contains("a throttled password"), is_throttled, "{explained}");
    assert_eq!(login(&proxy.endpoint(), dn, RIGHT), if is_throttled { 49 } else { 0 }, "{explained}");
    assert_eq!(site.domain.binds(dn) == before, is_throttled);
    (is_throttled, explained["sentence"].as_str().unwrap().to_owned())
}

#[test]
fn the_old_failure_count_of_a_standby_controller_throttles_nothing() {
    let site = Site::of_windows();
    let proxies =
        [site.start(site.by_guide(), ""), site.start(site.by_example("weight: 100"), "strategy: LeastConnections")];
    for (number, proxy) in proxies.iter().enumerate() {
        let dn = add_account_with_old_counter(&site, &format!("spare-{number}"), 1);
        let (is_throttled, sentence) = explain_and_log_in(&site, proxy, &dn);
        assert!(!is_throttled && !sentence.contains(NOT_SEEN), "{sentence}");
        let (_, explained) = ask(proxy, &dn);
        assert!(explained["canLogIn"] == true && !explained.to_string().contains("\"heldBack\":\""), "{explained}");

        let dn = site.add_failed_account(&format!("summed-{number}"), 1, 4);
        assert!(explain_and_log_in(&site, proxy, &dn).0, "the PDC emulator counts them");
    }
}

#[test]
fn throttling_follows_the_failure_count_of_the_preferred_controller_not_of_the_pdc_emulator() {
    let site = Site::of_windows();
    let proxy = site.start(site.hosts(&[(0, "priority: 1"), (1, "")]), "");
    assert!(explain_and_log_in(&site, &proxy, &add_account_with_old_counter(&site, "preferred", 1)).0);
    let (is_throttled, sentence) = explain_and_log_in(&site, &proxy, &site.add_failed_account("unseen", 2, 4));
    assert!(
        !is_throttled && sentence.ends_with("the directory counts 4 failures, and bindproxy knows of none."),
        "{sentence}"
    );
}

#[test]
fn with_the_pdc_emulator_down_explain_reads_a_standby_and_warns_that_it_may_miss_failures() {
    let site = Site::of_windows();
    let proxy = site.start(site.by_guide(), "");
    let accounts =
        (0..6).map(|number| add_account_with_old_counter(&site, &format!("failover-{number}"), 1 + number % 2));
    let accounts: Vec<String> = accounts.collect();
    site.links[0].set(State::Refused);
    for dn in accounts {
        let (_, sentence) = explain_and_log_in(&site, &proxy, &dn);
        assert!(sentence.contains(NOT_SEEN), "{sentence}");
    }

    let proxy = site.start(site.hosts(&[(1, "")]), "");
    let (is_throttled, sentence) = explain_and_log_in(&site, &proxy, &site.add_failed_account("not-listed", 2, 4));
    assert!(!is_throttled && sentence.contains(NOT_SEEN), "{sentence}");
}

#[test]
fn a_former_password_that_windows_still_accepts_opens_the_status_page_until_the_account_is_disabled() {
    let site = Site::of_windows();
    let (dn, address) = (site.samba.add_user("leaver", "former"), ports::free_address());
    let page = format!("address: '{address}', login: {{viewers: '(sAMAccountName=leaver)'}}");
    let proxy = site.start(site.by_guide().section("statusPage", &page), "");
    let curl = |arguments: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--cacert"]).arg(&proxy.authority().ca_file);
        process::run(curl.args(arguments).arg(format!("https://{address}/status/login")))
    };
    let form = curl(&[]);
    let token = form.split("name=\"token\" value=\"").nth(1).and_then(|rest| rest.split('"').next()).expect(&form);
    let sign_in = || {
        let fields = ["--data", "name=leaver&password=former", "--data-urlencode", &format!("token={token}")];
        curl(&[&fields[..], &["--output", "/dev/null", "--write-out", "%{http_code}"]].concat())
    };
    site.samba.modify(&dn, &[(Change::Replace, "unicodePwd", &[&unicode_password("reset")])]);
    assert_eq!(sign_in(), "303");
    site.samba.modify(&dn, &[(Change::Replace, "userAccountControl", &[b"514"])]);
    assert_eq!(sign_in(), "403");
}
