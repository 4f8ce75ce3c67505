//! Third-party CRDs: those of the Prometheus operator and of cert-manager, as their projects publish them, without
//! their controllers. Only for a test that runs alone.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use kube::api::Api;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::Value;

use crate::{process, wait};

use super::cluster::{cluster, repository};
use super::kubectl::{kubectl, must};
use super::namespace::{LABEL, Namespace};

/// The CRDs whose objects the operator creates, each with the file that tests/cluster/build.sh provides.
const DEFINITIONS: [(&str, &str); 4] = [
    ("podmonitors.monitoring.coreos.com", "podmonitors.yaml"),
    ("servicemonitors.monitoring.coreos.com", "servicemonitors.yaml"),
    ("prometheusrules.monitoring.coreos.com", "prometheusrules.yaml"),
    ("certificates.cert-manager.io", "certificates.yaml"),
];
/// Selects all CRDs that tests have created, including tests that were killed.
const OURS: &str = "bindproxy.io/e2e=definitions";

/// The CRDs that a test has created. Dropping this deletes them, with all objects of their kinds.
#[derive(Debug)]
pub struct Definitions(());

/// Whether the cluster has one of the third-party CRDs although no test created it. That CRD is left in place, so a
/// test must not expect it to be missing.
pub fn any_foreign() -> bool {
    DEFINITIONS.iter().any(|(name, _)| is_foreign(name))
}

/// Creates the CRDs that the cluster lacks, and waits until they are served.
pub fn make() -> Definitions {
    let made = Definitions(());
    for (name, file) in DEFINITIONS {
        if is_foreign(name) {
            println!("{name} is there already, and not ours: it is used as it is");
            continue;
        }
        let path = path(file);
        let path = path.to_str().expect("UTF-8");
        // Apply server-side, because the CRD is too large for the annotation in which kubectl would keep a copy.
        must(&["apply", "--server-side", "-f", path]);
        must(&["label", "crd", name, OURS, "--overwrite"]);
    }
    for (name, _) in DEFINITIONS {
        // Just after a CRD is created, `kubectl wait` fails because it has no conditions yet.
        let established = ["wait", &format!("crd/{name}"), "--for=condition=Established", "--timeout=60s"];
        wait::until_true(name, Duration::from_secs(60), || kubectl(&established).done);
    }
    made
}

impl Definitions {
    /// Removes the CRDs now, and waits until they have gone.
    pub fn remove(self) {
        drop(self);
    }
}

impl Drop for Definitions {
    fn drop(&mut self) {
        let answer = kubectl(&["delete", "crd", "--selector", OURS, "--timeout=60s"]);
        assert!(answer.done || std::thread::panicking(), "{}", answer.errors);
    }
}

/// Whether this CRD exists although no test created it.
fn is_foreign(name: &str) -> bool {
    let label = format!("jsonpath={{.kind}} {{.metadata.labels.{}}}", LABEL.replace('.', "\\."));
    let found = must(&["get", "crd", name, "--ignore-not-found", "-o", &label]);
    !found.is_empty() && !found.ends_with(" definitions")
}

fn path(file: &str) -> PathBuf {
    let script = repository().join("tests/cluster/build.sh");
    let (built, told) = process::outcome(Command::new(&script).arg("definitions"));
    assert!(built.success(), "{told}");
    let (found, told) = process::outcome(Command::new(&script).args(["--path", file]));
    assert!(found.success(), "{told}");
    PathBuf::from(told.trim())
}

/// Returns an object of a third-party kind as the API server stores it, or `None` if it does not exist.
pub fn kept(namespace: &str, api_version: &str, kind: &str, name: &str) -> Option<Value> {
    let (group, version) = api_version.split_once('/').expect("a group and a version");
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
    let api: Api<DynamicObject> = Api::namespaced_with(cluster().client(), namespace, &resource);
    let found = cluster().ask(api.get_opt(name)).unwrap_or_else(|error| panic!("get {kind} {name}: {error}"));
    found.map(|object| serde_json::to_value(object).expect("JSON"))
}

/// Returns the path of every field of `wanted` that is missing or different in `kept`.
pub fn lost(wanted: &Value, kept: &Value) -> Vec<String> {
    fn compare(path: &str, wanted: &Value, kept: &Value, lost: &mut Vec<String>) {
        match (wanted, kept) {
            (Value::Object(wanted), Value::Object(_)) => {
                for (name, value) in wanted {
                    compare(&format!("{path}.{name}"), value, &kept[name], lost);
                }
            }
            (Value::Array(wanted), Value::Array(found)) if wanted.len() == found.len() => {
                for (index, value) in wanted.iter().enumerate() {
                    compare(&format!("{path}[{index}]"), value, &kept[index], lost);
                }
            }
            (wanted, kept) if wanted == kept => {}
            (wanted, kept) => lost.push(format!("{path}: wanted {wanted}, kept {kept}")),
        }
    }
    let mut found = Vec::new();
    compare("", wanted, kept, &mut found);
    found
}

/// Returns the object as the API server would store it, or an error if it has a field that the server does not know.
pub fn strictly(namespace: &Namespace, object: &Value) -> Result<Value, String> {
    let arguments = ["create", "--dry-run=server", "--validate=strict", "-o", "json", "-f", "-"];
    let answer = namespace.kubectl_with_input(&arguments, &object.to_string());
    if answer.done && answer.errors.is_empty() {
        Ok(serde_json::from_str(&answer.output).expect("JSON"))
    } else {
        Err(answer.errors)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::lost;

    #[test]
    fn comparing_two_objects_reports_missing_and_changed_fields_but_not_added_ones() {
        let kept = json!({"a": {"b": 1, "added": true}, "list": [{"x": "y", "default": 1}, {"x": "z"}]});
        assert_eq!(lost(&json!({"a": {"b": 1}, "list": [{"x": "y"}, {"x": "z"}]}), &kept), Vec::<String>::new());
        let wanted = json!({"a": {"b": 2, "c": "d"}, "list": [{"x": "y"}]});
        let found = lost(&wanted, &kept);
        assert_eq!(found.len(), 3, "{found:?}");
        assert_eq!(found[0], ".a.b: wanted 2, kept 1");
        assert_eq!(found[1], ".a.c: wanted \"d\", kept null");
    }
}
