//! The security controls of Active Directory in the table of `docs/threat-model.md`, each tested without and with the
//! proxy.

use bindproxy_tests::reading::Reading;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD};
use bindproxy_tests::stale_device::login;

use crate::every_directory::setting;

/// Each security control is given by the attribute that enables it, the attribute's value, and the sub-code of the
/// rejection.
const CONTROLS: [(&str, &[u8], &str); 4] = [
    ("userAccountControl", b"514", "data 533"),
    // 2020-01-01, in units of 100 ns since 1601.
    ("accountExpires", b"132223104000000000", "data 701"),
    ("pwdLastSet", b"0", "data 773"),
    ("logonHours", &[0; 21], "data 530"),
];

#[test]
fn a_correct_password_is_rejected_if_the_account_is_disabled_expired_or_otherwise_restricted() {
    let (samba, plain) = setting();
    let protecting = Reading::with(samba, ADMINISTRATOR, ADMINISTRATOR_PASSWORD, &[("softLockout", "")]);
    protecting.safety();
    let fronts = [samba.endpoint(), plain.endpoint(), protecting.proxy.endpoint()];
    for (number, (attribute, value, sub_code)) in CONTROLS.into_iter().enumerate() {
        let dn = samba.add_user(&format!("control-{number}"), "right");
        assert_eq!(fronts.each_ref().map(|front| login(front, &dn, "right")), [0; 3], "{attribute}");
        samba.modify(&dn, &[(Change::Replace, attribute, &[value])]);
        for front in &fronts {
            let answer = front.connect().ask(&request::bind(&dn, "right"));
            assert!(
                answer.code() == 49 && answer.diagnostic().contains(sub_code),
                "{attribute}, {front:?}: {answer:?}"
            );
        }
    }
}
