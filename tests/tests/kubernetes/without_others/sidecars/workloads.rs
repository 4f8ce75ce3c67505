//! Makes mistakes in workloads, and follows the advice in the BindProxy's status conditions.

use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{Namespace, alone_with_namespace, injection};
use bindproxy_tests::slapd::Slapd;

use super::managed::{PRIVILEGED, policy};
use super::wiki::{Setup, Wiki};
use crate::sidecar::restricted;

const WAIT: &str = "trap 'exit 0' TERM; sleep 3600 & wait";

#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "own_cluster", lacks = "injection"),
    ignore = "takes minutes on our own cluster, which must inject sidecars: make e2e-full"
)]
fn the_advice_in_the_status_repairs_a_stateful_set_with_an_injected_sidecar_and_a_missing_secret() {
    alone_with_namespace("sidecars-set-label", |namespace| {
        let _policy = policy(namespace, injection::version().expect("a cluster that injects"));
        let wiki = with_bind_proxy(namespace);
        let mut set = workload("StatefulSet");
        set["spec"]["template"]["metadata"]["labels"]["bindproxy.io/sidecar"] = "wiki".into();
        namespace.apply(&set.to_string());
        misspell_the_secret(&wiki);

        // Injected init containers are not in the managed fields. The warning about init containers relies on this to
        // ignore those of a service mesh.
        let pod = namespace.get::<Pod>("wiki-0").unwrap();
        let managed = json!(pod.metadata.managed_fields).to_string();
        assert!(managed.contains("f:containers") && !managed.contains("f:initContainers"), "{managed}");
    });
}

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "takes minutes on our own cluster: make e2e-full")]
fn the_advice_in_the_status_repairs_a_stateful_set_with_a_patched_in_sidecar_and_a_missing_secret() {
    alone_with_namespace("sidecars-set-patch", |namespace| {
        let wiki = with_bind_proxy(namespace);
        namespace.apply(&workload("StatefulSet").to_string());
        wiki.shell(r#"kubectl patch statefulset/wiki --patch "$(kubectl bindproxy inject wiki --kind=StatefulSet)""#);
        misspell_the_secret(&wiki);
    });
}

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "takes minutes on our own cluster: make e2e-full")]
fn an_init_container_after_the_sidecar_and_host_network_are_reported_with_their_fix() {
    alone_with_namespace("sidecars-misplaced", |namespace| {
        let wiki = with_bind_proxy(namespace);
        let proxies = namespace.proxies("wiki");
        namespace.apply(&workload("Deployment").to_string());
        wiki.shell(r#"kubectl patch deployment/wiki --patch "$(kubectl bindproxy inject wiki --no-pre-stop)""#);
        let change = |spec: Value| {
            let patch = json!({"spec": {"template": {"spec": spec}}});
            namespace.must(&["patch", "deployment/wiki", "--patch", &patch.to_string()]);
        };
        let available = || proxies.condition_now("Available").unwrap().message;
        let warning = |part: &str| proxies.until(part, PATIENCE, || Some(available()).filter(|it| it.contains(part)));
        wiki.wait_for_rollout();

        let mut login =
            restricted(&format!("ldapwhoami -x -H ldap://127.0.0.1:3389 -D {} -w right", Slapd::dn("alice")));
        login["name"] = "migrate".into();
        change(json!({"initContainers": [login]}));
        let late = warning("an init container runs before the sidecar");
        assert!(wiki.shell("kubectl bindproxy status || true").contains("before the sidecar"));
        wiki.follow_advice(&late);
        wiki.wait_for_rollout();
        proxies.until("no warning", PATIENCE, || (!available().contains("warning")).then_some(()));

        wiki.shell(&format!("kubectl label --overwrite namespace {} {PRIVILEGED}", namespace.name()));
        // Keep the pod from being scheduled, because this test must not use the nodes' ports.
        change(json!({"hostNetwork": true, "nodeSelector": {"example.org/node": "none"}}));
        assert!(warning("hostNetwork exposes").ends_with("remove hostNetwork or the sidecar from deployment/wiki"));
    });
}

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "needs our own cluster: make e2e-full")]
fn pods_cannot_make_the_operator_create_many_config_maps_or_overwrite_a_users_config_map() {
    alone_with_namespace("sidecars-restored", |namespace| {
        let wiki = with_bind_proxy(namespace);
        let proxies = namespace.proxies("wiki");
        let by_hand = "wiki-sidecar-config-ffffffff";
        namespace.config_map(by_hand, &[("bindproxy.yaml", "the user's")]);
        let patch: Value = serde_json::from_str(&wiki.shell("kubectl bindproxy inject wiki")).unwrap();
        let numbered = (0..15).map(|number| format!("wiki-sidecar-config-{number:08x}"));
        for name in numbered.chain([by_hand, "wiki-settings"].map(str::to_owned)).rev() {
            let mut pod = json!({"apiVersion": "v1", "kind": "Pod"});
            pod["metadata"] = json!({"name": name, "labels": {"bindproxy.io/sidecar": "wiki"}});
            pod["spec"] = patch["spec"]["template"]["spec"].clone();
            pod["spec"]["containers"] = json!([restricted("true")]);
            pod["spec"]["nodeSelector"] = json!({"example.org/node": "none"});
            pod["spec"]["volumes"][0]["projected"]["sources"][0]["configMap"]["name"] = name.into();
            namespace.apply(&pod.to_string());
        }
        proxies.until("all pods", PATIENCE, || (proxies.status().labeled_pods == Some(17)).then_some(()));
        let names: Vec<String> = namespace.list::<ConfigMap>().iter().map(|it| it.name_any()).collect();
        let restored = names.iter().filter(|name| name.starts_with("wiki-sidecar-config-0000000")).count();
        assert!((9..=10).contains(&restored) && !names.contains(&"wiki-settings".to_owned()), "{names:?}");
        assert_eq!(namespace.get::<ConfigMap>(by_hand).unwrap().data.unwrap()["bindproxy.yaml"], "the user's");
        assert_eq!(proxies.condition_now("Accepted").unwrap().status, "True");

        let table = namespace.must(&["get", "bp"]);
        let (heading, row) = table.split_once('\n').unwrap();
        assert!(row[heading.find("DESIRED").unwrap()..].starts_with("17 "), "{table}");
    });
}

pub(super) fn with_bind_proxy(namespace: &Namespace) -> Wiki<'_> {
    let wiki = Wiki::new(namespace, Setup::Inject);
    wiki.run("kubectl create configmap ldap-ca");
    wiki.run("kubectl apply -f bindproxy.yaml");
    wiki
}

pub(super) fn workload(kind: &str) -> Value {
    let labels = json!({"app": "wiki"});
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [restricted(WAIT)]}});
    let spec = json!({"replicas": 2, "selector": {"matchLabels": labels}, "template": template});
    json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "wiki"}, "spec": spec})
}

fn misspell_the_secret(wiki: &Wiki<'_>) {
    let proxies = wiki.namespace.proxies("wiki");
    let rollout = "kubectl rollout status statefulset/wiki --timeout=5m";
    wiki.shell(rollout);
    proxies.condition("Ready", "True");
    proxies.patch("spec: {directory: {credentialsSecretRef: {name: wiki-raeder}}}");
    wiki.follow_advice(&proxies.reason("Ready", "False", "ConfigPending").message);
    assert!(proxies.reason("ConfigApplied", "False", "MountFailed").message.contains("wiki-raeder"));

    wiki.shell("kubectl apply -f bindproxy.yaml");
    let stuck = proxies.reason("ConfigApplied", "False", "MountFailed").message;
    assert!(stuck.contains("delete pod wiki-1`"), "{stuck}");
    wiki.follow_advice(&stuck);
    wiki.shell(rollout);
    proxies.condition("Ready", "True");
    proxies.reason("Progressing", "False", "Complete");
}
