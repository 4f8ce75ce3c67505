//! The suites that every directory must pass. The test program of each directory includes this folder, and says with
//! `directory()` which server it is and with `QUIRKS` how it differs from the others.

use std::sync::OnceLock;

use bindproxy::codec::build;
use bindproxy::directory_server::endpoint::mark::CheckMark;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::test_directory::{Served, TestDirectory};

pub(crate) mod accounts;
pub(crate) mod deviations;
pub(crate) mod first_contact;
pub(crate) mod first_sentence;
pub(crate) mod guess_limit;
mod init;
pub(crate) mod no_account;
pub(crate) mod not_poisoned;
pub(crate) mod obstacles;
pub(crate) mod pasted_names;
pub(crate) mod people;
mod service_account_flush;
pub(crate) mod settled;
pub(crate) mod sharing;
pub(crate) mod soft_lockout;
pub(crate) mod stale_password;
pub(crate) mod transparent;
pub(crate) mod unlock;
pub(crate) mod until_changed;

/// The behavior that differs between directories.
pub(crate) struct Quirks {
    /// Name and password of the administrator.
    pub(crate) administrator: (&'static str, &'static str),
    /// The DN of a user who does not exist.
    pub(crate) nobody: &'static str,
    /// The directory's answer to the correct password of a locked account: its result code and a part of its text.
    pub(crate) locked: (u32, &'static str),
    /// Whether the directory counts a bind with the previous password as a failure.
    pub(crate) counts_former_password: bool,
    /// True if the service account can read the lockout policy, which then overrides a more lenient configured one.
    pub(crate) shows_policy: bool,
    /// Grants an account the right to read the lockout state of other accounts.
    pub(crate) let_read: fn(&str),
    /// The requests with which users can change their own password. The arguments are the DN, the old password, and the
    /// new one.
    pub(crate) password_changes: fn(&str, &str, &str) -> Vec<Vec<u8>>,
    /// The requests with which an administrator can set a password. The arguments are the DN and the new password.
    pub(crate) password_resets: fn(&str, &str) -> Vec<Vec<u8>>,
    /// The connection and credential options that an administrator adds to the unlock command that `explain` prints.
    pub(crate) unlock_options: fn() -> Vec<String>,
}

/// The directory, and a proxy in front of it that its tests share.
pub(crate) fn setting() -> (&'static dyn TestDirectory, &'static Proxy) {
    static PROXY: OnceLock<Proxy> = OnceLock::new();
    let directory = crate::directory();
    (directory, PROXY.get_or_init(|| Configuration::in_front_of(&directory.endpoint()).start()))
}

pub(crate) fn endpoints(server: &dyn Served) -> [(&'static str, bindproxy_tests::ldap::Endpoint); 3] {
    [("clear", server.endpoint()), ("ldaps", server.ldaps()), ("starttls", server.start_tls())]
}

/// A failure of this test says nothing about the proxy. It means that the directory does not count and lock as the
/// other suites assume.
#[test]
fn the_directory_itself_counts_failures_and_locks_accounts() {
    let (directory, _) = setting();
    for (user, endpoint) in endpoints(directory) {
        let dn = directory.add_user(user, "right");
        let mut connection = endpoint.connect();
        assert_eq!(connection.bind(&dn, "right"), 0);
        for expected in 1..=3 {
            assert!(!directory.locked(&dn));
            assert_eq!(connection.bind(&dn, "wrong"), 49);
            directory.assert_failures(&dn, expected);
        }
        assert!(directory.locked(&dn));
        assert_eq!(directory.binds(&dn), 4);
        assert_ne!(endpoint.connect().bind(&dn, "right"), 0);
        directory.unlock(&dn);
        assert_eq!(endpoint.connect().bind(&dn, "right"), 0);
    }
}

/// The health check carries a marker by which the proxy recognizes its own check if it loops back. The marker must not
/// change the answer.
#[test]
fn the_marker_that_detects_forwarding_loops_does_not_change_the_directorys_answer_to_a_health_check() {
    const ATTRIBUTE: &str = "supportedControl";
    let (directory, _) = setting();
    let mut connection = directory.endpoint().connect();
    let mut answer = |check: &[u8]| -> Vec<Vec<u8>> {
        connection.send(check);
        let frames = [connection.frame(), connection.frame()];
        assert_eq!(frames[1].code(), 0, "{frames:?}");
        assert!(!frames[0].values(ATTRIBUTE).is_empty(), "{frames:?}");
        frames.iter().map(|frame| frame.after_message_id().to_vec()).collect()
    };
    let marked = answer(&CheckMark::of_process(7).root_search(1, &[ATTRIBUTE]));
    assert_eq!(marked, answer(&build::base_search(2, "", &[ATTRIBUTE], 5)));
}
