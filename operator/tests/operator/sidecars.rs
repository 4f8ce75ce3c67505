//! Tests of the objects that the operator builds for a BindProxy with `mode: Sidecar`.

use std::collections::BTreeSet;
use std::fs;
use std::sync::Arc;

use bindproxy_operator::crd::{BindProxy, Mode, Sidecar};
use bindproxy_operator::owned::Ours;
use bindproxy_operator::reconcile::build::{build_for_sidecars, is_current, member, revision_of, sidecar};
use bindproxy_operator::reconcile::outcome::Refusal;
use bindproxy_operator::reconcile::revisions::sidecars::make_room;
use bindproxy_operator::reconcile::validated::ValidatedBindProxy;
use bindproxy_operator::sidecar_pod::reduce;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use serde_json::{Value, json};

use crate::rendering::{all_there, folder, judge, stored};

pub(crate) fn wiki(more: &str) -> Result<ValidatedBindProxy, Refusal> {
    let upstreams = "upstreams: [{name: dc1, host: dc1.corp.example}]";
    let bind_proxy = stored(&format!("metadata: {{name: wiki}}\nspec: {{mode: Sidecar, {upstreams}, {more}}}"));
    judge(&bind_proxy, &all_there(&bind_proxy))
}

/// Returns the name of the ConfigMap, and the sidecar that mounts it.
pub(crate) fn published(proxy: &ValidatedBindProxy) -> (String, Sidecar) {
    let mut config_map = build_for_sidecars(proxy).unwrap().config_map;
    make_room(proxy, &mut config_map, &Ours::default()).unwrap();
    (config_map.name_any(), sidecar(proxy, &config_map.name_any()))
}

fn paths_in(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => text.strip_prefix("/etc/bindproxy/").into_iter().collect(),
        Value::Array(items) => items.iter().flat_map(paths_in).collect(),
        Value::Object(fields) => fields.values().flat_map(paths_in).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

#[test]
fn the_volume_has_every_file_of_the_configuration_and_listeners_are_on_loopback() {
    let mut seen = 0;
    for entry in fs::read_dir(folder()).unwrap() {
        let text = fs::read_to_string(entry.unwrap().path()).unwrap();
        let mut bind_proxy: BindProxy = stored(text.rsplit("\n---\n").next().unwrap());
        bind_proxy.spec.mode = Mode::Sidecar;
        let proxy = match judge(&bind_proxy, &all_there(&bind_proxy)) {
            Ok(proxy) => proxy,
            Err(refusal) => {
                assert!(refusal.message.starts_with("remove spec."), "{refusal}");
                continue;
            }
        };
        let volume = sidecar(&proxy, "config").volume;
        let sources = volume["projected"]["sources"].as_array().unwrap().iter();
        let items = sources.flat_map(|source| source.as_object().unwrap().values().next().unwrap()["items"].as_array());
        let files: BTreeSet<&str> = items.flatten().map(|item| item["path"].as_str().unwrap()).collect();
        let file: Value = serde_saphyr::from_str(&proxy.configuration.text).unwrap();
        assert!(paths_in(&file).iter().all(|path| files.contains(path)), "{file} needs more than {files:?}");
        let listeners = file["listeners"].as_array().unwrap();
        assert!(listeners.iter().all(|it| it["address"].as_str().unwrap().starts_with("127.0.0.1:")), "{file}");
        seen += 1;
    }
    assert!(seen >= 25, "{seen}");
}

#[test]
fn fields_that_do_not_apply_to_sidecars_are_rejected_by_name() {
    for (text, field) in [
        ("replicas: 2", "replicas"),
        ("service: {type: NodePort}", "service"),
        ("podDisruptionBudget: {}", "podDisruptionBudget"),
        ("statusPage: {enabled: true}", "statusPage"),
        ("networkPolicy: {enabled: true}", "networkPolicy"),
        ("listeners: [{name: a, port: 389, proxyProtocol: {mode: V2}}]", "listeners[].proxyProtocol"),
        ("serverTLS: {certManager: {issuerRef: {name: a}}}", "serverTLS.certManager"),
        ("rollout: {type: OnDelete}", "rollout.type"),
        ("drain: {preStopSeconds: 1}", "drain.preStopSeconds"),
        ("pod: {runtimeClassName: gvisor}", "pod.runtimeClassName"),
        ("image: {repository: example.org/other}", "image.repository"),
    ] {
        let refusal = wiki(text).expect_err(text);
        assert!(refusal.message.starts_with(&format!("remove spec.{field} with mode Sidecar")), "{refusal}");
    }
    wiki("rollout: {requireDirectory: false}, drain: {timeoutSeconds: 5}, pod: {resources: {}}").unwrap();
}

#[test]
fn the_sidecar_delays_its_application_until_ready_and_is_selected_by_its_label() {
    let proxy = wiki("monitoring: {podMonitor: {enabled: true}}").unwrap();
    assert_eq!(proxy.configuration.warnings, [""; 0]);
    let container = sidecar(&proxy, "config").container;
    assert_eq!(container["startupProbe"]["httpGet"]["path"], "/readyz?requireDirectory=true");
    assert_eq!((&container["readinessProbe"], &container["restartPolicy"]), (&Value::Null, &json!("Always")));
    assert_eq!(container["resources"]["limits"]["memory"], "512Mi");

    let objects = build_for_sidecars(&proxy).unwrap();
    let label = json!({"bindproxy.io/sidecar": "wiki"});
    for service in [json!(objects.peers_service), json!(objects.any_peer_service)] {
        assert_eq!(
            (&service["spec"]["selector"], &service["spec"]["publishNotReadyAddresses"]),
            (&label, &json!(true))
        );
        assert!(service["metadata"]["name"].as_str().unwrap().starts_with("wiki-sidecar-"));
    }
    let monitor = &json!(objects.pod_monitor)["spec"];
    assert_eq!(monitor["selector"]["matchLabels"], label);
    assert_eq!(monitor["podMetricsEndpoints"][0]["port"], container["ports"][0]["name"]);
}

#[test]
fn only_a_change_that_needs_a_restart_gives_the_sidecar_a_new_revision() {
    let revision = |more: &str| {
        let proxy = wiki(more).unwrap();
        let mut config_map = build_for_sidecars(&proxy).unwrap().config_map;
        make_room(&proxy, &mut config_map, &Ours::default()).unwrap();
        revision_of(&sidecar(&proxy, &config_map.name_any())).unwrap().to_owned()
    };
    assert_eq!(revision(""), revision("cache: {ttlSeconds: 1000}"));
    for more in ["listeners: [{name: a, port: 1389}]", "image: {tag: other}", "logging: {format: text}"] {
        assert_ne!(revision(""), revision(more), "{more}");
    }
}

#[test]
fn an_old_config_map_is_kept_and_gets_compatible_changes_while_it_is_mounted_or_recent() {
    let mut ours = Ours::default();
    let mut names = Vec::new();
    for release in 0..15 {
        let proxy = wiki(&format!("image: {{tag: v{release}}}, cache: {{ttlSeconds: {}}}", 1000 + release)).unwrap();
        let mut wanted = build_for_sidecars(&proxy).unwrap().config_map;
        let earlier = make_room(&proxy, &mut wanted, &ours).unwrap();
        assert_eq!(earlier.kept.len() + earlier.unused.len(), ours.config_maps.len());
        names.push(wanted.name_any());
        if release == 0 {
            let sidecar = sidecar(&proxy, &wanted.name_any());
            let spec = json!({"containers": [], "initContainers": [sidecar.container], "volumes": [sidecar.volume]});
            let mut pod = serde_json::from_value(json!({"spec": spec})).unwrap();
            reduce(&mut pod);
            ours.pods.push(Arc::new(pod));
        }
        ours.config_maps = earlier.kept.into_iter().chain([wanted]).map(Arc::new).collect();
        for config_map in ours.config_maps.iter_mut().map(Arc::make_mut) {
            let age = names.iter().position(|name| *name == config_map.name_any()).unwrap();
            config_map.metadata.creation_timestamp = Some(Time(Timestamp::from_second(age as i64).unwrap()));
        }
    }
    let kept: BTreeSet<String> = ours.config_maps.iter().map(|it| it.name_any()).collect();
    assert_eq!(kept, names[..1].iter().chain(&names[4..]).cloned().collect());
    assert!(ours.config_maps.iter().all(|it| json!(it.data).to_string().contains("ttlSeconds: 1014")));
}

#[test]
fn a_sidecar_copied_to_another_namespace_is_up_to_date_only_if_the_spec_there_is_the_same() {
    let original = published(&wiki("").unwrap()).1;
    assert!(!original.container.to_string().contains("mail"), "{}", original.container);
    let is_current_elsewhere = |more: &str| {
        let upstreams = "upstreams: [{name: dc1, host: dc1.corp.example}]";
        let mut copy = stored(&format!("metadata: {{name: wiki}}\nspec: {{mode: Sidecar, {upstreams}, {more}}}"));
        copy.metadata.namespace = Some("staging".to_owned());
        is_current(revision_of(&original).unwrap(), &published(&judge(&copy, &all_there(&copy)).unwrap()).1)
    };
    assert!(is_current_elsewhere("") && is_current_elsewhere("cache: {ttlSeconds: 1000}"));
    for more in [
        "listeners: [{name: a, port: 1389}]",
        "cluster: {port: 7000}",
        "image: {tag: other}",
        "image: {pullSecrets: [{name: registry}]}",
        "directory: {credentialsSecretRef: {name: reader}}",
    ] {
        assert!(!is_current_elsewhere(more), "{more}");
    }
}

#[test]
fn pod_placement_options_apply_to_the_operators_member_pod_and_do_not_change_the_sidecar() {
    let proxy = wiki("pod: {labels: {team: a}, annotations: {mesh: b}, tolerations: [{operator: Exists}]}").unwrap();
    let template = &json!(member(&proxy, "config", &Ours::default()))["spec"]["template"];
    assert_eq!(
        (&template["metadata"]["labels"]["team"], &template["metadata"]["annotations"]["mesh"]),
        (&json!("a"), &json!("b"))
    );
    assert_eq!(template["spec"]["tolerations"], json!([{"operator": "Exists"}]));
    assert_eq!(published(&proxy), published(&wiki("").unwrap()));
}

#[test]
fn the_member_pod_uses_a_kustomize_generated_secret_only_in_place_of_its_original_secret() {
    let proxy =
        wiki("directory: {credentialsSecretRef: {name: ldap}}, cache: {keySecretRef: {name: ldap-key}}").unwrap();
    let own = json!(member(&proxy, "config", &Ours::default())).to_string();
    let generated = own.replace(r#""ldap-key""#, r#""ldap-key-2456789bcd""#);
    assert_ne!(own, generated);
    let ours = Ours { member: Some(Arc::new(serde_json::from_str(&generated).unwrap())), ..Ours::default() };
    assert_eq!(json!(member(&proxy, "config", &ours)).to_string(), generated);
}
