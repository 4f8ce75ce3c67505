//! Rotates the directory's CA, and then removes the sidecars.

use k8s_openapi::api::core::v1::Pod;

use bindproxy_tests::certificates::{self, Signer};
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{alone_with_namespace, figures, injection};
use bindproxy_tests::odd_certificates::with_certificate;
use bindproxy_tests::slapd::Slapd;

use super::managed::policy;
use super::wiki::{Setup, Wiki};
use super::{refused, replace_pods};
use crate::without_others::going_live::directory::PASSWORD;
use crate::without_others::going_live::intranet::{log_in, logins_during};

#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "own_cluster", lacks = "injection"),
    ignore = "takes minutes on our own cluster, which must inject sidecars: make e2e-full"
)]
fn rotating_the_ca_fails_no_login_with_sidecars_injected_by_label() {
    alone_with_namespace("sidecars-ca-label", |namespace| {
        let _policy = policy(namespace, injection::version().expect("a cluster that injects"));
        rotate_and_remove(Wiki::new(namespace, Setup::Label));
    });
}

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "takes minutes on our own cluster: make e2e-full")]
fn rotating_the_ca_fails_no_login_with_sidecars_added_by_the_inject_command() {
    alone_with_namespace("sidecars-ca-patch", |namespace| rotate_and_remove(Wiki::new(namespace, Setup::Inject)));
}

fn rotate_and_remove(mut wiki: Wiki<'_>) {
    replace_pods(&mut wiki, &[]);
    let namespace = wiki.namespace;
    let proxies = namespace.proxies("wiki");
    proxies.condition("Ready", "True");
    let authority = Signer::new("new authority");
    wiki.folder.write("new-ca.crt", authority.pem());

    let mut logins = logins_during(&[wiki.service()], || {
        wiki.run("both.crt");
        wiki.run("/tls/ca/name");
        proxies.condition("Accepted", "True");
        assert_eq!(proxies.condition_now("Ready").unwrap().reason, "ConfigPending", "in the first status");
        let status = wiki.shell("! kubectl bindproxy status");
        assert!(status.contains("Not ready") && status.contains("Secrets or ConfigMaps that differ"), "{status}");
        wiki.follow_advice(&status);
        wiki.run("--timeout=10m");
        for pod in namespace.list::<Pod>().iter().filter(|pod| has_running_sidecar(pod)) {
            assert!(serde_json::json!(pod.spec).to_string().contains("directory-cas"), "{:?}", pod.metadata.name);
        }
    });

    // slapd needs a restart for another certificate, and no login works during that, with or without the proxy.
    let address = wiki.directory.secure_address().ip().to_string();
    let renewed = authority.sign(&certificates::server(&[&address])).write(wiki.folder.path(), "renewed");
    let copy =
        format!("cp {} server.crt; cp {} server.key", renewed.certificate_file.display(), renewed.key_file.display());
    with_certificate(&mut wiki.directory.slapd, &copy);
    wiki.shell("kubectl delete configmap ldap-ca");
    logins.extend(log_in(&wiki.urls(), "alice", PASSWORD));
    refused(&wiki.urls(), "hanna", "stale");
    assert_eq!(wiki.directory.slapd.binds(&Slapd::dn("hanna")), 1);

    logins.extend(logins_during(&[wiki.service()], || {
        wiki.shell(&format!(
            "kubectl set env deployment/wiki -c apache LDAP_SERVER=ldap://{}",
            wiki.directory.address()
        ));
        wiki.run(r#""$patch": "delete""#);
        wiki.run("kubectl delete bindproxy/wiki");
        namespace.until("the end of the sidecars", PATIENCE, || {
            namespace.must(&["get", "pods", "-l", "bindproxy.io/sidecar", "-o", "name"]).is_empty().then_some(())
        });
    }));
    assert!(!namespace.list::<Pod>().iter().any(has_running_sidecar));
    figures::record(&format!("{}: logins during rotation and removal", namespace.test()), logins.len() as f64, "");
    assert!(logins.iter().all(|status| status == "200"), "{logins:?}");
}

fn has_running_sidecar(pod: &Pod) -> bool {
    let Some(status) = &pod.status else { return false };
    let mut running =
        status.init_container_statuses.iter().flatten().filter_map(|it| it.state.as_ref()?.running.as_ref());
    running.next().is_some()
}
