//! The operator's objects for the Prometheus operator and cert-manager are checked against the CRDs that these projects
//! publish. No field is refused or dropped, the CRDs may come and go, and the requested certificate works for clients.
//!
//! The controllers of the Prometheus operator and cert-manager do not run here. This file stands in for cert-manager
//! when a certificate has to be issued. The tests in `alerts/` use a real Prometheus.

use std::collections::BTreeMap;
use std::time::Duration;

use kube::core::DynamicObject;
use serde_json::{Value, json};

use bindproxy_operator::identity::Identity;
use bindproxy_operator::kinds::KindsCache;
use bindproxy_operator::reconcile::build::{Objects, build};
use bindproxy_operator::reconcile::dereference::References;
use bindproxy_operator::reconcile::validate::validate;
use bindproxy_operator::settings::Defaults;
use bindproxy_tests::certificates::Authority;
use bindproxy_tests::kubernetes::clients::LDAPS_PORT;
use bindproxy_tests::kubernetes::cluster::RESYNC_SECONDS;
use bindproxy_tests::kubernetes::definitions::{self, kept, lost, strictly};
use bindproxy_tests::kubernetes::installation::{self, applies};
use bindproxy_tests::kubernetes::{Namespace, Proxies, Upstream, cluster, with_namespace};
use bindproxy_tests::ldap::{Endpoint, Security};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::Stopwatch;

pub(crate) const MONITORING: &str = "monitoring.coreos.com/v1";
pub(crate) const CERT_MANAGER: &str = "cert-manager.io/v1";
/// A name that only clients outside the cluster use.
const OUTSIDE: &str = "ldap.corp.example";
/// The operator discovers the available kinds once a minute, and reconciles each BindProxy every few seconds.
const NOTICED: Duration = Duration::from_secs(180);

/// This test runs concurrently with others, so no other test outside `without_others` may depend on whether the CRDs of
/// the Prometheus operator and cert-manager exist.
#[test]
fn the_prometheus_and_cert_manager_crds_drop_no_field_that_the_operator_writes() {
    with_namespace("others-kinds", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("others-kinds", "right");
        let had_some = definitions::any_foreign();
        let proxies = namespace.bind_proxy(
            "corp",
            &format!(
                "replicas: 1
upstreams: [{}]
listeners: [{{name: ldaps, port: 636, tls: LDAPS}}]
serverTLS: {{certManager: {{issuerRef: {{name: corporate, kind: ClusterIssuer}}, dnsNames: [{OUTSIDE}]}}}}
monitoring:
  podMonitor: {{enabled: true, intervalSeconds: 15, labels: {{release: prometheus}}}}
  prometheusRule: {{enabled: true, labels: {{release: prometheus}}}}",
                directory.clear("dc1")
            ),
        );
        if !had_some {
            proxies.reason("Accepted", "False", "CertManagerMissing");
        }

        // CRDs that are installed later are discovered without a restart.
        let definitions = definitions::make();
        let watch = Stopwatch::start();
        proxies.condition_within("Accepted", "True", None, NOTICED);
        println!("kinds noticed after {:?}", watch.elapsed());
        let objects = wanted(&proxies);
        for object in [&objects.certificate, &objects.pod_monitor, &objects.prometheus_rule] {
            expect_kept(namespace, object.as_ref());
        }
        assert_eq!(objects.service_monitor, None);

        let scratch = issue(namespace, &objects);
        proxies.ready();
        let pod = proxies.pod(0);
        let outside = || {
            let at = Endpoint::tcp(pod.address(LDAPS_PORT)).secured(Security::Ldaps, &scratch.join("ca.crt"));
            Endpoint { server_name: OUTSIDE.to_owned(), ..at }.connect().bind(&user, "right")
        };
        assert_eq!(outside(), 0, "by the name that was asked for");

        // Defaults that the CRDs add must not cause the operator to write the objects again.
        let (versions, applied) = (versions(namespace), applies(namespace));
        // Wait for a fixed time, because the operator's reconciliation counter includes the BindProxies of other tests.
        std::thread::sleep(Duration::from_secs(4 * u64::from(RESYNC_SECONDS)));
        assert_eq!(self::versions(namespace), versions);
        assert_eq!(applies(namespace), applied, "written again and again");

        proxies.patch(
            "spec: {monitoring: {podMonitor: {enabled: false}, prometheusRule: {enabled: false},
               serviceMonitor: {enabled: true, intervalSeconds: 60, labels: {release: prometheus}}}}",
        );
        let gone = |kind: &str| kept(namespace.name(), MONITORING, kind, "corp").is_none();
        proxies.until("what is wanted no more to go", NOTICED, || {
            (gone("PodMonitor") && gone("PrometheusRule") && !gone("ServiceMonitor")).then_some(())
        });
        expect_kept(namespace, wanted(&proxies).service_monitor.as_ref());

        // The third-party operators and their CRDs are removed. The pods keep running, and the status says what is
        // missing.
        let before = proxies.incarnations();
        let confused = confused_looks();
        definitions.remove();
        if !had_some {
            proxies.condition_within("Accepted", "False", Some("CertManagerMissing"), NOTICED);
        }
        assert_eq!(confused_looks(), confused, "looks that failed since a kind had gone, at whoever's BindProxy");
        assert_eq!(outside(), 0, "without the Certificate");
        assert_eq!(proxies.incarnations(), before);
        proxies.patch(
            "spec: {serverTLS: {certManager: null, secretRef: {name: corp-server-tls}},
               monitoring: {serviceMonitor: {enabled: false}}}",
        );
        proxies.ready();
    });
}

/// Returns the objects that the operator's own code generates for this BindProxy.
fn wanted(proxies: &Proxies<'_>) -> Objects {
    let stored = proxies.get();
    let identity = Identity::of(&stored).expect("a stored object");
    let client = cluster().client();
    let kinds = cluster().ask(async { KindsCache::default().get(&client).await }).expect("the kinds of the API server");
    let references = References { config_maps: BTreeMap::new(), foreign: Vec::new(), kinds };
    let validated = validate(&stored, &identity, &references, &Defaults::for_test()).expect("it is usable");
    build(&validated).expect("its objects")
}

/// Asserts that the object exists with every field, and that the API server's strict validation accepts these fields
/// and no unknown ones.
fn expect_kept(namespace: &Namespace, wanted: Option<&DynamicObject>) {
    let wanted = serde_json::to_value(wanted.expect("it was asked for")).expect("JSON");
    let text = |field: &str| wanted[field].as_str().expect("a text").to_owned();
    let name = wanted["metadata"]["name"].as_str().expect("a name");
    let found = namespace.until(&format!("{} {name}", text("kind")), NOTICED, || {
        kept(namespace.name(), &text("apiVersion"), &text("kind"), name)
    });
    let lost = lost(&wanted, &found);
    assert!(lost.is_empty(), "{}", lost.join("\n"));
    expect_known(namespace, &wanted);
}

pub(crate) fn expect_known(namespace: &Namespace, object: &Value) {
    let mut object = object.clone();
    // Use a name that does not exist yet, in this test's namespace.
    object["metadata"]["name"] = json!("strictly");
    object["metadata"]["namespace"] = json!(namespace.name());
    let tried = strictly(namespace, &object).unwrap_or_else(|error| panic!("{error}\n{object:#}"));
    let lost = lost(&object, &tried);
    assert!(lost.is_empty(), "{}", lost.join("\n"));
    // Check that validation rejects an unknown field, or the checks above would prove nothing.
    object["spec"]["misspelt"] = json!("x");
    let refused = strictly(namespace, &object).expect_err("a field that nobody knows");
    assert!(refused.contains("unknown field \"spec.misspelt\""), "{refused}");
}

/// Stands in for cert-manager, and issues the certificate that the Certificate in the cluster requests.
fn issue(namespace: &Namespace, objects: &Objects) -> Scratch {
    let name = objects.certificate.as_ref().and_then(|object| object.metadata.name.as_deref()).expect("a Certificate");
    let certificate = kept(namespace.name(), CERT_MANAGER, "Certificate", name).expect("a Certificate");
    let names = certificate["spec"]["dnsNames"].as_array().expect("names");
    let names: Vec<&str> = names.iter().map(|name| name.as_str().expect("a name")).collect();
    let secret = certificate["spec"]["secretName"].as_str().expect("the name of a Secret");
    let scratch = Scratch::new("others-kinds");
    namespace.tls_secret(secret, &Authority::new(scratch.path()).server("server", &names));
    scratch
}

/// Returns the versions of the operator's objects of third-party kinds.
fn versions(namespace: &Namespace) -> Vec<String> {
    let columns = "jsonpath={range .items[*]}{.kind}/{.metadata.name} {.metadata.resourceVersion}{\"\\n\"}{end}";
    let kinds = "podmonitors.monitoring.coreos.com,prometheusrules.monitoring.coreos.com,certificates.cert-manager.io";
    let answer = namespace.kubectl(&["get", kinds, "-o", columns]);
    assert!(answer.done, "{}", answer.errors);
    let found: Vec<String> = answer.output.lines().map(str::to_owned).collect();
    assert_eq!(found.len(), 3, "{found:?}");
    found
}

/// Returns the number of reconciliations that failed because a kind did not exist. The operator discovers kinds once a
/// minute.
fn confused_looks() -> usize {
    installation::log().matches("404 page not found").count()
}
