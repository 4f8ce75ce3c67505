//! The shortest form of a configuration, for a proxy that may be of an earlier release.
//!
//! A proxy rejects fields that it does not know. Without the fields that have their default, a file names only the
//! features that it uses.

use serde_json::{Value, json};

use super::rules::stated_cleartext::cleartext_option;
use super::shape::{resolve, schema};
use super::tree::field;
use super::{Config, ListenerTls};

/// Fields whose default differs between releases. If the operator left one out, a pod that is pinned to an earlier
/// image would use its own default instead. A pod of 0.9.0 is no longer supported, but it keeps running after an update
/// of the operator, and must not start to send audit events in cleartext.
const ALWAYS_WRITTEN: [&str; 1] = ["audit.output.syslog.tls.mode"];

/// Returns the fields of `config` without those that have their default.
pub fn brief(config: &Config) -> Result<Value, serde_json::Error> {
    let mut value = serde_json::to_value(config)?;
    remove_defaults("", &mut value, schema());
    for (index, listener) in config.listeners.iter().enumerate() {
        // The proxy rejects a file that accepts cleartext by omission.
        if let Some(option) = cleartext_option(listener) {
            let stated = if listener.tls == ListenerTls::Disabled { json!(listener.tls) } else { json!(false) };
            value["listeners"][index][option] = stated;
        }
    }
    Ok(value)
}

fn remove_defaults(path: &str, value: &mut Value, schema: &Value) {
    let schema = resolve(schema);
    match value {
        Value::Object(fields) => fields.retain(|name, value| {
            let (path, schema) = (field(path, name), &schema["properties"][name]);
            // An optional section has no default, so it stays even if it is empty: its presence turns a feature on.
            let is_default = schema.get("default") == Some(value) && !ALWAYS_WRITTEN.contains(&path.as_str());
            remove_defaults(&path, value, schema);
            !is_default || value.as_object().is_some_and(|rest| !rest.is_empty())
        }),
        Value::Array(items) => {
            let path = format!("{path}[]");
            items.iter_mut().for_each(|item| remove_defaults(&path, item, &schema["items"]));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_fields_that_differ_from_their_default_are_written() {
        let written = json!({
            "listeners": [{"name": "a", "address": "127.0.0.1:3389"}],
            "upstreams": [{"name": "b", "host": "localhost", "weight": 0, "tls": {"mode": "LDAPS"}}],
            "upstreamPolicy": {"sharing": {"maxInFlight": 8}},
            "cache": {"foldNames": false},
            "directory": {},
            "softLockout": {},
        });
        assert_eq!(brief(&serde_json::from_value(written.clone()).unwrap()).unwrap(), written);
    }
}
