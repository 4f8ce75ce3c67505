//! `bindproxy demo`: a phone sends a stale password, and an attacker guesses passwords, first directly and then through
//! bindproxy. The directory's count of failed binds shows the difference.
//!
//! The directory is [`bindproxy_directory`], and its clients are [`bindproxy_directory::client`].

mod clients;
mod configuration;
mod directory;
mod guesses;
mod old_password;
mod parts;
mod screen;

use std::io::{self, IsTerminal, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::time::Duration;

use thiserror::Error;

use bindproxy_directory::client::ClientError;
use bindproxy_directory::{RunningDirectory, StartError};
pub use configuration::Addresses;
use configuration::loopback;
use directory::{ALICE, BOB};
pub use parts::{log_in, serve_directory};
use screen::{Screen, Tone};

use crate::config;
use crate::server::Server;
use crate::server::run::{RunError, default_workers};

/// How long the demo's proxy waits for its clients when the demo ends.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
/// Number of failures that lock an account. Soft lockout needs some headroom below it.
const THRESHOLD: u32 = 5;
const LOCK_TIME: Duration = Duration::from_secs(30 * 60);
/// How long the proxy may take to read the lockout policy.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// Address for LDAP.
    pub listen: SocketAddr,
    /// Address for metrics and the API.
    pub admin: SocketAddr,
    /// Exit after the demonstration.
    pub once: bool,
}

/// The error that ended the demo early. Everything that it started has stopped.
#[derive(Debug, Error)]
pub enum DemoError {
    #[error("cannot listen on {address} (choose another with {flag} ADDRESS:PORT)")]
    Port {
        address: SocketAddr,
        /// The flag that changes the address.
        flag: &'static str,
        source: io::Error,
    },
    #[error("the embedded directory did not start")]
    Directory(#[from] StartError),
    #[error("the proxy did not start")]
    Proxy(#[source] RunError),
    #[error("{who} got no answer")]
    Client { who: &'static str, source: ClientError },
    #[error("no answer from {server:?}, which must be the HOST:PORT of an LDAP server")]
    Server { server: String, source: ClientError },
    /// The result differs from what the demo promises.
    #[error("unexpected result of the demo: {0}")]
    Promise(String),
    #[error("cannot write the output")]
    Output(#[from] io::Error),
}

/// Runs the demo on `out`, then serves until `stop` completes unless `options.once` is set.
pub async fn run(
    options: Options,
    stop: impl Future<Output = io::Result<()>>,
    out: &mut (dyn Write + Send),
    colours: bool,
) -> Result<(), DemoError> {
    let Options { listen, admin, once } = options;
    // Checked before anything starts, so that the error can name the flag.
    ensure_port_is_free(listen, "--listen")?;
    ensure_port_is_free(admin, "--admin-listen")?;
    let mut screen = Screen::new(out, colours);
    let directory = directory::start(loopback(0), THRESHOLD, Some(LOCK_TIME)).await?;
    directory::introduce(&mut screen, &directory, THRESHOLD)?;
    let wanted =
        Addresses { webmail: listen, wiki: loopback(0), page: loopback(0), admin, directory: directory.addr() };
    let (proxy, addresses) = start_proxy(wanted).map_err(DemoError::Proxy)?;
    let ended = async {
        wait_for_policy(&proxy).await?;
        play(&mut screen, &directory, &addresses).await?;
        if !once {
            invite(&mut screen, &addresses)?;
            tokio::select! {
                stopped = stop => stopped?,
                watched = directory::watch(&mut screen, &directory, THRESHOLD) => watched?,
                polled = old_password::keep_polling(addresses.webmail) => polled?,
            }
            screen.line("")?;
        }
        Ok::<_, DemoError>(())
    }
    .await;
    // If draining times out and disconnects a client, the demo has not failed.
    let _ = proxy.drain(DRAIN_TIMEOUT);
    directory.stop().await;
    ended
}

/// Starts the proxy, and returns it with its addresses, including the ports that it was assigned.
fn start_proxy(mut addresses: Addresses) -> Result<(Server, Addresses), RunError> {
    let loaded = config::load_text(&addresses.configuration(), Path::new("."))?;
    let proxy = Server::start(&loaded, default_workers(), None)?;
    if let (&[(_, webmail), (_, wiki)], Some(page)) = (proxy.addresses(), proxy.page_address()) {
        addresses = Addresses { webmail, wiki, page, admin: proxy.admin_address(), ..addresses };
    }
    Ok((proxy, addresses))
}

async fn wait_for_policy(proxy: &Server) -> Result<(), DemoError> {
    let known = async {
        while proxy.shared.gate.lockout().is_none() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let waited = tokio::time::timeout(SURVEY_TIMEOUT, known).await;
    waited.map_err(|_| DemoError::Promise("the proxy has not read the lockout policy".to_owned()))
}

async fn play(screen: &mut Screen<'_>, directory: &RunningDirectory, proxy: &Addresses) -> Result<(), DemoError> {
    let phone = old_password::play(screen, directory, proxy.webmail).await?;
    let is_bob_protected = guesses::play(screen, directory, proxy).await?;
    screen.title("Summary for the old password on alice's phone")?;
    screen.line(&format!("directory counted: direct {}, through bindproxy {}", phone.direct, phone.through))?;
    phone.check()?;
    if !is_bob_protected {
        return Err(DemoError::Promise("bob should have been rejected at the webmail, and only there".to_owned()));
    }
    Ok(())
}

/// Prints the address of the status page, and commands to try.
fn invite(
    screen: &mut Screen<'_>,
    Addresses { webmail, wiki, page, admin, directory: _ }: &Addresses,
) -> io::Result<()> {
    // After `make demo`, the program is not in the PATH.
    let program = std::env::args_os().next().unwrap_or_else(|| "bindproxy".into());
    let program = program.display();
    let seconds = old_password::PHONE_INTERVAL.as_secs();
    screen.title(&format!(
        "The phone retries every {seconds} s until you press Ctrl-C. Try these in a browser or a terminal:"
    ))?;
    for (what, command) in [
        ("the status page", format!("http://{page}/status")),
        ("which device it is", format!("{program} explain alice --admin http://{admin}")),
        ("why bob is rejected", format!("{program} explain bob --admin http://{admin}")),
        ("what was prevented", format!("{program} report --admin http://{admin}")),
        ("this configuration", format!("{program} demo config")),
        ("alice at the webmail", format!("ldapwhoami -x -H ldap://{webmail} -D {} -w {}", ALICE.dn, ALICE.password)),
        ("bob at the wiki", format!("ldapwhoami -x -H ldap://{wiki} -D {} -w {}", BOB.dn, BOB.password)),
    ] {
        screen.fact(what, &command, Tone::Plain)?;
    }
    screen.title("What reaches the directory from now on:")
}

/// Waits for Ctrl-C or SIGTERM.
pub async fn stop_signal() -> io::Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        interrupt = tokio::signal::ctrl_c() => interrupt,
        _ = terminate.recv() => Ok(()),
    }
}

/// Returns whether standard output is a terminal and `NO_COLOR` is not set (<https://no-color.org>).
pub fn colours_on_stdout() -> bool {
    io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

fn ensure_port_is_free(address: SocketAddr, flag: &'static str) -> Result<(), DemoError> {
    TcpListener::bind(address).map(drop).map_err(|source| DemoError::Port { address, flag, source })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_printed_configuration_is_valid() {
        let loaded = config::load_text(&Addresses::USUAL.configuration(), Path::new(".")).unwrap();
        assert_eq!(loaded.config.upstreams[0].effective_port(), 10389);
    }

    #[tokio::test]
    async fn the_demo_fails_if_every_stale_bind_reaches_the_directory() {
        let directory = directory::start(loopback(0), THRESHOLD, None).await.unwrap();
        let no_proxy = Addresses { webmail: directory.addr(), wiki: directory.addr(), ..Addresses::USUAL };
        let mut out = Vec::new();
        let outcome = play(&mut Screen::new(&mut out, true), &directory, &no_proxy).await;
        assert!(matches!(outcome, Err(DemoError::Promise(_))), "{outcome:?}");
        let text = String::from_utf8(out).unwrap();
        assert!(text.ends_with("directory counted: direct 20, through bindproxy 20\n"), "{text}");
    }

    #[test]
    fn the_error_for_a_port_in_use_names_the_flag_that_changes_it() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = taken.local_addr().unwrap();
        let message = ensure_port_is_free(address, "--admin").unwrap_err().to_string();
        assert!(message.contains(&address.to_string()) && message.contains("--admin"), "{message}");
    }
}
