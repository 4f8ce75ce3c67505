//! Scenario 14: deleting a BindProxy deletes the objects that were created for it, and nothing else.

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::ResourceExt as _;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{Namespace, Upstream, cluster, with_namespace};
use bindproxy_tests::scratch::Scratch;

/// The kinds of objects that are created for a BindProxy, and those that their controllers create in turn.
const KINDS: &str = "bindproxies,statefulsets,services,configmaps,serviceaccounts,secrets,poddisruptionbudgets,\
                     networkpolicies,pods,controllerrevisions,endpointslices";

#[test]
fn deletion_removes_the_operators_objects_and_no_others() {
    with_namespace("deletion", |namespace| goes(namespace, || ()));
}

pub(crate) fn goes(namespace: &Namespace, before_the_end: impl FnOnce()) {
    let directory = Upstream::shared();
    let scratch = Scratch::new("deletion");
    let authority = Authority::new(scratch.path());
    namespace.tls_secret("my-tls", &authority.server("server", &[]));
    namespace.config_map("my-ca", &[("ca.crt", &directory.ca())]);
    let key: String = (0..32).map(|_| rand::random_range('a'..='z')).collect();
    namespace.secret("my-key", &[("key", &key)]);
    let others = objects(namespace);
    let upstream = directory.ldaps("dc1", "my-ca");
    let proxies = namespace.bind_proxy(
        "corp",
        &format!(
            "replicas: 2\ndrain: {{preStopSeconds: 0}}\nupstreams: [{upstream}]\nserverTLS: {{secretRef: {{name: my-tls}}}}\n\
             listeners: [{{name: ldaps, port: 636, tls: LDAPS}}]\ncache: {{keySecretRef: {{name: my-key}}}}\n\
             networkPolicy: {{enabled: true, upstreamCIDRs: ['{}/32']}}",
            cluster().host_address()
        ),
    );
    proxies.ready();
    let made = objects(namespace);
    for name in [
        "statefulset.apps/corp",
        "service/corp",
        "service/corp-peers",
        "configmap/corp-config",
        "serviceaccount/corp",
        "secret/corp-cluster",
        "poddisruptionbudget.policy/corp",
        "networkpolicy.networking.k8s.io/corp",
        "pod/corp-1",
    ] {
        assert!(made.iter().any(|one| one == name), "{name} is not in {made:?}");
    }
    assert!(proxies.get().finalizers().is_empty(), "nothing needs an operator that is there");

    before_the_end();
    proxies.delete();
    namespace.until("only what was there before", PATIENCE, || {
        let left = objects(namespace);
        (left == others).then_some(())
    });
    assert!(namespace.get::<ConfigMap>("my-ca").is_some());
    assert!(namespace.get::<Secret>("my-key").is_some() && namespace.get::<Secret>("my-tls").is_some());
}

/// Returns the sorted objects of a namespace as `kind/name`, except those that every new namespace gets automatically.
fn objects(namespace: &Namespace) -> Vec<String> {
    let answer = namespace.kubectl(&["get", KINDS, "-o", "name"]);
    assert!(answer.done, "{}", answer.errors);
    let given = ["configmap/kube-root-ca.crt", "serviceaccount/default"];
    let mut names: Vec<String> =
        answer.output.lines().filter(|name| !given.contains(name)).map(str::to_owned).collect();
    names.sort();
    names
}
