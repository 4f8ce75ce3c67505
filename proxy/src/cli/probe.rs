//! `bindproxy probe`: reads the rootDSE anonymously, as the health check does. Useful in container images without
//! another LDAP client.

use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail};
use bindproxy_terminal::safe;

use crate::cli::{ProbeArgs, standalone};
use crate::clock::Clock;
use crate::config::{HostPort, KeyExchange, TlsVersion, read_limited, server_name_of};
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::{TargetAddress, TargetTls};
use crate::tls::{self, Trust};

const LDAP_PORT: u16 = 389;
const LDAPS_PORT: u16 = 636;

/// Reads the rootDSE and describes the result in one line. An error is one line, too.
pub fn probe(arguments: &ProbeArgs) -> anyhow::Result<String> {
    let ProbeArgs { ldap, tls, starttls, ca, timeout_seconds } = arguments;
    let default_port = if *tls { LDAPS_PORT } else { LDAP_PORT };
    let place =
        HostPort::parse(ldap, Some(default_port)).map_err(|error| anyhow::anyhow!("--ldap: {} {error}", safe(ldap)))?;
    let encryption = (*tls || *starttls).then(|| encryption(&place, *starttls, ca.as_deref())).transpose()?;
    let limit = Duration::from_secs(u64::from(timeout_seconds.get()));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("starting")?;
    let read = runtime.block_on(async {
        let dialer = Dialer::new(Clock::start());
        let reading =
            standalone::read_root(&dialer, TargetAddress::of_host(&place.host, place.port), encryption, limit);
        match tokio::time::timeout(limit, reading).await {
            Ok(read) => read.map_err(|error| anyhow::anyhow!("{}", safe(&error.to_string()))),
            Err(_) => bail!("no answer within {} s", limit.as_secs()),
        }
    });
    match read.with_context(|| place.to_string())? {
        Some(_) => Ok(format!("{place}: the rootDSE was read")),
        None => Ok(format!("{place}: the directory answers, but hides its rootDSE from anonymous clients")),
    }
}

/// Returns the settings for LDAPS to `server`, which is a host and a port.
pub fn ldaps(server: &str, ca: Option<&Path>) -> anyhow::Result<TargetTls> {
    let place = HostPort::parse(server, None).map_err(|error| anyhow::anyhow!("{} {error}", safe(server)))?;
    encryption(&place, false, ca)
}

fn encryption(place: &HostPort, start_tls: bool, ca: Option<&Path>) -> anyhow::Result<TargetTls> {
    let trust = Trust::Authorities(match ca {
        Some(file) => {
            let shown = || format!("--ca {}", file.display());
            let contents = read_limited(file).with_context(shown)?;
            let read = tls::MaterialFile::read(&contents);
            for skipped in read.skipped() {
                writeln!(io::stderr(), "warning: {}: {skipped}; {}", shown(), skipped.remedy())?;
            }
            let roots = read.certificates().and_then(tls::authorities);
            roots.map_err(|error| anyhow::anyhow!("{}: {error}; {}", shown(), error.remedy()))?
        }
        None => tls::system_roots().context("specify the CA certificate file with --ca")?,
    });
    Ok(TargetTls {
        start_tls,
        config: tls::client_config(trust, TlsVersion::V12, KeyExchange::Classical, None)?,
        server_name: server_name_of(&place.host)?,
    })
}
