//! The sidecar that the injection policy writes, as far as it can be seen without an API server.

use serde_json::{Value, json};

use crate::helm::{Chart, Helm, objects, of_kind, only, root};

fn rendered(sets: &[&str]) -> Vec<Value> {
    let arguments: Vec<&str> =
        ["sidecarInjection.enabled=true"].iter().chain(sets).flat_map(|set| ["--set", *set]).collect();
    let arguments = [&arguments[..], &["--show-only", "templates/sidecar-injection.yaml"]].concat();
    objects(&Helm::Four.template(Chart::Operator, &arguments).unwrap_or_else(|error| panic!("{error}")))
}

/// Returns the sidecar container from the injection policy's CEL expression. Without its `dyn()` calls, a CEL literal
/// is JSON.
fn container(objects: &[Value]) -> Value {
    let policy = only(objects, "MutatingAdmissionPolicy");
    let expression = policy["spec"]["mutations"][0]["jsonPatch"]["expression"].as_str().unwrap();
    let start =
        expression.find("/spec/initContainers/0\", value: ").unwrap() + "/spec/initContainers/0\", value: ".len();
    let end = start + expression[start..].find(" }] + (").unwrap();
    let literal = expression[start..end].replace("dyn(", "").replace(')', "");
    serde_json::from_str(&literal).unwrap_or_else(|error| panic!("{error} in {literal}"))
}

/// Asserts that everything in `part` is also in `whole`.
fn assert_within(part: &Value, whole: &Value, at: &str) {
    match (part, whole) {
        (Value::Object(part), Value::Object(whole)) => {
            for (name, value) in part {
                assert_within(value, whole.get(name).unwrap_or(&Value::Null), &format!("{at}.{name}"));
            }
        }
        (Value::Array(part), Value::Array(whole)) => {
            assert_eq!(part.len(), whole.len(), "{at}");
            for (index, (part, whole)) in part.iter().zip(whole).enumerate() {
                assert_within(part, whole, &format!("{at}[{index}]"));
            }
        }
        (part, whole) => assert_eq!(part, whole, "{at}"),
    }
}

#[test]
fn the_sidecar_in_the_example_manifests_matches_the_injected_one() {
    let example = |name| objects(&std::fs::read_to_string(root().join("deploy/examples").join(name)).unwrap());
    let lone = only(&example("kubernetes/sidecar.yaml"), "Pod")["spec"]["initContainers"][0].clone();
    assert_within(&lone, &container(&rendered(&[])), "initContainers[0]");

    let wiki = example("sidecars/wiki.yaml");
    let mut member = only(&wiki, "Deployment")["spec"]["template"]["spec"]["initContainers"][0].clone();
    assert_eq!(member["volumeMounts"].as_array_mut().unwrap().pop().unwrap()["name"], "bindproxy-secret");
    assert_eq!(member["env"].as_array_mut().unwrap().pop().unwrap()["name"], "BINDPROXY_LOOPBACK_TOKEN");
    let lifecycle = member.as_object_mut().unwrap().remove("lifecycle");
    assert_eq!(lifecycle, Some(json!({"preStop": {"sleep": {"seconds": 15}}})));
    assert_eq!(member, lone);
}

#[test]
fn the_injected_sidecar_is_configured_by_the_chart_values() {
    let own = container(&rendered(&["proxyImage.tag=v1,proxyImage.pullPolicy=Never"]));
    assert_eq!((&own["image"], &own["imagePullPolicy"]), (&json!("ghcr.io/bindproxy/bindproxy:v1"), &json!("Never")));
    let other = container(&rendered(&[
        "sidecarInjection.image.repository=example.org/p,sidecarInjection.image.tag=v2,sidecarInjection.image.pullPolicy=Always",
        "sidecarInjection.adminPort=9999,sidecarInjection.startupSeconds=7",
        "sidecarInjection.resources.limits.memory=1Gi",
    ]));
    assert_eq!((&other["image"], &other["imagePullPolicy"]), (&json!("example.org/p:v2"), &json!("Always")));
    assert_eq!(
        other["startupProbe"],
        json!({"httpGet": {"path": "/readyz?requireDirectory=true", "port": 9999}, "periodSeconds": 1, "failureThreshold": 7})
    );
    assert_eq!(other["ports"][0]["containerPort"], 9999);
    assert_eq!(other["resources"]["limits"]["memory"], "1Gi");

    let objects = rendered(&["sidecarInjection.failurePolicy=Ignore,sidecarInjection.defaultConfigMap=ldap"]);
    let policy = only(&objects, "MutatingAdmissionPolicy");
    assert_eq!(policy["spec"]["failurePolicy"], "Ignore");
    assert!(policy["spec"]["variables"][0]["expression"].as_str().unwrap().ends_with(": \"ldap\""));
    let binding = only(&objects, "MutatingAdmissionPolicyBinding");
    assert_eq!(binding["spec"]["policyName"], policy["metadata"]["name"]);
}

#[test]
fn the_injection_policy_uses_the_beta_api_only_if_the_cluster_lacks_the_stable_one() {
    let [stable, beta] = ["admissionregistration.k8s.io/v1", "admissionregistration.k8s.io/v1beta1"];
    for helm in Helm::ALL {
        for (served, expected) in [(&[beta][..], beta), (&[beta, stable], stable)] {
            let apis: Vec<String> =
                served.iter().map(|api| format!("--api-versions={api}/MutatingAdmissionPolicy")).collect();
            let mut arguments = vec!["--set", "sidecarInjection.enabled=true"];
            arguments.extend(apis.iter().map(String::as_str));
            let objects = objects(&helm.template_without_apis(Chart::Operator, &arguments).unwrap());
            for kind in ["MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"] {
                let versions: Vec<_> = of_kind(&objects, kind).iter().map(|object| &object["apiVersion"]).collect();
                assert_eq!(versions, [expected; 2], "{helm:?}");
            }
        }
    }
}
