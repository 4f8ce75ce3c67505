//! What `bindproxy cluster invite` does to the files of the inviting host.

use std::fs::{self, Permissions};
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::process::Command;

use bindproxy::config::text_file;
use bindproxy_tests::proxy::binary;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::{ports, process};

use super::{BAD_INPUT, FAULT, FILE, Host, assert_in_order};

const BLOCK: &str =
    "# Grüße\nlisteners: [{name: a, address: \"127.0.0.1:3389\"}]\nupstreams:\n- name: b  # first\n  host: localhost\n";

fn with(contents: impl AsRef<[u8]>) -> Host {
    let host = Host::empty();
    host.folder.write(FILE, contents);
    host
}

/// Returns the exit code and the messages.
fn try_invite(first: &Host, second: &Host) -> (i32, String) {
    let (status, output) = process::outcome(&mut first.invite_command(second));
    (status.code().unwrap(), output)
}

#[test]
fn invite_adds_the_cluster_section_and_a_hashing_key_in_every_yaml_style_and_loses_no_text() {
    let json = r#"{"listeners": [{"name": "a", "address": "127.0.0.1:3389"}], "upstreams": [{"name": "b", "host": "localhost"}]"#;
    let indented: String = BLOCK.lines().map(|line| format!("    {line}\n")).collect();
    for text in [
        BLOCK.to_owned(),
        BLOCK.trim_end().to_owned(),
        BLOCK.replace('\n', "\r\n"),
        format!("\u{feff}{BLOCK}"),
        format!("---\n{BLOCK}...\n# the end\n"),
        format!("{BLOCK}# cluster: {{name: later}}"),
        format!("{BLOCK}cache:  # failures\n    # an hour\n    ttlSeconds: 3600\n"),
        format!("{BLOCK}cache: {{ttlSeconds: 3600}}\n"),
        format!("{BLOCK}cache: {{}}\n"),
        format!("{BLOCK}cache:\ncluster:  # later\nlogging: {{}}\n"),
        indented,
        format!("{json}}}"),
        format!("{json}, \"cache\": {{\"ttlSeconds\": 3600}}}}\n"),
        "# flow\n{listeners: [{name: a, address: '127.0.0.1:3389'}],\n upstreams: [{name: b, host: localhost}],}\n"
            .to_owned(),
    ] {
        let first = with(&text);
        let before = first.config();
        first.invite(&Host::empty());
        let after = first.read(FILE);
        let mut characters = after.chars();
        assert!(text.chars().all(|old| characters.any(|new| new == old)), "{text}\nbecame\n{after}");
        assert_eq!(
            after.matches('\n').count() == after.matches("\r\n").count(),
            text.matches('\n').count() == text.matches("\r\n").count(),
            "{after}"
        );
        assert!(!text.starts_with("{\"") || serde_json::from_str::<serde_json::Value>(&after).is_ok(), "{after}");
        let mut config = first.config();
        assert_eq!(config.cluster.take().unwrap().address, first.cluster);
        assert_eq!(config.cache.key_file.take().unwrap(), first.folder.join("cluster-hash.key"));
        assert_eq!(config, before);
    }
}

#[test]
fn invite_replaces_a_null_value_in_the_configuration_file() {
    let first = with(format!("{BLOCK}cluster: ~  # later\ncache:\n  keyFile: null\n"));
    first.invite(&Host::empty());
    assert!(first.config().cluster.is_some() && first.read(FILE).contains("  # later\n"));
}

#[test]
fn a_utf_16_file_stays_utf_16() {
    let encode = |text: &str| -> Vec<u8> { text.encode_utf16().flat_map(u16::to_le_bytes).collect() };
    let original = encode(&format!("\u{feff}{}", BLOCK.replace('\n', "\r\n")));
    let first = with(&original);
    first.invite(&Host::empty());
    let after = &first.files()[FILE];
    assert!(after.starts_with(&original));
    assert!(text_file::decode(after).unwrap().ends_with("  caFile: cluster-ca.crt\r\n"));
    assert!(first.config().cluster.is_some());
}

#[test]
fn invite_keeps_the_configuration_files_symlink_owner_and_mode_and_does_not_store_the_ca_key() {
    let first = Host::empty();
    let elsewhere = Scratch::new("elsewhere");
    let target = elsewhere.write("real.yaml", BLOCK);
    fs::set_permissions(&target, Permissions::from_mode(0o440)).unwrap();
    if rustix::process::geteuid().is_root() {
        chown(&target, Some(1234), Some(5678)).unwrap();
    }
    symlink(&target, first.folder.join(FILE)).unwrap();
    let access =
        |name: &str| fs::metadata(first.folder.join(name)).map(|it| (it.uid(), it.gid(), it.mode() & 0o777)).unwrap();
    let (user, group, _) = access(FILE);
    let output = first.invite_command(&Host::empty()).args(["--config", FILE]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(first.folder.join(FILE).is_symlink() && fs::read_to_string(&target).unwrap().contains("cluster:"));
    assert_eq!([FILE, "cluster.key"].map(access), [(user, group, 0o440), (user, group, 0o640)]);
    let has_key = |contents: &[u8]| String::from_utf8_lossy(contents).matches("BEGIN PRIVATE KEY").count();
    assert_eq!(first.files().values().map(|contents| has_key(contents)).sum::<usize>(), 1);
    assert_eq!(has_key(&output.stdout), 1);
}

#[test]
fn inviting_again_changes_no_file_and_gives_the_same_invitation() {
    let first = with(BLOCK);
    let second = Host::empty();
    let invitation = first.invite(&second);
    let files = first.files();
    assert!(first.invite(&second) == invitation);
    assert_eq!(first.files(), files);
}

#[test]
fn a_configuration_that_invite_cannot_edit_is_unchanged_and_the_printed_cluster_section_works() {
    let first = Host::in_front_of(Slapd::shared(), "");
    let second = Host::empty();
    let before = first.read(FILE);
    fs::hard_link(first.folder.join(FILE), first.folder.join("other name")).unwrap();
    let output = first.invite_command(&second).output().unwrap();
    assert_eq!((output.status.code(), output.stdout.len(), first.read(FILE)), (Some(FAULT), 0, before.clone()));
    let (code, repeated) = try_invite(&first, &second);
    assert!(code == BAD_INPUT && repeated.contains("never overwritten"), "{repeated}");
    let message = String::from_utf8(output.stderr).unwrap();
    let (_, section) = message.split_once("again:\n").unwrap();
    first.folder.write(FILE, before + section);
    second.joined(&first.invite(&second));
}

#[test]
fn invite_makes_the_cluster_listen_on_ipv4_and_ipv6_if_the_hosts_have_ipv6_addresses() {
    let first = with(BLOCK);
    let port = ports::free();
    let own = format!("[2001:db8::1]:{port}");
    let (code, output) = first.run(&["cluster", "invite", "2001:db8::2", "--advertise", &own, "--output=out"]);
    assert_eq!(code, 0, "{output}");
    let cluster = first.config().cluster.unwrap();
    assert_eq!(cluster.address.to_string(), format!("[::]:{port}"));
    assert_eq!(cluster.discovery.addresses.unwrap(), [own, format!("[2001:db8::2]:{port}")]);
    assert_eq!(first.mode("out"), 0o600);
}

#[test]
fn bad_input_names_the_problem_and_changes_nothing() {
    let first = with(BLOCK);
    let busy = TcpListener::bind("127.0.0.1:0").unwrap();
    let in_use = format!("--advertise={}", busy.local_addr().unwrap());
    let own = first.cluster.to_string();
    let advertise = format!("--advertise={own}");
    first.folder.write("broken.yaml", "cache: {ttlSecnods: 1}");
    first.folder.write("collides.yaml", format!("admin: {{address: \"{own}\"}}"));
    let before = first.files();
    for (arguments, expected) in [
        (&["root@proxy2"][..], "HOST \"root@proxy2\" is not a host name"),
        (&["127.0.0.2", "--advertise=a b"], "--advertise \"a b\" is not"),
        (&[&own, &advertise], "is this host"),
        (&["misspelled.invalid", &advertise], "does not resolve"),
        (&["127.0.0.2", &in_use], "is in use on this host"),
        (&["127.0.0.2", "--output", FILE], "already exists"),
        (&["127.0.0.2", "--output=out", "--config=missing.yaml"], "missing.yaml cannot be read"),
        (&["127.0.0.2", "--config=bindproxy.yaml:broken.yaml"], "ttlSecnods"),
        (&["127.0.0.2", &advertise, "--config=bindproxy.yaml:collides.yaml"], "is also the address of admin"),
    ] {
        let (code, output) = first.run(&[&["cluster", "invite"], arguments].concat());
        assert!(code == BAD_INPUT && output.contains(expected), "{arguments:?}: {code}: {output}");
        assert_eq!(first.files(), before, "{arguments:?}");
    }
}

#[test]
fn secrets_reach_neither_a_terminal_nor_a_readable_file_and_a_closed_pipe_is_a_failure() {
    let first = with(BLOCK);
    let line = format!("'{}' cluster invite 127.0.0.2 --config={FILE}", binary().display());
    let mut terminal = Command::new("script");
    terminal.current_dir(first.folder.path()).args(["--quiet", "--return", "--command", &line, "/dev/null"]);
    let (status, output) = process::outcome(&mut terminal);
    assert_eq!((status.code(), first.files().len()), (Some(BAD_INPUT), 1), "{output}");
    assert_in_order(&output, &["secrets", "terminal", "--output"]);

    let second = Host::empty();
    let redirected = fs::File::create(first.folder.join("out")).unwrap();
    redirected.set_permissions(Permissions::from_mode(0o644)).unwrap();
    assert!(first.invite_command(&second).stdout(redirected).output().unwrap().status.success());
    assert_eq!(first.mode("out"), 0o600);

    // Use a socket rather than a pipe. A socket that is shut down stays closed even while another test's child process
    // holds a copy of it.
    let (ours, _theirs) = std::os::unix::net::UnixStream::pair().unwrap();
    ours.shutdown(std::net::Shutdown::Write).unwrap();
    let output = first.invite_command(&second).stdout(std::os::fd::OwnedFd::from(ours)).output().unwrap();
    assert_eq!(output.status.code(), Some(FAULT), "{output:?}");
}
