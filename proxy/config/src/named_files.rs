//! The files that a configuration names: finds them, makes their paths absolute and reads them.

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use super::tree::{element, field};
use super::{ClientTls, Config};

/// No certificate bundle is longer. The limit prevents a wrong path (`/dev/zero`) from filling the memory.
const MAX_FILE_BYTES: u64 = 4 << 20;

/// How the proxy uses a file that the configuration names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The contents are read, and watched for changes.
    Contents,
    Socket,
    /// The proxy writes this file.
    State,
}

/// Calls `visit` with the field, the purpose and the path of every file that `config` names.
pub fn each(config: &mut Config, mut visit: impl FnMut(&str, Purpose, &mut PathBuf)) {
    for (index, listener) in config.listeners.iter_mut().enumerate() {
        if let Some(socket) = &mut listener.socket {
            visit(&field(&element("listeners", index), "socket"), Purpose::Socket, socket);
        }
    }
    if let Some(tls) = &mut config.server_tls {
        visit("serverTLS.certificateFile", Purpose::Contents, &mut tls.certificate_file);
        visit("serverTLS.keyFile", Purpose::Contents, &mut tls.key_file);
        if let Some(file) = &mut tls.client_ca_file {
            visit("serverTLS.clientCAFile", Purpose::Contents, file);
        }
    }
    for (index, upstream) in config.upstreams.iter_mut().enumerate() {
        let parent = element("upstreams", index);
        if let Some(socket) = &mut upstream.socket {
            visit(&field(&parent, "socket"), Purpose::Socket, socket);
        }
        visit_client_tls(&parent, &mut upstream.tls, &mut visit);
    }
    for (index, relay) in config.relays.iter_mut().enumerate() {
        let targets = field(&element("relays", index), "targets");
        for (index, target) in relay.targets.iter_mut().enumerate() {
            let parent = element(&targets, index);
            if let Some(socket) = &mut target.socket {
                visit(&field(&parent, "socket"), Purpose::Socket, socket);
            }
            visit_client_tls(&parent, &mut target.tls, &mut visit);
        }
    }
    for (path, file) in [
        ("cache.keyFile", &mut config.cache.key_file),
        ("cache.previousKeyFile", &mut config.cache.previous_key_file),
        ("admin.tokenFile", &mut config.admin.token_file),
    ] {
        if let Some(file) = file {
            visit(path, Purpose::Contents, file);
        }
    }
    if let Some(file) = &mut config.cache.state_file {
        visit("cache.stateFile", Purpose::State, file);
    }
    if let Some(directory) = &mut config.directory {
        for (path, file) in [
            ("directory.bindDNFile", &mut directory.bind_dn_file),
            ("directory.passwordFile", &mut directory.password_file),
        ] {
            if let Some(file) = file {
                visit(path, Purpose::Contents, file);
            }
        }
    }
    if let Some(audit) = &mut config.audit {
        if let Some(file) = &mut audit.output.file {
            visit("audit.output.file", Purpose::State, file);
        }
        if let Some(syslog) = &mut audit.output.syslog {
            visit_client_tls("audit.output.syslog", &mut syslog.tls, &mut visit);
        }
    }
    if let Some(cluster) = &mut config.cluster {
        visit("cluster.certificateFile", Purpose::Contents, &mut cluster.certificate_file);
        visit("cluster.keyFile", Purpose::Contents, &mut cluster.key_file);
        visit("cluster.caFile", Purpose::Contents, &mut cluster.ca_file);
    }
}

/// Visits the files of `tls`, a field of `parent`.
fn visit_client_tls<Mode>(
    parent: &str,
    tls: &mut ClientTls<Mode>,
    visit: &mut impl FnMut(&str, Purpose, &mut PathBuf),
) {
    for (name, file) in [
        ("caFile", &mut tls.ca_file),
        ("pinnedCertificateFile", &mut tls.pinned_certificate_file),
        ("certificateFile", &mut tls.certificate_file),
        ("keyFile", &mut tls.key_file),
    ] {
        if let Some(file) = file {
            visit(&format!("{parent}.tls.{name}"), Purpose::Contents, file);
        }
    }
}

/// Returns `config` with absolute paths. The relative path of a field starts at `folder_of` the field; an empty path
/// stays empty.
pub(crate) fn resolved<'a>(config: &Config, folder_of: impl Fn(&str) -> &'a Path) -> Config {
    let mut config = config.clone();
    each(&mut config, |field, _, file| {
        if !file.as_os_str().is_empty() {
            *file = folder_of(field).join(&*file);
        }
    });
    config
}

/// Returns the files of `config` whose contents are read, each once.
pub fn contents(config: &Config) -> Vec<PathBuf> {
    let (mut files, mut seen) = (Vec::new(), HashSet::new());
    each(&mut config.clone(), |_, purpose, file| {
        if purpose == Purpose::Contents && !file.as_os_str().is_empty() && seen.insert(file.clone()) {
            files.push(file.clone());
        }
    });
    files
}

/// Reads a regular file of limited length.
///
/// # Errors
/// [`io::ErrorKind::InvalidInput`] for a folder, device or pipe, and for a file that is too long.
pub fn read_bounded(path: &Path) -> io::Result<Vec<u8>> {
    // Checked before opening, because opening a pipe waits for its writer.
    if !std::fs::metadata(path)?.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"));
    }
    read_limited(path)
}

/// Reads a file of limited length that a command line names. It may be a pipe.
///
/// # Errors
/// [`io::ErrorKind::InvalidInput`] if it is too long.
pub fn read_limited(path: &Path) -> io::Result<Vec<u8>> {
    let mut contents = Vec::new();
    File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut contents)?;
    if contents.len() as u64 > MAX_FILE_BYTES {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, format!("it is longer than {MAX_FILE_BYTES} bytes")));
    }
    Ok(contents)
}
