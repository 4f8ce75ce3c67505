//! This directory encodes lengths in long form and sends unsolicited controls. Both pass byte for byte, in forwarded
//! and cached answers alike.

use bindproxy_tests::conversation::{compare, first_page, in_turn, once};
use bindproxy_tests::directory_server_389::{MANAGER, MANAGER_PASSWORD, PEOPLE};
use bindproxy_tests::request::{self, Change, PASSWORD_POLICY, Scope};

use super::every_directory::setting;
use super::unfinished_paging::add_list;

#[test]
fn the_refusal_of_an_expired_password_passes_unchanged() {
    let (server, proxy) = setting();
    // Each of these rejections counts as a failure, so each scenario has its own account.
    let [dn, other] = ["t-expired", "t-expired-too"].map(|user| {
        let dn = server.add_user(user, "right");
        server.modify(&dn, &[(Change::Replace, "passwordExpirationTime", &[b"20200101000000Z"])]);
        dn
    });
    let policy = request::control(PASSWORD_POLICY, false, None);
    let scenes = [
        once("expired", request::bind(&dn, "right"), vec![]),
        once("expired, policy asked for", request::bind(&other, "right"), vec![policy]),
    ];
    compare(&server.endpoint(), &proxy.endpoint(), &scenes);
}

/// Unlike OpenLDAP 2.5, this directory keeps no login with which the client could change the password.
#[test]
fn a_client_is_anonymous_after_the_refusal_of_an_expired_password() {
    let (server, proxy) = setting();
    for (user, front) in [("t-expired-direct", server.endpoint()), ("t-expired-proxied", proxy.endpoint())] {
        let dn = server.add_user(user, "right");
        server.modify(&dn, &[(Change::Replace, "passwordExpirationTime", &[b"20200101000000Z"])]);
        let mut client = front.connect();
        assert_eq!(client.bind(MANAGER, MANAGER_PASSWORD), 0);
        assert_eq!((client.bind(&dn, "right"), client.who_am_i()), (49, String::new()), "{user}");
        assert_eq!(client.ask(&request::replace_password(&dn, "the new one")).code(), 50, "{user}");
    }
}

#[test]
fn answers_of_389_ds_to_searches_and_other_operations_pass_through_the_proxy_unchanged() {
    let (server, proxy) = setting();
    let dn = server.add_user("t-listed", "right");
    let all = || request::present("objectClass");
    let scenes = [
        in_turn(
            "as the manager",
            vec![
                request::bind(MANAGER, MANAGER_PASSWORD),
                request::search(PEOPLE, Scope::One, &request::equals("uid", "t-listed"), &["cn", "sn"], 0),
                request::search("cn=schema", Scope::Base, &all(), &["attributeTypes", "objectClasses"], 0),
                request::search("cn=config", Scope::Subtree, &all(), &["cn"], 20),
                request::modify(&dn, &[(Change::Replace, "description", &[b"one", b"two"])]),
                request::extended(request::WHO_AM_I, None),
            ],
        ),
        // Each page of results includes the total number of entries, so search a base to which no other test adds
        // entries.
        first_page(MANAGER, MANAGER_PASSWORD, &add_list(server, "t-paged")),
    ];
    compare(&server.endpoint(), &proxy.endpoint(), &scenes);
    compare(&server.ldaps(), &proxy.ldaps(), &scenes);
}
