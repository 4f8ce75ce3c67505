use std::sync::LazyLock;

use bindproxy_core::account::{self, grant};
use bindproxy_tests::front::{self, Entry};
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::opendj::{DEFAULT_POLICY, MANAGER, MANAGER_PASSWORD, OpenDj};

use super::{Counter, Directory, SERVICE_ACCOUNT_PASSWORD};
use crate::setup::{Kind, Policy, Rights};

pub(crate) static SHARED: LazyLock<OpenDj> = LazyLock::new(|| {
    let server = OpenDj::start();
    for rights in Rights::ALL {
        let service_account = server.add_user(&rights.service_account(), SERVICE_ACCOUNT_PASSWORD, &[]);
        server.add_aci(&grant::rule(account::Kind::OpenDj, &grant::Grantee::usual(&service_account)));
        if rights != Rights::NoPolicy {
            server.replace(&service_account, &[("ds-privilege-name", "config-read")]);
        }
        let hidden = match rights {
            Rights::Full => continue,
            Rights::NoPolicy => "pwdMaxFailure",
            Rights::NoCounter => "pwdFailureTime",
            Rights::NoChange => "pwdChangedTime",
        };
        server.add_aci(&format!(
            r#"(targetattr="{hidden}")(version 3.0; acl "hide"; deny (read,search,compare) userdn="ldap:///{service_account}";)"#
        ));
    }
    server
});

impl Directory for OpenDj {
    fn kind(&self) -> Kind {
        Kind::OpenDj
    }

    fn servers(&self) -> Vec<Endpoint> {
        vec![self.endpoint()]
    }

    fn administrator(&self) -> (&'static str, &'static str) {
        (MANAGER, MANAGER_PASSWORD)
    }

    fn dn(&self, user: &str) -> String {
        OpenDj::dn(user)
    }

    fn set_default(&self, admin: &mut Connection, policy: Policy) {
        let attributes: [(&str, &str); 3] = [
            ("ds-cfg-lockout-failure-count", &policy.threshold.to_string()),
            ("ds-cfg-lockout-failure-expiration-interval", &format!("{} s", policy.window_seconds.unwrap_or(0))),
            ("ds-cfg-lockout-duration", &format!("{} seconds", policy.lock_seconds.unwrap_or(0))),
        ];
        front::replace(admin, DEFAULT_POLICY, &attributes);
    }

    fn add_user(&self, _: &mut Connection, user: &str, password: &str, own: Option<Policy>) {
        OpenDj::add_user(self, user, password, &[]);
        let Some(own) = own else { return };
        let settings: [(&str, &str); 3] = [
            ("pwdMaxFailure", &own.threshold.to_string()),
            ("pwdFailureCountInterval", &own.window_seconds.unwrap_or(0).to_string()),
            ("pwdLockoutDuration", &own.lock_seconds.unwrap_or(0).to_string()),
        ];
        self.add_subentry(user, &settings);
    }

    fn entries(&self, user: &str) -> Vec<String> {
        vec![OpenDj::dn(user), OpenDj::subentry_dn(user)]
    }

    /// Concurrent failures can reach the threshold without an attribute that marks the lockout.
    fn counter(&self, admin: &mut Connection, dn: &str, policy: Policy) -> Counter {
        let entry = Entry::read(admin, dn, &["pwdFailureTime", "pwdAccountLockedTime"]).unwrap();
        let failures = entry.values("pwdFailureTime").len().try_into().unwrap();
        Counter { failures, has_locked: failures >= policy.threshold || entry.text("pwdAccountLockedTime").is_some() }
    }

    fn unlock(&self, _: &mut Connection, dn: &str) {
        OpenDj::unlock(self, dn);
    }
}
