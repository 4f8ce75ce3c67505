//! Entries, the comparison of their names, and the default entries.

use std::fmt;
use std::time::Duration;

/// The state of an account, apart from its password and lockout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AccountState {
    #[default]
    Normal,
    /// The password has expired.
    Expired,
    /// An administrator has reset the password, and the user must change it first.
    MustChange,
    Disabled,
}

#[derive(Clone, PartialEq, Eq)]
pub struct Entry {
    /// The distinguished name as displayed.
    pub dn: String,
    /// User attributes with their values, without `userPassword`.
    pub attributes: Vec<(String, Vec<Vec<u8>>)>,
    /// `None` if the entry cannot bind.
    pub password: Option<Vec<u8>>,
    /// Earlier passwords, oldest first. They let the log tell an old password from a wrong one.
    pub former_passwords: Vec<Vec<u8>>,
    /// Time of the last password change.
    pub password_changed: Option<Duration>,
    pub state: AccountState,
    /// May change every entry and is never locked, as slapd's rootdn.
    pub administrator: bool,
}

impl fmt::Debug for Entry {
    /// Never prints the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entry").field("dn", &self.dn).field("state", &self.state).finish_non_exhaustive()
    }
}

impl Entry {
    /// Creates an entry without a password, which cannot bind.
    pub fn new(dn: &str, attributes: &[(&str, &str)]) -> Self {
        let mut entry = Self {
            dn: dn.to_owned(),
            attributes: Vec::new(),
            password: None,
            former_passwords: Vec::new(),
            password_changed: None,
            state: AccountState::Normal,
            administrator: false,
        };
        for (name, value) in attributes {
            entry.add_value(name, value.as_bytes().to_vec());
        }
        entry
    }

    /// Creates a person under `ou=people,dc=example,dc=org`.
    pub fn person(uid: &str, common_name: &str, password: &str) -> Self {
        let surname = common_name.rsplit(' ').next().unwrap_or(common_name);
        Self::new(
            &format!("uid={uid},ou=people,{BASE}"),
            &[
                ("objectClass", "top"),
                ("objectClass", "person"),
                ("objectClass", "inetOrgPerson"),
                ("uid", uid),
                ("cn", common_name),
                ("sn", surname),
                ("mail", &format!("{uid}@example.org")),
            ],
        )
        .with_password(password)
    }

    #[must_use]
    pub fn with_password(mut self, password: &str) -> Self {
        self.password = Some(password.as_bytes().to_vec());
        self
    }

    #[must_use]
    pub fn with_state(mut self, state: AccountState) -> Self {
        self.state = state;
        self
    }

    /// Returns the folded name, by which entries are compared.
    pub fn key(&self) -> String {
        fold_name(&self.dn)
    }

    /// Returns the values of an attribute. The case of its name is ignored.
    pub fn values(&self, attribute: &str) -> Option<&[Vec<u8>]> {
        let found = self.attributes.iter().find(|(name, _)| name.eq_ignore_ascii_case(attribute));
        found.map(|(_, values)| values.as_slice())
    }

    pub fn add_value(&mut self, attribute: &str, value: Vec<u8>) {
        match self.attributes.iter_mut().find(|(name, _)| name.eq_ignore_ascii_case(attribute)) {
            Some((_, values)) => values.push(value),
            None => self.attributes.push((attribute.to_owned(), vec![value])),
        }
    }
}

/// Suffix of the default entries.
pub const BASE: &str = "dc=example,dc=org";

/// Returns a small organisation: alice, bob, carol, a mail service account and an administrator.
///
/// Each password is the `uid` or `cn` followed by `pw`, and `admin` for the administrator.
pub fn default_entries() -> Vec<Entry> {
    let mut administrator = Entry::new(
        &format!("cn=admin,{BASE}"),
        &[("objectClass", "top"), ("objectClass", "organizationalRole"), ("cn", "admin")],
    )
    .with_password("admin");
    administrator.administrator = true;
    vec![
        Entry::new(
            BASE,
            &[
                ("objectClass", "top"),
                ("objectClass", "dcObject"),
                ("objectClass", "organization"),
                ("dc", "example"),
                ("o", "Example"),
            ],
        ),
        administrator,
        Entry::new(
            &format!("ou=people,{BASE}"),
            &[("objectClass", "top"), ("objectClass", "organizationalUnit"), ("ou", "people")],
        ),
        Entry::new(
            &format!("ou=services,{BASE}"),
            &[("objectClass", "top"), ("objectClass", "organizationalUnit"), ("ou", "services")],
        ),
        Entry::person("alice", "Alice Archer", "alicepw"),
        Entry::person("bob", "Bob Baker", "bobpw"),
        Entry::person("carol", "Carol Carter", "carolpw"),
        Entry::new(
            &format!("cn=mail,ou=services,{BASE}"),
            &[("objectClass", "top"), ("objectClass", "applicationProcess"), ("cn", "mail")],
        )
        .with_password("mailpw"),
    ]
}

/// Folds a name so that different spellings compare equal. Names that are not a DN are only converted to lower case.
pub fn fold_name(name: &str) -> String {
    fold_dn(name).unwrap_or_else(|| name.trim().to_ascii_lowercase())
}

/// Folds a DN (RFC 4514): ignores case, spaces around `=` and `,`, and the form of escapes. Returns `None` if `dn` is
/// not a DN.
pub fn fold_dn(dn: &str) -> Option<String> {
    if dn.trim().is_empty() {
        return Some(String::new());
    }
    let mut folded = String::with_capacity(dn.len());
    for (index, rdn) in split_unescaped(dn).into_iter().enumerate() {
        let (kind, value) = rdn.split_once('=')?;
        let kind = kind.trim();
        if kind.is_empty() || !kind.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte)) {
            return None;
        }
        if index > 0 {
            folded.push(',');
        }
        folded.push_str(&kind.to_ascii_lowercase());
        folded.push('=');
        folded.push_str(&fold_value(value.trim())?);
    }
    Some(folded)
}

fn split_unescaped(dn: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut start = 0;
    let mut escaped = false;
    for (at, character) in dn.char_indices() {
        match character {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            ',' => {
                parts.push(&dn[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    parts.push(&dn[start..]);
    parts
}

/// Removes the escapes of an attribute value and adds back only the necessary ones.
fn fold_value(value: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(value.len());
    let mut rest = value.as_bytes();
    while let Some((&first, after)) = rest.split_first() {
        if first != b'\\' {
            bytes.push(first);
            rest = after;
            continue;
        }
        let hex = after.get(..2).and_then(|pair| std::str::from_utf8(pair).ok());
        if let Some(byte) = hex.and_then(|pair| u8::from_str_radix(pair, 16).ok()) {
            bytes.push(byte);
            rest = &after[2..];
        } else {
            bytes.push(*after.first()?);
            rest = &after[1..];
        }
    }
    let text = String::from_utf8(bytes).ok()?.to_ascii_lowercase();
    let mut folded = String::with_capacity(text.len());
    for character in text.chars() {
        if matches!(character, ',' | '+' | '"' | '\\' | '<' | '>' | ';' | '=') {
            folded.push('\\');
        }
        folded.push(character);
    }
    Some(folded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_name_fold_to_the_same_key() {
        let folded = fold_dn("uid=alice,ou=people,dc=example,dc=org").unwrap();
        for spelling in [
            "UID=Alice , ou = People,dc=example,DC=org",
            " uid=alice,ou=people,dc=example,dc=org ",
            r"uid=\61lice,ou=people,dc=example,dc=org",
        ] {
            assert_eq!(fold_dn(spelling).unwrap(), folded, "{spelling}");
        }
        assert_ne!(fold_dn(r"cn=a\,b,dc=c"), fold_dn("cn=a,b=,dc=c"));
        assert_eq!(fold_dn(r"cn=a\2cb").unwrap(), fold_dn(r"cn=a\,b").unwrap());
    }

    #[test]
    fn a_name_that_is_not_a_dn_is_only_lower_cased() {
        for name in ["foo", "alice@example.org", "=x", "uid=a,", r"cn=a\"] {
            assert_eq!(fold_dn(name), None, "{name}");
        }
        assert_eq!(fold_name("EXAMPLE\\Alice"), "example\\alice");
    }

    #[test]
    fn debug_shows_no_password() {
        assert!(!format!("{:?}", Entry::person("alice", "Alice", "s3cret")).contains("s3cret"));
    }
}
