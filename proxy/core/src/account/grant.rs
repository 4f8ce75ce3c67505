//! The access rules that let an account read the state of the others, ready to be copied.

use super::kind::Kind;
use super::{directory_server_389, system_accounts};

/// Returns what to do at the directory so that `reader` can read the state of accounts. Empty means anonymous.
pub fn advice(kind: Kind, reader: &str) -> String {
    let rule = rule(kind, reader);
    match kind {
        Kind::OpenLdap => {
            format!("load the overlay ppolicy, and put this rule before the others of the database (olcAccess): {rule}")
        }
        Kind::DirectoryServer389 => format!("add this to the entry above the accounts: aci: {rule}"),
        Kind::FreeIpa | Kind::ActiveDirectory if reader.is_empty() => {
            let product = if kind == Kind::FreeIpa { "FreeIPA" } else { "Active Directory" };
            format!(
                "{product} shows accounts to no anonymous client: write directory.bindDN and directory.passwordFile"
            )
        }
        Kind::FreeIpa => format!("make {reader} a member of the role that these commands create: {rule}"),
        Kind::ActiveDirectory => format!(
            "use port 389 or 636, because the global catalog does not have the state, and let the account read the \
             others: {rule}"
        ),
    }
}

/// Returns what to do so that `reader` can read the policies. `is_default_missing` says that the default policy cannot
/// be read either.
pub fn policy_advice(kind: Kind, reader: &str, is_default_missing: bool) -> String {
    const COVER: &str = "write the strictest such policy as lockoutPolicy, with coversHidden: true";
    match kind {
        Kind::DirectoryServer389 if is_default_missing => {
            format!("write lockoutPolicy, or add this to cn=config: aci: {}", configuration_rule(reader))
        }
        _ if is_default_missing => format!("write lockoutPolicy, or {}", advice(kind, reader)),
        Kind::ActiveDirectory => format!(
            "{COVER}, or let the account read the fine-grained password policies: dsacls \"CN=Password Settings \
             Container,CN=System,DOMAIN_DN\" /I:T /G \"{reader}:GR\""
        ),
        Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa => format!("{COVER}, or {}", advice(kind, reader)),
    }
}

/// Returns the `aci` with which 389 DS shows the policy in `cn=config`.
pub fn configuration_rule(reader: &str) -> String {
    aci(
        &[&["objectClass", directory_server_389::LOCAL_POLICIES], directory_server_389::POLICY_ATTRIBUTES].concat(),
        reader,
    )
}

fn aci(attributes: &[&str], reader: &str) -> String {
    let (attributes, who) = (attributes.join(" || "), if reader.is_empty() { "anyone" } else { reader });
    format!(
        "(targetattr=\"{attributes}\")(version 3.0; acl \"bindproxy\"; allow (read,search,compare) \
         userdn=\"ldap:///{who}\";)"
    )
}

/// Returns the rule in the directory's own language: the value of `olcAccess` or `aci`, or a command.
pub fn rule(kind: Kind, reader: &str) -> String {
    match kind {
        Kind::OpenLdap => {
            let who = if reader.is_empty() { "anonymous".to_owned() } else { format!("dn.exact=\"{reader}\"") };
            format!(
                "to attrs=entry,objectClass,entryUUID,pwdChangedTime,pwdFailureTime,pwdAccountLockedTime,pwdReset,\
                 pwdLockout,pwdMaxFailure,pwdFailureCountInterval,pwdLockoutDuration,pwdMaxAge,pwdMaxIdle,\
                 pwdPolicySubentry,pwdStartTime,pwdEndTime,pwdLastSuccess,pwdAccountTmpLockoutEnd,modifyTimestamp \
                 by {who} read by * break"
            )
        }
        Kind::DirectoryServer389 => aci(
            &[&["objectClass", "uid"], directory_server_389::STATE_ATTRIBUTES, directory_server_389::POLICY_ATTRIBUTES]
                .concat(),
            reader,
        ),
        Kind::FreeIpa => format!(
            "ipa privilege-add bindproxy; ipa privilege-add-permission bindproxy \
             --permissions='System: Read User Kerberos Login Attributes' \
             --permissions='System: Read Group Password Policy'; {}; ipa role-add bindproxy; \
             ipa role-add-privilege bindproxy --privileges=bindproxy",
            system_accounts::permission(reader)
        ),
        Kind::ActiveDirectory => format!("dsacls DOMAIN_DN /I:S /G \"{reader}:RP;;user\""),
    }
}
