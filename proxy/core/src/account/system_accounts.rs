//! The accounts that FreeIPA keeps for applications, below `cn=sysaccounts`.
//!
//! FreeIPA never locks these accounts, but reading them requires a separate permission. Without it, the proxy cannot
//! tell that they are exempt, and soft lockout throttles an application's correct password after a few incorrect ones.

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

/// FreeIPA builds its suffix from the labels of its realm. No other form is accepted, because the suffix goes into a
/// shell command.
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
    fn the_permission_command_includes_the_suffix_only_if_it_is_shell_safe() {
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
