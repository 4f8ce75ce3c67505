//! With a domain trust, or a controller that is down, the proxy reports accounts as neither safe nor at risk. Neither
//! case may hide another risk.

use bindproxy_tests::domain::TRUSTED_PASSWORD;
use bindproxy_tests::forwarder::State;
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::samba::DOMAIN;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use super::site::{Site, json};

const AT_RISK: &str = "bindproxy_lockout_at_risk";
const SAFE: &str = "bindproxy_lockout_safe";

fn with_written_policy(site: &Site, threshold: u32) -> Configuration {
    let policy = format!("maxFailures: {threshold}, windowSeconds: 1800, lockoutSeconds: 1800");
    site.protecting(site.hosts(&[(0, ""), (1, "priority: 1")]), "").section("lockoutPolicy", &policy)
}

/// The "safe" and "at risk" gauges are both 0 before the first policy discovery, as they are in the state that is
/// tested. To tell the two apart, the domain begins with a lockout threshold of 1, which must be reported as a risk,
/// and then gets one of 5, which must end that risk. The reload starts the second discovery.
fn start_unconfirmed(site: &Site) -> Proxy {
    site.domain.windows().shown_threshold = Some(1);
    let proxy = with_written_policy(site, 6).start();
    proxy.wait_for_gauge(AT_RISK, &[], 1.0);
    assert_eq!(json(&proxy, "/statusz")["upstreams"][0]["lockout"]["reason"], "ThresholdTooLow");
    site.domain.windows().shown_threshold = None;
    proxy.reconfigure(&with_written_policy(site, 5));
    proxy.wait_for_gauge(AT_RISK, &[], 0.0);
    assert_eq!(proxy.metric(SAFE, &[]), 0.0);
    proxy
}

#[test]
fn check_warns_that_a_trusted_domains_accounts_can_be_locked_but_an_old_password_costs_one_failure() {
    let site = Site::of_windows();
    site.domain.windows().has_trust = true;
    let proxy = start_unconfirmed(&site);
    (0..10).for_each(|_| assert_eq!(login(&proxy.endpoint(), "PARTNER\\alice", "old"), 49));
    assert_eq!(site.domain.windows().trusted_failures["PARTNER\\alice"], 1);
    assert_eq!(login(&proxy.endpoint(), "PARTNER\\alice", TRUSTED_PASSWORD), 0);

    let (status, told) = site.check(&proxy);
    assert!(status == Some(0) && !told.contains("check --connect"), "{told}");
    for words in [
        "WARN  lockout at dc1: not every account is protected: the directory also authenticates accounts from other \
         domains",
        "guesses under several spellings of a name can lock those accounts",
        "only then set softLockout.unresolvedNames: Refuse, because it also rejects their correct passwords",
    ] {
        assert!(told.contains(words), "{words}: {told}");
    }

    let refusing = site.reading(site.hosts(&[(0, "")])).section("softLockout", "unresolvedNames: Refuse");
    let proxy = refusing.section("upstreamPolicy", PATIENT).start();
    assert_eq!(login(&proxy.endpoint(), "PARTNER\\bob", TRUSTED_PASSWORD), 49);
}

#[test]
fn the_lockout_risk_at_a_read_only_controller_is_reported_even_if_the_domain_has_a_trust() {
    let site = Site::of_windows();
    site.domain.windows().has_trust = true;
    site.domain.windows().is_read_only = true;
    let proxy = with_written_policy(&site, 5).start();
    proxy.wait_for_gauge(AT_RISK, &[], 1.0);
    assert_eq!(json(&proxy, "/statusz")["upstreams"][0]["lockout"]["gap"], "ReadOnlyController");
    let (_, told) = site.check(&proxy);
    assert!(told.contains("other domains") && !told.contains("check --connect"), "{told}");
}

#[test]
fn accounts_are_not_reported_as_safe_from_lockout_while_a_controller_is_down() {
    let site = Site::of_windows();
    for state in [State::Refused, State::Reset] {
        site.links[1].set(state);
        let proxy = start_unconfirmed(&site);
        wait::until_true("the health check", PATIENCE, || {
            json(&proxy, "/statusz")["upstreams"][1]["lockout"]["reason"] == "Down"
        });
    }
}

#[test]
fn a_lockout_risk_is_reported_if_a_controller_accepts_binds_but_its_accounts_cannot_be_read() {
    let site = Site::of_windows();
    site.domain.windows().broken_base = Some(DOMAIN.to_owned());
    with_written_policy(&site, 5).start().wait_for_gauge(AT_RISK, &[], 1.0);
}
