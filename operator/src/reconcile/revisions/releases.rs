//! The release that pods run, and the fields of the configuration that it knows.
//!
//! The name of an image says nothing about its release. A pod reports the schema of its configuration, and the
//! first releases are told apart by their hash of a known file.

use std::collections::BTreeSet;
use std::fmt;

use bindproxy_config as config;
use bindproxy_config::{CONFIG_SCHEMA, ConfigHash};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use serde_json::Value;

/// The annotation of a ConfigMap with the release of its pods. Thanks to it, the release is known while no pod answers.
pub const RELEASE_ANNOTATION: &str = "bindproxy.io/release";

/// Oldest first, each with the fields that it added. A line has a field and, for an enumeration, its values.
const EARLIER_RELEASES: [(&str, &str); CONFIG_SCHEMA as usize] = [
    ("e53b5ad", include_str!("fields/e53b5ad.txt")),
    ("a7f345f", include_str!("fields/a7f345f.txt")),
    ("d4ffb41", include_str!("fields/d4ffb41.txt")),
    ("d04a818", include_str!("fields/d04a818.txt")),
    ("64a285f", include_str!("fields/64a285f.txt")),
    ("66ea475", include_str!("fields/66ea475.txt")),
    ("8871b47", include_str!("fields/8871b47.txt")),
    ("085b858", include_str!("fields/085b858.txt")),
    ("3f1c207", include_str!("fields/3f1c207.txt")),
    ("a393cdd", include_str!("fields/a393cdd.txt")),
    ("cc9098f", include_str!("fields/cc9098f.txt")),
    ("7139fc5", include_str!("fields/7139fc5.txt")),
];

/// The first releases do not report their schema.
const RELEASES_WITHOUT_SCHEMA: usize = 3;

/// What a pod says about its release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reported<'a> {
    pub config_schema: Option<u32>,
    pub hash: &'a str,
}

/// Ordered by age.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    /// The position in the list of earlier releases.
    Earlier(usize),
    /// The release of this operator.
    Own,
}

impl Release {
    pub const FIRST: Self = Self::Earlier(0);
    /// 0.8.0, whose plugin printed the first patches.
    pub const FIRST_WITH_SIDECARS: Self = Self::Earlier(10);

    pub fn named(name: &str) -> Option<Self> {
        // Until the version is raised, this build shares it with the newest release. It must still recognize its own
        // annotation, or it would write that annotation again in every reconcile.
        if name == env!("CARGO_PKG_VERSION") {
            return Some(Self::Own);
        }
        // An operator notes its own release by its version. Those of d4ffb41 and d04a818 both have 0.1.0. Taking it for
        // the later one refuses only the fields that neither knows, until a pod answers.
        let name = match name {
            "0.1.0" => "d04a818",
            "0.2.0" => "64a285f",
            "0.3.0" => "66ea475",
            "0.4.0" => "8871b47",
            "0.5.0" => "085b858",
            "0.6.0" => "3f1c207",
            "0.7.0" => "a393cdd",
            "0.8.0" => "cc9098f",
            "0.9.0" => "7139fc5",
            other => other,
        };
        EARLIER_RELEASES.iter().position(|(known, _)| *known == name).map(Self::Earlier)
    }

    pub fn noted_on(config_map: &ConfigMap) -> Option<Self> {
        Self::named(config_map.annotations().get(RELEASE_ANNOTATION)?)
    }

    /// Returns the release of a pod. The first releases report no schema and are recognized by their hash of `text`, so
    /// the result is `None` if such a pod runs another file.
    pub fn reporting(Reported { config_schema, hash }: Reported<'_>, text: &str) -> Option<Self> {
        if let Some(schema) = config_schema {
            return Some(if schema < CONFIG_SCHEMA { Self::Earlier(schema as usize) } else { Self::Own });
        }
        let reviewed = config::review(text).ok()?;
        // The hashes are in the order of the releases, and end with d4ffb41, which hashes as this release does.
        // Releases that reject the text have no hash. They are always the oldest, so the two lists are paired from
        // their ends.
        let hashes = ConfigHash::in_earlier_releases(&reviewed.config).into_iter().chain([reviewed.hash]);
        let mut without_schema = hashes.rev().zip((0..RELEASES_WITHOUT_SCHEMA).rev());
        without_schema.find_map(|(known, position)| (known.as_str() == hash).then_some(Self::Earlier(position)))
    }

    /// Lists the fields of a configuration that this release rejects, as `path` or as `path: value`.
    pub fn unknown_in(self, configuration: &Value) -> BTreeSet<String> {
        let mut unknown = BTreeSet::new();
        if let Self::Earlier(position) = self {
            let lines = EARLIER_RELEASES.iter().take(position + 1).flat_map(|(_, fields)| fields.lines());
            let known: Vec<_> = lines.map(|line| line.split_once(' ').unwrap_or((line, ""))).collect();
            find_unknown("", configuration, &known, &mut unknown);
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
            Self::Earlier(position) => EARLIER_RELEASES.get(*position).ok_or(fmt::Error)?.0,
            Self::Own => env!("CARGO_PKG_VERSION"),
        })
    }
}

fn find_unknown(path: &str, value: &Value, known: &[(&str, &str)], unknown: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
                if !known.iter().any(|(field, _)| *field == path) {
                    unknown.insert(path.clone());
                }
                find_unknown(&path, value, known, unknown);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| find_unknown(path, item, known, unknown)),
        Value::String(text) => {
            let choices = known.iter().rfind(|(field, _)| *field == path).map_or("", |(_, choices)| choices);
            if !choices.is_empty() && !choices.split(' ').any(|choice| choice == text) {
                unknown.insert(format!("{path}: {text}"));
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
