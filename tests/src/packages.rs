//! The Debian packages that the suites need; `packages.txt` and `packages-slow.txt` list them.

use std::path::Path;

/// Both lists, one package in a line, `#` starts a comment.
pub const LIST: &str = concat!(include_str!("../packages.txt"), include_str!("../packages-slow.txt"));

/// Panics with the command that installs them if one of `programs` (paths) is missing.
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
