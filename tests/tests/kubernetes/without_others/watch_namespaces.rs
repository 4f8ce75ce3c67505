//! Scenario 22: an operator that watches one namespace leaves the others alone, and has no rights there. Also, from
//! scenario 7: what happens to a BindProxy whose namespace denies the operator something.

use k8s_openapi::api::authorization::v1::SubjectAccessReview;
use kube::api::{Api, PostParams};
use serde_json::{Value, json};

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::{RELEASE, SYSTEM};
use bindproxy_tests::kubernetes::{Namespace, Proxies, Upstream, alone_with_namespace, cluster};
use bindproxy_tests::wait;

/// Every RBAC rule that the operator's ServiceAccount has in a namespace that it watches.
const RIGHTS: [(&str, &[&str]); 16] = [
    ("bindproxies.bindproxy.io", &["get", "list", "watch"]),
    ("bindproxies.bindproxy.io/status", &["patch"]),
    ("statefulsets.apps", OWNED),
    ("services", OWNED),
    ("configmaps", OWNED),
    ("serviceaccounts", OWNED),
    ("poddisruptionbudgets.policy", OWNED),
    ("networkpolicies.networking.k8s.io", OWNED),
    ("pods", &["get", "list", "watch", "patch"]),
    ("secrets", &["create"]),
    ("events.events.k8s.io", &["create", "patch"]),
    ("events", &["list"]),
    ("leases.coordination.k8s.io", &[]),
    ("pods/exec", &[]),
    ("pods/log", &[]),
    ("serviceaccounts/token", &[]),
];
const OWNED: &[&str] = &["get", "list", "watch", "create", "patch", "delete"];
const ALL_NAMESPACES: &str = "";
/// All verbs that a permission could grant.
const VERBS: [&str; 8] = ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"];

#[test]
fn the_operator_neither_touches_nor_has_rights_in_other_namespaces() {
    alone_with_namespace("watched", |watched| {
        let other = Namespace::create(cluster(), "not-watched");
        let directory = Upstream::shared();
        let spec = format!("replicas: 1\nupstreams: [{}]", directory.clear("dc1"));
        let only = format!("watchNamespaces={{{}}}", watched.name());
        let installation = cluster().install_for_now(&["--set", &only]);

        let untouched = other.bind_proxy("corp", &spec);
        let proxies = watched.bind_proxy("corp", &spec);
        proxies.ready();
        // The BindProxy in the watched namespace is ready, so an operator that saw the one in the unwatched namespace
        // would have started on it by now.
        assert_eq!(untouched.status().observed_generation, Some(-1), "{:?}", untouched.status());
        for kind in ["statefulsets", "services", "secrets", "pods"] {
            let found = other.kubectl(&["get", kind, "-o", "name"]).output;
            assert!(found.is_empty(), "{found}");
        }

        let wrong: Vec<String> = [watched.name(), other.name(), "kube-system", ALL_NAMESPACES]
            .into_iter()
            .flat_map(|namespace| differences(namespace, namespace == watched.name()))
            .collect();
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
        for cluster_wide in ["nodes", "namespaces", "customresourcedefinitions.apiextensions.k8s.io"] {
            assert!(!may("get", cluster_wide, ALL_NAMESPACES), "get {cluster_wide}");
        }

        denied_and_allowed_again(watched);

        drop(installation);
        untouched.ready();
        other.delete();
    });
}

/// Returns the operator's permissions that differ from those in `RIGHTS`.
fn differences(namespace: &str, watched: bool) -> Vec<String> {
    let mut wrong = Vec::new();
    for (resource, verbs) in RIGHTS {
        for verb in VERBS {
            let expected = watched && verbs.contains(&verb);
            if may(verb, resource, namespace) != expected {
                wrong.push(format!("{verb} {resource} in {namespace:?}: expected {expected}"));
            }
        }
    }
    wrong
}

/// Asks the API server, as `kubectl auth can-i` does.
fn may(verb: &str, resource: &str, namespace: &str) -> bool {
    let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
    let (resource, group) = resource.split_once('.').unwrap_or((resource, ""));
    let review = json!({"metadata": {}, "spec": {
        "user": format!("system:serviceaccount:{SYSTEM}:{RELEASE}"),
        "groups": ["system:authenticated", "system:serviceaccounts", format!("system:serviceaccounts:{SYSTEM}")],
        "resourceAttributes":
            {"verb": verb, "group": group, "resource": resource, "subresource": subresource, "namespace": namespace},
    }});
    let review: SubjectAccessReview = serde_json::from_value(review).expect("a review");
    let answer = cluster().ask(Api::all(cluster().client()).create(&PostParams::default(), &review));
    answer.expect("an answer to the review").status.expect("a verdict").allowed
}

/// The permission to change StatefulSets is revoked. The status reports it, running pods are unaffected, and the
/// operator recovers when the permission is restored.
fn denied_and_allowed_again(namespace: &Namespace) {
    let proxies = Proxies::of(namespace, "corp");
    let before = proxies.incarnations();
    let role = namespace.kubectl(&["get", "role", RELEASE, "-o", "json"]);
    assert!(role.done, "{}", role.errors);
    let role: Value = serde_json::from_str(&role.output).expect("JSON");
    let rules = role["rules"].as_array().expect("rules").clone();
    let without: Vec<_> = rules
        .iter()
        .cloned()
        .map(|mut rule| {
            if rule["resources"] == json!(["statefulsets"]) {
                rule["verbs"] = json!(["get", "list", "watch"]);
            }
            rule
        })
        .collect();
    assert_ne!(rules, without);
    let set = |rules: &[Value]| {
        let patch = json!({"rules": rules}).to_string();
        let answer = namespace.kubectl(&["patch", "role", RELEASE, "--type=merge", "--patch", &patch]);
        assert!(answer.done, "{}", answer.errors);
    };
    set(&without);
    wait::until_true("the right to be gone", PATIENCE, || !may("patch", "statefulsets.apps", namespace.name()));
    proxies.scale(2);
    let told = proxies.reason("Accepted", "False", "PermissionDenied");
    assert!(told.message.contains("StatefulSet corp") && told.message.contains("statefulsets"), "{}", told.message);
    assert_eq!(proxies.incarnations(), before, "what ran goes on");

    set(&rules);
    proxies.condition("Accepted", "True");
    proxies.ready();
}
