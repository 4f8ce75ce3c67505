//! Healthy OpenLDAP setups. Nothing that clients or administrators do there may accidentally change whether the proxy
//! reports accounts as safe from lockout.

use std::io;
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::front::{self, Entry, Front, Request, Script, Server};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{ADMIN, PEOPLE, SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use parking_lot::Mutex;

use super::openldap::{POLICY, SECOND, Site, add_people};
use super::{Expected, cleartext};

#[test]
fn manual_locks_and_a_lockout_under_an_earlier_policy_cause_no_false_alarm_about_lockout_protection() {
    let site = Site::start(|_| Settings::default());
    let earlier = site.slapd.add_user("earlier", "right");
    for guess in ["one", "two", "three"] {
        sleep(Duration::from_secs(1));
        assert_eq!(login(&site.slapd.endpoint(), &earlier, guess), INVALID_CREDENTIALS);
    }
    front::replace(&mut site.slapd.admin(), POLICY, &[("pwdMaxFailure", "9")]);
    let running = site.play("manual locks", |it| {
        it.has_soft_lockout = true;
        it.expected = Expected::Reason("Safe");
    });
    for (user, is_permanent) in [("ann", false), ("bob", true)] {
        let dn = Slapd::dn(user);
        running.guess(&dn, 1);
        sleep(Duration::from_secs(1));
        running.guess(&dn, 2);
        let since = if is_permanent { "000001010000Z".to_owned() } else { time_after(0) };
        site.slapd.modify(&dn, &[(Change::Replace, "pwdAccountLockedTime", &[since.as_bytes()])]);
        running.guess(&dn, 5);
    }
    running.guess(&earlier, 2);
    running.assert_stays("Safe");
}

/// An administrator who locks an account in the second of its third failure, before the proxy sees that response.
struct CoincidentalLock(Mutex<Connection>);

impl Script for CoincidentalLock {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let answers = server.pass(request)?;
        if let Some((dn, _)) = request.login().filter(|(_, password)| password == "guess 2") {
            let mut admin = self.0.lock();
            let entry = Entry::read(&mut admin, &dn, &["pwdFailureTime"]).unwrap();
            let last = entry.values("pwdFailureTime").iter().max().unwrap();
            let second = format!("{}Z", String::from_utf8_lossy(&last[..14]));
            front::replace(&mut admin, &dn, &[("pwdAccountLockedTime", &second)]);
        }
        Ok(answers.octets())
    }
}

#[test]
fn a_manual_lock_mistaken_for_a_lower_lockout_threshold_costs_other_users_no_attempt() {
    let site = Site::start(|_| Settings::default());
    front::replace(&mut site.slapd.admin(), POLICY, &[("pwdMaxFailure", "9")]);
    let front = Front::before(site.slapd.endpoint(), Arc::new(CoincidentalLock(Mutex::new(site.slapd.admin()))));
    let running = site.play("coincidence", |it| {
        it.arguments = cleartext(&front.endpoint(), &[]);
        it.has_soft_lockout = true;
        it.expected = Expected::Reason("Safe");
    });
    running.guess(&site.slapd.add_user("locked", "right"), 3);
    running.wait_for_reason("EarlyLockout");
    let proxy = running.init.endpoint();

    let one_typo = site.slapd.add_user("one-typo", "right");
    running.guess(&one_typo, 1);
    assert_eq!(login(&proxy, &one_typo, "right"), SUCCESS);

    let two_typos = site.slapd.add_user("two-typos", "right");
    running.guess(&two_typos, 2);
    assert_eq!(login(&proxy, &two_typos, "right"), SUCCESS);

    // A job sets the same password again, which makes it stale.
    sleep(Duration::from_secs(1));
    front::replace(&mut site.slapd.admin(), &one_typo, &[("userPassword", "right")]);
    sleep(Duration::from_secs(3));
    for typo in ["first", "second"] {
        assert_eq!(login(&proxy, &one_typo, typo), INVALID_CREDENTIALS);
    }
    assert_eq!(login(&proxy, &one_typo, "right"), SUCCESS);
}

#[test]
fn a_default_policy_with_pwd_lockout_false_is_reported_as_never_locking_accounts() {
    let site = Site::start(|_| Settings::default());
    front::replace(&mut site.slapd.admin(), POLICY, &[("pwdLockout", "FALSE")]);
    front::replace(&mut site.slapd.admin(), &site.service_account, &[("pwdPolicySubentry", POLICY)]);
    let running = site.play("ignored locks", |it| it.expected = Expected::Reason("NoLockout"));
    let dn = Slapd::dn("ann");
    running.guess(&dn, 12);
    running.assert_stays("NoLockout");
    assert_eq!(login(&running.init.endpoint(), &dn, "right"), SUCCESS);
}

#[test]
fn a_manual_lock_that_slapd_ignores_causes_no_false_alarm_if_a_bind_fails_in_the_same_second() {
    let site = Site::start(|_| Settings::default());
    front::replace(&mut site.slapd.admin(), POLICY, &[("pwdLockout", "FALSE"), ("pwdMaxFailure", "9")]);
    front::replace(&mut site.slapd.admin(), &site.service_account, &[("pwdPolicySubentry", POLICY)]);
    let running = site.play("ignored manual lock", |it| it.expected = Expected::Reason("NoLockout"));
    let dn = Slapd::dn("ann");
    running.guess(&dn, 2);
    let lock_time = time_after(2);
    front::replace(&mut site.slapd.admin(), &dn, &[("pwdAccountLockedTime", &lock_time)]);
    while time_after(0) < lock_time {
        sleep(Duration::from_millis(10));
    }
    assert_eq!(login(&running.init.endpoint(), &dn, "another guess"), INVALID_CREDENTIALS);
    running.assert_stays("NoLockout");
}

#[test]
fn hidden_attributes_are_reported_only_within_the_base_dns_and_after_a_login() {
    let hidden = "to filter=(sn=hidden) attrs=pwdFailureTime,pwdAccountLockedTime,pwdChangedTime by * none";
    let access = vec![hidden.to_owned(), "to * by * read".to_owned()];
    let site = Site::start(|_| Settings { access, ..Settings::default() });
    // Add enough accounts that the sample which lockout policy discovery reads does not reach the entries added below.
    for number in 0..20 {
        site.slapd.add_user(&format!("user-{number}"), "right");
    }
    let [contact, outside, inside] =
        [("contact", PEOPLE), ("outside", SUFFIX), ("inside", PEOPLE)].map(|(name, base)| format!("cn={name},{base}"));
    let person = [("objectClass", "person"), ("sn", "hidden"), ("userPassword", "right")];
    for (dn, attributes) in [(&contact, &person[..2]), (&outside, &person[..]), (&inside, &person[..])] {
        front::add(&mut site.slapd.admin(), dn, attributes);
    }
    let running = site.play("contact", |it| {
        it.arguments.push(format!("--base-dn={PEOPLE}"));
        it.other_logins.push((outside.clone(), "right"));
        it.expected = Expected::Reason("Safe");
    });
    for dn in [&contact, &outside, &inside] {
        running.guess(dn, 1);
    }
    running.assert_stays("Safe");
    assert_eq!(login(&running.init.endpoint(), &inside, "right"), SUCCESS);
    running.wait_for_reason("HiddenCounter");
    let status = running.init.ask(&["status"]);
    assert!(status.contains(&format!("{inside}: the directory hides how many")), "{status}");
}

#[test]
fn the_root_dns_of_three_glued_databases_cause_no_false_alarm() {
    let names = ["east", "west", "north"];
    let root = |name: &str| format!("cn={name}-admin,ou={name},{SUFFIX}");
    let site = Site::start(|files| {
        let database = |name: &str| {
            let folder = files.join(name);
            std::fs::create_dir(&folder).unwrap();
            let (root, folder) = (root(name), folder.display());
            format!(
                "database mdb\nsuffix ou={name},{SUFFIX}\nsubordinate\nrootdn {root}\nrootpw root\ndirectory {folder}\n"
            )
        };
        Settings { global: names.map(database).concat().leak(), ..Settings::default() }
    });
    site.play("glued databases", |it| it.other_logins.extend(names.map(|name| (root(name), "root"))));
}

#[test]
fn without_a_password_policy_unreadable_accounts_do_not_change_the_policy_unreadable_status() {
    let site = Site::start(|files| Settings {
        after_database: format!(
            "database mdb\nsuffix {SECOND}\nrootdn {ADMIN}\ndirectory {}\n\
             access to attrs=userPassword by * auth\naccess to * by * none",
            files.path().display()
        ),
        ..Settings::default()
    });
    assert_eq!(site.slapd.admin().ask(&request::delete(POLICY)).code(), SUCCESS);
    front::add(&mut site.slapd.admin(), SECOND, &[("objectClass", "organization")]);
    let running = site.play("no ppolicy", |it| {
        it.users = add_people(&site.slapd, SECOND);
        it.init_says = &["WARN"];
        it.expected = Expected::Reason("PolicyUnreadable");
    });
    running.assert_stays("PolicyUnreadable");
}
