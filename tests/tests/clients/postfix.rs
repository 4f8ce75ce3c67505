//! The lookup tables of a mail server, whose service account gets a new password.

use std::process::Command;

use bindproxy_tests::request::{self, Change};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::{packages, process};

use crate::page::{Page, SERVICE_PASSWORD, find_device};

/// Looks an address up in the table with these settings. Returns what was found, and the log.
pub(crate) fn look_up(scratch: &Scratch, settings: &str, address: &str) -> (Option<String>, String) {
    let table = scratch.write("aliases.cf", settings);
    let (status, output) = process::outcome(
        Command::new("/usr/sbin/postmap")
            .arg("-c")
            .arg(scratch.path())
            .args(["-q", address])
            .arg(format!("ldap:{}", table.display())),
    );
    if status.success() { (Some(output.trim().to_owned()), String::new()) } else { (None, output) }
}

#[test]
fn an_old_password_does_not_lock_the_service_account() {
    packages::require(&["/usr/sbin/postmap", "/usr/lib/postfix/postfix-ldap.so"]);
    let slapd = Slapd::shared();
    let page = Page::read("postfix.md");
    let account = slapd.add_user("postfix", SERVICE_PASSWORD);
    slapd.add_user_with("recipient", "right", &[("mail", "r.ecipient@example.org")]);
    let proxy = page.proxy(slapd);
    let scratch = Scratch::new("postfix");
    scratch.write("main.cf", "compatibility_level = 3.6\n");
    let settings = page.settings("`/etc/postfix/ldap-aliases.cf`", &proxy.ldaps());

    let found = |settings: &str| look_up(&scratch, settings, "r.ecipient@example.org").0;
    assert_eq!(found(&settings).as_deref(), Some("recipient"));
    let mut user = slapd.endpoint().connect();
    assert_eq!(user.bind(&account, SERVICE_PASSWORD), 0);
    let change = request::modify(&account, &[(Change::Replace, "userPassword", &[b"new"])]);
    assert_eq!(user.ask(&change).code(), 0);
    let mut log = String::new();
    for _ in 0..4 {
        let (found, more) = look_up(&scratch, &settings, "r.ecipient@example.org");
        assert_eq!(found, None);
        log.push_str(&more);
    }
    // The directory is asked again after `cache.firstTTLSeconds`, because this password was right a moment ago.
    assert!(matches!(slapd.failures(&account), 1 | 2), "{}", slapd.failures(&account));
    assert!(!slapd.locked(&account));
    let lines = find_device(&proxy, "postfix", &scratch.write("mail.log", log));
    assert_eq!(lines.lines().count(), 4, "{lines}");
    assert_eq!(found(&settings.replace(SERVICE_PASSWORD, "new")).as_deref(), Some("recipient"));
}
