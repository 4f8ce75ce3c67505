//! The two ways to obtain and renew the certificate with which sidecars authenticate as cluster members.

use serde_json::json;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::repository;
use bindproxy_tests::kubernetes::{alone_with_namespace, definitions, injection};

use super::wiki::{Setup, Wiki, example, objects};
use crate::sidecar::Policy;

pub(super) fn renew(wiki: &Wiki<'_>) {
    const END: &str = "bindproxy_certificate_not_after_timestamp_seconds";
    let pod = wiki.pods().remove(0);
    let before = pod.metric(END, &[("role", "cluster")]);
    assert!(before > 253_000_000_000.0, "the first certificate does not expire");
    wiki.shell(&format!("export DAYS=365\n{}", wiki.page.take("sh", "rm keys/member.crt")));
    wiki.namespace
        .until("the new certificate", PATIENCE, || (pod.metric(END, &[("role", "cluster")]) < before).then_some(()));
}

/// The cluster has cert-manager's Certificate CRD but not its controllers, so the test writes the Secret that they
/// would write.
#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "own_cluster", lacks = "injection"),
    ignore = "needs our own cluster, which must inject sidecars: make e2e-full"
)]
fn injected_sidecars_take_their_certificate_from_a_secret_of_cert_manager() {
    alone_with_namespace("sidecars-cert-manager", |namespace| {
        let _definitions = definitions::make();
        for object in [objects(&example("cert-manager.yaml")), objects(&example("pod-monitor.yaml"))].concat() {
            if object["kind"] != "Issuer" {
                definitions::strictly(namespace, &object).expect("a valid object");
            }
        }
        let policy = Policy::of(namespace, injection::version().expect("a cluster that injects"));
        policy.until_it_holds(namespace);
        let mut wiki = Wiki::new(namespace, Setup::ByHand);
        wiki.ask_for_injection();
        wiki.template()["spec"]["volumes"] = json!(objects(&wiki.page.take("yaml", "projected")));
        wiki.run("openssl rand -base64");
        wiki.shell(&format!(
            "CLUSTER=wiki {:?} .
             kubectl create secret generic wiki-member --from-file=tls.crt=member.crt,tls.key=member.key,ca.crt
             kubectl apply -f wiki.yaml",
            repository().join("deploy/examples/cluster/certificates.sh")
        ));
        wiki.wait_until_whole(PATIENCE);
    });
}
