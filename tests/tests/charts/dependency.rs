//! The charts as others install them: under another name, as a dependency, and with the version that Flux gives them.

use regex::Regex;
use serde_json::{Value, json};

use crate::helm::{Chart, Helm, answer, objects, of_kind, only, path, root};

/// Flux appends the start of the digest to the version of a chart from an OCIRepository.
const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "+0123456789ab");

/// Renders a chart that has both charts as dependencies, that of the operator under an alias.
fn as_dependencies(helm: Helm, values: &Value) -> Vec<Value> {
    let parent = tempfile::tempdir().unwrap();
    let (charts, file) = (parent.path().join("charts"), |name: &str| parent.path().join(name));
    for chart in Chart::ALL {
        answer(&helm.run(&["package", path(&chart.folder()), "--version", VERSION, "-d", path(&charts)])).unwrap();
    }
    let dependencies = json!([
        {"name": "bindproxy-crds", "version": VERSION, "condition": "bindproxy-crds.enabled"},
        {"name": "bindproxy-operator", "version": VERSION, "alias": "ldapProxy", "condition": "ldapProxy.enabled"},
    ]);
    let meta = json!({"apiVersion": "v2", "name": "platform", "version": "1.0.0", "dependencies": dependencies});
    std::fs::write(file("Chart.yaml"), meta.to_string()).unwrap();
    std::fs::write(file("values.yaml"), values.to_string()).unwrap();
    let cluster = ["--kube-version=1.36.2", "--api-versions=bindproxy.io/v1alpha1/BindProxy"];
    let rendered = answer(&helm.run(&[&["template", "platform", path(parent.path())], &cluster[..]].concat()));
    objects(&rendered.unwrap_or_else(|error| panic!("{helm:?}: {error}")))
}

#[test]
fn charts_as_dependencies_render_valid_names_and_labels_and_accept_a_proxy_with_only_tcp_relays() {
    let relays_only = json!({
        "listeners": [{"name": "smtp", "port": 25, "relay": "mail"}],
        "relays": [{"name": "mail", "targets": [{"name": "mx1", "host": "mx1.corp.example", "port": 25}]}],
    });
    let values = json!({
        "global": {"team": "identity"},
        "bindproxy-crds": {"enabled": true},
        "ldapProxy": {"enabled": true, "crds": {"install": false}, "bindProxies": {"mail": {"spec": relays_only}}},
    });
    let label = Regex::new("^[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$").unwrap();
    let name = Regex::new("^[a-z0-9][-a-z0-9.]*$").unwrap();
    for helm in Helm::ALL {
        let objects = as_dependencies(helm, &values);
        for kind in ["CustomResourceDefinition", "Deployment", "BindProxy"] {
            let chart = only(&objects, kind)["metadata"]["labels"]["helm.sh/chart"].as_str().unwrap();
            assert!(chart.ends_with("_0123456789ab"), "{kind}: {chart}");
        }
        for metadata in objects.iter().map(|object| &object["metadata"]) {
            assert!(name.is_match(metadata["name"].as_str().unwrap()), "{metadata}");
            let mut values = metadata["labels"].as_object().unwrap().values();
            assert!(values.all(|value| label.is_match(value.as_str().unwrap())), "{metadata}");
        }
        assert_eq!(of_kind(&objects, "Pod"), Vec::<&Value>::new(), "`helm test` speaks no LDAP to a relay");
    }
}

#[test]
fn a_parent_chart_can_disable_the_operator_chart_with_a_dependency_condition() {
    let objects = as_dependencies(Helm::Four, &json!({"ldapProxy": {"enabled": false}}));
    assert_eq!(objects.iter().map(|object| &object["kind"]).collect::<Vec<_>>(), ["CustomResourceDefinition"]);
}

#[test]
fn the_network_policy_of_the_proxies_admits_a_renamed_operator_and_no_test_pod() {
    let golden = objects(&std::fs::read_to_string(root().join("operator/tests/golden/full.yaml")).unwrap());
    let rules = only(&golden, "NetworkPolicy")["spec"]["ingress"].as_array().unwrap();
    let peers = rules.iter().find(|rule| rule["ports"][0]["port"] == 9390).unwrap()["from"].as_array().unwrap();
    let admits = |pod: &Value| {
        let mut selectors = peers.iter().filter_map(|peer| peer["podSelector"]["matchLabels"].as_object());
        selectors.any(|selector| selector.iter().all(|(key, value)| pod["metadata"]["labels"][key] == *value))
    };
    let sets = r"nameOverride=other,commonLabels.app\.kubernetes\.io/part-of=platform,tests.ldap={corp.mail.svc:389}";
    let renamed = objects(&Helm::Four.template(Chart::Operator, &["--set", sets]).unwrap());
    assert!(admits(&only(&renamed, "Deployment")["spec"]["template"]));
    assert!(!admits(only(&renamed, "Pod")));
}
