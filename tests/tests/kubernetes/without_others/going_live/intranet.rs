//! The application of the guide, and the people who log in to it.

use std::process::Command;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;

use bindproxy_tests::kubernetes::Namespace;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::process;

use super::directory::PASSWORD;

const PAUSE_BETWEEN_ROUNDS: Duration = Duration::from_millis(300);

/// Deploys the application with this LDAP server and its CA, and returns the URL of its Service.
pub(crate) fn deploy(namespace: &Namespace, server: &str, ca: &str) -> String {
    namespace.config_map("intranet-ca", &[("ca.crt", ca)]);
    namespace.apply(&include_str!("intranet.yaml").replace("@SERVER@", server));
    namespace.must(&["get", "service", "intranet", "-o", "jsonpath=http://{.spec.clusterIP}"])
}

/// Waits for the end of a rollout, and returns the URLs of the three pods.
pub(crate) fn pods(namespace: &Namespace) -> Vec<String> {
    namespace.must(&["rollout", "status", "deployment/intranet", "--timeout=5m"]);
    namespace.until("three pods of the application", PATIENCE, || {
        let all = namespace.list::<Pod>().into_iter();
        let own =
            all.filter(|pod| pod.name_any().starts_with("intranet-") && pod.metadata.deletion_timestamp.is_none());
        let urls: Vec<String> = own.filter_map(|pod| Some(format!("http://{}:8080", pod.status?.pod_ip?))).collect();
        (urls.len() == 3).then_some(urls)
    })
}

/// Logs in once at each pod, and returns the statuses of HTTP.
pub(crate) fn log_in(pods: &[String], login: &str, password: &str) -> Vec<String> {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--noproxy", "*", "--max-time", "60", "--write-out", "%{http_code}\n", "--user"]);
    curl.arg(format!("{login}:{password}"));
    for pod in pods {
        curl.args(["--output", "/dev/null", pod]);
    }
    process::outcome(&mut curl).1.lines().map(str::to_owned).collect()
}

/// Lets Alice log in at all pods while `change` runs, and returns the statuses. No login is retried.
pub(crate) fn logins_during(pods: &[String], change: impl FnOnce()) -> Vec<String> {
    std::thread::scope(|scope| {
        // A panic in `change` drops this sender, which stops the login thread just as a normal return does.
        let (running, ended) = mpsc::channel::<()>();
        let alice = scope.spawn(move || {
            let mut statuses = log_in(pods, "alice", PASSWORD);
            while ended.recv_timeout(PAUSE_BETWEEN_ROUNDS) == Err(RecvTimeoutError::Timeout) {
                statuses.extend(log_in(pods, "alice", PASSWORD));
            }
            statuses
        });
        change();
        drop(running);
        alice.join().expect("Alice's logins")
    })
}
