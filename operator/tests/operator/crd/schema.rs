//! Checks the schema of the custom resource definition.

use serde_json::Value;

pub(crate) fn schema() -> Value {
    let definition = serde_json::to_value(bindproxy_operator::crd::crd().unwrap()).unwrap();
    definition.pointer("/spec/versions/0/schema/openAPIV3Schema").unwrap().clone()
}

/// Lists the schemas of all fields and list items with their paths.
pub(crate) fn fields(schema: &Value) -> Vec<(String, &Value)> {
    let mut found = Vec::new();
    let mut open = vec![(String::new(), schema)];
    while let Some((path, schema)) = open.pop() {
        if let Some(properties) = schema.get("properties").and_then(Value::as_object) {
            open.extend(properties.iter().map(|(name, field)| (format!("{path}.{name}"), field)));
        }
        open.extend(schema.get("items").map(|items| (format!("{path}[]"), items)));
        open.extend(
            schema
                .get("additionalProperties")
                .filter(|field| field.is_object())
                .map(|field| (format!("{path}{{}}"), field)),
        );
        found.push((path, schema));
    }
    found
}

/// Returns true for a short description that says "it" or "its" and so depends on another one. `kubectl explain` of a
/// field shows only that field's description.
fn needs_context(description: &str) -> bool {
    let words: Vec<&str> = description.split([' ', '.', ',', ':']).filter(|word| !word.is_empty()).collect();
    words.len() <= 5 && words.iter().any(|word| ["it", "its"].contains(&word.to_lowercase().as_str()))
}

/// Returns true for fields with Kubernetes' own types.
fn has_kubernetes_type(path: &str) -> bool {
    ["affinity", "dnsConfig", "resources", "tolerations", "topologySpreadConstraints"]
        .iter()
        .any(|field| path.starts_with(&format!(".spec.pod.{field}")))
        || ["egress", "ingressFrom", "metricsFrom"]
            .iter()
            .any(|field| path.starts_with(&format!(".spec.networkPolicy.{field}")))
        || path.starts_with(".status.conditions[]")
}

#[test]
fn every_field_that_we_define_has_a_description() {
    let schema = schema();
    for (path, field) in fields(&schema) {
        // Strings in lists and values in maps are explained at the list or map.
        let part = (path.ends_with(']') || path.ends_with('}')) && field.get("properties").is_none();
        if path.is_empty() || has_kubernetes_type(&path) || part {
            continue;
        }
        let description = field.get("description").and_then(Value::as_str).unwrap_or_default();
        assert!(description.ends_with('.'), "{path} needs a sentence for `kubectl explain`: {description:?}");
        assert!(!needs_context(description), "{path} must be understood by itself: {description:?}");
    }
}

#[test]
fn every_number_text_and_list_of_the_spec_has_a_bound() {
    let schema = schema();
    for (path, field) in fields(&schema) {
        // The proxy's own type for the rules in `cache.verdicts`, which classify bind failures, has no limit on the
        // length of texts.
        let diagnostic = path.starts_with(".spec.cache.verdicts.rules[].diagnostic");
        if !path.starts_with(".spec") || has_kubernetes_type(&path) || path.ends_with("{}") || diagnostic {
            continue;
        }
        let bounded = match field.get("type").and_then(Value::as_str) {
            Some("integer") => field.get("maximum").is_some() && field.get("minimum").is_some(),
            Some("string") => ["maxLength", "enum", "pattern"].iter().any(|bound| field.get(bound).is_some()),
            Some("array") => field.get("maxItems").is_some(),
            _ => true,
        };
        assert!(bounded, "{path} has no bound");
    }
}

#[test]
fn no_format_is_unknown_to_an_api_server() {
    let schema = schema();
    for (path, field) in fields(&schema) {
        let format = field.get("format").and_then(Value::as_str).unwrap_or("int32");
        assert!(["int32", "int64", "date-time"].contains(&format), "{path}: {format}");
    }
}
