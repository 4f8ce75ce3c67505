//! Tells from the suffixes in their rootDSEs whether servers hold different directories. Does no I/O.
//!
//! The proxy assumes that its upstreams are replicas of each other. If one holds `dc=corp` and the other `dc=partner`,
//! each login that goes to the wrong one gets 49, and the correct password is then cached as known-bad.

use crate::codec::dn::Dn;
use crate::codec::search::Entry;

/// The suffixes that servers have for their own purposes, besides `cn=config`, `cn=accesslog` and their like. Two servers
/// that share only these have no account in common.
const INTERNAL_SUFFIXES: [&str; 5] = ["o=netscaperoot", "o=ipaca", "ou=config", "ou=schema", "ou=system"];

/// The suffixes below which a server keeps entries. Never empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suffixes(Vec<String>);

impl Suffixes {
    /// Returns `None` if the server hides them.
    pub fn of(root: &Entry) -> Option<Self> {
        let is_internal = |suffix: &str| {
            let suffix = suffix.to_ascii_lowercase();
            // `CN=Configuration,DC=corp` is not filtered out as internal: it is the only suffix that two trees of one
            // Active Directory forest have in common.
            INTERNAL_SUFFIXES.contains(&suffix.as_str()) || (suffix.starts_with("cn=") && !suffix.contains(','))
        };
        let all = root.values("namingContexts").iter().map(|value| String::from_utf8_lossy(value).into_owned());
        let suffixes: Vec<String> = all.filter(|suffix| !is_internal(suffix)).collect();
        (!suffixes.is_empty()).then_some(Self(suffixes))
    }

    /// The empty suffix overlaps with every other, and a suffix that cannot be compared is assumed to overlap too.
    fn may_overlap(&self, other: &Self) -> bool {
        let are_apart = |one, two| Dn::parse(one).zip(Dn::parse(two)).is_some_and(|(one, two)| one.is_apart_from(&two));
        self.0.iter().any(|one| other.0.iter().any(|two| !are_apart(one, two)))
    }

    /// Leaves out the suffixes below others, such as the partitions of a domain.
    fn outermost(&self) -> String {
        let is_below = |one: &String, two: &String| {
            one != two && Dn::parse(one).zip(Dn::parse(two)).is_some_and(|(one, two)| one.is_within(&two))
        };
        let outermost = self.0.iter().filter(|one| !self.0.iter().any(|two| is_below(one, two)));
        outermost.map(String::as_str).collect::<Vec<_>>().join(" and ")
    }
}

/// Returns the problem and its remedy if the named servers do not all hold the same directory.
///
/// Two servers hold the same directory if any of their suffixes overlap, directly or through a third server: the
/// replicas of two subtrees have nothing in common but their provider.
pub fn different_directories(servers: &[(&str, Suffixes)]) -> Option<String> {
    let (first, others) = servers.split_first()?;
    let (mut linked, mut others) = (vec![first], others.iter().collect::<Vec<_>>());
    while let Some((_, suffixes)) = linked.pop() {
        linked.extend(others.extract_if(.., |(_, other)| other.may_overlap(suffixes)));
    }
    let [one, other] =
        [first, others.first()?].map(|(name, suffixes)| format!("{name} holds {}", suffixes.outermost()));
    Some(format!(
        "{one}, but {other}, so a correct password is rejected whenever it goes to the other directory; run one proxy \
         for each directory, or use the global catalog (port 3268, or 3269 with LDAPS) for the domains of one forest"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(servers: &[&[&str]]) -> Option<String> {
        let suffixes = |listed: &[&str]| {
            let values = listed.iter().map(|suffix| suffix.as_bytes().to_vec()).collect();
            Suffixes::of(&Entry { dn: String::new(), attributes: vec![("namingContexts".to_owned(), values)] })
        };
        let named =
            ["a", "b", "c"].into_iter().zip(servers).filter_map(|(name, listed)| Some((name, suffixes(listed)?)));
        different_directories(&named.collect::<Vec<_>>())
    }

    #[test]
    fn servers_without_a_common_suffix_hold_different_directories() {
        let cases: [(&[&[&str]], &str); 4] = [
            (&[&["dc=corp"], &["dc=partner"]], "a holds dc=corp, but b holds dc=partner, "),
            (&[&["dc=corp"], &["dc=corp"], &["o=x", "o=y"]], "a holds dc=corp, but c holds o=x and o=y, "),
            (&[&["dc=a,dc=org", "cn=accesslog"], &[], &["cn=accesslog", "dc=b,dc=org"]], "a holds dc=a,dc=org, but c "),
            (
                &[&["DC=a", "CN=Configuration,DC=a"], &["DC=b", "CN=Configuration,DC=b"]],
                "a holds DC=a, but b holds DC=b, ",
            ),
        ];
        for (servers, expected) in cases {
            assert!(problem(servers).is_some_and(|problem| problem.starts_with(expected)), "{servers:?}");
        }
    }

    #[test]
    fn overlapping_or_hidden_suffixes_cause_no_warning() {
        let cases: [&[&[&str]]; 8] = [
            &[&["dc=corp,dc=example"], &["DC=Corp, DC=Example"]],
            &[&["dc=corp"], &["dc=extra", "dc=corp"]],
            &[&["dc=corp"], &["ou=people,dc=corp"]],
            &[&["ou=east,dc=corp"], &["ou=west,dc=corp"], &["dc=corp"]],
            &[&["DC=corp", "CN=Configuration,DC=corp"], &["DC=tree", "CN=Configuration,DC=corp"]],
            &[&["dc=corp"], &[]],
            &[&["dc=corp"], &["cn=config"]],
            &[&["dc=corp"], &[""]],
        ];
        for servers in cases {
            assert_eq!(problem(servers), None, "{servers:?}");
        }
    }
}
