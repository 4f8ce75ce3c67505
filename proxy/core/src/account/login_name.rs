//! Active Directory bind names that are not DNs: [MS-ADTS] 5.1.1.1.1 for Windows, and `crack_auto_name_to_nt4_name` for
//! Samba.

use bindproxy_codec::search::{Entry, Filter};

use super::directory::{Directory, Domain};

/// The ways in which a name can be read, in the order in which the directory tries them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoginName(Vec<NameForm>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum NameForm {
    Value(&'static str, String),
    /// The parts of `corp.example/Users/alice`.
    Path(Vec<String>),
    /// The present or a former SID. The attributes are binary, so only the directory compares them.
    Sid(String),
}

impl LoginName {
    pub(super) fn parse(name: &str, domain: &Domain) -> Option<Self> {
        let forms = if domain.is_samba { of_samba(name, domain) } else { of_windows(name, domain) };
        (!forms.is_empty()).then_some(Self(forms))
    }

    /// Returns the names with a domain for which [`Self::user`] finds this entry.
    pub(super) fn all_of(entry: &Entry, directory: &Directory) -> Vec<String> {
        let mut names: Vec<String> = entry.text("userPrincipalName").map(str::to_owned).into_iter().collect();
        if let Some(user) = entry.text("sAMAccountName") {
            let domains = directory.domain.names();
            names.extend(domains.flat_map(|domain| [format!("{domain}\\{user}"), format!("{user}@{domain}")]));
        }
        names
    }

    pub(super) fn filter(&self) -> Filter {
        Filter::any(self.0.iter().map(|form| match form {
            NameForm::Value(attribute, value) => Filter::equals(attribute, value),
            NameForm::Path(parts) => Filter::equals("name", parts.last().map_or("", String::as_str)),
            NameForm::Sid(sid) => Filter::any(["objectSid", "sIDHistory"].map(|name| Filter::equals(name, sid))),
        }))
    }

    /// Returns the attributes that [`Self::user`] compares.
    pub(super) fn attributes(&self) -> impl Iterator<Item = &'static str> {
        self.0.iter().filter_map(|form| match form {
            NameForm::Value(attribute, _) => Some(*attribute),
            NameForm::Path(_) => Some("canonicalName"),
            NameForm::Sid(_) => None,
        })
    }

    /// Returns the account that the directory resolves the name to.
    pub fn user<'e>(&self, found: &'e [Entry]) -> Option<&'e Entry> {
        self.0.iter().find_map(|form| found.iter().find(|entry| form.fits(entry)))
    }

    /// Like [`Self::user`], for entries that the directory has matched with [`Self::filter`]. Windows also ignores
    /// accents, so an entry that it has matched counts even if our own comparison fails.
    pub fn user_among_matches<'e>(&self, found: &'e [Entry]) -> Option<&'e Entry> {
        let is_whole = self.0.iter().all(|form| !matches!(form, NameForm::Path(_)));
        self.user(found).or(found.first().filter(|_| is_whole))
    }
}

impl NameForm {
    fn fits(&self, entry: &Entry) -> bool {
        match self {
            Self::Value(attribute, value) => {
                entry.values(attribute).iter().any(|own| is_same(&String::from_utf8_lossy(own), value))
            }
            Self::Path(parts) => entry
                .text("canonicalName")
                .is_some_and(|own| path(own).iter().map(|part| folded(part)).eq(parts.iter().map(|part| folded(part)))),
            Self::Sid(_) => true,
        }
    }
}

/// Samba picks one form by the characters of the name.
fn of_samba(name: &str, domain: &Domain) -> Vec<NameForm> {
    if name.contains('@') {
        principal(&without_kerberos_escapes(name), domain)
    } else if name.contains('\\') {
        in_domain(name, domain).into_iter().collect()
    } else {
        canonical(name).into_iter().collect()
    }
}

fn of_windows(name: &str, domain: &Domain) -> Vec<NameForm> {
    if let Some(sid) = sid(name) {
        return vec![NameForm::Sid(sid)];
    }
    let whole = |attribute| NameForm::Value(attribute, name.to_owned());
    let mut forms = principal(name, domain);
    forms.extend(in_domain(name, domain).into_iter().chain(canonical(name)));
    forms.push(whole("displayName"));
    forms.push(whole(if name.contains('/') { "servicePrincipalName" } else { "sAMAccountName" }));
    forms
}

fn principal(name: &str, domain: &Domain) -> Vec<NameForm> {
    let Some((user, suffix)) = name.rsplit_once('@').filter(|(user, _)| !user.is_empty()) else { return Vec::new() };
    let is_own = domain.names().chain(&domain.suffixes).any(|own| is_same(own, suffix));
    let implicit = is_own.then(|| NameForm::Value("sAMAccountName", user.to_owned()));
    [NameForm::Value("userPrincipalName", name.to_owned())].into_iter().chain(implicit).collect()
}

fn in_domain(name: &str, domain: &Domain) -> Option<NameForm> {
    let (prefix, user) = name.split_once('\\').filter(|(_, user)| !user.is_empty())?;
    domain.names().any(|own| is_same(own, prefix)).then(|| NameForm::Value("sAMAccountName", user.to_owned()))
}

/// The last `/` may be a line feed.
fn canonical(name: &str) -> Option<NameForm> {
    let parts = match name.rsplit_once('\n') {
        Some((parent, last)) => path(&format!("{parent}/{last}")),
        None => path(name),
    };
    (parts.len() > 1 && parts.iter().all(|part| !part.is_empty())).then_some(NameForm::Path(parts))
}

fn path(name: &str) -> Vec<String> {
    let (mut parts, mut part, mut characters) = (Vec::new(), String::new(), name.chars());
    while let Some(character) = characters.next() {
        match character {
            '/' => parts.push(std::mem::take(&mut part)),
            '\\' => part.extend(characters.next()),
            _ => part.push(character),
        }
    }
    parts.push(part);
    parts
}

fn without_kerberos_escapes(name: &str) -> String {
    let (mut plain, mut characters) = (String::new(), name.chars());
    while let Some(character) = characters.next() {
        plain.extend(match character {
            '\\' => characters.next().map(|escaped| match escaped {
                'n' => '\n',
                't' => '\t',
                'b' => '\x08',
                _ => escaped,
            }),
            _ => Some(character),
        });
    }
    plain
}

/// Returns the usual spelling of a SID. Samba takes numbers with zeros before them or in hexadecimal, and ignores
/// whatever follows the last one.
pub(super) fn sid(name: &str) -> Option<String> {
    let (mut sid, mut parts) = ("S".to_owned(), 0);
    for part in name.strip_prefix(['S', 's'])?.strip_prefix('-')?.split('-') {
        // The identifier authority of the SID is parsed like an integer literal in C.
        let (digits, radix) = match part.strip_prefix("0x").or_else(|| part.strip_prefix("0X")) {
            Some(digits) => (digits, 16),
            None => (part, if parts == 1 && part.starts_with('0') { 8 } else { 10 }),
        };
        let (number, rest) = digits.split_at(digits.find(|digit: char| !digit.is_digit(radix)).unwrap_or(digits.len()));
        let Ok(number) = u64::from_str_radix(number, radix) else { break };
        (sid, parts) = (format!("{sid}-{number}"), parts + 1);
        if !rest.is_empty() {
            break;
        }
    }
    (parts > 2).then_some(sid)
}

fn is_same(one: &str, other: &str) -> bool {
    folded(one) == folded(other)
}

/// The directory ignores case, spaces at both ends, and how many stand between words.
fn folded(text: &str) -> Vec<String> {
    text.split(' ').filter(|word| !word.is_empty()).map(str::to_uppercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_accepts_more_name_formats_than_samba() {
        let entry = |account: &str, more: &[(&str, &str)]| Entry {
            dn: account.to_owned(),
            attributes: [&[("sAMAccountName", account)], more]
                .concat()
                .iter()
                .map(|(name, value)| ((*name).to_owned(), vec![value.as_bytes().to_vec()]))
                .collect(),
        };
        let names = [
            ("userPrincipalName", "alice@mail.example"),
            ("displayName", "Alice Moreau"),
            ("canonicalName", "corp.example/R\\/D/Alice"),
            ("servicePrincipalName", "http/wiki"),
        ];
        let found = [entry("alice", &names), entry("al", &[("userPrincipalName", "alice@corp.example")])];
        let (alice, al) = (Some("alice"), Some("al"));
        for (name, at_windows, at_samba) in [
            ("CORP\\ALICE", alice, alice),
            ("OTHER\\alice", None, None),
            ("alice@corp", alice, alice),
            ("alice@mail.example ", alice, alice),
            // The user principal name of another account takes precedence.
            ("Alice@corp.example", al, al),
            ("alice@other.example", None, None),
            ("al@suffix.example", al, None),
            ("alice  moreau", alice, None),
            ("alice", alice, None),
            ("HTTP/wiki", alice, None),
            ("corp.example/R\\/D\nalice", alice, None),
            ("corp.example/Users/alice", None, None),
        ] {
            for (is_samba, user) in [(false, at_windows), (true, at_samba)] {
                let suffixes = if is_samba { Vec::new() } else { vec!["suffix.example".to_owned()] };
                let domain = Domain {
                    dns: "corp.example".to_owned(),
                    netbios: "CORP".to_owned(),
                    suffixes,
                    is_samba,
                    ..Domain::default()
                };
                let found = LoginName::parse(name, &domain).and_then(|name| name.user(&found));
                assert_eq!(found.map(|entry| entry.dn.as_str()), user, "{name:?} {is_samba}");
            }
        }
    }
}
