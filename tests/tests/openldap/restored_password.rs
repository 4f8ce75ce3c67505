//! A password is changed and restored within one second, so `pwdChangedTime` shows only one change.

use std::thread::sleep;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::stale_device::login;

use crate::every_directory::settled::{SETTLED, reset, start};

#[test]
fn a_password_that_is_set_back_works_once_its_cached_failure_expires_despite_a_later_typo() {
    let (directory, reading) = start(&[("cache", "firstTTLSeconds: 3, ttlSeconds: 3")]);
    let front = reading.proxy.endpoint();
    let dn = directory.add_user("restored", "initial");
    reset(directory, &dn, "right");
    sleep(SETTLED);
    assert_eq!(login(&front, &dn, "right"), SUCCESS);

    sleep_until_next_second();
    reset(directory, &dn, "temporary");
    assert_eq!(login(&front, &dn, "right"), INVALID_CREDENTIALS);
    reset(directory, &dn, "right");
    assert_eq!(login(&front, &dn, "typo"), INVALID_CREDENTIALS);
    directory.assert_failures(&dn, 1);

    sleep(SETTLED * 2);
    assert_eq!(login(&front, &dn, "right"), SUCCESS);
}

#[expect(clippy::disallowed_methods, reason = "slapd dates a change by the wall clock")]
fn sleep_until_next_second() {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is after 1970");
    sleep(Duration::from_millis(1_020 - u64::from(now.subsec_millis())));
}
