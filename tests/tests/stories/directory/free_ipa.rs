use std::sync::Once;
use std::time::Duration;

use bindproxy_tests::directory_server_389::{MANAGER, MANAGER_PASSWORD};
use bindproxy_tests::free_ipa::{FreeIpa, GLOBAL_POLICY, LOGIN_ATTRIBUTES, POLICY_ATTRIBUTES, REALM};
use bindproxy_tests::front::{self, Entry};
use bindproxy_tests::ldap::{Connection, Endpoint};

use super::{Counter, Directory, SERVICE_ACCOUNT_PASSWORD, spellings};
use crate::setup::{HOUR, Kind, Policy, Rights};

/// There is no variant that hides the time of a password change, because every FreeIPA account may read it.
const RIGHTS: [Rights; 3] = [Rights::Full, Rights::NoPolicy, Rights::NoCounter];

pub(crate) fn shared() -> &'static FreeIpa {
    static SERVICE_ACCOUNTS: Once = Once::new();
    let ipa = FreeIpa::shared();
    SERVICE_ACCOUNTS.call_once(|| {
        for rights in RIGHTS {
            let service_account = ipa.add_user(&rights.service_account(), SERVICE_ACCOUNT_PASSWORD);
            for (attributes, unless) in [(LOGIN_ATTRIBUTES, Rights::NoCounter), (POLICY_ATTRIBUTES, Rights::NoPolicy)] {
                if rights != unless {
                    ipa.permit(&service_account, attributes);
                }
            }
        }
    });
    ipa
}

impl Directory for FreeIpa {
    fn kind(&self) -> Kind {
        Kind::FreeIpa
    }

    fn servers(&self) -> Vec<Endpoint> {
        vec![self.endpoint()]
    }

    fn administrator(&self) -> (&'static str, &'static str) {
        (MANAGER, MANAGER_PASSWORD)
    }

    fn dn(&self, user: &str) -> String {
        FreeIpa::dn(user)
    }

    fn set_default(&self, admin: &mut Connection, policy: Policy) {
        let attributes = [
            ("krbPwdMaxFailure", &*policy.threshold.to_string()),
            ("krbPwdFailureCountInterval", &policy.window_seconds.unwrap_or(HOUR).to_string()),
            ("krbPwdLockoutDuration", &policy.lock_seconds.unwrap_or(0).to_string()),
        ];
        front::replace(admin, GLOBAL_POLICY, &attributes);
    }

    fn add_user(&self, admin: &mut Connection, user: &str, password: &str, own: Option<Policy>) {
        let dn = FreeIpa::add_user(self, user, password);
        if let Some(Policy { threshold, window_seconds, lock_seconds }) = own {
            let policy = self.add_policy(user, threshold, window_seconds.unwrap_or(HOUR), lock_seconds.unwrap_or(0));
            front::replace(admin, &dn, &[("krbPwdPolicyReference", &policy)]);
        }
    }

    fn entries(&self, user: &str) -> Vec<String> {
        vec![FreeIpa::dn(user), FreeIpa::compat_dn(user), format!("cn={user},{REALM}")]
    }

    fn counter(&self, admin: &mut Connection, dn: &str, policy: Policy) -> Counter {
        // Wait for longer than FreeIPA's lockout plugin may take to update the failure count.
        std::thread::sleep(Duration::from_millis(30));
        let entry = Entry::read(admin, dn, &["krbLoginFailedCount"]).unwrap();
        let failures = entry.number("krbLoginFailedCount").try_into().unwrap();
        Counter { failures, has_locked: failures >= policy.threshold }
    }

    fn unlock(&self, _: &mut Connection, dn: &str) {
        FreeIpa::unlock(self, dn);
    }

    fn names(&self, _: &mut Connection, user: &str) -> Vec<String> {
        let mut names = spellings(&FreeIpa::dn(user));
        names.insert(1, FreeIpa::compat_dn(user));
        names.push(FreeIpa::compat_dn(user).to_uppercase());
        names
    }

    fn rights(&self) -> &'static [Rights] {
        &RIGHTS
    }
}
