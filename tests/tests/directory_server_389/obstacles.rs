//! What 389 Directory Server can put before the right password.

use crate::every_directory::obstacles::{Obstacle, assert_advice_works, clear, reset, set};

#[test]
fn the_advice_for_each_obstacle_lets_the_owner_in() {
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
