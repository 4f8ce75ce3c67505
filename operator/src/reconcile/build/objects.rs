use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::core::DynamicObject;

/// The objects of a BindProxy, except for the Secret, which is created only once. An optional object that is `None` is
/// deleted if it exists.
#[derive(Clone, Debug)]
pub struct Objects {
    pub service_account: ServiceAccount,
    pub config_map: ConfigMap,
    /// The headless Service, by which pods find each other.
    pub peers_service: Service,
    /// The Service that forwards to any pod. Pods find each other through it while a DNS cache has outdated addresses
    /// for the headless Service.
    pub any_peer_service: Service,
    /// `None` leaves an existing Service alone.
    pub client_service: Option<Service>,
    /// The Service of the status page.
    pub status_service: Option<Service>,
    pub certificate: Option<DynamicObject>,
    pub stateful_set: StatefulSet,
    pub pod_disruption_budget: Option<PodDisruptionBudget>,
    pub network_policy: Option<NetworkPolicy>,
    pub pod_monitor: Option<DynamicObject>,
    pub service_monitor: Option<DynamicObject>,
    pub prometheus_rule: Option<DynamicObject>,
}

/// The objects of a BindProxy with `mode: Sidecar`, except for the Secret.
#[derive(Clone, Debug)]
pub struct SidecarObjects {
    pub config_map: ConfigMap,
    pub peers_service: Service,
    pub any_peer_service: Service,
    pub pod_monitor: Option<DynamicObject>,
    pub service_monitor: Option<DynamicObject>,
    pub prometheus_rule: Option<DynamicObject>,
}
