//! The directories that count failed binds and lock accounts, under one interface.

use crate::active_directory::ActiveDirectory;
use crate::directory_server_389::DirectoryServer389;
use crate::ldap::{Connection, Endpoint, Frame};
use crate::request::{self, Change};
use crate::samba::Samba;
use crate::slapd::Slapd;
use crate::wait::{self, PATIENCE};

/// A server that is reached in clear text and with TLS.
pub trait Served: Sync {
    fn endpoint(&self) -> Endpoint;
    fn ldaps(&self) -> Endpoint;
    /// StartTLS on the port of [`Served::endpoint`].
    fn start_tls(&self) -> Endpoint;
}

/// A real directory. Tests check the proxy's guarantees against its failure counts and its log.
pub trait TestDirectory: Served {
    /// Returns a connection bound as the administrator.
    fn admin(&self) -> Connection;
    /// Adds a user with a password, and returns its DN.
    fn add_user(&self, user: &str, password: &str) -> String;
    /// Modifies an entry as the administrator.
    fn modify(&self, dn: &str, changes: &[(Change, &str, &[&[u8]])]);
    /// Unlocks an account, as an administrator does.
    fn unlock(&self, dn: &str);
    /// Returns the account's own failure counter (`pwdFailureTime`, `passwordRetryCount`, `badPwdCount`).
    fn failures(&self, dn: &str) -> usize;
    /// Returns the number of simple binds with `name` that the server's log shows, successful or not.
    fn binds(&self, name: &str) -> usize;
    fn locked(&self, dn: &str) -> bool;

    /// Asserts the account's failure counter. It waits, because 389 DS counts a failure after it has answered.
    fn assert_failures(&self, dn: &str, expected: usize) {
        wait::until_true(&format!("{expected} failures of {dn}"), PATIENCE, || self.failures(dn) >= expected);
        assert_eq!(self.failures(dn), expected, "{dn}");
    }

    /// Binds once at `front`, and waits until the same bind could be repeated without locking the account. 389 DS
    /// counts an expired password as a failure, and clears the failure count only after it has answered.
    fn bind_and_await_counter(&self, front: &Endpoint, name: &str, password: &str) -> Frame {
        let answer = front.connect().ask(&request::bind(name, password));
        if answer.diagnostic() == "password expired!" {
            wait::until_true("the counter to be cleared", PATIENCE, || self.failures(name) + 1 < MAX_FAILURES);
        }
        answer
    }

    /// Locks an account by wrong passwords.
    fn lock(&self, dn: &str) {
        for attempt in 0..MAX_FAILURES {
            assert_eq!(self.endpoint().connect().bind(dn, format!("guess {attempt}")), 49);
            wait::until_true("the failure to count", PATIENCE, || self.failures(dn) > attempt);
        }
        wait::until_true("the lock", PATIENCE, || self.locked(dn));
    }
}

/// The number of failed binds that locks an account, in every test directory.
pub const MAX_FAILURES: usize = 3;

/// Implements the trait by calling each directory type's own methods of the same name, which its own test suites use
/// without the trait.
macro_rules! forward {
    ($trait:ident for [$($directory:ident),+] $methods:tt) => { $(forward!(@ $trait $directory $methods);)+ };
    (@ $trait:ident $directory:ident { $($method:ident($($name:ident: $kind:ty),*) $(-> $result:ty)?),+ $(,)? }) => {
        impl $trait for $directory {
            $(fn $method(&self, $($name: $kind),*) $(-> $result)? { self.$method($($name),*) })+
        }
    };
}

forward!(Served for [Slapd, DirectoryServer389, Samba, ActiveDirectory] {
    endpoint() -> Endpoint,
    ldaps() -> Endpoint,
    start_tls() -> Endpoint,
});

forward!(TestDirectory for [Slapd, DirectoryServer389, Samba] {
    admin() -> Connection,
    add_user(user: &str, password: &str) -> String,
    modify(dn: &str, changes: &[(Change, &str, &[&[u8]])]),
    unlock(dn: &str),
    failures(dn: &str) -> usize,
    binds(name: &str) -> usize,
    locked(dn: &str) -> bool,
});
