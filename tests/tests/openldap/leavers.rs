//! The password hashes of users who no longer log in: what the in-memory copy of the state file reveals, and how to
//! remove it.

use std::process::Command;
use std::time::Duration;

use bindproxy::server::state_file::format;
use bindproxy_core::store::{Fact, HashKey, Keys, LdapVersion};
use bindproxy_core::time::Tick;
use bindproxy_tests::guessing::{self, ATTACKER, RIGHT, Site, USER, login_from};
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::reading::ask;
use bindproxy_tests::scratch::{Scratch, memory_copies};
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait::PATIENCE;
use bindproxy_tests::{process, request};

struct Host {
    site: Site,
    files: Scratch,
    memory: tempfile::TempDir,
    old: [u8; 32],
    new: [u8; 32],
}

impl Host {
    fn start() -> Self {
        let (files, old, new) = (Scratch::new("leavers"), new_hash_key(), new_hash_key());
        files.write("old", old);
        files.write("new", new);
        let memory = tempfile::tempdir_in("/dev/shm").unwrap();
        Self { site: Site::start(&Settings::default()), files, memory, old, new }
    }

    fn with_keys(&self, key: &str, previous: Option<&str>) -> Configuration {
        let file = |field, name| format!("{field}: {}, ", self.files.join(name).display());
        let previous = previous.map(|name| file("previousKeyFile", name)).unwrap_or_default();
        self.site
            .soft_lockout("")
            .variable("RUNTIME_DIRECTORY", self.memory.path())
            .section("cache", &[file("stateFile", "failures"), file("keyFile", key), previous].concat())
    }

    /// Returns whether an attacker who decrypts the copy of the state file with the key `opening` can confirm the
    /// password of `dn` with the key `hashing`.
    fn reveals(&self, dn: &str, opening: &[u8; 32], hashing: [u8; 32]) -> bool {
        let [copy] = memory_copies(self.memory.path()).try_into().unwrap();
        let contents = std::fs::read(copy).unwrap();
        let facts = format::open(&contents, &[opening], Tick(0).after(Duration::from_secs(1 << 33))).unwrap().facts;
        let keys = Keys::new(&HashKey::from_bytes(hashing), None, true);
        let guess = keys.credential(LdapVersion::V3, dn.as_bytes(), RIGHT.as_bytes()).digest.password();
        facts.iter().any(|fact| matches!(fact, Fact::Name(name) if name.successes.iter().any(|it| it.digest == guess)))
    }
}

fn stop(mut proxy: Proxy) {
    proxy.terminate();
    assert!(proxy.wait(PATIENCE).success());
}

#[test]
fn a_deleted_users_password_hash_stays_in_the_state_file_under_the_old_key_until_the_file_is_deleted() {
    let host = Host::start();
    let Host { site, old, new, .. } = &host;
    let proxy = guessing::start(&host.with_keys("old", None));
    let [leaver, stayer] = ["leaver", "stayer"].map(|user| site.add_known_account(user, &proxy.endpoint()));
    assert_eq!(site.slapd.admin().ask(&request::delete(&leaver)).code(), 0);
    process::run(Command::new(binary()).args(["flush", "--all", "--admin", &proxy.admin_url()]));
    stop(proxy);
    assert!(host.reveals(&leaver, old, *old), "after the account was deleted, and a flush");

    let proxy = guessing::start(&host.with_keys("new", Some("old")));
    assert_eq!(login_from(USER, &proxy.endpoint(), &stayer, RIGHT), 0);
    proxy.reconfigure(&host.with_keys("new", None));
    stop(proxy);
    assert!(host.reveals(&stayer, new, *new) && !host.reveals(&leaver, new, *new), "with the new key alone");
    assert!(host.reveals(&leaver, new, *old), "with the old key from a backup");

    std::fs::remove_file(host.files.join("failures")).unwrap();
    let proxy = guessing::start(&host.with_keys("new", None));
    assert_eq!(login_from(USER, &proxy.endpoint(), &stayer, RIGHT), 0);
    stop(proxy);
    assert!(host.reveals(&stayer, new, *new) && !host.reveals(&leaver, new, *old), "after the file was deleted");
}

#[test]
fn after_a_key_rotation_without_any_login_the_state_file_opens_with_the_new_key() {
    let host = Host::start();
    let proxy = guessing::start(&host.with_keys("old", None));
    let dn = host.site.add_known_account("idle", &proxy.endpoint());
    stop(proxy);
    // Rotate the key once by a reload, and once by a restart.
    let proxy = guessing::start(&host.with_keys("old", None));
    proxy.reconfigure(&host.with_keys("new", Some("old")));
    stop(proxy);
    assert!(host.reveals(&dn, &host.new, host.old));
    stop(guessing::start(&host.with_keys("old", Some("new"))));
    assert!(host.reveals(&dn, &host.old, host.old));
}

#[test]
fn explain_does_not_claim_to_know_the_correct_password_after_a_key_rotation_has_lost_its_hash() {
    let host = Host::start();
    let proxy = guessing::start(&host.with_keys("old", None));
    let front = proxy.endpoint();
    let [away, present] = ["away", "present"].map(|user| host.site.add_known_account(user, &front));
    let good = |proxy: &Proxy| ["away", "present"].map(|user| ask(proxy, user).1["knownGood"] == true);
    proxy.reconfigure(&host.with_keys("new", Some("old")));
    assert_eq!(good(&proxy), [true, true], "during the rotation");
    assert_eq!(login_from(USER, &front, &present, RIGHT), 0);
    proxy.reconfigure(&host.with_keys("new", None));
    assert_eq!(good(&proxy), [false, true], "after it");
    stop(proxy);

    let proxy = guessing::start(&host.with_keys("new", None));
    let front = proxy.endpoint();
    assert_eq!(good(&proxy), [false, true], "after a restart");
    // With four of five failures counted, soft lockout forwards only a password that it knows to be correct.
    for dn in [&away, &present] {
        assert_eq!(login_from(ATTACKER, &front, dn, "a guess at the proxy"), 49);
        guessing::guess(&host.site.slapd.endpoint(), dn, 0..3);
    }
    let promises = |user| ask(&proxy, user).1["sentence"].as_str().unwrap().contains("last login");
    assert_eq!(["away", "present"].map(promises), [false, true]);
    assert_eq!([&away, &present].map(|dn| login_from(USER, &front, dn, RIGHT)), [49, 0]);

    // A spelling of the DN that `explain` cannot derive from the entry.
    let other = host.site.add_account("other").replace("uid=", "userid=");
    assert_eq!(login_from(USER, &front, &other, RIGHT), 0);
    assert_eq!(ask(&proxy, "other").1["knownGood"], true);
}
