//! The operator is killed between the steps of issuing and rotating a certificate. An admission policy holds the
//! operator at each step.

use serde_json::json;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::{OPERATOR_PODS, SYSTEM};
use bindproxy_tests::kubernetes::kubectl::must;
use bindproxy_tests::kubernetes::{Namespace, alone_with_namespace};

use crate::server_certificate::site::Site;

/// The API request that the admission policy rejects, as a resource and a CEL condition.
const STATUS: (&str, &str) = ("bindproxies/status", "true");
const SECRET: (&str, &str) = ("secrets", "!request.dryRun && request.name.startsWith('corp-server-')");
const PODS: (&str, &str) = ("statefulsets", "true");

#[test]
#[cfg_attr(not(e2e_full), ignore = "takes minutes: make e2e-full")]
fn killing_the_operator_between_any_two_certificate_steps_ends_in_a_working_state() {
    alone_with_namespace("tls-interrupted", |namespace| {
        let site = Site::new(namespace);
        let proxies = site.proxies();
        let published = || site.published().map_or(0, |all| all.matches("BEGIN CERTIFICATE").count());
        let secret_exists = |id: &str| namespace.kubectl(&["get", &format!("secret/corp-server-{id}")]).done;
        let annotate = |annotation: &str| namespace.must(&["annotate", "--overwrite", "bindproxy/corp", annotation]);
        for (number, step) in [STATUS, SECRET, PODS].into_iter().enumerate() {
            let has_stopped = |cas: usize| {
                let state = site.state();
                published() == cas
                    && (step == STATUS || state.authorities.len() == cas)
                    && (step != PODS || secret_exists(&state.authorities[cas - 1].id))
            };
            killed_before(namespace, step, || drop(site.apply("drain: {preStopSeconds: 0}")), || has_stopped(1));
            proxies.scale(1);
            site.expect_working();

            let first = site.published().unwrap();
            let renew = || drop(annotate(&format!("bindproxy.io/renew-certificate={number}")));
            killed_before(namespace, step, renew, || has_stopped(2));
            let next =
                proxies.until("a CA with its Secret", PATIENCE, || site.state().next.filter(|id| secret_exists(id)));
            assert!(site.can_log_in(proxies.pod(0).address(3636), &first));

            let serve = || drop(annotate(&format!("bindproxy.io/serve-certificate={next}")));
            let is_in_config_map = || {
                let config_map = namespace.must(&["get", "configmap/corp-server-ca", "-o", "jsonpath={.metadata}"]);
                config_map.replace('\\', "").contains(&format!(r#""serving":"{next}""#))
            };
            killed_before(namespace, step, serve, is_in_config_map);
            site.expect_working();
            assert_eq!(site.state().serving, next);
            namespace.must(&["delete", "--cascade=foreground", "bindproxy/corp"]);
            namespace.must(&["delete", "configmap/corp-server-ca"]);
            // Wait for the deletion now, because the admission policy of the next round would keep the garbage
            // collector from finishing.
            namespace.must(&["wait", "--for=delete", "statefulset/corp", "--timeout=2m"]);
        }
    });
}

fn killed_before(namespace: &Namespace, step: (&str, &str), start: impl FnOnce(), has_stopped: impl Fn() -> bool) {
    let (resource, condition) = step;
    let name = namespace.name();
    let rule =
        |resource| json!({"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": [resource]});
    let is_rejected = format!("request.resource.resource == 'configmaps' ? request.name == 'probe' : {condition}");
    let policy = json!({
        "matchConstraints": {
            "resourceRules": [rule(resource), rule("configmaps")],
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": name}},
        },
        "validations": [{"expression": format!("!({is_rejected})")}],
    });
    let binding = json!({"policyName": name, "validationActions": ["Deny"]});
    let kinds = ["ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"];
    for (kind, spec) in kinds.into_iter().zip([policy, binding]) {
        let api = "admissionregistration.k8s.io/v1";
        namespace
            .apply(&json!({"apiVersion": api, "kind": kind, "metadata": {"name": name}, "spec": spec}).to_string());
    }
    let holds = || !namespace.kubectl(&["create", "--dry-run=server", "configmap", "probe"]).done;
    namespace.until("the policy to hold", PATIENCE, || holds().then_some(()));
    start();
    namespace.until(&format!("the step before {resource}"), PATIENCE, || has_stopped().then_some(()));
    must(&["delete", "pods", "--namespace", SYSTEM, "--selector", OPERATOR_PODS, "--grace-period=1"]);
    must(&["delete", &kinds.join(","), name]);
    namespace.until("the end of the policy", PATIENCE, || (!holds()).then_some(()));
}
