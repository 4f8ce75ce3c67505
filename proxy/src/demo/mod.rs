//! `bindproxy demo`: a phone sends a stale password to a directory, first directly and then through bindproxy. The
//! directory's count of failed binds shows the difference.
//!
//! The directory is [`bindproxy_directory`], and the phone is [`bindproxy_directory::client`].

mod parts;
mod screen;
mod story;

use std::io::{self, IsTerminal, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::time::Duration;

use thiserror::Error;

use bindproxy_directory::client::ClientError;
use bindproxy_directory::{Directory, StartError};
pub use parts::{log_in, serve_directory};
use screen::Screen;

use crate::config;
use crate::server::Server;
use crate::server::run::{RunError, default_workers};

/// How long the demo's proxy waits for its clients when the demo ends.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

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
    Client {
        /// The client, and the server that it asked.
        who: &'static str,
        source: ClientError,
    },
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
    let directory = Directory::start(story::directory()).await?;
    story::introduce(&mut screen, &directory)?;
    let direct = story::without_proxy(&mut screen, &directory).await?;
    story::unlock(&mut screen, &directory, listen)?;
    let proxy = start_proxy(&configuration(listen, admin, directory.addr())).map_err(DemoError::Proxy)?;
    let listen = proxy.addresses().first().map_or(listen, |(_, address)| *address);
    let ended = async {
        story::with_proxy(&mut screen, &directory, listen, direct).await?;
        if !once {
            story::invite(&mut screen, listen, proxy.admin_address())?;
            tokio::select! {
                stopped = stop => stopped?,
                watched = story::watch(&mut screen, &directory) => watched?,
            }
            screen.line("")?;
        }
        Ok::<_, DemoError>(())
    }
    .await;
    // A client that is cut off is no failure of the demo.
    let _ = proxy.drain(DRAIN_TIMEOUT);
    directory.stop().await;
    ended
}

fn start_proxy(configuration: &str) -> Result<Server, RunError> {
    let loaded = config::load_text(configuration, Path::new("."))?;
    Ok(Server::start(&loaded, default_workers(), None)?)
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

/// Returns the configuration of the demo's proxy, as a user would write it.
fn configuration(listen: SocketAddr, admin: SocketAddr, directory: SocketAddr) -> String {
    let (host, port) = (directory.ip(), directory.port());
    format!(
        "listeners:\n- {{name: ldap, address: \"{listen}\"}}\n\
         upstreams:\n- {{name: directory, host: \"{host}\", port: {port}}}\n\
         admin: {{address: \"{admin}\"}}\n\
         logging: {{level: warn}}\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configuration_of_the_demo_parses_and_has_the_given_addresses() {
        let text = configuration(
            "127.0.0.1:3389".parse().unwrap(),
            "[::1]:9390".parse().unwrap(),
            "127.0.0.1:1389".parse().unwrap(),
        );
        let config: config::Config = serde_saphyr::from_str(&text).unwrap();
        assert_eq!(config.upstreams[0].effective_port(), 1389);
        assert_eq!(config.listeners[0].address, Some("127.0.0.1:3389".parse().unwrap()));
    }

    #[tokio::test]
    async fn the_demo_fails_if_every_stale_bind_reaches_the_directory() {
        let directory = Directory::start(story::directory()).await.unwrap();
        let mut out = Vec::new();
        let outcome = story::with_proxy(&mut Screen::new(&mut out, true), &directory, directory.addr(), 20).await;
        assert!(matches!(outcome, Err(DemoError::Promise(_))), "{outcome:?}");
        let text = String::from_utf8(out).unwrap();
        assert!(text.ends_with("directory counted: direct 20, through bindproxy 20\n"), "{text}");
    }

    #[test]
    fn a_port_in_use_is_named_with_its_flag() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = taken.local_addr().unwrap();
        let message = ensure_port_is_free(address, "--admin").unwrap_err().to_string();
        assert!(message.contains(&address.to_string()) && message.contains("--admin"), "{message}");
    }
}
