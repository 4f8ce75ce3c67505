//! From `kubectl apply` of a BindProxy to a service that answers, as docs/quick-start.md has it.

use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::{Upstream, with_namespace};

/// Expects three pods, all conditions healthy, and a successful login through the Service.
#[test]
fn three_replicas_become_ready_and_serve_after_one_apply() {
    with_namespace("quick-start", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("quick-start", "right");
        let proxies = namespace.bind_proxy("corp", &format!("upstreams: [{}]", directory.clear("dc1")));
        proxies.ready();
        assert_eq!(login(proxies.service(389), &user, "right"), Outcome::Code(0));

        for condition in ["Accepted", "Available", "ConfigApplied", "UpstreamsHealthy", "PeersConnected"] {
            proxies.condition(condition, "True");
        }
        proxies.condition("Progressing", "False");
        let status = proxies.status();
        assert_eq!((status.replicas, status.ready_replicas), (3, 3));
        assert_eq!(status.upstream_summary.as_deref(), Some("1/1"));
        let expected = format!("ldap://corp.{}.svc:389", namespace.name());
        assert_eq!(status.endpoints, [expected]);

        let shown = namespace.kubectl(&["get", "bp"]).output;
        let row: Vec<&str> = shown.lines().nth(1).unwrap_or_default().split_whitespace().collect();
        assert_eq!(row[..6], ["corp", "True", "Ready", "3", "3", "1/1"], "{shown}");
    });
}
