//! The parts of JSON schemas that the configuration, the CRD and the charts use.

use regex::Regex;
use serde_json::{Value, json};

/// Returns `schema` with each reference replaced by its target.
pub(crate) fn inlined(schema: &Value) -> Value {
    fn inline(root: &Value, part: &Value) -> Value {
        match part {
            Value::Object(keywords) => {
                let own =
                    keywords.iter().filter(|(name, _)| !["$ref", "$defs", "definitions"].contains(&name.as_str()));
                let own = own.map(|(name, value)| (name.clone(), inline(root, value))).collect();
                match keywords.get("$ref").and_then(Value::as_str) {
                    Some(reference) => merged(&inline(root, root.pointer(&reference[1..]).unwrap()), &own),
                    None => own,
                }
            }
            Value::Array(items) => items.iter().map(|item| inline(root, item)).collect(),
            plain => plain.clone(),
        }
    }
    inline(schema, schema)
}

fn merged(base: &Value, more: &Value) -> Value {
    entries(base).chain(entries(more)).map(|(name, value)| (name.clone(), value.clone())).collect()
}

pub(crate) fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Splits a schema with `anyOf`, `oneOf` or several types into schemas without them.
pub(crate) fn alternatives(schema: &Value) -> Vec<Value> {
    let mut common = schema.clone();
    let mut take = |keyword| common.as_object_mut()?.remove(keyword);
    let parts = match take("anyOf").or_else(|| take("oneOf")) {
        Some(parts) => items(&parts).to_vec(),
        None => items(&schema["type"]).iter().map(|one| json!({"type": one})).collect(),
    };
    if parts.is_empty() {
        return vec![common];
    }
    parts.iter().flat_map(|part| alternatives(&merged(&common, part))).collect()
}

/// Returns the only values that a schema allows, if it lists them.
pub(crate) fn choices(schema: &Value) -> Option<&[Value]> {
    schema.get("const").map(std::slice::from_ref).or_else(|| schema.get("enum").map(items))
}

/// Returns the `findings` for the alternative of `schema` that fits best. Among alternatives with findings, one whose
/// type is `kind` is always preferred.
pub(crate) fn best(schema: &Value, kind: &Value, findings: impl Fn(&Value) -> Vec<String>) -> Vec<String> {
    let judged = alternatives(schema).into_iter().map(|one| (findings(&one), one["type"] != *kind));
    judged.min_by_key(|(found, other_type)| (!found.is_empty(), *other_type, found.len())).unwrap().0
}

/// Lists what an [`inlined`] schema refuses in `value`, apart from CEL rules. A field that the API server would drop from
/// a BindProxy counts as refused.
pub(crate) fn refusals(path: &str, value: &Value, schema: &Value) -> Vec<String> {
    let kind = type_of(value);
    best(schema, &kind.into(), |schema| {
        let is_number = kind == "integer" && schema["type"] == "number";
        if schema.get("type").is_some_and(|wanted| wanted != kind) && !is_number {
            return vec![format!("{path}: {value} is not of type {}", schema["type"])];
        }
        let broken = entries(schema).filter(|(keyword, demand)| !keeps(value, keyword, demand));
        let mut found: Vec<_> = broken.map(|(keyword, demand)| format!("{path}: breaks {keyword} {demand}")).collect();
        for (name, value) in entries(value) {
            match field(schema, name) {
                Some(schema) => found.extend(refusals(&format!("{path}.{name}"), value, schema)),
                None => found.push(format!("{path}.{name}: unknown")),
            }
        }
        found.extend(items(value).iter().flat_map(|item| refusals(&format!("{path}[]"), item, &schema["items"])));
        found
    })
}

fn field<'a>(schema: &'a Value, name: &str) -> Option<&'a Value> {
    let patterned = || entries(&schema["patternProperties"]).find(|(pattern, _)| matches(pattern, name));
    let named = schema["properties"].get(name).or_else(|| patterned().map(|(_, schema)| schema));
    named.or(match &schema["additionalProperties"] {
        Value::Bool(false) => None,
        Value::Null if schema.get("properties").is_some() => None,
        other => Some(other),
    })
}

fn keeps(value: &Value, keyword: &str, demand: &Value) -> bool {
    let bound = demand.as_f64().unwrap_or_default();
    match (keyword, value) {
        ("const", _) => demand == value,
        ("enum", _) => items(demand).contains(value),
        ("minimum", Value::Number(number)) => number.as_f64() >= Some(bound),
        ("maximum", Value::Number(number)) => number.as_f64() <= Some(bound),
        ("minLength", Value::String(text)) => text.chars().count() as f64 >= bound,
        ("maxLength", Value::String(text)) => text.chars().count() as f64 <= bound,
        ("pattern", Value::String(text)) => matches(demand.as_str().unwrap(), text),
        ("minItems", Value::Array(list)) => list.len() as f64 >= bound,
        ("maxItems", Value::Array(list)) => list.len() as f64 <= bound,
        ("required", Value::Object(fields)) => {
            items(demand).iter().all(|name| fields.contains_key(name.as_str().unwrap()))
        }
        _ => true,
    }
}

fn matches(pattern: &str, text: &str) -> bool {
    Regex::new(pattern).unwrap().is_match(text)
}

fn type_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}
