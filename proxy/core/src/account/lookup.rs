//! Turns a bind name into a search for its account.

use bindproxy_codec::code;
use bindproxy_codec::search::{Entry, Filter, Scope, Search, names};

use super::directory::Directory;
pub use super::login_name::LoginName;
use super::{free_ipa, login_name, read};

/// The search for the account of a bind name, and what its entry must have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// The name identifies the entry directly.
    Entry(Search),
    /// A name of Active Directory, searched below each of the base DNs.
    Name { searches: Vec<Search>, name: LoginName },
}

/// Accounts in different containers may have the same last part of a canonical name.
const MAX_MATCHES: u32 = 50;

impl Lookup {
    /// Returns `None` if no account of this directory can have the name.
    pub fn of(name: &[u8], directory: &Directory) -> Option<Self> {
        let domain = &directory.domain;
        let entry = |base: &str| Some(Self::Entry(entry_search(base, directory)));
        if !directory.kind.takes_login_names() {
            return entry(std::str::from_utf8(name).ok().filter(|name| name.contains('='))?);
        }
        let name = String::from_utf8_lossy(name);
        // Samba reads a name up to its first NUL.
        let name = name.split('\0').next().filter(|name| !name.is_empty())?;
        if is_dn(name) || (name.contains('=') && (domain.is_samba || name.starts_with('<'))) {
            return entry(first_id(name).unwrap_or(name));
        }
        if !domain.is_samba {
            if let Some(guid) = name.strip_prefix('{').and_then(|name| name.strip_suffix('}')) {
                return entry(&format!("<GUID={guid}>"));
            }
        } else if let Some(sid) = login_name::sid(name).filter(|_| !name.contains(['@', '\\', '\n', '/'])) {
            return entry(&format!("<SID={sid}>"));
        }
        let name = LoginName::parse(name, domain)?;
        let mut attributes = read::attributes(directory.kind);
        attributes.extend(name.attributes().filter(|more| !read::attributes(directory.kind).contains(more)));
        let searches = directory.base_dns.iter().map(|base| Search {
            base: base.clone(),
            scope: Scope::Subtree,
            filter: Filter::all([read::accounts(directory.kind), name.filter()]),
            attributes: names(&attributes),
            size_limit: MAX_MATCHES,
        });
        Some(Self::Name { searches: searches.collect(), name })
    }
}

/// Returns the search for the account with this DN. It matches only entries that are accounts.
pub fn entry_search(dn: &str, directory: &Directory) -> Search {
    let real = free_ipa::real_dn(dn).filter(|_| directory.kind.has_compat_tree());
    let search = Search::of_entry(real.as_deref().unwrap_or(dn), &read::attributes(directory.kind));
    Search { filter: read::accounts(directory.kind), ..search }
}

/// Returns true for an entry of FreeIPA's compat tree. Binds as such an entry count against the real account, which
/// [`entry_search`] finds by this DN.
pub fn is_compat_entry(entry: &Entry, directory: &Directory) -> bool {
    directory.kind.has_compat_tree() && free_ipa::real_dn(&entry.dn).is_some()
}

/// Returns the result code of a search, mapping the equivalent Windows error to "no such object".
///
/// For a base such as `cn=admin`, which is in no naming context and names no domain to refer to, Windows returns result
/// 1 with ERROR_DS_MISSING_SUPREF. Any other result 1 may be a fault, and the account may well exist.
pub fn search_code(code: u32, diagnostic: &[u8]) -> u32 {
    if code == code::OPERATIONS_ERROR && diagnostic.starts_with(b"000020D6") { code::NO_SUCH_OBJECT } else { code }
}

/// Returns the part of `<GUID=...>;<SID=...>;CN=...` by which Samba finds the account. A search takes only one part.
fn first_id(name: &str) -> Option<&str> {
    let ids = || name.split(';').take_while(|part| part.starts_with('<') && part.ends_with('>'));
    ids().find(|id| id.get(..6).is_some_and(|start| start.eq_ignore_ascii_case("<GUID="))).or_else(|| ids().next())
}

/// Returns whether the name starts like a DN, with an attribute type and `=`.
pub(super) fn is_dn(name: &str) -> bool {
    let Some((attribute, _)) = name.split_once('=') else { return false };
    let attribute = attribute.trim();
    !attribute.is_empty() && attribute.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::Kind;
    use crate::account::directory::Domain;

    fn base(name: &str, kind: Kind, is_samba: bool) -> Option<String> {
        let domain = Domain { netbios: "CORP".to_owned(), is_samba, ..Domain::default() };
        match Lookup::of(name.as_bytes(), &Directory { domain, ..Directory::new(kind, None) })? {
            Lookup::Entry(search) => Some(search.base),
            Lookup::Name { .. } => Some("searched".to_owned()),
        }
    }

    #[test]
    fn each_directory_has_its_own_forms_of_bind_names() {
        const SEARCHED: Option<&str> = Some("searched");
        for (name, samba, windows) in [
            ("uid=alice,dc=example", Some("uid=alice,dc=example"), Some("uid=alice,dc=example")),
            ("<sid=S-1-5-1>", Some("<sid=S-1-5-1>"), Some("<sid=S-1-5-1>")),
            ("s-01-0x5-01 and more", Some("<SID=S-1-5-1>"), SEARCHED),
            ("{29b8a34d}", None, Some("<GUID=29b8a34d>")),
            ("CORP\\alice", SEARCHED, SEARCHED),
            ("corp.example/Users/alice", SEARCHED, SEARCHED),
            ("alice", None, SEARCHED),
            ("", None, None),
        ] {
            assert_eq!(base(name, Kind::ActiveDirectory, true).as_deref(), samba, "{name}");
            assert_eq!(base(name, Kind::ActiveDirectory, false).as_deref(), windows, "{name}");
            assert_eq!(base(name, Kind::OpenLdap, false).is_some(), name.contains('='), "{name}");
        }
        assert_eq!(Lookup::of(b"uid=\xFF", &Directory::new(Kind::OpenLdap, None)), None);
    }

    #[test]
    fn only_the_windows_missing_superior_reference_error_is_treated_as_no_such_object() {
        let missing = b"000020D6: SvcErr: DSID-031007E5, problem 5012 (DIR_ERROR), data 0\n\0";
        assert_eq!([search_code(1, missing), search_code(80, missing)], [32, 80]);
        for other in ["00002120: SvcErr: DSID-031402FD, problem 5012 (DIR_ERROR), data 0", "not 000020D6", ""] {
            assert_eq!(search_code(1, other.as_bytes()), 1, "{other}");
        }
    }

    #[test]
    fn a_free_ipa_compat_dn_resolves_to_the_real_account() {
        for name in ["UID=Al, cn=Users, cn=compat, dc=a", "uid=al,cn=users,cn=Trust View,cn=views,cn=compat,dc=a"] {
            assert_eq!(base(name, Kind::FreeIpa, false).unwrap(), "uid=al,cn=users,cn=accounts,dc=a");
            assert_eq!(base(name, Kind::DirectoryServer389, false).unwrap(), name);
        }
    }
}
