//! What a copy of the state file and its key gives away, and what survives a reboot.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy::server::state_file::format;
use bindproxy_core::store::record::{EventKind, RecordKey};
use bindproxy_core::store::{Fact, HashKey, Keys, LdapVersion, Saved};
use bindproxy_core::time::Tick;
use bindproxy_tests::guessing::{self, ATTACKER, RIGHT, Site, USER, login_from};
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::ask;
use bindproxy_tests::remote::OtherHost;
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

struct Host {
    site: Site,
    files: Scratch,
    /// systemd's runtime directory.
    memory: tempfile::TempDir,
    key: [u8; 32],
}

impl Host {
    fn start() -> Self {
        let (files, key) = (Scratch::new("backup"), new_hash_key());
        files.write("key", key);
        Self { site: Site::start(&Settings::default()), files, memory: tempfile::tempdir_in("/dev/shm").unwrap(), key }
    }

    fn configuration(&self) -> Configuration {
        self.with_state_file(self.site.soft_lockout(""))
    }

    fn with_state_file(&self, configuration: Configuration) -> Configuration {
        let cache =
            format!("keyFile: {}, stateFile: {}", self.files.join("key").display(), self.state_file().display());
        configuration.section("cache", &cache).variable("RUNTIME_DIRECTORY", self.memory.path())
    }

    fn proxy(&self) -> Proxy {
        guessing::start(&self.configuration())
    }

    fn state_file(&self) -> PathBuf {
        self.files.join("failures")
    }

    fn reboot(&self) {
        for folder in std::fs::read_dir(self.memory.path()).unwrap() {
            std::fs::remove_dir_all(folder.unwrap().path()).unwrap();
        }
    }

    fn copy_in_memory(&self) -> PathBuf {
        let only_entry = |folder: &Path| std::fs::read_dir(folder).unwrap().next().unwrap().unwrap().path();
        only_entry(&only_entry(self.memory.path()))
    }

    fn open(&self, contents: &[u8]) -> Saved {
        format::open(contents, &[&self.key], Tick(0).after(Duration::from_secs(1 << 33))).unwrap()
    }

    /// Returns true if any hash in the state file lets an attacker confirm this password.
    fn reveals(&self, dn: &str, password: &str) -> bool {
        let Ok(contents) = std::fs::read(self.state_file()) else { return false };
        let facts = self.open(&contents).facts;
        let keys = Keys::new(&HashKey::from_bytes(self.key), None, true);
        let login = keys.credential(LdapVersion::V3, dn.as_bytes(), password.as_bytes());
        let of_name = login.digest.password();
        let is_its_tag = |record: RecordKey, tag| keys.password_tags(&record.octets(), password.as_bytes()).has(tag);
        let account = facts.iter().find_map(|fact| match fact {
            Fact::Account(it) if it.event.kind == EventKind::LoggedInAs(login.name) => Some(it.record_key),
            _ => None,
        });
        facts.iter().any(|fact| match fact {
            Fact::Failure(failure) => failure.digest.password() == of_name,
            Fact::Name(name) => name.successes.iter().any(|it| it.digest == of_name) || name.others_except == of_name,
            Fact::FlushedAll(_) => false,
            Fact::Account(it) if account.is_some_and(|account| account != it.record_key) => false,
            Fact::Account(it) => match it.event.kind {
                EventKind::Succeeded { password, .. } => is_its_tag(it.record_key, password),
                EventKind::Failed(failed) => is_its_tag(it.record_key, failed.presented.password),
                EventKind::Throttled { presented, .. } => is_its_tag(it.record_key, presented.password),
                EventKind::Guesses(count) => is_its_tag(it.record_key, count.last_password),
                _ => false,
            },
        })
    }
}

fn stop(mut proxy: Proxy) {
    proxy.terminate();
    assert!(proxy.wait(PATIENCE).success());
}

fn is_known_good(proxy: &Proxy, user: &str) -> bool {
    ask(proxy, user).1["knownGood"] == true
}

/// Makes the proxy see a device that sends an old password before and after a login of its user.
fn poll_with_old_password(proxy: &Proxy, dn: &str) {
    let codes = ["phone", RIGHT, "phone"].map(|password| login(&proxy.endpoint(), dn, password));
    assert_eq!(codes, [INVALID_CREDENTIALS, SUCCESS, INVALID_CREDENTIALS]);
}

#[test]
fn the_disk_has_no_hash_of_a_current_password_after_random_logins_typos_dn_patterns_and_lockouts() {
    for seed in 0..4 {
        let (host, mut random) = (Host::start(), ChaCha8Rng::seed_from_u64(seed));
        let slapd = &host.site.slapd;
        let cache_alone = host.with_state_file(Configuration::in_front_of(&slapd.endpoint()));
        let start = || if seed % 2 == 0 { cache_alone.start() } else { host.proxy() };
        let mut users = ["a", "b", "c", "d"].map(|user| (host.site.add_account(user), RIGHT.to_owned()));
        let witness = host.site.add_account("witness");
        let mut typos = Vec::new();
        let other_pattern = |dn: &str| dn.replace("ou=people", "ou=staff");
        for round in 0..3 {
            let proxy = start();
            let send = |dn: &str, password: &str, times| {
                for _ in 0..times {
                    login(&proxy.endpoint(), dn, password);
                }
            };
            for step in 0..20 {
                let (dn, current) = &mut users[random.random_range(0..4)];
                let times = random.random_range(1..5);
                match random.random_range(0..8) {
                    0 | 1 => send(dn, current, 1),
                    2 | 3 => {
                        let (_, typo) = typos.push_mut((dn.clone(), format!("typo-{round}-{step}")));
                        send(dn, typo, times);
                        send(dn, current, 1);
                    }
                    4 | 5 => {
                        (0..times).for_each(|_| [&other_pattern(dn), &*dn].iter().for_each(|it| send(it, current, 1)))
                    }
                    6 => {
                        guessing::guess(&slapd.endpoint(), dn, 0..5);
                        send(dn, current, times);
                        slapd.unlock(dn);
                    }
                    _ => {
                        let old = std::mem::replace(current, format!("password-{round}-{step}"));
                        slapd.modify(dn, &[(Change::Replace, "userPassword", &[current.as_bytes()])]);
                        send(dn, &old, times);
                    }
                }
            }
            poll_with_old_password(&proxy, &witness);
            stop(proxy);
            assert!(host.reveals(&witness, "phone"), "seed {seed}, round {round}");
            let under_other_pattern = users.clone().map(|(dn, current)| (other_pattern(&dn), current));
            for (dn, password) in users.iter().chain(&under_other_pattern).chain(&typos) {
                assert!(!host.reveals(dn, password), "seed {seed}, round {round}: {password} of {dn}");
            }
            if random.random_bool(0.5) {
                host.reboot();
            }
        }
    }
}

#[test]
fn the_disk_has_no_hash_of_a_password_that_is_rejected_only_for_remote_clients() {
    let first_access = &["to filter=(title=local) attrs=userPassword by peername.ip=127.0.0.1 auth"];
    let (host, slapd) = (Host::start(), Slapd::start(&Settings { first_access, ..Settings::default() }));
    let ([dn, witness], other_host) = (["mail", "witness"].map(|uid| slapd.add_user(uid, RIGHT)), OtherHost::default());
    let proxy =
        host.with_state_file(Configuration::in_front_of(&slapd.endpoint()).listener(&other_host.listener())).start();
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), SUCCESS);
    slapd.modify(&dn, &[(Change::Replace, "title", &[b"local"])]);
    for _ in 0..3 {
        assert_eq!(other_host.connect().bind(&dn, RIGHT), INVALID_CREDENTIALS);
        assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), SUCCESS);
    }
    poll_with_old_password(&proxy, &witness);
    stop(proxy);
    assert_eq!([host.reveals(&witness, "phone"), host.reveals(&dn, RIGHT)], [true, false]);
}

#[test]
fn the_disk_has_no_hash_of_a_correct_password_or_a_typo() {
    let host = Host::start();
    let (site, proxy) = (&host.site, host.proxy());
    let front = proxy.endpoint();
    let plain = site.add_known_account("plain", &front);
    assert_eq!([(); 2].map(|()| login(&front, &plain, "rihgt")), [INVALID_CREDENTIALS; 2]);

    let throttled = site.add_account("throttled");
    guessing::guess(&front, &throttled, 0..3);
    assert_eq!(login_from(ATTACKER, &front, &throttled, RIGHT), INVALID_CREDENTIALS);

    let early = site.add_known_account("early", &front);
    let other_name = early.replace("uid=", "userid=");
    for name in [&early, &other_name] {
        assert_eq!([(); 4].map(|()| login(&front, name, "next")), [INVALID_CREDENTIALS; 4]);
    }
    site.slapd.modify(&early, &[(Change::Replace, "userPassword", &[b"next"])]);
    wait::until_true("the new password", PATIENCE, || login_from(USER, &front, &early, "next") == SUCCESS);

    // Send the phone's password last, so that the state file that contains it also contains everything before it.
    poll_with_old_password(&proxy, &plain);
    wait::until_true("a write", 8 * PATIENCE, || host.reveals(&plain, "phone"));
    let secrets = [
        (&plain, RIGHT),
        (&plain, "rihgt"),
        (&throttled, RIGHT),
        (&early, RIGHT),
        (&early, "next"),
        (&other_name, "next"),
    ];
    assert_eq!(secrets.map(|(dn, password)| host.reveals(dn, password)), [false; 6], "while the proxy runs");
    stop(proxy);
    assert_eq!(secrets.map(|(dn, password)| host.reveals(dn, password)), [false; 6], "after it has stopped");
}

#[test]
fn a_restart_keeps_all_state_and_a_reboot_keeps_cached_old_passwords_and_blocked_sources() {
    let host = Host::start();
    let (site, proxy) = (&host.site, host.proxy());
    let [alice, attacked] = ["alice", "attacked"].map(|user| site.add_known_account(user, &proxy.endpoint()));
    poll_with_old_password(&proxy, &alice);
    assert_eq!(login(&proxy.endpoint(), &alice, "typo"), INVALID_CREDENTIALS);
    guessing::guess(&proxy.endpoint(), &attacked, 0..30);
    stop(proxy);

    let proxy = host.proxy();
    assert_eq!(login(&proxy.endpoint(), &alice, "typo"), INVALID_CREDENTIALS);
    assert!(is_known_good(&proxy, "alice"));
    stop(proxy);
    // No device sends the old password between the reboots.
    for _ in 0..2 {
        host.reboot();
        stop(host.proxy());
    }
    host.reboot();
    let proxy = host.proxy();
    assert_eq!(login(&proxy.endpoint(), &alice, "phone"), INVALID_CREDENTIALS);
    assert_eq!((site.slapd.failures(&alice), is_known_good(&proxy, "alice")), (1, false));
    guessing::assert_blocked(&site.slapd, ATTACKER, &proxy.endpoint(), &attacked);
}

#[test]
fn the_state_copy_in_the_runtime_directory_is_ignored_if_its_state_file_was_deleted_or_replaced() {
    let host = Host::start();
    stop(host.proxy());
    let backup = std::fs::read(host.state_file()).unwrap();
    for (user, restored) in [("deleted", None), ("restored", Some(&backup))] {
        let proxy = host.proxy();
        host.site.add_known_account(user, &proxy.endpoint());
        stop(proxy);
        match restored {
            None => std::fs::remove_file(host.state_file()).unwrap(),
            Some(backup) => std::fs::write(host.state_file(), backup).unwrap(),
        }
        assert!(!is_known_good(&host.proxy(), user));
    }
}

/// Builds up to 0.9.0 wrote everything to the disk that is now only in the copy in memory.
#[test]
fn a_state_file_with_secrets_loads_completely_and_they_are_removed_at_startup() {
    let host = Host::start();
    let proxy = host.proxy();
    let dn = host.site.add_known_account("alice", &proxy.endpoint());
    assert_eq!(login(&proxy.endpoint(), &dn, "typo"), INVALID_CREDENTIALS);
    stop(proxy);
    let everything = host.open(&std::fs::read(host.copy_in_memory()).unwrap());
    std::fs::write(host.state_file(), format::seal(&everything, &host.key, [7; _]).unwrap()).unwrap();
    host.reboot();
    assert!(host.reveals(&dn, RIGHT) && host.reveals(&dn, "typo"));
    std::fs::copy(host.state_file(), host.files.join("failures.restored")).unwrap();

    let proxy = host.proxy();
    assert!(!host.reveals(&dn, RIGHT) && !host.reveals(&dn, "typo"));
    assert!(!host.files.join("failures.restored").exists());
    stop(proxy);
    let proxy = host.proxy();
    assert_eq!(login(&proxy.endpoint(), &dn, "typo"), INVALID_CREDENTIALS);
    assert_eq!((host.site.slapd.failures(&dn), is_known_good(&proxy, "alice")), (1, true));
}

mod slow {
    use bindproxy_tests::proxy::binary;
    use bindproxy_tests::releases;

    use super::*;

    #[test]
    #[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
    fn an_update_from_the_previous_release_and_its_rollback_keep_the_copy_in_memory() {
        let (host, previous) = (Host::start(), releases::previous().binary());
        let proxy = guessing::start(&host.configuration().program(&previous));
        let dn = host.site.add_known_account("alice", &proxy.endpoint());
        assert_eq!(login(&proxy.endpoint(), &dn, "typo"), INVALID_CREDENTIALS);
        stop(proxy);
        for program in [binary(), previous] {
            assert!(!host.reveals(&dn, RIGHT) && !host.reveals(&dn, "typo"));
            let proxy = guessing::start(&host.configuration().program(&program));
            assert!(is_known_good(&proxy, "alice"));
            stop(proxy);
        }
        let proxy = host.proxy();
        assert_eq!(login(&proxy.endpoint(), &dn, "typo"), INVALID_CREDENTIALS);
        assert_eq!(host.site.slapd.failures(&dn), 1);
    }

    #[test]
    #[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
    fn an_old_password_on_the_disk_survives_an_update_and_its_rollback_with_a_reboot_each() {
        let (host, previous) = (Host::start(), releases::previous().binary());
        let dn = host.site.add_account("alice");
        let proxy = guessing::start(&host.configuration().program(&previous));
        poll_with_old_password(&proxy, &dn);
        assert_eq!(login(&proxy.endpoint(), &dn, "phone"), INVALID_CREDENTIALS);
        stop(proxy);
        for program in [binary(), binary(), previous] {
            host.reboot();
            let proxy = guessing::start(&host.configuration().program(&program));
            poll_with_old_password(&proxy, &dn);
            stop(proxy);
        }
        assert_eq!(host.site.slapd.refused_binds(&dn), 1);
    }
}
