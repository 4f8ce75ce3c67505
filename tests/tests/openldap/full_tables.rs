//! `status` and the metrics warn when known-good passwords are about to be evicted.

use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use serde_json::Value;

use crate::every_directory::pasted_names::run;

const REMEDY: &str = "raise cache.maxEntries";
const NAME_FILL: &str = "bindproxy_cache_names_fill_ratio";

fn status(proxy: &Proxy) -> Value {
    serde_json::from_str(&proxy.get("/api/v1/status").unwrap().1).unwrap()
}

/// The table of known-good passwords keeps the 64 shards that it started with. So each shard has room for four names,
/// and one is full long before the others.
#[test]
fn the_full_table_warning_comes_before_the_first_name_is_evicted_and_ends_after_its_fix() {
    let slapd = Slapd::start(&Settings::default());
    let with = |cache| Configuration::in_front_of(&slapd.endpoint()).section("cache", cache);
    let proxy = with("").start();
    proxy.reconfigure(&with("maxEntries: 256"));
    let mut names = 0;
    while !status(&proxy)["warnings"].to_string().contains(REMEDY) {
        names += 1;
        let dn = slapd.add_user(&format!("colleague-{names}"), "right");
        assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
        assert_eq!(status(&proxy)["cache"]["names"], names, "a name was forgotten without a warning");
    }
    assert!(names >= 4);
    proxy.wait_for_gauge(NAME_FILL, &[], 1.0);
    let said = run(&proxy, &["status"]);
    assert!(said.contains(REMEDY) && said.contains(&format!("{names} names ({}.", names * 100 / 256)), "{said}");

    proxy.reconfigure(&with("maxEntries: 512"));
    proxy.wait_for_gauge(NAME_FILL, &[], 0.5);
    assert_eq!(status(&proxy)["warnings"], Value::Null);
}

/// The manual's capacity calculations rely on these numbers.
#[test]
fn status_shows_that_one_login_uses_two_entries_in_the_proxys_table_of_account_records() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("recorded", "right");
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("directory", "").start();
    wait::until_true("the survey", PATIENCE, || proxy.log().contains("the state of accounts can be read"));
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    let said = run(&proxy, &["status"]);
    assert!(said.contains("2 of 200000 events (0.0 %)"), "{said}");
    proxy.wait_for_gauge("bindproxy_account_records_fill_ratio", &[], 2.0 / 200_000.0);
}
