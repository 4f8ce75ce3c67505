//! The release that pods run, and the fields of the configuration that it knows.
//!
//! The name of an image says nothing about its release, so a pod reports the schema of its configuration.

use std::collections::BTreeSet;
use std::fmt;

use bindproxy_config::CONFIG_SCHEMA;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use serde_json::Value;

/// The annotation of a ConfigMap with the release of its pods. Thanks to it, the release is known while no pod answers.
pub const RELEASE_ANNOTATION: &str = "bindproxy.io/release";

/// The schema of 0.10.0, the first release whose pods this operator supports.
const FIRST_SCHEMA: u32 = 12;

struct EarlierRelease {
    commit: &'static str,
    version: &'static str,
    /// What the following release has added to the configuration, as `path` or as `path: value`.
    added_later: &'static [&'static str],
}

/// Oldest first.
const EARLIER_RELEASES: [EarlierRelease; (CONFIG_SCHEMA - FIRST_SCHEMA) as usize] =
    [EarlierRelease { commit: "9e9c3f5", version: "0.10.0", added_later: ADDED_AFTER_FIRST }];

#[cfg(not(test))]
const ADDED_AFTER_FIRST: &[&str] = &[];
/// Made-up fields, because the tests need fields that an earlier release lacks.
#[cfg(test)]
const ADDED_AFTER_FIRST: &[&str] =
    &["applications", "upstreamPolicy.reuseConnections", "upstreamPolicy.strategy: Affinity"];

/// A release of the proxy. The variants are ordered from oldest to newest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    /// The position in the list of earlier releases.
    Earlier(usize),
    /// The release of this operator.
    Own,
}

impl Release {
    pub const FIRST: Self = Self::Earlier(0);

    pub fn named(name: &str) -> Option<Self> {
        // Until the version number is raised, a development build prints the same version as the newest release. The build
        // must still recognize the annotation that it wrote itself, or it would write that annotation again in every
        // reconcile.
        if name == env!("CARGO_PKG_VERSION") {
            return Some(Self::Own);
        }
        EARLIER_RELEASES.iter().position(|known| [known.commit, known.version].contains(&name)).map(Self::Earlier)
    }

    pub fn noted_on(config_map: &ConfigMap) -> Option<Self> {
        Self::named(config_map.annotations().get(RELEASE_ANNOTATION)?)
    }

    /// Returns the release of a pod, or `None` if it is too old to be supported.
    pub fn of_schema(config_schema: Option<u32>) -> Option<Self> {
        let position = config_schema?.checked_sub(FIRST_SCHEMA)? as usize;
        Some(if position < EARLIER_RELEASES.len() { Self::Earlier(position) } else { Self::Own })
    }

    /// Lists the fields of a configuration that this release rejects, as `path` or as `path: value`.
    pub fn unknown_in(self, configuration: &Value) -> BTreeSet<String> {
        let mut unknown = BTreeSet::new();
        if let Self::Earlier(position) = self {
            let later = EARLIER_RELEASES.iter().skip(position).flat_map(|release| release.added_later);
            find_unknown("", configuration, &later.copied().collect(), &mut unknown);
        }
        unknown
    }

    /// Removes the fields that this release rejects, so that its own defaults apply.
    pub fn remove_unknown(self, configuration: &mut Value) {
        let unknown = self.unknown_in(configuration);
        retain_known("", configuration, &unknown);
    }
}

/// Returns false if `value` itself has to be removed.
fn retain_known(path: &str, value: &mut Value, unknown: &BTreeSet<String>) -> bool {
    match value {
        Value::Object(fields) => fields.retain(|name, value| {
            let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
            !unknown.contains(&path) && retain_known(&path, value, unknown)
        }),
        Value::Array(items) => items.retain_mut(|item| retain_known(path, item, unknown)),
        Value::String(text) => return !unknown.contains(&format!("{path}: {text}")),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
    true
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Earlier(position) => EARLIER_RELEASES.get(*position).ok_or(fmt::Error)?.commit,
            Self::Own => env!("CARGO_PKG_VERSION"),
        })
    }
}

fn find_unknown(path: &str, value: &Value, later: &BTreeSet<&str>, unknown: &mut BTreeSet<String>) {
    let choice = value.as_str().map(|text| format!("{path}: {text}"));
    unknown.extend(choice.into_iter().chain([path.to_owned()]).filter(|it| later.contains(it.as_str())));
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
                find_unknown(&path, value, later, unknown);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| find_unknown(path, item, later, unknown)),
        Value::String(_) | Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
