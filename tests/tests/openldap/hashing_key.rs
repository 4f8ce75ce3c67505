//! Failures that were cached under the previous hashing key are cleared like all others, and members with different
//! keys are reported.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

/// Longer than `checkSeconds`.
const PAUSE: Duration = Duration::from_millis(1_200);

fn a_password_that_had_failed_gets_in_once_it_is_set(protect: fn(Configuration) -> Configuration) {
    let slapd = Slapd::start(&Settings::default());
    let (service_account, files) = (slapd.add_user("reader", "reader-password"), Scratch::new("hashing-key"));
    // Backdate the password change, because a failure just after a change would be cached only briefly.
    let dn = slapd.add_user_with("early", "former", &[("pwdChangedTime", &time_after(-3_600))]);
    let password = files.write("password", "reader-password").display().to_string();
    let [old, new] = ["old", "new"].map(|name| files.write(name, new_hash_key()).display().to_string());
    let with_keys = |keys: String| {
        protect(Configuration::in_front_of(&slapd.endpoint()))
            .section("upstreamPolicy", PATIENT)
            .section("directory", &format!("bindDN: '{service_account}', passwordFile: {password}, checkSeconds: 1"))
            .section("cache", &format!("firstTTLSeconds: 300, ttlSeconds: 300, {keys}"))
    };
    let proxy = with_keys(format!("keyFile: {old}")).start();
    wait::until_true("the survey", PATIENCE, || proxy.log().contains("the state of accounts can"));
    assert_eq!(login(&proxy.endpoint(), &dn, "next"), 49);

    proxy.reconfigure(&with_keys(format!("keyFile: {new}, previousKeyFile: {old}")));
    sleep(PAUSE);
    assert_eq!((login(&proxy.endpoint(), &dn, "next"), slapd.binds(&dn)), (49, 1), "the failure outlives the rotation");

    slapd.modify(&dn, &[(Change::Replace, "userPassword", &[b"next"])]);
    sleep(PAUSE);
    assert_eq!((login(&proxy.endpoint(), &dn, "next"), slapd.binds(&dn)), (0, 2), "the change ends the failure");
}

#[test]
fn a_password_that_is_set_during_a_key_rotation_is_accepted_although_it_had_failed() {
    a_password_that_had_failed_gets_in_once_it_is_set(|configuration| configuration);
}

#[test]
fn a_password_that_is_set_during_a_key_rotation_passes_soft_lockout_although_it_had_failed() {
    a_password_that_had_failed_gets_in_once_it_is_set(|configuration| configuration.section("softLockout", ""));
}

#[test]
fn members_without_a_common_hashing_key_report_a_lockout_risk_except_during_a_key_rotation() {
    let slapd = Slapd::start(&Settings::default());
    let files = Scratch::new("different-keys");
    slapd.add_user("alice", "right");
    let cluster = Cluster::new(files.path(), "corp", 2);
    let other_key = files.write("other.key", new_hash_key());
    let configuration = |member: &_, cache: &str| {
        Configuration::in_front_of(&slapd.endpoint()).section("directory", "").member(member, cache)
    };
    let mut non_member = cluster.member(1);
    let common_key = std::mem::replace(&mut non_member.hash_key_file, other_key);
    let members = [configuration(&cluster.member(0), "").start(), configuration(&non_member, "").start()];
    let status = |member: &Proxy| member.get("/api/v1/status").unwrap().1;
    for member in &members {
        member.wait_for_gauge("bindproxy_lockout_at_risk", &[], 1.0);
        member.wait_for_metric("bindproxy_cluster_rejected_total", &[("reason", "key")], 2.0);
        assert!(status(member).contains("their hashing keys differ") && status(member).contains("DifferentKey"));
        assert_eq!(member.log().matches("their hashing keys differ").count(), 1);
    }
    members[1].reconfigure(&configuration(&non_member, &format!("previousKeyFile: {common_key:?}")));
    for member in &members {
        member.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
        assert!(!status(member).contains("hashing keys differ"));
    }
}
