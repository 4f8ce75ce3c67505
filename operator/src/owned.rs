//! The cached copies of the operator's objects (informer caches), so that a reconcile need not ask the API server.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Pod, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;

use kube::runtime::reflector::{ObjectRef, Store};
use kube::{Resource, ResourceExt as _};

use crate::crd::Mode;
use crate::identity::{INSTANCE, Identity, MEMBER_LABEL, SIDECAR_LABEL};
use crate::sidecar_pod;

/// The watched objects of one kind by namespace, or all under `None`.
pub struct Watched<K: Resource<DynamicType = ()> + 'static> {
    stores: BTreeMap<Option<String>, Store<K>>,
}

impl<K> Default for Watched<K>
where
    K: Resource<DynamicType = ()> + 'static,
{
    fn default() -> Self {
        Self { stores: BTreeMap::new() }
    }
}

impl<K> Watched<K>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + 'static,
    K::DynamicType: Hash + Eq,
{
    pub fn insert(&mut self, namespace: Option<String>, store: Store<K>) {
        self.stores.insert(namespace, store);
    }

    fn store(&self, namespace: &str) -> Option<&Store<K>> {
        self.stores.get(&Some(namespace.to_owned())).or_else(|| self.stores.get(&None))
    }

    /// Returns the objects whose `label` has the name of this BindProxy.
    fn labeled(&self, identity: &Identity, label: &str) -> Vec<Arc<K>> {
        let Some(store) = self.store(&identity.namespace) else { return Vec::new() };
        store.state_filter(|object| {
            object.meta().namespace.as_ref() == Some(&identity.namespace)
                && object.labels().get(label) == Some(&identity.name)
        })
    }

    /// Returns the object if it belongs to this BindProxy, or may be adopted by it.
    fn get(&self, identity: &Identity, name: &str) -> Option<Arc<K>> {
        let found = self.store(&identity.namespace)?.get(&ObjectRef::new(name).within(&identity.namespace))?;
        identity.claims(found.meta()).then_some(found)
    }

    /// Waits until all watches have synced. Returns false if one has ended.
    pub async fn wait_until_ready(&self) -> bool {
        for store in self.stores.values() {
            if store.wait_until_ready().await.is_err() {
                return false;
            }
        }
        true
    }
}

#[derive(Default)]
pub struct Owned {
    pub service_accounts: Watched<ServiceAccount>,
    pub config_maps: Watched<ConfigMap>,
    pub services: Watched<Service>,
    pub stateful_sets: Watched<StatefulSet>,
    pub pod_disruption_budgets: Watched<PodDisruptionBudget>,
    pub network_policies: Watched<NetworkPolicy>,
    pub pods: Watched<Pod>,
    /// The labeled pods of applications, each reduced to its sidecar.
    pub sidecar_pods: Watched<Pod>,
}

/// The existing objects of one BindProxy.
#[derive(Clone, Debug, Default)]
pub struct Ours {
    pub service_account: Option<Arc<ServiceAccount>>,
    /// One for each revision of the pods that needs its own configuration, sorted by name.
    pub config_maps: Vec<Arc<ConfigMap>>,
    pub client_service: Option<Arc<Service>>,
    pub peers_service: Option<Arc<Service>>,
    pub any_peer_service: Option<Arc<Service>>,
    pub status_service: Option<Arc<Service>>,
    pub stateful_set: Option<Arc<StatefulSet>>,
    pub pod_disruption_budget: Option<Arc<PodDisruptionBudget>>,
    pub network_policy: Option<Arc<NetworkPolicy>>,
    pub pods: Vec<Arc<Pod>>,
    pub server_ca: Option<Arc<ConfigMap>>,
    pub member: Option<Arc<StatefulSet>>,
    pub member_pods: Vec<Arc<Pod>>,
}

impl Ours {
    pub fn config_map(&self, name: &str) -> Option<&ConfigMap> {
        self.config_maps.iter().map(Arc::as_ref).find(|known| known.metadata.name.as_deref() == Some(name))
    }
}

impl Owned {
    pub fn of(&self, identity: &Identity) -> Ours {
        let main = identity.main();
        Ours {
            service_account: self.service_accounts.get(identity, &main),
            config_maps: self.config_maps_of(identity),
            client_service: self.services.get(identity, &main),
            peers_service: self.services.get(identity, &identity.peers()),
            any_peer_service: self.services.get(identity, &identity.any_peer()),
            status_service: self.services.get(identity, &identity.status_page()),
            stateful_set: self.stateful_sets.get(identity, &main),
            pod_disruption_budget: self.pod_disruption_budgets.get(identity, &main),
            network_policy: self.network_policies.get(identity, &main),
            pods: self.pods_of(identity),
            server_ca: self.config_maps.get(identity, &identity.server_ca()),
            member: self.stateful_sets.get(identity, &identity.member()),
            member_pods: self.pods.labeled(identity, MEMBER_LABEL),
        }
    }

    fn config_maps_of(&self, identity: &Identity) -> Vec<Arc<ConfigMap>> {
        let Some(store) = self.config_maps.store(&identity.namespace) else { return Vec::new() };
        let mut found = store.state_filter(|known| {
            known.metadata.namespace.as_ref() == Some(&identity.namespace)
                && known.metadata.name.as_ref().is_some_and(|name| name.starts_with(&identity.name))
                && identity.is_config_map(&known.name_any())
                && identity.claims(&known.metadata)
        });
        found.sort_by_cached_key(|known| known.name_any());
        found
    }

    /// Selects pods by their labels. The observer checks that they run a proxy of this BindProxy.
    fn pods_of(&self, identity: &Identity) -> Vec<Arc<Pod>> {
        match identity.mode {
            Mode::StatefulSet => self.pods.labeled(identity, INSTANCE),
            Mode::Sidecar => {
                let mut pods = self.sidecar_pods.labeled(identity, SIDECAR_LABEL);
                pods.retain(|pod| !sidecar_pod::has_finished(pod));
                pods
            }
        }
    }

    /// Waits until all watches have synced. Returns false if one has ended.
    pub async fn wait_until_ready(&self) -> bool {
        let Self {
            service_accounts,
            config_maps,
            services,
            stateful_sets,
            pod_disruption_budgets,
            network_policies,
            pods,
            sidecar_pods,
        } = self;
        service_accounts.wait_until_ready().await
            && config_maps.wait_until_ready().await
            && services.wait_until_ready().await
            && stateful_sets.wait_until_ready().await
            && pod_disruption_budgets.wait_until_ready().await
            && network_policies.wait_until_ready().await
            && pods.wait_until_ready().await
            && sidecar_pods.wait_until_ready().await
    }
}
