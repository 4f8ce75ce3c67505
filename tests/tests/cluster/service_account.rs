//! All members have the same service account password. If it is incorrect, they must not lock the account.

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::pod::Pod;
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait;
use rustix::process::Signal;

use crate::fixture::{SOON, slapd, strict_plan};

fn surveys(pod: &Pod, result: &str) -> usize {
    pod.log().matches(result).count()
}

/// The test changes the password in a fully formed cluster, because members that are still joining may disagree about
/// which member coordinates the service account's binds.
#[test]
fn only_one_member_tries_an_incorrect_service_account_password() {
    const REFUSED: &str = "rejects directory.bindDN";
    let service_account = slapd().add_user("reading-account", "right");
    let files = Scratch::new("reading-account");
    let password = files.write("directory.password", "right");
    let fields = format!("bindDN: '{service_account}', passwordFile: {}", password.display());
    let mut lab = Lab::start(&strict_plan(5).section("directory", &fields));
    let all_have = |result| lab.pods().iter().all(|pod| surveys(pod, result) > 0);
    wait::until_true("each member to have logged in", SOON, || all_have("the state of accounts"));
    lab.pods().iter().for_each(Pod::wait_until_heard);

    std::fs::rename(files.write("next.password", "wrong"), password).unwrap();
    lab.pods().iter().for_each(|pod| pod.process().signal(Signal::HUP));
    wait::until_true("each member to know", SOON, || all_have(REFUSED));
    assert_eq!(slapd().refused_binds(&service_account), 1);

    lab.wait_until_equal(1.0, SOON);
    lab.pod_mut(0).stop();
    let told = surveys(lab.pod(0), REFUSED);
    lab.pod_mut(0).start();
    wait::until_true("a member that joins to know", SOON, || surveys(lab.pod(0), REFUSED) > told);
    assert_eq!((slapd().refused_binds(&service_account), slapd().locked(&service_account)), (1, false));
}

#[test]
fn only_one_member_tries_a_service_account_password_that_was_changed_at_the_directory() {
    let service_account = slapd().add_user("rotated-reader", "right");
    let files = Scratch::new("rotated-reader");
    let fields =
        format!("bindDN: '{service_account}', passwordFile: {}", files.write("directory.password", "right").display());
    let lab = Lab::start(&strict_plan(3).section("directory", &fields));
    let all_have = |result| lab.pods().iter().all(|pod| surveys(pod, result) > 0);
    wait::until_true("each member to have logged in", SOON, || all_have("the state of accounts"));

    slapd().modify(&service_account, &[(Change::Replace, "userPassword", &[b"next"])]);
    // For one second after a successful login, members assume that the service account's password is still correct, so
    // wait that out.
    std::thread::sleep(std::time::Duration::from_millis(1_100));
    for (number, pod) in lab.pods().iter().enumerate() {
        assert_eq!(login(&pod.endpoint(), &slapd().add_user(&format!("rotated-{number}"), "right"), "right"), 0);
    }
    assert_eq!(slapd().failures(&service_account), 1);
}
