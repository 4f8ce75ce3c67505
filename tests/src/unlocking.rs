//! Takes the unlock command from `explain`, and runs it as an administrator would.

use std::process::Command;

use crate::ldap::Endpoint;
use crate::process;
use crate::proxy::{Proxy, binary};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/unlock.md");

/// Returns the command that `bindproxy explain` prints for a locked account.
pub fn advised_command(proxy: &Proxy, dn: &str) -> String {
    let text = process::run(Command::new(binary()).args(["explain", dn, "--admin", &proxy.admin_url()]));
    let (_, advice) = text.lines().find_map(|line| line.split_once("run this command ")).expect(&text);
    let (_, command) = advice.split_once(": ").expect(&text);
    command.to_owned()
}

/// Asserts that the manual shows the same unlock command for its example user Alice. The manual has the connection
/// options on a continuation line.
pub fn assert_in_manual(command: &str, user: &str) {
    let expected = command.replace(user, "alice");
    let page = std::fs::read_to_string(PAGE).expect("read the manual");
    assert!(page.lines().any(|line| line.trim_end_matches(" \\") == expected), "docs/unlock.md lacks: {expected}");
}

/// Returns a shell that runs `command`. Further arguments are appended to the command.
pub fn in_shell(command: &str) -> Command {
    let mut shell = Command::new("bash");
    shell.arg("-c").arg(format!("{command} \"$@\"")).arg("bash");
    shell
}

/// Returns the options that the manual adds to `ldapmodify`, with the password in place of the prompt.
pub fn ldapmodify_options(server: &Endpoint, dn: &str, password: &str) -> Vec<String> {
    let url = server.url();
    ["-x", "-H", url.as_str(), "-D", dn, "-w", password].map(str::to_owned).to_vec()
}
