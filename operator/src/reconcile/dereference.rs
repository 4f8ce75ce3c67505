//! Fetches the objects that a spec refers to.

use std::collections::BTreeMap;
use std::fmt::Debug;

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;

use crate::crd::{BindProxySpec, Mode};
use crate::identity::Identity;
use crate::kinds::Kinds;
use crate::owned::{Ours, Owned};

use crate::rights::Right;

#[derive(Debug, thiserror::Error)]
pub enum DereferenceError {
    #[error("cannot read {what}")]
    Read {
        what: String,
        #[source]
        source: kube::Error,
    },
}

#[derive(Clone, Debug, Default)]
pub struct References {
    /// The keys of each existing ConfigMap that the spec names.
    pub config_maps: BTreeMap<String, Vec<String>>,
    /// Objects that have a name that the operator needs but do not belong to this BindProxy.
    pub foreign: Vec<Foreign>,
    pub kinds: Kinds,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Foreign {
    pub kind: &'static str,
    pub name: String,
    /// The object's controlling owner, as `Kind/name`.
    pub owner: Option<String>,
}

/// Fetches the objects that `spec` refers to. A missing object is not an error.
pub async fn dereference(
    client: &Client,
    identity: &Identity,
    spec: &BindProxySpec,
    owned: &Owned,
    kinds: Kinds,
    withheld: &[Right],
) -> Result<References, DereferenceError> {
    let mut references = References { kinds, ..References::default() };
    let api: Api<ConfigMap> = Api::namespaced(client.clone(), &identity.namespace);
    for (_, ca) in spec.config_maps() {
        if references.config_maps.contains_key(&ca.name) {
            continue;
        }
        let found = api.get_opt(&ca.name).await.map_err(|source| read("ConfigMap", &ca.name, source))?;
        if let Some(ConfigMap { data, binary_data, .. }) = found {
            let keys = data.into_iter().flat_map(BTreeMap::into_keys);
            let keys = keys.chain(binary_data.into_iter().flat_map(BTreeMap::into_keys)).collect();
            references.config_maps.insert(ca.name.clone(), keys);
        }
    }
    let ours = owned.of(identity);
    let mut check = OwnerCheck { client, identity, foreign: Vec::new() };
    match identity.mode {
        Mode::StatefulSet => check.objects_of_stateful_set(spec, &ours, withheld).await?,
        // Check only the headless Service: objects that have the BindProxy's own name usually belong to the
        // application.
        Mode::Sidecar => check.object::<Service>("Service", &identity.peers(), ours.peers_service.is_some()).await?,
    }
    references.foreign = check.foreign;
    Ok(references)
}

struct OwnerCheck<'a> {
    client: &'a Client,
    identity: &'a Identity,
    foreign: Vec<Foreign>,
}

impl OwnerCheck<'_> {
    async fn objects_of_stateful_set(
        &mut self,
        spec: &BindProxySpec,
        ours: &Ours,
        withheld: &[Right],
    ) -> Result<(), DereferenceError> {
        let identity = self.identity;
        let (main, peers) = (identity.main(), identity.peers());
        self.object::<ServiceAccount>("ServiceAccount", &main, ours.service_account.is_some()).await?;
        self.object::<ConfigMap>("ConfigMap", &identity.config_map(), !ours.config_maps.is_empty()).await?;
        self.object::<Service>("Service", &main, ours.client_service.is_some()).await?;
        self.object::<Service>("Service", &peers, ours.peers_service.is_some()).await?;
        if spec.status_page.enabled {
            self.object::<Service>("Service", &identity.status_page(), ours.status_service.is_some()).await?;
        }
        self.object::<StatefulSet>("StatefulSet", &main, ours.stateful_set.is_some()).await?;
        if spec.wants_pod_disruption_budget() {
            self.object::<PodDisruptionBudget>("PodDisruptionBudget", &main, ours.pod_disruption_budget.is_some())
                .await?;
        }
        if spec.network_policy.enabled && !withheld.contains(&Right::NetworkPolicies) {
            self.object::<NetworkPolicy>("NetworkPolicy", &main, ours.network_policy.is_some()).await?;
        }
        Ok(())
    }

    /// Checks the owner of an object, unless the watches already know it as ours.
    async fn object<K>(&mut self, kind: &'static str, name: &str, known: bool) -> Result<(), DereferenceError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned,
    {
        if known {
            return Ok(());
        }
        let api: Api<K> = Api::namespaced(self.client.clone(), &self.identity.namespace);
        let found = api.get_metadata_opt(name).await.map_err(|source| read(kind, name, source))?;
        if let Some(found) = found
            && !self.identity.claims(&found.metadata)
        {
            self.foreign.push(Foreign { kind, name: name.to_owned(), owner: controller(&found.metadata) });
        }
        Ok(())
    }
}

fn controller(metadata: &ObjectMeta) -> Option<String> {
    let owner = metadata.owner_references.iter().flatten().find(|owner| owner.controller == Some(true))?;
    Some(format!("{}/{}", owner.kind, owner.name))
}

fn read(kind: &str, name: &str, source: kube::Error) -> DereferenceError {
    DereferenceError::Read { what: format!("{kind} {name}"), source }
}
