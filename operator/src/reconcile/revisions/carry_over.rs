//! Gives pods of an earlier revision the changes that they can load.
//!
//! A changed section of the configuration file is given to old pods completely or not at all. Suppose the user replaces
//! the main server with one whose CA the old pods have not mounted. Given only the part of `upstreams` that they can
//! load, they would be left with just the spare server.

use std::collections::BTreeSet;

use bindproxy_config as config;
use bindproxy_config::{Config, RestartOnly};
use serde_json::{Map, Value, json};

use super::releases::Release;
use super::shape::Shape;

pub(super) struct Carried {
    pub(super) text: String,
    /// The sections that the old pods cannot load, and that therefore still differ from the wanted configuration.
    pub(super) withheld: BTreeSet<String>,
}

/// Returns the configuration for the `old` pods, whose release may be unknown. If this operator cannot parse their
/// file, it stays as it is.
pub(super) fn carry_over(old: (&str, &Shape), release: Option<Release>, new: (&str, &Shape)) -> Carried {
    let ((old_text, old_shape), (new_text, new_shape)) = (old, new);
    let mut text = old_text.to_owned();
    let (Some((running, mut file)), Some((_, wanted))) = (read(old_text), read(new_text)) else {
        return Carried { text, withheld: BTreeSet::new() };
    };
    // Pods of an unknown release with another image may be of any age, so they get only the fields of the oldest
    // supported release.
    let release = release.unwrap_or(if old_shape.image == new_shape.image { Release::Own } else { Release::FIRST });
    // A field that the old pods' release does not know prevents them from getting a section, unless their file already
    // contains that field.
    let already_in_use = release.unknown_in(&Value::Object(file.clone()));
    let can_load = |section: &str| {
        wanted.get(section).is_none_or(|value| {
            !any_string(value, &|text| new_shape.has_other_file(old_shape, text))
                && release.unknown_in(&json!({section: value})).is_subset(&already_in_use)
        })
    };
    let sections = file.keys().chain(wanted.keys());
    let mut withheld: BTreeSet<String> =
        sections.filter(|section| file.get(*section) != wanted.get(*section)).cloned().collect();
    // One section may need another: `directory` can only be removed after `softLockout`. So the remaining sections are
    // tried again after each success. A section that needs a restart is not carried over, because a running pod would
    // reject the file.
    while let Some((section, changed, written)) =
        withheld.iter().filter(|section| can_load(section)).find_map(|section| {
            let mut changed = file.clone();
            match wanted.get(section) {
                Some(value) => changed.insert(section.clone(), value.clone()),
                None => changed.remove(section),
            };
            let written = serde_saphyr::to_string(&changed).ok()?;
            let loaded = config::review(&written).ok()?.config;
            (RestartOnly::of(&loaded) == RestartOnly::of(&running)).then(|| (section.clone(), changed, written))
        })
    {
        withheld.remove(&section);
        (file, text) = (changed, written);
    }
    Carried { text, withheld }
}

pub(super) fn read(text: &str) -> Option<(Config, Map<String, Value>)> {
    let config = config::review(text).ok()?.config;
    let Value::Object(sections) = config::brief(&config).ok()? else { return None };
    Some((config, sections))
}

pub(super) fn any_string(value: &Value, predicate: &impl Fn(&str) -> bool) -> bool {
    match value {
        Value::String(text) => predicate(text),
        Value::Array(items) => items.iter().any(|item| any_string(item, predicate)),
        Value::Object(fields) => fields.values().any(|field| any_string(field, predicate)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}
