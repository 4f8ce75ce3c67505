//! The properties of a pod that decide which configurations it can load.

use std::collections::BTreeMap;
use std::fmt;

use k8s_openapi::api::core::v1::{PodTemplateSpec, Volume};
use serde::{Deserialize, Serialize};

use crate::reconcile::build::cluster_secret::CERTIFICATE_KEY;
use crate::reconcile::build::{CONTAINER, RESTART_HASH};
use crate::reconcile::validated::{CONFIG_VOLUME, FILES_FOLDER};
use crate::sidecar_pod::files::{Files, Source};

/// The image of a pod, the hash of its options that need a restart, and the files that it mounts.
///
/// A `Shape` is stored in an annotation of the ConfigMap. Give a new field a default: otherwise the stored shapes would
/// no longer be recognized, and a changed shape replaces all pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Shape {
    pub(super) image: String,
    restart_hash: String,
    /// The source of each mounted folder.
    folders: BTreeMap<String, String>,
}

impl Shape {
    /// Takes a template and not a pod, because an admission webhook may change a pod's image and volumes. Such a pod
    /// would never match the wanted image and mounts.
    pub(super) fn of(template: &PodTemplateSpec) -> Self {
        let pod = template.spec.as_ref();
        let container = pod.and_then(|pod| pod.containers.iter().find(|container| container.name == CONTAINER));
        let mounts = container.into_iter().flat_map(|container| container.volume_mounts.iter().flatten());
        let folders = mounts
            .filter(|mount| mount.name != CONFIG_VOLUME && mount.mount_path.starts_with(FILES_FOLDER))
            .filter_map(|mount| {
                let volume = pod?.volumes.iter().flatten().find(|volume| volume.name == mount.name)?;
                Some((mount.mount_path.clone(), source(volume)?))
            });
        let restart_hash =
            template.metadata.as_ref().and_then(|metadata| metadata.annotations.as_ref()?.get(RESTART_HASH));
        Self {
            image: container.and_then(|container| container.image.clone()).unwrap_or_default(),
            restart_hash: restart_hash.cloned().unwrap_or_default(),
            folders: folders.collect(),
        }
    }

    /// Describes a sidecar whose template the operator has not seen.
    pub(super) fn of_sidecar(image: &str, restart_hash: &str, files: &Files) -> Self {
        let folders = files.0.iter().map(|(folder, Source { kind, name, items })| {
            // A template mounts the Secret of a private key as a whole, and lists none of its keys.
            let is_whole = items.iter().any(|(_, file)| file == CERTIFICATE_KEY);
            let keys = items.iter().filter(|_| !is_whole).map(|(key, _)| key.as_str());
            (format!("{FILES_FOLDER}/{folder}"), source_text(kind, name, keys))
        });
        Self { image: image.to_owned(), restart_hash: restart_hash.to_owned(), folders: folders.collect() }
    }

    /// Returns true if `value` is the path of a file that `other` lacks, or takes from another Secret or ConfigMap.
    pub(super) fn has_other_file(&self, other: &Self, value: &str) -> bool {
        let Some((folder, _)) = value.rsplit_once('/') else { return false };
        self.folders.get(folder).is_some_and(|source| other.folders.get(folder) != Some(source))
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

fn source(volume: &Volume) -> Option<String> {
    let (kind, name, items) = match (&volume.secret, &volume.config_map) {
        (Some(secret), _) => ("Secret", secret.secret_name.as_deref()?, &secret.items),
        (None, Some(config_map)) => ("ConfigMap", config_map.name.as_str(), &config_map.items),
        (None, None) => return None,
    };
    let keys = items.iter().flatten().map(|item| item.key.as_str());
    Some(source_text(kind, name, keys))
}

fn source_text<'a>(kind: &'a str, name: &'a str, keys: impl Iterator<Item = &'a str>) -> String {
    [kind, name].into_iter().chain(keys).collect::<Vec<_>>().join("/")
}
