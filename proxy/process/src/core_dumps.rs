//! Keeps the passwords and keys in the process's memory out of core dumps.

use rustix::process::{Resource, Rlimit, setrlimit};

/// Disables core dumps for this process.
pub fn disable() {
    // Lowering a limit fails only under a system call filter, such as that of the systemd unit, which sets the limit
    // itself.
    let _ = setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) });
    // Linux ignores the limit if `core_pattern` names a program. That program then gets a dump without any memory.
    let _ = std::fs::write("/proc/self/coredump_filter", "0");
}
