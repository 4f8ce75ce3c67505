//! Decides which base DNs and naming contexts should hold accounts.

use bindproxy_codec::dn::Dn;
use bindproxy_codec::search::{Entry, Search};

use super::directory::Directory;
use super::policy_discovery::dns_name;

const HAS_SUBORDINATES: &str = "hasSubordinates";

/// Returns true if `dn` is `base` or below it.
pub fn is_within(dn: &str, base: &str) -> bool {
    Dn::parse(dn).zip(Dn::parse(base)).is_some_and(|(dn, base)| dn.is_within(&base))
}

pub fn is_in_bases(dn: &str, directory: &Directory) -> bool {
    directory.base_dns.iter().any(|base| is_within(dn, base))
}

/// Returns true if `directory.baseDNs` leaves out a part of the directory that may hold accounts.
pub(super) fn excludes_accounts(directory: &Directory) -> bool {
    let is_domain = |context: &str| dns_name(context).eq_ignore_ascii_case(&directory.domain.dns);
    let may_hold_accounts =
        |context: &str| if directory.kind.takes_login_names() { is_domain(context) } else { !is_internal(context) };
    let mut contexts = directory.naming_contexts.iter().filter(|context| may_hold_accounts(context));
    directory.has_configured_bases && contexts.any(|context| !is_in_bases(context, directory))
}

/// Servers keep their logs and settings in naming contexts such as `cn=accesslog` and `cn=changelog`.
fn is_internal(context: &str) -> bool {
    Dn::parse(context).is_none_or(|dn| dn.folded().as_bytes().starts_with(b"cn="))
}

/// Returns the naming contexts that no search of the proxy covers, although they may hold accounts.
pub fn omitted(directory: &Directory) -> Vec<&String> {
    let overlaps =
        |context: &str| directory.base_dns.iter().any(|base| is_within(base, context) || is_within(context, base));
    let contexts = directory.naming_contexts.iter().filter(|_| directory.kind.has_independent_suffixes());
    contexts.filter(|context| !is_internal(context) && !overlaps(context)).collect()
}

/// Returns false if there is another reason to search `base`: it is internal, or it is a container with policies or
/// with the service account.
pub fn should_have_accounts(base: &str, directory: &Directory, service_account: &str) -> bool {
    if directory.naming_contexts.iter().any(|context| is_within(context, base)) {
        return !is_internal(base);
    }
    !is_within(service_account, base) && !directory.policies.dns().any(|policy| is_within(&policy, base))
}

pub fn emptiness_search(base: &str) -> Search {
    Search::of_entry(base, &[HAS_SUBORDINATES])
}

/// Returns true if the result of [`emptiness_search`] proves that no account is hidden there.
pub fn is_empty(found: &[Entry]) -> bool {
    found.iter().any(|entry| entry.has_value(HAS_SUBORDINATES, "FALSE"))
}
