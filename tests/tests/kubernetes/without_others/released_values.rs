//! The `values.yaml` of each earlier release installs this chart.

use bindproxy_tests::kubernetes::{alone_with_namespace, installation};
use bindproxy_tests::releases;
use bindproxy_tests::scratch::Scratch;
use serde_json::Value;

const VALUES: &str = "charts/bindproxy-operator/values.yaml";

/// The test suite's own images take precedence over those in the old values file.
#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_operator_works_with_the_helm_values_file_of_each_release() {
    alone_with_namespace("released-values", |namespace| {
        let scratch = Scratch::new("values");
        let mut installations = Vec::new();
        // Skip duplicate values files. Most releases changed at most the comments in them, and each installation takes
        // seconds.
        let mut different = releases::all();
        different.dedup_by_key(|release| serde_saphyr::from_str::<Value>(&release.file(VALUES)).expect("YAML"));
        for release in different {
            let values = scratch.write("values.yaml", release.file(VALUES));
            installations
                .push(installation::changed(namespace.cluster(), &["--values", values.to_str().expect("UTF-8")]));
            let spec = "replicas: 0\nupstreams: [{name: dc1, host: dc1.invalid}]";
            namespace.bind_proxy(&format!("corp-{release}"), spec).condition("Accepted", "True");
        }
    });
}
