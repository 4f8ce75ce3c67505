//! What the shared test scenarios need from a directory server, and what OpenDJ, ApacheDS, and GLAuth have in common.

use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::request;

/// Failed binds after which every server here locks.
pub const MAX_FAILURES: usize = 5;

/// The password of every account.
pub const PASSWORD: &str = "correct-horse";

/// Accounts for ordinary logins, which never get a wrong password.
pub const STAFF: [&str; 8] = ["carol", "dave", "erin", "frank", "grace", "heidi", "ivan", "judy"];

/// Each scenario has two accounts: one for direct logins, and one for logins through the proxy.
pub const ALICES: [&str; 2] = ["alice-direct", "alice"];
pub const TYPISTS: [&str; 2] = ["bob-direct", "bob"];

/// A running server that has all [`users`].
pub trait Directory: Sync {
    /// Whether this server is known to fail some correct logins even without a proxy.
    const FAILS_BY_ITSELF: bool = false;

    fn endpoint(&self) -> Endpoint;
    fn dn(&self, user: &str) -> String;
    /// Returns the failed binds of an account, by the server's own counter or log.
    fn failures(&self, user: &str) -> usize;
}

pub fn users() -> impl Iterator<Item = &'static str> {
    STAFF.into_iter().chain(ALICES).chain(TYPISTS)
}

/// Adds the entry `people` and all [`users`] below it.
pub fn add_people(admin: &mut Connection, people: &str) {
    let answer = admin.ask(&request::add(people, &[("objectClass", &[b"organizationalUnit"]), ("ou", &[b"people"])]));
    assert_eq!(answer.code(), 0, "add {people}: {answer:?}");
    for user in users() {
        let name: &[&[u8]] = &[user.as_bytes()];
        let answer = admin.ask(&request::add(
            &format!("uid={user},{people}"),
            &[
                ("objectClass", &[b"inetOrgPerson"]),
                ("uid", name),
                ("cn", name),
                ("sn", name),
                ("userPassword", &[PASSWORD.as_bytes()]),
            ],
        ));
        assert_eq!(answer.code(), 0, "add {user}: {answer:?}");
    }
}
