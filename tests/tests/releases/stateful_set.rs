//! This operator can apply its StatefulSet over that of a release, and replaces no pod whose image stays the same.

use std::sync::Arc;

use bindproxy_operator::owned::Ours;
use bindproxy_operator::reconcile::build::{RESTART_HASH, build};
use bindproxy_operator::reconcile::revisions::make_room;
use bindproxy_tests::releases::{self, Release};
use kube_cel::apply_defaults;
use serde_json::{Value, json};

use crate::bind_proxies::{current_crd, released_crd, schema_of, validated};
use crate::files::documents;

/// Returns the hash of the settings that require a pod restart, for the minimal BindProxy that `release` has stored. The
/// releases' golden files contain only a placeholder.
fn minimal_restart_hash(release: Release) -> &'static str {
    // The default listener of 0.9.0 accepts cleartext.
    if release == releases::all()[0] { "f328b9114fb9495c" } else { "948c140beabd4816" }
}

const IMMUTABLE: [&str; 5] =
    ["selector", "serviceName", "podManagementPolicy", "revisionHistoryLimit", "volumeClaimTemplates"];

/// Returns the StatefulSet of the minimal BindProxy as `release` made it, and as this operator applies it afterwards.
fn before_and_after(release: Release) -> (Value, Value) {
    let golden = documents(&release.file("operator/tests/golden/minimal.yaml"));
    let mut before = golden.into_iter().find(|object| object["kind"] == "StatefulSet").unwrap();
    before["spec"]["template"]["metadata"]["annotations"][RESTART_HASH] = minimal_restart_hash(release).into();
    let object = json!({
        "apiVersion": "bindproxy.io/v1alpha1",
        "kind": "BindProxy",
        "metadata": {"name": "corp"},
        "spec": {
            "image": {"repository": "localhost/bindproxy", "tag": "dev"},
            "upstreams": [{"name": "dc1", "host": "dc1.corp.example"}],
        },
    });
    let stored = apply_defaults(&schema_of(&released_crd(release)), &object);
    let proxy = validated("the minimal BindProxy", &apply_defaults(&schema_of(&current_crd()), &stored));
    let existing = Arc::new(serde_json::from_value(before.clone()).unwrap());
    let mut objects = build(&proxy).unwrap();
    make_room(&proxy, &mut objects, &Ours { stateful_set: Some(existing), ..Ours::default() }, Default::default())
        .unwrap();
    (before, serde_json::to_value(objects.stateful_set).unwrap())
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_immutable_stateful_set_fields_are_the_same_as_in_each_release() {
    for release in releases::all() {
        let (before, after) = before_and_after(release);
        assert_eq!(after["metadata"]["name"], before["metadata"]["name"], "{release}");
        for field in IMMUTABLE {
            assert_eq!(after["spec"][field], before["spec"][field], "{field} of {release}");
        }
    }
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn an_update_of_the_operator_replaces_no_pod_with_a_pinned_image() {
    for release in releases::all() {
        let (before, after) = before_and_after(release);
        assert_eq!(after["spec"]["template"], before["spec"]["template"], "the pods of {release} would be replaced");
    }
}
