//! `bindproxy reload` succeeds only if the files have become active, and the commands report problems that a reload
//! cannot reject.

use std::fs;
use std::process::Command;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::{process, scrape};

/// Returns the exit status and the output of a command that is given the proxy's configuration file.
pub(crate) fn command(proxy: &Proxy, arguments: &[&str]) -> (i32, String) {
    let (status, output) = process::outcome(Command::new(binary()).args(arguments).arg("--config").arg(proxy.file()));
    (status.code().unwrap(), output)
}

pub(crate) fn expect_to_wait(proxy: &Proxy, told: &str) {
    let (status, output) = command(proxy, &["reload"]);
    assert!(output.contains("waits until one of its servers answers") && output.contains(told), "{told}: {output}");
    assert_eq!(status, 1);
}

#[test]
fn reload_prints_its_outcome_and_fails_unless_the_change_is_active() {
    let usual = Configuration::in_front_of(&Slapd::shared().endpoint());
    let proxy = usual.start();
    let before = proxy.configuration_hash();
    for (refused, told) in [
        (usual.clone().listener("name: more, address: '127.0.0.1:0'"), "listeners changed: that needs a restart"),
        (usual.clone().section("cache", "ttlSecnods: 60"), "ttlSecnods"),
    ] {
        proxy.write(&refused);
        let (status, output) = command(&proxy, &["reload", "--force"]);
        assert!(status == 1 && output.contains(told) && output.contains(&before), "{status}: {output}");
    }
    proxy.write(&usual.section("cache", "ttlSeconds: 60"));
    let verdict = command(&proxy, &["reload"]);
    assert_eq!(verdict, (0, format!("reloaded; configuration {} is active\n", proxy.configuration_hash())));
    assert_ne!(proxy.configuration_hash(), before);
}

#[test]
fn the_reload_command_works_just_after_the_admin_token_changes_and_the_old_token_is_rejected() {
    let proxy = Configuration::in_front_of(&Slapd::shared().endpoint()).start();
    let files = Scratch::new("token");
    let with_token = format!("admin: {{tokenFile: {:?}, ", files.write("token", "the-first-token-of-two"));
    proxy.write_text(&fs::read_to_string(proxy.file()).unwrap().replace("admin: {", &with_token));
    assert_eq!(command(&proxy, &["reload"]).0, 0);
    files.write("token", "the-second-token-of-two");
    assert_eq!(command(&proxy, &["reload"]).0, 0);
    let answer =
        scrape::post_as(proxy.admin_address(), "the-first-token-of-two", "/api/v1/reload", &serde_json::json!({}));
    assert_eq!(answer.unwrap().0, 401);
}

#[test]
fn expired_certificates_are_reported_without_changing_the_exit_status() {
    let files = Scratch::new("expired");
    let authority = Slapd::shared().authority();
    let usual = Configuration::in_front_of(&Slapd::shared().endpoint());
    let (_, output) = command(&usual.start(), &["check", "--connect"]);
    assert!(
        output.contains("ok    certificate for localhost, 127.0.0.1: the listeners present it, and it is valid until ")
    );

    let mut member = Cluster::new(files.path(), "corp", 1).member(0);
    member.identity = authority.expired_member("expired-member", "corp");
    member.ca_file.clone_from(&authority.ca_file);
    let proxy = usual.certificate(&authority.expired_server("expired-listeners")).member(&member, "").start();
    for arguments in [&["status"][..], &["check", "--connect"]] {
        let (status, output) = command(&proxy, arguments);
        for certificate in ["the listeners' certificate (serverTLS)", "the members' certificate (cluster)"] {
            assert!(output.contains(&format!("{certificate} expired at 2021-01-01T00:00:00Z")), "{output}");
        }
        assert_eq!(status, 0);
    }
}
