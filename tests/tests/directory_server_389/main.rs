//! bindproxy in front of 389 Directory Server.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod accounts;
mod elsewhere;
#[path = "../every_directory/mod.rs"]
mod every_directory;
mod look_through_limit;
mod maintenance;
mod not_poisoned;
mod obstacles;
mod own_identity;
mod sharing;
mod transparent;
mod unfinished_paging;

use bindproxy_tests::differential::{self, Server};
use bindproxy_tests::directory_server_389::{DirectoryServer389, MANAGER, MANAGER_PASSWORD};
use bindproxy_tests::request;
use bindproxy_tests::unlocking::ldapmodify_options;
use every_directory::Quirks;

fn directory() -> &'static DirectoryServer389 {
    DirectoryServer389::shared()
}

const QUIRKS: Quirks = Quirks {
    administrator: (MANAGER, MANAGER_PASSWORD),
    nobody: "uid=nobody,ou=people,dc=example,dc=org",
    locked: (19, ""),
    counts_former_password: true,
    shows_policy: false,
    let_read: accounts::let_read,
    password_changes: |dn, old, new| {
        vec![request::password_modify(None, Some(old), new), request::replace_password(dn, new)]
    },
    password_resets: |dn, new| vec![request::replace_password(dn, new)],
    unlock_options: || ldapmodify_options(&directory().endpoint(), MANAGER, MANAGER_PASSWORD),
};

/// Unusual but legal LDAP requests get the same answers with and without the proxy.
#[test]
fn differential_test_gets_the_same_answers_with_and_without_the_proxy() {
    if differential::is_asked_for() {
        let mut own = DirectoryServer389::start();
        differential::compare(Server::Own(&mut own));
    } else {
        differential::compare(Server::Shared(directory()));
    }
}
