//! Connects to each server without a password, and decides how its certificate is verified.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_terminal::{explanation, safe};
use futures_util::future::join_all;
use rustls::pki_types::CertificateDer;

use super::inputs::Inputs;
use super::servers::{Place, ServerUrl};
use crate::cli::error::InitError;
use crate::cli::standalone;
use crate::codec::search::Entry;
use crate::config::{KeyExchange, TlsVersion, UpstreamTlsMode, server_name_of};
use crate::directory_server::connection::connect::{ConnectError, Dialer};
use crate::directory_server::endpoint::{TargetAddress, TargetTls};
use crate::tls::{self, Presented, Sha256Fingerprint, TlsFault, Trust};
use crate::upstream::check::{self, CheckError};

const TIME_LIMIT: Duration = Duration::from_secs(10);
const REFERS_TO_CLEARTEXT: &str = "is a domain controller, so the proxy must connect with LDAPS. Otherwise, it refers \
    the proxy's LDAPS clients to ldap://, where they send their passwords in cleartext.";

/// A server that has responded over a connection that was verified in the way that the user requested.
pub(super) struct Server {
    pub(super) url: ServerUrl,
    pub(super) verification: Verification,
    /// True if anonymous clients cannot read the server's rootDSE.
    pub(super) hides_root: bool,
    /// The addresses of the server's host name whose certificates could not be verified, because they did not respond.
    pub(super) unreached: Vec<SocketAddr>,
}

pub(super) enum Verification {
    Cleartext,
    SystemStore,
    CaFile,
    /// The server is verified by these pinned certificates, in PEM format.
    Pinned(String),
}

/// One machine behind a server's name.
struct Machine {
    endpoint: TargetAddress,
    certificate: CertificateDer<'static>,
}

pub(super) async fn verify(dialer: &Dialer, inputs: &Inputs) -> Result<Vec<Server>, InitError> {
    let mut servers = Vec::new();
    let mut unused_pins = inputs.pins.clone();
    for url in &inputs.servers {
        let (mut server, root) = verify_server(dialer, url, inputs, &mut unused_pins).await?;
        if root.is_domain_controller && inputs.server_tls.is_some() && url.mode != UpstreamTlsMode::LDAPS {
            let failed = |cause: &dyn std::fmt::Display| {
                InitError::Failed(format!("{} {REFERS_TO_CLEARTEXT}\n{cause}", url.place))
            };
            let url = url.with_ldaps().ok_or_else(|| failed(&"Use its ldaps:// URL."))?;
            (server, _) =
                verify_server(dialer, &url, inputs, &mut unused_pins).await.map_err(|error| failed(&error))?;
        }
        servers.push(server);
    }
    match unused_pins.first() {
        Some(pin) => Err(InitError::Input(format!(
            "no server presents the certificate of --pin-sha256 {pin}; correct or remove that option"
        ))),
        None => Ok(servers),
    }
}

async fn verify_server(
    dialer: &Dialer,
    url: &ServerUrl,
    inputs: &Inputs,
    unused_pins: &mut Vec<Sha256Fingerprint>,
) -> Result<(Server, Root), InitError> {
    let (verification, root, unreached) = if url.mode == UpstreamTlsMode::Disabled {
        let entry = read_root(dialer, url, url.place.endpoint(), None).await?;
        let entry = entry.map_err(|error| unreachable_server(url, &error))?;
        (Verification::Cleartext, Root::default().and(entry.as_ref()), Vec::new())
    } else {
        let (machines, unreached) = machines(dialer, url).await?;
        unused_pins.retain(|pin| machines.iter().all(|it| Sha256Fingerprint::of(&it.certificate) != *pin));
        let (verification, root) = verify_machines(dialer, url, &machines, inputs).await?;
        (verification, root, unreached)
    };
    Ok((Server { url: url.clone(), verification, hides_root: root.is_hidden, unreached }, root))
}

/// What the rootDSE of any of a server's machines has shown.
#[derive(Clone, Copy, Default)]
struct Root {
    is_hidden: bool,
    is_domain_controller: bool,
}

impl Root {
    fn and(self, entry: Option<&Entry>) -> Self {
        Self {
            is_hidden: self.is_hidden || entry.is_none_or(|entry| entry.attributes.is_empty()),
            is_domain_controller: self.is_domain_controller || entry.is_some_and(check::is_domain_controller),
        }
    }
}

/// Returns the certificate at each address of the server, and the addresses that show none. Each handshake fails, so
/// nothing is sent over it.
async fn machines(dialer: &Dialer, url: &ServerUrl) -> Result<(Vec<Machine>, Vec<SocketAddr>), InitError> {
    let addresses = dialer.addresses(&standalone::target(url.place.endpoint(), None), TIME_LIMIT).await;
    let addresses = addresses.map_err(|error| unreachable_server(url, &CheckError::Connect(error)))?;
    let asked = addresses.iter().filter_map(|it| it.socket).map(async |socket| {
        let (endpoint, presented) =
            (TargetAddress::Address(socket.ip(), socket.port()), Arc::new(Presented::default()));
        let result = read_root(dialer, url, endpoint.clone(), Some(Trust::Nothing(presented.clone()))).await;
        (socket, presented.certificate().map(|it| Machine { endpoint, certificate: it.clone() }), result)
    });
    let mut machines = Vec::new();
    let mut unreached = Vec::new();
    let mut first_error = None;
    for (socket, machine, result) in join_all(asked).await {
        let error = result?.err();
        match machine {
            Some(machine) => machines.push(machine),
            None => {
                first_error = first_error.or(error);
                // Many servers listen on only one of the addresses of `localhost`.
                unreached.extend((!socket.ip().is_loopback()).then_some(socket));
            }
        }
    }
    match first_error {
        _ if !machines.is_empty() => Ok((machines, unreached)),
        Some(error) => Err(unreachable_server(url, &error)),
        None => Err(InitError::Failed(format!("{} presents no certificate", url.place))),
    }
}

/// An upstream uses either pinned certificates or CAs. So if one machine behind a server's name needs a pinned
/// certificate, all others need one too.
async fn verify_machines(
    dialer: &Dialer,
    url: &ServerUrl,
    machines: &[Machine],
    inputs: &Inputs,
) -> Result<(Verification, Root), InitError> {
    let mut pinned: Vec<CertificateDer<'static>> = Vec::new();
    for Machine { endpoint: _, certificate } in machines {
        if inputs.pins.contains(&Sha256Fingerprint::of(certificate)) && !pinned.contains(certificate) {
            pinned.push(certificate.clone());
        }
    }
    let (verification, trust) = match &inputs.ca {
        _ if !pinned.is_empty() => {
            (Verification::Pinned(pinned.iter().map(tls::to_pem).collect()), Ok(Trust::Pinned(pinned)))
        }
        Some(ca) => (Verification::CaFile, Ok(Trust::Authorities(ca.roots.clone()))),
        None => (Verification::SystemStore, tls::system_roots().map(Trust::Authorities)),
    };
    let mut rejections = Vec::new();
    let mut root = Root::default();
    for machine in machines {
        let (cause, fix) = match &trust {
            Err(error) => (error.to_string(), Fix::Advice(ADD_CA.into())),
            Ok(trust) => match read_root(dialer, url, machine.endpoint.clone(), Some(trust.clone())).await? {
                Ok(entry) => {
                    root = root.and(entry.as_ref());
                    continue;
                }
                Err(CheckError::Connect(ConnectError::Tls(fault))) => {
                    (fault.to_string(), Fix::of(&fault, url.place.host(), inputs.ca.is_some()))
                }
                Err(error) => return Err(unreachable_server(url, &error)),
            },
        };
        rejections.push((machine, cause, fix));
    }
    if rejections.is_empty() {
        return Ok((verification, root));
    }
    let now = dialer.clock.unix_seconds();
    let needs_pins = rejections.iter().any(|(it, _, fix)| fix.allows_pin() || tls::needs_pin(&it.certificate, now));
    let mut lines = Vec::new();
    for (machine, cause, _) in &rejections {
        let address = if machines.len() > 1 { format!(" at {}", machine.endpoint) } else { String::new() };
        lines.push(untrusted(&format!("{}{address}", url.place), inputs, &machine.certificate, cause));
    }
    lines.extend(rejections.first().map(|(_, _, Fix::Advice(advice) | Fix::AdviceOrPin(advice))| advice.clone()));
    lines.extend(needs_pins.then(|| pin_offer(machines)));
    Err(InitError::Failed(lines.join("\n")))
}

async fn read_root(
    dialer: &Dialer,
    url: &ServerUrl,
    endpoint: TargetAddress,
    trust: Option<Trust>,
) -> Result<Result<Option<Entry>, CheckError>, InitError> {
    let invalid = |error: &dyn std::fmt::Display| InitError::Input(format!("{}: {error}", url.place));
    let encryption = match trust {
        Some(trust) => Some(TargetTls {
            start_tls: url.mode == UpstreamTlsMode::StartTLS,
            config: tls::client_config(trust, TlsVersion::V12, KeyExchange::PostQuantum, None)
                .map_err(|error| invalid(&error))?,
            server_name: server_name_of(url.place.host()).map_err(|error| invalid(&error))?,
        }),
        None => None,
    };
    Ok(standalone::read_root(dialer, endpoint, encryption, TIME_LIMIT).await)
}

const ADD_CA: &str = "Pass the certificate of the CA that issued it with --ca-file.";

pub(super) const PIN_WARNING: &str = "With a pin, all logins fail when the certificate is renewed, which Windows does by \
    itself about six weeks before it expires.";

enum Fix {
    Advice(String),
    /// No CA file can make this certificate work, so the user must follow this advice or pin the certificate.
    AdviceOrPin(String),
}

impl Fix {
    fn of(fault: &TlsFault, host: &str, has_ca_file: bool) -> Self {
        let replace = |advice: &str| {
            let ca_file = if has_ca_file { "" } else { ", and pass the CA's certificate with --ca-file" };
            Self::AdviceOrPin(format!("{advice}{ca_file}."))
        };
        match fault {
            TlsFault::UnknownAuthority { .. } | TlsFault::AuthoritySignature { .. } => Self::Advice(ADD_CA.into()),
            TlsFault::OtherName { .. } => Self::Advice("Use one of the certificate's names in the URL.".into()),
            TlsFault::NoName { .. } | TlsFault::AddressAsName { .. } | TlsFault::Version1 => {
                replace(&format!("Have your CA reissue the certificate with {}", tls::subject_alt_name(host)))
            }
            TlsFault::NotYetValid(_) => Self::Advice("Correct the clock of this host or of the server.".into()),
            TlsFault::NotPinned { .. } => {
                Self::AdviceOrPin("All addresses of one name must use either pins or a CA.".into())
            }
            TlsFault::Expired(_) | TlsFault::AuthorityNotValid { .. } => {
                Self::AdviceOrPin("Renew the certificate on the server.".into())
            }
            _ => replace("Install a certificate from your CA on the server"),
        }
    }

    fn allows_pin(&self) -> bool {
        matches!(self, Self::AdviceOrPin(_))
    }
}

fn untrusted(place: &str, inputs: &Inputs, certificate: &CertificateDer<'_>, cause: &str) -> String {
    let (subject, issuer) = tls::subject_and_issuer(certificate).unwrap_or_default();
    let fingerprint = Sha256Fingerprint::of(certificate);
    let mismatch = if inputs.pins.is_empty() { "" } else { " (not one of those given with --pin-sha256)" };
    format!(
        "{place} is not trusted, so no password was sent: {cause}\n\
         \x20 Subject:             {subject}\n\
         \x20 Issuer:              {issuer}\n\
         \x20 SHA-256 fingerprint: {fingerprint}{mismatch}",
        cause = explanation(cause),
        subject = safe(&subject),
        issuer = safe(&issuer),
    )
}

fn pin_offer(machines: &[Machine]) -> String {
    let options: BTreeSet<String> =
        machines.iter().map(|it| format!("  --pin-sha256 {}", Sha256Fingerprint::of(&it.certificate))).collect();
    format!(
        "Until then, you can pin the certificate. {PIN_WARNING} First compare each fingerprint with the output of `openssl \
         x509 -in CERTIFICATE -noout -fingerprint -sha256` on the server. If they are equal, add:\n{}",
        Vec::from_iter(options).join("\n")
    )
}

fn unreachable_server(url: &ServerUrl, error: &CheckError) -> InitError {
    let fix = match (error, url.mode) {
        _ if matches!(url.place, Place::Socket(_)) => "check the path, and that the server listens on it".to_owned(),
        (CheckError::Connect(ConnectError::Resolve(_)), _) => "correct the host name".to_owned(),
        (CheckError::Connect(error), _) if error.is_unreached() => {
            "check the host, the port, and the firewall, and that the server is running".to_owned()
        }
        (CheckError::Connect(ConnectError::StartTlsRefused { .. }), _) => {
            "install a certificate on the server, or use ldaps://; to send passwords unencrypted, add \
             --insecure-allow-cleartext"
                .to_owned()
        }
        (_, UpstreamTlsMode::LDAPS) => {
            "check that the server has a certificate; if this port is not for LDAPS, use ldap:// for StartTLS"
                .to_owned()
        }
        (_, UpstreamTlsMode::StartTLS | UpstreamTlsMode::Disabled) => {
            "if this port is for LDAPS, use ldaps://".to_owned()
        }
    };
    InitError::Failed(format!("{}: {}; {fix}", url.place, explanation(&error.to_string())))
}
