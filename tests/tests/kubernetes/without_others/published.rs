//! The command in docs/install.md installs a release from its registry, without any values.

use std::process::Command;

use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::cluster::repository;
use bindproxy_tests::kubernetes::registry::Registry;
use bindproxy_tests::kubernetes::{Cluster, Namespace, Upstream, alone_with_namespace, cluster, figures, installation};
use bindproxy_tests::process;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::Stopwatch;

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "own_cluster"),
    ignore = "takes minutes, and needs a cluster that was started here: make e2e-full"
)]
fn a_release_installs_from_its_registry_without_values() {
    let own = cluster().own();
    alone_with_namespace("published", |namespace| {
        let watch = Stopwatch::start();
        let published = process::run(Command::new(repository().join("deploy/project.sh")).arg("registry"));
        let published = published.trim();
        let (host, owner) = published.split_once('/').expect("a host and an owner");
        let registry = Registry::in_place_of(host, own);
        for program in ["bindproxy", "bindproxy-operator"] {
            registry.upload(&Cluster::image(program), &format!("{published}/{program}:{VERSION}"));
        }
        let local = format!("{}/{owner}", registry.address());
        upload_chart(&local);
        installation::uninstalled_during(cluster(), || {
            let command = documented_command().replace(published, &local);
            let mut words: Vec<&str> = command.split_whitespace().skip(1).collect();
            // The registry has no TLS, and the CRD is left over from the Helm release that was uninstalled.
            words.extend(["--version", VERSION, "--plain-http", "--take-ownership", "--force-conflicts"]);
            let (done, told) = cluster().helm(&words);
            assert!(done, "{command}\n{told}\n{}", registry.log());
            serves(namespace, &registry, owner);
        });
        figures::record_seconds("a release from its registry", watch.elapsed());
    });
}

/// Returns the `helm install` of docs/install.md.
fn documented_command() -> String {
    let text = std::fs::read_to_string(repository().join("docs/install.md")).expect("read the page");
    let command = text.lines().find(|line| line.starts_with("helm install bindproxy oci://"));
    let command = command.expect("the page installs from a registry").to_owned();
    assert!(!command.contains("--set") && !command.contains("--values"), "values should not be needed: {command}");
    assert!(command.contains("--wait"), "the operator has to become ready: {command}");
    command
}

fn upload_chart(registry: &str) {
    let scratch = Scratch::new("charts");
    let (folder, chart) = (scratch.path().display().to_string(), repository().join("charts/bindproxy-operator"));
    let package = format!("{folder}/bindproxy-operator-{VERSION}.tgz");
    for arguments in [
        ["package", &chart.display().to_string(), "--destination", &folder],
        ["push", &package, &format!("oci://{registry}/charts"), "--plain-http"],
    ] {
        let (done, told) = cluster().helm(&arguments);
        assert!(done, "helm {arguments:?}: {told}");
    }
}

/// Asserts that the operator starts a proxy whose image comes from the test's registry, and that this proxy answers.
fn serves(namespace: &Namespace, registry: &Registry, owner: &str) {
    let directory = Upstream::shared();
    let user = directory.slapd.add_user("published", "right");
    let proxies = namespace.bind_proxy("corp", &format!("replicas: 1\nupstreams: [{}]", directory.clear("dc1")));
    proxies.ready();
    assert_eq!(login(proxies.service(389), &user, "right"), Outcome::Code(0));
    let requests = registry.log();
    for program in ["bindproxy", "bindproxy-operator"] {
        let pulled = format!("/v2/{owner}/{program}/manifests/{VERSION}?ns=");
        assert!(requests.contains(&pulled), "no node has pulled {program} from the registry:\n{requests}");
    }
}
