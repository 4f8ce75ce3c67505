//! Keeps a program under test away from the settings of the machine and of its user.

use std::path::Path;
use std::process::Command;

/// Returns a command for the proxy that reads no `BINDPROXY_` variable of the test, and nothing in `/etc/bindproxy` or in
/// the user's home folder.
pub fn isolated(program: impl AsRef<Path>) -> Command {
    let mut command = Command::new(program.as_ref());
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("BINDPROXY_")) {
        command.env_remove(name);
    }
    command.env("BINDPROXY_TESTS_SYSTEM_FILE", "/nonexistent/bindproxy.yaml").env_remove("HOME");
    command.env_remove("KUBERNETES_SERVICE_HOST");
    command
}
