//! Turns a failed check or connection into a [`Fault`]: the problem, the field of the upstream that causes it, and the
//! value to write instead.

use std::time::Duration;

use bindproxy_status::UpstreamReason;

use super::CheckError;
use crate::codec::code;
use crate::codec::frame::FrameError;
use crate::directory_server::connection::ExchangeError;
use crate::directory_server::connection::connect::ConnectError;
use crate::directory_server::connection::implicit_login::OwnIdentityError;
use crate::directory_server::endpoint::{Target, TargetAddress};
use crate::net::resolve::ResolveError;
use crate::tls::TlsFault;
use bindproxy_core::failover::Fault;
use bindproxy_core::failover::ReachFailure;

/// The ports of LDAPS and of the LDAPS global catalogue of Active Directory.
const TLS_PORTS: [u16; 2] = [636, 3269];
const CLEAR_TEXT_PORTS: [u16; 2] = [389, 3268];
const THIS_IS_LDAPS: &str = "this port is for TLS: set tls.mode: LDAPS";
/// The first byte of a TLS alert. A TLS port answers LDAP in clear text with an alert.
const TLS_ALERT: u8 = 0x15;

/// Explains what is wrong with `target` and how to fix it. Returns `None` if the error is the proxy's own, such as a
/// lack of file descriptors.
pub fn diagnose(target: &Target, error: &CheckError) -> Option<Fault> {
    let (reason, cause) = match error {
        CheckError::Connect(error) => (reason_of_connection(error)?, error.to_string()),
        CheckError::Exchange(error) | CheckError::OwnIdentity(OwnIdentityError::Exchange(error)) => {
            reason_of_exchange(error)
        }
        CheckError::OwnIdentity(_) => (UpstreamReason::OwnIdentity, error.to_string()),
        CheckError::Unavailable(_) => (UpstreamReason::Unavailable, error.to_string()),
        CheckError::LeadsBack => (UpstreamReason::PointsAtItself, error.to_string()),
    };
    let remedy = of_outage(target, error).or_else(|| remedy_of(target, error));
    let remedy = remedy.map(|remedy| format!("; {remedy}")).unwrap_or_default();
    let public_text = match error {
        CheckError::Connect(ConnectError::StartTlsRefused { code, diagnostic: _ }) => {
            format!("StartTLS was refused with result {code}{remedy}")
        }
        CheckError::OwnIdentity(error @ OwnIdentityError::Stays { name: _ }) => error.public_text(),
        _ => format!("{cause}{remedy}"),
    };
    Some(Fault { reason, detail: format!("{cause}{remedy}"), public_text })
}

/// Explains that a server has not answered a client's bind.
pub fn silence(limit: Duration) -> Fault {
    let text = format!("a bind got {}", ExchangeError::Timeout(limit));
    Fault { reason: UpstreamReason::Unavailable, detail: text.clone(), public_text: text }
}

fn reason_of_connection(error: &ConnectError) -> Option<UpstreamReason> {
    let reason = match error {
        ConnectError::NoDescriptor { .. } | ConnectError::OnlyLocal(_) => return None,
        ConnectError::Resolve(_) => UpstreamReason::DNSFailed,
        ConnectError::Refused { .. } | ConnectError::Tls(TlsFault::Closed) => UpstreamReason::ConnectFailed,
        ConnectError::Timeout(_) | ConnectError::Tls(TlsFault::Silent(_)) => UpstreamReason::ConnectTimeout,
        ConnectError::Tls(_) | ConnectError::StartTlsRefused { .. } => UpstreamReason::TLSVerifyFailed,
        ConnectError::StartTls(error) => reason_of_exchange(error).0,
    };
    Some(reason)
}

fn reason_of_exchange(error: &ExchangeError) -> (UpstreamReason, String) {
    let reason = match error {
        ExchangeError::Lost(cause) => {
            // With TLS 1.3, the client learns only after the handshake that its certificate was rejected.
            if let Some(fault) = TlsFault::of(cause) {
                return (UpstreamReason::TLSVerifyFailed, ConnectError::Tls(fault).to_string());
            }
            UpstreamReason::ConnectFailed
        }
        ExchangeError::Timeout(_) | ExchangeError::Disconnected | ExchangeError::Garbage(_) => {
            UpstreamReason::Unavailable
        }
    };
    (reason, error.to_string())
}

/// If a server has answered with these settings before and is now pausing or restarting, do not suggest another host,
/// port, or certificate.
fn of_outage(target: &Target, error: &CheckError) -> Option<String> {
    let likely = match error {
        _ if !target.has_answered() => return None,
        _ if error.failure() == Some(ReachFailure::Timeout) => "paused or overloaded, or the network may have failed",
        CheckError::Connect(ConnectError::Refused { .. }) => "stopped or restarting",
        CheckError::Exchange(ExchangeError::Lost(cause)) if TlsFault::of(cause).is_some() => return None,
        CheckError::Connect(ConnectError::Tls(TlsFault::Closed) | ConnectError::StartTls(ExchangeError::Lost(_)))
        | CheckError::Exchange(ExchangeError::Lost(_)) => "restarting, or at its connection limit",
        _ => return None,
    };
    Some(format!("it has responded before with these settings, so it may be {likely}"))
}

/// Returns the field to change and its new value, or `None` if the configuration is not to blame.
fn remedy_of(target: &Target, error: &CheckError) -> Option<String> {
    let remedy = match error {
        CheckError::LeadsBack => "set host to the name or address of the directory server itself".to_owned(),
        // The messages of `OwnIdentityError` already say how to fix the problem.
        CheckError::Unavailable(_)
        | CheckError::OwnIdentity(OwnIdentityError::Stays { .. } | OwnIdentityError::AnyPassword) => return None,
        // With TLS 1.3 the handshake seems to have succeeded. slapd with GnuTLS then closes without an alert.
        CheckError::Exchange(ExchangeError::Lost(cause))
        | CheckError::OwnIdentity(OwnIdentityError::Exchange(ExchangeError::Lost(cause)))
            if target.tls.is_some() && TlsFault::of(cause).is_none() =>
        {
            format!("if the server requires a client certificate, {}", TlsFault::ClientCertificate.remedy())
        }
        CheckError::Exchange(error) | CheckError::OwnIdentity(OwnIdentityError::Exchange(error)) => {
            return of_exchange(target, error);
        }
        CheckError::Connect(error) => match error {
            ConnectError::Resolve(ResolveError::Lookup { .. } | ResolveError::Failed { .. }) => {
                "correct host".to_owned()
            }
            // The DNS server has to be repaired, so there is no configuration change to suggest.
            ConnectError::Resolve(ResolveError::Timeout { .. }) => return None,
            ConnectError::NoDescriptor { .. } | ConnectError::OnlyLocal(_) => return None,
            ConnectError::Refused { .. } => match &target.endpoint {
                TargetAddress::Listed { .. } => "correct port or the record in DNS, or start the server".to_owned(),
                TargetAddress::Socket(_) => "correct socket, or start the server".to_owned(),
                TargetAddress::Address(..) | TargetAddress::Name(..) => {
                    "correct host and port, or start the server".to_owned()
                }
            },
            ConnectError::Timeout(_) if matches!(target.endpoint, TargetAddress::Listed { .. }) => {
                "correct port or the record in DNS, or open the firewall".to_owned()
            }
            ConnectError::Timeout(_) => "correct host and port, or open the firewall".to_owned(),
            ConnectError::Tls(fault) => return of_tls(target, fault),
            ConnectError::StartTlsRefused { code, diagnostic: _ } => {
                of_start_tls(*code, ldaps_port(target.endpoint.port()))
            }
            ConnectError::StartTls(error) => return of_exchange(target, error),
        },
    };
    Some(remedy)
}

/// A server without a certificate fails with LDAPS too. A domain controller of Windows then answers "unavailable", and
/// slapd answers as if it did not know StartTLS.
fn of_start_tls(result: u32, port: u16) -> String {
    match result {
        code::UNAVAILABLE => {
            "give the server a certificate, because a domain controller returns this result when it has none".to_owned()
        }
        code::PROTOCOL_ERROR => {
            format!("give the server a certificate if it has none, or otherwise set tls.mode: LDAPS and port: {port}")
        }
        _ => format!("set tls.mode: LDAPS and port: {port}"),
    }
}

/// Returns the port at which the same service speaks LDAPS. At 636, the clients of a global catalog would lose the other
/// domains.
fn ldaps_port(clear_text: Option<u16>) -> u16 {
    if clear_text == Some(3268) { 3269 } else { 636 }
}

fn of_exchange(target: &Target, error: &ExchangeError) -> Option<String> {
    match error {
        ExchangeError::Lost(cause) if let Some(fault) = TlsFault::of(cause) => of_tls(target, &fault),
        ExchangeError::Garbage(FrameError::NotASequence { found: TLS_ALERT }) => Some(THIS_IS_LDAPS.to_owned()),
        ExchangeError::Garbage(_) => Some("correct port: the server on this port is not a directory server".to_owned()),
        ExchangeError::Lost(_) | ExchangeError::Timeout(_) if !target.is_ldaps() => perhaps_ldaps(target),
        ExchangeError::Lost(_) | ExchangeError::Timeout(_) | ExchangeError::Disconnected => None,
    }
}

/// Suggests LDAPS: a server that waits for a TLS handshake does not answer a request in clear text.
fn perhaps_ldaps(target: &Target) -> Option<String> {
    let port = target.endpoint.port()?;
    let known = TLS_PORTS.contains(&port);
    Some(if known { THIS_IS_LDAPS.to_owned() } else { format!("if port {port} is for TLS, set tls.mode: LDAPS") })
}

/// Suggests the right port if the server may not speak TLS on this one. A domain controller of Active Directory listens
/// on its TLS port before it has a certificate.
fn of_tls(target: &Target, fault: &TlsFault) -> Option<String> {
    let unusual_port = target.endpoint.port().filter(|port| target.is_ldaps() && !TLS_PORTS.contains(port));
    let clear_text =
        |port| format!("set port: {}, or keep port {port} and set tls.mode: StartTLS", ldaps_port(Some(port)));
    match (fault, unusual_port) {
        (TlsFault::Silent(_), _) if !target.is_ldaps() => perhaps_ldaps(target),
        (TlsFault::Closed, Some(port)) if !CLEAR_TEXT_PORTS.contains(&port) => {
            Some(format!("{}; if this port is for TLS, {}", clear_text(port), fault.remedy()))
        }
        (TlsFault::NotTls | TlsFault::Closed | TlsFault::Silent(_), Some(port)) => Some(clear_text(port)),
        _ => Some(fault.remedy()),
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::time::Duration;

    use super::*;
    use crate::config::UpstreamPolicy;
    use crate::directory_server::affinity::UpstreamHash;
    use crate::directory_server::endpoint::TargetState;
    use crate::directory_server::endpoint::answer_watch::AnswerWatch;
    use crate::directory_server::endpoint::own_identity::OwnIdentityProofs;
    use crate::metrics::Metrics;

    fn told(error: impl Into<CheckError>) -> Option<Fault> {
        let target = Target {
            name: "dc1".into(),
            hash: UpstreamHash::of("dc1"),
            endpoint: TargetAddress::Name("dc1".into(), 389),
            tls: None,
            upstream: "dc1".into(),
            has_own_identity: false,
            mixes_origins: false,
            own_identity: OwnIdentityProofs::default(),
            has_answered: false.into(),
            answers: AnswerWatch::default(),
            metrics: Metrics::new(&[], &["dc1".to_owned()]).upstream("dc1"),
            state: TargetState::new(&UpstreamPolicy::default()),
        };
        diagnose(&target, &error.into())
    }

    fn fault(error: impl Into<CheckError>) -> Fault {
        told(error).expect("the directory's fault")
    }

    fn reason(error: ConnectError) -> UpstreamReason {
        fault(error).reason
    }

    #[test]
    fn dns_network_tls_and_directory_faults_have_different_reasons() {
        let lookup = ResolveError::Lookup { host: "dc1".into(), cause: "no address".into() };
        assert_eq!(reason(lookup.into()), UpstreamReason::DNSFailed);
        let refused =
            ConnectError::Refused { address: "10.0.0.1:636".into(), cause: io::ErrorKind::ConnectionRefused.into() };
        assert_eq!(reason(refused), UpstreamReason::ConnectFailed);
        assert_eq!(reason(ConnectError::Timeout(Duration::from_secs(3))), UpstreamReason::ConnectTimeout);
        let certificate = || {
            io::Error::new(
                io::ErrorKind::InvalidData,
                rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer),
            )
        };
        let handshake = |error: io::Error| reason(ConnectError::Tls(TlsFault::of_handshake(&error)));
        assert_eq!(handshake(certificate()), UpstreamReason::TLSVerifyFailed);
        assert_eq!(handshake(io::ErrorKind::UnexpectedEof.into()), UpstreamReason::ConnectFailed);
        let late = CheckError::Exchange(ExchangeError::Lost(certificate()));
        assert_eq!(fault(late).reason, UpstreamReason::TLSVerifyFailed);
        assert_eq!(fault(CheckError::Unavailable(52)).reason, UpstreamReason::Unavailable);
    }

    #[test]
    fn the_public_error_text_never_quotes_the_directorys_diagnostic_message() {
        let refused = ConnectError::StartTlsRefused { code: 53, diagnostic: "not for uid=alice".into() };
        let Fault { reason, detail, public_text } = fault(refused);
        assert_eq!(reason, UpstreamReason::TLSVerifyFailed);
        assert!(detail.contains("uid=alice"), "{detail}");
        assert_eq!(public_text, "StartTLS was refused with result 53; set tls.mode: LDAPS and port: 636");
    }

    #[test]
    fn the_diagnosis_suggests_a_certificate_if_the_server_may_lack_one() {
        let [windows, slapd] =
            [52, 2].map(|code| fault(ConnectError::StartTlsRefused { code, diagnostic: String::new() }).public_text);
        assert!(windows.contains("give the server a certificate") && !windows.contains("LDAPS"), "{windows}");
        assert!(slapd.contains("give the server a certificate if it has none, or otherwise set tls.mode"), "{slapd}");
    }

    #[test]
    fn running_out_of_file_descriptors_is_not_blamed_on_the_directory() {
        let cause = io::Error::from_raw_os_error(rustix::io::Errno::MFILE.raw_os_error());
        let own = ConnectError::NoDescriptor { address: "10.0.0.1:636".into(), cause };
        assert_eq!(told(own), None);
    }
}
