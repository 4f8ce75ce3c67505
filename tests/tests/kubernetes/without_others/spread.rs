//! Pods of a BindProxy spread over the nodes by default, also where nodes have no zone, as on one's own machines.

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::nodes::{addresses, spread};
use bindproxy_tests::kubernetes::{Namespace, Pod, Upstream, alone_with_namespace};

/// A node that fails takes down no more than its even share of pods, even if the nodes differ in free capacity.
#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "own_cluster"),
    ignore = "takes minutes, and needs a cluster that was started here: make e2e-full"
)]
fn pods_spread_evenly_although_one_node_is_fuller() {
    // Run exclusively, because the pods of other tests would affect the scheduling.
    alone_with_namespace("spread", |namespace| {
        let nodes = addresses();
        fill(namespace, nodes.keys().next().expect("a node"));
        let directory = Upstream::shared();
        let replicas = 2 * nodes.len();
        let proxies =
            namespace.bind_proxy("corp", &format!("replicas: {replicas}\nupstreams: [{}]", directory.clear("dc1")));
        let pods = proxies.until("pods on nodes", PATIENCE, || {
            let pods = proxies.pods();
            (pods.len() == replicas && pods.iter().all(Pod::has_address)).then_some(pods)
        });
        let found = spread(&pods);
        assert!(found.len() == nodes.len() && found.values().all(|&pods| pods == 2), "{found:?}");
    });
}

/// Creates a pod that requests much of a node's resources, so that the scheduler prefers the other nodes.
fn fill(namespace: &Namespace, node: &str) {
    namespace.apply(&format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: ballast}}, spec: {{nodeSelector: {{kubernetes.io/hostname: {node}}},
           securityContext: {{runAsNonRoot: true, runAsUser: 65532, seccompProfile: {{type: RuntimeDefault}}}},
           containers: [{{name: ballast, image: 'localhost/pause:e2e', imagePullPolicy: Never,
             securityContext: {{allowPrivilegeEscalation: false, capabilities: {{drop: [ALL]}}}},
             resources: {{requests: {{cpu: 700m, memory: 1Gi}}}}}}]}}}}"
    ));
    namespace.until("the ballast on its node", PATIENCE, || {
        let answer = namespace.kubectl(&["get", "pod", "ballast", "-o", "jsonpath={.spec.nodeName}"]);
        (answer.output == node).then_some(())
    });
}
