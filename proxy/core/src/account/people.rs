//! Finds users by login, mail address, part of a name, or bind name.

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use bindproxy_codec::search::{Entry, Filter, Scope, Search, names};
use bindproxy_config as config;
use serde::{Deserialize, Serialize};

use super::directory::Directory;
use super::kind::Kind;
use super::lookup::{LoginName, Lookup, is_dn};
use super::read;
use super::time::DirectoryTime;

/// The maximum number of users that one search returns.
const MAX_PEOPLE: u32 = 50;
/// The maximum number of locked accounts that are listed.
const MAX_LOCKED_ACCOUNTS: u32 = 200;
/// How much older than the longest lockout duration a lock timestamp may be and still count as recent. The margin
/// covers clock errors.
const LOCK_MARGIN: Duration = Duration::from_secs(24 * 3600);
/// Active Directory also takes these as a bind name ([MS-ADTS] 5.1.1.1.1), without a domain.
const OTHER_NAMES: &[&str] = &["sAMAccountName", "displayName", "canonicalName"];

/// A user, as described in the directory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Person {
    /// The short name, as in `alice`.
    pub login: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mail: Option<String>,
    pub dn: String,
}

impl Person {
    /// Returns the full name, or else the login.
    pub fn name(&self) -> &str {
        self.display_name.as_deref().unwrap_or(&self.login)
    }

    /// Returns the login, unless [`Self::name`] returns the same text.
    pub fn other_login(&self) -> Option<&str> {
        (self.name() != self.login).then_some(&self.login)
    }
}

/// Writes `Alice Moreau (alice)`.
impl fmt::Display for Person {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        self.other_login().map_or(Ok(()), |login| write!(f, " ({login})"))
    }
}

/// How people are found in a directory.
#[derive(Clone, Debug)]
pub struct People {
    filter: Filter,
    name_attributes: Vec<String>,
    display_name_attribute: String,
}

impl From<&config::People> for People {
    fn from(people: &config::People) -> Self {
        let config::People { filter, name_attributes, display_name_attribute } = people;
        Self {
            // Configuration validation rejects an invalid filter, so the fallback is never used.
            filter: Filter::parse(filter).unwrap_or_else(|_| Filter::present("objectClass")),
            name_attributes: name_attributes.clone(),
            display_name_attribute: display_name_attribute.clone(),
        }
    }
}

impl People {
    /// Returns the searches for people whose login, mail address or name is one of `spellings`.
    pub fn called(&self, spellings: &[String], directory: &Directory) -> Vec<Search> {
        let named = self.in_any_name(spellings, Filter::equals);
        if spellings.iter().any(|name| is_computer(name)) {
            return self.below(directory, Filter::all([self.filter.clone(), named]), MAX_PEOPLE);
        }
        self.persons(directory, [named])
    }

    /// Returns the searches for people whose names contain all of `words`, each in one of its spellings.
    pub fn with_parts(&self, words: &[Vec<String>], directory: &Directory) -> Vec<Search> {
        self.persons(directory, words.iter().map(|spellings| self.in_any_name(spellings, Filter::contains)))
    }

    /// Returns the searches for people whose names sound like all of `words`, by the directory's approximate match.
    pub fn sounding_like(&self, words: &[&str], directory: &Directory) -> Vec<Search> {
        let in_any_name = |word: &&str| {
            let escaped = word.bytes().map(|byte| format!("\\{byte:02x}")).collect::<Vec<_>>().concat();
            Filter::any(self.searched().filter_map(|name| Filter::parse(&format!("({name}~={escaped})")).ok()))
        };
        self.persons(directory, words.iter().map(in_any_name))
    }

    /// Returns the searches for the accounts that may be locked.
    ///
    /// Directories keep the lock attribute of an expired lockout until the next login. Such entries can fill a search
    /// result, so recent lockouts get a search of their own.
    pub fn locked(&self, directory: &Directory, now: DirectoryTime) -> Vec<Search> {
        let longest = directory.policies.longest_lock().filter(|_| !directory.has_hidden_policy());
        let since = now.before(longest.unwrap_or_default().saturating_add(LOCK_MARGIN));
        let recent = |attribute| Filter::at_least(attribute, &since.generalized());
        let filters = match directory.kind {
            Kind::OpenLdap | Kind::OpenDj => {
                vec![recent("pwdAccountLockedTime"), Filter::present("pwdAccountLockedTime")]
            }
            Kind::DirectoryServer389 => vec![recent("accountUnlockTime"), Filter::present("accountUnlockTime")],
            Kind::FreeIpa => {
                let fewest = directory.policy().map_or(1, |policy| policy.max_failures);
                let any = Filter::at_least("krbLoginFailedCount", &fewest.to_string());
                vec![Filter::all([any.clone(), recent("krbLastFailedAuth")]), any]
            }
            // Unlike other directories, Active Directory has no special value for a permanent lockout. So older
            // lockouts have expired if every policy has a limited duration.
            Kind::ActiveDirectory => {
                let recent = Filter::at_least("lockoutTime", &since.file_time().to_string());
                if longest.is_some() { vec![recent] } else { vec![recent, Filter::at_least("lockoutTime", "1")] }
            }
        };
        filters.into_iter().flat_map(|filter| self.below(directory, filter, MAX_LOCKED_ACCOUNTS)).collect()
    }

    /// Returns the search for the user with this bind name, or `None` if the name does not belong to this directory.
    pub fn user_of(&self, name: &str, directory: &Directory) -> Option<UserSearch> {
        let (mut searches, name) = match Lookup::of(name.as_bytes(), directory)? {
            Lookup::Entry(search) => (vec![search], None),
            Lookup::Name { searches, name } => (searches, Some(name)),
        };
        for search in &mut searches {
            search.attributes = self.attributes(directory);
        }
        Some(UserSearch { searches, name })
    }

    /// Returns the user that an entry describes.
    pub fn person(&self, entry: &Entry) -> Person {
        let text = |attribute: &String| entry.text(attribute).map(str::to_owned);
        let login = self.name_attributes.iter().find_map(text).unwrap_or_else(|| login_of(&entry.dn).into_owned());
        let common_name = entry.text("cn").filter(|name| !name.eq_ignore_ascii_case(&login));
        Person {
            display_name: text(&self.display_name_attribute).or_else(|| common_name.map(str::to_owned)),
            login,
            mail: entry.text("mail").map(str::to_owned),
            dn: entry.dn.clone(),
        }
    }

    fn in_any_name(&self, spellings: &[String], matches: fn(&str, &str) -> Filter) -> Filter {
        Filter::any(spellings.iter().flat_map(|text| self.searched().map(move |attribute| matches(attribute, text))))
    }

    fn persons(&self, directory: &Directory, filters: impl IntoIterator<Item = Filter>) -> Vec<Search> {
        let no_computer = directory.kind.has_computer_accounts().then(|| !Filter::equals("objectClass", "computer"));
        let filters = [self.filter.clone()].into_iter().chain(no_computer).chain(filters);
        self.below(directory, Filter::all(filters), MAX_PEOPLE)
    }

    fn searched(&self) -> impl Iterator<Item = &String> {
        self.name_attributes.iter().chain([&self.display_name_attribute])
    }

    fn attributes(&self, directory: &Directory) -> Vec<String> {
        let mut attributes = names(&read::attributes(directory.kind));
        attributes.extend(names(&["mail", "cn"]));
        if directory.kind.takes_login_names() {
            attributes.extend(names(OTHER_NAMES));
        }
        attributes.extend(self.searched().cloned());
        attributes
    }

    fn below(&self, directory: &Directory, filter: Filter, size_limit: u32) -> Vec<Search> {
        let search = |base: &String| Search {
            base: base.clone(),
            scope: Scope::Subtree,
            filter: filter.clone(),
            attributes: self.attributes(directory),
            size_limit,
        };
        directory.base_dns.iter().map(search).collect()
    }
}

/// The search for the user with a given bind name.
pub struct UserSearch {
    pub searches: Vec<Search>,
    /// An Active Directory name, which may match other entries besides the user's.
    name: Option<LoginName>,
}

impl UserSearch {
    pub fn user<'e>(&self, found: &'e [Entry]) -> Option<&'e Entry> {
        match &self.name {
            Some(name) => name.user(found),
            None => found.first(),
        }
    }
}

/// Returns the names with which clients may bind as the account of an entry. The DN is the first.
pub fn bind_names(entry: &Entry, directory: &Directory) -> Vec<String> {
    let mut names = vec![entry.dn.clone()];
    if directory.kind.takes_login_names() {
        names.extend(LoginName::all_of(entry, directory));
        names.extend(OTHER_NAMES.iter().filter_map(|attribute| entry.text(attribute)).map(str::to_owned));
    }
    names
}

/// Returns true for the login of a computer, as in `ALICE-PC$`.
pub fn is_computer(login: &str) -> bool {
    login.ends_with('$')
}

/// Returns the part of a bind name that is most likely the login, as in `alice` for `uid=alice,dc=corp`,
/// `CORP\alice` and `alice@corp.example`.
pub fn login_of(name: &str) -> Cow<'_, str> {
    if let Some((_, rest)) = name.split_once('=').filter(|_| is_dn(name)) {
        return first_value(rest.trim_start()).into();
    }
    let user = name.rsplit_once('\\').map_or(name, |(_, user)| user);
    user.rsplit_once('@').map_or(user, |(user, _)| user).into()
}

/// Returns the value with which `text` begins, without the escapes of RFC 4514 section 2.4 or the quotes of RFC 1779.
fn first_value(text: &str) -> String {
    let (mut rest, ends) = match text.strip_prefix('"') {
        Some(quoted) => (quoted.as_bytes(), &b"\""[..]),
        None => (text.as_bytes(), &b",+;"[..]),
    };
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let mut value = Vec::new();
    loop {
        let (byte, length) = match rest {
            [b'\\', escaped, after @ ..] => match digit(escaped).zip(after.first().and_then(digit)) {
                Some((high, low)) => ((high * 16 + low) as u8, 3),
                None => (*escaped, 2),
            },
            [byte, ..] if !ends.contains(byte) => (*byte, 1),
            _ => return String::from_utf8_lossy(&value).trim_end().to_owned(),
        };
        value.push(byte);
        rest = &rest[length..];
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::directory::Domain;

    fn directory(kind: Kind) -> Directory {
        let domain = Domain { dns: "corp.example".to_owned(), netbios: "CORP".to_owned(), ..Domain::default() };
        Directory { base_dns: vec!["dc=corp".to_owned()], domain, ..Directory::new(kind, None) }
    }

    fn entry(attributes: &[(&str, &str)]) -> Entry {
        let attributes = attributes.iter().map(|(name, value)| ((*name).to_owned(), vec![value.as_bytes().to_vec()]));
        Entry { dn: "uid=amoreau,dc=corp".to_owned(), attributes: attributes.collect() }
    }

    #[test]
    fn a_persons_name_comes_from_the_first_attribute_that_the_entry_has() {
        let people = People::from(&config::People::default());
        let person = people.person(&entry(&[("mail", "alice@corp.example"), ("sAMAccountName", "amoreau")]));
        assert_eq!((person.login.as_str(), person.name()), ("amoreau", "amoreau"));
        assert_eq!(person.mail.as_deref(), Some("alice@corp.example"));
        let person = people.person(&entry(&[("displayName", "Alice Moreau")]));
        assert_eq!((person.login.as_str(), person.name()), ("amoreau", "Alice Moreau"));
    }

    #[test]
    fn special_characters_in_a_search_term_are_escaped_in_the_filter() {
        let people = People::from(&config::People::default());
        let [search] = &people.called(&["*)(uid=*".to_owned()], &directory(Kind::OpenLdap))[..] else {
            panic!("one base DN")
        };
        let expected = Filter::parse(
            "(&(objectClass=person)(|(uid=\\2a\\29\\28uid=\\2a)(sAMAccountName=\\2a\\29\\28uid=\\2a)\
             (mail=\\2a\\29\\28uid=\\2a)(cn=\\2a\\29\\28uid=\\2a)(displayName=\\2a\\29\\28uid=\\2a)))",
        );
        assert_eq!(Ok(&search.filter), expected.as_ref());
    }

    #[test]
    fn every_domain_qualified_name_resolves_to_its_account() {
        let entry = entry(&[("userPrincipalName", "alice@mail.example"), ("sAMAccountName", "amoreau")]);
        assert_eq!(bind_names(&entry, &directory(Kind::OpenLdap)), ["uid=amoreau,dc=corp"]);
        let directory = directory(Kind::ActiveDirectory);
        let names = bind_names(&entry, &directory);
        let with_domain =
            ["alice@mail.example", "CORP\\amoreau", "amoreau@CORP", "corp.example\\amoreau", "amoreau@corp.example"];
        assert_eq!(names, [&["uid=amoreau,dc=corp"][..], &with_domain, &["amoreau"]].concat());
        let (people, found) = (People::from(&config::People::default()), [entry]);
        for name in with_domain {
            assert!(people.user_of(name, &directory).unwrap().user(&found).is_some(), "{name}");
        }
    }

    #[test]
    fn the_login_is_extracted_from_a_bind_name() {
        for (name, login) in [
            ("uid=alice,dc=corp", "alice"),
            ("CN = alice , dc=corp", "alice"),
            ("uid=alice+cn=a,dc=corp", "alice"),
            ("CORP\\alice", "alice"),
            ("CORP\\a=b", "a=b"),
            ("alice@corp.example", "alice"),
            ("alice", "alice"),
            ("CN=Weber\\, Jonas,OU=Staff", "Weber, Jonas"),
            ("CN=Weber\\2C Jonas,OU=Staff", "Weber, Jonas"),
            ("CN=\"Weber, Jonas\",OU=Staff", "Weber, Jonas"),
            ("cn=M\\C3\\BCller \\+ S\\\\,dc=corp", "Müller + S\\"),
            ("cn=a\\", "a\\"),
        ] {
            assert_eq!(login_of(name), login, "{name}");
        }
    }
}
