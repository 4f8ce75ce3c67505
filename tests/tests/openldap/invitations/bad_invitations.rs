//! `bindproxy cluster join` rejects anything but a complete invitation (the archive that `cluster invite` writes), and
//! then writes nothing.

use std::fs;
use std::process::Command;

use bindproxy_tests::process;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;

use super::{BAD_INPUT, Host};

fn invitation() -> Vec<u8> {
    Host::in_front_of(Slapd::shared(), "").invite(&Host::empty())
}

#[track_caller]
fn assert_rejected(input: &[u8], expected: &str) {
    let host = Host::empty();
    let (code, output) = host.join(input);
    assert!(code == BAD_INPUT && output.contains(expected), "{} bytes, expected {expected:?}: {output}", input.len());
    assert!(output.ends_with("No files were written.\n") && host.files().is_empty(), "{output}");
}

/// Extracts an invitation with tar, and runs a script that writes a new archive to `../new`.
fn repacked(invitation: &[u8], script: &str) -> Vec<u8> {
    let scratch = Scratch::new("repacked");
    scratch.write("old", invitation);
    let script = format!("mkdir files; cd files; tar -xf ../old; {script}");
    process::run(Command::new("sh").args(["-ec", &script]).current_dir(scratch.path()));
    fs::read(scratch.join("new")).unwrap()
}

#[test]
fn a_truncated_invitation_is_rejected_wherever_it_ends() {
    let whole = invitation();
    assert_rejected(&[], "is empty");
    for length in (256..whole.len()).step_by(256).chain([1, whole.len() - 1]) {
        assert_rejected(&whole[..length], "truncated");
    }
}

#[test]
fn data_that_is_not_an_invitation_is_rejected() {
    let whole = invitation();
    assert_rejected(&[&whole[..], &whole].concat(), "followed by other data");
    assert_rejected(&[b"Welcome to this host!\n", &whole[..]].concat(), "damaged");
    let mut padded = whole;
    padded.resize(16 << 20, 0);
    Host::empty().joined(&padded);
    padded.push(0);
    assert_rejected(&padded, "larger than 16 MiB");
}

#[test]
fn an_invitation_repacked_with_tar_is_accepted_only_if_its_contents_are_unchanged() {
    let whole = invitation();
    Host::empty().joined(&repacked(&whole, "tar -cf ../new *"));
    let outside = Scratch::new("outside");
    let absolute = format!("tar -cPf ../new --transform 's,^hash.key,{}/hash.key,' *", outside.path().display());
    for (script, expected) in [
        ("ln -sf cluster.key hash.key; tar -cf ../new *", "contains the link hash.key"),
        ("ln -f cluster.key hash.key; tar -cf ../new *", "contains the link hash.key"),
        ("mkfifo pipe; tar -cf ../new *", "pipe, which is not a regular file"),
        ("tar -cPf ../new --transform 's,^hash.key,../hash.key,' *", "not a path within the folder"),
        (&absolute, "not a path within the folder"),
        ("tar -cf ../new *; tar -rf ../new hash.key", "contains hash.key twice"),
        ("rm hash.key; tar -cf ../new *", "hash.key, which it does not contain"),
        ("echo x >state; tar -cf ../new *", "state, which its configuration does not refer to"),
        ("sed -i 's,keyFile: hash.key,keyFile: ../hash.key,' *.yaml; tar -cf ../new *", "which it does not contain"),
        ("rm bindproxy-invitation.json; tar -cf ../new *", "lacks bindproxy-invitation.json"),
        ("echo '{\"version\": 2}' >bindproxy-invitation.json; tar -cf ../new *", "has version 2"),
        ("echo 'newOption: 1' >>bindproxy.yaml; tar -cf ../new *", "newOption"),
        ("echo x >cluster.key; tar -cf ../new *", "damaged copy of cluster.key"),
        ("head -c 32 /dev/urandom | base64 >hash.key; tar -cf ../new *", "damaged copy of hash.key"),
    ] {
        assert_rejected(&repacked(&whole, script), expected);
    }
    assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 0);
}
