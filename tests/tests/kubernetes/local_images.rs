//! The upgrade command in the manual moves an installation from the image tag `dev` to the version's tag. `make images`
//! loads both tags.

use std::fs;
use std::process::Command;

use bindproxy_tests::kubernetes::cluster::{RELEASE, kubeconfig, program, repository};
use bindproxy_tests::kubernetes::{Cluster, with_namespace};
use bindproxy_tests::process;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The test suite's Helm installation sets its image tags explicitly, and the upgrade must replace them.
#[test]
fn the_manuals_upgrade_command_changes_the_operator_and_proxy_images() {
    with_namespace("local-images", |_| {
        let page = fs::read_to_string(repository().join("docs/operations-kubernetes.md")).expect("read the page");
        let command = page.lines().find(|line| line.starts_with("helm ") && line.contains(" upgrade "));
        let command = command.expect("an upgrade").replace("upgrade bindproxy ", &format!("upgrade {RELEASE} "));
        let mut helm = Command::new(program("HELM", "helm"));
        helm.current_dir(repository()).env("KUBECONFIG", kubeconfig().expect("a cluster"));
        let manifests = process::run(helm.args(command.split_whitespace().skip(1)).arg("--dry-run=server"));
        for name in ["bindproxy", "bindproxy-operator"] {
            assert!(manifests.contains(&format!("localhost/{name}:{VERSION}")), "{name} does not get the version");
            assert!(!manifests.contains(&Cluster::image(name)), "{name} keeps its tag");
        }
    });
}
