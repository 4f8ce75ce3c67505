//! Keeps an update of the operator from replacing pods.
//!
//! The release e53b5ad gave pods no memory limit by default. The limit alone is no reason to replace them, so they get
//! it with the next change of their template.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PodTemplateSpec, ResourceRequirements};

use super::apply::holds;
use super::build::CONTAINER;
use crate::crd::BindProxySpec;

/// Removes the default limit from `wanted` if it is all that the pods of the `existing` StatefulSet lack.
pub fn keep_pods(spec: &BindProxySpec, wanted: &mut StatefulSet, existing: &StatefulSet) {
    let (Some(wanted), Some(existing)) = (&mut wanted.spec, &existing.spec) else { return };
    let has_own_resources = spec.pod.as_ref().is_some_and(|pod| pod.resources.is_some());
    if has_own_resources || resources(&existing.template).is_some_and(|resources| resources.limits.is_some()) {
        return;
    }
    let mut unlimited = wanted.template.clone();
    let containers = unlimited.spec.iter_mut().flat_map(|pod| &mut pod.containers);
    containers.flat_map(|container| &mut container.resources).for_each(|resources| resources.limits = None);
    if let (Ok(there), Ok(rest)) = (serde_json::to_value(&existing.template), serde_json::to_value(&unlimited))
        && holds(&there, &rest)
    {
        wanted.template = unlimited;
    }
}

fn resources(template: &PodTemplateSpec) -> Option<&ResourceRequirements> {
    template.spec.as_ref()?.containers.iter().find(|container| container.name == CONTAINER)?.resources.as_ref()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn set(image: &str, limits: Value) -> StatefulSet {
        let resources = json!({"requests": {"memory": "64Mi"}, "limits": limits});
        let pod = json!({"containers": [{"name": CONTAINER, "image": image, "resources": resources}]});
        serde_json::from_value(json!({"spec": {"selector": {}, "template": {"spec": pod}}})).unwrap()
    }

    #[test]
    fn the_default_limit_waits_for_another_reason_to_replace_pods() {
        let (unlimited, limited) = (set("a", Value::Null), |image| set(image, json!({"memory": "2Gi"})));
        let own = json!({"pod": {"resources": {"limits": {"memory": "2Gi"}}}});
        for (name, spec, mut wanted, existing, expected) in [
            ("nothing else changes", json!({}), limited("a"), &unlimited, unlimited.clone()),
            ("another image", json!({}), limited("b"), &unlimited, limited("b")),
            ("the spec asks for it", own, limited("a"), &unlimited, limited("a")),
            ("the pods have it", json!({}), limited("a"), &limited("a"), limited("a")),
            ("the pods have another", json!({}), limited("a"), &set("a", json!({"memory": "1Gi"})), limited("a")),
        ] {
            keep_pods(&serde_json::from_value(spec).unwrap(), &mut wanted, existing);
            assert_eq!(wanted, expected, "{name}");
        }
    }
}
