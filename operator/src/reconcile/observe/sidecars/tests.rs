use serde_json::{Value, json};

use super::*;
use crate::crd::Mode;
use crate::sidecar_pod::reduce;

const NOW: &str = "2027-01-15T12:00:00Z";

fn ca(kind: &str, name: &str, key: &str) -> Value {
    json!({kind: {"name": name, "items": [{"key": key, "path": "upstream-ca/dc1/ca.crt"}]}})
}

fn reader(name: &str) -> Value {
    json!({"secret": {"name": name, "items": [{"key": "password", "path": "directory/password"}]}})
}

fn usual() -> [Value; 2] {
    [ca("configMap", "ca", "ca.crt"), reader("reader")]
}

fn sidecar(revision: &str, files: &[Value]) -> Sidecar {
    let configuration = json!({"configMap": {"name": "wiki-sidecar-config-0123abcd"}});
    let sources = [&[configuration][..], files].concat();
    Sidecar {
        container: json!({"name": "bindproxy", "env": [{"name": "SIDECAR_REVISION", "value": revision}]}),
        volume: json!({"name": "bindproxy-files", "projected": {"sources": sources}}),
        image_pull_secrets: Vec::new(),
    }
}

/// Sorts one pod with this sidecar, while the published one has the revision `a.b` and the usual files.
fn sorted(of_pod: &Sidecar, deleted: Option<&str>) -> Sidecars {
    let spec = json!({"containers": [], "initContainers": [of_pod.container], "volumes": [of_pod.volume]});
    let pod = json!({"metadata": {"name": "wiki-1", "deletionTimestamp": deleted}, "spec": spec});
    let mut pod = serde_json::from_value(pod).unwrap();
    reduce(&mut pod);
    let identity =
        Identity { namespace: "mail".into(), name: "wiki".into(), uid: "1".into(), generation: 1, mode: Mode::Sidecar };
    sort(&identity, sidecar("a.b", &usual()), vec![Arc::new(pod)], NOW.parse().unwrap()).0
}

#[test]
fn a_sidecar_is_current_with_a_revision_in_the_0_8_0_format_or_from_another_namespace() {
    for (revision, outdated) in [("a.b", 0), ("a", 0), ("c.b", 0), ("c", 1), ("c.d", 1), ("", 1)] {
        let sidecars = sorted(&sidecar(revision, &usual()), None);
        assert_eq!((sidecars.outdated.len(), sidecars.with_other_files.len()), (outdated, 0), "{revision}");
    }
}

#[test]
fn volume_sources_differ_by_kind_name_key_or_count_but_not_by_order_or_kustomize_suffix() {
    let [same_ca, same_reader] = usual();
    let extra = json!({"secret": {"name": "old", "items": [{"key": "ca.crt", "path": "upstream-ca/dc2/ca.crt"}]}});
    for (files, expected) in [
        (vec![same_reader.clone(), same_ca.clone()], 0),
        (vec![same_ca.clone(), reader("reader-5g7hk2m9bt")], 0),
        (vec![same_ca.clone(), reader("prod-reader-eu-5g7hk2m9bt")], 0),
        (vec![same_ca.clone(), reader("reader-production")], 1),
        (vec![ca("configMap", "old", "ca.crt"), same_reader.clone()], 1),
        (vec![ca("configMap", "ca", "old.crt"), same_reader.clone()], 1),
        (vec![ca("secret", "ca", "ca.crt"), same_reader.clone()], 1),
        (vec![same_ca.clone()], 1),
        (vec![same_ca, same_reader, extra], 1),
        (Vec::new(), 1),
    ] {
        assert_eq!(sorted(&sidecar("c.d", &files), None).with_other_files.len(), expected, "{files:?}");
    }
}

#[test]
fn a_pod_with_the_current_sidecar_revision_is_not_reported_for_mounting_a_renamed_secret() {
    let renamed = [ca("configMap", "ca", "ca.crt"), reader("prod-reader")];
    assert!(sorted(&sidecar("a.b", &renamed), None).with_other_files.is_empty());
}

#[test]
fn a_deleted_pod_that_mounts_outdated_secrets_is_reported_until_its_grace_period_ends() {
    let old = sidecar("c.d", &[reader("old")]);
    let stopping = sorted(&old, Some("2027-01-15T12:00:20Z"));
    assert_eq!((stopping.with_other_files.len(), stopping.outdated.len()), (1, 0));
    assert!(sorted(&old, Some("2027-01-15T11:59:59Z")).with_other_files.is_empty());
}
