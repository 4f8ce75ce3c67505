//! Bind names are hidden in the output unless the spec says otherwise. Passwords are always hidden.

use bindproxy_tests::kubernetes::clients::{LDAP_PORT, Outcome, login};
use bindproxy_tests::kubernetes::secrecy::Search;
use bindproxy_tests::kubernetes::{Upstream, with_namespace};

const STALE: &str = "stale-Zibeline-2648";
const RIGHT: &str = "right-Vavasour-5170";
const LOUD: &str = "secrecy-Meerschaum";

/// This proves that the tests' search of the log for secrets works: a name appears in the log only if the pods are
/// configured not to hide names, and a password does not appear even then.
#[test]
fn user_names_appear_in_logs_only_if_the_spec_disables_redaction() {
    with_namespace("secrecy", |namespace| {
        let directory = Upstream::shared();
        let upstream = directory.clear("dc1");
        let spec = |redact: bool| {
            format!("replicas: 1\nlogging: {{level: debug, redactDNs: {redact}}}\nupstreams: [{upstream}]")
        };
        let (quiet, loud) = (namespace.bind_proxy("quiet", &spec(true)), namespace.bind_proxy("loud", &spec(false)));
        let name = directory.slapd.add_user(LOUD, RIGHT);
        let mut pods = Vec::new();
        for proxies in [&quiet, &loud] {
            proxies.ready();
            let pod = proxies.pod(0);
            for (password, code) in [(STALE, 49), (STALE, 49), (RIGHT, 0)] {
                let outcome = login(pod.address(LDAP_PORT), &name, password);
                assert_eq!(outcome, Outcome::Code(code), "{}", proxies.name());
            }
            pods.push(pod);
        }
        let mut search = Search::of(&[STALE, RIGHT, LOUD]);
        search.everything(namespace, &pods);
        assert_eq!(search.places_of(STALE), Vec::<&str>::new());
        assert_eq!(search.places_of(RIGHT), Vec::<&str>::new());
        let places = search.places_of(LOUD);
        assert!(!places.is_empty(), "the search finds nothing");
        assert!(places.iter().all(|place| place.starts_with("log of loud-0")), "{places:?}");
    });
}
