//! Finds the accounts of 389 DS whose own password policy may be masked by that of their subtree.
//!
//! `dsconf localpwp addsubtree` adds a class of service that overrides `pwdPolicySubentry` in search results. The server
//! still enforces the account's own policy, so the proxy would go by the wrong threshold. The service account cannot
//! read that definition, but the name of each policy contains the DN to which it applies.

use std::collections::BTreeMap;

use bindproxy_codec::search::{Entry, Search};

use super::directory::Directory;
use super::directory_server_389::POLICY_REFERENCE;
use super::policy::folded;
use super::suffixes::is_within;

/// An account with its own policy, in a subtree that has one too.
#[derive(Debug, PartialEq, Eq)]
pub struct Overlap {
    pub subtree: String,
    account: String,
    own_policy: String,
}

/// Returns one account for each subtree, because one class of service covers all of its accounts.
pub fn overlaps(directory: &Directory) -> Vec<Overlap> {
    if !directory.kind.has_subtree_policies() || directory.policies.ignores_references {
        return Vec::new();
    }
    let policies: Vec<(String, String)> = directory.policies.dns().filter_map(|dn| Some((target(&dn)?, dn))).collect();
    let has_below = |dn: &String| policies.iter().any(|(other, _)| other != dn && is_within(other, dn));
    let mut found = BTreeMap::new();
    for (account, policy) in policies.iter().filter(|(dn, policy)| !has_below(dn) && !policy.contains("_subtree")) {
        let above = policies.iter().filter(|(subtree, _)| subtree != account && is_within(account, subtree));
        if let Some((subtree, _)) = above.max_by_key(|(subtree, _)| subtree.len()) {
            found.entry(subtree.clone()).or_insert((account.clone(), policy.clone()));
        }
    }
    found.into_iter().map(|(subtree, (account, own_policy))| Overlap { subtree, account, own_policy }).collect()
}

/// Returns `uid=a,dc=b` for the folded DN `cn=cn=nspwpolicyentry_user\2cuid=a\2cdc=b,cn=nspwpolicycontainer,dc=b`.
fn target(policy: &str) -> Option<String> {
    let (value, _) = policy.strip_prefix("cn=")?.split_once(",cn=nspwpolicycontainer,")?;
    let value = value.replace("\\3d", "=").replace("\\2c", ",").replace("\\5c", "\\");
    let (kind, dn) = value.split_once(',')?;
    kind.starts_with("cn=nspwpolicyentry").then(|| dn.to_owned())
}

impl Overlap {
    pub fn search(&self) -> Search {
        Search::of_entry(&self.account, &[POLICY_REFERENCE])
    }

    pub fn is_masked(&self, found: &[Entry]) -> bool {
        let mut shown = found.iter().filter_map(|entry| entry.text(POLICY_REFERENCE));
        shown.any(|dn| folded(dn) != self.own_policy.as_bytes())
    }
}

pub fn fix(subtree: &str) -> String {
    format!(
        "in cn=nsPwPolicy_CoS,{subtree}, replace the value of cosAttribute with `pwdpolicysubentry default \
         operational-default`"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::Kind;

    #[test]
    fn one_account_per_subtree_is_checked_for_whether_the_subtree_policy_masks_its_own_password_policy() {
        let policy = |kind: &str, dn: &str| {
            let escaped = dn.replace('=', "\\3D").replace(',', "\\2C");
            format!("cn=cn\\3DnsPwPolicyEntry_{kind}\\2C{escaped},cn=nsPwPolicyContainer,dc=x")
        };
        let mut directory = Directory::new(Kind::DirectoryServer389, None);
        for (kind, dn) in [
            ("subtree", "ou=people,dc=x"),
            ("subtree", "ou=guests,ou=people,dc=x"),
            ("user", "uid=a,ou=people,dc=x"),
            ("user", "uid=b,ou=people,dc=x"),
            ("user", "uid=c,ou=services,dc=x"),
        ] {
            directory.policies.add(&policy(kind, dn), None);
        }
        let [overlap] = &overlaps(&directory)[..] else { panic!("{:?}", overlaps(&directory)) };
        assert_eq!((&*overlap.subtree, &*overlap.account), ("ou=people,dc=x", "uid=a,ou=people,dc=x"));
        let showing =
            |dn: String| [Entry { dn: String::new(), attributes: vec![(POLICY_REFERENCE.into(), vec![dn.into()])] }];
        assert!(overlap.is_masked(&showing(policy("subtree", "ou=people,dc=x"))));
        assert!(!overlap.is_masked(&showing(policy("user", "uid=a,ou=people,dc=x"))) && !overlap.is_masked(&[]));
    }
}
