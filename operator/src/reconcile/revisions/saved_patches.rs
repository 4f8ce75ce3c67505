//! Restores the ConfigMap that a saved patch of `kubectl bindproxy inject` names.
//!
//! The ConfigMap's name contains a hash of the image, the namespace, and more. After an upgrade and a rebuild, or in
//! another namespace, the operator would otherwise never create that ConfigMap, and the application could not start.

use std::collections::{BTreeMap, BTreeSet};

use bindproxy_config as config;
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::ResourceExt as _;
use serde_json::{Map, Value};

use super::carry_over::{any_string, read};
use super::releases::Release;
use super::shape::Shape;
use super::{SHAPE_ANNOTATION, is_mounted, shape_of};
use crate::owned::Ours;
use crate::reconcile::build::sidecar;
use crate::reconcile::pod_facts::mounted_config_map;
use crate::reconcile::validated::{CONFIG_FILE, FILES_FOLDER, ValidatedBindProxy};
use crate::sidecar_pod::files::Files;

/// Anyone who can create pods can make them refer to any ConfigMap name. So the operator restores no further ConfigMap
/// while pods already mount this many ConfigMaps of earlier revisions.
const MAX_MOUNTED: usize = 10;
/// The sections without which logins still work, each with the sections that need it.
const OPTIONAL_SECTIONS: [(&str, &[&str]); 2] = [("directory", &["softLockout", "elsewhere"]), ("audit", &[])];

/// Returns the ConfigMaps other than `wanted` that pods name, but that the operator does not have.
pub fn missing_config_maps(proxy: &ValidatedBindProxy, wanted: &str, ours: &Ours) -> Vec<ConfigMap> {
    let mut pods: Vec<_> = ours.pods.iter().filter(|pod| pod.metadata.deletion_timestamp.is_none()).collect();
    // Oldest first, so that a reconcile whose watch lags behind chooses the same names as the one before it.
    pods.sort_by_cached_key(|pod| (pod.metadata.creation_timestamp.clone(), pod.name_any()));
    let mut seen = BTreeSet::from([wanted]);
    let missing = pods.into_iter().filter_map(|pod| {
        let name = mounted_config_map(pod.spec.as_ref()?)?;
        let is_missing = proxy.identity.is_later_config_map(name) && ours.config_map(name).is_none();
        if is_missing && seen.insert(name) { restored(proxy, name, pod, ours) } else { None }
    });
    let mounted = ours.config_maps.iter().filter(|it| it.name_any() != wanted && is_mounted(it, ours)).count();
    missing.take(MAX_MOUNTED.saturating_sub(mounted)).collect()
}

/// Returns `None` if the pod has no sidecar, or can load no usable part of the configuration.
fn restored(proxy: &ValidatedBindProxy, name: &str, pod: &Pod, ours: &Ours) -> Option<ConfigMap> {
    let image = pod.spec.as_ref()?.containers.first()?.image.as_deref()?;
    let files = Files::of_pod(pod, &Files::of_sidecar(&sidecar(proxy, name)));
    let (_, sections) = read(&proxy.configuration.text)?;
    let mut configuration = Value::Object(within_files(sections, &files)?);
    release_of(image, proxy, ours).remove_unknown(&mut configuration);
    let text = serde_saphyr::to_string(&configuration).ok()?;
    config::review(&text).ok()?;
    let mut config_map = ConfigMap {
        metadata: proxy.identity.metadata(name.to_owned()),
        data: Some(BTreeMap::from([(CONFIG_FILE.to_owned(), text)])),
        ..ConfigMap::default()
    };
    let shape = Shape::of_sidecar(image, &proxy.configuration.restart_hash, &files);
    config_map.annotations_mut().insert(SHAPE_ANNOTATION.to_owned(), shape.to_string());
    Some(config_map)
}

/// Leaves out the servers and optional sections whose files the pod lacks, because they were added after its `kubectl
/// bindproxy inject` patch was saved.
fn within_files(mut sections: Map<String, Value>, files: &Files) -> Option<Map<String, Value>> {
    if let Some(Value::Array(servers)) = sections.get_mut("upstreams") {
        servers.retain(|server| !lacks_file(server, files));
    }
    for (section, dependents) in OPTIONAL_SECTIONS {
        if sections.get(section).is_some_and(|value| lacks_file(value, files)) {
            sections.retain(|name, _| name != section && !dependents.contains(&name.as_str()));
        }
    }
    (!sections.values().any(|value| lacks_file(value, files))).then_some(sections)
}

fn lacks_file(value: &Value, files: &Files) -> bool {
    any_string(value, &|text| {
        let path = text.strip_prefix(FILES_FOLDER).and_then(|path| path.strip_prefix('/'));
        path.is_some_and(|path| !files.contains(path))
    })
}

/// Estimates the release of an image, because its pod cannot report it before it has a configuration.
fn release_of(image: &str, proxy: &ValidatedBindProxy, ours: &Ours) -> Release {
    let of_image = ours.config_maps.iter().filter(|it| shape_of(it).is_some_and(|shape| shape.image == image));
    let reported = of_image.filter_map(|it| Release::noted_on(it)).min();
    let without_digest = image.split_once('@').map_or(image, |(rest, _)| rest);
    let tagged = without_digest.rsplit_once(':').and_then(|(_, tag)| Release::named(tag.trim_start_matches('v')));
    let assumed = if image == proxy.image.reference { Release::Own } else { Release::FIRST };
    reported.or(tagged).unwrap_or(assumed)
}
