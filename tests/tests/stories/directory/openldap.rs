use std::sync::OnceLock;

use bindproxy_tests::front::{self, Entry};
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, SUFFIX, Settings, Slapd};

use super::{Counter, Directory, SERVICE_ACCOUNT_PASSWORD};
use crate::setup::{Kind, Policy, Rights};

pub(crate) fn shared() -> &'static Slapd {
    static SHARED: OnceLock<Slapd> = OnceLock::new();
    SHARED.get_or_init(|| start(Settings::default()))
}

/// A slapd whose clock is five minutes behind.
pub(crate) fn behind() -> &'static Slapd {
    static SHARED: OnceLock<Slapd> = OnceLock::new();
    SHARED.get_or_init(|| start(Settings { clock_lead: -300, ..Settings::default() }))
}

/// Starts a slapd with the service accounts.
pub(crate) fn start(settings: Settings) -> Slapd {
    let hide = |what: &str, rights: Rights| {
        format!("to {what} by dn.exact={} none by * break", Slapd::dn(&rights.service_account()))
    };
    let access = vec![
        hide(&format!("dn.subtree=ou=policies,{SUFFIX}"), Rights::NoPolicy),
        hide("attrs=pwdFailureTime", Rights::NoCounter),
        hide("attrs=pwdChangedTime", Rights::NoChange),
        "to * by * read".to_owned(),
    ];
    // Only `cn=config` tells which of several policies is the default.
    let global = "database config\naccess to * by dn.regex=^uid=reader-nopolicy, none by users read";
    let slapd = Slapd::start(&Settings { access, global, ..settings });
    front::replace(&mut slapd.admin(), &policy_dn("default"), &[("pwdMustChange", "FALSE")]);
    Rights::ALL.iter().for_each(|rights| drop(slapd.add_user(&rights.service_account(), SERVICE_ACCOUNT_PASSWORD)));
    slapd
}

fn policy_dn(name: &str) -> String {
    format!("cn={name},ou=policies,{SUFFIX}")
}

fn write(admin: &mut Connection, dn: &str, policy: Policy) {
    let attributes = [
        ("pwdLockout", "TRUE"),
        ("pwdMaxFailure", &policy.threshold.to_string()),
        ("pwdFailureCountInterval", &policy.window_seconds.unwrap_or(0).to_string()),
        ("pwdLockoutDuration", &policy.lock_seconds.unwrap_or(0).to_string()),
    ];
    front::replace(admin, dn, &attributes);
}

impl Directory for Slapd {
    fn kind(&self) -> Kind {
        Kind::OpenLdap
    }

    fn has_wrong_clock(&self) -> bool {
        self.clock_lead() != 0
    }

    fn servers(&self) -> Vec<Endpoint> {
        vec![self.endpoint()]
    }

    fn administrator(&self) -> (&'static str, &'static str) {
        (ADMIN, ADMIN_PASSWORD)
    }

    fn dn(&self, user: &str) -> String {
        Slapd::dn(user)
    }

    fn set_default(&self, admin: &mut Connection, policy: Policy) {
        write(admin, &policy_dn("default"), policy);
    }

    fn add_user(&self, admin: &mut Connection, user: &str, password: &str, own: Option<Policy>) {
        let Some(own) = own else { return drop(Slapd::add_user(self, user, password)) };
        let attributes = [("objectClass", "device"), ("objectClass", "pwdPolicy"), ("pwdAttribute", "userPassword")];
        front::add(admin, &policy_dn(user), &attributes);
        write(admin, &policy_dn(user), own);
        self.add_user_with(user, password, &[("pwdPolicySubentry", &policy_dn(user))]);
    }

    fn entries(&self, user: &str) -> Vec<String> {
        vec![Slapd::dn(user), policy_dn(user)]
    }

    fn counter(&self, admin: &mut Connection, dn: &str, _: Policy) -> Counter {
        let entry = Entry::read(admin, dn, &["pwdFailureTime", "pwdAccountLockedTime"]).unwrap();
        let failures = entry.values("pwdFailureTime").len().try_into().unwrap();
        Counter { failures, has_locked: entry.text("pwdAccountLockedTime").is_some() }
    }

    /// slapd's ppolicy overlay removes the failures together with the lock.
    fn unlock(&self, admin: &mut Connection, dn: &str) {
        let unlock = request::modify(dn, &[(Change::Delete, "pwdAccountLockedTime", &[])]);
        assert!(matches!(admin.ask(&unlock).code(), 0 | 16), "16 if it was not locked");
    }
}

/// The shared slapd, and a second one that gets each new account but none of its later changes.
pub(crate) struct WithStandby(Slapd);

impl WithStandby {
    pub(crate) fn shared() -> &'static Self {
        static SHARED: OnceLock<WithStandby> = OnceLock::new();
        SHARED.get_or_init(|| Self(start(Settings::default())))
    }
}

impl Directory for WithStandby {
    fn kind(&self) -> Kind {
        Kind::OpenLdap
    }

    fn servers(&self) -> Vec<Endpoint> {
        vec![shared().endpoint(), self.0.endpoint()]
    }

    fn administrator(&self) -> (&'static str, &'static str) {
        shared().administrator()
    }

    fn dn(&self, user: &str) -> String {
        Slapd::dn(user)
    }

    fn set_default(&self, admin: &mut Connection, policy: Policy) {
        shared().set_default(admin, policy);
    }

    fn add_user(&self, admin: &mut Connection, user: &str, password: &str, own: Option<Policy>) {
        Directory::add_user(shared(), admin, user, password, own);
        Directory::add_user(&self.0, &mut self.0.admin(), user, password, own);
    }

    fn entries(&self, user: &str) -> Vec<String> {
        shared().entries(user)
    }

    fn counter(&self, admin: &mut Connection, dn: &str, policy: Policy) -> Counter {
        shared().counter(admin, dn, policy)
    }

    fn unlock(&self, admin: &mut Connection, dn: &str) {
        Directory::unlock(shared(), admin, dn);
    }
}
