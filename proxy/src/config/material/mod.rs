//! Loads the files that a configuration names: keys, certificates and tokens.

mod certificates;
mod file;
mod renewal;
mod secrets;
mod tls_files;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use bindproxy_config::secret::{AdminToken, DirectoryLogin, HashKey};
use bindproxy_config::{ClientTls, Config, RelayTlsMode, Report, SyslogTlsMode, UpstreamTlsMode, named_files};

pub use self::certificates::{CertificateExpiry, CertificateRole, Pin, Remote};
use self::secrets::Secrets;
pub(super) use self::tls_files::Surroundings;
use self::tls_files::TlsFiles;
use crate::tls::{self, PeerTls, SharedKeys, Trust};

/// Everything that the proxy needs besides the fields of the configuration.
#[derive(Clone, Default)]
pub struct Material {
    /// For listeners with TLS; present if `serverTLS` is.
    pub server_tls: Option<tls::ServerConfigs>,
    /// The DNS names and IP addresses in the certificate of `server_tls`.
    pub server_names: Vec<String>,
    /// The TLS client settings by upstream name; present for every upstream whose `tls.mode` is not `Disabled`.
    pub upstream_tls: BTreeMap<String, Arc<rustls::ClientConfig>>,
    /// By upstream name: the certificates that `upstream_tls` accepts.
    pub upstream_trust: BTreeMap<String, Trust>,
    /// The hash of the files from which `upstream_tls` was made.
    pub upstream_tls_hash: [u8; 32],
    /// The TLS client settings by relay name and target name; present for every target whose `tls.mode` is not
    /// `Disabled`.
    pub relay_tls: BTreeMap<(String, String), Arc<rustls::ClientConfig>>,
    /// For the syslog server of `audit`; present if its `tls.mode` is not `Disabled`.
    pub syslog_tls: Option<Arc<rustls::ClientConfig>>,
    /// For connections between members; present if `cluster` is.
    pub cluster: Option<PeerTls>,
    /// The key for hashing passwords. `None` means a random key.
    pub hash_key: Option<HashKey>,
    /// The key before the last rotation.
    pub previous_hash_key: Option<HashKey>,
    /// The bearer token of the admin API. Without it, the API answers only on loopback.
    pub admin_token: Option<AdminToken>,
    /// The service account that reads the directory. `None` means anonymous.
    pub directory_login: Option<DirectoryLogin>,
    pub certificates: Vec<CertificateExpiry>,
    pub pins: Vec<Pin>,
    /// Absolute paths of the files whose changes require a reload.
    pub files: Vec<PathBuf>,
}

/// Reads all files that `config` names and adds their problems to `report`. The paths must be absolute.
pub(super) fn load(config: &Config, surroundings: &Surroundings, report: &mut Report) -> Material {
    let mut secrets = Secrets { report };
    let hash_key = secrets.hash_key("cache.keyFile", config.cache.key_file.as_deref());
    // Equal keys mean that no rotation is in progress. So both files can stay configured for ever, and a rotation
    // changes only their contents and not the configuration.
    let previous_hash_key = secrets
        .hash_key("cache.previousKeyFile", config.cache.previous_key_file.as_deref())
        .filter(|previous| !hash_key.as_ref().is_some_and(|key| key.equals(previous)));
    let shared = hash_key
        .as_ref()
        .map(|key| SharedKeys { current: key.expose(), previous: previous_hash_key.as_ref().map(HashKey::expose) });
    let mut loading = TlsFiles {
        surroundings,
        report,
        certificates: Vec::new(),
        pins: Vec::new(),
        server_names: Vec::new(),
        parsed_files: blake3::Hasher::new(),
    };
    let server_tls = config.server_tls.as_ref().and_then(|tls| loading.server(tls, shared));
    let mut upstream_tls = BTreeMap::new();
    let mut upstream_trust = BTreeMap::new();
    loading.parsed_files.reset();
    for (index, upstream) in config.upstreams.iter().enumerate() {
        if upstream.tls.mode != UpstreamTlsMode::Disabled
            && let Some((client, trust)) =
                loading.client(&format!("upstreams[{index}]"), &Remote::Upstream(upstream.name.clone()), &upstream.tls)
        {
            upstream_tls.insert(upstream.name.clone(), client);
            upstream_trust.insert(upstream.name.clone(), trust);
        }
    }
    let upstream_tls_hash = loading.parsed_files.finalize().into();
    let mut relay_tls = BTreeMap::new();
    for (index, relay) in config.relays.iter().enumerate() {
        for (place, target) in relay.targets.iter().enumerate() {
            let path = format!("relays[{index}].targets[{place}]");
            let remote = Remote::Relay { relay: relay.name.clone(), target: target.name.clone() };
            if target.tls.mode != RelayTlsMode::Disabled
                && let Some((client, _)) = loading.client(&path, &remote, &target.tls)
            {
                relay_tls.insert((relay.name.clone(), target.name.clone()), client);
            }
        }
    }
    let syslog = config.audit.as_ref().and_then(|audit| audit.output.syslog.as_ref());
    let syslog_tls = syslog
        .filter(|syslog| syslog.tls.mode != SyslogTlsMode::Disabled)
        .and_then(|syslog| {
            loading.client("audit.output.syslog", &Remote::Syslog { host: syslog.host.clone() }, &syslog.tls)
        })
        .map(|(client, _)| client);
    file::check_state_file(loading.report, config.cache.state_file.as_deref());
    let mut secrets = Secrets { report: loading.report };
    let admin_token = secrets.admin_token(config.admin.token_file.as_deref());
    let directory_login = config.directory.as_ref().and_then(|directory| secrets.directory_login(directory));
    let cluster = config.cluster.as_ref().and_then(|cluster| loading.cluster(cluster));
    let TlsFiles { certificates, pins, server_names, .. } = loading;
    let files = watched(config);
    Material {
        server_tls,
        server_names,
        upstream_tls,
        upstream_trust,
        upstream_tls_hash,
        relay_tls,
        syslog_tls,
        cluster,
        hash_key,
        previous_hash_key,
        admin_token,
        directory_login,
        certificates,
        pins,
        files,
    }
}

/// Returns the files whose contents become part of the [`Material`].
pub(super) fn watched(config: &Config) -> Vec<PathBuf> {
    let mut files = named_files(config);
    files.extend(system_store(config));
    files
}

/// Returns the files of the system's trust store if a server is verified with it.
pub(super) fn system_store(config: &Config) -> Vec<PathBuf> {
    fn names_no_trust<Mode>(tls: &ClientTls<Mode>) -> bool {
        tls.ca_file.is_none() && tls.pinned_certificate_file.is_none()
    }
    let mut upstreams = config.upstreams.iter().map(|upstream| &upstream.tls);
    let syslog = config.audit.as_ref().and_then(|audit| audit.output.syslog.as_ref()).map(|syslog| &syslog.tls);
    let mut others = config.relays.iter().flat_map(|relay| &relay.targets).map(|target| &target.tls);
    let is_used = upstreams.any(|tls| tls.mode != UpstreamTlsMode::Disabled && names_no_trust(tls))
        || others.any(|tls| tls.mode != RelayTlsMode::Disabled && names_no_trust(tls))
        || syslog.is_some_and(|tls| tls.mode != SyslogTlsMode::Disabled && names_no_trust(tls));
    if is_used { tls::system_store_files() } else { Vec::new() }
}
