//! The ConfigMap with the CAs, and the Secret of each certificate.
//!
//! Neither has an owner, so a BindProxy that is created again keeps the CA that its applications trust.

use std::collections::BTreeMap;
use std::mem::take;

use bindproxy_certificates::{Issued, SERVER_VALIDITY};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;

use super::rotation::Facts;
use crate::crd::{ServerAuthority, ServerTlsStatus};
use crate::identity::Identity;
use crate::reconcile::build::cluster_secret::{CA_CERTIFICATE, CERTIFICATE, CERTIFICATE_KEY, ClusterMaterialError};

/// A copy of `status.serverTLS`, for a BindProxy that has lost its status.
const STATE_ANNOTATION: &str = "bindproxy.io/server-tls";
const ID_BYTES: usize = 5;

/// Generates a CA and its certificate. The `Debug` output of the Secret contains the key: never log it.
pub(super) fn issue(identity: &Identity, facts: &Facts<'_>) -> Result<(ServerAuthority, Secret), ClusterMaterialError> {
    let now = facts.now.as_second();
    let Issued { authority, fingerprint, mut leaf } = bindproxy_certificates::server(facts.names, now)?;
    let id: String = fingerprint.iter().take(ID_BYTES).map(|byte| format!("{byte:02x}")).collect();
    let entry = |name: &str, contents: String| (name.to_owned(), ByteString(contents.into_bytes()));
    let secret = Secret {
        metadata: identity.metadata_without_owner(identity.issued_secret(&id)),
        type_: Some("kubernetes.io/tls".to_owned()),
        immutable: Some(true),
        data: Some(BTreeMap::from([
            entry(CERTIFICATE, leaf.certificate),
            entry(CERTIFICATE_KEY, take(&mut *leaf.key)),
        ])),
        string_data: None,
    };
    let not_after = Timestamp::from_second(now.saturating_add_unsigned(SERVER_VALIDITY.as_secs()));
    let authority = ServerAuthority {
        id,
        certificate: authority,
        not_after: Time(not_after.unwrap_or(Timestamp::MAX)),
        names: facts.names.to_vec(),
        renewal: facts.renew.map(str::to_owned),
        secret_missing: false,
    };
    Ok((authority, secret))
}

pub(super) fn config_map(identity: &Identity, state: &ServerTlsStatus) -> ConfigMap {
    let bundle: String = state.authorities.iter().map(|authority| authority.certificate.as_str()).collect();
    let mut config_map = ConfigMap {
        metadata: identity.metadata_without_owner(identity.server_ca()),
        data: Some(BTreeMap::from([(CA_CERTIFICATE.to_owned(), bundle)])),
        ..ConfigMap::default()
    };
    config_map.annotations_mut().insert(STATE_ANNOTATION.to_owned(), serde_json::json!(state).to_string());
    config_map
}

pub(super) fn state_of(config_map: &ConfigMap) -> Option<ServerTlsStatus> {
    serde_json::from_str(config_map.annotations().get(STATE_ANNOTATION)?).ok()
}
