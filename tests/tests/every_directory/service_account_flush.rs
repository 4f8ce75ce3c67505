//! For a while, the service account has an unintended password in the directory, while the proxy's password file has
//! the intended one.

use bindproxy_tests::crowd;
use bindproxy_tests::reading::Reading;
use bindproxy_tests::test_directory::TestDirectory;
use bindproxy_tests::wait::{self, PATIENCE};

use super::pasted_names::run;

#[test]
fn a_flush_of_the_service_account_lets_the_proxy_try_its_password_once_more() {
    let directory: &dyn TestDirectory = crate::directory();
    let service_account = directory.add_user("flushed-reader", "mistaken");
    let alice = directory.add_user("read-after-flush", "right");
    (crate::QUIRKS.let_read)(&service_account);
    let reading = Reading::start(directory, &service_account, "Renewed-1");
    let is_read = || reading.explain(&alice)["account"].is_object();
    assert_eq!(reading.access()["reason"], "CredentialsRefused");
    assert!(run(&reading.proxy, &["status"]).contains("`bindproxy flush` with that name"));
    wait::until_true("the remedy in the log", PATIENCE, || {
        reading.proxy.log().contains("`bindproxy flush` with that name")
    });

    run(&reading.proxy, &["flush", "--all"]);
    assert!(!is_read());
    directory.assert_failures(&service_account, 1);

    run(&reading.proxy, &["flush", &service_account]);
    assert_eq!([(); 3].map(|()| is_read()), [false; 3]);
    directory.assert_failures(&service_account, 2);

    // After a reset by an administrator, the account might read nothing until it has changed its password.
    let change = (crate::QUIRKS.password_changes)(&service_account, "mistaken", "Renewed-1").remove(0);
    assert_eq!(crowd::log_in(&directory.ldaps(), &service_account, "mistaken").ask(&change).code(), 0);
    assert!(!is_read());
    run(&reading.proxy, &["flush", &service_account]);
    wait::until_true("the read", PATIENCE, is_read);
}
