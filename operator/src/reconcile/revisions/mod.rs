//! Lets pods of several revisions run side by side: during a rollout, behind a partition, or with `OnDelete`. Pure.
//!
//! For example, the user adds an upstream whose CA is in a new Secret. New pods mount that Secret, but `corp-0` has not
//! been replaced yet. With a single ConfigMap, its file would name a CA that it does not have, and after a restart it
//! would not come up again. So there is one ConfigMap for each [`Shape`] of pod, and it only ever gets what such a pod
//! can load.

mod carry_over;
mod network;
pub mod releases;
mod renamed_ports;
pub mod saved_patches;
mod shape;
pub mod sidecars;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bindproxy_config as config;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, PodTemplateSpec};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;

use self::carry_over::{Carried, carry_over};
use self::releases::Release;
use self::shape::Shape;
use super::build::Objects;
use super::outcome::{ConditionType, Refusal, RefusalReason};
use super::pod_facts::mounted_config_map;
use super::validated::{CONFIG_FILE, CONFIG_VOLUME, ValidatedBindProxy};
use crate::crd::BindProxyStatus;
use crate::identity::Identity;
use crate::owned::Ours;

/// The annotation of a ConfigMap that describes the pods which it is for.
const SHAPE_ANNOTATION: &str = "bindproxy.io/for-pods";
/// The sections of the configuration that name servers.
const SECTIONS_WITH_SERVERS: [&str; 3] = ["upstreams", "relays", "audit"];

/// The ConfigMaps of other revisions than the wanted one.
#[derive(Debug, Default)]
pub struct Earlier {
    pub kept: Vec<ConfigMap>,
    pub unused: Vec<Arc<ConfigMap>>,
}

/// Changes `objects` so that the existing pods keep working beside the wanted ones.
pub fn make_room(
    proxy: &ValidatedBindProxy,
    objects: &mut Objects,
    ours: &Ours,
    now: Timestamp,
) -> Result<Earlier, Refusal> {
    let shape = template(&objects.stateful_set).map(Shape::of).unwrap_or_default();
    let name = config_map_name(&proxy.identity, &shape, ours);
    if let Some(existing) = ours.config_map(&name) {
        refuse_unknown_fields(existing, &proxy.configuration.text)?;
    }
    mount(&mut objects.stateful_set, &name);
    objects.config_map.metadata.name = Some(name.clone());
    objects.config_map.annotations_mut().insert(SHAPE_ANNOTATION.to_owned(), shape.to_string());

    let mut earlier = Earlier::default();
    let mut old_pods_use_other_servers = false;
    for existing in ours.config_maps.iter().filter(|existing| existing.name_any() != name) {
        if is_unused(existing, ours) {
            earlier.unused.push(Arc::clone(existing));
        } else if let Some((kept, withheld)) =
            shape_of(existing).and_then(|old| carried_over(proxy, existing, &old, &shape))
        {
            old_pods_use_other_servers |= is_mounted(existing, ours)
                && withheld.iter().any(|section| SECTIONS_WITH_SERVERS.contains(&section.as_str()));
            earlier.kept.push(kept);
        }
    }
    if let Some(service) = &mut objects.client_service {
        network::keep_endpoints(service, &proxy.ports, ours);
        if let Some(existing) = ours.client_service.as_ref().filter(|_| !ours.pods.is_empty()) {
            renamed_ports::overlap_port_names(service, existing, now);
        }
    }
    if let Some(policy) = &mut objects.network_policy {
        network::admit_clients(policy, &proxy.ports, ours);
        if old_pods_use_other_servers {
            network::keep_egress(policy, ours);
        }
    }
    Ok(earlier)
}

/// Returns the ConfigMap of `old` pods with the changes that they can load, and the sections that they cannot.
fn carried_over(
    proxy: &ValidatedBindProxy,
    existing: &ConfigMap,
    old: &Shape,
    new: &Shape,
) -> Option<(ConfigMap, BTreeSet<String>)> {
    let Carried { text, withheld } =
        carry_over((config_text(existing)?, old), Release::noted_on(existing), (&proxy.configuration.text, new));
    let mut kept = ConfigMap {
        metadata: proxy.identity.metadata(existing.name_any()),
        data: Some(BTreeMap::from([(CONFIG_FILE.to_owned(), text)])),
        ..ConfigMap::default()
    };
    kept.annotations_mut().insert(SHAPE_ANNOTATION.to_owned(), old.to_string());
    Some((kept, withheld))
}

/// Keeps the egress rules for the current servers until all pods run the desired configuration. Pods reject a
/// configuration with an incorrect `port`, and a NetworkPolicy that switched to it immediately would cut them off from
/// the correct port.
pub fn keep_servers_reachable(
    proxy: &ValidatedBindProxy,
    objects: &mut Objects,
    ours: &Ours,
    status: &BindProxyStatus,
) {
    let is_about_wanted = status.config_hash.as_deref() == Some(proxy.configuration.hash.as_str());
    let is_applied =
        status.conditions.iter().any(|it| it.type_ == ConditionType::ConfigApplied.as_str() && it.status == "True");
    if let Some(policy) = &mut objects.network_policy
        && !(is_about_wanted && is_applied)
    {
        network::keep_egress(policy, ours);
    }
}

/// Returns the name of the ConfigMap for pods of this shape: their image, mounted files, and options that need a
/// restart.
///
/// The name is part of the pod template, so another name replaces all pods. Pods with the same image, mounted files,
/// and restart-only options therefore keep the ConfigMap that they already have, after an update of the operator and
/// when the user reverts a change.
fn config_map_name(identity: &Identity, shape: &Shape, ours: &Ours) -> String {
    let present = ours.stateful_set.as_deref().and_then(template).filter(|present| Shape::of(present) == *shape);
    let present = present.and_then(|present| mounted_config_map(present.spec.as_ref()?)).filter(|name| {
        // The template may have been edited by hand.
        identity.is_config_map(name)
            && ours.config_map(name).is_none_or(|existing| shape_of(existing).as_ref() == Some(shape))
    });
    let fitting = || ours.config_maps.iter().find(|existing| shape_of(existing).as_ref() == Some(shape));
    present.map(str::to_owned).or_else(|| fitting().map(|existing| existing.name_any())).unwrap_or_else(|| {
        if ours.stateful_set.is_none() && ours.config_maps.is_empty() && ours.pods.is_empty() {
            identity.config_map()
        } else {
            identity.later_config_map(&blake3::hash(shape.to_string().as_bytes()))
        }
    })
}

fn shape_of(config_map: &ConfigMap) -> Option<Shape> {
    serde_json::from_str(config_map.annotations().get(SHAPE_ANNOTATION)?).ok()
}

/// Refuses a spec that adds a field which the pods' release does not know. Pods that are pinned to that release would
/// reject the file, and would not come up again after a restart.
fn refuse_unknown_fields(existing: &ConfigMap, wanted: &str) -> Result<(), Refusal> {
    let Some(release @ Release::Earlier(_)) = Release::noted_on(existing) else { return Ok(()) };
    let unknown = |text: &str| {
        let fields = config::review(text).ok().and_then(|reviewed| config::brief(&reviewed.config).ok());
        fields.map(|fields| release.unknown_in(&fields)).unwrap_or_default()
    };
    let before = config_text(existing).map(unknown).unwrap_or_default();
    match unknown(wanted).difference(&before).next() {
        None => Ok(()),
        Some(field) => Err(Refusal {
            reason: RefusalReason::InvalidSpec,
            message: format!(
                "spec.{field} is not known to the release {release}, which the pods run; remove it, or choose a later \
                 spec.image"
            ),
        }),
    }
}

/// Returns true if no pod mounts the ConfigMap and none will, so that it can be deleted.
fn is_unused(config_map: &ConfigMap, ours: &Ours) -> bool {
    let Some(set) = ours.stateful_set.as_deref() else { return false };
    let Some(status) = &set.status else { return false };
    // While the watches lag behind, a pod that we do not see yet may mount it.
    let sees_all_pods = status.observed_generation >= set.metadata.generation
        && usize::try_from(status.replicas).is_ok_and(|replicas| replicas == ours.pods.len());
    let of_template = template(set).and_then(|template| mounted_config_map(template.spec.as_ref()?));
    // Until a rollout is complete, Kubernetes may create a missing pod at the revision from before it, for example
    // below a partition. That revision has the oldest ConfigMap, without which the pod could not start.
    let created = &config_map.metadata.creation_timestamp;
    let may_be_mounted_again = status.current_revision != status.update_revision
        && ours.config_maps.iter().all(|other| other.metadata.creation_timestamp >= *created);
    sees_all_pods
        && !may_be_mounted_again
        && of_template != config_map.metadata.name.as_deref()
        && !is_mounted(config_map, ours)
}

fn is_mounted(config_map: &ConfigMap, ours: &Ours) -> bool {
    ours.pods.iter().any(|pod| pod.spec.as_ref().and_then(mounted_config_map) == config_map.metadata.name.as_deref())
}

fn template(set: &StatefulSet) -> Option<&PodTemplateSpec> {
    Some(&set.spec.as_ref()?.template)
}

fn mount(set: &mut StatefulSet, config_map: &str) {
    let pod = set.spec.iter_mut().flat_map(|set| &mut set.template.spec);
    let volumes = pod.flat_map(|pod| pod.volumes.iter_mut().flatten()).filter(|volume| volume.name == CONFIG_VOLUME);
    volumes.flat_map(|volume| &mut volume.config_map).for_each(|source| config_map.clone_into(&mut source.name));
}

pub(super) fn config_text(config_map: &ConfigMap) -> Option<&str> {
    config_map.data.as_ref()?.get(CONFIG_FILE).map(String::as_str)
}
