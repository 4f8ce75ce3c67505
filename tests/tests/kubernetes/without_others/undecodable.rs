//! Scenario 7: a stored BindProxy that cannot be decoded is counted and reported, and does not hold up the others.

use serde_json::{Value, json};

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::ADMIN_PORT;
use bindproxy_tests::kubernetes::kubectl::{kubectl, must};
use bindproxy_tests::kubernetes::{Upstream, alone_with_namespace, cluster};
use bindproxy_tests::{scrape, wait};

const DEFINITION: &str = "bindproxies.bindproxy.io";
const LEVELS: &str = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/logging/properties/level/enum";

#[test]
fn an_undecodable_bind_proxy_does_not_hold_up_the_others() {
    alone_with_namespace("undecodable", |namespace| {
        let directory = Upstream::shared();
        let spec = format!("replicas: 1\nupstreams: [{}]", directory.clear("dc1"));
        let good = namespace.bind_proxy("good", &spec);
        good.ready();
        assert_eq!(rejected(), 0.0);

        let loosened = Loosened::definition();
        // The API server starts using a changed CRD only a moment later.
        let bad = json!({
            "apiVersion": "bindproxy.io/v1alpha1",
            "kind": "BindProxy",
            "metadata": {"name": "bad"},
            "spec": {"logging": {"level": "deafening"}, "upstreams": [{"name": "dc1", "host": "dc1.invalid"}]},
        });
        namespace.until("the API server to take what nobody can read", PATIENCE, || {
            namespace.kubectl_with_input(&["create", "-f", "-"], &bad.to_string()).done.then_some(())
        });
        wait::until_true("the metric", PATIENCE, || rejected() == 1.0);
        namespace.until("an event", PATIENCE, || {
            let events = namespace.kubectl(&["get", "events", "--field-selector", "involvedObject.name=bad"]).output;
            (events.contains("InvalidSpec") && events.contains("deafening")).then_some(())
        });

        // Change an existing BindProxy, create a new one, and restart the operator, whose watch lists the undecodable
        // BindProxy first.
        good.scale(2);
        good.ready();
        namespace.bind_proxy("new", &spec).ready();
        let pod = cluster().operator_pods().pop().and_then(|pod| pod.metadata.name).expect("a pod of the operator");
        must(&["delete", "pod", &pod, "--namespace", bindproxy_tests::kubernetes::cluster::SYSTEM]);
        good.patch("spec: {cache: {ttlSeconds: 60}}");
        good.condition("ConfigApplied", "True");
        wait::until_true("the metric of the next operator", PATIENCE, || rejected() == 1.0);
        let left = namespace.kubectl(&["get", "statefulset", "bad", "--ignore-not-found", "-o", "name"]).output;
        assert!(left.is_empty(), "nothing is made of it: {left}");

        // A user corrects the BindProxy.
        let correct = [
            "patch",
            "bindproxy",
            "bad",
            "--type=merge",
            "--patch",
            "{\"spec\": {\"logging\": {\"level\": \"debug\"}}}",
        ];
        assert!(namespace.kubectl(&correct).done);
        drop(loosened);
        wait::until_true("the metric", PATIENCE, || rejected() == 0.0);
        namespace.until("the corrected one", PATIENCE, || {
            let made = namespace.kubectl(&["get", "statefulset", "bad", "--ignore-not-found", "-o", "name"]).output;
            (!made.is_empty()).then_some(())
        });
    });
}

fn rejected() -> f64 {
    let pods = cluster().operator_pods();
    let addresses = pods.iter().filter_map(|pod| pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok());
    addresses
        .map(|ip| std::net::SocketAddr::new(ip, ADMIN_PORT))
        .map(|address| scrape::metric(address, "bindproxy_operator_rejected_resources", &[]))
        .sum()
}

/// Removes the list of allowed log levels from the CRD until this is dropped.
pub(crate) struct Loosened(Value);

impl Loosened {
    pub(crate) fn definition() -> Self {
        let served: Value = serde_json::from_str(&must(&["get", "crd", DEFINITION, "-o", "json"])).expect("JSON");
        let levels = served.pointer(LEVELS).expect("the list of levels").clone();
        let loosened = Self(levels);
        patch(&json!([{"op": "remove", "path": LEVELS}]));
        loosened
    }
}

impl Drop for Loosened {
    fn drop(&mut self) {
        patch(&json!([{"op": "add", "path": LEVELS, "value": self.0}]));
    }
}

fn patch(operations: &Value) {
    let answer = kubectl(&["patch", "crd", DEFINITION, "--type=json", "--patch", &operations.to_string()]);
    assert!(answer.done || std::thread::panicking(), "{}", answer.errors);
}
