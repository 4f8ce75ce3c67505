//! Validates a spec together with the objects that it refers to. Pure: no client, no clock.
//!
//! The API server has already enforced the rules about one object alone (see [`crate::crd`]).

mod configuration;
mod conflicts;
mod image;
mod mounts;
mod ports;
mod served_port;
mod sidecar;

use std::collections::BTreeSet;

pub use self::mounts::server_certificate_mount;
pub use self::ports::container_port;
pub use self::served_port::closes_cleartext_port;
use crate::crd::{BindProxy, BindProxySpec, Mode, ServerTls};
use crate::identity::Identity;
use crate::reconcile::dereference::References;
use crate::reconcile::outcome::{Refusal, RefusalReason};
use crate::reconcile::validated::{CertificateRequest, MonitoringKinds, ValidatedBindProxy};
use crate::rights::{Denied, Right, denied};
use crate::settings::Defaults;

/// Returns the first problem as a refusal that names the field and the fix.
pub fn validate(
    bind_proxy: &BindProxy,
    identity: &Identity,
    references: &References,
    defaults: &Defaults,
) -> Result<ValidatedBindProxy, Refusal> {
    let spec = &bind_proxy.spec;
    match spec.mode {
        Mode::StatefulSet => {}
        Mode::Sidecar => sidecar::check(spec)?,
    }
    conflicts::check(identity, references)?;
    mounts::check_config_maps(spec, references)?;
    let ports = ports::ports(spec)?;
    let makes_cluster_secret = spec.uses_own_cluster_secret();
    let denied = denied(spec, &defaults.withheld_rights);
    let certificate = certificate(bind_proxy, identity, references, &denied, &defaults.cluster_domain)?;
    let monitoring = MonitoringKinds {
        pod_monitor: references.kinds.pod_monitor.is_some(),
        service_monitor: references.kinds.service_monitor.is_some(),
        prometheus_rule: references.kinds.prometheus_rule.is_some(),
    };
    let mounts = mounts::mounts(spec, identity);
    let configuration = configuration::render(spec, identity, &ports, &defaults.cluster_domain)?;
    Ok(ValidatedBindProxy {
        identity: identity.clone(),
        spec: spec.clone(),
        image: image::image(spec.image.as_ref(), defaults),
        ports,
        mounts,
        configuration,
        makes_cluster_secret,
        certificate,
        issued_names: issued_names(spec, identity, &defaults.cluster_domain),
        monitoring,
        cluster_domain: defaults.cluster_domain.clone(),
        operator_namespace: defaults.operator_namespace.clone(),
        runbook_base_url: defaults.runbook_base_url.clone(),
        warnings: warnings(bind_proxy, monitoring, &denied),
        denied,
        refused: Vec::new(),
    })
}

fn certificate(
    bind_proxy: &BindProxy,
    identity: &Identity,
    references: &References,
    denied: &[Denied],
    cluster_domain: &str,
) -> Result<Option<CertificateRequest>, Refusal> {
    let Some(requested) = bind_proxy.spec.server_tls.as_ref().and_then(|tls| tls.cert_manager.as_ref()) else {
        return Ok(None);
    };
    // The whole spec is refused, because new pods would wait for the certificate.
    if let Some(denied) = denied.iter().find(|denied| denied.right == Right::CertManager) {
        return Err(Refusal { reason: RefusalReason::PermissionDenied, message: denied.to_string() });
    }
    if references.kinds.certificate.is_none() {
        return Err(Refusal {
            reason: RefusalReason::CertManagerMissing,
            message:
                "serverTLS.certManager needs cert-manager, but the API server has no certificates.cert-manager.io; \
                      install cert-manager, or name a Secret in serverTLS.secretRef"
                    .to_owned(),
        });
    }
    let mut dns_names = if requested.include_service_names {
        service_names(&bind_proxy.spec, identity, cluster_domain)
    } else {
        Vec::new()
    };
    for name in &requested.dns_names {
        if !dns_names.contains(name) {
            dns_names.push(name.clone());
        }
    }
    Ok(Some(CertificateRequest { issuer: requested.issuer_ref.clone(), dns_names }))
}

/// Returns the names for the certificate that the operator issues. The status page's host names are always included, so
/// that enabling the page needs no new certificate.
fn issued_names(spec: &BindProxySpec, identity: &Identity, cluster_domain: &str) -> Option<Vec<String>> {
    let tls = spec.effective_server_tls().filter(ServerTls::is_issued_by_operator)?;
    let namespace = &identity.namespace;
    let suffixes = [
        format!(".{namespace}.svc"),
        format!(".{namespace}.svc.{cluster_domain}"),
        format!(".{namespace}"),
        String::new(),
    ];
    let mut names = Vec::new();
    for service in [identity.main(), identity.status_page()] {
        names.extend(suffixes.iter().map(|suffix| format!("{service}{suffix}")));
    }
    // For `kubectl port-forward`.
    names.push("127.0.0.1".to_owned());
    let additional: BTreeSet<String> = tls.dns_names.into_iter().filter(|name| !names.contains(name)).collect();
    names.extend(additional);
    Some(names)
}

fn service_names(spec: &BindProxySpec, identity: &Identity, cluster_domain: &str) -> Vec<String> {
    let Identity { namespace, .. } = identity;
    let in_dns = |name: &str| [format!("{name}.{namespace}.svc"), format!("{name}.{namespace}.svc.{cluster_domain}")];
    let main = identity.main();
    let mut names = vec![main.clone(), format!("{main}.{namespace}")];
    names.extend(in_dns(&main));
    names.extend(in_dns(&format!("*.{}", identity.peers())));
    if spec.status_page.enabled {
        let status = identity.status_page();
        names.push(format!("{status}.{namespace}"));
        names.extend(in_dns(&status));
    }
    names
}

/// Lists options that are ignored because an optional resource kind, such as ServiceMonitor, is missing.
fn warnings(bind_proxy: &BindProxy, kinds: MonitoringKinds, denied: &[Denied]) -> Vec<String> {
    // Without this permission, the operator has not checked whether these kinds exist.
    if denied.iter().any(|denied| denied.right == Right::Monitoring) {
        return Vec::new();
    }
    let monitoring = &bind_proxy.spec.monitoring;
    let MonitoringKinds { pod_monitor, service_monitor, prometheus_rule } = kinds;
    [
        ("podMonitor", "PodMonitor", monitoring.pod_monitor.enabled && !pod_monitor),
        ("serviceMonitor", "ServiceMonitor", monitoring.service_monitor.enabled && !service_monitor),
        ("prometheusRule", "PrometheusRule", monitoring.prometheus_rule.enabled && !prometheus_rule),
    ]
    .into_iter()
    .filter(|(_, _, missing)| *missing)
    .map(|(field, kind, _)| format!("monitoring.{field} is ignored: the API server has no kind {kind}"))
    .collect()
}
