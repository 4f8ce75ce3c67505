//! What a release has written: the frames between members, and the files in `proxy/tests/golden/COMMIT`.

use std::path::PathBuf;
use std::process::Command;

use bindproxy::cluster::wire;
use bindproxy_tests::process;
use bindproxy_tests::releases::{self, repository};

use crate::hashes;

/// The first release whose records and hashes are kept.
const FIRST: &str = "a7f345f";
const GOLDEN: &str = "proxy/tests/golden";

pub(crate) fn path(file: &str) -> PathBuf {
    repository().join(GOLDEN).join(FIRST).join(file)
}

/// The tests of the wire hold the files of this build against the messages that they stand for.
#[test]
fn the_frames_of_each_release_decode_and_are_those_of_this_build() {
    for release in releases::since(FIRST) {
        let files = release.files_in(&format!("{GOLDEN}/cluster-v1"));
        assert!(!files.is_empty(), "{release}");
        for file in files {
            let frame = release.bytes(&file);
            let decoded = wire::decode(&frame[wire::LENGTH_OCTETS..]);
            assert!(decoded.is_ok(), "{file} of {release}: {decoded:?}");
            assert_eq!(std::fs::read(repository().join(&file)).ok(), Some(frame), "{file} is not that of {release}");
        }
    }
}

#[test]
fn hashes_and_owners_are_those_of_the_release() {
    let (known, answers) = (std::fs::read_to_string(path("hashes.txt")).unwrap(), hashes::answers());
    let lost: Vec<_> = known.lines().filter(|known| !answers.lines().any(|answer| answer == *known)).collect();
    assert!(lost.is_empty(), "members and state files of {FIRST} have other answers than this build: {lost:#?}");
}

#[test]
fn no_golden_file_was_changed_since_it_was_written() {
    let Some(first) = releases::since(FIRST).into_iter().next() else { return };
    let changed = |how: &[&str]| {
        let mut git = Command::new("git");
        process::run(git.arg("-C").arg(repository()).args(how).args(["--name-only", "--diff-filter=MDR", "--", GOLDEN]))
    };
    assert_eq!(changed(&["log", "--format=%h", &format!("{}..", first.commit())]), "");
    assert_eq!(changed(&["diff", "HEAD"]), "");
}
