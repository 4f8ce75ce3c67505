use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, saslauthd};

use super::{Expected, Layout, Running, cleartext};
use crate::PASSWORD;

pub(super) const SECOND: &str = "o=partners";
pub(super) const POLICY: &str = "cn=default,ou=policies,dc=example,dc=org";

pub(super) struct Site {
    pub(super) slapd: Slapd,
    pub(super) service_account: String,
    files: Scratch,
}

/// Returns the settings for a second database, with these rights to its entries.
fn second_database(files: &Scratch, rights: &str) -> Settings {
    let after_database = format!(
        "database mdb\nsuffix {SECOND}\nrootdn {ADMIN}\ndirectory {}\n\
         access to attrs=userPassword by * auth\naccess to * by {rights}\n\
         overlay ppolicy\nppolicy_default {POLICY}",
        files.path().display()
    );
    Settings { after_database, ..Settings::default() }
}

pub(super) fn add_people(slapd: &Slapd, base: &str) -> [String; 3] {
    ["pam", "pat", "pia"].map(|name| {
        let dn = format!("cn={name},{base}");
        front::add(&mut slapd.admin(), &dn, &[("objectClass", "person"), ("sn", name), ("userPassword", "right")]);
        dn
    })
}

impl Site {
    pub(super) fn start(settings: impl FnOnce(&Scratch) -> Settings) -> Self {
        let files = Scratch::new("layout");
        let slapd = Slapd::start(&settings(&files));
        front::replace(&mut slapd.admin(), POLICY, &[("pwdMustChange", "FALSE")]);
        Self { service_account: slapd.add_user("reader", PASSWORD), slapd, files }
    }

    pub(super) fn with_second_database(rights: &str) -> Self {
        let site = Self::start(|files| second_database(files, rights));
        front::add(&mut site.slapd.admin(), SECOND, &[("objectClass", "organization")]);
        site
    }

    fn users(&self) -> [String; 3] {
        ["ann", "bob", "cay"].map(|uid| self.slapd.add_user(uid, "right"))
    }

    pub(super) fn partners(&self) -> [String; 3] {
        add_people(&self.slapd, SECOND)
    }

    /// Runs the scenario with the ordinary directory setup, as modified by `change`.
    pub(super) fn play<'a>(&'a self, name: &'static str, change: impl FnOnce(&mut Layout<'a>)) -> Running {
        let set_password = |dn: &str, password: &str| {
            self.slapd.modify(dn, &[(Change::Replace, "userPassword", &[password.as_bytes()])])
        };
        let mut layout = Layout {
            name,
            directory: &self.slapd,
            set_password: Box::new(set_password),
            arguments: cleartext(&self.slapd.endpoint(), &[]),
            service_account: &self.service_account,
            users: self.users(),
            other_logins: vec![(ADMIN.to_owned(), ADMIN_PASSWORD)],
            has_soft_lockout: false,
            lockout_threshold: None,
            init_says: &["causes one failed login", "passThroughAuthentication"],
            expected: Expected::Safe,
        };
        change(&mut layout);
        layout.play()
    }
}

#[test]
fn a_root_dn_without_an_entry_is_reported_and_causes_no_extra_searches() {
    let site = Site::start(|_| Settings::default());
    let running = site.play("ordinary", |it| it.arguments = vec![site.slapd.unix().url()]);
    assert!(running.init.ask(&["status"]).contains(&format!("have no visible entry: {ADMIN};")));

    let front = running.init.endpoint();
    let user = Slapd::dn("bob");
    let searches = || site.slapd.logged(&format!("SRCH base=\"{user}\""));
    let before = searches();
    assert!((0..20).all(|_| login(&front, &user, "right") == SUCCESS));
    assert_eq!(searches(), before);
}

#[test]
fn accounts_are_reported_as_safe_from_lockout_if_a_second_database_is_empty() {
    Site::with_second_database("* read").play("empty database", |_| {});
}

#[test]
fn accounts_in_a_readable_second_database_are_reported_as_safe_from_lockout() {
    let site = Site::with_second_database("* read");
    site.play("readable database", |it| it.users = site.partners());
}

#[test]
fn accounts_are_reported_as_safe_from_lockout_if_a_hidden_database_is_outside_the_base_dns() {
    let site = Site::with_second_database("* none");
    site.play("excluded database", |it| {
        it.arguments.push(format!("--base-dn={SUFFIX}"));
        it.other_logins = site.partners().map(|dn| (dn, "right")).into();
    });
}

#[test]
fn a_hidden_second_database_is_reported_as_invisible_accounts() {
    let mut site = Site::with_second_database("* none");
    let running = site.play("hidden database", |it| {
        it.users = site.partners();
        it.init_says = &["WARN", "This does not apply below o=partners"];
        it.expected = Expected::Reason("InvisibleAccounts");
    });
    let status = running.init.ask(&["status"]);
    assert!(status.contains("not safe") && status.contains("cn=pat,o=partners"), "{status}");
    for (name, words) in
        [("pat", "shows no entry for this name"), ("cn=other,o=partners", "may have missed the account")]
    {
        let explanation = running.init.ask(&["explain", name]);
        assert!(explanation.contains(words), "{explanation}");
    }
    site.slapd.reconfigure(&second_database(&site.files, "* read"));
    running.append_to_configuration("sources: [{cidr: 192.0.2.0/24, name: Office}]");
    running.wait_for_reason("Safe");
}

#[test]
fn a_second_database_that_denies_searches_with_code_50_is_reported_as_invisible_accounts() {
    let site = Site::with_second_database("* auth");
    site.play("denying database", |it| {
        it.users = site.partners();
        it.init_says = &["WARN", "This does not apply below o=partners"];
        it.expected = Expected::Reason("InvisibleAccounts");
    });
}

#[test]
fn a_service_account_password_that_expires_soon_causes_a_warning() {
    let site = Site::start(|_| Settings::default());
    let changed = time_after(-360 * 86_400);
    site.slapd.modify(&site.service_account, &[(Change::Replace, "pwdChangedTime", &[changed.as_bytes()])]);
    let running = site.play("expiring password", |it| {
        it.init_says = &["WARN", "the password of the service account expires at"];
        it.expected = Expected::Reason("Safe");
    });
    assert!(running.init.ask(&["status"]).contains("the password of the service account expires at"));
}

/// Starts a server that passes the binds of three users to `backend`.
pub(super) fn with_remoteauth(backend: &Slapd) -> Site {
    let after_database = format!(
        "overlay remoteauth\nremoteauth_dn_attribute seeAlso\nremoteauth_domain_attribute o\n\
         remoteauth_default_domain corp\nremoteauth_mapping corp {}\nremoteauth_tls starttls=no",
        backend.endpoint().url()
    );
    Site::start(|_| Settings { global: "moduleload remoteauth", after_database, ..Settings::default() })
}

#[test]
fn accounts_behind_remoteauth_are_reported_as_safe_from_lockout_until_a_rejection_is_not_recognized() {
    let backend = Slapd::start(&Settings::default());
    let site = with_remoteauth(&backend);
    let running = site.play("remoteauth", |it| it.expected = Expected::Reason("Safe"));
    let dn = backend.add_user("remote", "right");
    let entry = [("objectClass", "inetOrgPerson"), ("cn", "remote"), ("sn", "remote"), ("seeAlso", &dn), ("o", "corp")];
    front::add(&mut site.slapd.admin(), &dn, &entry);
    let front = running.init.endpoint();
    assert_eq!(login(&front, &dn, "right"), SUCCESS);
    assert!((0..10).all(|_| login(&front, &dn, "old") == INVALID_CREDENTIALS));
    assert_eq!((backend.failures(&dn), &*running.reason()), (1, "Safe"));

    // The `activeDirectory` preset has no rule that recognizes slapd's rejections.
    let usual = running.init.read("bindproxy.yaml");
    let with_preset = usual.replace("\ncache:\n", "\ncache:\n  verdicts: {preset: activeDirectory}\n");
    running.init.folder.write("bindproxy.yaml", with_preset);
    running.init.ask(&["reload"]);
    assert_eq!(login(&front, &Slapd::dn("invented"), "old"), INVALID_CREDENTIALS);
    running.wait_for_reason("Safe");
    assert_eq!(login(&front, &dn, "older"), INVALID_CREDENTIALS);
    running.wait_for_reason("UnrecognizedRejection");
    assert!(running.init.ask(&["explain", &dn]).contains("a reason that the entry does not show"));
    running.init.folder.write("bindproxy.yaml", usual);
    running.wait_for_reason("Safe");
}

#[test]
fn with_pass_through_authentication_an_unlock_in_the_backend_takes_effect_after_the_ttl() {
    let is_locked = Arc::new(AtomicBool::new(true));
    let site = Site::start(|files| {
        let is_locked = is_locked.clone();
        saslauthd::start(&files.join("mux"), move |password| {
            password == b"right" && !is_locked.load(Ordering::Relaxed)
        });
        Settings { saslauthd: Some(files.join("mux")), ..Settings::default() }
    });
    front::replace(&mut site.slapd.admin(), POLICY, &[("pwdLockout", "TRUE"), ("pwdMaxFailure", "50")]);
    let dn = site.slapd.add_user_with("remote", "{SASL}remote", &[("pwdChangedTime", &time_after(-3_600))]);
    let running = site.play("saslauthd", |it| {
        it.arguments.push("--pass-through-authentication".to_owned());
        it.init_says = &["WARN", "a failure is cached for its TTL", "An old password may still lock an account"];
        it.expected = Expected::Reason("ThresholdTooLow");
    });
    let brief = running.init.read("bindproxy.yaml").replace("ttlSeconds: 900", "ttlSeconds: 3\n  firstTTLSeconds: 3");
    running.init.folder.write("bindproxy.yaml", brief);
    running.init.ask(&["reload"]);
    let front = running.init.endpoint();
    assert_eq!(login(&front, &dn, "right"), INVALID_CREDENTIALS);
    is_locked.store(false, Ordering::Relaxed);
    wait::until_true("a login after the unlock", PATIENCE, || login(&front, &dn, "right") == SUCCESS);
}
