//! The proxy reads the state of accounts. The tests compare it with the directory's own failure count.

use bindproxy_tests::reading::{Reading, check};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use super::setting;
use super::settled::wait_for_survey;
use crate::QUIRKS;

#[test]
fn explain_shows_the_same_failure_count_and_lock_state_as_the_directory() {
    let (directory, _) = setting();
    let service_account = directory.add_user("reader", "reader-password");
    (QUIRKS.let_read)(&service_account);
    let reading = Reading::start(directory, &service_account, "reader-password");
    let dn = directory.add_user("observed", "right");
    wait_for_survey(&reading.proxy);
    let agrees = |locked: bool| {
        let failures = directory.failures(&dn);
        let said = reading.explain(&dn);
        assert_eq!(directory.locked(&dn), locked);
        assert_eq!(
            (&said["account"]["locked"], &said["account"]["failures"]),
            (&locked.into(), &failures.into()),
            "{said}"
        );
        failures
    };
    assert_eq!(agrees(false), 0);
    assert_eq!(login(&directory.endpoint(), &dn, "wrong"), 49);
    directory.assert_failures(&dn, 1);
    assert_eq!(agrees(false), 1);
    assert_eq!(login(&directory.endpoint(), &dn, "right"), 0);
    assert_eq!(agrees(false), 0);
    directory.lock(&dn);
    agrees(true);
    directory.unlock(&dn);
    assert_eq!(agrees(false), 0);
    let answer = directory.admin().ask(&(QUIRKS.password_resets)(&dn, "new")[0]);
    assert_eq!(answer.code(), 0, "{answer:?}");
    // 389 DS writes the time of a password change only after it has answered the request.
    wait::until_true("the change to show", PATIENCE, || reading.explain(&dn)["account"]["passwordChanged"].is_string());

    let (status, output) = check(&reading.proxy);
    assert_eq!(status, Some(0), "{output}");
    // With Samba, the `differential` test gives its accounts a fine-grained password policy, which only administrators
    // can read.
    let hides_policy = output.contains("let the account read the fine-grained password policies");
    assert!(hides_policy || output.contains("ok    accounts of directory: their state can be read"), "{output}");
    assert!(reading.has_access(), "{}", reading.access());
    assert!(reading.proxy.metric("bindproxy_account_reads_total", &[("result", "ok")]) >= 5.0);
}

#[test]
fn a_wrong_password_of_the_service_account_is_tried_once() {
    let (directory, _) = setting();
    let service_account = directory.add_user("forgetful-reader", "right");
    (QUIRKS.let_read)(&service_account);
    let reading = Reading::start(directory, &service_account, "wrong");
    for _ in 0..5 {
        let said = reading.explain(&service_account);
        assert!(said["error"].as_str().expect("an error").contains("rejects directory.bindDN"), "{said}");
    }
    assert_eq!(reading.access()["reason"], "CredentialsRefused");
    // After a reload, the proxy still knows that the service account's password is incorrect.
    reading.proxy.reload();
    wait::until_true("the reload", PATIENCE, || reading.proxy.log().contains("configuration reloaded"));
    assert!(reading.explain(&service_account)["error"].is_string());
    directory.assert_failures(&service_account, 1);
    reading.files.write("directory.password", "right");
    wait::until_true("the new password to be used", PATIENCE, || {
        reading.explain(&service_account)["account"].is_object()
    });
    wait::until_true("the status to follow", PATIENCE, || reading.has_access());
    assert!(!directory.locked(&service_account));
}

#[test]
fn a_locked_service_account_is_retried_but_an_incorrect_password_is_tried_only_once() {
    let (directory, _) = setting();
    let readers = [("unlocked-reader", "right"), ("unlocked-wrong-reader", "wrong")].map(|(user, password)| {
        let dn = directory.add_user(user, "right");
        (QUIRKS.let_read)(&dn);
        directory.lock(&dn);
        let reading = Reading::start(directory, &dn, password);
        let error = reading.explain(&dn)["error"].to_string();
        assert!(error.contains(": the account is locked;"), "{error}");
        directory.unlock(&dn);
        (dn, reading)
    });
    let [(right, reading), (wrong, mistaken)] = &readers;
    wait::until_true("accounts to be read", PATIENCE, || reading.explain(right)["account"].is_object());
    wait::until_true("the status to follow", PATIENCE, || reading.has_access());
    let is_refused = || mistaken.explain(right)["error"].to_string().contains("correct directory.bindDN");
    wait::until_true("the wrong password to be tried", PATIENCE, is_refused);
    assert!(is_refused() && is_refused());
    directory.assert_failures(wrong, 1);
}
