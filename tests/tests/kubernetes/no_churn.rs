//! Reconciling a BindProxy that is up to date writes nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::installation::applies;
use bindproxy_tests::kubernetes::{Namespace, Upstream, with_namespace};

const KINDS: &str = "bindproxies,statefulsets,services,configmaps,serviceaccounts,secrets,poddisruptionbudgets,\
                     networkpolicies,pods,controllerrevisions,endpointslices,events";
/// Long enough for three reconciliations by the operator.
const PEACE: Duration = Duration::from_secs(15);

/// The test's spec writes quantities and numbers as a person would, not in the normalized form that the API server
/// returns.
#[test]
fn the_operator_writes_nothing_while_nothing_changes() {
    with_namespace("no-churn", |namespace| {
        let directory = Upstream::shared();
        let proxies = namespace.bind_proxy(
            "corp",
            &format!(
                "replicas: 2\nupstreams: [{}]\nservice: {{annotations: {{example.net/a: b}}}}\n\
                 pod: {{resources: {{requests: {{cpu: '0.010', memory: 0.0625Gi}}, limits: {{memory: 1024Mi}}}}}}\n\
                 networkPolicy: {{enabled: true, upstreamCIDRs: [0.0.0.0/0]}}",
                directory.clear("dc1")
            ),
        );
        proxies.ready();
        for (kind, status) in [("UpstreamsHealthy", "True"), ("PeersConnected", "True"), ("Progressing", "False")] {
            proxies.condition(kind, status);
        }
        // All effects of becoming ready (the endpoints, the last events) have happened once nothing changes for three
        // reconciliations. A BindProxy that never settles fails here.
        let quiet = Duration::from_secs(15);
        let mut last = versions(namespace);
        let mut since = bindproxy_tests::wait::Stopwatch::start();
        proxies.until("peace", PATIENCE, || {
            let now = versions(namespace);
            if now != last {
                println!("changed: {}", difference(&last, &now));
                last = now;
                since = bindproxy_tests::wait::Stopwatch::start();
            }
            (since.elapsed() > quiet).then_some(())
        });

        let applied = applies(namespace);
        let watch = bindproxy_tests::wait::Stopwatch::start();
        while watch.elapsed() < PEACE {
            let now = versions(namespace);
            assert!(now == last, "changed after {:?}: {}", watch.elapsed(), difference(&last, &now));
            std::thread::sleep(Duration::from_secs(1));
        }
        assert_eq!(applies(namespace), applied, "the operator applied something that was there");
    });
}

/// Returns the resource version of each object.
fn versions(namespace: &Namespace) -> BTreeMap<String, String> {
    let columns = "jsonpath={range .items[*]}{.kind}/{.metadata.name} {.metadata.resourceVersion}{\"\\n\"}{end}";
    let answer = namespace.kubectl(&["get", KINDS, "-o", columns]);
    assert!(answer.done, "{}", answer.errors);
    let lines = answer.output.lines().filter_map(|line| line.split_once(' '));
    lines.map(|(name, version)| (name.to_owned(), version.to_owned())).collect()
}

fn difference(before: &BTreeMap<String, String>, now: &BTreeMap<String, String>) -> String {
    let changed =
        now.iter().filter(|(name, version)| before.get(*name) != Some(version)).map(|(name, _)| name.as_str());
    let gone = before.keys().filter(|name| !now.contains_key(*name)).map(String::as_str);
    changed.chain(gone).collect::<Vec<_>>().join(", ")
}
