//! Tests the table of mistakes in docs/sidecar.md.

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::with_namespace;

use super::wiki::{Setup, Wiki};

fn expect_described(wiki: &Wiki<'_>, text: &str) {
    wiki.namespace.until(text, PATIENCE, || wiki.namespace.must(&["describe", "pods"]).contains(text).then_some(()));
}

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "takes a minute on our own cluster: make e2e-full")]
fn sidecar_setup_mistakes_are_reported_and_a_sidecar_without_peers_lets_its_application_start() {
    with_namespace("sidecars-mistakes", |namespace| {
        let wiki = Wiki::new(namespace, Setup::ByHand);
        let set_up = wiki.page.take("sh", "kubectl apply -f wiki.yaml");
        wiki.shell("kubectl apply -f wiki.yaml");
        expect_described(&wiki, r#"secret "wiki-bindproxy" not found"#);

        wiki.shell(&set_up.replace("CLUSTER=wiki", "CLUSTER=mail"));
        expect_described(&wiki, "cluster.certificateFile: other members would reject it");
        expect_described(&wiki, "URI:bindproxy://wiki");

        wiki.shell("rm -r keys; kubectl delete --cascade=foreground deployment/wiki secret/wiki-bindproxy");
        wiki.shell(&format!("sed -i 's/members:7946/menbers:7946/; s/member:7946/menber:7946/' wiki.yaml\n{set_up}"));
        wiki.wait_for_rollout();
        let log = wiki.shell("kubectl logs deploy/wiki -c bindproxy | grep 'cannot look up the members'");
        assert!(log.contains("wiki-menbers") && log.contains("wiki-any-menber"));
    });
}
