use std::sync::OnceLock;

use bindproxy_tests::domain::Domain;
use bindproxy_tests::front::{self, Entry};
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD, DOMAIN, Samba, unicode_password};

use super::{Counter, Directory, SERVICE_ACCOUNT_PASSWORD};
use crate::setup::{HOUR, Kind, Policy, Rights};

const RIGHTS: [Rights; 2] = [Rights::Full, Rights::NoPolicy];

pub(crate) struct Controllers {
    samba: Samba,
    domain: Option<Domain>,
}

/// Samba with its defaults, where the former password works for another hour.
pub(crate) fn one_controller() -> &'static Controllers {
    static SHARED: OnceLock<Controllers> = OnceLock::new();
    SHARED.get_or_init(|| Controllers { samba: start(60), domain: None })
}

/// At these controllers, the former password is rejected immediately.
pub(crate) fn three_controllers() -> &'static Controllers {
    static SHARED: OnceLock<Controllers> = OnceLock::new();
    SHARED.get_or_init(|| {
        let samba = start(0);
        Controllers { domain: Some(Domain::around(&samba)), samba }
    })
}

fn start(former_password_minutes: u32) -> Samba {
    let samba = Samba::start_quiet(former_password_minutes);
    let [full, _] = RIGHTS.map(|rights| samba.add_user(&rights.service_account(), SERVICE_ACCOUNT_PASSWORD));
    // Only administrators read an account's own policy.
    samba.modify(&Samba::dn("Domain Admins"), &[(Change::Add, "member", &[full.as_bytes()])]);
    samba
}

fn policy_dn(user: &str) -> String {
    format!("CN={user},CN=Password Settings Container,CN=System,{DOMAIN}")
}

/// Returns the lockout threshold, observation window, and lockout duration as Active Directory attribute values.
fn values(policy: Policy) -> [String; 3] {
    let interval = |seconds: u64| format!("-{seconds}0000000");
    let lock = policy.lock_seconds.map_or(i64::MIN.to_string(), interval);
    [policy.threshold.to_string(), interval(policy.window_seconds.unwrap_or(HOUR)), lock]
}

impl Directory for Controllers {
    fn kind(&self) -> Kind {
        if self.domain.is_some() { Kind::ThreeControllers } else { Kind::Samba }
    }

    /// Samba takes new passwords only with TLS.
    fn servers(&self) -> Vec<Endpoint> {
        self.domain.as_ref().map_or_else(|| vec![self.samba.ldaps()], |domain| domain.controllers().into())
    }

    fn administrator(&self) -> (&'static str, &'static str) {
        (ADMINISTRATOR, ADMINISTRATOR_PASSWORD)
    }

    fn dn(&self, user: &str) -> String {
        Samba::dn(user)
    }

    fn set_default(&self, admin: &mut Connection, policy: Policy) {
        let [threshold, window, lock] = values(policy);
        let attributes =
            [("lockoutThreshold", &*threshold), ("lockOutObservationWindow", &window), ("lockoutDuration", &lock)];
        front::replace(admin, DOMAIN, &attributes);
    }

    fn add_user(&self, admin: &mut Connection, user: &str, password: &str, own: Option<Policy>) {
        let dn = self.samba.add_user(user, password);
        let Some([threshold, window, lock]) = own.map(values) else { return };
        let attributes = [
            ("objectClass", "msDS-PasswordSettings"),
            ("msDS-PasswordSettingsPrecedence", "1"),
            ("msDS-PasswordReversibleEncryptionEnabled", "FALSE"),
            ("msDS-PasswordHistoryLength", "24"),
            ("msDS-PasswordComplexityEnabled", "FALSE"),
            ("msDS-MinimumPasswordLength", "1"),
            ("msDS-MinimumPasswordAge", "0"),
            ("msDS-MaximumPasswordAge", "-36288000000000"),
            ("msDS-LockoutThreshold", &threshold),
            ("msDS-LockoutObservationWindow", &window),
            ("msDS-LockoutDuration", &lock),
            ("msDS-PSOAppliesTo", &dn),
        ];
        front::add(admin, &policy_dn(user), &attributes);
    }

    fn entries(&self, user: &str) -> Vec<String> {
        vec![policy_dn(user), Samba::dn(user)]
    }

    /// With several controllers, returns the highest failure count that any of them shows.
    fn counter(&self, admin: &mut Connection, dn: &str, _: Policy) -> Counter {
        let entry = Entry::read(admin, dn, &["badPwdCount", "lockoutTime"]).unwrap();
        let local = self.domain.iter().flat_map(|domain| domain.local_failures(dn));
        let failures = local.fold(entry.number("badPwdCount").try_into().unwrap(), usize::max);
        Counter { failures: failures.try_into().unwrap(), has_locked: entry.number("lockoutTime") != 0 }
    }

    fn unlock(&self, admin: &mut Connection, dn: &str) {
        front::replace(admin, dn, &[("lockoutTime", "0")]);
    }

    fn names(&self, admin: &mut Connection, user: &str) -> Vec<String> {
        let dn = Samba::dn(user);
        let sid = admin.values(&dn, "objectSid").remove(0);
        let parts = sid[8..].chunks(4).map(|part| format!("-{}", u32::from_le_bytes(part.try_into().unwrap())));
        vec![
            dn.clone(),
            format!("{user}@example.test"),
            format!("EXAMPLE\\{user}"),
            format!("example.test/Users/{user}"),
            format!("{user}@example.test ").to_uppercase(),
            format!("s-1-5{}", parts.collect::<String>()),
            format!("example.test/Users\n{user}"),
            dn.to_lowercase().replace(',', ", "),
        ]
    }

    fn new_password(&self, dn: &str, old: Option<&str>, new: &str) -> Vec<u8> {
        let new = unicode_password(new);
        match old.map(unicode_password) {
            Some(old) => {
                request::modify(dn, &[(Change::Delete, "unicodePwd", &[&old]), (Change::Add, "unicodePwd", &[&new])])
            }
            None => request::modify(dn, &[(Change::Replace, "unicodePwd", &[&new])]),
        }
    }

    fn rights(&self) -> &'static [Rights] {
        &RIGHTS
    }
}
