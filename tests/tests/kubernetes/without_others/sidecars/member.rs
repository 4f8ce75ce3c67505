//! The operator runs one extra cluster member beside the sidecars, which keeps the cache while no sidecar runs.

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{figures, with_namespace};
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::Stopwatch;

use super::refused;
use super::wiki::{Setup, Wiki};
use crate::without_others::going_live::directory::PASSWORD;
use crate::without_others::going_live::intranet::log_in;

/// Starts one pod of Apache that is stopped before its replacement starts.
fn start(wiki: &mut Wiki<'_>) {
    wiki.run_apache();
    wiki.template()["spec"]["containers"][0]["lifecycle"].take();
    wiki.keep_only_the_application(0);
    wiki.run("kubectl create configmap ldap-ca");
    wiki.run("kubectl apply -f bindproxy.yaml");
    wiki.shell(
        r#"kubectl apply -f wiki.yaml
           kubectl patch deployment/wiki --patch '{"spec": {"strategy": {"type": "Recreate", "rollingUpdate": null}}}'
           kubectl patch deployment/wiki --patch "$(kubectl bindproxy inject wiki --no-pre-stop)"
           kubectl scale deployment/wiki --replicas=1"#,
    );
    wiki.wait_for_rollout();
}

#[test]
#[cfg_attr(lacks = "own_cluster", ignore = "needs a cluster that was started here")]
fn an_old_password_fails_only_once_over_five_starts_of_a_pod_with_the_recreate_strategy() {
    with_namespace("sidecars-recreate", |namespace| {
        let mut wiki = Wiki::new(namespace, Setup::Inject);
        start(&mut wiki);
        namespace.proxies("wiki").condition("LockoutSafe", "True");
        refused(&wiki.urls(), "hanna", "stale");
        let watch = Stopwatch::start();
        for _ in 1..5 {
            wiki.shell("kubectl rollout restart deployment/wiki");
            wiki.wait_for_rollout();
            refused(&wiki.urls(), "hanna", "stale");
        }
        figures::record_seconds("sidecars: a Recreate rollout", watch.elapsed() / 4);
        assert_eq!(wiki.directory.slapd.refused_binds(&Slapd::dn("hanna")), 1);
        wiki.shell("kubectl scale deployment/wiki --replicas=0");
        namespace.until("the end of the application", PATIENCE, || wiki.pods().is_empty().then_some(()));
        wiki.wait_until_old_pods_have_gone();
        assert!(wiki.shell("kubectl bindproxy offenders").contains("hanna"));
    });
}

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "needs our own cluster: make e2e-full")]
fn an_application_with_a_sidecar_works_when_a_quota_blocks_the_operators_extra_cluster_member() {
    with_namespace("sidecars-no-member", |namespace| {
        namespace.quota("pods", 1);
        let mut wiki = Wiki::new(namespace, Setup::Inject);
        start(&mut wiki);
        assert_eq!(log_in(&wiki.urls(), "alice", PASSWORD), ["200"]);
        let proxies = namespace.proxies("wiki");
        proxies.condition("Ready", "True");
        let message = proxies.reason("LockoutSafe", "False", "MemberMissing").message;
        assert!(message.contains("ResourceQuota"), "{message}");
        wiki.shell("kubectl bindproxy explain alice");
        wiki.shell("kubectl rollout restart deployment/wiki");
        wiki.wait_for_rollout();
        assert!(!namespace.kubectl(&["get", "statefulset/wiki-member"]).done, "it would take the application's place");
        namespace.quota("pods", 3);
        proxies.condition("LockoutSafe", "True");
    });
}
