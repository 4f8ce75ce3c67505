//! Real directory servers with identical user accounts, and the ways to break and repair them.

use bindproxy_tests::directory_server_389::DirectoryServer389;
use bindproxy_tests::front::{self, Entry};
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::process::Process;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::slapd::{PEOPLE, SUFFIX, Settings, Slapd};

pub(crate) const RIGHT: &str = "right";
pub(crate) const PERSONS: usize = 12;
pub(crate) const PHONES: usize = 3;

const MAPPING: &str = "cn=dc\\3Dexample\\2Cdc\\3Dorg,cn=mapping tree,cn=config";
const READ: &str =
    "(targetattr!=\"userPassword\")(version 3.0; acl \"read\"; allow (read,search) userdn=\"ldap:///anyone\";)";

#[expect(clippy::large_enum_variant, reason = "a test has two or three")]
pub(crate) enum Server {
    Slapd(Slapd),
    Server389(DirectoryServer389),
}

/// Returns the DNs of all accounts.
pub(crate) fn accounts() -> Vec<String> {
    let numbered = |stem, count| (0..count).map(move |number| format!("{stem}-{number}"));
    let names = numbered("person", PERSONS).chain(numbered("phone", PHONES));
    names.chain(["service", "reader"].map(String::from)).map(|uid| Slapd::dn(&uid)).collect()
}

/// Returns the accounts as [`Settings::entries`]. Replicas agree on their UUIDs.
pub(crate) fn entries() -> String {
    let entry = |(number, dn)| {
        format!(
            "dn: {dn}\nobjectClass: inetOrgPerson\ncn: x\nsn: x\nuserPassword: {RIGHT}\n\
             entryUUID: 00000000-0000-4000-8000-{number:012}\n\n"
        )
    };
    accounts().iter().enumerate().map(entry).collect()
}

pub(crate) fn slapd(settings: Settings) -> Slapd {
    Slapd::start(&Settings { entries: entries(), ..settings })
}

impl Server {
    pub(crate) fn slapd() -> Self {
        Self::Slapd(slapd(Settings::default()))
    }

    pub(crate) fn server_389() -> Self {
        let mut server = Self::Server389(DirectoryServer389::start());
        server.stop();
        server.start_again();
        server.start_afresh();
        server
    }

    /// Clears the failure counts and lockouts that an earlier scenario left behind.
    pub(crate) fn start_afresh(&mut self) {
        match self {
            Self::Slapd(_) => *self = Self::slapd(),
            Self::Server389(server) => {
                delete_all(&mut server.admin());
                add_all(&mut server.admin());
            }
        }
    }

    pub(crate) fn ldaps(&self) -> Endpoint {
        match self {
            Self::Slapd(server) => server.ldaps(),
            Self::Server389(server) => server.ldaps(),
        }
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        match self {
            Self::Slapd(server) => server.endpoint(),
            Self::Server389(server) => server.endpoint(),
        }
    }

    pub(crate) fn process(&self) -> &Process {
        match self {
            Self::Slapd(server) => server.process(),
            Self::Server389(server) => server.process(),
        }
    }

    pub(crate) fn stop(&mut self) {
        match self {
            Self::Slapd(server) => server.stop(),
            Self::Server389(server) => server.stop(),
        }
    }

    pub(crate) fn start_again(&mut self) {
        match self {
            Self::Slapd(server) => server.start_again(),
            Self::Server389(server) => server.start_again(),
        }
    }

    /// Removes all entries from the server: slapd is rebuilt empty, and 389 DS loses its entries while it runs.
    pub(crate) fn empty(&mut self) {
        match self {
            Self::Slapd(server) => server.rebuild(),
            Self::Server389(server) => delete_all(&mut server.admin()),
        }
    }

    pub(crate) fn restore(&mut self) {
        match self {
            Self::Slapd(server) => server.restore(),
            Self::Server389(server) => add_all(&mut server.admin()),
        }
    }

    /// Makes the server run without its database. slapd becomes a proxy for a dead server. 389 DS refers its clients
    /// elsewhere, as it does during initialization.
    pub(crate) fn lose_database(&mut self) {
        match self {
            Self::Slapd(server) => server.lose_link(""),
            Self::Server389(server) => {
                let referral = [("nsslapd-referral", "ldap://elsewhere.example.org"), ("nsslapd-state", "referral")];
                referral.iter().for_each(|pair| front::replace(&mut server.admin(), MAPPING, &[*pair]));
            }
        }
    }

    pub(crate) fn find_database(&mut self) {
        match self {
            Self::Slapd(server) => server.reconfigure(&Settings::default()),
            Self::Server389(server) => front::replace(&mut server.admin(), MAPPING, &[("nsslapd-state", "backend")]),
        }
    }

    pub(crate) fn log(&self) -> String {
        match self {
            Self::Slapd(server) => server.log(),
            Self::Server389(server) => server.log(),
        }
    }

    /// Sets a password as the administrator does, without the proxy.
    pub(crate) fn set_password(&self, dn: &str, password: &str) {
        let mut admin = match self {
            Self::Slapd(server) => server.admin(),
            Self::Server389(server) => server.admin(),
        };
        front::replace(&mut admin, dn, &[("userPassword", password)]);
    }

    /// Returns the number of binds in the server's log, for each of [`accounts`].
    pub(crate) fn binds(&self) -> Vec<usize> {
        let log = self.log();
        accounts().iter().map(|dn| log.matches(&format!(" BIND dn=\"{dn}\" method=128")).count()).collect()
    }

    pub(crate) fn failures(&self, dn: &str) -> usize {
        match self {
            Self::Slapd(server) => server.failures(dn),
            Self::Server389(server) => server.failures(dn),
        }
    }

    pub(crate) fn locked(&self, dn: &str) -> bool {
        match self {
            Self::Slapd(server) => server.locked(dn),
            Self::Server389(server) => server.locked(dn),
        }
    }
}

fn delete_all(admin: &mut Connection) {
    let found = admin.call(&request::search(SUFFIX, Scope::Subtree, &request::present("objectClass"), &["1.1"], 0));
    let mut names: Vec<_> = found.iter().filter_map(Entry::of).map(|entry| entry.dn).collect();
    names.sort_by_key(|dn| std::cmp::Reverse(dn.len()));
    names.iter().for_each(|dn| assert_eq!(admin.ask(&request::delete(dn)).code(), 0, "{dn}"));
}

fn add_all(admin: &mut Connection) {
    front::add(admin, SUFFIX, &[("objectClass", "domain"), ("aci", READ)]);
    front::add(admin, PEOPLE, &[("objectClass", "organizationalUnit")]);
    for dn in accounts() {
        front::add(admin, &dn, &[("objectClass", "inetOrgPerson"), ("cn", "x"), ("sn", "x"), ("userPassword", RIGHT)]);
    }
}
