//! Test accounts whose password was set long enough ago not to count as recently changed. They are created together, so
//! that one wait ages them all.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use bindproxy_tests::proxy::{PATIENT, Proxy};
use bindproxy_tests::reading::Reading;
use bindproxy_tests::test_directory::TestDirectory;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::QUIRKS;

/// Longer than the default of `checkSeconds`, and longer than a password change counts as recent.
pub(crate) const SETTLED: Duration = Duration::from_millis(3_200);
pub(crate) const SERVICE_ACCOUNT_PASSWORD: &str = "reader-password";
/// For tests that rely on a cached failure of a new account. A failure just after a password was set is cached only for
/// `firstTTLSeconds`, and a busy directory can outlast the default.
pub(crate) const LONG_FIRST_TTL: (&str, &str) = ("cache", "firstTTLSeconds: 600");

/// Each of these accounts belongs to one test, and has the password `right` at first.
const USERS: [&str; 17] = [
    "changed-elsewhere",
    "flushed-owner",
    "guessed",
    "guessed-unknown",
    "killed",
    "killed-too",
    "not-the-reader",
    "parted",
    "six-devices",
    "stale-for-good",
    "stopped",
    "stopped-changed",
    "stopped-colleague",
    "together",
    "unlocked",
    "unlocked-again",
    "works",
];

pub(crate) struct Settled {
    pub(crate) directory: &'static dyn TestDirectory,
    /// The DN of an account that may read other accounts.
    pub(crate) service_account: String,
    users: BTreeMap<&'static str, String>,
}

impl Settled {
    pub(crate) fn shared() -> &'static Self {
        static SHARED: OnceLock<Settled> = OnceLock::new();
        let directory = crate::directory();
        SHARED.get_or_init(|| {
            let service_account = directory.add_user("settled-reader", SERVICE_ACCOUNT_PASSWORD);
            (QUIRKS.let_read)(&service_account);
            // OpenLDAP shows that password changes are readable only after there has been one. Do not use the service
            // account for that, because an account that must change a reset password may read nothing.
            reset(directory, &directory.add_user("changed-once", "former"), "present");
            let users: BTreeMap<_, _> = USERS.map(|user| (user, directory.add_user(user, "right"))).into();
            // In OpenLDAP, a password that was never changed looks the same as one that is stored in another system, so
            // change this one.
            reset(directory, &users["stale-for-good"], "right-anew");
            std::thread::sleep(SETTLED);
            Self { directory, service_account, users }
        })
    }
}

/// Returns the DN of one of [`USERS`].
pub(crate) fn account(user: &str) -> &'static str {
    &Settled::shared().users[user]
}

/// Returns the directory, and a proxy that reads its accounts and has these additional configuration `sections`.
pub(crate) fn start(sections: &[(&str, &str)]) -> (&'static dyn TestDirectory, Reading) {
    let Settled { directory, service_account, users: _ } = Settled::shared();
    let sections = [sections, &[("upstreamPolicy", PATIENT)]].concat();
    let reading = Reading::with(*directory, service_account, SERVICE_ACCOUNT_PASSWORD, &sections);
    wait_for_survey(&reading.proxy);
    (*directory, reading)
}

/// Waits until the proxy has discovered the directory's lockout policy. Otherwise, the first `explain` would have to do
/// that within its own limit of three seconds, even if the directory is busy.
pub(crate) fn wait_for_survey(proxy: &Proxy) {
    wait::until_true("the survey", PATIENCE * 4, || proxy.log().contains("the state of accounts can"));
}

pub(crate) fn reset(directory: &dyn TestDirectory, dn: &str, password: &str) {
    let answer = directory.admin().ask(&(QUIRKS.password_resets)(dn, password)[0]);
    assert_eq!(answer.code(), 0, "{answer:?}");
}
