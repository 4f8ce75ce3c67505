//! A rollout that cannot succeed stops, and the BindProxy says why.

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::{Pod, Proxies, Upstream, with_namespace};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Settings;
use serde_json::json;

use crate::plugin::Helpdesk;

/// Does to one pod what `kubectl drain` does. Returns false if the PodDisruptionBudget forbids it.
fn evict(proxies: &Proxies<'_>, pod: &str) -> bool {
    let namespace = proxies.namespace();
    let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}});
    let path = format!("/api/v1/namespaces/{}/pods/{pod}/eviction", namespace.name());
    let answer = namespace.kubectl_with_input(&["create", "--raw", &path, "-f", "-"], &eviction.to_string());
    assert!(answer.done || answer.errors.contains("disruption budget"), "{}", answer.errors);
    answer.done
}

fn wait_until_kept_unready(proxies: &Proxies<'_>, ordinal: u32) -> Pod {
    proxies.until("a pod that is held back", PATIENCE, || {
        let pod = proxies.pods().into_iter().find(|pod| pod.ordinal() == ordinal && pod.has_address())?;
        let (_, why) = pod.http("/readyz?requireDirectory=true")?;
        why.starts_with("held back").then_some(pod)
    })
}

fn wait_for_healthy_pods(proxies: &Proxies<'_>, count: i32) {
    proxies
        .until("the health checks", PATIENCE, || (proxies.status().upstreams[0].healthy_pods == count).then_some(()));
}

#[test]
fn a_rollout_with_a_wrong_ca_stalls_at_one_pod_even_after_an_outage_an_eviction_or_scaling() {
    with_namespace("wrong-ca", |namespace| {
        let mut directory = Upstream::start(Settings::default());
        let alice = directory.slapd.add_user("alice", "right");
        let scratch = Scratch::new("authority");
        let wrong = std::fs::read_to_string(&Authority::new(&scratch.join("tls")).ca_file).expect("its certificate");
        namespace.config_map("right", &[("ca.crt", &directory.ca())]);
        namespace.config_map("wrong", &[("ca.crt", &wrong)]);
        let [right, wrong] = ["right", "wrong"].map(|ca| format!("upstreams: [{}]", directory.ldaps("dc1", ca)));
        let brisk = "rollout: {minReadySeconds: 0}\ndrain: {preStopSeconds: 0}\n\
                     upstreamPolicy: {healthCheck: {intervalSeconds: 1}}";
        let proxies = namespace.bind_proxy("corp", &format!("replicas: 3\n{brisk}\n{right}"));
        proxies.ready();
        wait_for_healthy_pods(&proxies, 3);
        let before = proxies.incarnations();

        proxies.patch(&format!("spec: {{{wrong}}}"));
        let stalled = proxies.reason("Progressing", "False", "Stalled").message;
        let status = Helpdesk::of(namespace).asks(&["status"]);
        assert!(!status.done);
        for part in ["corp-2: kept unready", "certificate", "evict", "requireDirectory"] {
            assert!(stalled.contains(part) && status.output.contains(part), "{stalled}");
        }
        assert!(status.output.contains("1/1 directories"), "{}", status.output);
        let held = wait_until_kept_unready(&proxies, 2);
        assert_eq!(held.http("/readyz").map(|(status, _)| status), Some(200));

        directory.slapd.stop();
        wait_for_healthy_pods(&proxies, 0);
        // The pod checks the directory every second, and the kubelet probes the pod every two seconds.
        std::thread::sleep(std::time::Duration::from_secs(5));
        assert_eq!(proxies.pods().iter().map(Pod::ready).collect::<Vec<_>>(), [true, true, false]);
        directory.slapd.start_again();
        wait_for_healthy_pods(&proxies, 2);

        assert_eq!(["corp-0", "corp-2"].map(|pod| evict(&proxies, pod)), [false, true]);
        held.until_gone(PATIENCE);
        proxies.scale(4);
        wait_until_kept_unready(&proxies, 2);
        wait_until_kept_unready(&proxies, 3);
        let service = proxies.service(389);
        assert!((0..60).all(|_| login(service, &alice, "right") == Outcome::Code(0)));
        assert_eq!(proxies.incarnations()[..2], before[..2]);

        proxies.patch(&format!("spec: {{replicas: 3, {right}}}"));
        proxies.ready();
        wait_for_healthy_pods(&proxies, 3);
    });
}

#[test]
fn a_limit_range_rejection_is_quoted_in_the_status_until_the_pods_exist() {
    with_namespace("limit-range", |namespace| {
        namespace.apply(
            "apiVersion: v1\nkind: LimitRange\nmetadata: {name: small}\n\
             spec: {limits: [{type: Container, max: {memory: 1Gi}}]}",
        );
        let spec = format!("replicas: 1\nupstreams: [{}]", Upstream::shared().clear("dc1"));
        let proxies = namespace.bind_proxy("corp", &spec);
        proxies.until("the quotation", PATIENCE, || {
            proxies.condition_now("Ready").filter(|it| it.message.contains("maximum memory usage per Container is 1Gi"))
        });
        proxies.patch("spec: {pod: {resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 1Gi}}}}");
        proxies.ready();
        let conditions = proxies.status().conditions;
        assert!(!conditions.iter().any(|it| it.message.contains("FailedCreate")), "{conditions:?}");
    });
}
