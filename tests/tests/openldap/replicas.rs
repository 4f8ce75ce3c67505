//! Replication lag: a password is changed at one server, while the proxy asks another that gets the change a moment
//! later.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

/// The default of `directory.checkSeconds`, plus a margin.
const CHECKED: Duration = Duration::from_millis(2_300);
const FIRST_TTL: &str = "firstTTLSeconds: 1";

#[test]
fn a_new_password_is_accepted_soon_after_the_replica_has_it() {
    let replica = Slapd::start(&Settings::default());
    let portal = Slapd::start(&Settings::default());
    let proxy = Configuration::default()
        .upstream("replica", &replica.endpoint(), "priority: 0")
        .upstream("portal", &portal.endpoint(), "priority: 1")
        .section("cache", FIRST_TTL)
        .start();
    let front = proxy.endpoint();
    for (uid, stale_device_first) in [("changed-in-portal", false), ("changed-with-a-stale-device", true)] {
        let dn = replica.add_user(uid, "old");
        portal.add_user(uid, "old");
        assert_eq!(login(&front, &dn, "old"), 0);
        portal.modify(&dn, &[(Change::Replace, "userPassword", &[b"new"])]);
        assert_eq!(login(&portal.endpoint(), &dn, "new"), 0);
        if stale_device_first {
            // The account was reset twice, so the replica drops the old password before it has the newest one.
            replica.modify(&dn, &[(Change::Replace, "userPassword", &[b"between"])]);
            assert_eq!(login(&front, &dn, "old"), 49);
        }
        assert_eq!(login(&front, &dn, "new"), 49, "the replica does not have it yet");
        replica.modify(&dn, &[(Change::Replace, "userPassword", &[b"new"])]);
        wait::until_true("the new password to be accepted", PATIENCE, || login(&front, &dn, "new") == 0);
    }
}

/// The proxy retries a failed password once, in case of replication lag. So a password that stays incorrect reaches the
/// directory twice, but no third time.
#[test]
fn an_incorrect_password_is_forwarded_exactly_one_more_time_in_case_of_replication_lag() {
    let one = Slapd::start(&Settings::default());
    let other = Slapd::start(&Settings::default());
    let proxy = Configuration::default()
        .upstream("one", &one.endpoint(), "priority: 0")
        .upstream("other", &other.endpoint(), "priority: 1")
        .section("cache", FIRST_TTL)
        .start();
    let front = proxy.endpoint();
    let (known, unknown) = (one.add_user("logs-in", "right"), one.add_user("never-logs-in", "right"));
    assert_eq!(login(&front, &known, "right"), 0);
    wait::until_true("the second attempt", PATIENCE, || {
        assert_eq!([&known, &unknown].map(|dn| login(&front, dn, "stale")), [49, 49]);
        one.failures(&known) == 2
    });
    let watch = wait::Stopwatch::start();
    while watch.elapsed() < Duration::from_millis(2500) {
        assert_eq!([&known, &unknown].map(|dn| login(&front, dn, "stale")), [49, 49]);
    }
    assert_eq!([&known, &unknown].map(|dn| one.failures(dn)), [2, 1]);
}

mod slow {
    use super::*;

    /// The new password was tried before the replica had it, so the proxy rejects it, but only until the replica has
    /// it.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn with_account_state_a_new_password_is_accepted_as_soon_as_the_replica_has_it() {
        let provider = Slapd::start(&Settings { provides_sync: true, ..Settings::default() });
        let dn = provider.add_user("early", "old");
        let follows = Some(provider.endpoint());
        let replica = Slapd::start(&Settings { follows, ..Settings::default() });
        wait::until_true("the replica to have the account", PATIENCE, || login(&replica.endpoint(), &dn, "old") == 0);
        // OpenLDAP shows that password changes are readable only after there has been one.
        provider.modify(&provider.add_user("other", "former"), &[(Change::Replace, "userPassword", &[b"present"])]);
        let proxy = Configuration::in_front_of(&replica.endpoint()).section("directory", "").start();
        let front = proxy.endpoint();
        // A failure is remembered only briefly if the password was changed a moment ago.
        sleep(Duration::from_secs(2));
        let changed = |server: &Slapd| server.admin().values(&dn, "pwdChangedTime");
        for password in ["second", "third", "fourth"] {
            // The directory's timestamps are in whole seconds.
            sleep(Duration::from_secs(1));
            provider.modify(&dn, &[(Change::Replace, "userPassword", &[password.as_bytes()])]);
            let mut refused = 0;
            while login(&front, &dn, password) != 0 {
                refused += 1;
                sleep(Duration::from_millis(100));
                if changed(&replica) == changed(&provider) {
                    sleep(CHECKED);
                    assert_eq!(login(&front, &dn, password), 0, "{password}, after it was refused {refused} times");
                    break;
                }
            }
            println!("{password}: refused {refused} times");
            assert!(!replica.locked(&dn), "{} failures", replica.failures(&dn));
        }
    }
}
