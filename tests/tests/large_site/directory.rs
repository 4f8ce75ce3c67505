//! The site's slapd, with its people and its lockout policy.

use bindproxy_tests::request::{self, Change, Scope};
use bindproxy_tests::slapd::{Evidence, PEOPLE, SUFFIX, Settings, Slapd};

pub(crate) const THRESHOLD: usize = 5;
pub(crate) const SERVICE_ACCOUNT: &str = "bindproxy";
pub(crate) const HELP_DESK: &str = "helpdesk";
/// The password of [`SERVICE_ACCOUNT`] and [`HELP_DESK`].
pub(crate) const STAFF_PASSWORD: &str = "right";
pub(crate) const LOCK_INDEX: &str = "pwdAccountLockedTime eq,pres";

#[derive(Clone, Copy)]
pub(crate) struct Person(pub(crate) usize);

impl Person {
    pub(crate) fn login(self) -> String {
        format!("u{:06}", self.0)
    }

    pub(crate) fn dn(self) -> String {
        Slapd::dn(&self.login())
    }

    pub(crate) fn first_password(self) -> String {
        format!("winter-{}", self.0)
    }

    pub(crate) fn second_password(self) -> String {
        format!("summer-{}", self.0)
    }

    fn entry(self) -> String {
        format!(
            "dn: {dn}\nobjectClass: inetOrgPerson\nuid: {login}\ncn: Person {number}\nsn: {number}\n\
             displayName: Person {number}\nmail: {login}@example.org\nuserPassword: {password}\n\
             pwdChangedTime: 20240101000000Z\n\n",
            dn = self.dn(),
            login = self.login(),
            number = self.0,
            password = self.first_password(),
        )
    }
}

pub(crate) fn settings() -> Settings {
    Settings {
        indexes: vec!["cn,mail,displayName eq", LOCK_INDEX],
        evidence: Evidence::Counters,
        ..Settings::default()
    }
}

/// Starts a directory whose failures and lockouts outlast the run, so that the speed of the run does not affect which
/// accounts are locked, or how often.
pub(crate) fn start(accounts: usize) -> Slapd {
    let entries = (0..accounts).map(|number| Person(number).entry()).collect();
    let slapd = Slapd::start(&Settings { entries, ..settings() });
    for (attribute, value) in [
        ("pwdMaxFailure", THRESHOLD.to_string().as_str()),
        ("pwdFailureCountInterval", "3600"),
        ("pwdLockoutDuration", "3600"),
        ("pwdMaxAge", "0"),
        ("pwdMustChange", "FALSE"),
    ] {
        slapd.modify(&format!("cn=default,ou=policies,{SUFFIX}"), &[(Change::Replace, attribute, &[value.as_bytes()])]);
    }
    slapd.add_user(SERVICE_ACCOUNT, STAFF_PASSWORD);
    slapd.add_user(HELP_DESK, STAFF_PASSWORD);
    slapd
}

/// Gives the first `users` people their second password, without a proxy seeing it.
pub(crate) fn change_passwords(slapd: &Slapd, users: usize) {
    let mut admin = slapd.admin();
    for user in (0..users).map(Person) {
        assert_eq!(admin.ask(&request::replace_password(&user.dn(), &user.second_password())).code(), 0);
    }
}

pub(crate) fn locks(slapd: &Slapd) -> usize {
    count_values(slapd, "pwdAccountLockedTime")
}

pub(crate) fn failures(slapd: &Slapd) -> usize {
    count_values(slapd, "pwdFailureTime")
}

fn count_values(slapd: &Slapd, attribute: &str) -> usize {
    let search = request::search(PEOPLE, Scope::One, &request::present(attribute), &[attribute], 0);
    let mut entries = slapd.admin().call(&search);
    assert_eq!(entries.pop().expect("a result").code(), 0);
    entries.iter().map(|entry| entry.values(attribute).len()).sum()
}
