//! The account states in which OpenLDAP rejects the correct password.

use crate::every_directory::obstacles::{Obstacle, assert_advice_works, clear, reset, set};

const LONG_AGO: &str = "20200101000000Z";
/// OpenLDAP gives the same answer for a locked account as for one that may not be used at the current time.
const LOCKED: [&str; 2] = ["because the account was locked", "unlock"];

#[test]
fn following_the_advice_of_explain_for_each_cause_of_a_failed_login_lets_the_user_log_in() {
    assert_advice_works(&[
        Obstacle {
            user: "aged",
            put_up: &|dn| set(dn, "pwdChangedTime", LONG_AGO),
            read: ["has expired.", "reset it"],
            answered: ["because the password had expired", "reset it"],
            remove: &reset,
        },
        Obstacle {
            user: "ended",
            put_up: &|dn| set(dn, "pwdEndTime", LONG_AGO),
            read: ["has expired", "administrator"],
            answered: LOCKED,
            remove: &|dn| clear(dn, "pwdEndTime"),
        },
        Obstacle {
            user: "not-begun",
            put_up: &|dn| set(dn, "pwdStartTime", "20990101000000Z"),
            read: ["in at this time", "start date"],
            answered: LOCKED,
            remove: &|dn| clear(dn, "pwdStartTime"),
        },
        Obstacle {
            user: "barred",
            put_up: &|dn| set(dn, "pwdAccountLockedTime", "000001010000Z"),
            read: ["is disabled", "administrator"],
            answered: LOCKED,
            remove: &|dn| clear(dn, "pwdAccountLockedTime"),
        },
    ]);
}
