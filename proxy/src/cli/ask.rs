//! The commands that send a request to a running proxy, such as `status`, `explain` and `flush`.

use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail};
pub use bindproxy_client::Verb;
use bindproxy_client::{Answer, AskError, Form, LOOPBACK_TOKEN_VARIABLE};
use bindproxy_process::environment;
use bindproxy_terminal::safe;
use tokio::net::TcpStream;
use tokio::time::timeout;
use zeroize::Zeroizing;

use crate::cli::config_files::{self, Found};
use crate::cli::{AdminArgs, Outcome, Output};
use crate::config::{self, HostPort, read_limited, secret};
use crate::net::resolve::Resolver;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends a request to a running proxy and writes the answer to `out`. Returns [`Outcome::Fault`] if a member did not
/// acknowledge or save a change.
pub fn run_verb(verb: &Verb, options: &AdminArgs, out: &mut impl Write) -> anyhow::Result<Outcome> {
    let form = form(options.output, matches!(verb, Verb::Report { .. }))?;
    let change = match verb {
        Verb::Flush { .. } | Verb::FlushAll => Some("flush"),
        Verb::Bypass { .. } => Some("bypass"),
        Verb::RemoveMember { .. } => Some("removal"),
        _ => None,
    };
    let Some(proxy) = find_proxy(change, options)? else { return Ok(Outcome::BadConfiguration) };
    let answer = proxy.ask(verb, form)?;
    out.write_all(answer.text.as_bytes())?;
    Ok(if answer.is_good { Outcome::Done } else { Outcome::Fault })
}

pub(super) fn form(output: Output, is_report: bool) -> anyhow::Result<Form> {
    match output {
        Output::Text => Ok(Form::Text),
        Output::Json => Ok(Form::Json),
        Output::Csv if is_report => Ok(Form::Csv),
        Output::Csv => bail!("--output csv: only `report` supports this format; use text or json"),
    }
}

pub(super) struct RunningProxy {
    admin: Admin,
    token: Option<Zeroizing<String>>,
}

impl RunningProxy {
    pub(super) fn ask(&self, verb: &Verb, form: Form) -> anyhow::Result<Answer> {
        let answer =
            self.exchange(async |stream, host, token| bindproxy_client::ask(stream, host, token, verb, form).await)?;
        answer.map_err(|error| self.explained(error))
    }

    /// Connects, and calls `send` with the stream, the host and the token.
    pub(super) fn exchange<T>(&self, send: impl AsyncFnOnce(TcpStream, &str, Option<&str>) -> T) -> anyhow::Result<T> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("starting")?;
        let stream = runtime.block_on(self.admin.connect())?;
        Ok(runtime.block_on(send(stream, &self.admin.authority(), self.token.as_deref().map(String::as_str))))
    }

    pub(super) fn explained(&self, error: AskError) -> anyhow::Error {
        self.admin.explained(error)
    }
}

/// Finds the running proxy. Returns `None`, and says why, if the configuration does not tell which proxy is meant.
/// `change` is the name of the command if it changes something at that proxy.
pub(super) fn find_proxy(change: Option<&str>, options: &AdminArgs) -> anyhow::Result<Option<RunningProxy>> {
    let configured = match admin_settings(change, options) {
        Ok(configured) => configured,
        Err(NoAddress::Unclear(objection)) => {
            writeln!(io::stderr(), "{objection}")?;
            return Ok(None);
        }
        Err(NoAddress::Problems(problems)) => {
            writeln!(io::stderr(), "{problems}")?;
            if options.config.is_empty() {
                writeln!(io::stderr(), "The proxy's address is unknown: correct the configuration, or use --admin.")?;
            }
            return Ok(None);
        }
    };
    let admin = match &options.admin {
        Some(url) => Admin::parse(url)?,
        None => Admin::listening_on(configured.address),
    };
    let token = match (&options.token_file, &configured.token_file) {
        (Some(file), _) => Some(read_token("--token-file", file)?),
        (None, Some(file)) => Some(read_token("admin.tokenFile", file)?),
        (None, None) if !admin.is_loopback() => None,
        (None, None) => environment::value(LOOPBACK_TOKEN_VARIABLE)
            .map(|value| secret::token(value.as_encoded_bytes()))
            .transpose()
            .with_context(|| format!("{LOOPBACK_TOKEN_VARIABLE} must be one word of printable ASCII"))?,
    };
    Ok(Some(RunningProxy { admin, token }))
}

/// The reason why the proxy's address could not be determined.
enum NoAddress {
    Problems(config::Problems),
    /// The configuration does not show which proxy is meant. Holds the error message.
    Unclear(String),
}

impl From<config::Problems> for NoAddress {
    fn from(problems: config::Problems) -> Self {
        Self::Problems(problems)
    }
}

/// Returns `admin` of the configuration that the command line names or that `run` would find, or the defaults.
fn admin_settings(change: Option<&str>, options: &AdminArgs) -> Result<config::Admin, NoAddress> {
    if !options.config.is_empty() {
        return Ok(config::admin_of(&config::read::files(&config_files::named(&options.config))?)?);
    }
    if options.admin.is_some() {
        // `--admin` may name another proxy, which must not be sent the token from this host's configuration.
        return Ok(config::Admin::default());
    }
    let found = Found::read();
    if let Some(change) = change
        && let Some(objection) = found.objection(change)
    {
        return Err(NoAddress::Unclear(objection));
    }
    if let Some(warning) = found.warning() {
        warn(&warning);
    }
    // The files may be readable only for the proxy's own user. Somebody else's `bindproxy status` must not fail for
    // that reason, so such files are skipped.
    let is_forbidden = |error: &io::Error| error.kind() == io::ErrorKind::PermissionDenied;
    let (forbidden, readable): (Vec<_>, _) =
        found.files.into_iter().partition(|(_, contents)| contents.as_ref().is_err_and(is_forbidden));
    let layers = config::read::contents(readable)?;
    let mut admin = if layers.is_empty() { config::Admin::default() } else { config::admin_of(&layers)? };
    if let Some((file, _)) = forbidden.first().filter(|_| layers.file_of("admin.address").is_none()) {
        // The unreadable file may set `admin.address`, so the default address is only a guess. Another process may
        // listen there: send it no token, and warn before a change.
        admin.token_file = None;
        if let Some(change) = change {
            let (file, address) = (file.display(), admin.address);
            warn(&format!(
                "this user cannot read {file}, so the {change} goes to {address}; use --admin to select another proxy"
            ));
        }
    }
    admin.token_file.take_if(|file| std::fs::File::open(file).is_err());
    Ok(admin)
}

fn warn(warning: &str) {
    // A closed stderr is no reason to fail the command.
    let _ = writeln!(io::stderr(), "warning: {warning}");
}

/// The address of a proxy's admin port.
#[derive(Debug)]
struct Admin {
    host: String,
    port: u16,
}

impl Admin {
    fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    }

    fn listening_on(address: SocketAddr) -> Self {
        // A proxy on `[::]` also accepts IPv4, so 127.0.0.1 reaches it even on a host without `::1`.
        let host = if address.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { address.ip() };
        Self { host: host.to_string(), port: address.port() }
    }

    fn parse(url: &str) -> anyhow::Result<Self> {
        // The text before an @ may contain a password.
        let shown = if url.contains('@') { "(not shown)".to_owned() } else { safe(url) };
        let wrong = || format!("--admin {shown}: use http://HOST:PORT, for example http://127.0.0.1:9390");
        let rest = match url.split_once("://") {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => rest,
            Some(_) => bail!("{} (the admin address speaks plain HTTP)", wrong()),
            None => url,
        };
        let authority = rest.strip_suffix('/').unwrap_or(rest);
        if authority.contains('@') {
            bail!("{} (pass the token in a file, using --token-file)", wrong());
        }
        if authority.contains(['/', '?']) {
            bail!("{} (the path is added by the command)", wrong());
        }
        let Ok(HostPort { host, port }) = HostPort::parse(authority, Some(config::Admin::default().address.port()))
        else {
            bail!("{} (HOST is a name or an IP address, and PORT a number from 1 to 65535)", wrong());
        };
        Ok(Self { host, port })
    }

    /// Returns the address as in a Host header.
    fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }

    async fn connect(&self) -> anyhow::Result<TcpStream> {
        timeout(CONNECT_TIMEOUT, self.connect_to_any())
            .await
            .unwrap_or_else(|_| Err(std::io::Error::from(std::io::ErrorKind::TimedOut).into()))
            .with_context(|| self.unreachable())
    }

    /// Connects to the first address of the host that accepts. Uses its own resolver, because a static binary cannot
    /// load the modules of libc's resolver.
    async fn connect_to_any(&self) -> anyhow::Result<TcpStream> {
        let addresses = match self.host.parse::<IpAddr>() {
            Ok(address) => vec![address],
            Err(_) => Resolver::default().addresses(&self.host).await?,
        };
        let addresses: Vec<_> = addresses.into_iter().map(|address| SocketAddr::new(address, self.port)).collect();
        Ok(TcpStream::connect(addresses.as_slice()).await?)
    }

    /// Adds the address to an error, and the name of the option that corrects it, if there is one.
    fn explained(&self, error: AskError) -> anyhow::Error {
        let remedy = match &error {
            AskError::NotBindproxy => ": specify the address of its admin port with --admin",
            AskError::NoToken(_) => {
                "; FILE must contain the token from the proxy's admin.tokenFile, which --config also finds"
            }
            AskError::Timeout
            | AskError::Garbled(_)
            | AskError::Strange(_)
            | AskError::Refused(_)
            | AskError::TooOld => "",
        };
        anyhow::anyhow!("{} {error}{remedy}", safe(&self.authority()))
    }

    fn unreachable(&self) -> String {
        format!(
            "cannot reach {}: is bindproxy running there? Specify its configuration with --config FILE, or its \
             admin.address with --admin http://HOST:PORT",
            safe(&self.authority())
        )
    }
}

/// `source` is the option or field that names the file.
fn read_token(source: &str, file: &Path) -> anyhow::Result<Zeroizing<String>> {
    let shown = file.display();
    let contents = read_limited(file).with_context(|| format!("{source} {shown}: cannot be read"))?;
    secret::token(&contents).with_context(|| format!("{source} {shown}: must contain one word of printable ASCII"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_admin_url_is_a_host_and_a_port() {
        let known = [
            ("http://127.0.0.1:9390", "127.0.0.1:9390"),
            ("http://127.0.0.1:9390/", "127.0.0.1:9390"),
            ("http://[::1]:81", "[::1]:81"),
            ("http://proxy.example", "proxy.example:9390"),
            ("localhost:9390", "localhost:9390"),
            ("localhost", "localhost:9390"),
        ];
        for (url, authority) in known {
            assert_eq!(Admin::parse(url).expect(url).authority(), authority, "{url}");
        }
        let no_address =
            ["https://127.0.0.1:9390", "http://h/x", "", "http://", "http://user:pw@h:1", "unix:///x", "/x"];
        let bad_ports =
            ["127.0.0.1:93910", "h:65536", "h:0", "h:", "h:939l", "h:-1", "h:+1", "[::1]:", "[::1]9391", "9391"];
        for url in no_address.into_iter().chain(bad_ports) {
            let message = Admin::parse(url).expect_err(url).to_string();
            assert!(message.contains("use http://HOST:PORT"), "{url}: {message}");
        }
    }
}
