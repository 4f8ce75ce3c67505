//! Reports on the certificates that the proxy presents. An expired certificate is only a warning, because some clients
//! do not verify it.

use bindproxy_help_desk::api::{CheckFinding, CheckResult};
use bindproxy_help_desk::words::rfc3339;
use bindproxy_status::expiry_warning;

use crate::clock::Clock;
use crate::config::CertificateRole;
use crate::worker::settings::Settings;

pub(super) fn expired(settings: &Settings, clock: Clock) -> Vec<String> {
    let warnings = findings(settings, clock).into_iter().filter(|finding| finding.result == CheckResult::Warning);
    warnings.filter_map(|finding| finding.message).collect()
}

/// No probe can know which host name the clients use, so list the certificate's names for the administrator to compare.
pub(super) fn findings(settings: &Settings, clock: Clock) -> Vec<CheckFinding> {
    let mut findings = Vec::new();
    let now = clock.unix_seconds();
    for certificate in &settings.certificates {
        let about = match (&certificate.role, settings.server_names.as_slice()) {
            (CertificateRole::Server, []) => "certificate without a subjectAltName".to_owned(),
            (CertificateRole::Server, names) => format!("certificate for {}", names.join(", ")),
            _ => "certificate".to_owned(),
        };
        let end = rfc3339(certificate.not_after_unix);
        if certificate.not_after_unix < now {
            findings.extend(
                expiry_warning(&certificate.role.to_string(), &end).map(|text| CheckFinding::warning(about, &text)),
            );
        } else if certificate.role == CertificateRole::Server {
            let message = Some(format!("the listeners present it, and it is valid until {end}"));
            findings.push(CheckFinding { message, ..CheckFinding::good(about) });
        }
    }
    findings
}
