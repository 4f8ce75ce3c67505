//! Optional kinds: those of the Prometheus operator and cert-manager.

use std::time::Duration;

use kube::Client;
use kube::core::{ApiResource, GroupVersionKind};
use kube::discovery::pinned_kind;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::rights::Right;

/// An optional resource kind, such as ServiceMonitor, that is installed later is found after this time, without a
/// restart.
const CACHE_TTL: Duration = Duration::from_secs(60);

/// The optional resource kinds (of cert-manager and the Prometheus operator) that the API server has and the operator
/// may use.
#[derive(Clone, Debug, Default)]
pub struct Kinds {
    pub pod_monitor: Option<ApiResource>,
    pub service_monitor: Option<ApiResource>,
    pub prometheus_rule: Option<ApiResource>,
    pub certificate: Option<ApiResource>,
}

#[derive(Default)]
pub struct KindsCache {
    withheld: Vec<Right>,
    cached: Mutex<Option<(Instant, Kinds)>>,
}

impl KindsCache {
    /// Skips the kinds that need a permission in `withheld`. Existing objects of these kinds are left alone.
    pub fn without(withheld: &[Right]) -> Self {
        Self { withheld: withheld.to_vec(), cached: Mutex::default() }
    }

    /// Returns the installed optional resource kinds, from a cache that is at most a minute old.
    pub async fn get(&self, client: &Client) -> Result<Kinds, kube::Error> {
        let now = Instant::now();
        if let Some((at, kinds)) = self.cached.lock().as_ref()
            && now.duration_since(*at) < CACHE_TTL
        {
            return Ok(kinds.clone());
        }
        let kinds = Kinds {
            pod_monitor: self.kind(client, Right::Monitoring, "monitoring.coreos.com", "PodMonitor").await?,
            service_monitor: self.kind(client, Right::Monitoring, "monitoring.coreos.com", "ServiceMonitor").await?,
            prometheus_rule: self.kind(client, Right::Monitoring, "monitoring.coreos.com", "PrometheusRule").await?,
            certificate: self.kind(client, Right::CertManager, "cert-manager.io", "Certificate").await?,
        };
        *self.cached.lock() = Some((now, kinds.clone()));
        Ok(kinds)
    }

    async fn kind(
        &self,
        client: &Client,
        right: Right,
        group: &str,
        kind: &str,
    ) -> Result<Option<ApiResource>, kube::Error> {
        if self.withheld.contains(&right) {
            return Ok(None);
        }
        match pinned_kind(client, &GroupVersionKind::gvk(group, "v1", kind)).await {
            Ok((resource, _)) => Ok(Some(resource)),
            Err(kube::Error::Discovery(_)) => Ok(None),
            // The API group does not exist. The server's response is plain text, so the error has a status code but no
            // reason.
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
            Err(error) => Err(error),
        }
    }
}
