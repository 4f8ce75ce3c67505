//! The Debian packages that the suites need; `packages.txt` and `packages-slow.txt` list them.

use std::path::Path;

/// The contents of both package lists: one package per line, and `#` starts a comment.
pub const LIST: &str = concat!(include_str!("../packages.txt"), include_str!("../packages-slow.txt"));

/// Panics if one of `programs` (paths) is missing. The message gives the command that installs the packages.
pub fn require(programs: &[&str]) {
    let missing: Vec<&str> = programs.iter().copied().filter(|program| !Path::new(program).exists()).collect();
    let packages: Vec<&str> =
        LIST.lines().map(|line| line.split('#').next().unwrap_or_default().trim()).filter(|p| !p.is_empty()).collect();
    assert!(
        missing.is_empty(),
        "{missing:?} not found. Install what the suites need, as `make test-slow` does:\n  \
         apt-get install -y --no-install-recommends {}",
        packages.join(" ")
    );
}
