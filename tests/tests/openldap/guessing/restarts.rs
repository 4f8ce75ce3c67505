//! An account's guess count and its blocked sources survive a restart with a state file, and a rotation of the hashing
//! key.

use bindproxy_tests::guessing::{ATTACKER, GUESSES, RIGHT, Site, USER, assert_blocked, guess, login_from, start};
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::proxy::{Configuration, Proxy};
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
