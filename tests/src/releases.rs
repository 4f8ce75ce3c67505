//! The earlier releases, which `tests/releases` lists.
//!
//! The files of a release come from the git history, so a test cannot be made to pass by regenerating them.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;

const LIST: &str = include_str!("../releases");

/// A released commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Release {
    commit: &'static str,
}

/// Returns all releases, oldest first.
///
/// A test that calls this needs `#[cfg_attr(lacks = "history", ignore = "needs the history of git")]`, for a source
/// archive or a shallow clone.
pub fn all() -> Vec<Release> {
    let lines = LIST.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|commit| Release { commit }).collect()
}

/// Returns the newest release. It is the only one whose programs can run beside this build.
pub fn previous() -> Release {
    all().pop().expect("tests/releases lists a release")
}

impl Release {
    pub fn commit(self) -> &'static str {
        self.commit
    }

    /// Returns the text of the file at `path`, relative to the root of the repository.
    pub fn file(self, path: &str) -> String {
        String::from_utf8(self.bytes(path)).unwrap_or_else(|_| panic!("{path} of {self} is not text"))
    }

    pub fn bytes(self, path: &str) -> Vec<u8> {
        output(git().args(["show", &format!("{}:{path}", self.commit)]))
    }

    /// Returns the paths of all files in and below `folder`, sorted and relative to the root of the repository.
    pub fn files_in(self, folder: &str) -> Vec<String> {
        let listing = output(git().args(["ls-tree", "-r", "-z", "--name-only", self.commit, "--", folder]));
        String::from_utf8_lossy(&listing).split_terminator('\0').map(str::to_owned).collect()
    }

    /// Returns the path of the release's proxy, a static program. The first call on a machine builds it, which takes minutes.
    pub fn binary(self) -> PathBuf {
        self.built(&[])
    }

    /// Returns the path of the release's operator. The first call on a machine builds it.
    pub fn operator(self) -> PathBuf {
        self.built(&["--operator"])
    }

    /// Returns the path of the release's kubectl plugin. The first call on a machine builds it.
    pub fn plugin(self) -> PathBuf {
        self.built(&["--plugin"])
    }

    fn built(self, options: &[&str]) -> PathBuf {
        assert_eq!(self, previous(), "tests run only the programs of the previous release");
        let path = output(Command::new(repository().join("tests/build-release.sh")).args(options).arg(self.commit));
        PathBuf::from(String::from_utf8_lossy(&path).trim_end())
    }
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:.7}", self.commit)
    }
}

/// Returns the root of the working tree.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("tests/ is in the repository")
}

fn git() -> Command {
    let mut command = Command::new("git");
    command.arg("-C").arg(repository());
    command
}

fn output(command: &mut Command) -> Vec<u8> {
    let output = command.output().unwrap_or_else(|error| panic!("run {command:?}: {error}"));
    assert!(output.status.success(), "{command:?}: {}\n{}", output.status, String::from_utf8_lossy(&output.stderr));
    output.stdout
}
