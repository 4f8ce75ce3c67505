//! Rules for LDAP filters that were copied from the settings of another program.

use crate::problem::Report;

/// Warns about a placeholder for the login name, as in `(uid=%s)`. bindproxy takes it literally, so the filter matches
/// no user.
pub(super) fn check_placeholders(path: &str, filter: &str, remedy: &str, report: &mut Report) {
    if let Some(placeholder) = placeholder_in(filter) {
        let cause = format!("`{}` looks like a placeholder, but is searched for literally", placeholder.escape_debug());
        report.warning(path, &[], cause, remedy);
    }
}

/// A placeholder stands for a whole value, or for a whole part of a DN, an address or a substring filter.
fn placeholder_in(filter: &str) -> Option<&str> {
    // `{SASL}` and similar prefixes name the scheme of a stored password, and are not placeholders.
    let assertions = filter.split(['(', ')']).filter(|item| !item.to_ascii_lowercase().starts_with("userpassword"));
    let values = assertions.filter_map(|item| Some(item.split_once('=')?.1));
    values.flat_map(|value| value.split(['=', '*', '@', ','])).map(str::trim).find(|part| is_placeholder(part))
}

fn is_placeholder(part: &str) -> bool {
    let (first, last) = (part.chars().next(), part.chars().next_back());
    let name = part.trim_matches(|c| "%$#{}[]<> .".contains(c));
    let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "_.:|[]".contains(c));
    match (first, last) {
        (Some('%' | '$'), _) | (Some('{'), Some('}')) | (Some('['), Some(']')) | (Some('<'), Some('>')) => is_name,
        (Some('#'), Some('#')) => is_name,
        _ => part == "?",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_from_other_programs_are_detected() {
        let all =
            "%s %u %[1]s %{user} %uid %USERNAME% {0} {login} {{username}} {{.Username}} ${user} $login ? <user> #uid#";
        for placeholder in all.split(' ') {
            for filter in ["(uid=X)", "(&(objectClass=person)(|(mail=X@corp)(a=b)))", "(cn=*X*)", "(member=uid=X,o=a)"]
            {
                assert_eq!(placeholder_in(&filter.replace('X', placeholder)), Some(placeholder), "{filter}");
            }
        }
    }

    #[test]
    fn ordinary_values_are_not_mistaken_for_placeholders() {
        for filter in [
            "(objectClass=person)",
            "(!(sAMAccountName=*$))",
            "(!(sAMAccountName=$DUPLICATE-*))",
            "(!(cn=SystemMailbox{*}))",
            "(cn={31B2F340-016D-11D2-945F-00C04FB984F9})",
            "(userPassword={SASL}*)",
            "(description=100% remote)",
            "(memberOf=cn=#All Staff,dc=corp)",
            "(userAccountControl:1.2.840.113556.1.4.803:=2)",
        ] {
            assert_eq!(placeholder_in(filter), None, "{filter}");
        }
    }
}
