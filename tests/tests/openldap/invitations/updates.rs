//! `bindproxy cluster join --update`, and the key and certificate rotations that it distributes.

use std::process::Command;

use bindproxy::codec::code::INVALID_CREDENTIALS;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::{ports, process};

use super::site::{hosts, start_all};
use super::{BAD_INPUT, FAULT, FILE, Host, REVISIONS, assert_in_order};

/// Returns the files that the proxy does not write itself.
fn settings(host: &Host) -> Vec<(String, Vec<u8>)> {
    host.files().into_iter().filter(|(name, _)| !name.starts_with("state")).collect()
}

#[test]
fn a_local_change_on_the_updated_host_is_kept_or_reported_but_never_silently_overwritten() {
    let [a, b] = hosts(Slapd::shared(), "logging: {level: info}\n");
    assert_in_order(&b.update(&a), &["already has these settings", "not running"]);

    b.edit("level: info", "level: debug");
    assert!(b.update(&a).starts_with("kept     section logging,"));
    a.edit("stateFile: state", "stateFile: state, ttlSeconds: 1000");
    let before = b.files();
    let (code, output) = b.try_update(&a, "");
    assert_eq!((code, b.files()), (BAD_INPUT, before));
    assert_in_order(
        &output,
        &["section logging, which was changed only on this host", "--overwrite", "Nothing was changed."],
    );
    assert_in_order(&b.try_update(&a, " --overwrite").1, &["updated  section cache", "updated  section logging"]);

    // Any host can make the next configuration change, but a host that has missed a change cannot undo it.
    let backup = a.files();
    b.edit("ttlSeconds: 1000", "ttlSeconds: 1200");
    assert!(a.update(&b).starts_with("updated  section cache\n"));
    a.restore(&backup);
    assert_in_order(&b.try_update(&a, "").1, &["section cache, of which the inviting host has missed a change"]);
    std::fs::remove_file(b.folder.join(REVISIONS)).unwrap();
    assert_in_order(&b.try_update(&a, "").1, &["section cache, for which no earlier update"]);
    assert_in_order(&Host::empty().try_update(&a, "").1, &["omit --update"]);
}

#[test]
fn a_host_keeps_its_own_certificate_name_addresses_and_comments() {
    let [a, b] = hosts(Slapd::shared(), "");
    let own_certificate = |host: &Host, name: &str| {
        let options = format!(
            "req -x509 -newkey ed25519 -nodes -keyout server.key -out server.crt -subj /CN=proxy -addext \
             subjectAltName={name} -addext basicConstraints=CA:FALSE"
        );
        process::run(Command::new("openssl").args(options.split(' ')).current_dir(host.folder.path()));
    };
    own_certificate(&a, "DNS:ldap.example.org,DNS:old.example.org");
    a.edit("admin:", "serverTLS: {certificateFile: server.crt, keyFile: server.key}\nadmin:");
    b.update(&a);
    own_certificate(&a, "DNS:ldap.example.org");
    assert_in_order(&b.try_update(&a, "").1, &["file server.crt, which has addresses or names"]);
    assert_in_order(&b.try_update(&a, " --overwrite").1, &["updated  file server.crt"]);

    own_certificate(&b, "IP:127.0.0.1");
    b.edit("admin:", "# A comment\nadmin:");
    let before = [b.read(FILE), b.read("server.key")];
    own_certificate(&a, "DNS:ldap.example.org");
    assert_in_order(&b.update(&a), &["kept     file server.crt, because", "kept     file server.key"]);
    assert_eq!([b.read(FILE), b.read("server.key")], before);

    a.edit(&a.listener.to_string(), &ports::free_address().to_string());
    assert_in_order(&b.try_update(&a, "").1, &["section listeners, which has addresses"]);
    a.edit("  name: bindproxy\n", "  name: bindproxy\n  nodeName: a\n");
    b.folder.write("own.yaml", "{}");
    assert_in_order(
        &b.try_update(&a, " --overwrite").1,
        &["the other host's cluster.nodeName", "previous files remain"],
    );
}

#[test]
fn updating_a_host_fails_if_it_would_change_a_file_outside_the_configuration_folder() {
    let (a, b, elsewhere) = (Host::in_front_of(Slapd::shared(), ""), Host::empty(), Scratch::new("elsewhere"));
    let token = elsewhere.write("token", "the-first-token-of-this-cluster");
    a.edit("admin: {", &format!("admin: {{tokenFile: {}, ", token.display()));
    b.joined(&a.invite(&b));
    a.name("a");
    assert!(a.update(&b).starts_with("kept     section admin,"));
    b.folder.write("token", "the-second-token-of-this-cluster");
    let (code, output) = a.try_update(&b, "");
    assert!(
        code == BAD_INPUT && output.contains(&format!("{}, which is outside the folder", token.display())),
        "{output}"
    );
    assert!(!a.files().contains_key("token"));
}

#[test]
fn a_rejected_reload_restores_the_files_and_a_required_restart_is_reported() {
    let [a, b] = hosts(Slapd::shared(), "");
    let [first, _second] = start_all([&a, &b]);
    first.stop();
    let (original, before) = (a.read(FILE), settings(&b));
    a.folder.write("token", "a-secret-that-must-not-be-shown");
    a.edit("admin: {", "admin: {tokenFile: token, ");
    a.edit(
        &format!("port: {}", Slapd::shared().endpoint().socket_address().port()),
        &format!("port: {}", ports::free()),
    );
    let (code, output) = b.try_update(&a, "");
    assert_eq!(code, FAULT, "{output}");
    assert_in_order(&output, &["not reloaded", "The previous files remain."]);
    assert!(settings(&b) == before);

    a.folder.write(FILE, original.replace("admin: {", "admin: {tokenFile: token, "));
    let output = b.update(&a);
    assert_in_order(&output, &["updated  section admin", "updated  file token", "reloaded"]);
    assert!(!output.contains("a-secret") && b.mode("token") == 0o600, "{output}");

    a.edit("static: [", "static: [\"127.0.0.1:1\", ");
    assert_in_order(&b.update(&a), &["updated  section cluster", "cluster.discovery needs a restart"]);
}

#[test]
fn a_key_or_certificate_rotation_waits_for_every_member_and_an_old_password_fails_once_throughout() {
    let slapd = Slapd::start(&Settings::default());
    let [a, b, c] = hosts(&slapd, "");
    let [_first, _second, third] = start_all([&a, &b, &c]);
    let old = c.files();
    let mut users = Vec::new();
    let mut try_old_passwords = |first: &Host| {
        users.push(slapd.add_user(&format!("user{}", users.len()), "right"));
        assert_eq!(first.login(users.last().unwrap(), "old"), INVALID_CREDENTIALS);
        // A flush returns only when the other members have received everything that this member has sent.
        first.must("flush nobody");
        for (host, user) in [&a, &b, &c].into_iter().flat_map(|host| users.iter().map(move |user| (host, user))) {
            assert_eq!((host.login(user, "old"), slapd.binds(user)), (INVALID_CREDENTIALS, 1), "{user}");
        }
        assert!([&a, &b, &c].iter().all(|host| host.warnings().is_empty()));
    };
    for command in ["cluster rotate-key", "cluster rotate-certificate"] {
        assert_in_order(&a.ask(&format!("{command} finish")).1, &["the next step on this host is", "prepare"]);
        for (step, next) in [("prepare", "activate"), ("activate", "finish"), ("finish", "prepare")] {
            a.must(&format!("{command} {step}"));
            b.update(&a);
            let (code, output) = a.ask(&format!("{command} {next}"));
            assert!(code == FAULT && output.contains("c lacks the last update"), "{command} {next}: {output}");
            try_old_passwords(if step == "activate" { &c } else { &a });
            c.update(&a);
            if command.ends_with("key") && step == "activate" {
                assert_in_order(&b.ask("cluster rotate-key prepare").1, &["a rotation is unfinished"]);
            }
            try_old_passwords(&b);
        }
    }
    for name in ["hash.key", "cluster.key", "cluster-ca.crt"] {
        assert!(
            a.files()[name] == c.files()[name] && a.files().values().all(|contents| *contents != old[name]),
            "{name}"
        );
    }
    assert_eq!(a.read("cluster-ca.crt").matches("BEGIN").count(), 1);
    third.stop();
    let _third = c.start_member();
    c.wait_for_peers(2.0);
    try_old_passwords(&c);
}
