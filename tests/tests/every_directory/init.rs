//! The configuration that `init` writes handles the three situations in which the negative cache fails without account
//! state tracking.

use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::init::Init;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::PATIENT;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::test_directory::TestDirectory;
use bindproxy_tests::wait::{self, PATIENCE};

use super::settled::{SERVICE_ACCOUNT_PASSWORD, SETTLED, Settled, reset};

/// The manual guarantees a login within this time after an unlock or a reset.
const LOGIN_WITHIN: Duration = Duration::from_secs(5);

#[test]
fn init_followed_by_run_protects_accounts() {
    let Settled { directory, service_account, .. } = Settled::shared();
    let directory = *directory;
    let users = ["init-phone", "init-locked", "init-reset"].map(|user| directory.add_user(user, "first"));
    for dn in &users {
        reset(directory, dn, "right");
    }
    let init = Init::default();
    let url = directory.ldaps().url();
    let report = init.succeed(
        &[vec![url.clone(), init.pin(&url)], init.account(service_account, SERVICE_ACCOUNT_PASSWORD)].concat(),
    );
    assert!(
        !report.contains("not recognized") && report.contains(&format!("readable by {service_account}")),
        "{report}"
    );
    // Other tests can delay Samba, which serves one client at a time.
    init.folder.write("bindproxy.yaml", format!("{}\nupstreamPolicy: {{{PATIENT}}}\n", init.read("bindproxy.yaml")));
    let proxy = init.start(&report);
    wait::until_true("the survey", PATIENCE * 4, || proxy.log().contains("the state of accounts can"));
    sleep(SETTLED);

    let front = init.endpoint();
    thread::scope(|scope| {
        scope.spawn(|| a_phone_keeps_the_old_password(directory, &front, &users[0]));
        scope.spawn(|| a_locked_user_is_unlocked(directory, &front, &users[1]));
        scope.spawn(|| a_password_is_set_after_it_was_tried(directory, &front, &users[2]));
    });
}

/// Without account state tracking, the proxy would forward the last password that worked again after 10 s.
fn a_phone_keeps_the_old_password(directory: &dyn TestDirectory, front: &Endpoint, dn: &str) {
    assert_eq!(login(front, dn, "right"), SUCCESS);
    reset(directory, dn, "changed");
    // Samba does not count the previous password as a failure.
    reset(directory, dn, "changed again");
    reset(directory, dn, "changed once more");
    sleep(SETTLED);
    for _ in 0..13 {
        assert_eq!(login(front, dn, "right"), INVALID_CREDENTIALS);
        sleep(Duration::from_secs(1));
    }
    directory.assert_failures(dn, 1);
}

fn a_locked_user_is_unlocked(directory: &dyn TestDirectory, front: &Endpoint, dn: &str) {
    assert_eq!(login(front, dn, "right"), SUCCESS);
    directory.lock(dn);
    assert_ne!(login(front, dn, "right"), SUCCESS);
    sleep(Duration::from_secs(11));
    assert_ne!(login(front, dn, "right"), SUCCESS);
    directory.unlock(dn);
    wait::until_true("a login after the unlock", LOGIN_WITHIN, || login(front, dn, "right") == SUCCESS);
}

fn a_password_is_set_after_it_was_tried(directory: &dyn TestDirectory, front: &Endpoint, dn: &str) {
    assert_eq!(login(front, dn, "next"), INVALID_CREDENTIALS);
    directory.assert_failures(dn, 1);
    reset(directory, dn, "next");
    wait::until_true("a login after the reset", LOGIN_WITHIN, || login(front, dn, "next") == SUCCESS);
}
