use std::sync::OnceLock;

use bindproxy_tests::directory_server_389::{DirectoryServer389, MANAGER, MANAGER_PASSWORD, PEOPLE};
use bindproxy_tests::front::{self, Entry};
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::request::{self, Change};

use super::{Counter, Directory, SERVICE_ACCOUNT_PASSWORD};
use crate::setup::{HOUR, Kind, Policy, Rights};

const SUFFIX: &str = "dc=example,dc=org";
const ACCOUNT: &str = "objectClass || uid || cn || nsUniqueId || accountUnlockTime || nsAccountLock || \
                       passwordExpirationTime || pwdPolicySubentry";
const COUNTER: &str = "passwordRetryCount || retryCountResetTime";
const CHANGE: &str = "pwdUpdateTime || modifyTimestamp";
const POLICY: &str = "passwordLockout || passwordMaxFailure || passwordResetFailureCount || passwordLockoutDuration || \
                      passwordUnlock || passwordTrackUpdateTime || nsslapd-pwpolicy-local || passwordIsGlobalPolicy";

pub(crate) fn shared() -> &'static DirectoryServer389 {
    static SHARED: OnceLock<DirectoryServer389> = OnceLock::new();
    SHARED.get_or_init(start)
}

fn start() -> DirectoryServer389 {
    let server = DirectoryServer389::start_without_tls();
    server.turn_access_log_off();
    front::replace(&mut server.admin(), "cn=config", &[("nsslapd-pwpolicy-local", "on")]);
    for rights in Rights::ALL {
        let service_account = server.add_user(&rights.service_account(), SERVICE_ACCOUNT_PASSWORD);
        for (base, attributes, unless) in [
            (SUFFIX, ACCOUNT, None),
            (SUFFIX, COUNTER, Some(Rights::NoCounter)),
            (SUFFIX, CHANGE, Some(Rights::NoChange)),
            (SUFFIX, POLICY, Some(Rights::NoPolicy)),
            ("cn=config", &format!("objectClass || {POLICY}"), Some(Rights::NoPolicy)),
        ] {
            let rule = format!(
                r#"(targetattr="{attributes}")(version 3.0; acl "read"; allow (read,search,compare) userdn="ldap:///{service_account}";)"#
            );
            if unless != Some(rights) {
                server.modify(base, &[(Change::Add, "aci", &[rule.as_bytes()])]);
            }
        }
    }
    server
}

fn policy_dn(user: &str) -> String {
    format!("cn=policy-of-{user},{PEOPLE}")
}

fn write(admin: &mut Connection, dn: &str, policy: Policy) {
    let attributes = [
        ("passwordLockout", "on"),
        ("passwordMaxFailure", &policy.threshold.to_string()),
        ("passwordResetFailureCount", &policy.window_seconds.unwrap_or(HOUR).to_string()),
        ("passwordLockoutDuration", &policy.lock_seconds.unwrap_or(HOUR).to_string()),
        ("passwordUnlock", if policy.lock_seconds.is_some() { "on" } else { "off" }),
    ];
    front::replace(admin, dn, &attributes);
}

impl Directory for DirectoryServer389 {
    fn kind(&self) -> Kind {
        Kind::DirectoryServer389
    }

    fn servers(&self) -> Vec<Endpoint> {
        vec![self.endpoint()]
    }

    fn administrator(&self) -> (&'static str, &'static str) {
        (MANAGER, MANAGER_PASSWORD)
    }

    fn dn(&self, user: &str) -> String {
        DirectoryServer389::dn(user)
    }

    fn set_default(&self, admin: &mut Connection, policy: Policy) {
        write(admin, "cn=config", policy);
    }

    fn add_user(&self, admin: &mut Connection, user: &str, password: &str, own: Option<Policy>) {
        let dn = DirectoryServer389::add_user(self, user, password);
        let Some(own) = own else { return };
        let attributes = [
            ("objectClass", "ldapSubEntry"),
            ("objectClass", "passwordPolicy"),
            ("passwordTrackUpdateTime", "on"),
            ("passwordChange", "on"),
            ("passwordStorageScheme", "SSHA512"),
        ];
        front::add(admin, &policy_dn(user), &attributes);
        write(admin, &policy_dn(user), own);
        front::replace(admin, &dn, &[("pwdPolicySubentry", &policy_dn(user))]);
    }

    fn entries(&self, user: &str) -> Vec<String> {
        vec![DirectoryServer389::dn(user), policy_dn(user)]
    }

    fn counter(&self, admin: &mut Connection, dn: &str, policy: Policy) -> Counter {
        let entry = Entry::read(admin, dn, &["passwordRetryCount"]).unwrap();
        let failures = entry.number("passwordRetryCount").try_into().unwrap();
        Counter { failures, has_locked: failures >= policy.threshold }
    }

    fn unlock(&self, admin: &mut Connection, dn: &str) {
        let changes = ["accountUnlockTime", "passwordRetryCount"].map(|name| (Change::Replace, name, [].as_slice()));
        assert_eq!(admin.ask(&request::modify(dn, &changes)).code(), 0);
    }
}
