//! Updates the proxy from the previous release while a domain controller is counting failures for an account.

use std::thread;

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::releases;
use bindproxy_tests::samba::Samba;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::PATIENCE;

use crate::every_directory::settled::SETTLED;

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn a_login_that_bypasses_the_proxy_clears_the_failures_that_an_earlier_release_recorded() {
    let samba = Samba::shared();
    let service_account = samba.add_user("update-reader", "reader-password");
    let release = releases::previous();
    let user = samba.add_user(&format!("update-{release}"), "right");
    thread::sleep(SETTLED);
    let files = Scratch::new("update");
    let key = files.write("hash.key", (1..=32).collect::<Vec<u8>>());
    let password = files.write("password", "reader-password");
    let configuration = Configuration::in_front_of(&samba.endpoint())
        .section("cache", &format!("keyFile: {}, stateFile: {}", key.display(), files.join("state").display()))
        .section("directory", &format!("bindDN: '{service_account}', passwordFile: {}", password.display()))
        .section("softLockout", "reserve: 1");

    let mut before = configuration.clone().program(&release.binary()).start();
    for (guess, address) in [("one", [127, 0, 0, 2]), ("two", [127, 0, 0, 3])] {
        assert_eq!(before.endpoint().connect_from(address.into()).bind(&user, guess), 49);
    }
    assert_eq!(samba.failures(&user), 2, "{release} has spent the budget");
    before.terminate();
    assert_eq!(before.wait(PATIENCE).code(), Some(0));

    let after = configuration.start();
    assert_eq!(login(&samba.endpoint(), &user, "right"), 0);
    assert_eq!(samba.failures(&user), 0);
    assert_eq!(login(&after.endpoint(), &user, "right"), 0, "after {release}");
}
