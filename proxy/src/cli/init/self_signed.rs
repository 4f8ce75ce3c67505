//! Generates a self-signed listener certificate for a trial installation.

use bindproxy_certificates::CertifiedKey;
use bindproxy_terminal::whole;
use rustls::pki_types::ServerName;

use crate::cli::error::InitError;
use crate::clock::Clock;

/// Returns the values of `--self-signed` as a certificate contains them, each once.
pub(super) fn host_names(values: &[String]) -> Result<Vec<String>, InitError> {
    let mut names = Vec::new();
    for value in values {
        let without_brackets = value.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let name = without_brackets.or(value.strip_suffix('.')).unwrap_or(value).to_ascii_lowercase();
        if ServerName::try_from(name.strip_prefix("*.").unwrap_or(&name)).is_err() {
            return Err(InitError::Input(format!(
                "--self-signed \"{}\" is not a host name or an IP address; give the name that applications connect to, \
                 such as bindproxy.example.org, without a port, and repeat the option for each name",
                whole(value)
            )));
        }
        if !names.contains(&name) {
            names.push(name);
        }
    }
    Ok(names)
}

pub(super) fn generate(host_names: &[String]) -> Result<CertifiedKey, InitError> {
    let now_unix = Clock::start().unix_seconds();
    bindproxy_certificates::self_signed(host_names, now_unix)
        .map_err(|error| InitError::Failed(format!("--self-signed: {error}")))
}
