//! The count of guesses and the stop outlive a restart with a state file, and a rotation of the hashing key.

use bindproxy_tests::guessing::{GUESSER, GUESSES, OWNER, RIGHT, Site, assert_stopped, guess, login_from, start};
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
    let [counted, stopped] = ["counted", "stopped"].map(|user| site.add_known_account(user, &proxy.endpoint()));
    guess(&proxy.endpoint(), &counted, 0..15);
    guess(&proxy.endpoint(), &stopped, 0..GUESSES);
    stop(proxy);

    let proxy = start(&configuration);
    let front = proxy.endpoint();
    guess(&front, &counted, 15..30);
    for dn in [&counted, &stopped] {
        assert_stopped(&site.slapd, GUESSER, &front, dn);
        assert_eq!(login_from(OWNER, &front, dn, RIGHT), 0, "{dn}");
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
    let [counted, stopped, idle] = ["counted", "stopped", "idle"].map(|user| site.add_known_account(user, &front));
    guess(&front, &counted, 0..15);
    guess(&front, &stopped, 0..GUESSES);
    guess(&front, &idle, 0..GUESSES);
    // The owner's login makes her password good under the present key, so nothing but the stop can keep it out.
    let only_the_owner_logs_in = |dn: &str| {
        assert_stopped(&site.slapd, GUESSER, &front, dn);
        assert_eq!(login_from(OWNER, &front, dn, RIGHT), 0, "{dn}");
        assert_stopped(&site.slapd, GUESSER, &front, dn);
    };

    proxy.reconfigure(&with_keys(format!("keyFile: {new}, previousKeyFile: {old}")));
    guess(&front, &counted, 15..30);
    only_the_owner_logs_in(&counted);
    only_the_owner_logs_in(&stopped);

    proxy.reconfigure(&with_keys(format!("keyFile: {new}")));
    for dn in [&counted, &stopped, &idle] {
        only_the_owner_logs_in(dn);
    }
}

mod slow {
    use bindproxy_tests::guessing::{WEBMAIL, guess_through_pods, pod};
    use bindproxy_tests::reading::ask;
    use bindproxy_tests::releases;
    use serde_json::Value;

    use super::*;

    #[test]
    #[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
    fn the_stop_of_an_application_outlives_a_rollback_to_the_last_release_without_applications() {
        let release = releases::since("8871b47")[0];
        let site = Site::start(&Settings::default());
        let files = Scratch::new("state");
        let unnamed = with_state_file(&site, &files);
        let named = unnamed.clone().section("applications", WEBMAIL);
        let open_whole = |configuration: &Configuration| {
            let proxy = start(configuration);
            let status: Value = serde_json::from_str(&proxy.get("/statusz").unwrap().1).unwrap();
            assert_eq!(status["stateFile"]["unread"].as_array().map(Vec::len), Some(0), "{status}");
            proxy
        };
        let proxy = start(&named);
        let [alice, bob] = ["alice", "bob"].map(|user| site.add_known_account(user, &proxy.endpoint()));
        guess_through_pods(&proxy.endpoint(), &alice, 0..30);
        stop(proxy);

        let earlier = open_whole(&unnamed.clone().program(&release.binary()));
        for turn in 0..16 {
            assert_eq!(login_from(pod(turn), &earlier.endpoint(), &alice, RIGHT), 0, "no address is stopped");
        }
        guess(&earlier.endpoint(), &bob, 0..30);
        stop(earlier);

        let proxy = open_whole(&unnamed);
        assert_stopped(&site.slapd, GUESSER, &proxy.endpoint(), &bob);
        stop(proxy);
        let proxy = open_whole(&named);
        assert_stopped(&site.slapd, OWNER, &proxy.endpoint(), &alice);
        let (_, explained) = ask(&proxy, &alice);
        assert!(explained["sentence"].as_str().unwrap().contains("through Webmail for"), "{explained}");
        assert_eq!(explained["stop"]["sources"][0]["source"], "::");
    }

    #[test]
    #[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
    fn a_state_file_with_a_prevented_lock_opens_in_the_last_release_without_the_limit() {
        let release = releases::since("64a285f")[0];
        let site = Site::start(&Settings::default());
        let files = Scratch::new("state");
        let configuration = with_state_file(&site, &files);
        let proxy = start(&configuration);
        let [guessed, polled] = ["guessed", "polled"].map(|user| site.add_known_account(user, &proxy.endpoint()));
        guess(&proxy.endpoint(), &guessed, 0..GUESSES);
        assert_stopped(&site.slapd, GUESSER, &proxy.endpoint(), &guessed);
        assert_eq!(login_from(OWNER, &proxy.endpoint(), &polled, "stale"), 49);
        stop(proxy);

        let earlier = start(&configuration.program(&release.binary()));
        let front = earlier.endpoint();
        let status: Value = serde_json::from_str(&earlier.get("/statusz").unwrap().1).unwrap();
        assert_eq!(status["stateFile"]["unread"].as_array().map(Vec::len), Some(0), "{status}");
        assert_eq!((login_from(OWNER, &front, &polled, "stale"), site.slapd.failures(&polled)), (49, 1));
        // At four failures of five, only a password that the file has kept as good is sent.
        guess(&site.slapd.endpoint(), &guessed, 0..2);
        assert_eq!(site.slapd.failures(&guessed), 4);
        assert_eq!(login_from(OWNER, &front, &guessed, RIGHT), 0);
    }
}
