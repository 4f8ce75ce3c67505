//! Applies the objects, in the order in which a starting pod needs them.
//!
//! Uses server-side apply, so fields set by others (an autoscaler, a sidecar injector, `kubectl rollout restart`) are
//! kept. An object that is up to date is not written.

use std::fmt::Debug;
use std::sync::Arc;

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Service};
use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use kube::core::{ApiResource, DynamicObject};
use kube::{Api, Client, Resource, ResourceExt as _};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::adopt::adopt;
use super::apply_error::{ApplyError, write_error};
use super::build::{Objects, SidecarObjects};
use super::pod_facts::mounted_secrets;
use super::revisions::Earlier;
use super::{quantity, refusal};
use crate::identity::{FIELD_MANAGER, Identity};
use crate::kinds::Kinds;
use crate::metrics::Metrics;
use crate::owned::Ours;

/// The annotation with the hash of the last applied object. Only the hash reveals that a field was removed, because the
/// existing object still contains all desired fields.
const APPLIED_HASH: &str = "bindproxy.io/applied-hash";

#[derive(Default)]
pub struct Faults {
    pub failed: Vec<ApplyError>,
    /// The error for a rejected object that the pods can work without.
    pub tolerated: Option<ApplyError>,
    /// The error for a rejected ConfigMap that is needed only by pods created from a saved `kubectl bindproxy inject`
    /// patch.
    pub unrestored: Option<ApplyError>,
}

impl Faults {
    fn note<T>(&mut self, result: Result<T, ApplyError>) -> Result<Option<T>, ApplyError> {
        match result {
            Err(error) if refusal::concerns_one_object(&error) => {
                self.failed.push(error);
                Ok(None)
            }
            result => result.map(Some),
        }
    }
}

pub struct Applier<'a> {
    pub client: &'a Client,
    pub identity: &'a Identity,
    pub ours: &'a Ours,
    pub kinds: &'a Kinds,
    pub metrics: &'a Metrics,
}

impl Applier<'_> {
    /// Applies objects that are not up to date, and deletes those that are no longer needed. An object that the API
    /// server refuses does not stop the others.
    ///
    /// Returns no StatefulSet if it was refused, or if its pods would lack an object that was refused.
    pub async fn apply(&self, objects: Objects, earlier: Earlier) -> Result<(Option<StatefulSet>, Faults), ApplyError> {
        // Destructured without `..`, so that adding a kind fails to compile until the kind is applied.
        let Objects {
            service_account,
            config_map,
            peers_service,
            any_peer_service,
            client_service,
            status_service,
            certificate,
            stateful_set,
            pod_disruption_budget,
            network_policy,
            pod_monitor,
            service_monitor,
            prometheus_rule,
        } = objects;
        let Ours {
            service_account: account_now,
            config_maps: _,
            client_service: client_service_now,
            peers_service: peers_service_now,
            any_peer_service: _,
            status_service: status_service_now,
            stateful_set: set_now,
            pod_disruption_budget: budget_now,
            network_policy: policy_now,
            pods: _,
            server_ca: _,
            member: _,
            member_pods: _,
        } = self.ours;
        let (certificates, tls) = (&self.kinds.certificate, self.identity.server_tls_secret());
        let mut applied = Faults::default();
        applied.note(self.ensure(service_account, account_now.as_deref()).await)?;
        let has_config_map = self.config_maps(config_map, earlier, &mut applied).await?;
        applied.note(self.ensure(peers_service, peers_service_now.as_deref()).await)?;
        if let Some(client_service) = client_service {
            applied.note(self.ensure(client_service, client_service_now.as_deref()).await)?;
        }
        applied.note(self.ensure_or_remove(status_service, status_service_now).await)?;
        self.any_peer_service(any_peer_service, &mut applied).await?;
        let needs_new_certificate = certificate.is_some() && set_now.as_ref().is_some_and(|set| !mounts(set, &tls));
        let certificate = applied.note(self.ensure_dynamic(certificates.as_ref(), &tls, certificate).await)?;
        applied.note(self.ensure_or_remove(network_policy, policy_now).await)?;
        // Skip the StatefulSet if an object that its pods need is missing. Otherwise, a working pod would be replaced
        // by one that waits for a volume.
        let mut set = None;
        if has_config_map && (certificate.is_some() || !needs_new_certificate) {
            set = applied.note(self.stateful_set(stateful_set, set_now.as_deref()).await)?;
        }
        // Apply the PodDisruptionBudget only if the StatefulSet was applied: a budget that expects more pods than exist
        // would block evictions.
        if set.is_some() {
            applied.note(self.ensure_or_remove(pod_disruption_budget, budget_now).await)?;
        }
        self.monitoring([pod_monitor, service_monitor, prometheus_rule], &mut applied).await?;
        Ok((set, applied))
    }

    /// Applies the objects of a BindProxy in sidecar mode. Returns true if the sidecars' ConfigMap exists afterward.
    pub async fn apply_for_sidecars(
        &self,
        objects: SidecarObjects,
        earlier: Earlier,
    ) -> Result<(bool, Faults), ApplyError> {
        let SidecarObjects {
            config_map,
            peers_service,
            any_peer_service,
            pod_monitor,
            service_monitor,
            prometheus_rule,
        } = objects;
        let mut applied = Faults::default();
        let has_config_map = self.config_maps(config_map, earlier, &mut applied).await?;
        applied.note(self.ensure(peers_service, self.ours.peers_service.as_deref()).await)?;
        self.any_peer_service(any_peer_service, &mut applied).await?;
        self.monitoring([pod_monitor, service_monitor, prometheus_rule], &mut applied).await?;
        Ok((has_config_map, applied))
    }

    pub async fn member(&self, wanted: StatefulSet) -> Result<StatefulSet, ApplyError> {
        self.ensure(wanted, self.ours.member.as_deref()).await
    }

    /// Applies a ConfigMap that outlives the BindProxy, and so must not be adopted.
    pub async fn ensure_unowned(&self, wanted: ConfigMap, now: &Option<Arc<ConfigMap>>) -> Result<(), ApplyError> {
        let wanted = Wanted::of(&wanted, "v1", "ConfigMap")?;
        let Wanted { kind, name, value: _ } = &wanted;
        if let Some(now) = now {
            if wanted.is_there(now.as_ref())? {
                return Ok(());
            }
        } else {
            let found = self.api::<ConfigMap>().get_metadata_opt(name).await;
            let found = found.map_err(|source| write_error(kind, name, "read", source))?;
            if found.is_some_and(|found| !self.identity.claims(&found.metadata)) {
                return Err(ApplyError::Foreign { kind: kind.clone(), name: name.clone() });
            }
        }
        self.write(&self.api::<ConfigMap>(), &wanted).await.map(drop)
    }

    /// Creates the ConfigMaps that saved `kubectl bindproxy inject` patches refer to. One that exists is left alone,
    /// because a user may have created it.
    pub async fn restore(&self, missing: Vec<ConfigMap>, applied: &mut Faults) -> Result<(), ApplyError> {
        for config_map in missing {
            let name = config_map.name_any();
            let found = self.api::<ConfigMap>().get_metadata_opt(&name).await;
            if found.map_err(|source| write_error("ConfigMap", &name, "read", source))?.is_some() {
                continue;
            }
            match self.ensure(config_map, None).await {
                Ok(_) => {}
                Err(error) if refusal::concerns_one_object(&error) => applied.unrestored = Some(error),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Applies the Service that forwards to any pod, and tolerates its rejection. Earlier operators did not create this
    /// Service, and a BindProxy that they accepted must stay accepted if the resource quota has no room for it.
    async fn any_peer_service(&self, wanted: Service, applied: &mut Faults) -> Result<(), ApplyError> {
        match self.ensure(wanted, self.ours.any_peer_service.as_deref()).await {
            Ok(_) => {}
            Err(error) if refusal::concerns_one_object(&error) => applied.tolerated = Some(error),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    async fn monitoring(&self, wanted: [Option<DynamicObject>; 3], applied: &mut Faults) -> Result<(), ApplyError> {
        let Kinds { pod_monitor, service_monitor, prometheus_rule, certificate: _ } = self.kinds;
        for (kind, wanted) in [pod_monitor, service_monitor, prometheus_rule].into_iter().zip(wanted) {
            applied.note(self.ensure_dynamic(kind.as_ref(), &self.identity.main(), wanted).await)?;
        }
        Ok(())
    }

    /// Returns true if the wanted ConfigMap exists afterwards.
    async fn config_maps(&self, wanted: ConfigMap, earlier: Earlier, applied: &mut Faults) -> Result<bool, ApplyError> {
        let Earlier { kept, unused } = earlier;
        // Delete unused ConfigMaps first, to make room in the resource quota.
        for config_map in unused {
            applied.note(self.ensure_or_remove(None, &Some(config_map)).await)?;
        }
        for config_map in kept {
            let now = self.ours.config_map(&config_map.name_any());
            applied.note(self.ensure(config_map, now).await)?;
        }
        let now = self.ours.config_map(&wanted.name_any());
        Ok(applied.note(self.ensure(wanted, now).await)?.is_some() || now.is_some())
    }

    /// Applies the StatefulSet. A partition belongs to the user who set it, so an apply would keep it, but `OnDelete`
    /// is invalid together with a partition.
    async fn stateful_set(&self, wanted: StatefulSet, now: Option<&StatefulSet>) -> Result<StatefulSet, ApplyError> {
        let strategy =
            |set: &StatefulSet| set.spec.as_ref().and_then(|set| set.update_strategy.clone()).unwrap_or_default();
        let kind = strategy(&wanted).type_;
        if kind.as_deref() == Some("OnDelete") && now.is_some_and(|now| strategy(now).rolling_update.is_some()) {
            let patch = json!({"spec": {"updateStrategy": {"type": kind, "rollingUpdate": null}}});
            let options = PatchParams { field_manager: Some(FIELD_MANAGER.to_owned()), ..PatchParams::default() };
            let name = wanted.name_any();
            let patched = self.api::<StatefulSet>().patch(&name, &options, &Patch::Merge(patch)).await;
            patched.map_err(|source| write_error("StatefulSet", &name, "apply", source))?;
        }
        self.ensure(wanted, now).await
    }

    fn api<K>(&self) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), &self.identity.namespace)
    }

    async fn ensure<K>(&self, wanted: K, now: Option<&K>) -> Result<K, ApplyError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Serialize + DeserializeOwned + Clone + Debug,
    {
        let wanted = Wanted::of(&wanted, K::api_version(&()).as_ref(), K::kind(&()).as_ref())?;
        if !now.is_some_and(|now| self.identity.owns(now.meta())) {
            adopt(self.client, self.identity, &self.api::<K>(), &wanted.kind, &wanted.name).await?;
        }
        match now {
            Some(now) if wanted.is_there(now)? => Ok(now.clone()),
            Some(_) | None => self.write(&self.api::<K>(), &wanted).await,
        }
    }

    async fn ensure_or_remove<K>(&self, wanted: Option<K>, now: &Option<Arc<K>>) -> Result<(), ApplyError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Serialize + DeserializeOwned + Clone + Debug,
    {
        match (wanted, now) {
            (Some(wanted), now) => self.ensure(wanted, now.as_deref()).await.map(|_| ()),
            (None, Some(now)) => {
                self.remove(&self.api::<K>(), &K::kind(&()), now.meta().uid.clone(), &now.name_any()).await
            }
            (None, None) => Ok(()),
        }
    }

    /// Applies an object of an optional kind, such as ServiceMonitor. These are not watched, because their definitions
    /// can be installed and removed at any time.
    async fn ensure_dynamic(
        &self,
        kind: Option<&ApiResource>,
        name: &str,
        wanted: Option<DynamicObject>,
    ) -> Result<(), ApplyError> {
        let Some(kind) = kind else { return Ok(()) };
        let api: Api<DynamicObject> = Api::namespaced_with(self.client.clone(), &self.identity.namespace, kind);
        let now = match api.get_opt(name).await {
            Ok(now) => now,
            // The kind was removed a moment ago. (A missing object is no error.)
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
            // Without this permission there can be no object to delete.
            Err(kube::Error::Api(status)) if status.is_forbidden() && wanted.is_none() => return Ok(()),
            Err(source) => return Err(write_error(&kind.kind, name, "read", source)),
        };
        let foreign = now.as_ref().is_some_and(|now| !self.identity.claims(&now.metadata));
        match (wanted, now) {
            (Some(_), Some(_)) if foreign => {
                Err(ApplyError::Foreign { kind: kind.kind.clone(), name: name.to_owned() })
            }
            (Some(wanted), now) => {
                let wanted = Wanted::of(&wanted, &kind.api_version, &kind.kind)?;
                if now.as_ref().is_some_and(|now| !self.identity.owns(&now.metadata)) {
                    adopt(self.client, self.identity, &api, &kind.kind, name).await?;
                }
                if let Some(now) = &now
                    && wanted.is_there(now)?
                {
                    return Ok(());
                }
                match self.write(&api, &wanted).await {
                    Err(error) if error.api_error().is_some_and(is_kind_removed) => Ok(()),
                    written => written.map(|_| ()),
                }
            }
            (None, Some(now)) if !foreign => self.remove(&api, &kind.kind, now.metadata.uid.clone(), name).await,
            (None, Some(_) | None) => Ok(()),
        }
    }

    async fn write<K>(&self, api: &Api<K>, wanted: &Wanted) -> Result<K, ApplyError>
    where
        K: Clone + DeserializeOwned + Debug,
    {
        let Wanted { kind, name, value } = wanted;
        let options = PatchParams::apply(FIELD_MANAGER).force();
        tracing::info!(namespace = self.identity.namespace, kind, name, "applying");
        api.patch(name, &options, &Patch::Apply(value)).await.map_err(|source| {
            if matches!(&source, kube::Error::Api(status) if status.is_conflict()) {
                self.metrics.apply_conflict(kind);
            }
            write_error(kind, name, "apply", source)
        })
    }

    async fn remove<K>(&self, api: &Api<K>, kind: &str, uid: Option<String>, name: &str) -> Result<(), ApplyError>
    where
        K: Clone + DeserializeOwned + Debug,
    {
        let options = DeleteParams {
            preconditions: Some(Preconditions { uid, resource_version: None }),
            ..DeleteParams::background()
        };
        tracing::info!(namespace = self.identity.namespace, kind, name, "deleting, no longer needed");
        match api.delete(name, &options).await {
            Ok(_) => Ok(()),
            // The object is already deleted, or was replaced by an unrelated object with the same name.
            Err(kube::Error::Api(status)) if status.is_not_found() || status.is_conflict() => Ok(()),
            Err(source) => Err(write_error(kind, name, "delete", source)),
        }
    }
}

/// Returns true if an apply has failed because the definition of its kind is being deleted, or is gone.
///
/// Uninstalling the Prometheus operator first deletes our ServiceMonitor and then the kind. A reconcile in between finds the
/// object missing and applies it. That is no fault of the BindProxy, whose status soon says that the kind is missing.
fn is_kind_removed(error: &kube::Error) -> bool {
    let kube::Error::Api(status) = error else { return false };
    status.code == 404 || status.message.contains("custom resource definition is terminating")
}

fn mounts(set: &StatefulSet, secret: &str) -> bool {
    set.spec.iter().flat_map(|set| &set.template.spec).flat_map(mounted_secrets).any(|name| name == secret)
}

/// An object to apply, as JSON that contains a hash of itself in an annotation.
struct Wanted {
    kind: String,
    name: String,
    value: Value,
}

impl Wanted {
    fn of<K: Serialize + kube::ResourceExt>(object: &K, api_version: &str, kind: &str) -> Result<Self, ApplyError> {
        let serialize = |error| ApplyError::Serialize(format!("{kind} {}", object.name_any()), error);
        let mut value = serde_json::to_value(object).map_err(serialize)?;
        value["apiVersion"] = api_version.into();
        value["kind"] = kind.into();
        let hash = blake3::hash(&serde_json::to_vec(&value).map_err(serialize)?).to_hex();
        value["metadata"]["annotations"][APPLIED_HASH] = hash.chars().take(16).collect::<String>().into();
        Ok(Self { kind: kind.to_owned(), name: object.name_any(), value })
    }

    /// Returns true if the existing object contains everything that is wanted. If the API server stores a value in an
    /// unexpected form, this returns false, and the apply that follows changes nothing.
    fn is_there<K: Serialize>(&self, now: &K) -> Result<bool, ApplyError> {
        let mut now = serde_json::to_value(now)
            .map_err(|error| ApplyError::Serialize(format!("{} {}", self.kind, self.name), error))?;
        // Objects that the API server returns in a list do not contain these fields.
        for field in ["apiVersion", "kind"] {
            now[field] = self.value[field].clone();
        }
        Ok(holds(&now, &self.value))
    }
}

/// Returns true if `there` contains everything in `wanted`. Lists must have the same items: if another client adds one,
/// the cost is an unnecessary apply.
fn holds(there: &Value, wanted: &Value) -> bool {
    match (there, wanted) {
        (Value::Object(there), Value::Object(wanted)) => wanted.iter().all(|(key, value)| match there.get(key) {
            None => is_empty(value),
            Some(there) if QUANTITIES.contains(&key.as_str()) => holds_quantities(there, value),
            Some(there) => holds(there, value),
        }),
        (Value::Array(there), Value::Array(wanted)) => {
            there.len() == wanted.len() && there.iter().zip(wanted).all(|(there, wanted)| holds(there, wanted))
        }
        (there, wanted) => there == wanted,
    }
}

/// Fields that map resource names to quantities.
const QUANTITIES: [&str; 2] = ["limits", "requests"];

fn holds_quantities(there: &Value, wanted: &Value) -> bool {
    match (there, wanted) {
        (Value::Object(there), Value::Object(wanted)) => wanted.iter().all(|(resource, amount)| {
            there.get(resource).is_some_and(|there| there == amount || quantity::are_same(there, amount))
        }),
        (there, wanted) => there == wanted,
    }
}

/// Returns true if the API server omits such a value (Go's `omitempty`).
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        Value::Bool(value) => !value,
        Value::Number(number) => number.as_i64() == Some(0),
        Value::String(text) => text.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_is_up_to_date_if_it_contains_all_desired_fields() {
        let there = json!({
            "a": 1,
            "list": [{"name": "x", "default": true}],
            "others": "field",
            "resources": {"limits": {"cpu": "1"}, "requests": {"memory": "1Gi"}},
            "version": "1",
        });
        for (wanted, expected) in [
            (json!({"a": 1}), true),
            (json!({"a": 2}), false),
            (json!({"b": 1}), false),
            (json!({"b": {}, "c": false, "d": 0, "e": ""}), true),
            (json!({"b": true}), false),
            (json!({"list": [{"name": "x"}]}), true),
            (json!({"list": [{"name": "y"}]}), false),
            (json!({"list": []}), false),
            (json!({"resources": {"limits": {"cpu": "1000m"}, "requests": {"memory": "1024Mi"}}}), true),
            (json!({"resources": {"limits": {"cpu": "1"}, "requests": {}}}), true),
            (json!({"resources": {"limits": {"cpu": "2"}}}), false),
            (json!({"resources": {"limits": {"memory": "1Gi"}}}), false),
            // Values are compared as quantities only in fields that hold quantities.
            (json!({"version": "1000m"}), false),
        ] {
            assert_eq!(holds(&there, &wanted), expected, "{wanted}");
        }
    }
}
