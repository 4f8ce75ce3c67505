//! Reads what a ticket holds.
//!
//! rustls gives a ticketer only the bytes of its `ServerSessionValue`, and promises no layout. A session that cannot be
//! parsed is not resumed, so the resumption tests fail if an update changes the layout.

use std::time::Duration;

use rustls::ProtocolVersion;
use rustls::pki_types::CertificateDer;

use crate::tls::validity::validity;

pub(super) struct TlsSession<'a> {
    version: ProtocolVersion,
    client_certificates: Vec<CertificateDer<'a>>,
}

impl<'a> TlsSession<'a> {
    pub(super) fn read(mut plain: &'a [u8]) -> Option<Self> {
        let rest = &mut plain;
        let _server_name = optional(rest, 1)?;
        let version = ProtocolVersion::from(u16::try_from(number(rest, 2)?).ok()?);
        let _cipher_suite = number(rest, 2)?;
        let _secret = vector(rest, 1)?;
        let _extended_master_secret = number(rest, 1)?;
        let mut chain = optional(rest, 3)?;
        let mut client_certificates = Vec::new();
        while !chain.is_empty() {
            client_certificates.push(vector(&mut chain, 3)?.into());
        }
        Some(Self { version, client_certificates })
    }

    pub(super) fn is_tls_1_3(&self) -> bool {
        self.version == ProtocolVersion::TLSv1_3
    }

    /// Returns whether no certificate that the client showed has expired. `now` is the time since 1970.
    pub(super) fn is_valid_at(&self, now: Duration) -> bool {
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        self.client_certificates.iter().all(|shown| validity(shown).is_ok_and(|period| now <= period.not_after_unix))
    }
}

fn number(rest: &mut &[u8], bytes: usize) -> Option<usize> {
    Some(rest.split_off(..bytes)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
}

fn vector<'a>(rest: &mut &'a [u8], length_bytes: usize) -> Option<&'a [u8]> {
    let length = number(rest, length_bytes)?;
    rest.split_off(..length)
}

/// Reads an optional vector that follows a presence flag. An absent vector is returned as empty.
fn optional<'a>(rest: &mut &'a [u8], length_bytes: usize) -> Option<&'a [u8]> {
    match number(rest, 1)? {
        0 => Some(&[]),
        1 => vector(rest, length_bytes),
        _ => None,
    }
}
