//! Gives sidecars of several revisions a ConfigMap each, as long as a pod may mount it.

use std::cmp::Reverse;
use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;

use super::shape::Shape;
use super::{Earlier, SHAPE_ANNOTATION, carried_over, is_mounted, refuse_unknown_fields, shape_of};
use crate::owned::Ours;
use crate::reconcile::build::pod_template;
use crate::reconcile::outcome::Refusal;
use crate::reconcile::validated::ValidatedBindProxy;

/// The patch of `kubectl bindproxy inject` names a ConfigMap, and its workload may have no pod at the moment. The
/// operator cannot read workloads, so it keeps this many of the newest ConfigMaps that no pod mounts. It restores any
/// other only after a pod has asked for it.
const KEPT_WITHOUT_PODS: usize = 10;

/// Names the ConfigMap `wanted` after the shape of its pods: their image, mounted files, and options that need a
/// restart.
pub fn make_room(proxy: &ValidatedBindProxy, wanted: &mut ConfigMap, ours: &Ours) -> Result<Earlier, Refusal> {
    let shape = Shape::of(&pod_template(proxy));
    // The name depends only on the pods' image, mounted files, and restart-only options. So a watch that lags behind
    // cannot make pods that differ in these share a ConfigMap.
    let name = proxy.identity.later_config_map(&blake3::hash(shape.to_string().as_bytes()));
    if let Some(existing) = ours.config_map(&name) {
        refuse_unknown_fields(existing, &proxy.configuration.text)?;
    }
    wanted.annotations_mut().insert(SHAPE_ANNOTATION.to_owned(), shape.to_string());
    wanted.metadata.name = Some(name);

    let others = ours.config_maps.iter().filter(|existing| existing.metadata.name != wanted.metadata.name);
    let (mut kept, mut spare): (Vec<_>, Vec<_>) = others.partition(|existing| is_mounted(existing, ours));
    spare.sort_by_key(|existing| Reverse(existing.metadata.creation_timestamp.clone()));
    let unused = spare.split_off(spare.len().min(KEPT_WITHOUT_PODS));
    kept.extend(spare);
    let carry = |existing: &Arc<ConfigMap>| Some(carried_over(proxy, existing, &shape_of(existing)?, &shape)?.0);
    Ok(Earlier { kept: kept.into_iter().filter_map(carry).collect(), unused: unused.into_iter().cloned().collect() })
}
