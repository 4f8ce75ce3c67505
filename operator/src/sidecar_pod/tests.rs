use serde_json::{Value, json};

use super::remedy::{how_to_leave_host_network, how_to_start_first, how_to_update};
use super::*;
use crate::crd::{ObjectName, Sidecar};

fn reduced(annotations: &Value, sidecars: &Value) -> Pod {
    let owner =
        json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "wiki-5d4", "uid": "1", "controller": true});
    let mut pod = serde_json::from_value(json!({
        "metadata": {
            "name": "wiki-5d4-x", "namespace": "mail", "annotations": annotations, "ownerReferences": [owner],
            "labels": {"pod-template-hash": "5d4", "bindproxy.io/sidecar": "wiki", "team": "private"},
        },
        "spec": {
            "initContainers": sidecars,
            "containers": [{"name": "wiki", "env": [{"name": "PASSWORD", "value": "private"}]}],
            "volumes": [{"name": "bindproxy-files", "projected": {"sources": [{"configMap": {"name": "c"}}]}}],
        },
        "status": {
            "conditions": [{"type": "Ready", "status": "False"}],
            "initContainerStatuses": [{"name": "bindproxy", "ready": true, "image": "", "imageID": "", "restartCount": 0}],
        },
    }))
    .unwrap();
    reduce(&mut pod);
    pod
}

#[test]
fn a_watched_pod_is_stripped_down_to_its_sidecar_and_counts_as_ready_if_the_sidecar_is_ready() {
    let sidecars = json!([{"name": "bindproxy", "env": [{"name": REVISION_VARIABLE, "value": "a1"}]}]);
    let pod = json!(reduced(&json!({"note": "private"}), &sidecars));
    assert!(!pod.to_string().contains("private"), "{pod}");
    assert_eq!(pod["metadata"]["labels"][REVISION_LABEL], "a1");
    assert_eq!(pod["spec"]["containers"], json!([{"name": "bindproxy"}]));
    assert_eq!(pod["spec"]["volumes"], json!([{"name": "config", "configMap": {"name": "c"}}]));
    assert_eq!(pod["status"]["conditions"][0]["status"], "True");
}

#[test]
fn a_manually_added_sidecar_is_ignored() {
    assert_eq!(reduced(&json!({}), &json!([{"name": "bindproxy"}])).spec.unwrap().containers, []);
}

#[test]
fn the_advised_sidecar_update_command_matches_the_injection_method_and_omits_unsafe_options() {
    let advice = |annotations| how_to_update(&reduced(&annotations, &json!([])), "wiki", &published());
    assert_eq!(advice(json!({})), "run `kubectl -n mail rollout restart deployment/wiki`");
    assert_eq!(
        advice(json!({INJECT_ANNOTATION: "--no-pre-stop"})),
        "run `kubectl -n mail patch deployment/wiki --patch \"$(kubectl bindproxy -n mail inject wiki --no-pre-stop)\"`"
    );
    let all = "--kind=statefulset --no-pre-stop --run-as-user=1000";
    assert!(advice(json!({INJECT_ANNOTATION: all})).contains(all));
    for foreign in ["; id", "--context=other", "--no-pre-stop -n other", "--kind=$(id)", "--no-pre-stop\nid"] {
        assert_eq!(advice(json!({INJECT_ANNOTATION: foreign})), advice(json!({})), "{foreign}");
    }
}

fn published() -> Sidecar {
    Sidecar { container: json!({}), volume: json!({}), image_pull_secrets: Vec::new() }
}

/// Returns the pod `db-0` of the StatefulSet `db`.
fn of_stateful_set(change: impl FnOnce(&mut Value)) -> Pod {
    let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "1", "controller": true});
    let mut pod = json!({
        "metadata": {"name": "db-0", "namespace": "mail", "ownerReferences": [owner]},
        "spec": {"containers": [], "initContainers": [{"name": "bindproxy"}], "serviceAccountName": "db"},
        "status": {"conditions": [{"type": "ContainersReady", "status": "True"}]},
    });
    change(&mut pod);
    let mut pod = serde_json::from_value(pod).unwrap();
    reduce(&mut pod);
    pod
}

#[test]
fn the_sidecar_update_advice_for_an_unready_stateful_set_pod_ends_with_deleting_the_pod() {
    let advice = |is_ready: &str, annotations: Value| {
        let pod = of_stateful_set(|pod| {
            pod["status"]["conditions"][0]["status"] = is_ready.into();
            pod["metadata"]["annotations"] = annotations;
        });
        how_to_update(&pod, "wiki", &published())
    };
    assert_eq!(advice("True", json!({})), "run `kubectl -n mail rollout restart statefulset/db`");
    assert_eq!(advice("False", json!({})), "run `kubectl -n mail delete pod db-0`");
    let patched = json!({INJECT_ANNOTATION: "--kind=statefulset"});
    assert!(advice("True", patched.clone()).ends_with("inject wiki --kind=statefulset)\"`"));
    assert!(advice("False", patched).ends_with("--kind=statefulset)\" && kubectl -n mail delete pod db-0`"));
}

#[test]
fn the_advised_inject_command_names_the_service_account_if_the_sidecar_has_pull_secrets() {
    let pod = of_stateful_set(|pod| pod["metadata"]["annotations"] = json!({INJECT_ANNOTATION: ""}));
    let private = Sidecar { image_pull_secrets: vec![ObjectName { name: "registry".to_owned() }], ..published() };
    assert!(how_to_update(&pod, "wiki", &private).contains("inject wiki --service-account=db)"));
    assert!(how_to_update(&pod, "wiki", &published()).contains("inject wiki)"));
}

#[test]
fn only_init_containers_of_the_template_count_as_running_before_the_sidecar() {
    let advice = |names: &[&str]| {
        how_to_start_first(&of_stateful_set(|pod| {
            pod["spec"]["initContainers"] = names.iter().map(|name| json!({"name": name})).collect();
            let fields = json!({"f:spec": {"f:initContainers": {r#"k:{"name":"migrate"}"#: {}}}});
            pod["metadata"]["managedFields"] = json!([{"manager": "kube-controller-manager", "fieldsV1": fields}]);
        }))
    };
    assert_eq!(advice(&["bindproxy", "migrate"]), None);
    assert_eq!(advice(&["istio-init", "bindproxy", "migrate"]), None);
    let late = advice(&["istio-init", "migrate", "bindproxy"]).unwrap();
    assert!(late.contains(r#""from":"/spec/template/spec/initContainers/1""#), "{late}");
}

#[test]
fn a_pod_that_uses_the_host_network_gets_advice_to_stop_using_it() {
    let advice =
        |uses_it: Value| how_to_leave_host_network(&of_stateful_set(|pod| pod["spec"]["hostNetwork"] = uses_it));
    assert_eq!(advice(true.into()).unwrap(), "remove hostNetwork or the sidecar from statefulset/db");
    assert_eq!((advice(false.into()), advice(Value::Null)), (None, None));
}
