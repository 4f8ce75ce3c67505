//! What `bindproxy cluster join` installs on the new host, and what it reports.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};

use bindproxy_tests::init::{Init, server};
use bindproxy_tests::ports;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;

use super::{BAD_INPUT, FAULT, FILE, Host, assert_in_order};

#[test]
fn files_from_other_folders_and_behind_links_are_installed_as_regular_files() {
    let slapd = Slapd::shared();
    let identity = slapd.authority().server("invited", &[]);
    let outside = Scratch::new("outside");
    // The configuration names two files that are called hash.key.
    let token = outside.write("hash.key", "0123456789abcdef0123456789abcdef\n");
    fs::set_permissions(&token, Permissions::from_mode(0o644)).unwrap();
    let tls = format!(
        "serverTLS:\n  certificateFile: '{}'  # renewed by a job\n  keyFile: ./tls/server.key\n",
        identity.certificate_file.display()
    );
    let first = Host::in_front_of(slapd, &tls);
    fs::create_dir(first.folder.join("tls")).unwrap();
    symlink(&identity.key_file, first.folder.join("tls/server.key")).unwrap();
    let text = first.read(FILE).replace("admin: {", &format!("admin: {{tokenFile: {}, ", token.display()));
    let absolute = format!("keyFile: {}", first.folder.join("hash.key").display());
    first.folder.write(FILE, text.replace("keyFile: hash.key", &absolute));
    first.folder.write("state", "never copied");

    let second = Host::empty();
    second.joined(&first.invite(&second));
    assert!(first.read(FILE).contains(&absolute));
    let [originals, copies] = [&first, &second].map(|host| bindproxy::config::named_files(&host.config()));
    assert_eq!((originals.len(), copies.len()), (7, 7));
    for (original, copy) in originals.iter().zip(&copies) {
        assert!(copy.starts_with(second.folder.path()) && !copy.is_symlink(), "{copy:?}");
        assert_eq!(fs::read(copy).unwrap(), fs::read(original).unwrap(), "{copy:?}");
    }
    assert_eq!(["hash.key", "2-hash.key", "tls/server.key", "cluster.key"].map(|name| second.mode(name)), [0o600; 4]);
    assert_in_order(
        &second.read(FILE),
        &["  # for clients\n", "\"  # renewed by a job\n  keyFile: ./tls/server.key\n"],
    );
    assert!(!second.files().contains_key("state"));
}

#[test]
fn several_configuration_files_are_merged_into_one() {
    let first = Host::in_front_of(Slapd::shared(), "");
    let outside = Scratch::new("outside");
    outside.write("token", "0123456789abcdef0123456789abcdef\n");
    let overlay = outside.write("own.yaml", "cache: {ttlSeconds: 1234}\nadmin: {tokenFile: token}\n");
    let second = Host::empty();
    let output = first.invite_command(&second).args(["--config", FILE, "--config"]).arg(overlay).output().unwrap();
    assert_in_order(&String::from_utf8(output.stderr).unwrap(), &["own.yaml in one file"]);
    second.joined(&output.stdout);
    let config = second.config();
    assert_eq!((config.cache.ttl_seconds.0, config.admin.token_file), (1234, Some(second.folder.join("token"))));
}

#[test]
fn join_reports_host_specific_settings_and_fails_if_one_prevents_the_start() {
    let first = Host::in_front_of(Slapd::shared(), "");
    let second = Host::empty();
    first.invite(&second);
    let text = first.read(FILE).replace(&format!("\"{}\"", first.listener), "\"192.0.2.77:3389\"");
    first.folder.write(FILE, text + "  nodeName: first\n");
    let (code, output) = second.join(&first.invite(&second));
    assert_eq!(code, FAULT, "{output}");
    assert_in_order(
        &output,
        &[
            "Wrote",
            "FAIL  listeners[0].address: 192.0.2.77 is not",
            "WARN  cluster.nodeName: first",
            "1. On",
            "fix each FAIL",
        ],
    );
    assert!(second.config().cluster.is_some());
}

#[test]
fn join_fails_if_the_new_host_cannot_reach_the_directory() {
    let first = Host::empty();
    let upstream = format!("{{name: ldap1, host: 127.0.0.1, port: {}}}", ports::free());
    first
        .folder
        .write(FILE, format!("listeners: [{{name: a, address: \"{}\"}}]\nupstreams: [{upstream}]", first.listener));
    let second = Host::empty();
    let (code, output) = second.join(&first.invite(&second));
    assert!(code == FAULT && output.contains("FAIL  ldap1"), "{output}");
}

#[test]
fn a_certificate_that_does_not_cover_the_new_host_is_reported() {
    for (name, is_reported) in [("127.0.0.2", false), ("proxy1.example.org", true)] {
        let init = Init::default();
        init.succeed(&[server(&Slapd::shared().ldaps()), vec![format!("--self-signed={name}")]].concat());
        let first = Host { folder: init.folder, ..Host::empty() };
        let second = Host { cluster: ([127, 0, 0, 2], ports::free()).into(), ..Host::empty() };
        let output = second.joined(&first.invite(&second));
        assert_eq!(output.contains("does not cover 127.0.0.2"), is_reported, "{output}");
        for name in first.files().keys() {
            assert_eq!(second.mode(name), first.mode(name), "{name}");
        }
    }
}

#[test]
fn join_refuses_a_host_where_init_has_run_and_names_the_files_to_remove() {
    let first = Host::in_front_of(Slapd::shared(), "");
    let init = Init::default();
    init.succeed(&server(&Slapd::shared().ldaps()));
    let second = Host { folder: init.folder, ..Host::empty() };
    let invitation = first.invite(&second);
    let before = second.files();
    let (code, output) = second.join(&invitation);
    assert_eq!((code, second.files()), (BAD_INPUT, before), "{output}");
    assert_in_order(&output, &["already run `bindproxy init`", "  rm hash.key bindproxy.yaml\nNo files were written."]);
    for name in ["hash.key", FILE] {
        fs::remove_file(second.folder.join(name)).unwrap();
    }
    second.joined(&invitation);
}
