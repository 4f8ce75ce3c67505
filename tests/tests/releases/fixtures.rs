//! What a release has written: the frames between members, and the files in `proxy/tests/golden/COMMIT`.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::Command;

use bindproxy_core::cluster::wire;
use bindproxy_tests::process;
use bindproxy_tests::releases::{self, Release, repository};

use crate::hashes;

const GOLDEN: &str = "proxy/tests/golden";

/// Names a new folder, into which the tests write the fixtures of a new release: see CONTRIBUTING.md.
const RECORD_VARIABLE: &str = "BINDPROXY_RECORD";

/// Returns the text of a fixture for each release.
pub(crate) fn of_each_release(file: &str) -> Vec<(Release, String)> {
    let read = |release: Release| {
        let path = repository().join(GOLDEN).join(release.to_string()).join(file);
        (release, std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display())))
    };
    releases::all().into_iter().map(read).collect()
}

/// Returns the folder for the fixtures of a new release, if they are being recorded.
pub(crate) fn recording() -> Option<PathBuf> {
    let folder = repository().join(GOLDEN).join(std::env::var_os(RECORD_VARIABLE)?);
    std::fs::create_dir_all(&folder).unwrap();
    Some(folder)
}

pub(crate) fn record(file: &str, contents: &[u8]) {
    if let Some(folder) = recording() {
        let mut file = std::fs::File::create_new(folder.join(file)).expect("a recorded file is never replaced");
        file.write_all(contents).unwrap();
    }
}

/// Comparing files is enough, because the wire protocol's own tests check this build's fixture files against the
/// messages that they encode.
#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_cluster_protocol_frames_of_each_release_decode_and_equal_those_of_this_build() {
    for release in releases::all() {
        let files = release.files_in(&format!("{GOLDEN}/cluster-v1"));
        assert!(!files.is_empty(), "{release}");
        for file in files {
            let frame = release.bytes(&file);
            let decoded = wire::decode(&frame[wire::LENGTH_FIELD_BYTES..]);
            assert!(decoded.is_ok(), "{file} of {release}: {decoded:?}");
            assert_eq!(std::fs::read(repository().join(&file)).ok(), Some(frame), "{file} is not that of {release}");
        }
    }
}

#[test]
fn hashes_and_the_choice_of_coordinating_members_are_the_same_as_in_each_release() {
    let answers = hashes::answers();
    record("hashes.txt", answers.as_bytes());
    for (release, known) in of_each_release("hashes.txt") {
        let lost: Vec<_> = known.lines().filter(|known| !answers.lines().any(|answer| answer == *known)).collect();
        assert!(lost.is_empty(), "members and state files of {release} have other answers than this build: {lost:#?}");
    }
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn no_golden_file_was_changed_since_it_was_written() {
    let changed = |how: &[&str]| -> Vec<String> {
        let mut git = Command::new("git");
        git.arg("-C").arg(repository()).args(how);
        let paths = process::run(git.args(["--name-only", "--no-renames", "--diff-filter=MD", "--", GOLDEN]));
        paths.lines().filter(|path| !is_answer_of_unreleased_build(path)).map(str::to_owned).collect()
    };
    let since_first = format!("{}..", releases::all()[0].commit());
    assert_eq!(changed(&["log", "--format=", &since_first]), Vec::<String>::new());
    assert_eq!(changed(&["diff", "HEAD"]), Vec::<String>::new());
}

/// For builds before the first release, only stored data (state files and keys) is kept as fixtures. Their recorded API
/// answers and hashes are not.
fn is_answer_of_unreleased_build(path: &str) -> bool {
    let is_released = releases::all().iter().any(|release| path.starts_with(&format!("{GOLDEN}/{release}/")));
    !is_released && (path.ends_with("/routes.json") || path.ends_with("/hashes.txt"))
}
