//! Scenario 23, second half: what a person or another controller changes in the operator's objects.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Secret, Service};
use kube::ResourceExt as _;
use serde_json::Value;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::{Clients, Namespace, Upstream, with_namespace};

/// The operator restores its own fields and keeps those of others, and `kubectl rollout restart` restarts the pods. A
/// restore from a backup keeps the pods.
#[test]
fn the_operator_restores_its_own_fields_and_keeps_those_of_others() {
    with_namespace("manual", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("manual", "right");
        let spec = format!("replicas: 2\nrollout: {{minReadySeconds: 1}}\nupstreams: [{}]", directory.clear("dc1"));
        let proxies = namespace.bind_proxy("corp", &spec);
        proxies.ready();
        let before = proxies.incarnations();
        let done = |arguments: &[&str]| drop(namespace.must(arguments));
        let set = || namespace.get::<StatefulSet>("corp").expect("the StatefulSet");

        // Add fields that the operator does not own.
        done(&["annotate", "statefulset", "corp", "example.net/note=mine"]);
        done(&["label", "service", "corp", "team=directory"]);
        done(&["annotate", "configmap", "corp-config", "example.net/note=mine"]);

        // Make the change as `kubectl edit` does: as another field manager, which then owns the field.
        let edited = set().metadata.generation;
        done(&["patch", "statefulset", "corp", "--patch", "{\"spec\": {\"replicas\": 1}}"]);
        proxies.until("two replicas again", PATIENCE, || {
            let set = set();
            (set.metadata.generation > edited && set.spec.as_ref()?.replicas == Some(2)).then_some(())
        });
        proxies.ready();
        assert_eq!(proxies.incarnations()[0], before[0], "the first pod has gone on running");

        done(&[
            "patch",
            "configmap",
            "corp-config",
            "--type=merge",
            "--patch",
            "{\"data\": {\"bindproxy.yaml\": \"nonsense\"}}",
        ]);
        proxies.until("the ConfigMap as it was", PATIENCE, || {
            (namespace.get::<ConfigMap>("corp-config")?.data?["bindproxy.yaml"] != "nonsense").then_some(())
        });
        proxies.condition("ConfigApplied", "True");
        done(&["delete", "service", "corp-peers"]);
        proxies.until("the deleted Service", PATIENCE, || namespace.get::<Service>("corp-peers"));

        assert_eq!(set().annotations().get("example.net/note").map(String::as_str), Some("mine"));
        let service = namespace.get::<Service>("corp").expect("the Service");
        assert_eq!(service.labels().get("team").map(String::as_str), Some("directory"));
        let config = namespace.get::<ConfigMap>("corp-config").expect("the ConfigMap");
        assert_eq!(config.annotations().get("example.net/note").map(String::as_str), Some("mine"));

        let service = proxies.service(389);
        // `kubectl rollout restart` writes an annotation into the pod template.
        let logins = Clients::at(vec![service], &user, "right").count(2).connecting_anew().retrying().start();
        let before = proxies.incarnations();
        done(&["rollout", "restart", "statefulset", "corp"]);
        done(&["rollout", "status", "statefulset", "corp", "--timeout=120s"]);
        proxies.ready();
        let after = proxies.incarnations();
        assert!(after.iter().zip(&before).all(|(after, before)| after.1 != before.1), "{before:?} {after:?}");
        let template = set().spec.expect("a spec").template.metadata.expect("metadata of the template");
        let restarted = template.annotations.unwrap_or_default();
        assert!(restarted.contains_key("kubectl.kubernetes.io/restartedAt"), "{restarted:?}");
        let log = logins.stop();
        println!("{log}");
        log.expect_only(0);
        assert_eq!(login(service, &user, "right"), Outcome::Code(0));
        proxies.condition("Progressing", "False");

        // Change the Service's port only after the logins have ended, because kube-proxy may still apply the wrong port
        // after the operator has restored the Service.
        let edit = "{\"spec\": {\"ports\": [{\"name\": \"ldap\", \"port\": 389, \"targetPort\": 1}]}}";
        done(&["patch", "service", "corp", "--patch", edit]);
        proxies.until("the Service as it was", PATIENCE, || {
            format!("{:?}", namespace.get::<Service>("corp")?.spec).contains("String(\"ldap\")").then_some(())
        });

        restored(namespace, &spec);
    });
}

/// A restore from a backup gives the BindProxy another UID, and creates its objects without an owner and as another
/// field manager.
fn restored(namespace: &Namespace, spec: &str) {
    let before = namespace.proxies("corp").incarnations();
    let secret = || namespace.get::<Secret>("corp-cluster").and_then(|secret| secret.data).expect("the Secret");
    let keys = secret();
    namespace.must(&["delete", "bindproxy", "corp", "--cascade=orphan"]);
    for kind in ["statefulset", "service"] {
        let mut saved: Value =
            serde_json::from_str(&namespace.must(&["get", kind, "corp", "-o", "json"])).expect("JSON");
        let Value::Object(metadata) = &mut saved["metadata"] else { panic!("no metadata") };
        metadata.retain(|field, _| ["name", "labels", "annotations"].contains(&field.as_str()));
        namespace.must(&["delete", kind, "corp", "--cascade=orphan"]);
        namespace.apply(&saved.to_string());
    }

    let proxies = namespace.bind_proxy("corp", spec);
    proxies.scale(3);
    proxies.ready();
    assert_eq!(proxies.incarnations()[..2], before, "the pods have gone on running");
    assert!(secret() == keys, "the keys were replaced");
    let kinds = "statefulsets,services,configmaps,serviceaccounts,poddisruptionbudgets";
    let owners = "jsonpath={range .items[*]}{.metadata.ownerReferences[*].uid};{end}";
    let owners = namespace.must(&["get", kinds, "--selector", "app.kubernetes.io/instance=corp", "-o", owners]);
    assert_eq!(owners.trim(), format!("{};", proxies.get().uid().expect("a UID")).repeat(7));

    // The operator removes fields that the spec no longer has, although the restore from backup wrote them. It also
    // removes the StatefulSet's rollout partition when the rollout type becomes OnDelete.
    let canary = r#"{"spec": {"updateStrategy": {"rollingUpdate": {"partition": 2}}}}"#;
    namespace.must(&["patch", "statefulset", "corp", "--patch", canary]);
    proxies.patch("spec: {rollout: {type: OnDelete}, listeners: [{name: ldap, port: 1389, tls: Disabled}]}");
    proxies.reason("Progressing", "False", "WaitingForDelete");
    proxies.condition("Accepted", "True");
    let ports =
        |kind: &str, path: &str| namespace.must(&["get", kind, "corp", "-o", &format!("jsonpath={{.spec.{path}}}")]);
    assert_eq!(ports("service", "ports[*].port"), "1389");
    assert!(!ports("statefulset", "template.spec.containers[0].ports[*].containerPort").contains("3389"));
    assert_eq!(proxies.incarnations()[..2], before);
}
