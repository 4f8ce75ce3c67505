//! The directories under one interface. Each runs once for all tests.

pub(crate) mod active_directory;
pub(crate) mod directory_server_389;
pub(crate) mod free_ipa;
mod opendj;
pub(crate) mod openldap;

use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::request;

use crate::setup::{Kind, Policy, Rights};

pub(crate) const SERVICE_ACCOUNT_PASSWORD: &str = "reader-password";

/// The failure count and lock state that the directory shows for an account, ignoring whether they have expired since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Counter {
    pub(crate) failures: u32,
    /// Stays true after the lockout has expired, so that a slow test cannot miss a lockout.
    pub(crate) has_locked: bool,
}

pub(crate) trait Directory: Sync {
    fn kind(&self) -> Kind;
    /// Returns the servers. The first one is the server that locks accounts.
    fn servers(&self) -> Vec<Endpoint>;
    /// Returns the administrator's name and password.
    fn administrator(&self) -> (&'static str, &'static str);
    fn dn(&self, user: &str) -> String;
    fn set_default(&self, admin: &mut Connection, policy: Policy);
    fn add_user(&self, admin: &mut Connection, user: &str, password: &str, own: Option<Policy>);
    /// Returns the DNs that [`Directory::add_user`] may have added.
    fn entries(&self, user: &str) -> Vec<String>;
    fn counter(&self, admin: &mut Connection, dn: &str, policy: Policy) -> Counter;
    fn unlock(&self, admin: &mut Connection, dn: &str);

    /// Returns at least five names that the directory accepts for the user, the DN first.
    fn names(&self, _admin: &mut Connection, user: &str) -> Vec<String> {
        spellings(&self.dn(user))
    }

    /// Returns the request with which an administrator sets a password, or with which the user changes it by giving the
    /// `old` one.
    fn new_password(&self, dn: &str, _old: Option<&str>, new: &str) -> Vec<u8> {
        request::replace_password(dn, new)
    }

    fn has_wrong_clock(&self) -> bool {
        false
    }

    /// Returns the sets of read permissions for which this directory has a service account.
    fn rights(&self) -> &'static [Rights] {
        &Rights::ALL
    }

    fn admin(&self) -> Connection {
        let (mut connection, (name, password)) = (self.servers()[0].connect(), self.administrator());
        assert_eq!(connection.bind(name, password), 0);
        connection
    }
}

pub(crate) fn of(kind: Kind) -> &'static dyn Directory {
    match kind {
        Kind::OpenLdap => openldap::shared(),
        Kind::DirectoryServer389 => directory_server_389::shared(),
        Kind::FreeIpa => free_ipa::shared(),
        Kind::OpenDj => &*opendj::SHARED,
        Kind::Samba => active_directory::one_controller(),
        Kind::ThreeControllers => active_directory::three_controllers(),
    }
}

fn spellings(dn: &str) -> Vec<String> {
    let (kind, rest) = dn.split_once('=').unwrap();
    let escaped = format!("{kind}=\\{:02x}{}", rest.as_bytes()[0], &rest[1..]);
    vec![dn.to_owned(), dn.to_uppercase(), dn.replace(',', ", "), format!("{dn} "), escaped]
}
