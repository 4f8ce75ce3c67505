//! The cluster's DNS keeps its answers for 30 s, as NodeLocal DNSCache does.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use k8s_openapi::api::core::v1 as core;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{LDAP_PORT, Outcome, login};
use bindproxy_tests::kubernetes::components::{self, CONTROL_PLANE};
use bindproxy_tests::kubernetes::pods::Pod;
use bindproxy_tests::kubernetes::{Upstream, alone_with_namespace, cluster};

use crate::plugin::Helpdesk;

/// The manual guarantees that new pods find each other within this time. It is shorter than the lifetime of a cached
/// DNS answer, so DNS alone cannot meet it.
pub(super) const INTRODUCED_WITHIN: Duration = Duration::from_secs(15);

/// Keeps the DNS cache enabled until it is dropped.
pub(super) struct CachedDns {
    corefile: PathBuf,
    usual: String,
}

impl CachedDns {
    pub(super) fn begin(cluster: &Path) -> Self {
        let corefile = cluster.join("Corefile");
        let dns = Self { usual: fs::read_to_string(&corefile).expect("the Corefile"), corefile };
        assert!(dns.usual.contains("cache 5") && dns.usual.contains("ttl 5"), "{}", dns.usual);
        dns.restart_with(&dns.usual.replace("cache 5", "cache 30").replace("ttl 5", "ttl 30"));
        dns
    }

    fn restart_with(&self, text: &str) {
        let stopped = components::stop(CONTROL_PLANE, "coredns", "TERM");
        fs::write(&self.corefile, text).expect("write the Corefile");
        stopped.start();
    }
}

impl Drop for CachedDns {
    fn drop(&mut self) {
        self.restart_with(&self.usual);
    }
}

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "takes minutes on our own cluster: make e2e-full")]
fn a_healthy_rollout_behind_a_dns_cache_gives_no_warning_and_passes_the_check_command() {
    let own = cluster().own();
    alone_with_namespace("cached-dns", |namespace| {
        let _dns = CachedDns::begin(own);
        let proxies = namespace.three_connected(Upstream::shared());
        let help_desk = Helpdesk::of(namespace);
        let before = proxies.warnings();
        let user = Upstream::shared().slapd.add_user("cached-dns", "right");
        for pod in proxies.addresses() {
            assert_eq!(login(pod, &user, "stale"), Outcome::Code(49));
        }
        let by_day = || help_desk.asks(&["report"]).output.split("Counted since").next().unwrap().to_owned();
        let report = by_day();
        for _ in 0..3 {
            namespace.must(&["rollout", "restart", "statefulset/corp"]);
            namespace.must(&["rollout", "status", "statefulset/corp", "--timeout=5m"]);
            proxies.until("each pod to know the others", INTRODUCED_WITHIN, || {
                proxies.pods().iter().all(|pod| pod.peers("alive") == 2.0).then_some(())
            });
            proxies.condition("ConfigApplied", "True");
            let check = help_desk.asks(&["check"]);
            assert!(check.done, "{}", check.errors);
            proxies.condition("PeersConnected", "True");
            assert_eq!(by_day(), report);
        }
        assert_eq!(proxies.warnings(), before);
    });
}

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "takes minutes on our own cluster: make e2e-full")]
fn three_pods_that_start_together_behind_a_dns_cache_forward_an_old_password_only_once() {
    let own = cluster().own();
    alone_with_namespace("cold-start", |namespace| {
        let _dns = CachedDns::begin(own);
        let directory = Upstream::shared();
        let spec = format!("replicas: 0\ndrain: {{preStopSeconds: 0}}\nupstreams: [{}]", directory.clear("dc1"));
        let proxies = namespace.bind_proxy("corp", &spec);
        for start in 1..=5 {
            let user = directory.slapd.add_user(&format!("cold-start-{start}"), "right");
            proxies.scale(3);
            // Send the old password to each pod as soon as that pod serves.
            proxies.until("three ready pods", PATIENCE, || {
                let ready: Vec<_> = proxies.pods().into_iter().filter(Pod::ready).collect();
                for pod in &ready {
                    assert_eq!(login(pod.address(LDAP_PORT), &user, "stale"), Outcome::Code(49));
                }
                (ready.len() == 3).then_some(())
            });
            assert_eq!(directory.slapd.binds(&user), 1, "start {start}");
            proxies.scale(0);
            namespace.until("the end of the pods", PATIENCE, || namespace.list::<core::Pod>().is_empty().then_some(()));
        }
    });
}
