//! A changed configuration is applied completely or not at all.

use std::process::Command;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{ALICE, ALICE_PASSWORD, PATIENT, directory, endpoint};

const REFUSED: [(&str, &str); 1] = [("result", "error")];

fn error(proxy: &Proxy) -> String {
    proxy.get("/configz").expect("the admin address answers").1
}

#[test]
fn after_a_reload_all_clients_move_to_the_new_upstream() {
    let (first, second) = (directory(), directory());
    let configuration = |upstream: &Endpoint| Configuration::in_front_of(upstream).section("upstreamPolicy", PATIENT);
    let proxy = configuration(&endpoint(&first)).start();
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    let before = proxy.configuration_hash();

    for (by, signal) in [("SIGHUP", true), ("the file alone", false)] {
        let (old, new) = if signal { (&first, &second) } else { (&second, &first) };
        let mut bound = proxy.endpoint().connect();
        assert_eq!(bound.bind(ALICE, ALICE_PASSWORD), 0);
        let counts = (old.binds(ALICE), new.binds(ALICE));
        let hash_before = proxy.configuration_hash();
        proxy.write(&configuration(&endpoint(new)));
        if signal {
            proxy.reload();
        }
        wait::until_true(&format!("the reload by {by}"), PATIENCE, || proxy.configuration_hash() != hash_before);
        assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
        assert_eq!((old.binds(ALICE), new.binds(ALICE)), (counts.0, counts.1 + 1), "{by}");
        assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
        assert_eq!((old.binds(ALICE), new.binds(ALICE)), (counts.0, counts.1 + 1), "what is remembered stays");
        assert!(bound.frames_to_end().is_empty(), "the client at the old server is disconnected");
    }
    assert_eq!(proxy.configuration_hash(), before, "the same configuration has the same hash");
}

#[test]
fn an_invalid_file_is_rejected_as_a_whole() {
    let directory = directory();
    let good = Configuration::in_front_of(&endpoint(&directory)).section("upstreamPolicy", PATIENT);
    let proxy = good.start();
    let before = proxy.configuration_hash();
    let text = std::fs::read_to_string(proxy.file()).expect("read the configuration");
    let bad = [
        ("no YAML", "listeners: [".to_owned()),
        ("an unknown field", format!("{text}nonsense: 1\n")),
        ("a duplicate section", format!("{text}cache: {{ttlSeconds: 1}}\ncache: {{ttlSeconds: 2}}\n")),
        ("TTLs in the wrong order", format!("{text}cache: {{ttlSeconds: 10, maxTTLSeconds: 5}}\n")),
        ("a missing file", format!("{text}cache: {{keyFile: /nonexistent/key}}\n")),
        ("an empty file", String::new()),
    ];
    for (number, (name, content)) in bad.iter().enumerate() {
        proxy.write_text(content);
        proxy.reload();
        let refused = number as f64 + 1.0;
        proxy.wait_for_metric("bindproxy_config_reloads_total", &REFUSED, refused);
        assert_eq!(proxy.configuration_hash(), before, "{name}");
        assert!(!error(&proxy).contains("\"error\":null"), "{name}: {}", error(&proxy));
        assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0, "{name}");
    }
    proxy.write(&good);
    proxy.reload();
    wait::until_true("the good file to be taken", PATIENCE, || error(&proxy).contains("\"error\":null"));
    assert_eq!(proxy.configuration_hash(), before);
}

/// The text of `bindproxy status`.
fn status(proxy: &Proxy) -> String {
    process::run(Command::new(binary()).args(["status", "--admin", &proxy.admin_url()]))
}

#[test]
fn status_reports_a_rejected_configuration_file_until_it_is_fixed() {
    let directory = directory();
    let proxy = Configuration::in_front_of(&endpoint(&directory)).section("upstreamPolicy", PATIENT).start();
    assert!(!status(&proxy).contains("refused  "), "{}", status(&proxy));
    let text = std::fs::read_to_string(proxy.file()).expect("read the configuration");
    proxy.write_text(&format!("{text}cache: {{ttlSeconds: soon}}\n"));
    proxy.reload();
    wait::until_true("the refusal in the status", PATIENCE, || {
        let told = status(&proxy);
        told.contains("the current file since 20") && told.contains("  cache.ttlSeconds: ")
    });
    proxy.write_text(&text);
    proxy.reload();
    wait::until_true("the mended file", PATIENCE, || !status(&proxy).contains("the current file"));
    let socket = format!("\"socket\":\"{}\"", proxy.file().with_file_name("ldapi").display());
    assert!(proxy.log().contains(&socket), "{}", proxy.log());
}

/// A renewed certificate is shown to the next client.
#[test]
fn after_a_reload_only_new_clients_get_the_new_certificate() {
    let directory = directory();
    let good = Configuration::in_front_of(&endpoint(&directory)).section("upstreamPolicy", PATIENT);
    let proxy = good.start();
    let mut old = proxy.ldaps().connect();
    assert_eq!(old.bind(ALICE, ALICE_PASSWORD), 0);
    // A new CA replaces the old one, so a client's verification succeeds only if it gets the new certificate.
    let directory_of_files = proxy.file().parent().expect("the proxy's directory").to_owned();
    let authority = bindproxy_tests::certificates::Authority::new(&directory_of_files);
    let _identity = authority.server("server", &[]);
    proxy.reload();
    // Each thread switches to the new certificate at a different moment.
    wait::until_true("the new certificate", PATIENCE, || (0..8).all(|_| proxy.ldaps().try_connect().is_ok()));
    assert_eq!(login(&proxy.ldaps(), ALICE, ALICE_PASSWORD), 0);
    assert_eq!(old.who_am_i(), format!("dn:{ALICE}"), "a connection that stands is not touched");
}

#[test]
fn a_renewed_certificate_is_loaded_even_while_the_configuration_file_is_rejected() {
    let directory = directory();
    let keys = tempfile::tempdir().expect("a directory for the key");
    let key = keys.path().join("key");
    std::fs::write(&key, (0..32).collect::<Vec<u8>>()).expect("write the key");
    let good = Configuration::in_front_of(&endpoint(&directory))
        .section("upstreamPolicy", PATIENT)
        .section("cache", &format!("keyFile: {}", key.display()));
    let proxy = good.start();
    let hash = proxy.configuration_hash();
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    let files = proxy.file().parent().expect("the proxy's directory").to_owned();

    // This invalid configuration names no certificate file, and the test sends no signal when the certificate changes.
    proxy.write_text("listeners: [");
    proxy.reload();
    proxy.wait_for_metric("bindproxy_config_reloads_total", &REFUSED, 1.0);
    for damaged_key in [false, true] {
        if damaged_key {
            std::fs::write(&key, "short").expect("write the key");
            proxy.write(&good);
        }
        let _identity = bindproxy_tests::certificates::Authority::new(&files).server("server", &[]);
        if damaged_key {
            proxy.reload();
        }
        wait::until_true("the new certificate", PATIENCE, || (0..8).all(|_| proxy.ldaps().try_connect().is_ok()));
        assert!(!error(&proxy).contains("\"error\":null"), "{}", error(&proxy));
        assert_eq!(proxy.configuration_hash(), hash);
        assert_eq!(login(&proxy.ldaps(), ALICE, "stale"), 49);
        assert_eq!(directory.binds(ALICE), 1, "what is remembered stays");
    }
}

/// The hashing key is rotated in two steps. While the old key is configured as the previous one, failures that were
/// cached under it are still answered. Afterwards, such a password reaches the directory once more, unless it was
/// repeated in the meantime.
#[test]
fn cached_failures_last_as_long_as_their_hashing_key_is_configured() {
    let keys = tempfile::tempdir().expect("a directory for the keys");
    let key = |name: &str| keys.path().join(name).display().to_string();
    std::fs::write(key("old"), b"0123456789abcdefghijklmnopqrstuv").expect("write a key");
    std::fs::write(key("new"), b"ABCDEFGHIJKLMNOPQRSTUVWXYZ012345").expect("write a key");
    let directory = directory();
    let configuration = |fields: &str| {
        Configuration::in_front_of(&endpoint(&directory)).section("upstreamPolicy", PATIENT).section("cache", fields)
    };
    let proxy = configuration(&format!("keyFile: {}", key("old"))).start();
    let rotate = |fields: String| proxy.reconfigure(&configuration(&fields));
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    assert_eq!(login(&proxy.endpoint(), ALICE, "silent"), 49);
    assert_eq!(directory.binds(ALICE), 2);

    rotate(format!("keyFile: {}, previousKeyFile: {}", key("new"), key("old")));
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    assert_eq!(directory.binds(ALICE), 2, "what the old key knows is still answered");
    assert_eq!(login(&proxy.endpoint(), ALICE, "another"), 49);
    assert_eq!(directory.binds(ALICE), 3, "what is new is asked, and remembered under the new key");

    rotate(format!("keyFile: {}", key("new")));
    assert_eq!(login(&proxy.endpoint(), ALICE, "another"), 49);
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    assert_eq!(directory.binds(ALICE), 3);
    assert_eq!(login(&proxy.endpoint(), ALICE, "silent"), 49);
    assert_eq!(directory.binds(ALICE), 4, "the old key is gone, and with it what only it knew");
}
