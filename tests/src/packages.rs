//! The Debian packages that the suites need; `packages.txt` and `packages-slow.txt` list them.

use std::path::Path;

/// Both lists, one package in a line, `#` starts a comment.
pub const LIST: &str = concat!(include_str!("../packages.txt"), include_str!("../packages-slow.txt"));

/// Set to `1` to skip suites whose programs are not installed, instead of failing.
pub const SKIP_VARIABLE: &str = "BINDPROXY_TESTS_SKIP_MISSING";

/// Whether all of `programs` (paths) are installed.
///
/// Panics with the command that installs them when one is missing, unless [`SKIP_VARIABLE`] is
/// `1`: a suite that silently did not run would pass for one that did.
pub fn installed(programs: &[&str]) -> bool {
    let missing: Vec<&str> = programs.iter().copied().filter(|program| !Path::new(program).exists()).collect();
    if missing.is_empty() {
        return true;
    }
    let packages: Vec<&str> =
        LIST.lines().map(|line| line.split('#').next().unwrap_or_default().trim()).filter(|p| !p.is_empty()).collect();
    let command = format!("apt-get install -y --no-install-recommends {}", packages.join(" "));
    assert!(
        std::env::var(SKIP_VARIABLE).is_ok_and(|value| value == "1"),
        "{missing:?} not found. Install what the suites need, as `make test-slow` does:\n  {command}\n\
         or set {SKIP_VARIABLE}=1 to leave out what cannot run"
    );
    println!("skipped, because {missing:?} is not installed and {SKIP_VARIABLE}=1");
    false
}
