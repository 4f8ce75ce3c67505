//! Issues and rotates the certificate of the listeners, if the spec names no other source for it.
//!
//! The state is `status.serverTLS`. A change is written to the ConfigMap, then to the status, then to the Secret, and
//! last to the pods. So no pod presents a certificate before its CA is published. If the operator stops in between, the
//! next reconcile finds a CA without a Secret, and replaces it.

mod objects;
pub mod rotation;

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{ConfigMap, PodSpec};
use kube::ResourceExt as _;
use kube::api::{Api, Patch, PatchParams};
use serde_json::json;

use self::rotation::{Facts, RENEW_ANNOTATION, SERVE_ANNOTATION, advance, needs_new_authority};
use super::apply::Applier;
use super::apply_error::{ApplyError, write_error};
use super::outcome::Refusal;
use super::pod_facts::mounted_secrets;
use super::secret::{self, Attempt};
use super::validate::server_certificate_mount;
use super::validated::ValidatedBindProxy;
use super::{Context, ReconcileError, refusal};
use crate::crd::{BindProxy, ServerTlsStatus};
use crate::identity::CERTIFICATE_FIELD_MANAGER;

/// Brings `state` and its objects up to date, and adds the Secret to the mounts of `validated`. Returns a refusal if
/// the pods would have no certificate.
pub(super) async fn provide(
    bind_proxy: &BindProxy,
    mut validated: ValidatedBindProxy,
    state: &mut Option<ServerTlsStatus>,
    applier: &Applier<'_>,
    context: &Context,
) -> Result<Result<ValidatedBindProxy, Refusal>, ReconcileError> {
    let Some(names) = validated.issued_names.clone() else {
        if state.take().is_some() {
            write_state(bind_proxy, None, applier).await?;
        }
        return Ok(Ok(validated));
    };
    let issuer = Issuer { applier, context, names: &names };
    let refused = match issuer.update(bind_proxy, state).await {
        Ok(()) => None,
        Err(ReconcileError::Apply(error)) => Some(refusal::of_apply(&error).ok_or(error)?),
        Err(error) => return Err(error),
    };
    if let (Some(refused), None) = (&refused, &state) {
        return Ok(Err(refused.clone()));
    }
    validated.refused.extend(refused);
    let secret = state.as_ref().map(|state| applier.identity.issued_secret(&state.serving));
    validated.mounts.extend(secret.map(server_certificate_mount));
    Ok(Ok(validated))
}

struct Issuer<'a> {
    applier: &'a Applier<'a>,
    context: &'a Context,
    names: &'a [String],
}

impl Issuer<'_> {
    async fn update(&self, watched: &BindProxy, state: &mut Option<ServerTlsStatus>) -> Result<(), ReconcileError> {
        let Applier { client, identity, ours, .. } = *self.applier;
        if let Some(known) = state {
            let facts = self.facts(watched, known).await?;
            if !needs_new_authority(known, &facts) && advance(known.clone(), &facts) == *known {
                return Ok(self.applier.ensure_unowned(objects::config_map(identity, known), &ours.server_ca).await?);
            }
        }
        // The watch may not show the previous change yet. Repeating it would replace a CA that was just published.
        let api: Api<BindProxy> = Api::namespaced(client.clone(), &identity.namespace);
        let bind_proxy = api.get(&identity.name).await.map_err(ReconcileError::Status)?;
        *state = bind_proxy.status.as_ref().and_then(|status| status.server_tls.clone());
        let mut known = match state.clone() {
            Some(known) => known,
            None => self.state_of_config_map().await?,
        };
        let facts = self.facts(&bind_proxy, &known).await?;
        let mut new_secret = None;
        if needs_new_authority(&known, &facts) {
            if rotation::has_just_failed(&known, &facts) {
                return Err(ReconcileError::SecretNotCreated);
            }
            let (authority, secret) = objects::issue(identity, &facts)?;
            // Try a dry run first. Otherwise, every reconcile would publish another CA while a quota or a policy
            // rejects the Secret.
            secret::create(client, identity, &secret, Attempt::DryRun).await?;
            known.authorities.push(authority);
            new_secret = Some(secret);
        }
        let next = advance(known, &facts);
        self.applier.ensure_unowned(objects::config_map(identity, &next), &ours.server_ca).await?;
        write_state(&bind_proxy, Some(&next), self.applier).await?;
        if let Some(secret) = new_secret {
            secret::create(client, identity, &secret, Attempt::Real).await?;
        }
        *state = Some(next);
        Ok(())
    }

    /// Returns the state that a deleted BindProxy with this name has left, or that a backup has restored.
    async fn state_of_config_map(&self) -> Result<ServerTlsStatus, ApplyError> {
        let Applier { client, identity, .. } = *self.applier;
        let name = identity.server_ca();
        let found = Api::<ConfigMap>::namespaced(client.clone(), &identity.namespace).get_opt(&name).await;
        let found = found.map_err(|source| write_error("ConfigMap", &name, "read", source))?;
        Ok(ServerTlsStatus { config_map: name, ..found.as_ref().and_then(objects::state_of).unwrap_or_default() })
    }

    async fn facts<'a>(&'a self, bind_proxy: &'a BindProxy, state: &ServerTlsStatus) -> Result<Facts<'a>, ApplyError> {
        let Applier { client, identity, ours, .. } = *self.applier;
        let ids = || state.authorities.iter().map(|authority| authority.id.clone());
        let mut missing = BTreeSet::new();
        for id in ids() {
            let empty = secret::empty(identity, identity.issued_secret(&id));
            match secret::create(client, identity, &empty, Attempt::DryRun).await {
                Ok(is_missing) => missing.extend(is_missing.then_some(id)),
                // A full quota rejects the dry run whether the Secret exists or not.
                Err(error) if refusal::concerns_one_object(&error) => {
                    missing.extend(state.authority(&id).is_some_and(|known| known.secret_missing).then_some(id));
                }
                Err(error) => return Err(error),
            }
        }
        let mounted_by = |pods: Vec<&PodSpec>| -> BTreeSet<String> {
            let secrets: BTreeSet<&str> = pods.into_iter().flat_map(mounted_secrets).collect();
            ids().filter(|id| secrets.contains(identity.issued_secret(id).as_str())).collect()
        };
        // A kubelet gives a pod its address only after it has mounted all volumes.
        let started = ours.pods.iter().filter(|pod| pod.status.as_ref().is_some_and(|status| status.pod_ip.is_some()));
        let set = ours.stateful_set.as_ref().and_then(|set| set.spec.as_ref());
        let replicas = set.and_then(|set| usize::try_from(set.replicas?).ok()).unwrap_or_default();
        let all = ours.pods.iter().flat_map(|pod| &pod.spec).chain(set.and_then(|set| set.template.spec.as_ref()));
        let annotation = |name: &str| bind_proxy.annotations().get(name).map(String::as_str);
        Ok(Facts {
            now: self.context.clock.now(),
            names: self.names,
            renew: annotation(RENEW_ANNOTATION),
            serve: annotation(SERVE_ANNOTATION),
            missing,
            running: mounted_by(started.flat_map(|pod| &pod.spec).collect()),
            in_use: (ours.pods.len() >= replicas).then(|| mounted_by(all.collect())),
        })
    }
}

async fn write_state(
    bind_proxy: &BindProxy,
    state: Option<&ServerTlsStatus>,
    applier: &Applier<'_>,
) -> Result<(), ReconcileError> {
    let identity = applier.identity;
    let mut patch = json!({
        "apiVersion": "bindproxy.io/v1alpha1",
        "kind": "BindProxy",
        "metadata": {"name": identity.name, "uid": bind_proxy.metadata.uid},
        "status": {},
    });
    if let Some(state) = state {
        patch["status"]["serverTLS"] = json!(state);
    }
    let api: Api<BindProxy> = Api::namespaced(applier.client.clone(), &identity.namespace);
    let options = PatchParams::apply(CERTIFICATE_FIELD_MANAGER).force();
    api.patch_status(&identity.name, &options, &Patch::Apply(patch)).await.map(drop).map_err(ReconcileError::Status)
}
