//! Tests of Helm values files with a key that has no value, as when all lines below it are commented out.

use bindproxy_tests::scratch::Scratch;
use serde_json::{Value, json};

use crate::helm::{Chart, Helm, objects, only, path};

/// These values are passed to Kubernetes unchanged, and null removes their defaults.
const PASSED_ON: [&str; 5] = ["podSecurityContext", "securityContext", "resources", "nodeSelector", "updateStrategy"];

fn read(chart: Chart, file: &str) -> Value {
    serde_saphyr::from_str(&std::fs::read_to_string(chart.folder().join(file)).unwrap()).unwrap()
}

/// Returns Helm values in which every key at this depth is empty, or left out. The sections with those keys are enabled
/// so that they are rendered, unless they need a CRD.
fn emptied(defaults: &Value, depth: usize, is_empty: bool) -> Value {
    let mut values = json!({});
    for (key, default) in defaults.as_object().unwrap().iter().filter(|(key, _)| !PASSED_ON.contains(&key.as_str())) {
        if key == "enabled" && depth == 0 && defaults.get("renderMode").is_none() {
            values[key] = json!(true);
        } else if depth == 0 && is_empty {
            values[key] = Value::Null;
        } else if depth > 0 && default.is_object() {
            values[key] = emptied(default, depth - 1, is_empty);
        }
    }
    values
}

#[test]
fn a_key_without_a_value_has_its_default() {
    let files = Scratch::new("empty-keys");
    for chart in Chart::ALL {
        let defaults = read(chart, "values.yaml");
        for (helm, depth) in Helm::ALL.into_iter().flat_map(|helm| [(helm, 0), (helm, 1), (helm, 2)]) {
            let [with_empty_keys, without_them] = [true, false].map(|is_empty| {
                let file = files.write("values.yaml", emptied(&defaults, depth, is_empty).to_string());
                helm.template(chart, &["-f", path(&file)]).unwrap()
            });
            assert_eq!(with_empty_keys, without_them, "{chart:?} with {helm:?}, at the depth {depth}");
        }
    }
}

#[test]
fn a_null_value_removes_a_default_setting_of_the_operator_pod() {
    let rendered =
        objects(&Helm::Four.template(Chart::Operator, &["--set", "resources.limits=null,nodeSelector=null"]).unwrap());
    let pod = &only(&rendered, "Deployment")["spec"]["template"]["spec"];
    assert_eq!([&pod["nodeSelector"], &pod["containers"][0]["resources"]["limits"]], [&Value::Null; 2]);
}

#[test]
fn the_copy_of_the_default_values_that_templates_read_matches_values_yaml() {
    let [copy, original] = ["files/defaults.yaml", "values.yaml"].map(|file| read(Chart::Operator, file));
    assert_eq!(copy, original, "run `make generate`");
}
