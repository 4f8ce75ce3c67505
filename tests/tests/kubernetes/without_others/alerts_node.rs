//! The alert about pods that run with different configurations.

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{Upstream, alone_with_namespace, components};

use crate::alerts::Watch;

#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "own_cluster"),
    ignore = "takes minutes, and needs a cluster that was started here: make e2e-full"
)]
fn the_config_drift_alert_fires_when_a_node_keeps_an_old_configuration() {
    alone_with_namespace("alerts-node", |namespace| {
        let watch = Watch::over(&[namespace.name()]);
        let directory = Upstream::shared();
        let proxies = namespace.bind_proxy(
            "corp",
            &format!(
                "replicas: 2\nupstreams: [{}]\npod: {{topologySpreadConstraints: \
                 [{{maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}}]}}",
                directory.clear("dc1")
            ),
        );
        proxies.ready();
        let ours = [("namespace", namespace.name()), ("bindproxy", "corp")];
        watch.settles(namespace.name(), &[]);
        let (first, second) = (proxies.pod(0), proxies.pod(1));

        // Without its kubelet, the second node's pod keeps the configuration that it has.
        assert_ne!(first.node(), second.node(), "two pods on two nodes");
        let lagging = if first.node() == components::CONTROL_PLANE { &second } else { &first };
        let stopped = components::stop(&lagging.node(), "kubelet", "TERM");
        proxies.patch("spec: {cache: {ttlSeconds: 601}}");
        watch.fires("BindProxyConfigDrift", &ours);
        stopped.start();
        proxies.ready();
        watch.ends("BindProxyConfigDrift");
        namespace.until("the nodes to be as they were", PATIENCE, || {
            let waited = namespace.kubectl(&["wait", "nodes", "--all", "--for=condition=Ready", "--timeout=10s"]);
            waited.done.then_some(())
        });
    });
}
