//! Certificates of directory servers as they are found at real sites.

use std::process::Command;

use crate::certificates::Identity;
use crate::process;
use crate::slapd::Slapd;

/// Starts a slapd again with the certificate and key that a shell script writes to `server.crt` and `server.key`.
pub fn with_certificate(slapd: &mut Slapd, script: &str) {
    let folder = slapd.authority().ca_file.parent().expect("a folder").to_owned();
    slapd.stop();
    process::run(Command::new("sh").args(["-ec", script]).current_dir(folder));
    slapd.start_again();
}

/// Returns the shell script that creates an expired certificate.
pub fn expired(slapd: &Slapd) -> String {
    let Identity { certificate_file, key_file } = slapd.authority().expired_server("expired");
    format!("cp {} server.crt; cp {} server.key", certificate_file.display(), key_file.display())
}

/// The script for a self-signed CA certificate, as created by `openssl req -x509`, which most tutorials recommend.
pub const SELF_SIGNED: &str =
    "openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /CN=ldap.corp.example -keyout server.key -out server.crt";
/// Returns the script for a self-signed version 1 certificate.
pub fn version_1() -> String {
    format!(
        "{REQUEST_VERSION_1} -newkey rsa:2048 -nodes -days 30 -subj /CN=ldap.corp.example -keyout server.key -out server.crt"
    )
}

/// The beginning of a command that makes a certificate without extensions, and so of version 1. From 3.2 on, OpenSSL does
/// that only with an option that earlier versions refuse.
pub const REQUEST_VERSION_1: &str =
    "openssl req -x509 -config /dev/null $(openssl req -help 2>&1 | grep -o -e -x509v1)";
