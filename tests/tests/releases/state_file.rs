//! The state file of a site with names in several writing systems, as this build writes it.
//!
//! This scenario wrote each release's fixtures of the state file and its copy in memory, which the tests of
//! `server::state_file` open.

use std::path::{Path, PathBuf};

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::PATIENCE;

use crate::fixtures;

const KEY: &str = "MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY=\n";

fn only_entry(folder: &Path) -> PathBuf {
    std::fs::read_dir(folder).unwrap().next().unwrap().unwrap().path()
}

#[test]
fn a_restart_keeps_the_cached_correct_and_incorrect_passwords_of_names_in_each_writing_system() {
    let slapd = Slapd::start(&Settings::default());
    let names = ["Olga", "Özlem", "Иван Петров", "Ann  Lee"].map(|user| slapd.add_user(user, "right"));
    let files = Scratch::new("state");
    let (key, state) = (files.write("hash.key", KEY), files.join("state"));
    let memory = tempfile::tempdir_in("/dev/shm").unwrap();
    let configuration = Configuration::in_front_of(&slapd.endpoint())
        .section("cache", &format!("keyFile: {}, stateFile: {}", key.display(), state.display()))
        .section("directory", "")
        .section("softLockout", "reserve: 2")
        .variable("RUNTIME_DIRECTORY", memory.path());

    let mut proxy = configuration.start();
    for name in &names {
        assert_eq!(["right", "stale", "guess"].map(|password| login(&proxy.endpoint(), name, password)), [0, 49, 49]);
        // A failure is written to the disk only if its password is sent again after a login.
        assert_eq!(["right", "stale", "stale"].map(|password| login(&proxy.endpoint(), name, password)), [0, 49, 49]);
    }
    proxy.terminate();
    assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
    fixtures::record("scripts.key", KEY.as_bytes());
    fixtures::record("scripts.state", &std::fs::read(&state).unwrap());
    fixtures::record("scripts.memory", &std::fs::read(only_entry(&only_entry(memory.path()))).unwrap());

    let proxy = configuration.start();
    for name in &names {
        let before = slapd.binds(name);
        assert_eq!(["stale", "right"].map(|password| login(&proxy.endpoint(), name, password)), [49, 0], "{name}");
        assert_eq!(slapd.binds(name) - before, 1, "{name}");
    }
}
