//! Permissions that an installation can withhold from the operator, and the fields of a BindProxy that need them.
//!
//! The operator is told which ones are withheld, because it cannot find out by trying. RBAC cannot allow ClusterIP
//! Services and forbid LoadBalancers, and a forbidden watch never syncs, so every reconcile would wait for it.

use std::fmt;

use clap::ValueEnum;

use crate::crd::{BindProxySpec, ServiceType};

/// An optional permission. The names are those of the chart values below `rbac`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "camelCase")]
pub enum Right {
    /// Manage NetworkPolicies.
    NetworkPolicies,
    /// Manage Certificates of cert-manager.
    CertManager,
    /// Manage objects of the Prometheus operator.
    Monitoring,
    /// Create Services of type NodePort and LoadBalancer.
    ExternalServices,
}

impl Right {
    fn chart_value(self) -> &'static str {
        match self {
            Self::NetworkPolicies => "rbac.networkPolicies",
            Self::CertManager => "rbac.certManager",
            Self::Monitoring => "rbac.monitoring",
            Self::ExternalServices => "rbac.externalServices",
        }
    }
}

/// A field that needs a withheld permission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Denied {
    pub right: Right,
    field: &'static str,
    instead: &'static str,
}

impl fmt::Display for Denied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { right, field, instead } = self;
        let value = right.chart_value();
        write!(
            f,
            "{field} needs a permission that the operator does not have: {instead}, or set the chart value {value} to true"
        )
    }
}

/// Lists the fields of `spec` that need a permission in `withheld`.
pub fn denied(spec: &BindProxySpec, withheld: &[Right]) -> Vec<Denied> {
    let monitoring = &spec.monitoring;
    let has_issuer = spec.server_tls.as_ref().is_some_and(|tls| tls.cert_manager.is_some());
    let is_external = spec.service.service_type != ServiceType::ClusterIP;
    let off = "set it to false";
    let fields = [
        (spec.network_policy.enabled, Right::NetworkPolicies, "networkPolicy.enabled", off),
        (has_issuer, Right::CertManager, "serverTLS.certManager", "name a Secret in serverTLS.secretRef instead"),
        (monitoring.pod_monitor.enabled, Right::Monitoring, "monitoring.podMonitor.enabled", off),
        (monitoring.service_monitor.enabled, Right::Monitoring, "monitoring.serviceMonitor.enabled", off),
        (monitoring.prometheus_rule.enabled, Right::Monitoring, "monitoring.prometheusRule.enabled", off),
        (is_external, Right::ExternalServices, "service.type", "set it to ClusterIP"),
    ];
    let lacking = fields.into_iter().filter(|(asks, right, ..)| *asks && withheld.contains(right));
    lacking.map(|(_, right, field, instead)| Denied { right, field, instead }).collect()
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum as _;

    use super::{Right, denied};

    const EVERYTHING: &str = "
upstreams: [{name: dc1, host: dc1.corp.example}]
serverTLS: {certManager: {issuerRef: {name: corporate}}}
service: {type: LoadBalancer}
networkPolicy: {enabled: true, upstreamCIDRs: [0.0.0.0/0]}
monitoring: {podMonitor: {enabled: true}, serviceMonitor: {enabled: true}, prometheusRule: {enabled: true}}";

    #[test]
    fn a_permission_error_names_the_spec_field_and_the_chart_value() {
        let spec = serde_saphyr::from_str(EVERYTHING).unwrap();
        assert_eq!(denied(&spec, &[]), []);
        for right in Right::value_variants() {
            let name = right.to_possible_value().unwrap();
            assert_eq!(right.chart_value(), format!("rbac.{}", name.get_name()));
            let denied = denied(&spec, &[*right]);
            assert_eq!(denied.len(), if *right == Right::Monitoring { 3 } else { 1 }, "{denied:?}");
            assert!(denied.iter().all(|one| one.to_string().contains(right.chart_value())), "{denied:?}");
        }
        assert_eq!(
            denied(&spec, &[Right::ExternalServices])[0].to_string(),
            "service.type needs a permission that the operator does not have: set it to ClusterIP, or set the chart value \
             rbac.externalServices to true"
        );
        let modest = serde_saphyr::from_str("upstreams: [{name: dc1, host: dc1.corp.example}]").unwrap();
        assert_eq!(denied(&modest, Right::value_variants()), []);
    }
}
