//! The accounts that FreeIPA keeps for applications, below `cn=sysaccounts`.
//!
//! It never locks them, but shows them only with a permission of their own. Without that the proxy cannot tell that they
//! are exempt, and the soft lockout holds an application's right password back after a few wrong ones.

use bindproxy_codec::search::{Entry, Filter, Scope, Search, names};

const ID: &str = "nsUniqueId";

/// Returns the search for one such account. `dn` is that of any entry of the directory.
pub fn search(dn: &str) -> Option<Search> {
    Some(Search {
        base: container(&suffix_of(dn)?),
        scope: Scope::Subtree,
        filter: Filter::all([Filter::equals("objectClass", "simpleSecurityObject"), Filter::present(ID)]),
        attributes: names(&[ID]),
        size_limit: 1,
    })
}

pub fn is_readable(entry: &Entry) -> bool {
    !entry.values(ID).is_empty()
}

/// Returns the commands that add the permission to the privilege `bindproxy`. `dn` is that of any entry of the directory.
pub fn permission(dn: &str) -> String {
    let container = container(suffix_of(dn).as_deref().unwrap_or("SUFFIX"));
    format!(
        "ipa permission-add bindproxy --subtree={container} --right=read --right=search --attrs=objectclass \
         --attrs=nsuniqueid --attrs=modifytimestamp --attrs=nsaccountlock; \
         ipa privilege-add-permission bindproxy --permissions=bindproxy"
    )
}

fn container(suffix: &str) -> String {
    format!("cn=sysaccounts,cn=etc,{suffix}")
}

/// FreeIPA makes its suffix of the labels of its realm. Nothing else is taken, because it goes into a shell command.
fn suffix_of(dn: &str) -> Option<String> {
    let dn = dn.to_ascii_lowercase();
    let parts: Vec<&str> = dn.split(',').map(str::trim).skip_while(|part| !part.starts_with("dc=")).collect();
    let suffix = parts.join(",");
    let is_plain = suffix.chars().all(|letter| letter.is_ascii_alphanumeric() || "=,-_".contains(letter));
    (is_plain && !suffix.is_empty()).then_some(suffix)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_has_the_suffix_if_that_is_safe_in_a_shell() {
        for (dn, suffix) in [
            ("uid=bindproxy,cn=sysaccounts,cn=etc,dc=example,dc=org", "dc=example,dc=org"),
            ("DC=my-corp, DC=example", "dc=my-corp,dc=example"),
            ("cn=Directory Manager", "SUFFIX"),
            ("uid=a,dc=$(id),dc=org", "SUFFIX"),
        ] {
            assert!(permission(dn).contains(&format!(" --subtree=cn=sysaccounts,cn=etc,{suffix} ")), "{dn}");
        }
    }
}
