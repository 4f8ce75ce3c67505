//! Turns a bind name into a search for its account.

use super::directory::Directory;
use super::kind::Kind;
use super::read;
use crate::codec::search::{Entry, Filter, Scope, Search, names};

/// The search for the account of a bind name, and what its entry must have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// The name says which entry it is.
    Entry(Search),
    /// A name of Active Directory, searched below each of the base DNs.
    Name { searches: Vec<Search>, name: LoginName },
}

/// `DOMAIN\user` or `user@domain`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoginName {
    whole: String,
    user: String,
    domain: String,
}

impl Lookup {
    /// Returns `None` if no account of this directory can have the name.
    #[must_use]
    pub fn of(name: &[u8], directory: &Directory) -> Option<Self> {
        let name = std::str::from_utf8(name).ok()?;
        let attributes = read::attributes(directory.kind);
        let entry = |base: String| Some(Self::Entry(Search::of_entry(base, attributes)));
        if is_dn(name) {
            return entry(name.to_owned());
        }
        if directory.kind != Kind::ActiveDirectory {
            return None;
        }
        if is_id(name) {
            return entry(name.to_owned());
        }
        if name.starts_with("S-1-") {
            return entry(format!("<SID={name}>"));
        }
        let name = LoginName::parse(name)?;
        let searches = directory.base_dns.iter().map(|base| Search {
            base: base.clone(),
            scope: Scope::Subtree,
            filter: name.filter(),
            attributes: names(attributes),
            size_limit: MOST_MATCHES,
        });
        Some(Self::Name { searches: searches.collect(), name })
    }
}

/// One account has the name as `userPrincipalName`, another one as `sAMAccountName`.
const MOST_MATCHES: u32 = 2;

impl LoginName {
    fn parse(name: &str) -> Option<Self> {
        let (user, domain) = match name.split_once('\\') {
            Some((domain, user)) => (user, domain),
            None => name.rsplit_once('@')?,
        };
        if user.is_empty() || domain.is_empty() {
            return None;
        }
        Some(Self { whole: name.to_owned(), user: user.to_owned(), domain: domain.to_owned() })
    }

    /// Returns every name for which [`Self::owner`] finds this entry.
    pub(super) fn all_of(entry: &Entry, directory: &Directory) -> Vec<String> {
        let mut names: Vec<String> = entry.text("userPrincipalName").map(str::to_owned).into_iter().collect();
        if let Some(user) = entry.text("sAMAccountName") {
            let domains = directory.domain.names();
            names.extend(domains.flat_map(|domain| [format!("{domain}\\{user}"), format!("{user}@{domain}")]));
        }
        names
    }

    fn filter(&self) -> Filter {
        Filter::any([Filter::equals("userPrincipalName", &self.whole), Filter::equals("sAMAccountName", &self.user)])
    }

    /// Returns the account that the directory takes for the owner of the name. The search also finds `alice` for
    /// `OTHER\alice`, who is somebody else.
    #[must_use]
    pub fn owner<'e>(&self, found: &'e [Entry], directory: &Directory) -> Option<&'e Entry> {
        let by_principal = found.iter().find(|entry| entry.has_value("userPrincipalName", &self.whole));
        by_principal.or_else(|| {
            let is_own = directory.domain.names().any(|own| own.eq_ignore_ascii_case(&self.domain));
            found.iter().find(|entry| is_own && entry.has_value("sAMAccountName", &self.user))
        })
    }
}

/// Returns whether the name starts like a DN, with an attribute type and `=`.
pub(super) fn is_dn(name: &str) -> bool {
    let Some((attribute, _)) = name.split_once('=') else { return false };
    let attribute = attribute.trim();
    !attribute.is_empty()
        && attribute.bytes().all(|octet| octet.is_ascii_alphanumeric() || matches!(octet, b'-' | b'.'))
}

/// Returns whether the name is `<GUID=...>` or `<SID=...>` ([MS-ADTS] 3.1.1.3.1.2.4).
fn is_id(name: &str) -> bool {
    let starts_with = |start: &str| name.get(..start.len()).is_some_and(|found| found.eq_ignore_ascii_case(start));
    name.ends_with('>') && (starts_with("<GUID=") || starts_with("<SID="))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::directory::Domain;

    fn directory(kind: Kind) -> Directory {
        Directory {
            kind,
            base_dns: vec!["DC=corp,DC=example".to_owned()],
            domain: Domain { dns: "corp.example".to_owned(), netbios: "CORP".to_owned() },
            lockout: None,
            expiry: Vec::new(),
            readable: Ok(()),
            tracks_passwords: true,
            clock_ahead: 0,
        }
    }

    fn base(name: &str, kind: Kind) -> Option<String> {
        match Lookup::of(name.as_bytes(), &directory(kind))? {
            Lookup::Entry(search) => Some(search.base),
            Lookup::Name { .. } => Some("searched".to_owned()),
        }
    }

    #[test]
    fn names_by_directory() {
        for (name, elsewhere, active_directory) in [
            ("uid=alice,dc=example", true, Some("uid=alice,dc=example")),
            ("0.9.2342.19200300.100.1.1=alice", true, Some("0.9.2342.19200300.100.1.1=alice")),
            ("<GUID=29b8a34d>", false, Some("<GUID=29b8a34d>")),
            ("<sid=S-1-5-1>", false, Some("<sid=S-1-5-1>")),
            ("S-1-5-1", false, Some("<SID=S-1-5-1>")),
            ("CORP\\alice", false, Some("searched")),
            ("alice@corp.example", false, Some("searched")),
            ("alice", false, None),
            ("corp.example/Users/alice", false, None),
            ("@corp", false, None),
            ("", false, None),
        ] {
            assert_eq!(base(name, Kind::ActiveDirectory).as_deref(), active_directory, "{name}");
            assert_eq!(base(name, Kind::OpenLdap).is_some(), elsewhere, "{name}");
            assert_eq!(base(name, Kind::DirectoryServer389).is_some(), elsewhere, "{name}");
        }
        assert_eq!(Lookup::of(b"uid=\xFF", &directory(Kind::OpenLdap)), None);
    }

    #[test]
    fn a_foreign_domain_finds_nobody() {
        let entry = |principal: &str, account: &str| Entry {
            dn: account.to_owned(),
            attributes: [("userPrincipalName", principal), ("sAMAccountName", account)]
                .map(|(name, value)| (name.to_owned(), vec![value.as_bytes().to_vec()]))
                .to_vec(),
        };
        let found = [entry("alice@mail.example", "alice"), entry("alice@corp.example", "al")];
        for (name, owner) in [
            ("CORP\\ALICE", Some("alice")),
            ("corp.example\\alice", Some("alice")),
            ("OTHER\\alice", None),
            ("alice@corp", Some("alice")),
            ("alice@mail.example", Some("alice")),
            // The principal name of another account comes first.
            ("Alice@corp.example", Some("al")),
            ("alice@other.example", None),
        ] {
            let name = LoginName::parse(name).unwrap();
            let found = name.owner(&found, &directory(Kind::ActiveDirectory)).map(|entry| entry.dn.as_str());
            assert_eq!(found, owner, "{name:?}");
        }
    }
}
