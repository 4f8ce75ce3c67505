//! A group in slapd and the search for it, for the tests of the search cache.

use crate::ldap::{Connection, Endpoint};
use crate::request::{self, Change, Scope};
use crate::slapd::Slapd;

/// Every user may write here.
pub const GROUPS: &str = "ou=scratch,dc=example,dc=org";

/// Returns the fields of a `searchCache` that keeps the lookups of groups. `more` are further fields of the rule.
pub fn rules(more: &str) -> String {
    format!("rules: [{{name: groups, base: '{GROUPS}', filter: '(cn=*)', dependsOn: ['{GROUPS}'], {more}}}]")
}

pub struct Group {
    name: String,
    /// The account that looks up the group.
    pub reader: String,
}

impl Group {
    /// Adds a group with one member, and an account of the same name.
    pub fn add(slapd: &Slapd, name: &str) -> Self {
        let attributes: [(&str, &[&[u8]]); 3] =
            [("objectClass", &[b"posixGroup"]), ("gidNumber", &[b"5000"]), ("memberUid", &[b"first"])];
        assert_eq!(slapd.admin().ask(&request::add(&format!("cn={name},{GROUPS}"), &attributes)).code(), 0);
        Self { name: name.to_owned(), reader: slapd.add_user(name, "right") }
    }

    /// Returns a client that has logged in as the account that looks the group up.
    pub fn client(&self, server: &Endpoint) -> Connection {
        let mut client = server.connect();
        assert_eq!(client.bind(&self.reader, "right"), 0);
        client
    }

    pub fn lookup(&self) -> Vec<u8> {
        request::search(GROUPS, Scope::One, &request::equals("cn", &self.name), &["cn", "memberUid"], 0)
    }

    /// Returns the request that adds a member.
    pub fn joining(&self, member: &str) -> Vec<u8> {
        request::modify(&format!("cn={},{GROUPS}", self.name), &[(Change::Add, "memberUid", &[member.as_bytes()])])
    }

    /// Returns the number of members that a client's lookup returns.
    pub fn members(&self, client: &mut Connection) -> usize {
        client.call(&self.lookup())[0].values("memberUid").len()
    }

    /// Returns the number of lookups in slapd's log.
    pub fn lookups(&self, slapd: &Slapd) -> usize {
        slapd.logged(&format!(" SRCH base=\"{GROUPS}\" scope=1 deref=0 filter=\"(cn={})\"", self.name))
    }

    /// Repeats the lookup until it no longer reaches slapd.
    pub fn until_cached(&self, client: &mut Connection, slapd: &Slapd) {
        crate::wait::until_true("an answer from memory", crate::wait::PATIENCE, || {
            let before = self.lookups(slapd);
            self.members(client);
            self.lookups(slapd) == before
        });
    }
}
