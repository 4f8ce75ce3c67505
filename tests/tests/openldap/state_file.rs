//! A single proxy keeps what it knows over a restart.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use bindproxy::codec::code::INVALID_CREDENTIALS;
use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use rustix::process::Signal;
use serde_json::Value;

fn key(first: u8) -> Vec<u8> {
    (first..first + 32).collect()
}

#[test]
fn ten_restarts_while_a_device_sends_a_stale_password_cost_one_failure() {
    let slapd = Slapd::shared();
    let site = Site::new(slapd);
    let dn = slapd.add_user("kept-over-restarts", "right");
    for restart in 0..10 {
        let mut proxy = site.configuration.start();
        for _ in 0..3 {
            assert_eq!(login(&proxy.endpoint(), &dn, "stale"), 49);
        }
        // The first process has written the failure to the state file at its shutdown, so later processes may be
        // killed.
        let signal = if restart % 3 == 2 { Signal::KILL } else { Signal::TERM };
        proxy.process().signal(signal);
        proxy.wait(PATIENCE);
    }
    assert_eq!(slapd.binds(&dn), 1);

    let contents = site.read("failures");
    for word in ["kept-over-restarts", "people", "stale"] {
        assert!(!contents.windows(word.len()).any(|window| window == word.as_bytes()), "{word}");
    }
}

/// A proxy with a state file, in a folder of its own.
struct Site {
    files: Scratch,
    configuration: Configuration,
}

impl Site {
    fn new(slapd: &Slapd) -> Self {
        let files = Scratch::new("state");
        files.write("key", key(1));
        let configuration = Self::configured(slapd, &files, "failures");
        Self { files, configuration }
    }

    fn configured(slapd: &Slapd, files: &Scratch, state: &str) -> Configuration {
        let fields = format!("keyFile: {}, stateFile: {}", files.join("key").display(), files.join(state).display());
        Configuration::in_front_of(&slapd.endpoint()).section("cache", &fields)
    }

    /// Starts the proxy, sends an old password, and stops the proxy. Returns the reasons that the proxy gave for any
    /// state files that it could not read.
    fn run(&self, dn: &str) -> Vec<String> {
        let mut proxy = self.configuration.start();
        assert_eq!(login(&proxy.endpoint(), dn, "stale"), 49);
        let status = process::run(Command::new(binary()).args(["status", "--admin", &proxy.admin_url()]));
        let unread = state_of(&proxy)["unread"].as_array().unwrap().clone();
        for file in &unread {
            assert!(status.contains(file["message"].as_str().unwrap()), "{status}");
            assert!(Path::new(file["keptAs"].as_str().unwrap()).is_file(), "{file}");
        }
        proxy.terminate();
        assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
        unread.iter().map(|file| file["reason"].as_str().unwrap().to_owned()).collect()
    }

    fn read(&self, file: &str) -> Vec<u8> {
        std::fs::read(self.files.join(file)).unwrap()
    }
}

fn state_of(proxy: &Proxy) -> Value {
    serde_json::from_str::<Value>(&proxy.get("/statusz").unwrap().1).unwrap()["stateFile"].take()
}

#[test]
fn a_failure_rewrites_the_file_but_a_repeated_login_does_not() {
    let slapd = Slapd::shared();
    let site = Site::new(slapd);
    let dn = slapd.add_user("refreshed", "right");
    let proxy = site.configuration.start();
    // Every write of the state file uses a new nonce, so any write changes the file's contents.
    let saved_after = |password, code| {
        let read = || std::fs::read(site.files.join("failures")).ok();
        let before = read();
        assert_eq!(login(&proxy.endpoint(), &dn, password), code);
        // The pause between writes is 50 times as long as the last write, which a busy machine can delay.
        wait::until("a write", 8 * PATIENCE, || read().filter(|file| Some(file) != before.as_ref()))
    };
    let with_first_login = saved_after("right", 0);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    // If the state had changed, the file would be written within a second.
    std::thread::sleep(Duration::from_millis(2_500));
    assert!(site.read("failures") == with_first_login, "a repeated login has rewritten the file");
    saved_after("stale", 49);
}

#[test]
fn a_start_with_the_wrong_key_loses_nothing_from_the_state_file() {
    let slapd = Slapd::shared();
    let site = Site::new(slapd);
    let [before, between] = ["before-wrong-key", "under-wrong-key"].map(|user| slapd.add_user(user, "right"));
    assert!(site.run(&before).is_empty());
    site.files.write("key", key(100));
    assert_eq!(site.run(&between), ["OtherKey"]);
    site.files.write("key", key(1));
    for _ in 0..2 {
        assert_eq!(site.run(&before), ["OtherKey"], "the file of the wrong key");
    }
    site.files.write("key", key(100));
    site.run(&between);
    assert_eq!([slapd.binds(&before), slapd.binds(&between)], [1, 1]);
}

#[test]
fn every_unreadable_state_file_is_kept_and_the_reason_is_reported() {
    let slapd = Slapd::shared();
    let (site, dn) = (Site::new(slapd), slapd.add_user("unreadable-state", "right"));
    site.run(&dn);
    let whole = site.read("failures");
    let mut damaged = whole.clone();
    damaged[whole.len() - 20] ^= 1;
    let cases = [
        (b"bindproxy state 2\nlater".to_vec(), "OtherVersion", "failures.unusable"),
        (whole[..whole.len() / 2].to_vec(), "Truncated", "failures.unusable.2"),
        (damaged, "Damaged", "failures.unusable.3"),
        (b"notes of an administrator".to_vec(), "NotAStateFile", "failures.unusable.4"),
    ];
    for (earlier, (contents, reason, _)) in cases.iter().enumerate() {
        site.files.write("failures", contents);
        let reasons = site.run(&dn);
        assert_eq!((reasons[0].as_str(), reasons.len()), (*reason, earlier + 1));
    }
    for (contents, _, kept_as) in cases {
        assert_eq!(site.read(kept_as), contents);
    }
}

#[test]
fn an_unusable_state_file_that_cannot_be_renamed_is_reread_rarely_and_rewritten_once_it_is_moved() {
    const FILE_BYTES: usize = 8 << 20;
    let slapd = Slapd::shared();
    let site = Site::new(slapd);
    // With the extension `.unusable`, this name is too long, even for root.
    let name = "f".repeat(250);
    let file = site.files.write(&name, vec![0_u8; FILE_BYTES]);
    let proxy = Site::configured(slapd, &site.files, &name).start();
    assert!(state_of(&proxy)["writeError"].as_str().unwrap().contains("move it away"));
    assert_eq!(login(&proxy.endpoint(), &slapd.add_user("state-in-the-way", "right"), "stale"), INVALID_CREDENTIALS);

    std::thread::sleep(Duration::from_secs(7));
    let counters = std::fs::read_to_string(format!("/proc/{}/io", proxy.process().id())).unwrap();
    let bytes: usize = counters.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap().parse().unwrap();
    // The proxy has read the file at most five times, because its sixth attempt is due only after half a minute.
    assert!((1..=5).contains(&(bytes / FILE_BYTES)), "{counters}");

    std::fs::remove_file(&file).unwrap();
    wait::until_true("a write", PATIENCE, || file.exists() && state_of(&proxy)["writeError"].is_null());
}

#[test]
fn a_state_file_configured_by_a_reload_is_read_before_it_is_written() {
    let slapd = Slapd::shared();
    let (site, dn) = (Site::new(slapd), slapd.add_user("state-by-reload", "right"));
    site.run(&dn);
    let proxy = Site::configured(slapd, &site.files, "other").start();
    proxy.write(&site.configuration);
    proxy.reload();
    wait::until_true("the new path", PATIENCE, || state_of(&proxy)["path"].as_str().unwrap().ends_with("failures"));
    assert_eq!((login(&proxy.endpoint(), &dn, "stale"), slapd.binds(&dn)), (49, 1));
}

#[test]
fn a_folder_as_the_state_file_is_refused_and_left_in_place() {
    let files = Scratch::new("state");
    std::fs::create_dir(files.join("failures")).unwrap();
    files.write("key", key(1));
    let text = "listeners: [{name: ldap, address: '127.0.0.1:0'}]\nupstreams: [{name: a, host: 127.0.0.1}]\n\
                cache: {keyFile: key, stateFile: failures}";
    let file = files.write("bindproxy.yaml", text);
    for command in ["check", "run"] {
        let (status, said) = process::outcome(Command::new(binary()).args([command, "--config"]).arg(&file));
        assert_eq!(status.code(), Some(2), "{said}");
        assert!(said.contains("cache.stateFile") && said.contains("is a folder"), "{said}");
    }
    assert!(files.join("failures").is_dir());
}

#[test]
fn a_shutdown_that_cannot_write_fails_and_leaves_the_previous_file() {
    let slapd = Slapd::shared();
    let (site, dn) = (Site::new(slapd), slapd.add_user("full-disk", "right"));
    site.run(&dn);
    let mut proxy = site.configuration.start();
    let before = site.read("failures");
    // A folder in place of the temporary file makes every write fail, as a full disk does, and needs no root.
    std::fs::create_dir(site.files.join("failures.new")).unwrap();
    assert_eq!(login(&proxy.endpoint(), &dn, "another"), 49);
    wait::until_true("the status to tell", PATIENCE, || state_of(&proxy)["writeError"].is_string());
    proxy.terminate();
    assert_eq!(proxy.wait(PATIENCE).code(), Some(1));
    assert!(proxy.log().contains("lacks the latest failed binds"), "{}", proxy.log());
    assert_eq!(site.read("failures"), before);
}

mod slow {
    use bindproxy_tests::releases;

    use super::*;

    /// Needs root, because only a read-only mount keeps root from writing.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_folder_that_cannot_be_written_is_reported_before_the_first_write() {
        let site = Site::new(Slapd::shared());
        let folder = site.files.path().display();
        let mount = format!("mount --bind -o ro {folder} {folder}");
        let script =
            format!("#!/bin/sh\nexec unshare -m sh -c '{mount} && exec \"$0\" \"$@\"' {:?} \"$@\"\n", binary());
        let program = site.files.join("on-read-only-disk");
        // Let another process copy the executable. If this test wrote it, a child that another thread forks meanwhile
        // would inherit the open file, and running it would fail as busy.
        process::run(Command::new("install").arg(site.files.write("script", script)).arg(&program));
        let proxy = site.configuration.clone().program(&program).start();
        let status = process::run(Command::new(binary()).args(["status", "--admin", &proxy.admin_url()]));
        let check = process::run(Command::new(&program).args(["check", "--connect", "--config"]).arg(proxy.file()));
        for said in [status, check] {
            let is_told = |line: &str| line.to_lowercase().starts_with("warn") && line.contains("cannot be written");
            assert!(said.lines().any(is_told), "{said}");
        }
    }

    #[test]
    #[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
    fn the_previous_release_and_this_build_read_each_others_state_files() {
        let slapd = Slapd::shared();
        let release = releases::previous();
        let (site, mut names) = (Site::new(slapd), Vec::new());
        for program in [release.binary(), binary(), release.binary(), binary()] {
            for user in ["olga", "Özlem", "Иван", "ann  lee"] {
                names.push(slapd.add_user(&format!("{user}-state-{release}-{}", names.len()), "right"));
            }
            let mut proxy = site.configuration.clone().program(&program).start();
            assert!(names.iter().all(|name| login(&proxy.endpoint(), name, "stale") == 49));
            proxy.terminate();
            assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
        }
        assert_eq!(names.iter().map(|name| slapd.binds(name)).collect::<Vec<_>>(), [1; 16], "{release}");
    }
}
