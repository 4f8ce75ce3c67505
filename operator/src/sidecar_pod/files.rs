//! The Secrets and ConfigMaps that a sidecar mounts, apart from its configuration.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Pod, PodSpec, Volume, VolumeProjection};
use serde::Deserialize as _;

use super::FILES_VOLUME;
use crate::crd::Sidecar;

/// The characters and the length of the suffix that Kustomize's `secretGenerator` appends to a name.
const GENERATED_ALPHABET: &str = "2456789bcdfghkmt";
const GENERATED_LENGTH: usize = 10;

/// The source of each folder, by its path within the volume.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Files(pub BTreeMap<String, Source>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    pub kind: &'static str,
    pub name: String,
    /// The mounted keys, each with its file name.
    pub items: Vec<(String, String)>,
}

impl Files {
    pub fn of_sidecar(sidecar: &Sidecar) -> Self {
        let volume = Volume::deserialize(&sidecar.volume).unwrap_or_default();
        Self::of_volume(&volume)
    }

    /// Returns the files of a pod that has been reduced to its sidecar.
    ///
    /// Kustomize renames a generated Secret in the workload, but not in the BindProxy. Such a Secret gets the name that
    /// it has in `wanted`, or else the pod could never match the spec.
    pub fn of_pod(pod: &Pod, wanted: &Self) -> Self {
        let mut volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
        let mut files = volumes.find(|volume| volume.name == FILES_VOLUME).map(Self::of_volume).unwrap_or_default();
        for (folder, source) in &mut files.0 {
            if let Some(wanted) = wanted.0.get(folder)
                && source.kind == "Secret"
                && is_generated_from(&source.name, &wanted.name)
            {
                source.name.clone_from(&wanted.name);
            }
        }
        files
    }

    /// Returns true if the volume has a file at this relative path.
    pub fn contains(&self, path: &str) -> bool {
        let Some((folder, file)) = path.rsplit_once('/') else { return false };
        self.0.get(folder).is_some_and(|source| source.items.iter().any(|(_, name)| name == file))
    }

    /// Skips the volume's first source, which is the configuration.
    fn of_volume(volume: &Volume) -> Self {
        let sources = volume.projected.iter().flat_map(|projected| projected.sources.iter().flatten());
        Self(sources.skip(1).filter_map(folder_and_source).collect())
    }
}

/// Gives each Secret of `volume` the generated name that it has in the pod `model`.
pub fn copy_generated_names(volume: &mut Volume, model: &PodSpec) {
    let Some(model) = model.volumes.iter().flatten().find(|volume| volume.name == FILES_VOLUME) else { return };
    let Files(model) = Files::of_volume(model);
    for projection in volume.projected.iter_mut().flat_map(|projected| projected.sources.iter_mut().flatten()) {
        if let Some(source) = folder_and_source(projection).and_then(|(folder, _)| model.get(&folder))
            && let Some(secret) = &mut projection.secret
            && is_generated_from(&source.name, &secret.name)
        {
            secret.name.clone_from(&source.name);
        }
    }
}

fn folder_and_source(projection: &VolumeProjection) -> Option<(String, Source)> {
    let (kind, name, items) = match (&projection.secret, &projection.config_map) {
        (Some(secret), _) => ("Secret", &secret.name, secret.items.as_ref()?),
        (None, Some(config_map)) => ("ConfigMap", &config_map.name, config_map.items.as_ref()?),
        (None, None) => return None,
    };
    let (folder, _) = items.first()?.path.rsplit_once('/')?;
    let items = items.iter().filter_map(|item| Some((item.key.clone(), item.path.rsplit_once('/')?.1.to_owned())));
    Some((folder.to_owned(), Source { kind, name: name.clone(), items: items.collect() }))
}

/// Kustomize's `namePrefix` and `nameSuffix` add text on either side of `base`.
fn is_generated_from(name: &str, base: &str) -> bool {
    let Some((stem, hash)) = name.rsplit_once('-') else { return false };
    stem.contains(base) && hash.len() == GENERATED_LENGTH && hash.chars().all(|one| GENERATED_ALPHABET.contains(one))
}
