//! The first scenario: Alice's phone keeps sending her old password.

use std::net::SocketAddr;
use std::time::Duration;

use bindproxy_directory::RunningDirectory;
use futures_util::future::try_join_all;

use super::DemoError;
use super::clients::{log_in, try_passwords};
use super::directory::{ALICE, STALE_PASSWORD, report};
use super::screen::{Screen, Tone};

/// Number of binds that the phone sends directly, and again through the proxy.
const ATTEMPTS: usize = 20;
/// Number of connections that the phone opens to the proxy.
const CONNECTIONS: usize = 4;
pub(super) const PHONE_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Outcome {
    /// The failed binds that the directory has seen without the proxy, and through it.
    pub(super) direct: u64,
    pub(super) through: u64,
    has_logged_in: bool,
}

impl Outcome {
    pub(super) fn check(&self) -> Result<(), DemoError> {
        if self.through != 1 {
            return Err(DemoError::Promise(format!(
                "the directory saw the stale password {} times, not once",
                self.through
            )));
        }
        if !self.has_logged_in {
            return Err(DemoError::Promise("alice was rejected".to_owned()));
        }
        Ok(())
    }
}

pub(super) async fn play(
    screen: &mut Screen<'_>,
    directory: &RunningDirectory,
    proxy: SocketAddr,
) -> Result<Outcome, DemoError> {
    screen.title(&format!("1. The phone tries {ATTEMPTS} times, without bindproxy"))?;
    poll(directory.addr(), ATTEMPTS).await?;
    let direct = directory.failures(ALICE.dn);
    report(screen, directory, &ALICE, direct)?;
    log_in(screen, "alice's new password", directory.addr(), &ALICE).await?;

    screen.title("2. The help desk unlocks the account, and bindproxy is placed in front of the directory")?;
    directory.unlock(ALICE.dn);
    screen.fact("bindproxy", &format!("ldap://{proxy} -> ldap://{}", directory.addr()), Tone::Plain)?;

    screen.title(&format!(
        "3. The phone tries {ATTEMPTS} times on {CONNECTIONS} connections at once, through bindproxy"
    ))?;
    let before = directory.failures(ALICE.dn);
    let refused: usize =
        try_join_all((0..CONNECTIONS).map(|_| poll(proxy, ATTEMPTS / CONNECTIONS))).await?.iter().sum();
    let through = directory.failures(ALICE.dn) - before;
    screen.fact("the phone was told", &format!("{refused} times \"invalid credentials\""), Tone::Plain)?;
    report(screen, directory, &ALICE, through)?;
    let has_logged_in = log_in(screen, "alice's new password", proxy, &ALICE).await?;
    Ok(Outcome { direct, through, has_logged_in })
}

/// Keeps sending the phone's old password until the future is dropped.
pub(super) async fn keep_polling(proxy: SocketAddr) -> Result<(), DemoError> {
    loop {
        tokio::time::sleep(PHONE_INTERVAL).await;
        poll(proxy, 1).await?;
    }
}

async fn poll(server: SocketAddr, times: usize) -> Result<usize, DemoError> {
    try_passwords("the phone", server, &ALICE, vec![STALE_PASSWORD.to_owned(); times]).await
}
