//! A password change passes the proxy, but takes effect later. The user tries the new password in between.

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{crowd, request};

use crate::transaction::Transaction;

#[test]
fn a_password_that_a_transaction_sets_works_from_the_commit_on() {
    let slapd = Slapd::start(&Settings::default());
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let (front, dn) = (proxy.endpoint(), slapd.add_user("committed", "former"));
    assert_eq!(login(&front, &dn, "stale"), 49);
    let mut transaction = Transaction::start(crowd::log_in(&front, ADMIN, ADMIN_PASSWORD));
    transaction.write(&slapd, &request::replace_password(&dn, "new"));
    assert_eq!(["new", "stale"].map(|password| login(&front, &dn, password)), [49; 2]);
    transaction.end(true);
    assert_eq!(["new", "stale", "stale"].map(|password| login(&front, &dn, password)), [0, 49, 49]);
    assert_eq!(slapd.binds(&dn), 4, "each password once before the commit, and once after it");
}

#[test]
fn an_aborted_transaction_clears_no_cached_failure() {
    let slapd = Slapd::start(&Settings::default());
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let (front, dn) = (proxy.endpoint(), slapd.add_user("aborted", "former"));
    assert_eq!(login(&front, &dn, "new"), 49);
    let mut transaction = Transaction::start(crowd::log_in(&front, ADMIN, ADMIN_PASSWORD));
    transaction.write(&slapd, &request::replace_password(&dn, "new"));
    transaction.end(false);
    assert_eq!(login(&front, &dn, "new"), 49);
    assert_eq!(slapd.binds(&dn), 1);
}

mod slow {
    use super::*;

    /// `{SHA}` of `new`, as sent by a client that hashes passwords itself.
    const HASHED: &str = "{SHA}wqawPxkN+ytKqR+K+NR3qbw0Adw=";

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_password_change_that_a_replica_refers_to_its_provider_takes_effect_within_first_ttl_seconds() {
        let provider = Slapd::start(&Settings { provides_sync: true, ..Settings::default() });
        let accounts =
            [("clear", "new"), ("hashed", HASHED)].map(|(uid, value)| (provider.add_user(uid, "former"), value));
        let copying = Settings { follows: Some(provider.endpoint()), refers_writes: true, ..Settings::default() };
        let replica = Slapd::start(&copying);
        let proxy = Configuration::in_front_of(&replica.endpoint()).start();
        let front = proxy.endpoint();
        for (dn, _) in &accounts {
            wait::until_true("the copy", PATIENCE, || replica.endpoint().connect().bind(dn, "former") == 0);
        }
        for (dn, value) in &accounts {
            assert_eq!(login(&front, dn, "stale"), 49);
            let change = request::replace_password(dn, value);
            assert_eq!(crowd::log_in(&front, ADMIN, ADMIN_PASSWORD).ask(&change).code(), 10);
            assert_eq!(login(&front, dn, "new"), 49);
            assert_eq!(provider.admin().ask(&change).code(), 0);
        }
        for (dn, value) in &accounts {
            wait::until_true("the change", PATIENCE, || replica.values(dn, "userPassword") == [value.as_bytes()]);
            // If the proxy ignored the referred change, the cached failure would last for 15 minutes.
            wait::until_true("the new password", PATIENCE, || login(&front, dn, "new") == 0);
            let before = replica.refused_binds(dn);
            assert_eq!([(); 3].map(|()| login(&front, dn, "stale")), [49; 3]);
            assert!(replica.refused_binds(dn) <= before + 1, "{dn}");
        }
    }
}
