//! The `Ready` condition waits for the first successful contact with the directory. Later outages do not affect it.

use bindproxy_tests::certificates::Signer;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{Upstream, with_namespace};
use bindproxy_tests::slapd::Settings;

#[test]
fn the_ready_condition_is_false_until_the_directory_is_first_reached_and_stays_true_in_an_outage() {
    with_namespace("first-contact", |namespace| {
        let mut directory = Upstream::start(Settings::default());
        namespace.config_map("directory", &[("ca.crt", &directory.ca())]);
        namespace.config_map("other", &[("ca.crt", &Signer::new("other").pem())]);
        let upstreams = |ca| format!("upstreams: [{}]", directory.ldaps("dc1", ca));
        let proxies = namespace.bind_proxy("corp", &format!("replicas: 1\n{}", upstreams("other")));
        proxies.reason("UpstreamsHealthy", "False", "TLSVerifyFailed");
        let message = proxies.reason("Ready", "False", "DirectoryNotReached").message;
        assert!(message.contains("dc1: ") && message.contains("certificate"), "{message}");

        proxies.patch(&format!("spec: {{{}}}", upstreams("directory")));
        proxies.ready();
        directory.slapd.stop();
        proxies.condition("UpstreamsHealthy", "False");
        assert_eq!(proxies.condition_now("Ready").unwrap().status, "True");
        let pod = proxies.pod(0);
        pod.delete();
        pod.until_gone(PATIENCE);
        proxies.ready();
    });
}
