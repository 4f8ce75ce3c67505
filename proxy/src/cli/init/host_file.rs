//! The files and the next steps for a proxy on a host.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use bindproxy_terminal::safe;
use rand::RngExt as _;
use zeroize::Zeroizing;

use super::inputs::Listening;
use super::setup::{self, CA_FILE, CERTIFICATE_FILE, KEY_FILE, PASSWORD_FILE, Setup, Tracking};
use super::trust::Verification;
use crate::cli::error::InitError;
use crate::cli::output::{CONFIGURATION_FILE, HASH_KEY_FILE, Layout, NewFile, Output, STATE_FILE, Secrecy, TOKEN_FILE};
use crate::cli::ownership::is_same_file;
use crate::cli::quote;
use crate::config;

const SERVICE_STATE_FILE: &str = "/var/lib/bindproxy/failures";

/// Returns all files, with the configuration last.
pub(super) fn files(setup: &Setup, listening: &Listening, layout: Layout) -> Vec<NewFile> {
    let random = || Zeroizing::new(rand::rng().random::<[u8; 32]>());
    let mut files = trust_files(setup);
    files.push(NewFile::new(HASH_KEY_FILE, format!("{}\n", STANDARD.encode(*random())).as_bytes(), Secrecy::Secret));
    let token = format!("{}\n", URL_SAFE_NO_PAD.encode(*random()));
    files.push(NewFile::new(TOKEN_FILE, token.as_bytes(), Secrecy::Secret));
    files.extend(password_file(setup));
    if let Some(tls) = &setup.inputs.server_tls {
        // A certificate file supplied by the user may contain the private key too.
        let secrecy = if tls.is_generated { Secrecy::Public } else { Secrecy::Secret };
        let certificate = NewFile::new(CERTIFICATE_FILE, &tls.certificate.contents, secrecy);
        files.push(certificate.copied_from(Some(&tls.certificate)));
        files.push(NewFile::new(KEY_FILE, &tls.key.contents, Secrecy::Secret).copied_from(Some(&tls.key)));
    }
    files.push(NewFile::of_lines(CONFIGURATION_FILE, &configuration(setup, listening, layout)));
    files
}

/// Returns the CA's certificate and the pinned certificates.
pub(super) fn trust_files(setup: &Setup) -> Vec<NewFile> {
    let mut files = Vec::new();
    if let Some(ca) = setup.used_ca() {
        files.push(NewFile::new(CA_FILE, ca.pem.as_bytes(), Secrecy::Public).copied_from(Some(&ca.file)));
    }
    for server in &setup.servers {
        if let Verification::Pinned(pem) = &server.verification {
            files.push(NewFile::new(&setup::pin_file(server), pem.as_bytes(), Secrecy::Public));
        }
    }
    files
}

pub(super) fn password_file(setup: &Setup) -> Option<NewFile> {
    let file = NewFile::new(PASSWORD_FILE, setup.login.as_ref()?.password.expose(), Secrecy::Secret);
    Some(file.copied_from(setup.inputs.account.as_ref()?.password_file.as_ref()))
}

pub(super) fn upstream_lines(setup: &Setup) -> Vec<String> {
    setup.upstream_lines(|server| match server.verification {
        Verification::Cleartext | Verification::SystemStore => None,
        Verification::CaFile => Some(format!("caFile: {CA_FILE}")),
        Verification::Pinned(_) => Some(format!("pinnedCertificateFile: {}", setup::pin_file(server))),
    })
}

fn configuration(setup: &Setup, listening: &Listening, layout: Layout) -> Vec<String> {
    let mut lines = setup.heading_lines();
    lines.push("# `bindproxy schema --reference` describes all options.".to_owned());
    lines.push("listeners:".to_owned());
    if setup.inputs.server_tls.is_some() {
        lines.push(format!("- {{name: ldaps, address: \"{}\", tls: LDAPS}}", listening.clients));
        lines.push(format!("serverTLS: {{certificateFile: {CERTIFICATE_FILE}, keyFile: {KEY_FILE}}}"));
    } else {
        lines.push(format!("- {{name: ldap, address: \"{}\"}}  # no TLS, so only for this host", listening.clients));
    }
    lines.extend(upstream_lines(setup));
    lines.extend(directory_lines(setup));
    lines.push("cache:".to_owned());
    lines.extend(setup.cache_lines().iter().map(|line| format!("  {line}")));
    lines.push(format!("  keyFile: {HASH_KEY_FILE}"));
    lines.push(match layout {
        Layout::Private => format!("  stateFile: {STATE_FILE}"),
        Layout::Service { group: _ } => format!("  stateFile: {SERVICE_STATE_FILE}"),
    });
    lines.push(format!("admin: {{address: \"{}\", tokenFile: {TOKEN_FILE}}}", listening.admin));
    if setup.tracking != Tracking::Unsupported {
        lines.extend(setup::SOFT_LOCKOUT_COMMENT.map(str::to_owned));
    }
    lines.push(
        "# The status page shows why a user cannot log in. Without `login`, all users of this host can open it."
            .to_owned(),
    );
    lines.push("# statusPage: {address: \"127.0.0.1:8443\"}".to_owned());
    lines
}

fn directory_lines(setup: &Setup) -> Vec<String> {
    let mut options = Vec::new();
    if let Some(login) = &setup.login {
        options.push(format!("  bindDN: {}", quote::yaml(&login.name)));
        options.push(format!("  passwordFile: {PASSWORD_FILE}"));
    }
    options.extend(setup.directory_options().iter().map(|option| format!("  {option}")));
    let mut lines =
        vec!["# Account state tracking: the proxy reads failure counts, lockouts, and password changes.".to_owned()];
    match setup.tracking {
        Tracking::Unsupported => {
            return vec!["# Account state tracking is not available for this directory.".to_owned()];
        }
        Tracking::NeedsAccount => {
            lines.push(format!("# directory: {{bindDN: \"SERVICE-ACCOUNT\", passwordFile: {PASSWORD_FILE}}}"));
        }
        Tracking::Readable | Tracking::NeedsRights if options.is_empty() => {
            lines.push("directory: {}  # reads anonymously".to_owned());
        }
        Tracking::Readable | Tracking::NeedsRights => {
            lines.push("directory:".to_owned());
            lines.extend(options);
        }
    }
    lines
}

/// Loads the written configuration as `run` will.
pub(super) fn verify(folder: &Path) -> Result<(), InitError> {
    match config::load(&folder.join(CONFIGURATION_FILE)) {
        Ok(_) => Ok(()),
        Err(problems) => Err(InitError::Input(format!("the configuration would be invalid:\n{problems}"))),
    }
}

pub(super) fn next_steps(setup: &Setup, listening: &Listening, output: &Output) -> Vec<String> {
    let configuration = output.path(CONFIGURATION_FILE);
    let mut lines = vec![format!("Wrote {} and the files that it refers to.", configuration.display())];
    let mut url = format!("ldap://{}", listening.clients);
    if let Some(tls) = &setup.inputs.server_tls {
        let host = tls.host_names.iter().find(|name| !name.contains(['*', ':']));
        url = format!("ldaps://{}:{}", host.map_or("HOST".to_owned(), |it| safe(it)), listening.clients.port());
        if tls.is_generated {
            let certificate = output.path(CERTIFICATE_FILE);
            lines.push(format!(
                "Applications must trust {}, which is self-signed and valid for one year.",
                certificate.display()
            ));
        } else if !is_same_file(&tls.certificate.path, &output.path(CERTIFICATE_FILE)) {
            lines
                .push(format!("When you renew the certificate, replace the copies {CERTIFICATE_FILE} and {KEY_FILE}."));
        }
    }
    lines.push(format!("Start the proxy, and then point your applications at {url}:"));
    lines.push(match output.layout {
        Layout::Private => format!("  bindproxy run --config {}", quote::shell_path(&configuration)),
        Layout::Service { group: _ } => "  systemctl enable --now bindproxy".to_owned(),
    });
    lines
}
