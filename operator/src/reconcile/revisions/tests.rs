//! A BindProxy `corp` with two pods, changed step by step.

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use super::releases::RELEASE_ANNOTATION;
use super::*;
use crate::crd::BindProxy;
use crate::reconcile::build::build;
use crate::reconcile::dereference::References;
use crate::reconcile::validate::validate;
use crate::settings::Defaults;

fn proxy(change: &Value) -> ValidatedBindProxy {
    let mut spec = json!({"upstreams": [upstream("dc1", "first-ca")], "listeners": [{"name": "ldap", "port": 389}]});
    spec.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
    let metadata = json!({"name": "corp", "namespace": "mail", "uid": "8f6c", "generation": 1});
    let stored: BindProxy = serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap();
    validate(&stored, &Identity::of(&stored).unwrap(), &References::default(), &Defaults::for_test()).unwrap()
}

fn upstream(name: &str, secret: &str) -> Value {
    json!({"name": name, "host": format!("{name}.corp.example"), "tls": {"ca": {"kind": "Secret", "name": secret}}})
}

/// The objects stored in the simulated API server.
struct Cluster {
    ours: Ours,
    seconds: i64,
}

impl Cluster {
    fn running(spec: &Value) -> Self {
        let mut cluster = Self { ours: Ours::default(), seconds: 0 };
        cluster.apply(spec).unwrap();
        cluster.ours.pods = vec![cluster.new_pod(), cluster.new_pod()];
        cluster.complete();
        cluster
    }

    fn apply(&mut self, spec: &Value) -> Result<(), Refusal> {
        let proxy = proxy(spec);
        let mut objects = build(&proxy).unwrap();
        let now = Timestamp::from_second(self.seconds).unwrap();
        let Earlier { kept, unused } = make_room(&proxy, &mut objects, &self.ours, now)?;
        self.ours.config_maps.retain(|existing| !unused.contains(existing));
        self.seconds += 1;
        for mut written in kept.into_iter().chain([objects.config_map]) {
            written.metadata.creation_timestamp = Some(Time(now));
            if let Some(existing) = self.ours.config_map(&written.name_any()) {
                written.metadata.creation_timestamp.clone_from(&existing.metadata.creation_timestamp);
                let release = existing.annotations().get_key_value(RELEASE_ANNOTATION);
                written.annotations_mut().extend(release.map(|(key, value)| (key.clone(), value.clone())));
            }
            self.ours.config_maps.retain(|existing| existing.metadata.name != written.metadata.name);
            self.ours.config_maps.push(Arc::new(written));
        }
        let before = self.ours.stateful_set.as_ref().and_then(|set| set.status.clone()?.current_revision);
        let revision = format!("{:?}", template(&objects.stateful_set));
        let status = json!({"replicas": 2, "currentRevision": before, "updateRevision": revision});
        objects.stateful_set.status = serde_json::from_value(status).unwrap();
        self.ours.stateful_set = Some(Arc::new(objects.stateful_set));
        self.ours.client_service = objects.client_service.map(Arc::new);
        self.ours.network_policy = objects.network_policy.map(Arc::new);
        Ok(())
    }

    fn new_pod(&self) -> Arc<Pod> {
        let spec = &template(self.ours.stateful_set.as_ref().unwrap()).unwrap().spec;
        let status = json!({"conditions": [{"type": "Ready", "status": "True"}]});
        Arc::new(serde_json::from_value(json!({"metadata": {}, "spec": spec, "status": status})).unwrap())
    }

    fn replace(&mut self, pod: usize) {
        self.ours.pods[pod] = self.new_pod();
    }

    fn complete(&mut self) {
        self.ours.pods = vec![self.new_pod(), self.new_pod()];
        let status = Arc::make_mut(self.ours.stateful_set.as_mut().unwrap()).status.as_mut().unwrap();
        status.current_revision = status.update_revision.clone();
    }

    fn annotations(&mut self) -> &mut BTreeMap<String, String> {
        Arc::make_mut(&mut self.ours.config_maps[0]).annotations_mut()
    }

    fn file_of(&self, pod: usize) -> Value {
        let name = mounted_config_map(self.ours.pods[pod].spec.as_ref().unwrap()).unwrap();
        json!(config::review(config_text(self.ours.config_map(name).unwrap()).unwrap()).unwrap().config)
    }

    fn service_ports(&self) -> Value {
        let ports = self.ours.client_service.as_ref().unwrap().spec.as_ref().unwrap().ports.iter().flatten();
        ports.map(|port| json!([port.port, port.target_port])).collect()
    }
}

#[test]
fn an_old_pod_receives_only_the_changes_that_it_can_load() {
    let tls = json!({"secretRef": {"name": "web"}});
    let secure = json!({"serverTLS": tls, "listeners": [{"name": "ldaps", "port": 636, "tls": "LDAPS"}]});
    for (name, before, mut after) in [
        ("another volume", json!({}), json!({"upstreams": [upstream("dc1", "first-ca"), upstream("dc2", "typo")]})),
        ("another source of a volume", json!({}), {
            let mut moved = upstream("dc1", "second-ca");
            moved["host"] = "elsewhere.corp.example".into();
            json!({"upstreams": [moved]})
        }),
        ("another listener", json!({}), secure.clone()),
        ("a section that its listener needs is removed", secure.clone(), json!({})),
        ("an application at a new listener", json!({}), {
            let listeners = json!([{"name": "ldap", "port": 389}, {"name": "webmail", "port": 1389}]);
            json!({"listeners": listeners, "applications": [{"name": "Webmail", "listeners": ["webmail"]}]})
        }),
        ("another port for peers", json!({}), json!({"cluster": {"port": 7950}})),
        ("a later field", json!({}), json!({"image": {"tag": "next"}, "upstreamPolicy": {"reuseConnections": false}})),
        ("a later value", json!({}), json!({"image": {"tag": "next"}, "upstreamPolicy": {"strategy": "Affinity"}})),
    ] {
        let mut cluster = Cluster::running(&before);
        let mut expected = cluster.file_of(0);
        cluster.apply(&after).unwrap();
        cluster.replace(1);
        assert_eq!(cluster.file_of(0), expected, "{name}");
        assert_ne!(cluster.file_of(1), expected, "{name}");

        after["cache"] = json!({"ttlSeconds": 1000});
        cluster.apply(&after).unwrap();
        expected["cache"]["ttlSeconds"] = 1000.into();
        assert_eq!(cluster.file_of(0), expected, "{name}");
        assert_eq!(cluster.file_of(1)["cache"]["ttlSeconds"], 1000, "{name}");
        assert_eq!(cluster.new_pod(), cluster.ours.pods[1], "{name}");
    }
}

#[test]
fn neither_an_update_of_the_operator_nor_a_reverted_change_replaces_pods() {
    let mut cluster = Cluster::running(&json!({}));
    assert_eq!(cluster.ours.config_maps[0].name_any(), "corp-config");
    cluster.apply(&json!({})).unwrap();
    assert_eq!(cluster.new_pod(), cluster.ours.pods[0]);

    cluster.apply(&json!({"image": {"tag": "next"}})).unwrap();
    cluster.replace(1);
    cluster.apply(&json!({})).unwrap();
    assert_eq!(cluster.new_pod(), cluster.ours.pods[0]);
}

#[test]
fn a_config_map_is_deleted_when_no_pod_can_need_it() {
    let mut cluster = Cluster::running(&json!({}));
    for tag in ["a", "b", "c", "c"] {
        cluster.apply(&json!({"image": {"tag": tag}})).unwrap();
        cluster.replace(1);
    }
    let last = json!({"image": {"tag": "c"}});
    assert_eq!(cluster.ours.config_maps.len(), 2);
    cluster.replace(0);
    cluster.apply(&last).unwrap();
    assert!(cluster.ours.config_map("corp-config").is_some(), "a partition can bring its revision back");
    cluster.complete();
    cluster.apply(&last).unwrap();
    assert_eq!(cluster.ours.config_maps.len(), 1);
    cluster.file_of(0);
}

#[test]
fn a_spec_is_rejected_if_it_sets_a_field_that_the_pods_release_does_not_support() {
    let later = json!({"upstreamPolicy": {"reuseConnections": false}});
    let mut cluster = Cluster::running(&json!({}));
    cluster.annotations().insert(RELEASE_ANNOTATION.to_owned(), "9e9c3f5".to_owned());
    let message = cluster.apply(&later).unwrap_err().message;
    assert!(
        message.starts_with("spec.upstreamPolicy.reuseConnections is not known to the release 9e9c3f5"),
        "{message}"
    );

    let before = cluster.file_of(0);
    cluster.apply(&json!({"image": {"tag": "next"}, "upstreamPolicy": later["upstreamPolicy"]})).unwrap();
    assert_eq!(cluster.file_of(0), before);
}

#[test]
fn adding_an_entry_to_applications_replaces_no_pod_and_requires_a_release_that_supports_it() {
    let named = json!({"applications": [{"name": "Webmail", "listeners": ["ldap"], "hint": "grep {login} log"}]});
    let mut cluster = Cluster::running(&json!({}));
    assert!(cluster.file_of(0).get("applications").is_none());
    cluster.apply(&named).unwrap();
    assert_eq!(cluster.file_of(0)["applications"], named["applications"]);
    assert_eq!(cluster.new_pod(), cluster.ours.pods[0]);

    let mut pinned = Cluster::running(&json!({}));
    pinned.annotations().insert(RELEASE_ANNOTATION.to_owned(), "9e9c3f5".to_owned());
    let message = pinned.apply(&named).unwrap_err().message;
    assert!(message.starts_with("spec.applications is not known to the release 9e9c3f5"), "{message}");
}

#[test]
fn the_pods_release_is_derived_from_their_schema_version_or_the_config_map_annotation() {
    let own = config::CONFIG_SCHEMA;
    assert_eq!(
        [None, Some(11), Some(12), Some(own), Some(own + 1)].map(Release::of_schema),
        [None, None, Some(Release::FIRST), Some(Release::Own), Some(Release::Own)]
    );
    for release in [Release::FIRST, Release::Own] {
        assert_eq!(Release::named(&release.to_string()), Some(release));
    }
}

#[test]
fn old_pods_stay_endpoints_of_the_service() {
    let listeners = |all: &[(&str, i32)]| -> Value {
        json!({"listeners": all.iter().map(|(name, port)| json!({"name": name, "port": port})).collect::<Vec<_>>()})
    };
    for (after, meanwhile) in [
        (&[("clear", 389)][..], json!([[389, 3389]])),
        (&[("ldap", 1389)], json!([[1389, "ldap"]])),
        (&[("clear", 1389)], json!([[1389, "clear"], [389, "ldap"]])),
        (&[("ldap", 1389), ("clear", 389)], json!([[1389, "ldap"], [389, 3389]])),
        (&[("ldap", 389), ("more", 1389)], json!([[389, "ldap"], [1389, "more"]])),
    ] {
        let mut cluster = Cluster::running(&listeners(&[("ldap", 389)]));
        cluster.apply(&listeners(after)).unwrap();
        cluster.seconds += 5;
        for pod in [1, 0] {
            cluster.apply(&listeners(after)).unwrap();
            assert_eq!(cluster.service_ports(), meanwhile, "{after:?}");
            cluster.replace(pod);
        }
        cluster.apply(&listeners(after)).unwrap();
        assert_eq!(cluster.service_ports(), after.iter().map(|(name, port)| json!([port, name])).collect::<Value>());
    }
}

#[test]
fn a_renamed_port_has_endpoints_before_the_service_switches_to_it() {
    let mut cluster = Cluster::running(&json!({}));
    let mut seen = Vec::new();
    for _ in 0..7 {
        cluster.apply(&json!({"listeners": [{"name": "clear", "port": 389}]})).unwrap();
        let ports = cluster.ours.client_service.iter().flat_map(|service| &service.spec).flat_map(|spec| &spec.ports);
        seen.push(ports.flatten().map(|port| json!([port.name, port.port, port.target_port])).collect::<Value>());
    }
    assert_eq!(seen[..5], vec![json!([["ldap", 389, 3389], ["clear", 65535, 3389]]); 5]);
    assert_eq!(seen[5..], vec![json!([["clear", 389, 3389]]); 2]);
}

#[test]
fn the_network_policy_lets_old_pods_serve_until_they_are_replaced() {
    let policy = |network: &str| json!({"enabled": true, "upstreamCIDRs": [network]});
    let mut cluster = Cluster::running(&json!({"networkPolicy": policy("10.1.0.0/16")}));
    let after = json!({
        "networkPolicy": policy("10.2.0.0/16"),
        "upstreams": [upstream("dc2", "second-ca")],
        "listeners": [{"name": "ldap", "port": 1389}],
    });
    for has_old_pods in [true, true, false] {
        if !has_old_pods {
            cluster.complete();
        }
        cluster.apply(&after).unwrap();
        let rules = json!(cluster.ours.network_policy.as_deref()).to_string();
        let count = usize::from(has_old_pods);
        let found = ["10.1.0.0", "3389", "10.2.0.0", "1389"].map(|word| rules.matches(word).count());
        assert_eq!(found, [count, count, 1, 1], "{rules}");
    }
}
