//! These tests have no real OpenShift. A ValidatingAdmissionPolicy imitates its rule for user and group IDs: the
//! security context constraint restricted-v2 fills in the IDs that a pod leaves out, and rejects those outside the
//! namespace's range.

use bindproxy_tests::wait;
use serde_json::{Value, json};

use crate::api_server::{NOTICE, Server, application, injecting};
use crate::helm::{Chart, Helm, objects, only, root};

const FIRST_ID: i64 = 1_000_680_000;
const REFUSAL: &str = "must be in the range of the namespace";

/// Installs the imitation of OpenShift's rule for user and group IDs, and returns the label that enables it in a
/// namespace.
fn demanding_the_range(server: &mut Server, name: &str) -> String {
    let name = format!("{name}-{}", std::process::id());
    let in_range =
        |of: &str, id: &str| format!("{of}.?securityContext.?{id}.orValue({FIRST_ID}) / 10000 == {FIRST_ID} / 10000");
    let rules = [
        in_range("object.spec", "runAsUser"),
        in_range("object.spec", "fsGroup"),
        format!("object.spec.containers.all(c, {})", in_range("c", "runAsUser")),
        format!("object.spec.?initContainers.orValue([]).all(c, {})", in_range("c", "runAsUser")),
    ];
    let pods = json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]});
    let policy = json!({
        "matchConstraints": {"resourceRules": [pods], "namespaceSelector": {"matchLabels": {&name: "enabled"}}},
        "validations": rules.map(|rule| json!({"expression": rule, "message": REFUSAL})),
    });
    let binding = json!({"policyName": name, "validationActions": ["Deny"]});
    for (kind, spec) in [("ValidatingAdmissionPolicy", policy), ("ValidatingAdmissionPolicyBinding", binding)] {
        let object = json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec});
        server.made.push((kind, name.clone()));
        server.kubectl(&["create", "-f", "-"], &object.to_string()).unwrap();
    }
    format!("{name}=enabled")
}

/// Returns a namespace with these further labels, once OpenShift's rule for user and group IDs is enforced there.
fn namespace_with_range(server: &mut Server, name: &str, labels: &[&str]) -> String {
    let range = demanding_the_range(server, name);
    let namespace =
        server.namespace(name, &[&[&range, "pod-security.kubernetes.io/enforce=restricted"], labels].concat());
    wait::until_true("a user outside the range to be refused", NOTICE, || {
        server.admitted(&namespace, &application(json!({}))).is_err_and(|error| error.contains(REFUSAL))
    });
    namespace
}

#[test]
#[cfg_attr(lacks = "cluster", ignore = "needs a cluster")]
fn operator_proxy_and_sidecar_pods_are_admitted_under_the_openshift_rule_for_user_ids() {
    let mut server = Server::new();
    let namespace = namespace_with_range(&mut server, "range", &[]);

    let file = |path: &str| objects(&std::fs::read_to_string(root().join(path)).unwrap());
    let chart = objects(&Helm::Four.template(Chart::Operator, &["--set", "tests.ldap={corp.mail.svc:389}"]).unwrap());
    let (proxies, example) =
        (file("operator/tests/golden/minimal.yaml"), file("deploy/examples/kubernetes/sidecar.yaml"));
    for (name, template) in [
        ("operator", &only(&chart, "Deployment")["spec"]["template"]),
        ("helm-test", only(&chart, "Pod")),
        ("proxy", &only(&proxies, "StatefulSet")["spec"]["template"]),
        ("sidecar-by-hand", only(&example, "Pod")),
    ] {
        let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": template["spec"]});
        pod["spec"]["serviceAccountName"] = json!("default");
        server.admitted(&namespace, &pod).unwrap_or_else(|error| panic!("{name}: {error}"));
    }
}

#[test]
#[cfg_attr(lacks = "injection", ignore = "needs a cluster that can inject sidecars")]
fn an_injected_sidecar_is_admitted_under_the_openshift_rule_for_user_ids() {
    let mut server = Server::new();
    let inject = injecting(&mut server, "inject-range");
    let namespace = namespace_with_range(&mut server, "range-injected", &[&inject]);
    for user in [Value::Null, json!(FIRST_ID)] {
        let mut pod = application(json!({}));
        pod["spec"]["securityContext"]["runAsUser"] = user;
        wait::until_true("the sidecar", NOTICE, || {
            server.admitted(&namespace, &pod).unwrap()["spec"]["initContainers"][0]["name"] == "bindproxy"
        });
    }
}
