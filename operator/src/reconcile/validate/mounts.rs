//! The Secrets and ConfigMaps that a pod mounts, and the paths of their files in the configuration.

use std::path::PathBuf;

use crate::crd::{BindProxySpec, CaKind, CaRef, ClientTls, KeyRef, Relay, RelayTarget, ServerTls, Upstream};
use crate::identity::Identity;
use crate::reconcile::dereference::References;
use crate::reconcile::outcome::{Refusal, RefusalReason};
use crate::reconcile::validated::{FILES_FOLDER, Mount, MountSource};

const CERTIFICATE: &str = "tls.crt";
const KEY: &str = "tls.key";
const HASH_KEY: &str = "hash.key";
const PREVIOUS_HASH_KEY: &str = "previous-hash.key";
const CA: &str = "ca.crt";
/// The keys of `kubernetes.io/basic-auth`.
const USERNAME: &str = "username";
const PASSWORD: &str = "password";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Files {
    pub(super) server_certificate: PathBuf,
    pub(super) server_key: PathBuf,
    pub(super) client_ca: PathBuf,
    pub(super) cluster_certificate: PathBuf,
    pub(super) cluster_key: PathBuf,
    pub(super) cluster_ca: PathBuf,
    pub(super) hash_key: PathBuf,
    pub(super) previous_hash_key: Option<PathBuf>,
}

impl Files {
    pub(super) fn of(spec: &BindProxySpec) -> Self {
        let cluster = |file: &str| path("cluster", file);
        // The Secret that the operator creates always has both the current and the previous hashing key. They are equal
        // until a rotation.
        let (hash_key, previous_hash_key) = match (&spec.cache.key_secret_ref, &spec.cache.previous_key_secret_ref) {
            (None, None) => (cluster(HASH_KEY), Some(cluster(PREVIOUS_HASH_KEY))),
            (key, previous) => (
                key.as_ref().map_or_else(|| cluster(HASH_KEY), |_| path("hash-key", HASH_KEY)),
                previous.as_ref().map(|_| path("previous-hash-key", HASH_KEY)),
            ),
        };
        let peers = |file: &str| match spec.cluster.secret_ref {
            None => cluster(file),
            Some(_) => path("peers", file),
        };
        Self {
            server_certificate: path("server-tls", CERTIFICATE),
            server_key: path("server-tls", KEY),
            client_ca: path("client-ca", CA),
            cluster_certificate: peers(CERTIFICATE),
            cluster_key: peers(KEY),
            cluster_ca: peers(CA),
            hash_key,
            previous_hash_key,
        }
    }
}

/// Returns the files with the name and the password of the proxy's service account in the directory.
pub(super) fn directory_credentials() -> (PathBuf, PathBuf) {
    (path("directory", USERNAME), path("directory", PASSWORD))
}

/// Names the volumes and folders for the TLS files of a server that the pods call.
pub(super) struct ServerMounts {
    /// The prefix of the names of its volumes and folders.
    kind: &'static str,
    name: String,
}

impl ServerMounts {
    pub(super) fn upstream(upstream: &Upstream) -> Self {
        Self { kind: "upstream", name: upstream.name.clone() }
    }

    /// Joins the names with two dashes, which neither may contain. With one, the relay `a-b` with the target `c` and
    /// the relay `a` with the target `b-c` would get the same volume.
    pub(super) fn target(relay: &Relay, target: &RelayTarget) -> Self {
        Self { kind: "relay", name: format!("{}--{}", relay.name, target.name) }
    }

    pub(super) fn syslog() -> Self {
        Self { kind: "syslog", name: "server".to_owned() }
    }

    pub(super) fn ca(&self) -> PathBuf {
        path(&self.folder("ca"), CA)
    }

    pub(super) fn pinned(&self) -> PathBuf {
        path(&self.folder("pinned"), CERTIFICATE)
    }

    pub(super) fn client(&self) -> (PathBuf, PathBuf) {
        let folder = self.folder("client");
        (path(&folder, CERTIFICATE), path(&folder, KEY))
    }

    fn folder(&self, what: &str) -> String {
        format!("{}-{what}/{}", self.kind, self.name)
    }

    fn volume(&self, what: &str) -> String {
        format!("{}-{what}-{}", self.kind, self.name)
    }

    fn mounts<Mode>(&self, tls: &ClientTls<Mode>) -> impl Iterator<Item = Mount> {
        let certificate = |what: &str, from: &Option<CaRef>, file: &str| {
            from.as_ref().map(|from| certificate_mount(&self.volume(what), &self.folder(what), from, file))
        };
        let client = tls.client_certificate_secret_ref.as_ref();
        let client =
            client.map(|secret| secret_mount(&self.volume("client"), &self.folder("client"), secret.name.clone()));
        [certificate("ca", &tls.ca, CA), certificate("pinned", &tls.pinned_certificate, CERTIFICATE), client]
            .into_iter()
            .flatten()
    }
}

fn path(folder: &str, file: &str) -> PathBuf {
    PathBuf::from(format!("{FILES_FOLDER}/{folder}/{file}"))
}

pub(super) fn mounts(spec: &BindProxySpec, identity: &Identity) -> Vec<Mount> {
    let mut mounts = Vec::new();
    if spec.uses_own_cluster_secret() {
        mounts.push(secret_mount("cluster", "cluster", identity.cluster_secret()));
    }
    if let Some(secret) = &spec.cluster.secret_ref {
        mounts.push(secret_mount("peers", "peers", secret.name.clone()));
    }
    for (folder, key) in
        [("hash-key", &spec.cache.key_secret_ref), ("previous-hash-key", &spec.cache.previous_key_secret_ref)]
    {
        if let Some(KeyRef { name, key }) = key {
            mounts.push(Mount {
                volume: folder.to_owned(),
                folder: format!("{FILES_FOLDER}/{folder}"),
                source: MountSource::Secret(name.clone()),
                items: vec![(key.clone(), HASH_KEY.to_owned())],
            });
        }
    }
    if let Some(ServerTls {
        secret_ref,
        cert_manager,
        dns_names: _,
        client_ca,
        client_certificate: _,
        min_version: _,
    }) = spec.effective_server_tls()
    {
        let of_cert_manager = cert_manager.map(|_| identity.server_tls_secret());
        mounts.extend(secret_ref.map(|secret| secret.name).or(of_cert_manager).map(server_certificate_mount));
        if let Some(ca) = client_ca {
            mounts.push(certificate_mount("client-ca", "client-ca", &ca, CA));
        }
    }
    if let Some(secret) = spec.directory.as_ref().and_then(|directory| directory.credentials_secret_ref.as_ref()) {
        mounts.push(Mount {
            // The keys are listed, so that the kubelet's error names the one that the Secret lacks.
            items: [USERNAME, PASSWORD].map(|key| (key.to_owned(), key.to_owned())).to_vec(),
            ..secret_mount("directory", "directory", secret.name.clone())
        });
    }
    for upstream in &spec.upstreams {
        mounts.extend(ServerMounts::upstream(upstream).mounts(&upstream.tls));
    }
    if let Some(syslog) = spec.syslog() {
        mounts.extend(ServerMounts::syslog().mounts(&syslog.tls));
    }
    for relay in &spec.relays {
        for target in &relay.targets {
            mounts.extend(ServerMounts::target(relay, target).mounts(&target.tls));
        }
    }
    mounts
}

pub fn server_certificate_mount(secret: String) -> Mount {
    secret_mount("server-tls", "server-tls", secret)
}

fn secret_mount(volume: &str, folder: &str, secret: String) -> Mount {
    Mount {
        volume: volume.to_owned(),
        folder: format!("{FILES_FOLDER}/{folder}"),
        source: MountSource::Secret(secret),
        items: Vec::new(),
    }
}

fn certificate_mount(volume: &str, folder: &str, from: &CaRef, file: &str) -> Mount {
    let CaRef { kind, name, key } = from;
    Mount {
        volume: volume.to_owned(),
        folder: format!("{FILES_FOLDER}/{folder}"),
        source: match kind {
            CaKind::ConfigMap => MountSource::ConfigMap(name.clone()),
            CaKind::Secret => MountSource::Secret(name.clone()),
        },
        items: vec![(key.clone(), file.to_owned())],
    }
}

/// Pods could not start without these ConfigMaps and keys.
pub(super) fn check_config_maps(spec: &BindProxySpec, references: &References) -> Result<(), Refusal> {
    for (field, ca) in spec.config_maps() {
        let cause = match references.config_maps.get(&ca.name) {
            None => format!("there is no ConfigMap {} in this namespace; create it, or correct {field}.name", ca.name),
            Some(keys) if !keys.contains(&ca.key) => format!(
                "ConfigMap {} has no key {} (it has {}); correct {field}.key",
                ca.name,
                ca.key,
                if keys.is_empty() { "none".to_owned() } else { keys.join(", ") }
            ),
            Some(_) => continue,
        };
        return Err(Refusal { reason: RefusalReason::ReferenceNotFound, message: format!("{field}: {cause}") });
    }
    Ok(())
}
