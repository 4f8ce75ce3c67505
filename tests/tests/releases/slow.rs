//! The operator and the proxy of each release understand each other. The first run builds these proxies.

use std::process::Command;

use bindproxy::config::{self, ConfigHash};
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

/// Returns the hashes by which the operator recognises a pod that runs this configuration.
fn expected_hashes(text: &str) -> Vec<String> {
    let reviewed = config::review(text).unwrap();
    ConfigHash::in_earlier_releases(&reviewed.config).iter().chain([&reviewed.hash]).map(ToString::to_string).collect()
}

/// The hash covers the release's own defaults, so it also shows that the file means the same there.
#[test]
#[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
fn a_release_accepts_the_operators_configuration_with_the_expected_hash() {
    for release in releases::all() {
        let program = release.binary();
        for (name, proxy) in expressible(release) {
            let scratch = Scratch::new("pinned");
            let text = proxy.configuration.text.replace("/etc/bindproxy/", "mounts/");
            let files = [scratch.write("bindproxy.yaml", &text)];
            furnish(&files, &proxy.identity.cluster_name());
            let output =
                check(&program, &files).unwrap_or_else(|why| panic!("{release} rejects {name}:\n{why}\n{text}"));
            let hashes = expected_hashes(&text);
            assert!(
                hashes.iter().any(|hash| output.contains(hash)),
                "{release}, {name}: none of {hashes:?} in {output}"
            );
        }
    }
}

#[test]
#[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
fn the_operator_reads_the_status_of_a_release() {
    for release in releases::all() {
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
        assert!(expected_hashes(&text).contains(&status.config_hash), "{release}: {status:?}");
        assert_eq!(status.upstreams[0].name, "dc1");
        assert!(!status.certificates.is_empty(), "{release}: {status:?}");
    }
}

#[test]
#[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
fn explain_gathers_from_a_member_of_each_release_and_answers_it() {
    explain_beside("a7f345f", ["can log in. One device still sends an old password."; 2]);
    // These share the records of accounts, so both members know that the budget is short.
    let short = [
        "may need two attempts: after 1 failure, bindproxy throttles a new password until it is sent again after a pause.",
        "may need two tries: after 1 failure, bindproxy holds back a new password until it is sent again after a pause.",
    ];
    explain_beside("d4ffb41", short);
    explain_beside("d04a818", short);
}

#[test]
#[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
fn explain_says_that_a_member_of_an_early_release_may_have_forwarded_more() {
    let release = releases::since("a7f345f")[0];
    let slapd = Slapd::start(&Settings::default());
    let (dn, files) = (slapd.add_user("alice", "right"), Scratch::new("mixed-elsewhere"));
    let [own, _earlier] = two_members(&slapd, &files, &release.binary());
    let explain = || -> Value { serde_json::from_str(&own.get("/api/v1/explain?name=alice").unwrap().1).unwrap() };
    wait::until_true("the other member", PATIENCE, || explain()["answered"].as_array().map(Vec::len) == Some(2));
    assert_eq!([(); 2].map(|()| login(&slapd.endpoint(), &dn, "old")), [49; 2]);
    assert_eq!(explain()["elsewhere"]["incomplete"], "the data from second is missing");
}

#[test]
#[cfg_attr(any(not(feature = "slow"), lacks = "history"), ignore = "needs the history of git: make test-slow")]
fn the_mode_of_a_member_that_does_not_tell_it_is_unknown() {
    let release = releases::since("64a285f")[0];
    let slapd = Slapd::start(&Settings::default());
    let files = Scratch::new("mixed-modes");
    let [own, _earlier] = two_members(&slapd, &files, &release.binary());
    let status = wait::until("the other member", PATIENCE, || {
        let status: Value = serde_json::from_str(&own.get("/api/v1/status")?.1).unwrap();
        (status["cluster"]["members"][0]["state"] == "alive").then_some(status)
    });
    assert_eq!([&status["mode"], &status["cluster"]["members"][0]["mode"]], ["enforce", "unknown"]);
    assert!(!status.to_string().contains("run in different modes"), "{status}");
}

/// `findings` has the wording of this version, and then that of the release.
fn explain_beside(commit: &str, findings: [&str; 2]) {
    let release = releases::since(commit)[0];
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
        // At its third try, which is the threshold, a password is known as a device's and costs the owner no try.
        assert_eq!([(); 2].map(|()| login(&member.endpoint(), dn, "stale")), [49; 2]);
    }
    for ((member, who), finding) in members.iter().zip(["there", "here"]).zip(findings) {
        let explained = explain(member, who);
        assert_eq!(explained["sentence"], format!("{who} {finding}"));
        assert_eq!(explained["devices"].as_array().map(Vec::len), Some(1), "{release}: {explained}");
    }
}
