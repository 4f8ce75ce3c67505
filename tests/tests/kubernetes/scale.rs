//! Scenario 17: `kubectl scale` from 1 to 5 and down to 2 while many clients send a stale password.

use k8s_openapi::api::policy::v1::PodDisruptionBudget;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::LDAP_PORT;
use bindproxy_tests::kubernetes::{Clients, Upstream, figures, with_namespace};
use bindproxy_tests::wait::Stopwatch;

use crate::promise::counted_once;

/// New pods have the cache before they are Ready, and no client waits for a pod that has left. The stale password
/// reaches the directory only once in the whole test.
#[test]
fn scaling_up_and_down_under_load_keeps_the_cache() {
    with_namespace("scale", |namespace| {
        let directory = Upstream::shared();
        let proxies = namespace.bind_proxy("corp", &format!("replicas: 1\nupstreams: [{}]", directory.clear("dc1")));
        proxies.ready();
        let budget = || namespace.get::<PodDisruptionBudget>("corp");
        assert!(budget().is_none(), "with one pod a budget would block every drain of its node");

        let phone = directory.slapd.add_user("scale", "right");
        let service = vec![proxies.service(389)];
        // Devices that reconnect reach the new pods, and move to other pods when theirs is removed.
        let storm = Clients::at(service, &phone, "stale").count(20).connecting_anew().retrying().start();
        storm.until(50);

        let watch = Stopwatch::start();
        proxies.scale(5);
        let mut newcomers = 0;
        proxies.until("five pods, each full before it is ready", PATIENCE, || {
            let pods = proxies.pods();
            let ready: Vec<_> = pods.iter().filter(|pod| pod.ready() && pod.ordinal() > 0).collect();
            for pod in &ready {
                let entries = pod.metric("bindproxy_cache_entries", &[]);
                assert!(entries >= 1.0, "{pod} is ready and its cache is empty");
            }
            newcomers = ready.len();
            (newcomers == 4).then_some(())
        });
        proxies.ready();
        figures::record_seconds("scale: from 1 to 5 pods, all ready", watch.elapsed());
        proxies.until("a budget", PATIENCE, budget);
        agreed(&proxies, 5);

        let watch = Stopwatch::start();
        proxies.scale(2);
        proxies.ready();
        agreed(&proxies, 2);
        figures::record_seconds("scale: from 5 to 2 pods, agreed", watch.elapsed());
        assert!(budget().is_some());

        let log = storm.stop();
        println!("{log}");
        log.expect_only(49);
        counted_once(&proxies, &directory.slapd, &phone, &log);
        let asked = directory.slapd.binds(&phone);

        proxies.scale(1);
        proxies.ready();
        proxies.until("the budget's end", PATIENCE, || budget().is_none().then_some(()));
        let last = Clients::at(vec![proxies.pod(0).address(LDAP_PORT)], &phone, "stale").start();
        last.until(5);
        last.stop().expect_only(49);
        assert_eq!(directory.slapd.binds(&phone), asked, "the last pod remembers");
    });
}

/// Waits until every pod sees all others as alive, and none as suspect.
fn agreed(proxies: &bindproxy_tests::kubernetes::Proxies<'_>, count: usize) {
    proxies.until(&format!("{count} pods that see each other and suspect nobody"), PATIENCE, || {
        let pods = proxies.pods();
        let whole = pods.iter().all(|pod| {
            let status = pod.statusz();
            let members = status["cluster"]["members"].as_array().cloned().unwrap_or_default();
            let with = |state: &str| members.iter().filter(|member| member["state"] == state).count();
            with("alive") == count - 1 && with("suspect") == 0
        });
        (pods.len() == count && whole).then_some(())
    });
}
