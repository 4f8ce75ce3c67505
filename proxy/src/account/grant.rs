//! The access rules that let an account read the state of the others, ready to be copied.

use super::kind::Kind;

/// Returns what to do at the directory so that `reader` can read the state of accounts. Empty means anonymous.
#[must_use]
pub fn advice(kind: Kind, reader: &str) -> String {
    match kind {
        Kind::OpenLdap => format!(
            "if no password was ever changed, change one; else put this rule before the others of the database \
             (olcAccess): {}",
            rule(kind, reader)
        ),
        Kind::DirectoryServer389 | Kind::FreeIpa => {
            format!("add this to the entry above the accounts: aci: {}", rule(kind, reader))
        }
        Kind::ActiveDirectory if reader.is_empty() => {
            "Active Directory shows accounts to no anonymous client: write directory.bindDN and directory.passwordFile"
                .to_owned()
        }
        Kind::ActiveDirectory => format!("let the account read the others: {}", rule(kind, reader)),
    }
}

/// Returns the rule in the directory's own language: the value of `olcAccess` or `aci`, or a command.
#[must_use]
pub fn rule(kind: Kind, reader: &str) -> String {
    match kind {
        Kind::OpenLdap => {
            let who = if reader.is_empty() { "anonymous".to_owned() } else { format!("dn.exact=\"{reader}\"") };
            format!(
                "to attrs=entry,objectClass,entryUUID,pwdChangedTime,pwdFailureTime,pwdAccountLockedTime,pwdReset,\
                 pwdLockout,pwdMaxFailure,pwdFailureCountInterval,pwdLockoutDuration,pwdMaxAge,pwdMaxIdle,\
                 pwdPolicySubentry,pwdStartTime,pwdEndTime,pwdLastSuccess,pwdAccountTmpLockoutEnd by {who} read by * break"
            )
        }
        Kind::DirectoryServer389 | Kind::FreeIpa => {
            let who = if reader.is_empty() { "anyone" } else { reader };
            format!(
                "(targetattr=\"objectClass || uid || nsUniqueId || modifyTimestamp || pwdUpdateTime || \
                 passwordRetryCount || retryCountResetTime || accountUnlockTime || nsAccountLock || passwordExpirationTime\")(version 3.0; acl \"bindproxy\"; \
                 allow (read,search,compare) userdn=\"ldap:///{who}\";)"
            )
        }
        Kind::ActiveDirectory => format!("dsacls DOMAIN_DN /I:S /G \"{reader}:RP;;user\""),
    }
}
