//! 389 DS uses its own control to signal that a user must change the password.

use bindproxy_tests::crowd::{self, eager_proxy};
use bindproxy_tests::directory_server_389::{DirectoryServer389, PEOPLE};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::wait::{self, PATIENCE};

#[test]
fn a_user_who_must_change_the_password_does_not_share_a_connection() {
    let server = DirectoryServer389::shared();
    let dn = server.add_user("must-change", "right");
    let proxy = eager_proxy(&server.endpoint(), 1);
    let mut earlier = crowd::sharing(&proxy, &dn, "right", 3);

    let policy = format!("cn=must-change,{PEOPLE}");
    let attributes: [(&str, &[&[u8]]); 3] = [
        ("objectClass", &[b"ldapsubentry", b"passwordpolicy"]),
        ("cn", &[b"must-change"]),
        ("passwordMustChange", &[b"on"]),
    ];
    assert_eq!(server.admin().ask(&request::add(&policy, &attributes)).code(), 0);
    server.modify("cn=config", &[(Change::Replace, "nsslapd-pwpolicy-local", &[b"on"])]);
    server.modify(&dn, &[(Change::Replace, "pwdpolicysubentry", &[policy.as_bytes()])]);
    server.modify(&dn, &[(Change::Replace, "userPassword", &[b"right"])]);
    // 389 DS records that the password must be changed only after it has answered.
    let is_restricted = || crowd::search(&mut crowd::log_in(&server.endpoint(), &dn, "right"), &dn) == 53;
    wait::until_true("the reset to show", PATIENCE, is_restricted);

    for endpoint in [server.endpoint(), proxy.endpoint()] {
        let mut restricted = crowd::log_in(&endpoint, &dn, "right");
        assert_eq!(crowd::search(&mut restricted, &dn), 53);
        assert_eq!(crowd::search(&mut earlier[0], &dn), 0);
    }
}
