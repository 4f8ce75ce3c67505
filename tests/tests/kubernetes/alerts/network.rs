//! Alerts about pods that see different peers, or reach different directories.

use bindproxy_tests::kubernetes::network::Cuts;
use bindproxy_tests::kubernetes::{Upstream, with_namespace};

use super::{QUICK, Watch};

#[test]
#[cfg_attr(lacks = "own_cluster", ignore = "needs a cluster that was started here")]
fn alerts_fire_for_a_partition_and_for_a_pod_without_a_directory() {
    with_namespace("alerts-network", |namespace| {
        let watch = Watch::over(&[namespace.name()]);
        let directory = Upstream::shared();
        let proxies =
            namespace.bind_proxy("corp", &format!("replicas: 2\nupstreams: [{}]\n{QUICK}", directory.clear("dc1")));
        proxies.ready();
        let ours = [("namespace", namespace.name()), ("bindproxy", "corp")];
        watch.settles(namespace.name(), &[]);
        let (first, second) = (proxies.pod(0), proxies.pod(1));

        let cuts = Cuts::of(namespace);
        cuts.cut(&first, &second);
        watch.fires("BindProxyClusterPartition", &ours);
        cuts.heal();
        watch.ends("BindProxyClusterPartition");

        let cuts = Cuts::of(namespace);
        cuts.cut_from(&second, directory.address());
        watch.fires("BindProxyPodWithoutUpstream", &[ours[0], ours[1], ("pod", &second.name())]);
        cuts.heal();
        watch.ends("BindProxyPodWithoutUpstream");
    });
}
