//! A short hash that identifies a configuration in pods, metrics and the operator.

use std::fmt;

use serde::Serialize;
use serde_json::Value;

use super::{Config, RelayTlsMode, Seconds, UpstreamTlsMode, brief};

/// A short hash over the effective configuration, in hexadecimal.
///
/// Two files with the same meaning have the same hash: key order, comments, quoting and written-out defaults do not
/// matter. Paths are hashed as written, so the hash does not depend on the folder of the file. The contents of the
/// files that it names are not hashed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(transparent)]
pub struct ConfigHash(String);

/// The number of releases before this one. It tells the operator which fields a pod knows.
pub const CONFIG_SCHEMA: u32 = 12;

/// 64 bits are enough to tell configurations apart. The hash does not protect against forgery.
const SHOWN_BYTES: usize = 8;

/// For each earlier release that hashes differently, the fields that it does not know, and that this release hashes
/// even at their default. They are removed to compute the hash that a pod of that release reports.
///
/// A new field needs no entry if it has `skip_serializing_if` for its default.
const LACKING_IN_RELEASES: [&[&str]; 2] = [
    // e53b5ad
    &["/limits/messageTimeoutSeconds"],
    // a7f345f
    &[],
];

impl ConfigHash {
    /// Hashes `config`, whose paths must still be as written in the file.
    pub fn of(config: &Config) -> Self {
        Self::of_fields(&fields(with_current_defaults(config)))
    }

    /// Returns the other hashes that proxies of earlier releases report when they run the [`brief`] form of `config`.
    pub fn in_earlier_releases(config: &Config) -> Vec<Self> {
        let written = brief(config).unwrap_or_default();
        // A release rejects a file with a field that it does not know, so it gets no hash here. Otherwise a pod that
        // still runs the previous file, without that field, would seem to be up to date.
        let accepting =
            LACKING_IN_RELEASES.iter().filter(|lacking| lacking.iter().all(|field| written.pointer(field).is_none()));
        accepting.map(|lacking| Self::of_fields(&without(fields(with_earlier_defaults(config)), lacking))).collect()
    }

    fn of_fields(fields: &Value) -> Self {
        let mut text = String::new();
        canonical(fields, &mut text);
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

/// Because `sharing` is filled in, no hash of this release equals one of an earlier release. Otherwise a pod that still
/// runs a file with the earlier defaults written out would seem to run the file without them.
fn with_current_defaults(config: &Config) -> Config {
    let mut config = config.clone();
    let policy = &mut config.upstream_policy;
    policy.sharing.mode = Some(policy.sharing.effective_mode(config.cache.request_password_policy));
    policy.sharing.above_connections = Some(policy.sharing_threshold());
    config.limits.max_message_bytes = Some(config.limits.message_bytes());
    config
}

/// Fills in what e53b5ad and a7f345f take for the limits that a file leaves out.
fn with_earlier_defaults(config: &Config) -> Config {
    let mut config = config.clone();
    config.limits.max_message_bytes.get_or_insert(1 << 20);
    config.limits.idle_timeout_seconds.get_or_insert(Seconds(900));
    config
}

fn fields(config: Config) -> Value {
    // Serialising plain data cannot fail. If it did, the hash would be that of an empty value.
    serde_json::to_value(normalised(config)).unwrap_or_default()
}

fn without(mut fields: Value, pointers: &[&str]) -> Value {
    for (section, name) in pointers.iter().filter_map(|pointer| pointer.rsplit_once('/')) {
        if let Some(Value::Object(section)) = fields.pointer_mut(section) {
            section.remove(name);
        }
    }
    fields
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
