//! The account states in which a domain rejects the correct password.

use bindproxy_tests::samba::Samba;

use crate::every_directory::obstacles::{Obstacle, assert_advice_works, clear, reset, set};

const LONG_AGO: &str = "132223104000000000";

#[test]
fn following_the_advice_of_explain_for_each_cause_of_a_failed_login_lets_the_user_log_in() {
    let not_now_or_here = ["at that time or from that host", "logon hours and workstations"];
    assert_advice_works(&[
        Obstacle {
            user: "532",
            put_up: &|dn| Samba::shared().write_past_the_rules(dn, "pwdLastSet", LONG_AGO),
            read: ["has expired.", "reset it"],
            answered: ["because the password had expired", "reset it"],
            remove: &reset,
        },
        Obstacle {
            user: "773",
            put_up: &|dn| set(dn, "pwdLastSet", "0"),
            read: ["must change the password", "Until the password is changed"],
            answered: ["the password had to be changed", "ask the user to change the password"],
            remove: &reset,
        },
        Obstacle {
            user: "530",
            put_up: &|dn| set(dn, "logonHours", &"\0".repeat(21)),
            read: ["in at this time", "logon hours"],
            answered: not_now_or_here,
            remove: &|dn| clear(dn, "logonHours"),
        },
        Obstacle {
            user: "531",
            put_up: &|dn| set(dn, "userWorkstations", "RECEPTION"),
            read: not_now_or_here,
            answered: not_now_or_here,
            remove: &|dn| clear(dn, "userWorkstations"),
        },
        Obstacle {
            user: "533",
            put_up: &|dn| set(dn, "userAccountControl", "514"),
            read: ["is disabled", "administrator"],
            answered: ["was disabled", "administrator"],
            remove: &|dn| {
                set(dn, "userAccountControl", "512");
                "right"
            },
        },
        Obstacle {
            user: "701",
            put_up: &|dn| set(dn, "accountExpires", LONG_AGO),
            read: ["has expired", "administrator"],
            answered: ["the account had expired", "administrator"],
            remove: &|dn| {
                set(dn, "accountExpires", "0");
                "right"
            },
        },
    ]);
}
