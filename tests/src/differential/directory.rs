//! The interface of a directory in the differential tests, which compare its answers with and without the proxy.

use std::path::PathBuf;

use super::searches::photo;
use super::step::{Kind, PASSWORDS};
use super::wire::Account;
use super::work::LISTED;
use crate::active_directory::{self, ActiveDirectory};
use crate::ber;
use crate::directory_server_389::DirectoryServer389;
use crate::ldap::{Connection, Endpoint};
use crate::request::{self, Change};
use crate::samba::{self, Samba};
use crate::slapd::{self, Slapd};
use crate::test_directory::Served;

/// The number of entries with a photo. Together they have 20 MB, which is more than `maxBacklogBytes` and the buffers
/// of two sockets.
const PHOTOS: usize = 40;
const PHOTO_BYTES: usize = 500_000;

/// A directory whose answers are compared with and without the proxy.
pub trait Directory: Served {
    fn kind(&self) -> Kind;
    /// The LDAPS endpoint that the proxy connects to.
    fn upstream(&self) -> Endpoint {
        self.ldaps()
    }
    /// Returns the account `name`, which has the first of the [`PASSWORDS`]. Failed binds do not lock this account.
    fn account(&self, name: &str) -> Account;
    /// Gives an account the first of the [`PASSWORDS`] again.
    fn reset_password(&self, account: &Account);
    /// Adds the entries below [`Kind::list`] and [`Kind::photos`].
    fn fill(&self);
    /// The directory's log file, which names the connection of each search.
    fn log_file(&self) -> Option<PathBuf>;
}

/// A directory that can be killed, and started again on the same ports.
pub trait Restartable: Directory {
    fn stop(&mut self);
    fn start_again(&mut self);
}

macro_rules! restartable {
    ($($directory:ident),+) => {$(
        impl Restartable for $directory {
            fn stop(&mut self) {
                self.stop();
            }

            fn start_again(&mut self) {
                self.start_again();
            }
        }
    )+};
}

restartable!(Slapd, DirectoryServer389, Samba);

/// The directory server that a differential test uses.
pub enum Server<'a> {
    Own(&'a mut dyn Restartable),
    /// Other tests use this directory too, so the test scripts do not restart it.
    Shared(&'a dyn Directory),
}

impl Server<'_> {
    pub fn directory(&self) -> &dyn Directory {
        match self {
            Self::Own(directory) => &**directory,
            Self::Shared(directory) => *directory,
        }
    }
}

impl Directory for Slapd {
    fn kind(&self) -> Kind {
        Kind::OpenLdap
    }

    fn account(&self, name: &str) -> Account {
        let policy = format!("cn=no lockout,ou=policies,{}", slapd::SUFFIX);
        let add = request::add(
            &policy,
            &[
                ("objectClass", &[b"device", b"pwdPolicy"]),
                ("cn", &[b"no lockout"]),
                ("pwdAttribute", &[b"userPassword"]),
                ("pwdLockout", &[b"FALSE"]),
            ],
        );
        added(&self.admin().ask(&add));
        Account { dn: self.add_user_with(name, PASSWORDS[0], &[("pwdPolicySubentry", &policy)]), sid: Vec::new() }
    }

    fn reset_password(&self, account: &Account) {
        self.modify(&account.dn, &[(Change::Replace, "userPassword", &[PASSWORDS[0].as_bytes()])]);
    }

    fn fill(&self) {
        fill(self.admin(), self.kind(), &[]);
    }

    fn log_file(&self) -> Option<PathBuf> {
        Some(self.process().log_file())
    }
}

impl Directory for DirectoryServer389 {
    fn kind(&self) -> Kind {
        Kind::DirectoryServer389
    }

    fn account(&self, name: &str) -> Account {
        const POLICY: &str = "cn=no lockout,dc=example,dc=org";
        self.modify("cn=config", &[(Change::Replace, "nsslapd-pwpolicy-local", &[b"on"])]);
        let add = request::add(
            POLICY,
            &[
                ("objectClass", &[b"ldapsubentry", b"passwordpolicy"]),
                ("cn", &[b"no lockout"]),
                ("passwordLockout", &[b"off"]),
            ],
        );
        added(&self.admin().ask(&add));
        let dn = self.add_user(name, PASSWORDS[0]);
        self.modify(&dn, &[(Change::Replace, "pwdpolicysubentry", &[POLICY.as_bytes()])]);
        Account { dn, sid: Vec::new() }
    }

    fn reset_password(&self, account: &Account) {
        self.modify(&account.dn, &[(Change::Replace, "userPassword", &[PASSWORDS[0].as_bytes()])]);
    }

    fn fill(&self) {
        let rule = br#"(targetattr="*")(version 3.0; acl "all"; allow (read, search) userdn="ldap:///anyone";)"#;
        fill(self.admin(), self.kind(), &[("aci", &[rule])]);
    }

    fn log_file(&self) -> Option<PathBuf> {
        Some(self.access_log())
    }
}

impl Directory for Samba {
    fn kind(&self) -> Kind {
        Kind::Samba
    }

    fn account(&self, name: &str) -> Account {
        let policy = format!("CN=no lockout,CN=Password Settings Container,CN=System,{}", samba::DOMAIN);
        let add = request::add(
            &policy,
            &[
                ("objectClass", &[b"msDS-PasswordSettings"]),
                ("msDS-PasswordSettingsPrecedence", &[b"1"]),
                ("msDS-PasswordReversibleEncryptionEnabled", &[b"FALSE"]),
                ("msDS-PasswordHistoryLength", &[b"0"]),
                ("msDS-PasswordComplexityEnabled", &[b"FALSE"]),
                ("msDS-MinimumPasswordLength", &[b"1"]),
                ("msDS-MinimumPasswordAge", &[b"0"]),
                ("msDS-MaximumPasswordAge", &[b"-9223372036854775808"]),
                ("msDS-LockoutThreshold", &[b"0"]),
                ("msDS-LockoutObservationWindow", &[b"0"]),
                ("msDS-LockoutDuration", &[b"0"]),
            ],
        );
        added(&self.admin().ask(&add));
        let dn = self.add_user(name, PASSWORDS[0]);
        self.modify(&policy, &[(Change::Add, "msDS-PSOAppliesTo", &[dn.as_bytes()])]);
        let sid = self.values(&dn, "objectSid").remove(0);
        Account { dn, sid }
    }

    fn reset_password(&self, account: &Account) {
        self.modify(&account.dn, &[(Change::Replace, "unicodePwd", &[&samba::unicode_password(PASSWORDS[0])])]);
    }

    fn fill(&self) {
        fill(self.admin(), self.kind(), &[]);
    }

    fn log_file(&self) -> Option<PathBuf> {
        Some(self.process().log_file())
    }
}

/// The proxy presents a client certificate to this directory; the test's clients do not.
impl Directory for ActiveDirectory {
    fn kind(&self) -> Kind {
        Kind::ActiveDirectory
    }

    fn upstream(&self) -> Endpoint {
        let identity = self.authority().client("proxy", "proxy");
        Endpoint { identity: Some(identity), ..self.ldaps() }
    }

    /// This directory knows all accounts from its start, locks none, and changes no password.
    fn account(&self, name: &str) -> Account {
        let user = name.rsplit('-').next().unwrap_or(name);
        Account { dn: format!("CN={user},CN=Users,{}", active_directory::SUFFIX), sid: Vec::new() }
    }

    fn reset_password(&self, _: &Account) {}

    /// This directory answers each search with one entry and keeps no state for it, so there is nothing to add.
    fn fill(&self) {}

    fn log_file(&self) -> Option<PathBuf> {
        None
    }
}

/// Adds the entries that the test scripts search. `rights` are the attributes that let everybody read below an entry.
fn fill(mut admin: Connection, kind: Kind, rights: &[(&str, &[&[u8]])]) {
    let class: (&str, &[&[u8]]) = ("objectClass", &[b"organizationalUnit"]);
    for unit in [kind.list(), kind.photos()] {
        added(&admin.ask(&request::add(&unit, &[&[class], rights].concat())));
    }
    let mut add = |name: &str, unit: &str, more: &[u8]| {
        let text =
            |name: &str, value: &str| ber::sequence(&[&ber::octets(name), &ber::element(0x31, &ber::octets(value))]);
        let attributes: [&[u8]; 4] =
            [&text("objectClass", "inetOrgPerson"), &text("cn", name), &text("sn", "listed"), more];
        let entry = ber::octets(format!("cn={name},{unit}"));
        added(&admin.ask(&ber::constructed(0x68, &[&entry, &ber::sequence(&attributes)])));
    };
    // Add the entries in a different order than that of their names.
    (0..LISTED).for_each(|number| add(&format!("entry-{:02}", number * 5 % LISTED), &kind.list(), &[]));
    (0..PHOTOS).for_each(|number| add(&format!("photo-{number}"), &kind.photos(), &photo(PHOTO_BYTES + number)));
}

/// Asserts that the entry was added, or already existed.
fn added(answer: &crate::ldap::Frame) {
    assert!(matches!(answer.code(), 0 | 68), "{answer:?}");
}
