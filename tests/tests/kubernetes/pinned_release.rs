//! A BindProxy whose image is pinned to an earlier release works with this operator.

use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::{Proxies, Upstream, released, with_namespace};
use bindproxy_tests::releases;

const REPOSITORY: &str = "localhost/bindproxy";

#[test]
#[cfg_attr(
    any(lacks = "history", lacks = "own_cluster"),
    ignore = "needs the history of git and a cluster that was started here"
)]
fn a_bind_proxy_pinned_to_an_earlier_release_becomes_ready_serves_and_loads_changes() {
    let release = releases::previous();
    with_namespace("pinned", |namespace| {
        let directory = Upstream::shared();
        released::load_proxy(release);
        let image = format!("{{repository: {REPOSITORY}, tag: '{release}'}}");
        let spec = format!("replicas: 2\nimage: {image}\nupstreams: [{}]", directory.clear("dc1"));
        let proxies = namespace.bind_proxy(&format!("corp-{release}"), &spec);
        proxies.ready();
        let (pods, hash) = (proxies.incarnations(), applied_hash(&proxies));
        assert!(pods.iter().all(|(_, _, restarts)| *restarts == 0), "{pods:?}");
        let user = directory.slapd.add_user(proxies.name(), "right");
        assert_eq!(login(proxies.service(389), &user, "right"), Outcome::Code(0));
        let phone = directory.slapd.add_user(&format!("{}-phone", proxies.name()), "right");
        proxies.teach(&phone, "stale");
        proxies.refused_everywhere(&phone, "stale");
        assert_eq!(directory.slapd.binds(&phone), 1, "{}", proxies.name());

        proxies.patch("spec: {cache: {ttlSeconds: 600}}");
        proxies.ready();
        assert_ne!(applied_hash(&proxies), hash);

        // The operator must accept an optional field that the pinned release supports.
        proxies.patch("spec: {upstreams: [{name: dc1, host: dc1.invalid, tls: {keyExchange: Classical}}]}");
        proxies.condition("Accepted", "True");
        assert_eq!(proxies.incarnations(), pods);
    });
}

/// Returns the configuration hash in the BindProxy's status, after checking that every pod reports it.
fn applied_hash(proxies: &Proxies<'_>) -> String {
    let hash = proxies.status().config_hash.expect("a hash");
    for pod in proxies.pods() {
        assert_eq!(pod.statusz()["configHash"], hash.as_str(), "{pod}");
    }
    hash
}
