//! A short hash that identifies a configuration in pods, metrics and the operator.

use std::fmt;

use serde::Serialize;
use serde_json::Value;

use super::{Config, RelayTlsMode, UpstreamTlsMode};

/// A short hash over the effective configuration, in hexadecimal.
///
/// Two files with the same meaning have the same hash: key order, comments, quoting and written-out defaults do not
/// matter. Paths are hashed as written, so the hash does not depend on the folder of the file. The contents of the
/// files that it names are not hashed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(transparent)]
pub struct ConfigHash(String);

/// Grows by one with each release. It tells the operator which fields a pod knows.
pub const CONFIG_SCHEMA: u32 = 13;

/// 64 bits are enough to tell configurations apart. The hash does not protect against forgery.
const SHOWN_BYTES: usize = 8;

impl ConfigHash {
    /// Hashes `config`, whose paths must still be as written in the file.
    pub fn of(config: &Config) -> Self {
        // Serialising plain data cannot fail. If it did, the hash would be that of an empty value.
        let fields = serde_json::to_value(normalised(with_current_defaults(config))).unwrap_or_default();
        let mut text = String::new();
        canonical(&fields, &mut text);
        let hash = blake3::hash(text.as_bytes());
        Self(hash.as_bytes().iter().take(SHOWN_BYTES).map(|byte| format!("{byte:02x}")).collect())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for ConfigHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Fills in the computed defaults of `upstreamPolicy.sharing` and `limits.maxMessageBytes`. Without them, the hash of
/// an unchanged file would differ from the one that pods of 0.10.0 report.
fn with_current_defaults(config: &Config) -> Config {
    let mut config = config.clone();
    let policy = &mut config.upstream_policy;
    policy.sharing.mode = Some(policy.sharing.effective_mode(config.cache.request_password_policy));
    policy.sharing.above_connections = Some(policy.sharing_threshold());
    config.limits.max_message_bytes = Some(config.limits.message_bytes());
    config
}

/// Fills in the defaults that depend on other fields and are therefore absent in the type.
fn normalised(mut config: Config) -> Config {
    for upstream in &mut config.upstreams {
        if let Some(host) = &upstream.host {
            upstream.port = Some(upstream.effective_port());
            if upstream.tls.mode != UpstreamTlsMode::Disabled && upstream.tls.server_name.is_none() {
                upstream.tls.server_name = Some(host.clone());
            }
        }
    }
    for target in config.relays.iter_mut().flat_map(|relay| &mut relay.targets) {
        if target.tls.mode != RelayTlsMode::Disabled && target.tls.server_name.is_none() {
            target.tls.server_name.clone_from(&target.host);
        }
    }
    config
}

/// Writes JSON with sorted keys, whatever the order in the map type.
fn canonical(value: &Value, text: &mut String) {
    match value {
        Value::Object(fields) => {
            let mut names: Vec<&String> = fields.keys().collect();
            names.sort();
            text.push('{');
            for name in names {
                text.push_str(&Value::from(name.as_str()).to_string());
                text.push(':');
                canonical(&fields[name.as_str()], text);
                text.push(',');
            }
            text.push('}');
        }
        Value::Array(items) => {
            text.push('[');
            for item in items {
                canonical(item, text);
                text.push(',');
            }
            text.push(']');
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => text.push_str(&value.to_string()),
    }
}
