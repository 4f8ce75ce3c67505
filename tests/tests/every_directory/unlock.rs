//! The unlock command that `explain` prints works, and the manual shows the same one.

use std::thread::sleep;

use bindproxy_tests::process;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::unlocking::{advised_command, assert_in_manual, in_shell};

use super::first_sentence::lock_by_guesses;
use super::settled::{SETTLED, start};
use crate::QUIRKS;

/// Locks a new account, unlocks it with the command from `explain`, and returns that command.
pub(crate) fn unlock_as_advised(user: &str) -> String {
    let (directory, reading) = start(&[]);
    let dn = directory.add_user(user, "right");
    lock_by_guesses(directory, &reading.proxy, &dn, &dn);
    assert_ne!(login(&reading.proxy.endpoint(), &dn, "right"), 0);

    let command = advised_command(&reading.proxy, &dn);
    process::run(in_shell(&command).args((QUIRKS.unlock_options)()));
    assert!(!directory.locked(&dn), "{command}");
    assert_eq!(directory.failures(&dn), 0, "{command}");
    sleep(SETTLED);
    assert_eq!(login(&reading.proxy.endpoint(), &dn, "right"), 0, "{command}");
    command
}

#[test]
fn the_unlock_command_that_explain_and_the_manual_suggest_unlocks_the_account() {
    const USER: &str = "freed-by-command";
    assert_in_manual(&unlock_as_advised(USER), USER);
}

#[test]
fn the_unlock_command_works_for_a_name_with_shell_syntax() {
    unlock_as_advised("-unl'$(id)");
}
