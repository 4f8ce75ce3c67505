//! How the API server admits pods that get their sidecar through a label or through a patch. None of the pods runs.

use serde_json::{Value, json};

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::kubectl::Answer;
use bindproxy_tests::kubernetes::{Namespace, injection, with_namespace};

use super::managed::PRIVILEGED;
use super::wiki::{Setup, Wiki};
use crate::plugin::Helpdesk;
use crate::sidecar::{Policy, restricted};
use crate::without_others::going_live::page::Page;

#[test]
#[cfg_attr(lacks = "injection", ignore = "needs a cluster that can inject sidecars")]
fn with_failure_policy_ignore_only_a_sidecar_on_the_host_network_is_rejected() {
    with_namespace("sidecars-ignore", |namespace| {
        namespace.must(&["label", "--overwrite", "namespace", namespace.name(), PRIVILEGED]);
        let _policy = inject_wiki(namespace, "Ignore");
        let mut misspelled = labeled();
        misspelled["metadata"]["labels"]["bindproxy.io/sidecar"] = "wiky".into();
        let warning = "no accepted BindProxy wiky";
        namespace
            .until("the warning", PATIENCE, || create(namespace, &misspelled).errors.contains(warning).then_some(()));

        let mut exposed = labeled();
        exposed["spec"]["hostNetwork"] = true.into();
        let refused =
            namespace.until("the rejection", PATIENCE, || Some(create(namespace, &exposed)).filter(|it| !it.done));
        assert!(refused.errors.contains("remove hostNetwork"), "{}", refused.errors);
        for on_host in [false, true] {
            misspelled["spec"]["hostNetwork"] = on_host.into();
            assert_eq!(admitted(namespace, &misspelled)["spec"]["initContainers"], Value::Null);
        }
    });
}

#[test]
#[cfg_attr(lacks = "injection", ignore = "needs a cluster that can inject sidecars")]
fn a_pod_labeled_for_injection_keeps_its_pull_secrets_and_qos_class_and_can_disable_the_pre_stop_delay() {
    with_namespace("sidecars-admission", |namespace| {
        let _policy = inject_wiki(namespace, "Fail");
        let mut pod = labeled();
        let delay = |pod: &Value| admitted(namespace, pod)["spec"]["initContainers"][0]["lifecycle"].clone();
        for (value, expected) in [("false", json!({"preStop": {"sleep": {"seconds": 15}}})), ("true", Value::Null)] {
            pod["metadata"]["annotations"] = json!({"bindproxy.io/no-pre-stop": value});
            assert_eq!(delay(&pod), expected);
        }
        pod["spec"]["imagePullSecrets"] = json!([{"name": ""}, {"name": "own"}]);
        assert_eq!(
            admitted(namespace, &pod)["spec"]["imagePullSecrets"],
            json!([{}, {"name": "own"}, {"name": "proxy"}])
        );

        pod["spec"]["containers"][0]["resources"] = json!({"limits": {"cpu": "100m", "memory": "64Mi"}});
        assert_eq!(admitted(namespace, &pod)["status"]["qosClass"], "Burstable");
        namespace.quota("limits.cpu", 10);
        namespace.until("the quota", PATIENCE, || create(namespace, &pod).errors.contains("limits.cpu").then_some(()));
        namespace.proxies("wiki").patch(&Page::read("docs/sidecar.md", Vec::new()).take("yaml", "requests: {cpu"));
        namespace.until("the resources", PATIENCE, || create(namespace, &pod).done.then_some(()));
        assert_eq!(admitted(namespace, &pod)["status"]["qosClass"], "Guaranteed");
    });
}

#[test]
fn a_pod_patched_by_inject_has_the_pull_secrets_of_its_service_account_and_of_the_sidecar() {
    with_namespace("sidecars-pull", |namespace| {
        private_bind_proxy(namespace);
        let secrets = json!([{"name": "own"}]);
        let account = json!({
            "apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "app"}, "imagePullSecrets": secrets,
        });
        namespace.apply(&account.to_string());
        let mut wiki = Wiki::new(namespace, Setup::Inject);
        wiki.keep_only_the_application(0);
        wiki.template()["spec"]["serviceAccountName"] = "app".into();
        wiki.shell("kubectl apply -f wiki.yaml");
        assert!(!wiki.run("kubectl bindproxy inject wiki").contains("warning"));

        let both = json!([{"name": "own"}, {"name": "proxy"}]);
        let spec = namespace.must(&["get", "deployment/wiki", "-o", "jsonpath={.spec.template.spec}"]);
        let spec: Value = serde_json::from_str(&spec).unwrap();
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "dry"}, "spec": spec});
        assert_eq!(admitted(namespace, &pod)["spec"]["imagePullSecrets"], both);

        let of_job = wiki.shell("kubectl bindproxy inject wiki --kind=Job --service-account=app");
        let of_job: Value = serde_json::from_str(&of_job).expect("a patch and no warning");
        assert_eq!(of_job["spec"]["template"]["spec"]["imagePullSecrets"], both);

        let without_rights = Helpdesk::of(namespace).asks(&["inject", "wiki"]);
        for part in ["the Deployment wiki cannot be read", "--service-account", "no longer inherit its pull Secrets"] {
            assert!(without_rights.errors.contains(part), "{part}");
        }
        assert!(without_rights.done && serde_json::from_str::<Value>(&without_rights.output).is_ok());
    });
}

fn private_bind_proxy(namespace: &Namespace) {
    let spec = "mode: Sidecar\nimage: {pullSecrets: [{name: proxy}]}\nupstreams: [{name: dc1, host: dc1.invalid}]";
    namespace.bind_proxy("wiki", spec).condition("Accepted", "True");
}

fn inject_wiki(namespace: &Namespace, failure_policy: &str) -> Policy {
    let version = injection::version().expect("a cluster that injects");
    let policy = Policy::with_failure_policy(namespace, version, failure_policy);
    private_bind_proxy(namespace);
    let has_sidecar = || create(namespace, &labeled()).output.contains("SIDECAR_REVISION");
    namespace.until("the policy to hold", PATIENCE, || has_sidecar().then_some(()));
    policy
}

/// Returns a pod with the sidecar injection label, as a Deployment creates it.
fn labeled() -> Value {
    let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "wiki-1", "uid": "1"});
    let metadata = json!({"name": "dry", "labels": {"bindproxy.io/sidecar": "wiki"}, "ownerReferences": [owner]});
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [restricted("true")]}})
}

fn create(namespace: &Namespace, pod: &Value) -> Answer {
    namespace.kubectl_with_input(&["create", "--dry-run=server", "-o", "json", "-f", "-"], &pod.to_string())
}

fn admitted(namespace: &Namespace, pod: &Value) -> Value {
    let answer = create(namespace, pod);
    serde_json::from_str(&answer.output).unwrap_or_else(|_| panic!("{}", answer.errors))
}
