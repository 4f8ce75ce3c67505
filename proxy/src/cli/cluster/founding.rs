//! Turns a standalone proxy's configuration into that of a cluster's first member.

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bindproxy_certificates::Issued;
use rand::RngExt as _;
use serde_json::json;
use zeroize::Zeroizing;

use super::addresses;
use super::error::ClusterError;
use super::owned_files::{self, Owner};
use super::site::{self, ConfigFile, Site};
use super::yaml_edit::{self, Field};
use crate::cli::output::{Layout, NewFile, Output, Secrecy};
use crate::cli::quote;
use crate::clock::Clock;
use crate::config::{Config, HostPort, peer_uri};

/// Every cluster can have the same name, because its CA separates it from all others.
const CLUSTER_NAME: &str = "bindproxy";
const CA_FILE: &str = "cluster-ca.crt";
const CERTIFICATE_FILE: &str = "cluster.crt";
const KEY_FILE: &str = "cluster.key";
const HASH_KEY_FILE: &str = "cluster-hash.key";
const UNCHANGED: &str = "Nothing was changed.";

/// The settings that must be added to the configuration.
struct Additions {
    cluster: Field,
    needs_hash_key: bool,
}

/// Creates the cluster's files, and adds the `cluster` section to this host's main configuration file. Returns what to
/// tell the user.
pub(super) async fn found(site: &mut Site, own: &HostPort, invited: &HostPort) -> Result<String, ClusterError> {
    let address = listening_address(own, invited).await.map_err(|error| error.and(UNCHANGED))?;
    let additions =
        Additions { cluster: section(address, own, invited), needs_hash_key: site.config.cache.key_file.is_none() };
    let files = new_files(&additions).map_err(|error| error.and(UNCHANGED))?;
    let paths: Vec<PathBuf> = files.iter().map(|file| site.folder.join(&file.name)).collect();
    reject_existing(site, &paths, &additions)?;
    let owner = create(site, &files).map_err(|error| error.and(UNCHANGED))?;
    let expected = expected(site, &additions).inspect_err(|_| remove(&paths))?;
    site.edit(expected, |text| additions.added_to(text)).map_err(|error| {
        ClusterError::Failed(format!(
            "{} cannot be edited safely: {error}. It is unchanged. The files for the cluster were created, so add the \
             following to it, and run this command again:\n{}",
            site.main.path.display(),
            additions.text()
        ))
    })?;
    let names: Vec<&str> = files.iter().map(|file| file.name.as_str()).collect();
    let mut told =
        format!("Added a cluster section to {}, and created {}.", site.main.path.display(), names.join(", "));
    if !owner.group_reads_secrets {
        told.push_str(&format!(" If the proxy does not run as user ID {}, let it read the new keys.", owner.user));
    }
    Ok(told)
}

async fn listening_address(own: &HostPort, invited: &HostPort) -> Result<SocketAddr, ClusterError> {
    if addresses::is_same_member(own, invited) {
        return Err(ClusterError::Input(format!(
            "HOST {invited} is this host; give the name of the new member, or correct this host's with --advertise"
        )));
    }
    let (mut found, others) = tokio::join!(addresses::resolve(&own.host), addresses::resolve(&invited.host));
    found.extend(others);
    let ip: IpAddr = match (addresses::literal_loopback(&own.host), addresses::literal_loopback(&invited.host)) {
        (Some(loopback), Some(_)) => loopback,
        _ if found.iter().any(IpAddr::is_ipv6) => Ipv6Addr::UNSPECIFIED.into(),
        _ => Ipv4Addr::UNSPECIFIED.into(),
    };
    let address = SocketAddr::new(ip, own.port);
    if addresses::is_in_use(address) {
        return Err(ClusterError::Input(format!(
            "port {} is in use on this host, so the proxy would fail to restart; stop the program that uses it, or \
             choose another port with --advertise NAME:PORT",
            own.port
        )));
    }
    Ok(address)
}

fn section(address: SocketAddr, own: &HostPort, invited: &HostPort) -> Field {
    let lines = vec![
        "# Written by `bindproxy cluster invite`. Further members do not need to be listed.".to_owned(),
        "cluster:".to_owned(),
        format!("  name: {CLUSTER_NAME}"),
        format!("  address: \"{address}\""),
        format!("  discovery: {{static: [\"{own}\", \"{invited}\"]}}"),
        format!("  certificateFile: {CERTIFICATE_FILE}"),
        format!("  keyFile: {KEY_FILE}"),
        format!("  caFile: {CA_FILE}"),
    ];
    let json = json!({
        "name": CLUSTER_NAME,
        "address": address.to_string(),
        "discovery": {"static": [own.to_string(), invited.to_string()]},
        "certificateFile": CERTIFICATE_FILE,
        "keyFile": KEY_FILE,
        "caFile": CA_FILE,
    });
    Field { name: "cluster", lines, json }
}

impl Additions {
    fn cache_section() -> Field {
        let lines = vec!["cache:".to_owned(), format!("  keyFile: {HASH_KEY_FILE}")];
        Field { name: "cache", lines, json: json!({"keyFile": HASH_KEY_FILE}) }
    }

    /// Returns the additions as a separate YAML file.
    fn text(&self) -> String {
        let mut lines = Vec::new();
        if self.needs_hash_key {
            lines.push("# If there is a cache section already, add keyFile to it.".to_owned());
            lines.extend(Self::cache_section().lines);
        }
        lines.extend_from_slice(&self.cluster.lines);
        lines.join("\n")
    }

    fn added_to(&self, text: &str) -> Option<String> {
        let text = if !self.needs_hash_key {
            text.to_owned()
        } else if yaml_edit::has_section(text, "cache") {
            let lines = vec![format!("keyFile: {HASH_KEY_FILE}")];
            yaml_edit::add(text, "cache", &Field { name: "keyFile", lines, json: json!(HASH_KEY_FILE) })?
        } else {
            yaml_edit::add(text, "", &Self::cache_section())?
        };
        yaml_edit::add(&text, "", &self.cluster)
    }
}

fn new_files(additions: &Additions) -> Result<Vec<NewFile>, ClusterError> {
    let Issued { authority, fingerprint: _, leaf: member } = new_certificate(CLUSTER_NAME)?;
    let mut files = vec![
        NewFile::new(CA_FILE, authority.as_bytes(), Secrecy::Public),
        NewFile::new(CERTIFICATE_FILE, member.certificate.as_bytes(), Secrecy::Public),
        NewFile::new(KEY_FILE, member.key.as_bytes(), Secrecy::Secret),
    ];
    if additions.needs_hash_key {
        files.push(NewFile::new(HASH_KEY_FILE, new_hash_key().as_bytes(), Secrecy::Secret));
    }
    Ok(files)
}

pub(super) fn new_certificate(cluster: &str) -> Result<Issued, ClusterError> {
    bindproxy_certificates::cluster(&peer_uri(cluster), Clock::start().unix_seconds())
        .map_err(|error| ClusterError::Failed(error.to_string()))
}

/// Returns the contents of a key file.
pub(super) fn new_hash_key() -> Zeroizing<String> {
    let key = Zeroizing::new(rand::rng().random::<[u8; 32]>());
    Zeroizing::new(format!("{}\n", STANDARD.encode(*key)))
}

/// Rejects existing cluster files instead of reusing them: the user may have removed the `cluster` section in order to
/// replace a key that has leaked.
fn reject_existing(site: &Site, paths: &[PathBuf], additions: &Additions) -> Result<(), ClusterError> {
    let existing: Vec<String> =
        paths.iter().filter(|path| path.symlink_metadata().is_ok()).map(|path| quote::shell_path(path)).collect();
    if existing.is_empty() {
        return Ok(());
    }
    Err(ClusterError::Input(format!(
        "{} has no cluster section, but files with the names of the cluster's files exist, and are never overwritten. \
         {UNCHANGED}\nTo create a new certificate, move them away: {}\nIf an earlier invitation created them, you can \
         instead add the following, and run this command again:\n{}",
        site.main.path.display(),
        existing.join(" "),
        additions.text()
    )))
}

/// Returns the owner of the new files.
pub(super) fn create(site: &Site, files: &[NewFile]) -> Result<Owner, ClusterError> {
    let failed = |path: &Path, error: io::Error| {
        ClusterError::Failed(format!("{} cannot be written: {error}; run this command as root", path.display()))
    };
    let owner = owner(site).map_err(|error| failed(&site.folder, error))?;
    let mut created = Vec::new();
    for file in files {
        let path = site.folder.join(&file.name);
        if let Err(error) = owned_files::create(&site.folder, file, owner) {
            remove(&created);
            return Err(failed(&path, error));
        }
        created.push(path);
    }
    Ok(owner)
}

/// Returns an owner through which the proxy can read the new files: the service's group, or the owner of a file that
/// the proxy reads already.
fn owner(site: &Site) -> io::Result<Owner> {
    let model = site.config.cache.key_file.as_ref().unwrap_or(&site.main.path).metadata()?;
    if let Ok(Layout::Service { group }) = Output::on_host(&site.folder).map(|output| output.layout) {
        return Ok(Owner { user: model.uid(), group, group_reads_secrets: true });
    }
    Ok(Owner { user: model.uid(), group: model.gid(), group_reads_secrets: model.mode() & 0o044 == 0o040 })
}

fn remove(paths: &[PathBuf]) {
    for path in paths {
        let _ = fs::remove_file(path);
    }
}

/// Returns the configuration that the edited file must have, by merging the additions as a file of their own.
fn expected(site: &Site, additions: &Additions) -> Result<Config, ClusterError> {
    let addition = ConfigFile { path: site.main.path.clone(), contents: additions.text().into_bytes() };
    site::load(site.files().chain([&addition])).map_err(|problems| {
        ClusterError::Input(format!(
            "the configuration would be invalid with a cluster section:\n{problems}\nTo choose another port, use \
             --advertise NAME:PORT. {UNCHANGED}"
        ))
    })
}
