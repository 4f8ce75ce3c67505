//! Soft lockout keeps accounts from being locked if the PDC emulator has the best priority. Otherwise, the proxy warns.

use bindproxy_tests::domain::Domain;
use bindproxy_tests::forwarder::State;
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use super::site::{RIGHT, Site, json, wait_for_log};

const LEAST_CONNECTIONS: &str = "strategy: LeastConnections";
const WARNING: &str = "this controller has the best priority, but only the PDC emulator";

/// Twelve accounts fail three times at their desktops, four at each controller. Then each gets six guesses through the
/// proxy. Returns how many are locked.
fn locked_by_story(site: &Site, proxy: &Proxy, prefix: &str) -> usize {
    let is_locked = |number: &usize| {
        let dn = site.add_failed_account(&format!("{prefix}-{number}"), number % 3, 3);
        (0..6).for_each(|guess| assert_eq!(login(&proxy.endpoint(), &dn, &format!("guess {guess}")), 49));
        site.samba.locked(&dn)
    };
    (0..12).filter(is_locked).count()
}

/// Returns the servers of which `check --connect` says that they should not have the best priority.
fn warned_of(site: &Site, proxy: &Proxy) -> Vec<String> {
    let (status, told) = site.check(proxy);
    assert_eq!(status, Some(0), "{told}");
    let server = |line: &str| Some(line.strip_prefix("WARN  priority of ")?.split_once(": ")?.0.to_owned());
    told.lines().filter_map(server).collect()
}

fn assert_no_warning(site: &Site, proxy: &Proxy) {
    assert_eq!(warned_of(site, proxy), [""; 0]);
    assert!(!proxy.log().contains(WARNING), "{}", proxy.log());
}

fn assert_logins_go_on_without(site: &Site, proxy: &Proxy, pdc_emulator: usize, prefix: &str) {
    let [known, new] = ["known", "new"].map(|user| site.samba.add_user(&format!("{prefix}-{user}"), RIGHT));
    assert_eq!(login(&proxy.endpoint(), &known, RIGHT), 0);
    site.links[pdc_emulator].set(State::Refused);
    for _ in 0..3 {
        assert_eq!([&known, &new].map(|dn| login(&proxy.endpoint(), dn, RIGHT)), [0, 0]);
    }
    assert!(!site.check(proxy).1.contains(WARNING), "the configuration is still right");
}

#[test]
fn using_only_another_controller_lets_guesses_lock_accounts_and_causes_a_warning() {
    let site = Site::of_windows();
    let proxy = site.start(site.hosts(&[(1, "")]), "");
    assert_eq!(locked_by_story(&site, &proxy, "alone"), 8);
    let (status, told) = site.check(&proxy);
    let remedy = "list DC1 in upstreams with priority: 0, and set priority: 1 on all others; discover.srv: \
        _ldap._tcp.pdc._msdcs.example.test follows the role";
    assert!(status == Some(0) && told.contains(&format!("WARN  priority of dc2: {WARNING} DC1")), "{told}");
    assert!(told.contains(remedy), "{told}");
    wait_for_log(&proxy, remedy);
    assert_eq!(["safe", "at_risk"].map(|gauge| proxy.metric(&format!("bindproxy_lockout_{gauge}"), &[])), [1.0, 0.0]);
}

#[test]
fn with_the_configuration_from_the_active_directory_guide_no_account_is_locked() {
    let site = Site::of_windows();
    let proxy = site.start(site.by_guide(), "");
    assert_eq!(locked_by_story(&site, &proxy, "guide"), 0);
    assert_no_warning(&site, &proxy);
    assert_logins_go_on_without(&site, &proxy, 0, "guide");
}

#[test]
fn the_example_configuration_locks_no_account_even_after_the_pdc_emulator_role_moves() {
    let site = Site::of_windows();
    let proxy = site.start(site.by_example(""), "");
    assert_eq!(locked_by_story(&site, &proxy, "example"), 0);
    assert_no_warning(&site, &proxy);

    site.domain.move_role(2);
    let lagging = warned_of(&site, &proxy);
    assert!(lagging.len() == 1 && lagging[0].starts_with("pdc/dc1."), "{lagging:?}");
    site.publish_role(2);
    wait::until_true("the new record", PATIENCE, || {
        let status = json(&proxy, "/api/v1/status");
        let first = &status["upstreams"][0]["endpoints"][0];
        first["up"] == true && first["address"].as_str().unwrap().starts_with("dc3.")
    });
    assert_eq!(locked_by_story(&site, &proxy, "moved"), 0);
    assert_eq!(warned_of(&site, &proxy), [""; 0]);
    assert_logins_go_on_without(&site, &proxy, 2, "example");
}

#[test]
fn with_least_connections_no_account_is_locked() {
    let site = Site::of_windows();
    let proxy = site.start(site.by_example("weight: 100"), LEAST_CONNECTIONS);
    assert_eq!(locked_by_story(&site, &proxy, "least"), 0);
    assert_no_warning(&site, &proxy);
    assert_logins_go_on_without(&site, &proxy, 0, "least");
}

#[test]
fn with_least_connections_passwords_known_to_be_correct_are_routed_by_weight_and_others_by_priority() {
    let site = Site::of_windows();
    let proxy = site.start(site.hosts(&[(0, ""), (1, "priority: 1, weight: 100")]), LEAST_CONNECTIONS);
    let dn = site.samba.add_user("weighted", RIGHT);
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);
    assert_eq!(site.domain.binds(&dn), [1, 0, 0], "the password was not known yet");
    (0..20).for_each(|_| assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0));
    assert_eq!(site.domain.binds(&dn), [1, 20, 0]);
    assert_eq!(["typo", "guess"].map(|password| login(&proxy.endpoint(), &dn, password)), [49, 49]);
    assert_eq!(site.domain.binds(&dn), [3, 20, 0]);
}

#[test]
fn each_controller_that_has_the_best_priority_but_is_not_the_pdc_emulator_causes_a_warning() {
    let site = Site::of_windows();
    let proxy = site.start(site.by_guide(), "");
    for (upstreams, policy, expected) in [
        (&[(0, ""), (1, ""), (2, "")][..], LEAST_CONNECTIONS, &["dc2", "dc3"][..]),
        (&[(0, "priority: 2"), (1, "priority: 1"), (2, "priority: 3")], "", &["dc2"]),
        (&[(0, "weight: 0"), (1, "priority: 1")], "", &["dc2"]),
        (&[(0, ""), (1, "weight: 0"), (2, "priority: 1")], "strategy: RoundRobin", &[]),
    ] {
        proxy.write(&site.protecting(site.hosts(upstreams), policy));
        assert_eq!(warned_of(&site, &proxy), expected, "{upstreams:?}");
    }
}

#[test]
fn there_is_no_warning_without_soft_lockout_without_a_pdc_emulator_or_with_samba() {
    let equal = |site: &Site| -> Configuration { site.hosts(&[(0, ""), (1, "")]) };
    let site = Site::of_windows();
    let proxy = site.reading(equal(&site)).section("upstreamPolicy", PATIENT).start();
    proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    assert_no_warning(&site, &proxy);

    site.domain.windows().hides_role = true;
    assert_no_warning(&site, &site.start(equal(&site), ""));

    let site = Site::with(Domain::around);
    assert_no_warning(&site, &site.start(equal(&site), ""));
}
