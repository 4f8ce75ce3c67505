//! The operator and the proxy of the previous release understand each other. The first run builds that proxy.

use std::process::Command;

use bindproxy::config;
use bindproxy_status::PodStatus;
use bindproxy_tests::process::Process;
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, releases, scrape};
use serde_json::Value;

use crate::files::{check, furnish};
use crate::pinned::expressible;
use crate::routes::two_members;

/// Returns the hash by which the operator recognises a pod that runs this configuration.
fn expected_hash(text: &str) -> String {
    config::review(text).unwrap().hash.to_string()
}

/// The configuration hash covers the release's own defaults, so a matching hash also shows that the file means the same
/// to that release.
#[test]
#[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
fn the_previous_release_accepts_the_operators_configuration_with_the_expected_hash() {
    let release = releases::previous();
    let program = release.binary();
    for (name, proxy) in expressible(release) {
        let scratch = Scratch::new("pinned");
        let text = proxy.configuration.text.replace("/etc/bindproxy/", "mounts/");
        let files = [scratch.write("bindproxy.yaml", &text)];
        furnish(&files, &proxy.identity.cluster_name());
        let output = check(&program, &files).unwrap_or_else(|why| panic!("{release} rejects {name}:\n{why}\n{text}"));
        let hash = expected_hash(&text);
        assert!(output.contains(&hash), "{release}, {name}: no {hash} in {output}");
    }
}

#[test]
#[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
fn the_operator_reads_the_status_of_the_previous_release() {
    let release = releases::previous();
    let program = release.binary();
    let scratch = Scratch::new("statusz");
    let [ldap, admin, peers, directory] = [(); 4].map(|()| ports::free_address());
    let text = format!(
        "listeners: [{{name: ldap, address: '{ldap}'}}]
upstreams: [{{name: dc1, host: '{}', port: {}}}]
upstreamPolicy: {{maxConnections: 8}}
cache: {{keyFile: hash.key}}
admin: {{address: '{admin}'}}
cluster: {{name: mail/corp, address: '{peers}', nodeName: corp-0, discovery: {{static: ['{peers}']}},
  certificateFile: tls.crt, keyFile: tls.key, caFile: ca.crt}}",
        directory.ip(),
        directory.port()
    );
    let files = [scratch.write("bindproxy.yaml", &text)];
    furnish(&files, "mail/corp");
    let mut command = Command::new(program);
    let _proxy = Process::start("proxy", command.args(["run", "--config"]).arg(&files[0]), &scratch.join("log"));
    let status = wait::until("a status with a configuration", PATIENCE, || {
        let (_, body) = scrape::get_whole(admin, "/statusz").filter(|(code, _)| *code == 200)?;
        let status: PodStatus = serde_json::from_str(&body).unwrap_or_else(|error| panic!("{error} in {body}"));
        (!status.config_hash.is_empty() && status.cluster.is_some()).then_some(status)
    });
    assert_eq!(status.config_hash, expected_hash(&text), "{release}: {status:?}");
    assert_eq!(status.upstreams[0].name, "dc1");
    assert!(!status.certificates.is_empty(), "{release}: {status:?}");
}

#[test]
#[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
fn explain_works_in_both_directions_with_a_member_of_the_previous_release() {
    // The members share what they know about each account, so both know that soft lockout allows few further failures.
    let finding = "may need two attempts: after 1 failure, bindproxy throttles a new password until it is sent again \
                   after a pause.";
    let release = releases::previous();
    let slapd = Slapd::start(&Settings::default());
    let [old_here, old_there] = ["here", "there"].map(|user| slapd.add_user(user, "right"));
    let files = Scratch::new("mixed");
    let members = two_members(&slapd, &files, &release.binary());
    let explain = |member: &Proxy, who: &str| -> Value {
        serde_json::from_str(&member.get(&format!("/api/v1/explain?name={who}")).unwrap().1).unwrap()
    };
    let both_answer = |member| explain(member, "here")["answered"].as_array().map(Vec::len) == Some(2);
    wait::until_true("the members to know each other", PATIENCE, || members.iter().all(both_answer));
    for (member, dn) in members.iter().zip([&old_here, &old_there]) {
        // At its third attempt, which is the threshold, a password is classified as a device's stale password, and no
        // longer costs the user an attempt.
        assert_eq!([(); 2].map(|()| login(&member.endpoint(), dn, "stale")), [49; 2]);
    }
    for (member, who) in members.iter().zip(["there", "here"]) {
        let explained = explain(member, who);
        assert_eq!(explained["sentence"], format!("{who} {finding}"));
        assert_eq!(explained["devices"].as_array().map(Vec::len), Some(1), "{release}: {explained}");
    }
}
