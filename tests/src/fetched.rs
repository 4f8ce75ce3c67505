//! Helpers for the directory servers that `tests/directories/install.sh` downloads.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::process;

/// A Java server starts in seconds on an idle machine, and in a minute on a busy one.
pub const START_LIMIT: Duration = Duration::from_secs(300);

/// Without the optimising compiler, a short run takes much less CPU.
pub const JAVA_OPTIONS: [&str; 2] = ["-XX:TieredStopAtLevel=1", "-Xmx512m"];

/// Returns the file of a server that `install.sh` has put into the cache.
pub fn installed(server: &str) -> PathBuf {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/directories/install.sh");
    let path = PathBuf::from(process::run(Command::new(script).args(["--path", server])).trim());
    assert!(path.exists(), "{} is not there: run `make directories`", path.display());
    path
}

/// Replaces `old` in a server's default configuration, where it must occur.
pub fn replaced(configuration: &str, old: &str, new: &str) -> String {
    assert!(configuration.contains(old), "the default configuration has no {old:?}");
    configuration.replace(old, new)
}
