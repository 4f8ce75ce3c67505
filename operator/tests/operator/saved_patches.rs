//! The ConfigMaps that the operator restores for pods that come from a saved `kubectl bindproxy inject` patch.

use std::fs;
use std::sync::Arc;

use bindproxy_operator::crd::{Mode, Sidecar};
use bindproxy_operator::owned::Ours;
use bindproxy_operator::reconcile::build::{build_for_sidecars, sidecar};
use bindproxy_operator::reconcile::revisions::saved_patches::missing_config_maps;
use bindproxy_operator::reconcile::revisions::sidecars::make_room;
use bindproxy_operator::reconcile::validated::ValidatedBindProxy;
use bindproxy_operator::sidecar_pod::reduce;
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use serde_json::{Value, json};

use crate::rendering::{all_there, folder, judge, stored};
use crate::sidecars::{published, wiki};

const SAVED: &str = "wiki-sidecar-config-0123abcd";

fn pod(Sidecar { container, volume, image_pull_secrets: _ }: Sidecar) -> Arc<Pod> {
    let spec = json!({"containers": [], "initContainers": [container], "volumes": [volume]});
    let mut pod = serde_json::from_value(json!({"spec": spec})).unwrap();
    reduce(&mut pod);
    Arc::new(pod)
}

/// Returns an empty namespace with one pod, whose patch was saved for `earlier`.
fn with_patch_of(earlier: &ValidatedBindProxy) -> Ours {
    Ours { pods: vec![pod(sidecar(earlier, SAVED))], ..Ours::default() }
}

fn missing(proxy: &ValidatedBindProxy, ours: &Ours) -> Vec<ConfigMap> {
    missing_config_maps(proxy, &published(proxy).0, ours)
}

fn file(config_map: &ConfigMap) -> Value {
    serde_saphyr::from_str(&config_map.data.as_ref().unwrap()["bindproxy.yaml"]).unwrap()
}

#[test]
fn a_missing_config_map_that_a_saved_inject_patch_names_is_recreated_with_the_current_configuration() {
    let mut seen = 0;
    for entry in fs::read_dir(folder()).unwrap() {
        let text = fs::read_to_string(entry.unwrap().path()).unwrap();
        let mut bind_proxy = stored(text.rsplit("\n---\n").next().unwrap());
        bind_proxy.metadata.name = Some("wiki".to_owned());
        bind_proxy.spec.mode = Mode::Sidecar;
        bind_proxy.spec.image = None;
        let Ok(proxy) = judge(&bind_proxy, &all_there(&bind_proxy)) else { continue };
        let mut expected = build_for_sidecars(&proxy).unwrap().config_map;
        make_room(&proxy, &mut expected, &Ours::default()).unwrap();
        expected.metadata.name = Some(SAVED.to_owned());
        assert_eq!(missing(&proxy, &with_patch_of(&proxy)), [expected]);
        seen += 1;
    }
    assert!(seen >= 25, "{seen}");
}

#[test]
fn a_restored_config_map_is_not_restored_again_and_receives_later_changes() {
    let mut ours = with_patch_of(&wiki("image: {tag: 0.8.0}").unwrap());
    ours.config_maps = missing(&wiki("").unwrap(), &ours).into_iter().map(Arc::new).collect();
    let changed = wiki("cache: {ttlSeconds: 1000}").unwrap();
    assert_eq!(missing(&changed, &ours), []);
    let earlier = make_room(&changed, &mut build_for_sidecars(&changed).unwrap().config_map, &ours).unwrap();
    assert_eq!(file(&earlier.kept[0])["cache"]["ttlSeconds"], 1000);
}

#[test]
fn only_config_maps_whose_names_match_the_operators_pattern_are_restored() {
    let proxy = wiki("").unwrap();
    let wanted = published(&proxy).0;
    for name in [
        "ldap-ca",
        "wiki-sidecar-config",
        "wiki-sidecar-config-0123ABCD",
        "wiki-sidecar-config-0123abcde",
        "wiki-config-0123abcd",
        "other-sidecar-config-0123abcd",
        &wanted,
    ] {
        let ours = Ours { pods: vec![pod(sidecar(&proxy, name))], ..Ours::default() };
        assert_eq!(missing(&proxy, &ours), [], "{name}");
    }
}

#[test]
fn at_most_ten_config_maps_are_restored_regardless_of_the_number_of_pods() {
    let proxy = wiki("").unwrap();
    let pods = (0..60).map(|number| pod(sidecar(&proxy, &format!("wiki-sidecar-config-{:08x}", number / 2))));
    let mut ours = Ours { pods: pods.collect(), ..Ours::default() };
    ours.config_maps = missing(&proxy, &ours).into_iter().map(Arc::new).collect();
    assert_eq!(ours.config_maps.len(), 10);
    assert_eq!(missing(&proxy, &ours), []);
}

#[test]
fn a_config_map_restored_for_an_image_of_an_earlier_release_has_the_fields_that_it_supports() {
    let spec = "directory: {}, softLockout: {extraGuesses: 7}";
    for tag in ["0.9.0", "0.10.0", "9e9c3f5", "mirrored"] {
        let ours = with_patch_of(&wiki(&format!("{spec}, image: {{tag: '{tag}'}}")).unwrap());
        assert_eq!(file(&missing(&wiki(spec).unwrap(), &ours)[0])["softLockout"]["extraGuesses"], 7, "{tag}");
    }
}

#[test]
fn a_restored_config_map_omits_optional_sections_whose_files_the_saved_inject_patch_does_not_mount() {
    let ours = with_patch_of(&wiki("").unwrap());
    let with = |spec: &str| {
        let bind_proxy = stored(&format!("metadata: {{name: wiki}}\nspec: {{mode: Sidecar, {spec}}}"));
        missing(&judge(&bind_proxy, &all_there(&bind_proxy)).unwrap(), &ours).first().map(file)
    };
    let old = "{name: dc1, host: dc1.corp.example}";
    let new = "{name: dc2, host: dc2.corp.example, tls: {ca: {kind: ConfigMap, name: ca}}}";
    let reader = "directory: {credentialsSecretRef: {name: reader}}, softLockout: {}";
    let file = with(&format!("upstreams: [{old}, {new}], {reader}")).unwrap();
    assert_eq!(file["upstreams"].as_array().unwrap().len(), 1);
    assert_eq!((file.get("directory"), file.get("softLockout")), (None, None));
    assert_eq!(with(&format!("upstreams: [{new}]")), None);
    assert_eq!(with(&format!("upstreams: [{old}], cache: {{keySecretRef: {{name: own, key: key}}}}")), None);
}
