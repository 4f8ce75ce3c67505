//! The second scenario: an attacker guesses Bob's password through the webmail.

use std::net::SocketAddr;

use bindproxy_directory::RunningDirectory;

use super::DemoError;
use super::clients::{log_in, try_passwords};
use super::configuration::Addresses;
use super::directory::{BOB, report};
use super::screen::{Screen, Tone};

const GUESSES: usize = 100;

/// Returns true if the webmail was blocked for Bob, and he could still log in to the wiki.
pub(super) async fn play(
    screen: &mut Screen<'_>,
    directory: &RunningDirectory,
    proxy: &Addresses,
) -> Result<bool, DemoError> {
    screen.title(&format!("4. An attacker tries {GUESSES} passwords for bob at the webmail, without bindproxy"))?;
    guess(directory.addr()).await?;
    report(screen, directory, &BOB, directory.failures(BOB.dn))?;
    log_in(screen, "bob at the wiki", directory.addr(), &BOB).await?;

    screen.title("5. After another unlock, the same attack goes through bindproxy")?;
    directory.unlock(BOB.dn);
    log_in(screen, "bob, before the attack", proxy.webmail, &BOB).await?;
    let before = directory.failures(BOB.dn);
    let refused = guess(proxy.webmail).await?;
    screen.fact("the attacker was told", &format!("{refused} times \"invalid credentials\""), Tone::Plain)?;
    report(screen, directory, &BOB, directory.failures(BOB.dn) - before)?;
    let is_blocked = !log_in(screen, "bob at the webmail", proxy.webmail, &BOB).await?;
    if is_blocked {
        screen.fact("", "(the webmail is blocked for bob, so the attacker cannot keep guessing)", Tone::Plain)?;
    }
    Ok(log_in(screen, "bob at the wiki", proxy.wiki, &BOB).await? && is_blocked)
}

async fn guess(server: SocketAddr) -> Result<usize, DemoError> {
    try_passwords("the attacker", server, &BOB, (0..GUESSES).map(|number| format!("summer{number}")).collect()).await
}
