//! The limit on open files of a test binary.

use rustix::process::{Resource, Rlimit};

/// Servers inherit the limit, and slapd allocates memory for every file that the limit allows.
const FILES: u64 = 16_384;

/// Raises the limit. The tests of one binary together open more connections than the usual 1,024 files allow.
pub fn allow_many() {
    let Rlimit { current, maximum } = rustix::process::getrlimit(Resource::Nofile);
    if current.is_some_and(|current| current < FILES) {
        let current = Some(maximum.map_or(FILES, |maximum| maximum.min(FILES)));
        rustix::process::setrlimit(Resource::Nofile, Rlimit { current, maximum }).expect("raise the limit of files");
    }
}
