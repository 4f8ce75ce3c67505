//! The account states in which 389 Directory Server rejects the correct password.

use crate::every_directory::obstacles::{Obstacle, assert_advice_works, clear, reset, set};

#[test]
fn following_the_advice_for_an_expired_password_or_a_disabled_account_lets_the_user_log_in() {
    assert_advice_works(&[
        Obstacle {
            user: "aged",
            put_up: &|dn| set(dn, "passwordExpirationTime", "20200101000000Z"),
            read: ["has expired.", "reset it"],
            answered: ["because the password had expired", "reset it"],
            remove: &reset,
        },
        Obstacle {
            user: "inactivated",
            put_up: &|dn| set(dn, "nsAccountLock", "true"),
            read: ["is disabled", "administrator"],
            answered: ["was disabled", "administrator"],
            remove: &|dn| clear(dn, "nsAccountLock"),
        },
    ]);
}
