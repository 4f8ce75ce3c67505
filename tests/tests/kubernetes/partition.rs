//! Scenario 9: a network partition, with two pods on one side and one on the other. This tests how the operator and the
//! kubelet react. What each side knows and learns is tested without Kubernetes, in `tests/tests/cluster/partition.rs`.

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{LDAP_PORT, Outcome, login};
use bindproxy_tests::kubernetes::network::Cuts;
use bindproxy_tests::kubernetes::{Pod, Upstream, figures, with_namespace};
use bindproxy_tests::wait::Stopwatch;

#[test]
#[cfg_attr(lacks = "own_cluster", ignore = "needs a cluster that was started here")]
fn a_network_partition_is_reported_and_causes_no_pod_to_be_replaced() {
    with_namespace("partition", |namespace| {
        let directory = Upstream::shared();
        let proxies = namespace.three_connected(directory);
        let (pods, before) = (proxies.pods(), proxies.incarnations());
        let person = directory.slapd.add_user("parted-person", "right");
        let watch = Stopwatch::start();
        let cuts = Cuts::of(namespace);
        cuts.partition(&[&pods[0], &pods[1]], &[&pods[2]]);
        let told = proxies.condition_within("PeersConnected", "False", Some("Partitioned"), PATIENCE);
        figures::record_seconds("partition: until PeersConnected=False", watch.elapsed());
        assert!(told.message.contains("corp-2"), "who is apart: {}", told.message);
        assert!(proxies.pods().iter().all(Pod::ready), "both sides serve, so both are ready");
        for pod in &pods {
            assert_eq!(login(pod.address(LDAP_PORT), &person, "right"), Outcome::Code(0), "{pod}");
        }
        cuts.heal();
        proxies.condition_within("PeersConnected", "True", Some("Connected"), PATIENCE);
        assert_eq!(proxies.incarnations(), before, "pods and their restarts");
    });
}
