//! The sidecar that the operator publishes for the pods of an application.

use bindproxy_client::LOOPBACK_TOKEN_VARIABLE;
use k8s_openapi::api::core::v1::{
    ConfigMapProjection, Container, ContainerPort, EnvVar, EnvVarSource, KeyToPath, ObjectFieldSelector, Probe,
    ProjectedVolumeSource, SeccompProfile, SecretProjection, Volume, VolumeMount, VolumeProjection,
};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use serde_json::{Value, json};

use super::cluster_secret::{self, CA_CERTIFICATE, CERTIFICATE, CERTIFICATE_KEY};
use super::pod_template::{self, PEERS_SERVICE_VARIABLE, READABLE_BY_ALL, REQUIRE_DIRECTORY_VARIABLE, variable};
use crate::crd::{ObjectName, Sidecar};
use crate::reconcile::validated::{
    ADMIN_PORT, CONFIG_FILE, CONFIG_FOLDER, FILES_FOLDER, Mount, MountSource, ValidatedBindProxy,
};
use crate::sidecar_pod::{FILES_VOLUME, REVISION_VARIABLE};

/// Port names are shared with the application's containers.
pub(super) const ADMIN_PORT_NAME: &str = "bindproxy-admin";
/// The startup probe waits this long, because a sidecar that cannot become ready must keep running, so that it reports
/// the cause and loads the corrected configuration immediately.
const STARTUP_SECONDS: i32 = 86_400;
const REVISION_DIGITS: usize = 16;
const NAMESPACE_VARIABLE: &str = "SIDECAR_NAMESPACE";

/// Builds the sidecar whose configuration is in `config_map`.
///
/// The sidecar's revision consists of two hashes of its definition. The second does not depend on the namespace, so a
/// saved `kubectl bindproxy inject` patch is current in every namespace. Running pods and saved patches carry both
/// hashes, and would all be outdated if this format changed.
pub fn sidecar(proxy: &ValidatedBindProxy, config_map: &str) -> Sidecar {
    let mut container = container(proxy);
    let files = json!(volume(proxy, config_map));
    let image_pull_secrets: Vec<_> =
        proxy.image.pull_secrets.iter().map(|name| ObjectName { name: name.clone() }).collect();
    let here = short_hash(&json!([container, files, image_pull_secrets]));
    use_namespace_of_pod(container.env.get_or_insert_default(), proxy);
    // Hash the options that need a restart directly. The ConfigMap's name reflects them too, but it also depends on the
    // namespace.
    let restart_only = json!([proxy.spec.effective_listeners(), proxy.spec.cluster.port]);
    let anywhere = short_hash(&json!([container, volume(proxy, ""), image_pull_secrets, restart_only]));
    container.env.get_or_insert_default().push(variable(REVISION_VARIABLE, &format!("{here}.{anywhere}")));
    Sidecar { container: json!(container), volume: files, image_pull_secrets }
}

/// Returns true if a pod with this revision has the `published` sidecar.
pub fn is_current(revision: &str, published: &Sidecar) -> bool {
    revision_of(published).is_some_and(|newest| newest.split('.').any(|hash| revision.split('.').any(|it| it == hash)))
}

fn short_hash(definition: &Value) -> String {
    blake3::hash(definition.to_string().as_bytes()).to_hex().chars().take(REVISION_DIGITS).collect()
}

/// Makes the sidecar use its own pod's namespace. With a fixed namespace, pods whose patch was copied to another
/// namespace would try to join the sidecars in the original one.
fn use_namespace_of_pod(variables: &mut Vec<EnvVar>, proxy: &ValidatedBindProxy) {
    let service = format!("{}.$({NAMESPACE_VARIABLE}).svc.{}.", proxy.identity.any_peer(), proxy.cluster_domain);
    for peers in variables.iter_mut().filter(|it| it.name == PEERS_SERVICE_VARIABLE) {
        peers.value = Some(service.clone());
    }
    let field = ObjectFieldSelector { api_version: Some("v1".to_owned()), field_path: "metadata.namespace".to_owned() };
    let value_from = Some(EnvVarSource { field_ref: Some(field), ..EnvVarSource::default() });
    // The kubelet expands only variables that come earlier in the list.
    variables.insert(0, EnvVar { name: NAMESPACE_VARIABLE.to_owned(), value: None, value_from });
}

/// Adds the token for the admin API. It is not part of the revision: the kubectl plugin reads it from each pod, so a
/// saved `inject` patch with another token is still current.
pub fn with_token(mut sidecar: Sidecar, token: &str) -> Sidecar {
    if let Some(Value::Array(variables)) = sidecar.container.get_mut("env") {
        variables.push(json!(variable(LOOPBACK_TOKEN_VARIABLE, token)));
    }
    sidecar
}

pub fn token_of(sidecar: &Sidecar) -> Option<&str> {
    value_of(sidecar, LOOPBACK_TOKEN_VARIABLE)
}

pub fn revision_of(sidecar: &Sidecar) -> Option<&str> {
    value_of(sidecar, REVISION_VARIABLE)
}

fn value_of<'a>(sidecar: &'a Sidecar, variable: &str) -> Option<&'a str> {
    let variables = sidecar.container.get("env").and_then(Value::as_array)?;
    variables.iter().find(|it| it["name"] == variable)?.get("value")?.as_str()
}

pub(super) fn container(proxy: &ValidatedBindProxy) -> Container {
    let mut container = pod_template::container(proxy, proxy.spec.pod.as_ref().and_then(|pod| pod.resources.clone()));
    if proxy.spec.rollout.require_directory {
        // A later `kubectl patch` can change a variable, but cannot remove it.
        container.env.get_or_insert_default().push(variable(REQUIRE_DIRECTORY_VARIABLE, "true"));
    }
    let security = container.security_context.get_or_insert_default();
    security.run_as_non_root = Some(true);
    security.seccomp_profile = Some(SeccompProfile { type_: "RuntimeDefault".to_owned(), localhost_profile: None });
    let by_number = |mut probe: Probe| {
        probe.http_get.iter_mut().for_each(|request| request.port = IntOrString::Int(ADMIN_PORT));
        probe
    };
    let admin = ContainerPort {
        name: Some(ADMIN_PORT_NAME.to_owned()),
        container_port: ADMIN_PORT,
        protocol: Some("TCP".to_owned()),
        ..ContainerPort::default()
    };
    let files = VolumeMount {
        name: FILES_VOLUME.to_owned(),
        mount_path: FILES_FOLDER.to_owned(),
        read_only: Some(true),
        ..VolumeMount::default()
    };
    Container {
        restart_policy: Some("Always".to_owned()),
        ports: Some(vec![admin]),
        // The application starts only after this startup probe succeeds, which stops a bad rollout. A readiness probe
        // is not used, because it could later remove the application from its Service.
        startup_probe: container.readiness_probe.map(by_number).map(|probe| Probe {
            period_seconds: Some(1),
            failure_threshold: Some(STARTUP_SECONDS),
            ..probe
        }),
        readiness_probe: None,
        liveness_probe: container.liveness_probe.map(by_number),
        // The `preStop` sleep is added when the sidecar is injected, because it depends on the kind of workload.
        lifecycle: None,
        volume_mounts: Some(vec![files]),
        ..container
    }
}

/// All files are in one volume, because a patch replaces a projected volume's list of sources as a whole. With one
/// volume for each Secret, a Deployment would keep referring to a Secret that the BindProxy no longer uses.
///
/// The sidecar's user is not known, so the files are readable by all users of its container.
pub(super) fn volume(proxy: &ValidatedBindProxy, config_map: &str) -> Volume {
    let configuration = Mount {
        volume: String::new(),
        folder: CONFIG_FOLDER.to_owned(),
        source: MountSource::ConfigMap(config_map.to_owned()),
        items: vec![(CONFIG_FILE.to_owned(), CONFIG_FILE.to_owned())],
    };
    let sources = std::iter::once(&configuration).chain(&proxy.mounts).map(projection);
    let projected = ProjectedVolumeSource { default_mode: Some(READABLE_BY_ALL), sources: Some(sources.collect()) };
    Volume { name: FILES_VOLUME.to_owned(), projected: Some(projected), ..Volume::default() }
}

fn projection(mount: &Mount) -> VolumeProjection {
    let folder = mount.folder.trim_start_matches(FILES_FOLDER).trim_start_matches('/');
    let item = |key: &str, file: &str| KeyToPath { key: key.to_owned(), path: format!("{folder}/{file}"), mode: None };
    let items = Some(if mount.items.is_empty() {
        keys_of_whole_secret(mount).iter().map(|key| item(key, key)).collect()
    } else {
        mount.items.iter().map(|(key, file)| item(key, file)).collect()
    });
    match mount.source.clone() {
        MountSource::ConfigMap(name) => VolumeProjection {
            config_map: Some(ConfigMapProjection { name, items, optional: None }),
            ..VolumeProjection::default()
        },
        MountSource::Secret(name) => VolumeProjection {
            secret: Some(SecretProjection { name, items, optional: None }),
            ..VolumeProjection::default()
        },
    }
}

/// Lists all keys of a Secret, because a projected volume can put a Secret into a subfolder only key by key.
fn keys_of_whole_secret(mount: &Mount) -> &'static [&'static str] {
    match mount.volume.as_str() {
        "cluster" => &cluster_secret::KEYS,
        "peers" => &[CA_CERTIFICATE, CERTIFICATE, CERTIFICATE_KEY],
        _ => &[CERTIFICATE, CERTIFICATE_KEY],
    }
}
