//! The operator's RBAC permissions, with and without `watchNamespaces`.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::helm::{Chart, Helm, NAMESPACE, objects, of_kind, only, value_files};

fn rendered(sets: &[&str]) -> Vec<Value> {
    let arguments: Vec<&str> = sets.iter().flat_map(|set| ["--set", *set]).collect();
    objects(&Helm::Four.template(Chart::Operator, &arguments).unwrap_or_else(|error| panic!("{error}")))
}

fn texts(value: &Value) -> Vec<&str> {
    value.as_array().into_iter().flatten().map(|text| text.as_str().unwrap()).collect()
}

/// Returns the rules as `group/resource verb`, except the roles for users, which are marked for aggregation.
fn rights(objects: &[Value], kind: &str) -> BTreeSet<String> {
    of_kind(objects, kind)
        .into_iter()
        .filter(|role| !role["metadata"]["labels"].to_string().contains("rbac.authorization.k8s.io/aggregate-to"))
        .flat_map(|role| role["rules"].as_array().unwrap().iter())
        .flat_map(|rule| {
            let mut all = Vec::new();
            for group in texts(&rule["apiGroups"]) {
                for resource in texts(&rule["resources"]) {
                    all.extend(texts(&rule["verbs"]).iter().map(|verb| format!("{group}/{resource} {verb}")));
                }
            }
            all
        })
        .collect()
}

#[test]
fn the_operator_may_create_secrets_but_never_read_them() {
    for sets in [&[][..], &["watchNamespaces={mail}"]] {
        let objects = rendered(sets);
        let all: BTreeSet<String> = ["Role", "ClusterRole"].iter().flat_map(|kind| rights(&objects, kind)).collect();
        let secrets: Vec<&String> = all.iter().filter(|right| right.contains("secrets")).collect();
        assert_eq!(secrets, ["/secrets create"]);
        assert!(all.iter().all(|right| !right.contains('*')), "a wildcard: {all:?}");
        // RBAC rules with these words would let the operator escalate its own privileges.
        for word in ["rbac.authorization.k8s.io", "escalate", "bind", "impersonate", "serviceaccounts/token", "exec"] {
            assert!(all.iter().all(|right| !right.split([' ', '/']).any(|part| part == word)), "{word}: {all:?}");
        }
        assert!(all.contains("bindproxy.io/bindproxies watch") && !all.contains("bindproxy.io/bindproxies patch"));
    }
}

#[test]
fn with_watch_namespaces_no_permission_is_cluster_wide() {
    let objects = rendered(&["watchNamespaces={mail,wiki}"]);
    for kind in ["ClusterRole", "ClusterRoleBinding"] {
        assert_eq!(of_kind(&objects, kind), Vec::<&Value>::new());
    }
    // With `watchNamespaces`, the operator gets the otherwise cluster-wide permissions in exactly those namespaces,
    // plus the leader election Lease in its own namespace.
    let cluster_wide = rights(&rendered(&[]), "ClusterRole");
    for namespace in ["mail", "wiki"] {
        let here: Vec<Value> =
            objects.iter().filter(|object| object["metadata"]["namespace"] == namespace).cloned().collect();
        assert_eq!(rights(&here, "Role"), cluster_wide);
        let [binding] = of_kind(&here, "RoleBinding")[..] else { panic!("{here:?}") };
        assert_eq!(binding["subjects"][0]["namespace"], NAMESPACE);
    }
    let at_home: Vec<Value> =
        objects.iter().filter(|object| object["metadata"]["namespace"] == NAMESPACE).cloned().collect();
    let leases = ["create", "get", "patch", "update"].map(|verb| format!("coordination.k8s.io/leases {verb}"));
    assert_eq!(rights(&at_home, "Role"), BTreeSet::from(leases));
}

#[test]
fn disabling_an_rbac_value_removes_its_permissions() {
    let all = rights(&rendered(&[]), "ClusterRole");
    // RBAC cannot express the value `externalServices`, so the operator enforces it itself.
    for (value, groups) in [
        ("monitoring", &["monitoring.coreos.com"][..]),
        ("certManager", &["cert-manager.io"]),
        ("networkPolicies", &["networking.k8s.io"]),
        ("externalServices", &[]),
    ] {
        let objects = rendered(&[&format!("rbac.{value}=false")]);
        let less = rights(&objects, "ClusterRole");
        let gone: BTreeSet<&str> = all.difference(&less).map(|right| right.split('/').next().unwrap()).collect();
        assert_eq!(gone, groups.iter().copied().collect(), "{value}");
        let arguments = &only(&objects, "Deployment")["spec"]["template"]["spec"]["containers"][0]["args"];
        assert!(texts(arguments).contains(&format!("--withheld-rights={value}").as_str()), "{value}: {arguments}");
    }
    for kind in ["Role", "ClusterRole", "RoleBinding", "ClusterRoleBinding"] {
        assert_eq!(of_kind(&rendered(&["rbac.create=false"]), kind), Vec::<&Value>::new());
    }
    assert_eq!(of_kind(&rendered(&["rbac.aggregateClusterRoles=false"]), "ClusterRole").len(), 1);
    assert_eq!(of_kind(&rendered(&["operator.leaderElection.enabled=false"]), "Role"), Vec::<&Value>::new());
}

#[test]
fn every_rbac_rule_states_its_reason() {
    for values in value_files() {
        let manifests = Helm::Four.template(Chart::Operator, &["-f", crate::helm::path(&values)]).unwrap();
        let lines: Vec<&str> = manifests.lines().collect();
        for (at, line) in lines.iter().enumerate().filter(|(_, line)| line.trim_start().starts_with("- apiGroups: [")) {
            let admission = lines[..at].iter().rev().take(2).any(|line| line.trim() == "resourceRules:");
            let commented = lines[at - 1].trim_start().starts_with('#');
            // The second RBAC rule on Leases shares the comment that gives the reason for the first.
            let shared = line.contains("coordination.k8s.io") && lines[at - 1].contains("create");
            assert!(admission || commented || shared, "no reason above `{line}`");
        }
    }
}
