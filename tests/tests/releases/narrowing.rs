//! Finds where a new schema may refuse what an old one accepted, or gives it another meaning.

use serde_json::{Value, json};

use crate::schema::{alternatives, best, choices, entries, items, refusals};

/// Compares two [inlined](crate::schema::inlined) schemas. A schema keyword that this function does not know counts as
/// a narrowing if it is added or changed.
pub(crate) fn narrowings(path: &str, old: &Value, new: &Value) -> Vec<String> {
    let mut found = Vec::new();
    if old.get("default").is_some_and(|default| !default.is_object() && !extends(&new["default"], default)) {
        found.push(format!("{path}: default {} is now {}", old["default"], new["default"]));
    }
    for old in alternatives(old) {
        let only_null = (old["type"] == "null").then_some(&[Value::Null][..]);
        match choices(&old).or(only_null) {
            Some(choices) => {
                let lost = choices.iter().filter(|choice| !refusals(path, choice, new).is_empty());
                found.extend(lost.map(|choice| format!("{path}: {choice} is refused")));
                found.extend(new_rules(path, &old, new));
            }
            None => found.extend(best(new, &old["type"], |new| of_keywords(path, &old, new))),
        }
    }
    found
}

fn of_keywords(path: &str, old: &Value, new: &Value) -> Vec<String> {
    let mut found = new_rules(path, old, new);
    for (name, field) in entries(&old["properties"]) {
        match new["properties"].get(name) {
            Some(now) => found.extend(narrowings(&format!("{path}.{name}"), field, now)),
            None => found.push(format!("{path}.{name}: removed")),
        }
    }
    for (keyword, now) in entries(new) {
        let before = &old[keyword];
        let is_as_wide = match keyword.as_str() {
            "$schema" | "title" | "description" | "default" | "x-kubernetes-validations" => true,
            "properties" => !before.is_null(),
            "required" => items(now).iter().all(|name| items(before).contains(name)),
            "minimum" | "minLength" | "minItems" => before.as_f64() >= now.as_f64(),
            "maximum" | "maxLength" | "maxItems" => !before.is_null() && before.as_f64() <= now.as_f64(),
            "items" | "additionalProperties" if now.is_object() => {
                found.extend(narrowings(&format!("{path}[]"), before, now));
                true
            }
            "patternProperties" if entries(before).all(|(pattern, _)| now.get(pattern).is_some()) => {
                let each = entries(before).map(|(pattern, old)| narrowings(&format!("{path}[]"), old, &now[pattern]));
                found.extend(each.flatten());
                !before.is_null()
            }
            _ => before == now,
        };
        if !is_as_wide {
            found.push(format!("{path}: {keyword} {before} is now {now}"));
        }
    }
    found
}

fn new_rules(path: &str, old: &Value, new: &Value) -> Vec<String> {
    let rules = |schema: &Value| -> Vec<String> {
        let all = items(&schema["x-kubernetes-validations"]).iter();
        all.map(|rule| format!("{path}: new rule {}", rule["rule"].as_str().unwrap())).collect()
    };
    let before = rules(old);
    rules(new).into_iter().filter(|rule| !before.contains(rule)).collect()
}

/// Returns true if `new` equals `old`, except that it may have more fields.
fn extends(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(_), Value::Object(old)) => old.iter().all(|(name, old)| extends(&new[name], old)),
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| extends(new, old))
        }
        _ => new == old,
    }
}

#[test]
fn each_way_of_making_a_schema_stricter_is_detected_and_its_reverse_is_not() {
    let rule = json!([{"rule": "self > 1"}]);
    for (wide, narrow) in [
        (json!({"properties": {"a": {}, "b": {}}}), json!({"properties": {"a": {}}})),
        (json!({"required": ["a"]}), json!({"required": ["a", "b"]})),
        (json!({"minimum": 0}), json!({"minimum": 1})),
        (json!({}), json!({"minItems": 1})),
        (json!({"maxLength": 9}), json!({"maxLength": 8})),
        (json!({}), json!({"maximum": 8})),
        (json!({}), json!({"pattern": "^a"})),
        (json!({}), json!({"additionalProperties": false})),
        (json!({"type": "string"}), json!({"type": "string", "enum": ["a"]})),
        (json!({"enum": ["a", "b"]}), json!({"enum": ["a"]})),
        (json!({"oneOf": [{"const": "a"}, {"const": "b"}]}), json!({"oneOf": [{"const": "a"}]})),
        (json!({"type": ["string", "null"]}), json!({"type": "string"})),
        (json!({}), json!({"x-kubernetes-validations": rule})),
        (json!({"enum": [1]}), json!({"enum": [1], "x-kubernetes-validations": rule})),
        (json!({"default": 1}), json!({})),
    ] {
        let [wide, narrow] = [wide, narrow].map(
            |field| json!({"properties": {"list": {"anyOf": [{"type": "array", "items": field}, {"type": "null"}]}}}),
        );
        let found = narrowings("", &wide, &narrow);
        assert!(matches!(&found[..], [one] if one.starts_with(".list[]")), "{wide} to {narrow}: {found:?}");
        assert_eq!(narrowings("", &narrow, &wide), Vec::<String>::new(), "{narrow} to {wide}");
    }
}
