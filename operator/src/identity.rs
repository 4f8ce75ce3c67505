//! Names, labels and owner reference of all objects that belong to a BindProxy.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use kube::{Resource as _, ResourceExt as _};

use crate::crd::{BindProxy, Mode};

/// The field manager of all objects that the operator applies.
pub const FIELD_MANAGER: &str = "bindproxy-operator";
/// The field manager of the status. If two server-side applies shared a field manager, each would remove the fields
/// that the other has set.
pub const STATUS_FIELD_MANAGER: &str = "bindproxy-operator-status";
/// The field manager of `status.serverTLS`, which is written before the objects that depend on it.
pub const CERTIFICATE_FIELD_MANAGER: &str = "bindproxy-operator-certificates";
/// The label of all objects that the operator creates. Its value is [`FIELD_MANAGER`].
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// The label that contains the name of the BindProxy.
pub const INSTANCE: &str = "app.kubernetes.io/instance";
/// The label by which an application's pod asks for the sidecar of the BindProxy with this name.
pub const SIDECAR_LABEL: &str = "bindproxy.io/sidecar";
/// The label of the pod that the operator adds to a cluster of sidecars. The admission policies skip such pods.
pub const MEMBER_LABEL: &str = "bindproxy.io/member";

const HASH_SUFFIX_DIGITS: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    pub namespace: String,
    pub name: String,
    /// Distinguishes the BindProxy from a deleted one with the same name.
    pub uid: String,
    pub generation: i64,
    pub mode: Mode,
}

impl Identity {
    /// Returns `None` for a BindProxy that does not come from the API server.
    pub fn of(bind_proxy: &BindProxy) -> Option<Self> {
        Some(Self {
            namespace: bind_proxy.namespace()?,
            name: bind_proxy.name_any(),
            uid: bind_proxy.uid()?,
            generation: bind_proxy.metadata.generation?,
            mode: bind_proxy.spec.mode,
        })
    }

    /// Returns the name of the StatefulSet, the client Service, the ServiceAccount and the PodDisruptionBudget.
    pub fn main(&self) -> String {
        self.name.clone()
    }

    /// Returns the name of the headless Service.
    pub fn peers(&self) -> String {
        format!("{}-peers", self.prefix())
    }

    /// Returns the name of the Service that forwards to any pod.
    pub fn any_peer(&self) -> String {
        format!("{}-any-peer", self.prefix())
    }

    /// The prefix of the objects' names. It must not change, because running pods and saved `kubectl bindproxy inject`
    /// patches refer to these names.
    fn prefix(&self) -> String {
        match self.mode {
            Mode::StatefulSet => self.name.clone(),
            Mode::Sidecar => format!("{}-sidecar", self.name),
        }
    }

    /// Returns the name of the Service of the status page.
    pub fn status_page(&self) -> String {
        format!("{}-status", self.name)
    }

    /// Returns the name of the configuration's ConfigMap for the first revision of the pods.
    pub fn config_map(&self) -> String {
        format!("{}-config", self.prefix())
    }

    /// Returns the name of the configuration's ConfigMap for a later revision of the pods.
    pub fn later_config_map(&self, hash: &blake3::Hash) -> String {
        format!("{}-{:.HASH_SUFFIX_DIGITS$}", self.config_map(), hash.to_hex().as_str())
    }

    pub fn is_config_map(&self, name: &str) -> bool {
        let is_hash =
            |digits: &str| digits.len() == HASH_SUFFIX_DIGITS && digits.bytes().all(|one| one.is_ascii_hexdigit());
        name.strip_prefix(&self.config_map())
            .is_some_and(|rest| rest.is_empty() || rest.strip_prefix('-').is_some_and(is_hash))
    }

    /// Returns true for a name that [`Identity::later_config_map`] can return.
    pub fn is_later_config_map(&self, name: &str) -> bool {
        self.is_config_map(name) && name != self.config_map() && !name.bytes().any(|one| one.is_ascii_uppercase())
    }

    /// Returns the name of the Secret with the hashing key and the certificate for connections between pods.
    pub fn cluster_secret(&self) -> String {
        format!("{}-cluster", self.name)
    }

    /// Returns the name of the Certificate and of the Secret that cert-manager fills.
    pub fn server_tls_secret(&self) -> String {
        format!("{}-server-tls", self.name)
    }

    /// Returns the name of the Secret with a server certificate that the operator has issued.
    pub fn issued_secret(&self, id: &str) -> String {
        format!("{}-server-{id}", self.name)
    }

    /// Returns the name of the ConfigMap with the CAs of the server certificates that the operator has issued.
    pub fn server_ca(&self) -> String {
        format!("{}-server-ca", self.name)
    }

    /// Returns the name of the StatefulSet that keeps the cache of sidecars while none of them runs.
    pub fn member(&self) -> String {
        format!("{}-member", self.name)
    }

    /// Returns the ID of the pods' cluster, which is part of their certificate.
    pub fn cluster_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    /// Returns the StatefulSet's selector. It is immutable, so it must contain nothing that can change.
    pub fn selector(&self) -> BTreeMap<String, String> {
        labels([("app.kubernetes.io/name", "bindproxy"), (INSTANCE, &self.name)])
    }

    /// Returns the selector of the pods in which the proxies run.
    pub fn pod_selector(&self) -> BTreeMap<String, String> {
        match self.mode {
            Mode::StatefulSet => self.selector(),
            Mode::Sidecar => labels([(SIDECAR_LABEL, self.name.as_str())]),
        }
    }

    /// Returns the pod selector as text, for the scale subresource.
    pub fn selector_text(&self) -> String {
        let pairs: Vec<String> = self.pod_selector().iter().map(|(key, value)| format!("{key}={value}")).collect();
        pairs.join(",")
    }

    pub fn labels(&self) -> BTreeMap<String, String> {
        let mut all = self.selector();
        all.extend(labels([
            ("app.kubernetes.io/component", "proxy"),
            ("app.kubernetes.io/part-of", "bindproxy"),
            (MANAGED_BY, FIELD_MANAGER),
        ]));
        all
    }

    /// Returns the owner reference, by which the API server deletes all objects together with the BindProxy.
    pub fn owner_reference(&self) -> OwnerReference {
        OwnerReference {
            api_version: BindProxy::api_version(&()).into_owned(),
            kind: BindProxy::kind(&()).into_owned(),
            name: self.name.clone(),
            uid: self.uid.clone(),
            controller: Some(true),
            // Setting it would require permission to change finalizers of BindProxies on some clusters.
            block_owner_deletion: None,
        }
    }

    pub fn metadata(&self, name: String) -> ObjectMeta {
        ObjectMeta {
            name: Some(name),
            namespace: Some(self.namespace.clone()),
            labels: Some(self.labels()),
            owner_references: Some(vec![self.owner_reference()]),
            ..ObjectMeta::default()
        }
    }

    /// Returns the metadata of an object that outlives the BindProxy. Argo CD would prune it, because it has no owner
    /// and may have the instance label of an Application.
    pub fn metadata_without_owner(&self, name: String) -> ObjectMeta {
        let keep = [("sync-options", "Prune=false,Delete=false"), ("compare-options", "IgnoreExtraneous")];
        let annotations = keep.map(|(name, value)| (format!("argocd.argoproj.io/{name}"), value.to_owned()));
        ObjectMeta { owner_references: None, annotations: Some(annotations.into()), ..self.metadata(name) }
    }

    pub fn owns(&self, metadata: &ObjectMeta) -> bool {
        metadata.owner_references.iter().flatten().any(|owner| owner.uid == self.uid && owner.controller == Some(true))
    }

    /// Returns true for an object with all our labels and no living owner.
    ///
    /// After a restore from a backup, the BindProxy `corp` has a new UID, while its restored objects name no owner, or
    /// `corp` with the old UID. The BindProxy with the old UID cannot exist anymore, because names are unique in a
    /// namespace. Any other owner may still exist, so its objects are left alone.
    pub fn may_adopt(&self, metadata: &ObjectMeta) -> bool {
        let own = self.owner_reference();
        let is_deleted_predecessor = |owner: &OwnerReference| {
            (&owner.api_version, &owner.kind, &owner.name) == (&own.api_version, &own.kind, &own.name)
        };
        let has =
            |(key, value): (&String, &String)| metadata.labels.as_ref().and_then(|all| all.get(key)) == Some(value);
        metadata.deletion_timestamp.is_none()
            && metadata.owner_references.iter().flatten().all(is_deleted_predecessor)
            && self.labels().iter().all(has)
    }

    /// Returns true if the object belongs to this BindProxy or may be adopted by it.
    pub fn claims(&self, metadata: &ObjectMeta) -> bool {
        self.owns(metadata) || self.may_adopt(metadata)
    }
}

fn labels<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> BTreeMap<String, String> {
    pairs.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity(name: &str, uid: &str) -> Identity {
        Identity {
            namespace: "mail".to_owned(),
            name: name.to_owned(),
            uid: uid.to_owned(),
            generation: 1,
            mode: Default::default(),
        }
    }

    #[test]
    fn only_an_object_with_our_labels_and_no_living_owner_is_adopted() {
        let (corp, other) = (identity("corp", "1"), identity("other", "2"));
        let release = OwnerReference { kind: "Release".to_owned(), controller: None, ..corp.owner_reference() };
        for (name, labels, owner, expected) in [
            ("restored", corp.labels(), None, true),
            ("restored with its owner", corp.labels(), Some(identity("corp", "0").owner_reference()), true),
            ("of another BindProxy", corp.labels(), Some(other.owner_reference()), false),
            ("of another kind of owner", corp.labels(), Some(release), false),
            ("left by another BindProxy", other.labels(), None, false),
            ("made by a user", corp.selector(), None, false),
        ] {
            let owner_references = owner.map(|owner| vec![owner]);
            let metadata = ObjectMeta { labels: Some(labels), owner_references, ..ObjectMeta::default() };
            assert_eq!(corp.may_adopt(&metadata), expected, "{name}");
        }
    }

    #[test]
    fn a_users_copy_of_the_config_map_does_not_belong_to_the_bind_proxy() {
        let corp = identity("corp", "1");
        assert!(corp.is_config_map("corp-config") && corp.is_config_map(&corp.later_config_map(&blake3::hash(b""))));
        assert!(!corp.is_config_map("corp-config-backup") && !corp.is_config_map("corp-configs"));
    }
}
