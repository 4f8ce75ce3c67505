//! bindproxy in front of a Samba Active Directory domain controller.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod accounts;
mod controls;
mod differences;
mod elsewhere;
#[path = "../every_directory/mod.rs"]
mod every_directory;
mod help_desk;
mod locked_account;
mod names;
mod not_poisoned;
mod obstacles;
mod read_only;
mod referrals;
mod session_identity;
mod sharing;
mod spraying;
mod transparent;
mod update;
mod windows;

use bindproxy_tests::differential::{self, Server};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD, Samba, unicode_password};
use every_directory::Quirks;

fn directory() -> &'static Samba {
    Samba::shared()
}

const QUIRKS: Quirks = Quirks {
    administrator: (ADMINISTRATOR, ADMINISTRATOR_PASSWORD),
    nobody: "CN=nobody,CN=Users,DC=example,DC=test",
    locked: (49, "data 775"),
    counts_former_password: false,
    shows_policy: true,
    // In Samba, every account may already read all other accounts.
    let_read: |_| {},
    password_changes: |dn, old, new| {
        let (old, new) = (unicode_password(old), unicode_password(new));
        vec![request::modify(dn, &[(Change::Delete, "unicodePwd", &[&old]), (Change::Add, "unicodePwd", &[&new])])]
    },
    password_resets: |dn, new| vec![request::modify(dn, &[(Change::Replace, "unicodePwd", &[&unicode_password(new)])])],
    unlock_options: || vec![format!("--configfile={}", directory().configuration_file().display())],
};

/// Unusual but legal LDAP requests get the same answers with and without the proxy.
#[test]
fn differential_test_finds_the_same_answers_with_and_without_the_proxy() {
    if differential::is_asked_for() {
        let mut own = Samba::start();
        differential::compare(Server::Own(&mut own));
    } else {
        differential::compare(Server::Shared(directory()));
    }
}
