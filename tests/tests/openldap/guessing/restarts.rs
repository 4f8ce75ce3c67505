//! An account's guess count and its blocked sources survive a restart with a state file, and a rotation of the hashing
//! key.

use std::process::Command;

use bindproxy_tests::guessing::{
    ATTACKER, GUESSES, RIGHT, Site, USER, assert_blocked, guess, login_from, start, try_twice,
};
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait::PATIENCE;

fn with_state_file(site: &Site, files: &Scratch) -> Configuration {
    let key = files.write("key", new_hash_key());
    let cache = format!("keyFile: {}, stateFile: {}", key.display(), files.join("state").display());
    site.soft_lockout("").section("cache", &cache)
}

fn stop(mut proxy: Proxy) {
    proxy.terminate();
    assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
}

#[test]
fn a_restart_with_a_state_file_gives_no_new_guesses() {
    let site = Site::start(&Settings::default());
    let files = Scratch::new("state");
    let configuration = with_state_file(&site, &files);
    let proxy = start(&configuration);
    let [counted, blocked] = ["counted", "stopped"].map(|user| site.add_known_account(user, &proxy.endpoint()));
    guess(&proxy.endpoint(), &counted, 0..15);
    guess(&proxy.endpoint(), &blocked, 0..GUESSES);
    stop(proxy);

    let proxy = start(&configuration);
    let front = proxy.endpoint();
    guess(&front, &counted, 15..30);
    for dn in [&counted, &blocked] {
        assert_blocked(&site.slapd, ATTACKER, &front, dn);
        assert_eq!(login_from(USER, &front, dn, RIGHT), 0, "{dn}");
    }
}

#[test]
fn a_rotation_of_the_hashing_key_gives_no_new_guesses() {
    let site = Site::start(&Settings::default());
    let files = Scratch::new("keys");
    let [old, new] = ["old", "new"].map(|name| files.write(name, new_hash_key()).display().to_string());
    let with_keys = |keys: String| site.soft_lockout("").section("cache", &keys);
    let proxy = start(&with_keys(format!("keyFile: {old}")));
    let front = proxy.endpoint();
    let [counted, blocked, idle] = ["counted", "stopped", "idle"].map(|user| site.add_known_account(user, &front));
    guess(&front, &counted, 0..15);
    guess(&front, &blocked, 0..GUESSES);
    guess(&front, &idle, 0..GUESSES);
    // The user's login caches the password as correct under the current hashing key. So if the attacker's bind with it
    // is rejected, the reason must be the blocked source.
    let only_the_user_logs_in = |dn: &str| {
        assert_blocked(&site.slapd, ATTACKER, &front, dn);
        assert_eq!(login_from(USER, &front, dn, RIGHT), 0, "{dn}");
        assert_blocked(&site.slapd, ATTACKER, &front, dn);
    };

    proxy.reconfigure(&with_keys(format!("keyFile: {new}, previousKeyFile: {old}")));
    guess(&front, &counted, 15..30);
    only_the_user_logs_in(&counted);
    only_the_user_logs_in(&blocked);

    proxy.reconfigure(&with_keys(format!("keyFile: {new}")));
    for dn in [&counted, &blocked, &idle] {
        only_the_user_logs_in(dn);
    }
}

#[test]
fn a_flush_after_a_completed_key_rotation_ends_an_earlier_block_or_fails() {
    let mut site = Site::start(&Settings::default());
    let files = Scratch::new("keys");
    let [old, new] = ["old", "new"].map(|name| files.write(name, new_hash_key()).display().to_string());
    let with_keys = |keys: String| site.soft_lockout("").section("cache", &keys);
    let proxy = start(&with_keys(format!("keyFile: {old}")));
    let front = proxy.endpoint();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|user| site.add_known_account(user, &front));
    for dn in [&alice, &bob, &carol] {
        guess(&front, dn, 0..40);
    }
    proxy.reconfigure(&with_keys(format!("keyFile: {new}, previousKeyFile: {old}")));
    proxy.reconfigure(&with_keys(format!("keyFile: {new}")));
    let flush = |name: &str| {
        let (status, output) =
            process::outcome(Command::new(binary()).args(["flush", name, "--admin", &proxy.admin_url()]));
        (status.code(), output)
    };

    let (code, output) = flush("alice");
    assert!(code == Some(0) && output.contains("Ended the block"), "{output}");
    assert_eq!(try_twice(ATTACKER, &front, &alice, RIGHT), 0);
    assert_blocked(&site.slapd, ATTACKER, &front, &bob);

    // Without the directory, the proxy knows the account only if it has seen a bind since the rotation.
    site.slapd.stop();
    let (code, output) = flush(&bob);
    assert!(code == Some(0) && output.contains("Ended the block"), "{output}");
    let (code, output) = flush(&carol);
    assert!(code == Some(1) && output.contains("This user may still be blocked"), "{output}");
}
