//! A BindProxy whose image is pinned to the previous release gets a configuration with only that release's fields.

use std::collections::BTreeMap;
use std::fs;

use bindproxy_operator::reconcile::revisions;
use bindproxy_operator::reconcile::validated::ValidatedBindProxy;
use bindproxy_tests::releases::{self, Release, repository};
use kube_cel::apply_defaults;
use serde_json::{Value, json};

use crate::bind_proxies::{self, Admission, Named, current_crd, in_file, released_crd, schema_of, validated};
use crate::files::{current, parsed};
use crate::schema::{entries, items, refusals};
use crate::schemas::configuration_schema;

const CASES: &str = "tests/bindproxies/accepted";

/// Returns what this operator makes of BindProxies that `release` accepts, once for each configuration.
///
/// Each BindProxy is tested twice: as created under this CRD, and as stored earlier with the defaults of the release's
/// CRD.
pub(crate) fn expressible(release: Release) -> Vec<(String, ValidatedBindProxy)> {
    let (admission, schema) = (Admission::of(&released_crd(release)), schema_of(&current_crd()));
    let mut candidates = bind_proxies::of_release(release);
    for entry in fs::read_dir(repository().join(CASES)).unwrap() {
        let path = format!("{CASES}/{}", entry.unwrap().file_name().display());
        candidates.extend(in_file(&path, &current(&path)));
    }
    let mut by_spec: BTreeMap<String, Named> = BTreeMap::new();
    let mut add = |name: String, object: &Value| {
        let Ok(stored) = admission.store(object) else { return };
        for object in [object, &stored].map(|object| apply_defaults(&schema, object)) {
            by_spec.entry(object["spec"].to_string()).or_insert((name.clone(), object));
        }
    };
    let mut emptied = Vec::new();
    for (path, object) in &candidates {
        add(path.clone(), object);
        for (section, pointer, field) in
            absent_sections("", "/spec", &object["spec"], &admission.schema["properties"]["spec"])
        {
            if !emptied.contains(&section) {
                let mut object = object.clone();
                object.pointer_mut(&pointer).unwrap()[field] = json!({});
                add(format!("{path} with spec{section}: {{}}"), &object);
                emptied.push(section);
            }
        }
    }
    let all = by_spec.into_values().map(|(name, object)| (validated(&name, &object), name));
    let by_text: BTreeMap<_, _> = all.map(|(proxy, name)| (proxy.configuration.text.clone(), (name, proxy))).collect();
    assert!(by_text.len() >= 15 && emptied.len() >= 15, "{release}: {} and {emptied:?}", by_text.len());
    by_text.into_values().collect()
}

/// Lists the sections that `value` could have and lacks: the path of each, the pointer to its parent, and its name.
fn absent_sections(path: &str, pointer: &str, value: &Value, schema: &Value) -> Vec<(String, String, String)> {
    let mut found = Vec::new();
    for (name, schema) in entries(&schema["properties"]) {
        let path = format!("{path}.{name}");
        match value.get(name) {
            Some(value) => found.extend(absent_sections(&path, &format!("{pointer}/{name}"), value, schema)),
            None if schema["type"] == "object" => found.push((path, pointer.to_owned(), name.clone())),
            None => {}
        }
    }
    for (index, item) in items(value).iter().enumerate() {
        found.extend(absent_sections(&format!("{path}[]"), &format!("{pointer}/{index}"), item, &schema["items"]));
    }
    found
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_previous_release_accepts_every_field_of_the_configuration_that_the_operator_generates_for_it() {
    let release = releases::previous();
    let schema = configuration_schema(release);
    for (name, proxy) in expressible(release) {
        let text = &proxy.configuration.text;
        let refused = refusals("", &parsed(text), &schema);
        assert!(refused.is_empty(), "{release} rejects the configuration of {name}: {refused:#?}\n{text}");
        let hashed = serde_json::to_value(bindproxy::config::review(text).unwrap().config).unwrap();
        assert_eq!(
            refusals("", &hashed, &schema),
            Vec::<String>::new(),
            "{name}: pods of {release} report a hash that the operator does not expect, and never become Ready; \
                 give a new field of the configuration `skip_serializing_if` for its default"
        );
    }
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_operator_knows_which_configurations_the_release_rejects() {
    let cases = fs::read_dir(repository().join(CASES)).unwrap();
    let paths = cases.map(|entry| format!("{CASES}/{}", entry.unwrap().file_name().display()));
    let crd = schema_of(&current_crd());
    let files: Vec<_> = paths
        .flat_map(|path| in_file(&path, &current(&path)))
        .map(|(name, object)| (parsed(&validated(&name, &apply_defaults(&crd, &object)).configuration.text), name))
        .collect();
    let release = releases::previous();
    let known = revisions::releases::Release::named(&release.to_string())
        .unwrap_or_else(|| panic!("add the fields of {release} to operator/src/reconcile/revisions/releases.rs"));
    let schema = configuration_schema(release);
    for (file, name) in &files {
        let (unknown, refused) = (known.unknown_in(file), refusals("", file, &schema));
        assert_eq!(unknown.is_empty(), refused.is_empty(), "{release}, {name}: {unknown:?}, {refused:?}");
    }
}

#[test]
fn the_operator_writes_extra_guesses_to_the_configuration_only_if_the_spec_sets_it() {
    let written = |soft_lockout: Value| {
        let path = format!("{CASES}/directory-anonymous.yaml");
        let (name, mut object) = in_file(&path, &current(&path)).remove(0);
        object["spec"]["softLockout"] = soft_lockout;
        let stored = apply_defaults(&schema_of(&current_crd()), &object);
        parsed(&validated(&name, &stored).configuration.text)["softLockout"].get("extraGuesses").cloned()
    };
    assert_eq!(written(json!({})), None);
    assert_eq!(written(json!({ "reserve": 1 })), None);
    for number in [-1, 0, 1_000] {
        assert_eq!(written(json!({ "extraGuesses": number })), Some(json!(number)));
    }
}

#[test]
fn the_oldest_tls_version_for_clients_is_written_only_if_it_is_not_the_default() {
    let written = |version: &str| {
        let path = format!("{CASES}/server-tls-min-version.yaml");
        let (name, mut object) = in_file(&path, &current(&path)).remove(0);
        object["spec"]["serverTLS"]["minVersion"] = json!(version);
        let stored = apply_defaults(&schema_of(&current_crd()), &object);
        parsed(&validated(&name, &stored).configuration.text)["serverTLS"].get("minVersion").cloned()
    };
    assert_eq!(["TLSv1.2", "TLSv1.3"].map(written), [None, Some(json!("TLSv1.3"))]);
}
