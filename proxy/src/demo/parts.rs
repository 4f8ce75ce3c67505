//! The demo's directory and client as separate commands, so that the scenario can be run in a Kubernetes cluster.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_directory::client::{Client, ClientError};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::directory::{self, ALICE};
use super::screen::{Screen, Tone};
use super::{DemoError, ensure_port_is_free};
use crate::codec::code;
use crate::directory_server::endpoint::TargetTls;

/// Number of failures that lock an account. The lockout lasts until the directory is restarted.
const THRESHOLD: u32 = 3;
/// The pause before a client connects again.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// A Kubernetes Service refuses connections for a second or two after its first pod has become ready.
const CONNECT_TRIES: u32 = 100;
/// Longer than the proxy's default request timeout, so that the client receives the proxy's error before it times out
/// itself.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);

/// Serves Alice's directory at `listen`, and prints every login that reaches it, until `stop` completes.
pub async fn serve_directory(
    listen: SocketAddr,
    stop: impl Future<Output = io::Result<()>>,
    out: &mut (dyn Write + Send),
    colours: bool,
) -> Result<(), DemoError> {
    ensure_port_is_free(listen, "--listen")?;
    let mut screen = Screen::new(out, colours);
    let directory = directory::start(listen, THRESHOLD, None).await?;
    directory::introduce(&mut screen, &directory, THRESHOLD)?;
    screen.title("What reaches the directory:")?;
    let ended = tokio::select! {
        stopped = stop => stopped,
        watched = directory::watch(&mut screen, &directory, THRESHOLD) => watched,
    };
    directory.stop().await;
    Ok(ended?)
}

/// Logs Alice in at `server` the given number of `times`, each time on a new connection, and prints how often each
/// answer came.
pub async fn log_in(
    server: &str,
    tls: Option<&TargetTls>,
    password: &str,
    times: u32,
    out: &mut (dyn Write + Send),
    colours: bool,
) -> Result<(), DemoError> {
    let mut answers = Vec::new();
    for number in 0..times {
        if number > 0 {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        let answer = tokio::time::timeout(LOGIN_TIMEOUT, log_in_once(server, tls, password)).await;
        let answer = answer.unwrap_or_else(|_| Err(io::Error::from(io::ErrorKind::TimedOut).into()));
        answers.push(answer.map_err(|source| DemoError::Server { server: server.to_owned(), source })?);
    }
    let mut screen = Screen::new(out, colours);
    for equal in answers.chunk_by(|one, next| one == next) {
        let (text, tone) = match equal[0] {
            code::SUCCESS => ("welcome".to_owned(), Tone::Good),
            code::INVALID_CREDENTIALS => ("invalid credentials".to_owned(), Tone::Bad),
            other => (format!("result code {other}"), Tone::Bad),
        };
        let count = if equal.len() == 1 { String::new() } else { format!("{} times ", equal.len()) };
        screen.fact("alice was told", &format!("{count}\"{text}\""), tone)?;
    }
    Ok(())
}

async fn log_in_once(server: &str, tls: Option<&TargetTls>, password: &str) -> Result<u32, ClientError> {
    let stream = connect(server).await?;
    let Some(tls) = tls else { return bind(stream, password).await };
    let connector = TlsConnector::from(Arc::clone(&tls.config));
    bind(connector.connect(tls.server_name.clone(), stream).await?, password).await
}

async fn bind(stream: impl AsyncRead + AsyncWrite + Unpin, password: &str) -> Result<u32, ClientError> {
    let mut client = Client::over(stream);
    let (answer, _) = client.bind(ALICE.dn, password).await?;
    client.unbind().await?;
    Ok(answer)
}

async fn connect(server: &str) -> io::Result<TcpStream> {
    let mut tries = 1;
    loop {
        match TcpStream::connect(server).await {
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused && tries < CONNECT_TRIES => tries += 1,
            connected => return connected,
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}
