//! Sidecars from a BindProxy, added by the chart's policy or by `kubectl bindproxy inject`.

use serde_json::{Value, json};

use bindproxy_tests::certificates::Signer;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{Namespace, alone_with_namespace, cluster, injection};
use bindproxy_tests::slapd::Slapd;

use super::wiki::{Setup, Wiki};
use super::{EVICT, ONE_POD, ROLLOUT, TEN_PODS, expect_closed_api, guess, refused, replace_pods};
use crate::sidecar::Policy;
use crate::without_others::cached_dns::{CachedDns, INTRODUCED_WITHIN};
use crate::without_others::going_live::intranet::logins_during;

const THREE_PODS: &str = "kubectl scale deployment/wiki --replicas=3";

#[test]
#[cfg_attr(lacks = "own_cluster", ignore = "needs a cluster that was started here")]
fn an_old_password_costs_one_failure_through_a_rollout_and_an_eviction_of_the_only_pod() {
    alone_with_namespace("sidecars", |namespace| {
        let policy = injection::version().map(|version| policy(namespace, version));
        let _dns = CachedDns::begin(cluster().own());
        let mut wiki = Wiki::new(namespace, if policy.is_some() { Setup::Label } else { Setup::Inject });
        replace_pods(&mut wiki, &[ROLLOUT, ONE_POD, EVICT]);
        namespace.proxies("wiki").condition("Ready", "True");
        expect_closed_api(&wiki);
        assert!(wiki.shell("kubectl bindproxy explain hanna").contains("2 members answered"));
    });
}

#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "own_cluster", lacks = "injection"),
    ignore = "takes minutes on our own cluster, which must inject sidecars: make e2e-full"
)]
fn sidecars_added_by_the_injection_label_behave_as_the_manual_guarantees() {
    alone_with_namespace("sidecars-label", |namespace| {
        let _policy = policy(namespace, injection::version().expect("a cluster that injects"));
        let wiki = follow_the_page(Wiki::new(namespace, Setup::Label));

        let admitted = |labels: Value, more: Value| admit(namespace, &labels, &more);
        let misspelled = admitted(json!({"bindproxy.io/sidecar": "wiky"}), json!({})).expect_err("no BindProxy");
        assert!(misspelled.contains("no accepted BindProxy wiky with mode Sidecar"), "{misspelled}");
        assert_eq!(admitted(json!({}), json!({})).unwrap()["initContainers"], Value::Null);
        let label = || json!({"bindproxy.io/sidecar": "wiki"});
        assert_eq!(admitted(label(), json!({})).unwrap()["initContainers"][0]["lifecycle"], Value::Null);
        namespace.proxies("wiki").patch("spec: {image: {pullSecrets: [{name: own}, {name: proxy}]}}");
        let secrets = json!([{"name": "own"}, {"name": "proxy"}]);
        namespace.until("the pull secrets", PATIENCE, || {
            let pod = admitted(label(), json!({"imagePullSecrets": [{"name": "own"}]})).unwrap();
            (pod["imagePullSecrets"] == secrets).then_some(())
        });
        wiki.shell(&format!("kubectl label --overwrite namespace {} {PRIVILEGED}", namespace.name()));
        assert!(admitted(label(), json!({"hostNetwork": true})).unwrap_err().contains("remove hostNetwork"));
        let as_root = admitted(label(), json!({"securityContext": {"runAsUser": 0}})).unwrap();
        assert_eq!(as_root["initContainers"][0]["securityContext"]["runAsUser"], 65532);
    });
}

pub(super) const PRIVILEGED: &str = "pod-security.kubernetes.io/enforce=privileged";

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "takes minutes on our own cluster: make e2e-full")]
fn sidecars_added_by_the_inject_commands_patch_behave_as_the_manual_guarantees() {
    alone_with_namespace("sidecars-patch", |namespace| {
        let wiki = follow_the_page(Wiki::new(namespace, Setup::Inject));
        run_a_job(&wiki);

        wiki.shell(&format!(
            "kubectl patch deployment/wiki --type=json --patch '{}'",
            json!([{"op": "remove", "path": "/spec/template/spec/initContainers"}])
        ));
        wiki.wait_for_rollout();
        let missing = namespace.proxies("wiki").reason("Available", "False", "SidecarMissing").message;
        assert!(missing.contains(&wiki.pods()[0].name()), "{missing}");
        run_remedy(&wiki, &missing);
    });
}

pub(super) fn policy(namespace: &Namespace, version: &str) -> Policy {
    let policy = Policy::of(namespace, version);
    let label = json!({"bindproxy.io/sidecar": "none"});
    namespace.until("the policy to hold", PATIENCE, || admit(namespace, &label, &json!({})).err());
    policy
}

/// Returns the spec with which the API server would store a pod, or its error.
fn admit(namespace: &Namespace, labels: &Value, more: &Value) -> Result<Value, String> {
    let mut spec = more.clone();
    spec["containers"] = json!([crate::sidecar::restricted("true")]);
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "dry", "labels": labels}, "spec": spec});
    let answer =
        namespace.kubectl_with_input(&["create", "--dry-run=server", "-o", "json", "-f", "-"], &pod.to_string());
    serde_json::from_str(&answer.output).map(|mut pod: Value| pod["spec"].take()).map_err(|_| answer.errors)
}

fn follow_the_page(mut wiki: Wiki<'_>) -> Wiki<'_> {
    let _dns = CachedDns::begin(cluster().own());
    replace_pods(&mut wiki, &[ROLLOUT, ROLLOUT, ROLLOUT, TEN_PODS, ONE_POD, EVICT, EVICT, EVICT]);
    wiki.shell(THREE_PODS);
    wiki.wait_until_whole(INTRODUCED_WITHIN);
    let proxies = wiki.namespace.proxies("wiki");
    let port = |port: u16| format!("sed 's/port: .*/port: {port}/' bindproxy.yaml | kubectl apply -f -");
    a_bad_rollout_stops(&wiki, &port(1), "kubectl apply -f bindproxy.yaml", "refused");
    wiki.folder.write("other-ca.crt", Signer::new("other").pem());
    let ca = |file: &str| {
        format!(
            "kubectl create configmap ldap-ca --from-file=ca.crt={file} --dry-run=client -o yaml | kubectl replace -f -"
        )
    };
    a_bad_rollout_stops(&wiki, &ca("other-ca.crt"), &ca("ldap-ca.crt"), "certificate");

    proxies.patch("spec: {listeners: [{name: local, port: 389}]}");
    let outdated = proxies.reason("Progressing", "False", "SidecarOutdated").message;
    assert!(wiki.pods().iter().all(|pod| outdated.contains(&pod.name())), "{outdated}");
    run_remedy(&wiki, &outdated);
    proxies.reason("Progressing", "False", "Complete");
    proxies.patch("spec: {replicas: 2}");
    assert!(proxies.reason("Accepted", "False", "InvalidSpec").message.contains("spec.replicas"));
    proxies.patch("spec: {replicas: 3}");

    wiki.shell(TEN_PODS);
    wiki.wait_until_whole(INTRODUCED_WITHIN);
    refused(&wiki.urls(), "hanna", "stale");
    assert_eq!(wiki.directory.slapd.binds(&Slapd::dn("hanna")), 1);
    guess(&wiki);
    proxies.condition("Ready", "True");
    proxies.condition("PeersConnected", "True");
    let printed = wiki.run("kubectl bindproxy explain");
    for expected in ["10/10 pods", "11 members answered", "ok    Ready"] {
        assert!(printed.contains(expected), "{expected}");
    }
    wiki.shell("kubectl bindproxy offenders; kubectl bindproxy flush hanna; kubectl bindproxy report --bundle bundle");
    assert_eq!(wiki.shell("grep -c '^==== log of wiki-' bundle").trim(), "11");
    wiki.shell(ONE_POD);
    wiki.wait_for_rollout();
    wiki
}

fn a_bad_rollout_stops(wiki: &Wiki<'_>, mistake: &str, correction: &str, cause: &str) {
    let proxies = wiki.namespace.proxies("wiki");
    proxies.condition("Ready", "True");
    let working: Vec<String> = wiki.pods().iter().map(|pod| pod.name()).collect();
    let logins = logins_during(&[wiki.service()], || {
        wiki.shell(mistake);
        proxies.reason("ConfigApplied", "False", "Rejected");
        wiki.shell(ROLLOUT);
        let stalled = proxies.reason("Progressing", "False", "Stalled").message;
        assert!(stalled.contains("kept unready") && stalled.contains(cause), "{stalled}");
        assert!(!wiki.namespace.kubectl(&["rollout", "status", "deployment/wiki", "--timeout=15s"]).done);
        assert_eq!(wiki.pods().iter().filter(|pod| pod.ready()).map(|pod| pod.name()).collect::<Vec<_>>(), working);
        wiki.shell(correction);
        wiki.wait_until_whole(INTRODUCED_WITHIN);
    });
    assert!(logins.iter().all(|status| status == "200"), "{logins:?}");
    proxies.condition("Ready", "True");
}

/// Runs the command that the message of a status condition recommends.
fn run_remedy(wiki: &Wiki<'_>, message: &str) {
    wiki.follow_advice(message);
    wiki.wait_until_whole(INTRODUCED_WITHIN);
    wiki.namespace.proxies("wiki").condition("Ready", "True");
}

fn run_a_job(wiki: &Wiki<'_>) {
    let login = format!("ldapwhoami -x -H ldap://127.0.0.1:3389 -D {} -w right", Slapd::dn("alice"));
    let pod = json!({"restartPolicy": "Never", "containers": [crate::sidecar::restricted(&login)]});
    let spec =
        json!({"schedule": "0 0 1 1 *", "jobTemplate": {"spec": {"backoffLimit": 0, "template": {"spec": pod}}}});
    let cron_job = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "sync"}, "spec": spec});
    wiki.namespace.apply(&cron_job.to_string());
    wiki.shell(
        r#"kubectl patch cronjob/sync --patch "$(kubectl bindproxy inject wiki --kind=CronJob --run-as-user=1000)"
           kubectl create job once --from=cronjob/sync
           kubectl wait job/once --for=condition=Complete --timeout=2m
           kubectl delete --cascade=foreground job/once"#,
    );
}
