//! The pod template.
//!
//! A changed template replaces every pod. So it must not contain anything that changes by itself (a time, a generation)
//! or that running pods can reload.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    Affinity, Capabilities, ConfigMapVolumeSource, Container, ContainerPort, EnvVar, EnvVarSource, HTTPGetAction,
    KeyToPath, Lifecycle, LifecycleHandler, LocalObjectReference, ObjectFieldSelector, PodAffinityTerm,
    PodAntiAffinity, PodSecurityContext, PodSpec, PodTemplateSpec, Probe, ResourceRequirements, SeccompProfile,
    SecretVolumeSource, SecurityContext, SleepAction, TopologySpreadConstraint, Volume, VolumeMount,
    WeightedPodAffinityTerm,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::resources::default_resources;
use super::{CONTAINER, label_selector, merged};
use crate::crd::{LogFormat, Pod, PodIds};
use crate::reconcile::validated::{
    ADMIN_PORT, CONFIG_FILE, CONFIG_FOLDER, CONFIG_VOLUME, Mount, MountSource, STATUS_PORT, ValidatedBindProxy,
};

pub(super) const ADMIN_PORT_NAME: &str = "admin";
pub(super) const STATUS_PORT_NAME: &str = "status";
pub(super) const PEERS_PORT_NAME: &str = "peers";
/// The names of the container's ports other than those of listeners.
pub const OWN_PORT_NAMES: [&str; 3] = [ADMIN_PORT_NAME, STATUS_PORT_NAME, PEERS_PORT_NAME];
/// The annotation that replaces all pods when it changes.
pub const RESTART_HASH: &str = "bindproxy.io/restart-hash";

const READABLE_BY_GROUP: i32 = 0o440;
pub(super) const READABLE_BY_ALL: i32 = 0o444;
/// The file for the reason why the proxy exited.
const TERMINATION_LOG: &str = "/dev/termination-log";

pub fn pod_template(proxy: &ValidatedBindProxy) -> PodTemplateSpec {
    let pod = proxy.spec.pod.clone().unwrap_or_default();
    let annotations = BTreeMap::from([
        (RESTART_HASH.to_owned(), proxy.configuration.restart_hash.clone()),
        ("kubectl.kubernetes.io/default-container".to_owned(), CONTAINER.to_owned()),
    ]);
    PodTemplateSpec {
        metadata: Some(ObjectMeta {
            labels: Some(merged(&pod.labels, proxy.identity.labels())),
            annotations: Some(merged(&pod.annotations, annotations)),
            ..ObjectMeta::default()
        }),
        spec: Some(pod_spec(proxy, pod)),
    }
}

fn pod_spec(proxy: &ValidatedBindProxy, pod: Pod) -> PodSpec {
    let Pod {
        labels: _,
        annotations: _,
        resources,
        security_context,
        mut node_selector,
        tolerations,
        affinity,
        topology_spread_constraints,
        priority_class_name,
        runtime_class_name,
        host_users,
        dns_config,
    } = pod;
    let ids = security_context.unwrap_or_default();
    node_selector.entry("kubernetes.io/os".to_owned()).or_insert_with(|| "linux".to_owned());
    PodSpec {
        service_account_name: Some(proxy.identity.main()),
        automount_service_account_token: Some(false),
        // Avoids environment variables for every Service in the namespace, possibly thousands.
        enable_service_links: Some(false),
        security_context: Some(pod_security_context(ids)),
        termination_grace_period_seconds: Some(i64::from(proxy.spec.drain.termination_grace_period_seconds)),
        image_pull_secrets: non_empty(
            proxy.image.pull_secrets.iter().map(|name| LocalObjectReference { name: name.clone() }).collect(),
        ),
        containers: vec![container(proxy, resources)],
        volumes: Some(volumes(proxy, ids)),
        affinity: affinity.or_else(|| topology_spread_constraints.is_none().then(|| zone_anti_affinity(proxy))),
        topology_spread_constraints: Some(
            topology_spread_constraints.map_or_else(|| node_spread(proxy), |wanted| with_pod_selector(wanted, proxy)),
        ),
        node_selector: Some(node_selector),
        tolerations: non_empty(tolerations),
        priority_class_name,
        runtime_class_name,
        host_users,
        dns_config,
        ..PodSpec::default()
    }
}

/// Satisfies the Pod Security Standard "restricted". It sets no user or group IDs by default, because OpenShift admits
/// only those of the namespace's range.
fn pod_security_context(ids: PodIds) -> PodSecurityContext {
    let PodIds { run_as_user, run_as_group, fs_group } = ids;
    PodSecurityContext {
        run_as_non_root: Some(true),
        run_as_user,
        run_as_group,
        fs_group,
        seccomp_profile: Some(SeccompProfile { type_: "RuntimeDefault".to_owned(), localhost_profile: None }),
        ..PodSecurityContext::default()
    }
}

pub(super) fn container(proxy: &ValidatedBindProxy, resources: Option<ResourceRequirements>) -> Container {
    let readiness_path = format!("/readyz?requireDirectory={}", proxy.spec.rollout.require_directory);
    Container {
        name: CONTAINER.to_owned(),
        image: Some(proxy.image.reference.clone()),
        image_pull_policy: proxy.image.pull_policy.map(|policy| policy.as_str().to_owned()),
        args: Some(vec!["run".to_owned(), "--config".to_owned(), format!("{CONFIG_FOLDER}/{CONFIG_FILE}")]),
        env: Some(environment(proxy)),
        ports: Some(ports(proxy)),
        resources: Some(resources.unwrap_or_else(|| default_resources(&proxy.spec))),
        security_context: Some(SecurityContext {
            allow_privilege_escalation: Some(false),
            read_only_root_filesystem: Some(true),
            capabilities: Some(Capabilities { add: None, drop: Some(vec!["ALL".to_owned()]) }),
            ..SecurityContext::default()
        }),
        // A starting pod tries for 10 seconds to connect to the others.
        startup_probe: Some(probe("/startupz", ProbeTiming { period: 1, timeout: 1, failures: 60 })),
        readiness_probe: Some(probe(&readiness_path, ProbeTiming { period: 2, timeout: 2, failures: 2 })),
        liveness_probe: Some(probe("/livez", ProbeTiming { period: 10, timeout: 3, failures: 3 })),
        lifecycle: pre_stop(proxy.spec.drain.pre_stop_seconds),
        termination_message_path: Some(TERMINATION_LOG.to_owned()),
        termination_message_policy: Some("FallbackToLogsOnError".to_owned()),
        volume_mounts: Some(volume_mounts(proxy)),
        ..Container::default()
    }
}

pub(super) const REQUIRE_DIRECTORY_VARIABLE: &str = "BINDPROXY_REQUIRE_DIRECTORY";
pub(super) const PEERS_SERVICE_VARIABLE: &str = bindproxy_config::overrides::PEERS_SERVICE_VARIABLE;

pub(super) fn variable(name: &str, value: &str) -> EnvVar {
    EnvVar { name: name.to_owned(), value: Some(value.to_owned()), value_from: None }
}

fn environment(proxy: &ValidatedBindProxy) -> Vec<EnvVar> {
    let format = match proxy.spec.logging.format {
        LogFormat::Json => "json",
        LogFormat::Text => "text",
    };
    let ValidatedBindProxy { identity, cluster_domain, .. } = proxy;
    let service = format!("{}.{}.svc.{cluster_domain}.", identity.any_peer(), identity.namespace);
    let own_name = ObjectFieldSelector { api_version: Some("v1".to_owned()), field_path: "metadata.name".to_owned() };
    let mut variables = vec![
        variable("BINDPROXY_LOG_FORMAT", format),
        variable("BINDPROXY_TERMINATION_LOG", TERMINATION_LOG),
        EnvVar {
            name: "BINDPROXY_NODE_NAME".to_owned(),
            value: None,
            value_from: Some(EnvVarSource { field_ref: Some(own_name), ..EnvVarSource::default() }),
        },
        variable(PEERS_SERVICE_VARIABLE, &service),
    ];
    if !proxy.spec.rollout.require_directory {
        variables.push(variable(REQUIRE_DIRECTORY_VARIABLE, "false"));
    }
    variables
}

fn ports(proxy: &ValidatedBindProxy) -> Vec<ContainerPort> {
    let listeners = proxy.ports.iter().map(|port| (port.name.as_str(), port.container));
    let own = [(ADMIN_PORT_NAME, ADMIN_PORT), (PEERS_PORT_NAME, proxy.spec.cluster.port)];
    let status = proxy.spec.status_page.enabled.then_some((STATUS_PORT_NAME, STATUS_PORT));
    let port = |(name, number): (&str, i32)| ContainerPort {
        name: Some(name.to_owned()),
        container_port: number,
        protocol: Some("TCP".to_owned()),
        ..ContainerPort::default()
    };
    listeners.chain(own).chain(status).map(port).collect()
}

/// In seconds, except for the number of failures in a row.
struct ProbeTiming {
    period: i32,
    timeout: i32,
    failures: i32,
}

fn probe(path: &str, timing: ProbeTiming) -> Probe {
    Probe {
        http_get: Some(HTTPGetAction {
            path: Some(path.to_owned()),
            port: IntOrString::String(ADMIN_PORT_NAME.to_owned()),
            scheme: Some("HTTP".to_owned()),
            ..HTTPGetAction::default()
        }),
        period_seconds: Some(timing.period),
        timeout_seconds: Some(timing.timeout),
        failure_threshold: Some(timing.failures),
        success_threshold: Some(1),
        ..Probe::default()
    }
}

/// Uses the kubelet's own sleep, because the image has no shell.
fn pre_stop(seconds: i32) -> Option<Lifecycle> {
    (seconds > 0).then(|| Lifecycle {
        pre_stop: Some(LifecycleHandler {
            sleep: Some(SleepAction { seconds: i64::from(seconds) }),
            ..LifecycleHandler::default()
        }),
        ..Lifecycle::default()
    })
}

/// Mounts whole folders, because the kubelet never updates files mounted with `subPath`.
fn volume_mounts(proxy: &ValidatedBindProxy) -> Vec<VolumeMount> {
    let configuration = (CONFIG_VOLUME, CONFIG_FOLDER);
    let others = proxy.mounts.iter().map(|mount| (mount.volume.as_str(), mount.folder.as_str()));
    let mount = |(volume, folder): (&str, &str)| VolumeMount {
        name: volume.to_owned(),
        mount_path: folder.to_owned(),
        read_only: Some(true),
        ..VolumeMount::default()
    };
    std::iter::once(configuration).chain(others).map(mount).collect()
}

fn volumes(proxy: &ValidatedBindProxy, ids: PodIds) -> Vec<Volume> {
    let configuration = config_map_volume(CONFIG_VOLUME, &proxy.identity.config_map(), &[]);
    std::iter::once(configuration).chain(proxy.mounts.iter().map(|mount| volume(mount, ids))).collect()
}

/// Builds the volume of a ConfigMap or Secret.
///
/// Without `fsGroup`, the files of a Secret belong to root. The proxy does not run as root, so they must be
/// world-readable. That reveals them to nobody else: the proxy is the only process of the only container that mounts
/// them, and on the node only root may enter the kubelet's folders.
fn volume(mount: &Mount, ids: PodIds) -> Volume {
    match &mount.source {
        MountSource::ConfigMap(name) => config_map_volume(&mount.volume, name, &mount.items),
        MountSource::Secret(name) => Volume {
            name: mount.volume.clone(),
            secret: Some(SecretVolumeSource {
                secret_name: Some(name.clone()),
                items: items(&mount.items),
                default_mode: Some(if ids.fs_group.is_some() { READABLE_BY_GROUP } else { READABLE_BY_ALL }),
                optional: None,
            }),
            ..Volume::default()
        },
    }
}

fn config_map_volume(volume: &str, name: &str, keys: &[(String, String)]) -> Volume {
    Volume {
        name: volume.to_owned(),
        config_map: Some(ConfigMapVolumeSource {
            name: name.to_owned(),
            items: items(keys),
            default_mode: Some(READABLE_BY_ALL),
            optional: None,
        }),
        ..Volume::default()
    }
}

fn items(keys: &[(String, String)]) -> Option<Vec<KeyToPath>> {
    non_empty(keys.iter().map(|(key, path)| KeyToPath { key: key.clone(), path: path.clone(), mode: None }).collect())
}

/// Spreads pods over nodes, if possible. A cluster with one node still runs all of them.
///
/// Zones are not included: a node that lacks the label of one constraint is ignored by all constraints, so without zone
/// labels pods would not spread over nodes either.
fn node_spread(proxy: &ValidatedBindProxy) -> Vec<TopologySpreadConstraint> {
    let over_nodes = TopologySpreadConstraint {
        max_skew: 1,
        topology_key: "kubernetes.io/hostname".to_owned(),
        when_unsatisfiable: "ScheduleAnyway".to_owned(),
        ..TopologySpreadConstraint::default()
    };
    with_pod_selector(vec![over_nodes], proxy)
}

/// Prefers different zones, if nodes have zone labels.
fn zone_anti_affinity(proxy: &ValidatedBindProxy) -> Affinity {
    let others = PodAffinityTerm {
        topology_key: "topology.kubernetes.io/zone".to_owned(),
        label_selector: Some(label_selector(proxy.identity.selector())),
        ..PodAffinityTerm::default()
    };
    let preferred = WeightedPodAffinityTerm { weight: 100, pod_affinity_term: others };
    let apart = PodAntiAffinity {
        preferred_during_scheduling_ignored_during_execution: Some(vec![preferred]),
        ..PodAntiAffinity::default()
    };
    Affinity { pod_anti_affinity: Some(apart), ..Affinity::default() }
}

/// Adds the pod selector to constraints without one, which would count no pods.
fn with_pod_selector(
    wanted: Vec<TopologySpreadConstraint>,
    proxy: &ValidatedBindProxy,
) -> Vec<TopologySpreadConstraint> {
    let complete = |constraint: TopologySpreadConstraint| TopologySpreadConstraint {
        label_selector: Some(constraint.label_selector.unwrap_or_else(|| label_selector(proxy.identity.selector()))),
        ..constraint
    };
    wanted.into_iter().map(complete).collect()
}

/// Omits an empty list, so that server-side apply does not own the field.
fn non_empty<T>(list: Vec<T>) -> Option<Vec<T>> {
    (!list.is_empty()).then_some(list)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::pod_template;
    use crate::reconcile::build::fixture::{from_yaml, full, json_of, minimal};

    fn container(template: &Value) -> &Value {
        &template["spec"]["containers"][0]
    }

    #[test]
    fn the_pod_satisfies_the_restricted_pod_security_standard() {
        let template = json_of(&pod_template(&minimal()));
        let pod = &template["spec"]["securityContext"];
        assert_eq!(pod["runAsNonRoot"], json!(true));
        assert_eq!(pod["seccompProfile"], json!({ "type": "RuntimeDefault" }));
        let own = &container(&template)["securityContext"];
        assert_eq!(own["allowPrivilegeEscalation"], json!(false));
        assert_eq!(own["readOnlyRootFilesystem"], json!(true));
        assert_eq!(own["capabilities"], json!({ "drop": ["ALL"] }));
        assert_eq!(template["spec"]["automountServiceAccountToken"], json!(false));
        assert_eq!(template["spec"]["enableServiceLinks"], json!(false));
        for volume in template["spec"]["volumes"].as_array().unwrap() {
            assert!(volume["hostPath"].is_null());
        }
    }

    #[test]
    fn the_proxy_gets_its_configuration_its_name_and_a_termination_log() {
        let template = json_of(&pod_template(&minimal()));
        let container = container(&template);
        assert_eq!(container["name"], "bindproxy");
        assert_eq!(container["args"], json!(["run", "--config", "/etc/bindproxy/config/bindproxy.yaml"]));
        assert_eq!(container["command"], json!(null));
        assert_eq!(
            container["env"],
            json!([
                { "name": "BINDPROXY_LOG_FORMAT", "value": "json" },
                { "name": "BINDPROXY_TERMINATION_LOG", "value": "/dev/termination-log" },
                { "name": "BINDPROXY_NODE_NAME",
                  "valueFrom": { "fieldRef": { "apiVersion": "v1", "fieldPath": "metadata.name" } } },
                { "name": "BINDPROXY_PEERS_SERVICE", "value": "corp-any-peer.mail.svc.cluster.local." },
            ])
        );
        assert_eq!(container["terminationMessagePath"], "/dev/termination-log");
        assert_eq!(container["terminationMessagePolicy"], "FallbackToLogsOnError");
    }

    #[test]
    fn the_container_exposes_the_listener_health_peer_and_status_page_ports() {
        let template = json_of(&pod_template(&full()));
        let ports: Vec<(&str, i64)> = container(&template)["ports"]
            .as_array()
            .unwrap()
            .iter()
            .map(|port| (port["name"].as_str().unwrap(), port["containerPort"].as_i64().unwrap()))
            .collect();
        let expected = [
            ("ldap", 3389),
            ("ldaps", 3636),
            ("balanced", 10390),
            ("smtp", 10025),
            ("admin", 9390),
            ("peers", 7950),
            ("status", 8443),
        ];
        assert_eq!(ports, expected);
    }

    #[test]
    fn probes_ask_the_admin_port_and_only_readiness_depends_on_the_directory() {
        let template = json_of(&pod_template(&minimal()));
        for (probe, path) in [
            ("startupProbe", "/startupz"),
            ("readinessProbe", "/readyz?requireDirectory=true"),
            ("livenessProbe", "/livez"),
        ] {
            let probe = &container(&template)[probe];
            assert_eq!(probe["httpGet"], json!({ "path": path, "port": "admin", "scheme": "HTTP" }));
            assert!(probe["timeoutSeconds"].as_i64().unwrap() <= probe["periodSeconds"].as_i64().unwrap());
        }
    }

    #[test]
    fn a_terminating_pod_sleeps_first_unless_pre_stop_seconds_is_zero() {
        let template = json_of(&pod_template(&minimal()));
        assert_eq!(container(&template)["lifecycle"], json!({ "preStop": { "sleep": { "seconds": 5 } } }));
        assert_eq!(template["spec"]["terminationGracePeriodSeconds"], 45);
        let proxy = from_yaml("upstreams: [{name: dc1, host: dc1.corp.example}]\ndrain: {preStopSeconds: 0}");
        let template = json_of(&pod_template(&proxy));
        assert_eq!(container(&template)["lifecycle"], json!(null), "a sleep of 0 s is refused by old API servers");
    }

    #[test]
    fn every_config_map_and_secret_is_mounted_read_only_as_a_whole_folder() {
        let template = json_of(&pod_template(&full()));
        let volumes = template["spec"]["volumes"].as_array().unwrap();
        let mounts = container(&template)["volumeMounts"].as_array().unwrap();
        assert_eq!(volumes.len(), mounts.len());
        for (volume, mount) in volumes.iter().zip(mounts) {
            assert_eq!(volume["name"], mount["name"]);
            assert_eq!(mount["readOnly"], json!(true));
            assert_eq!(mount["subPath"], json!(null));
        }
        assert_eq!(mounts[0]["mountPath"], "/etc/bindproxy/config");
        assert_eq!(volumes[0]["configMap"], json!({ "name": "corp-config", "defaultMode": 0o444 }));
    }

    #[test]
    fn with_an_fs_group_secrets_are_not_world_readable() {
        let template = json_of(&pod_template(&full()));
        let secrets: Vec<&Value> = template["spec"]["volumes"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|volume| !volume["secret"].is_null())
            .collect();
        assert!(secrets.len() >= 2);
        for volume in secrets {
            assert_eq!(volume["secret"]["defaultMode"], 0o440);
        }
        let ca =
            template["spec"]["volumes"].as_array().unwrap().iter().find(|volume| volume["name"] == "upstream-ca-dc1");
        assert_eq!(ca.unwrap()["configMap"]["items"], json!([{ "key": "bundle.pem", "path": "ca.crt" }]));
    }

    #[test]
    fn the_users_pod_options_apply_but_the_operators_labels_and_annotations_win() {
        let template = json_of(&pod_template(&full()));
        let (metadata, spec) = (&template["metadata"], &template["spec"]);
        assert_eq!(metadata["labels"]["team"], "directory");
        assert_eq!(metadata["labels"]["app.kubernetes.io/instance"], "corp");
        assert_eq!(metadata["annotations"]["example.net/scan"], "yes");
        assert_eq!(metadata["annotations"]["bindproxy.io/restart-hash"], "0123456789abcdef");
        assert_eq!(metadata["annotations"]["kubectl.kubernetes.io/default-container"], "bindproxy");
        assert_eq!(container(&template)["resources"], json!({ "limits": { "memory": "256Mi" } }));
        assert_eq!(container(&template)["imagePullPolicy"], "Always");
        assert_eq!(spec["imagePullSecrets"], json!([{ "name": "registry" }]));
        assert_eq!(spec["nodeSelector"], json!({ "disk": "ssd", "kubernetes.io/os": "linux" }));
        assert_eq!(spec["tolerations"][0]["key"], "dedicated");
        assert_eq!(spec["topologySpreadConstraints"][0]["topologyKey"], "example.net/rack");
        assert_eq!(spec["topologySpreadConstraints"].as_array().unwrap().len(), 1);
        let counted = &spec["topologySpreadConstraints"][0]["labelSelector"]["matchLabels"];
        assert_eq!(counted["app.kubernetes.io/instance"], "corp", "a constraint without a selector counts no pod");
        assert_eq!(spec["priorityClassName"], "login");
        assert_eq!(spec["runtimeClassName"], "gvisor");
        assert_eq!(spec["hostUsers"], json!(false));
        assert_eq!(spec["dnsConfig"]["options"][0]["name"], "ndots");
        assert!(!spec["affinity"].is_null());
    }

    #[test]
    fn by_default_pods_spread_over_nodes_and_zones_and_request_few_resources() {
        let template = json_of(&pod_template(&minimal()));
        assert_eq!(
            container(&template)["resources"],
            json!({ "requests": { "cpu": "50m", "memory": "64Mi" }, "limits": { "memory": "2Gi" } })
        );
        let spread = template["spec"]["topologySpreadConstraints"].as_array().unwrap();
        let keys: Vec<&str> = spread.iter().map(|one| one["topologyKey"].as_str().unwrap()).collect();
        assert_eq!(keys, ["kubernetes.io/hostname"]);
        for one in spread {
            assert_eq!(one["whenUnsatisfiable"], "ScheduleAnyway");
            assert_eq!(one["labelSelector"]["matchLabels"]["app.kubernetes.io/instance"], "corp");
        }
        let apart =
            &template["spec"]["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"][0];
        assert_eq!(apart["podAffinityTerm"]["topologyKey"], "topology.kubernetes.io/zone");
        assert_eq!(apart["podAffinityTerm"]["labelSelector"]["matchLabels"]["app.kubernetes.io/instance"], "corp");
    }

    #[test]
    fn the_users_spread_constraints_turn_off_the_default_anti_affinity() {
        let mut proxy = minimal();
        proxy.spec.pod.get_or_insert_default().topology_spread_constraints = Some(Vec::new());
        assert!(json_of(&pod_template(&proxy))["spec"]["affinity"].is_null());
    }
}
