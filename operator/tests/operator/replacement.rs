//! The reference page has a note on every field whose change replaces the pods.

use std::collections::BTreeSet;
use std::fs;

use bindproxy_operator::crd::{BindProxy, replacement_mark};
use bindproxy_operator::reconcile::build::build;
use k8s_openapi::api::core::v1::PodTemplateSpec;
use serde_json::{Value, json};

use crate::rendering::{all_there, folder, judge, stored};

fn template(object: &Value) -> Option<PodTemplateSpec> {
    let bind_proxy: BindProxy = serde_json::from_value(object.clone()).ok()?;
    let validated = judge(&bind_proxy, &all_there(&bind_proxy)).ok()?;
    Some(build(&validated).ok()?.stateful_set.spec?.template)
}

/// Returns the path, the JSON pointer and another value for each number, string and Boolean.
fn changes(value: &Value, path: &str, pointer: &str) -> Vec<(String, String, Value)> {
    let other = match value {
        Value::Object(fields) => {
            let below = |(name, field)| changes(field, &format!("{path}.{name}"), &format!("{pointer}/{name}"));
            return fields.iter().flat_map(below).collect();
        }
        Value::Array(items) if !items.is_empty() => {
            return changes(&items[0], &format!("{path}[]"), &format!("{pointer}/0"));
        }
        Value::Array(_) | Value::Null => return Vec::new(),
        Value::Bool(is_on) => json!(!is_on),
        Value::Number(number) => json!(number.as_i64().unwrap_or(0) + 1),
        Value::String(text) => json!(format!("{text}x")),
    };
    vec![(path.to_owned(), pointer.to_owned(), other)]
}

#[test]
fn the_reference_page_says_which_fields_replace_the_pods_when_changed() {
    let mut files: Vec<_> = fs::read_dir(folder()).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    let mut tried = BTreeSet::new();
    let mut replacing = Vec::new();
    for file in files {
        let text = fs::read_to_string(file).unwrap();
        let object = json!(stored(text.rsplit("\n---\n").next().unwrap()));
        let before = template(&object).unwrap();
        for (path, pointer, other) in changes(&object["spec"], "spec", "/spec") {
            let mut changed = object.clone();
            let Some(field) = changed.pointer_mut(&pointer).filter(|_| !tried.contains(&path)) else { continue };
            *field = other;
            let Some(after) = template(&changed) else { continue };
            replacing.extend((after != before).then(|| path.clone()));
            tried.insert(path);
        }
    }
    assert!(tried.len() > 100 && replacing.len() > 20, "{} of {}", replacing.len(), tried.len());
    replacing.retain(|path| replacement_mark(path).is_none());
    assert!(replacing.is_empty(), "add these to crd/replacement.rs: {replacing:?}");
}
