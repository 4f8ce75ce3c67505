//! The example `alerts.yaml` in a real Prometheus that scrapes real proxies.

use std::collections::{BTreeMap, BTreeSet};

use bindproxy::codec::code::SUCCESS;
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::ports;
use bindproxy_tests::prometheus::{Prometheus, hasty};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

pub(crate) const ALERTS: &str = include_str!("../../../deploy/examples/prometheus/alerts.yaml");

#[test]
fn the_lockout_risk_alert_does_not_fire_in_shadow_mode_or_without_a_known_lockout_policy() {
    let basis = || Configuration::in_front_of(&Endpoint::tcp(ports::free_address()));
    let under = |threshold: u32| {
        basis().section("lockoutPolicy", &format!("maxFailures: {threshold}, windowSeconds: 600, lockoutSeconds: 600"))
    };
    let [safe, at_risk, in_shadow, without_policy] =
        [under(10), under(1), under(1).section("cache", "mode: Shadow"), basis()].map(|it| it.start());
    safe.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    at_risk.wait_for_gauge("bindproxy_lockout_at_risk", &[], 1.0);
    let down = ports::free_address();
    let [safe_at, at_risk_at, in_shadow_at, without_policy_at] =
        [&safe, &at_risk, &in_shadow, &without_policy].map(|proxy| proxy.admin_address());

    let scratch = Scratch::new("prometheus");
    scratch.write("alerts.yaml", hasty(ALERTS));
    let configuration = format!(
        "global: {{scrape_interval: 1s, evaluation_interval: 1s}}
rule_files: [alerts.yaml]
scrape_configs:
- job_name: bindproxy
  static_configs: [{{targets: ['{safe_at}', '{at_risk_at}', '{in_shadow_at}', '{without_policy_at}', '{down}']}}]"
    );
    let prometheus = Prometheus::configured(&configuration, scratch);
    let instances = |query: &str| -> BTreeSet<String> {
        prometheus.query(query).into_iter().map(|sample| sample.labels["instance"].clone()).collect()
    };
    wait::until_true("three scrapes of each proxy that is not safe", PATIENCE, || {
        instances("count_over_time(bindproxy_lockout_safe[5m]) >= 3 and bindproxy_lockout_safe == 0").len() == 3
    });
    for (alert, instance) in [("BindproxyLockoutNotSafe", at_risk_at), ("BindproxyDown", down)] {
        let firing = format!(r#"ALERTS{{alertname="{alert}",alertstate="firing"}}"#);
        wait::until_true(alert, PATIENCE, || instances(&firing) == [instance.to_string()].into());
    }
}

#[test]
fn no_alert_is_pending_for_healthy_standalone_proxies() {
    let slapd = Slapd::shared();
    let proxies = [(); 2].map(|()| Configuration::in_front_of(&slapd.endpoint()).start());
    let user = slapd.add_user("healthy-host", "right");
    for proxy in &proxies {
        assert_eq!(login(&proxy.endpoint(), &user, "right"), SUCCESS);
    }
    let scratch = Scratch::new("prometheus");
    scratch.write("alerts.yaml", ALERTS);
    let configuration = format!(
        "global: {{scrape_interval: 1s, evaluation_interval: 1s}}
rule_files: [alerts.yaml]
scrape_configs: [{{job_name: bindproxy, static_configs: [{{targets: ['{}', '{}']}}]}}]",
        proxies[0].admin_address(),
        proxies[1].admin_address()
    );
    let prometheus = Prometheus::configured(&configuration, scratch);
    wait::until_true("five scrapes of each proxy", PATIENCE, || {
        prometheus.query("count_over_time(bindproxy_build_info[5m]) >= 5").len() == 2
    });
    // A scrape can time out on a busy machine.
    let alerts = prometheus.query(r#"ALERTS{alertname!="BindproxyDown"}"#);
    assert_eq!(alerts.iter().map(|alert| &alert.labels).collect::<Vec<_>>(), Vec::<&BTreeMap<_, _>>::new());
}

#[test]
fn an_unwritable_state_file_is_reported_until_it_can_be_written_again() {
    let slapd = Slapd::shared();
    let files = Scratch::new("state");
    let (key, state) = (files.write("key", new_hash_key()), files.join("failures"));
    let cache = format!("keyFile: {}, stateFile: {}", key.display(), state.display());
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("cache", &cache).start();
    assert_eq!(proxy.metric("bindproxy_state_file_write_failing", &[]), 0.0);
    let scratch = Scratch::new("prometheus");
    scratch.write("alerts.yaml", hasty(ALERTS));
    let configuration = format!(
        "global: {{scrape_interval: 1s, evaluation_interval: 1s}}
rule_files: [alerts.yaml]
scrape_configs: [{{job_name: bindproxy, static_configs: [{{targets: ['{}']}}]}}]",
        proxy.admin_address()
    );
    let prometheus = Prometheus::configured(&configuration, scratch);
    let fires =
        || !prometheus.query(r#"ALERTS{alertname="BindproxyStateFileNotWritten",alertstate="firing"}"#).is_empty();

    // An obstacle at the path of the temporary state file makes every write fail, as a full disk would.
    let obstacle = files.join("failures.new");
    wait::until_true("a moment without a write", PATIENCE, || std::fs::create_dir(&obstacle).is_ok());
    assert_eq!(login(&proxy.endpoint(), &slapd.add_user("full-disk", "right"), "stale"), 49);
    wait::until_true("the alert", PATIENCE, fires);
    std::fs::remove_dir(&obstacle).unwrap();
    wait::until_true("the end of the alert", 8 * PATIENCE, || !fires());
}
