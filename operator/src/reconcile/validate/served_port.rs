//! Keeps the default listener from replacing one that has clients.

use k8s_openapi::api::core::v1::Service;

use crate::crd::{BindProxySpec, Mode};
use crate::reconcile::outcome::{Refusal, RefusalReason};

/// If a BindProxy is created after the CRD is upgraded but before the operator is, it serves port 389 although its spec
/// stores no listener.
/// 389. No validation rule of the CRD can detect a BindProxy that serves port 389 without a listener in its spec.
pub fn closes_cleartext_port(spec: &BindProxySpec, service: Option<&Service>) -> Option<Refusal> {
    let mut ports = service?.spec.as_ref()?.ports.iter().flatten();
    (spec.mode == Mode::StatefulSet && spec.listeners.is_none() && ports.any(|port| port.port == 389)).then(|| {
        Refusal {
            reason: RefusalReason::InvalidSpec,
            message: "spec.listeners is required, because the default would close port 389: to keep it, add \
                  `listeners: [{name: ldap, port: 389, tls: Disabled}]`; to serve only LDAPS, add \
                  `listeners: [{name: ldaps, port: 636, tls: LDAPS}]`"
                .to_owned(),
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn closing_port_389_is_rejected_only_if_the_default_listener_would_replace_it() {
        let is_refused = |listeners: Value, port: i32| {
            let spec = serde_json::from_value(json!({"upstreams": [], "listeners": listeners})).unwrap();
            let service = serde_json::from_value(json!({"spec": {"ports": [{"port": port}]}})).unwrap();
            closes_cleartext_port(&spec, Some(&service)).is_some()
        };
        assert!(is_refused(Value::Null, 389));
        assert!(!is_refused(Value::Null, 636));
        assert!(!is_refused(json!([{"name": "ldaps", "port": 636, "tls": "LDAPS"}]), 389));
    }
}
