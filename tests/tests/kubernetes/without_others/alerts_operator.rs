//! Alerts about the operator, and about the state that it reports for BindProxies.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use bindproxy_tests::kubernetes::cluster::{RELEASE, SYSTEM};
use bindproxy_tests::kubernetes::kubectl::{kubectl, kubectl_with_input, must};
use bindproxy_tests::kubernetes::{Namespace, Upstream, alone_with_namespace, cluster};

use super::undecodable::Loosened;
use crate::alerts::{self, Watch};

/// Logins never depend on the operator, so all of these alerts are about changes that are not applied.
#[test]
#[cfg_attr(not(e2e_full), ignore = "takes minutes: make e2e-full")]
fn alerts_fire_when_the_operator_has_no_leader_is_down_or_fails() {
    alone_with_namespace("alerts-operator", |namespace| {
        let watch = Watch::over(&[namespace.name()]);
        let outcome = catch_unwind(AssertUnwindSafe(|| body(namespace, &watch)));
        let restored = catch_unwind(AssertUnwindSafe(|| cluster().install(&[])));
        if let Err(panic) = outcome.and(restored) {
            resume_unwind(panic);
        }
    });
}

fn body(namespace: &Namespace, watch: &Watch) {
    let directory = Upstream::shared();
    let proxies = namespace.bind_proxy("corp", &format!("replicas: 1\nupstreams: [{}]", directory.clear("dc1")));
    proxies.ready();
    watch.until("an operator that is scraped", || {
        (watch.scraped() && !watch.query("bindproxy_operator_build_info").is_empty()).then_some(())
    });
    let system = [("namespace", SYSTEM)];
    assert!(
        watch.firing().iter().all(|labels| !labels["alertname"].starts_with("BindProxyOperator")),
        "all is in order: {:?}",
        watch.firing()
    );

    // A BindProxy that refers to a missing Secret.
    let waiting = namespace.bind_proxy(
        "waiting",
        &format!(
            "replicas: 1\nupstreams: [{}]\nlisteners: [{{name: ldaps, port: 636, tls: LDAPS}}]\n\
             serverTLS: {{secretRef: {{name: nobody-made-it}}}}",
            directory.clear("dc1")
        ),
    );
    watch.fires("BindProxyNotReady", &system);
    waiting.delete();

    // The operator retries any API server error other than a missing permission or an invalid object.
    let policy = Policy::that_refuses_services(namespace);
    let refused = namespace.bind_proxy("refused", &format!("replicas: 1\nupstreams: [{}]", directory.clear("dc1")));
    watch.fires("BindProxyOperatorReconcileErrors", &system);
    drop(policy);
    refused.delete();

    // The operator leaves a BindProxy that it cannot decode unchanged, and reports it.
    let loosened = Loosened::definition();
    let odd = format!(
        "apiVersion: bindproxy.io/v1alpha1\nkind: BindProxy\nmetadata: {{name: odd}}\n\
         spec: {{logging: {{level: deafening}}, upstreams: [{}]}}",
        directory.clear("dc1")
    );
    namespace.until("the definition to hold", alerts::SOON, || {
        namespace.kubectl_with_input(&["apply", "-f", "-"], &odd).done.then_some(())
    });
    watch.fires("BindProxyOperatorRejectedResources", &system);
    let deleted = namespace.kubectl(&["delete", "bindproxy", "odd"]);
    assert!(deleted.done, "{}", deleted.errors);
    drop(loosened);
    watch.ends("BindProxyOperatorRejectedResources");

    // Another client holds the operator's leader election Lease, and renews it.
    watch.until("somebody else to lead", || {
        let lease = r#"{"spec": {"holderIdentity": "somebody", "leaseDurationSeconds": 60}}"#;
        let _told = kubectl(&["patch", "lease", RELEASE, "--namespace", SYSTEM, "--type=merge", "-p", lease]);
        let leaders: f64 = watch.query("sum(bindproxy_operator_leader)").iter().map(|sample| sample.value).sum();
        (leaders == 0.0 && watch.scraped()).then_some(())
    });
    watch.fires("BindProxyOperatorNoLeader", &system);

    must(&["scale", "deployment", RELEASE, "--namespace", SYSTEM, "--replicas=0"]);
    watch.fires("BindProxyOperatorDown", &[]);
    must(&["delete", "lease", RELEASE, "--namespace", SYSTEM]);
    cluster().install(&[]);
    watch.ends("BindProxyOperatorDown");
    watch.ends("BindProxyOperatorNoLeader");
}

/// An admission policy that rejects Services in one namespace with status 413, which is not a permission error. It is
/// deleted when this is dropped.
struct Policy(String);

impl Policy {
    fn that_refuses_services(namespace: &Namespace) -> Self {
        let name = namespace.name();
        let applied = kubectl_with_input(
            &["apply", "-f", "-"],
            &format!(
                "apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {{name: {name}}}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{{apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [services]}}]
  validations: [{{expression: 'false', message: no room, reason: RequestEntityTooLarge}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {{name: {name}}}
spec:
  policyName: {name}
  validationActions: [Deny]
  matchResources: {{namespaceSelector: {{matchLabels: {{kubernetes.io/metadata.name: {name}}}}}}}
"
            ),
        );
        assert!(applied.done, "{}", applied.errors);
        let service = "{apiVersion: v1, kind: Service, metadata: {name: dry}, spec: {ports: [{port: 1}]}}";
        namespace.until("the policy to hold", alerts::SOON, || {
            let answer = namespace.kubectl_with_input(&["create", "--dry-run=server", "-f", "-"], service);
            (!answer.done && answer.errors.contains("no room")).then_some(())
        });
        Self(name.to_owned())
    }
}

impl Drop for Policy {
    fn drop(&mut self) {
        for kind in ["validatingadmissionpolicybinding", "validatingadmissionpolicy"] {
            let _gone = kubectl(&["delete", kind, &self.0, "--ignore-not-found"]);
        }
    }
}
