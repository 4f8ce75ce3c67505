//! How an administrator queries a pod: its commands through `kubectl exec`, and its API through `kubectl port-forward`.
//! Neither needs a token, but all other access does.

use serde_json::Value;

use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::{Namespace, Upstream, with_namespace};

#[test]
fn the_status_offenders_explain_and_flush_commands_work_through_kubectl_exec() {
    with_namespace("pod-commands", |namespace| {
        let directory = Upstream::shared();
        let proxies = namespace.bind_proxy("corp", &format!("replicas: 2\nupstreams: [{}]", directory.clear("dc1")));
        proxies.ready();
        let user = directory.slapd.add_user("pod-commands", "right");
        proxies.teach(&user, "stale");
        let pods = proxies.addresses();
        for pod in pods.iter().chain(&pods) {
            assert_eq!(login(*pod, &user, "stale"), Outcome::Code(49));
        }
        assert_eq!(directory.slapd.failures(&user), 1);

        let status = exec(namespace, &["status"]);
        for word in ["dc1", "corp-0", "corp-1"] {
            assert!(status.contains(word), "{word} in\n{status}");
        }
        let status: Value = serde_json::from_str(&exec(namespace, &["status", "-o", "json"])).expect("JSON");
        assert_eq!(status["version"], env!("CARGO_PKG_VERSION"), "{status}");

        // A bind name appears only in answers to queries for that name. Lists show hashes unless configured otherwise.
        let offenders = exec(namespace, &["offenders"]);
        assert!(offenders.lines().count() >= 2, "{offenders}");
        let explained = exec(namespace, &["explain", &user]);
        assert!(explained.contains("2 members answered, and all of them agree."), "{explained}");
        let views: Value = serde_json::from_str(&exec(namespace, &["explain", &user, "-o", "json"])).expect("JSON");
        let mut members: Vec<_> = views["nodes"].as_array().unwrap().iter().map(|view| view["node"].as_str()).collect();
        members.sort_unstable();
        assert_eq!(members, [Some("corp-0"), Some("corp-1")]);

        let flushed = exec(namespace, &["flush", &user]);
        println!("{status}\n{offenders}\n{explained}\n{flushed}");
        proxies.teach(&user, "stale");
        for pod in &pods {
            assert_eq!(login(*pod, &user, "stale"), Outcome::Code(49));
        }
        assert_eq!(directory.slapd.failures(&user), 2, "both pods had forgotten, and asked once");

        // The API requires a token from anywhere but the pod itself. The health and metrics endpoints do not.
        let pod = proxies.pod(0);
        for (path, wanted) in [("/api/v1/status", 401), ("/metrics", 200), ("/statusz", 200)] {
            let answer = pod.http(path).map(|(code, _)| code);
            if wanted == 200 {
                assert_eq!(answer, Some(200), "{path}");
            } else {
                assert!(matches!(answer, Some(401 | 403)), "{path}: {answer:?}");
            }
        }
        for (path, body) in [("/metrics", pod.http("/metrics")), ("/statusz", pod.http("/statusz"))] {
            let (_, body) = body.expect("it answered just now");
            assert!(!body.contains("pod-commands"), "{path} has a name in it");
        }
        assert!(!pod.log().contains("stale"), "the log has a password in it");
    });
}

fn exec(namespace: &Namespace, arguments: &[&str]) -> String {
    let mut all = vec!["exec", "corp-0", "--", "/bindproxy"];
    all.extend(arguments);
    let answer = namespace.kubectl(&all);
    assert!(answer.done, "kubectl {all:?}: {}{}", answer.output, answer.errors);
    answer.output
}
