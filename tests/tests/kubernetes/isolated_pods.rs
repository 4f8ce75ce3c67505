//! Pods with an expired cluster certificate cannot share their cache.

use std::fs;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::kubernetes::{Upstream, with_namespace};
use bindproxy_tests::scratch::Scratch;

#[test]
fn with_an_expired_cluster_certificate_the_status_says_that_accounts_are_not_safe_from_lockout() {
    with_namespace("isolated", |namespace| {
        let directory = Upstream::shared();
        let phone = directory.slapd.add_user("isolated", "right");
        let scratch = Scratch::new("isolated");
        let authority = Authority::new(scratch.path());
        let member = authority.expired_member("member", &format!("{}/corp", namespace.name()));
        let files = [&authority.ca_file, &member.certificate_file, &member.key_file];
        let [ca, certificate, key] = files.map(|file| fs::read_to_string(file).unwrap());
        namespace.secret("members", &[("ca.crt", &ca), ("tls.crt", &certificate), ("tls.key", &key)]);
        let spec = format!(
            "upstreams: [{}]\ncluster: {{secretRef: {{name: members}}}}\n\
             lockoutPolicy: {{maxFailures: 3, windowSeconds: 600, lockoutSeconds: 600}}",
            directory.clear("dc1")
        );
        let proxies = namespace.bind_proxy("corp", &spec);
        proxies.condition("ConfigApplied", "True");
        let message = proxies.reason("LockoutSafe", "False", "Isolated").message;
        assert!(message.contains("the cluster certificate has expired"), "{message}");
        namespace.must(&["rollout", "status", "statefulset/corp", "--timeout=2m"]);
        proxies.refused_everywhere(&phone, "stale");
        assert!(directory.slapd.locked(&phone), "the verdict is no false alarm");
    });
}
