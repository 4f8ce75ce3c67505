//! Scenario 15: the operator is uninstalled, installed again and upgraded, with Helm 3 and 4, and the proxies keep
//! serving.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::process::Command;

use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::ResourceExt as _;
use kube::api::Api;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::{RELEASE, SYSTEM, cluster, repository};
use bindproxy_tests::kubernetes::kubectl::{kubectl, must};
use bindproxy_tests::kubernetes::{
    Clients, Cluster, Namespace, Pod, Proxies, Upstream, alone_with_namespace, figures, released, with_namespace,
};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::Stopwatch;
use bindproxy_tests::{process, releases, wait};

use super::old_manifests::OldManifests;

/// The kinds of objects that a release creates, apart from the CRD, which is kept.
const KINDS: &str = "deployments,services,serviceaccounts,roles,rolebindings,clusterroles,clusterrolebindings";
pub(super) const POLICIES: &str = "mutatingadmissionpolicybindings,mutatingadmissionpolicies,\
    validatingadmissionpolicybindings,validatingadmissionpolicies";
pub(super) const CRD: &str = "bindproxies.bindproxy.io";

/// Clients keep their connections throughout. `N-1` stands for an older chart: the current one with a lower version, a
/// different CRD, and different values.
#[test]
#[cfg_attr(not(e2e_full), ignore = "takes minutes: make e2e-full")]
fn uninstall_reinstall_and_upgrade_leave_the_proxies_alone() {
    changing_the_release("helm", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("helm", "right");
        let proxies = namespace.bind_proxy("corp", &format!("replicas: 2\nupstreams: [{}]", directory.clear("dc1")));
        proxies.ready();
        let scratch = Scratch::new("charts");
        let (older, newer) = (older_chart(&scratch), chart());
        let clients = Clients::at(proxies.addresses(), &user, "right").count(4).start();
        clients.until(20);
        let before = Standing::of(&proxies);

        // Helm 3 takes over the release from Helm 4, and Helm 4 takes it back afterwards.
        let helm = Helm::Three;
        assert_ne!(released(), "", "the release consists of labelled objects");
        let watch = Stopwatch::start();
        helm.must(&["uninstall", RELEASE, "--namespace", SYSTEM, "--wait"]);
        figures::record_seconds(&format!("helm: uninstall ({helm:?})"), watch.elapsed());
        wait::until_true("the end of the operator's pods", PATIENCE, || cluster().operator_pods().is_empty());
        assert_eq!(released(), "", "what {helm:?} has left behind");
        assert_eq!(Standing::of(&proxies), before, "after {helm:?} uninstalled");

        let watch = Stopwatch::start();
        helm.release("install", &older, &["--set", "operator.logLevel=debug", "--set", "podLabels.stage=older"]);
        figures::record_seconds(&format!("helm: install ({helm:?})"), watch.elapsed());
        proxies.ready();
        assert_eq!(Standing::of(&proxies), before, "after {helm:?} installed the older chart");
        assert_eq!(definition().spec.versions[0].schema_description(), "Older.");
        let deployment = operator();

        let watch = Stopwatch::start();
        // Upgrade without any values, as docs/install.md says, so that those of the installation are kept.
        helm.must(&["upgrade", RELEASE, path(&newer), "--namespace", SYSTEM, "--wait", "--timeout", "180s"]);
        figures::record_seconds(&format!("helm: upgrade ({helm:?})"), watch.elapsed());
        proxies.ready();
        let upgraded = operator();
        assert_eq!(upgraded.uid(), deployment.uid(), "an upgrade changes the Deployment and makes no new one");
        assert_eq!(arguments(&upgraded), arguments(&deployment), "the values of the installation");
        assert_ne!(upgraded.labels()["helm.sh/chart"], deployment.labels()["helm.sh/chart"]);
        assert_ne!(definition().spec.versions[0].schema_description(), "Older.", "the definition is upgraded too");
        assert_eq!(Standing::of(&proxies), before, "after {helm:?} upgraded");

        // The new operator is in control: a change that is made now is applied without a restart.
        proxies.patch("spec: {cache: {ttlSeconds: 601}}");
        proxies.ready();
        assert_eq!(Standing::of(&proxies).pods, before.pods);

        let log = clients.stop();
        println!("{log}");
        // The clients do not retry, so that any closed connection would show.
        log.expect_only(0);
    });
}

/// The operator, the chart and the proxies start as those of the previous release. The update replaces only the pods
/// with the default image, and the directory sees each stale password once.
#[test]
#[cfg_attr(
    any(lacks = "history", lacks = "own_cluster"),
    ignore = "needs the history of git and a cluster that was started here"
)]
fn an_update_from_the_previous_release_fails_no_login_and_loses_no_cached_failure() {
    let release = releases::previous();
    changing_the_release("update", |namespace| {
        std::thread::scope(|scope| {
            scope.spawn(|| released::load_proxy(release));
            scope.spawn(|| released::load_operator(release));
            Helm::Four.must(&["uninstall", RELEASE, "--namespace", SYSTEM, "--wait"]);
        });
        assert_eq!(released(), "", "what Helm 4 has left behind");
        let manifests = OldManifests::install(namespace);
        let scratch = Scratch::new("charts");
        let tags = format!("image.tag={release},proxyImage.tag={release}");
        // The CRD has been patched, and other tests have applied it with Helm 3.
        Helm::Four.release(
            "install",
            &released::chart(release, &scratch),
            &["--force-conflicts", "--set-string", &tags],
        );

        let directory = Upstream::shared();
        let all = [
            ("replaced", "replicas: 2\nrollout: {minReadySeconds: 1}\ndrain: {preStopSeconds: 3}".to_owned()),
            ("pinned", format!("replicas: 1\nimage: {{tag: '{release}'}}")),
            ("on-delete", "replicas: 1\nrollout: {type: OnDelete}".to_owned()),
        ]
        .map(|(name, spec)| namespace.bind_proxy(name, &format!("{spec}\nupstreams: [{}]", directory.clear("dc1"))));
        let clients = all.each_ref().map(|proxies| {
            proxies.ready();
            let user = |kind: &str| directory.slapd.add_user(&format!("update-{}-{kind}", proxies.name()), "right");
            let (phone, service) = (user("phone"), proxies.service(389));
            proxies.teach(&phone, "stale");
            let start = |name: &str, password| {
                Clients::at(vec![service], name, password).count(2).connecting_anew().retrying().start()
            };
            (start(&phone, "stale"), start(&user("person"), "right"), phone)
        });
        let [replaced, pinned, on_delete] = &all;
        let staying = [pinned.incarnations(), on_delete.incarnations()];

        Helm::Four.release("upgrade", &chart(), &["--reset-then-reuse-values"]);
        on_delete.reason("Progressing", "False", "WaitingForDelete");
        let hashes = [pinned, on_delete].map(|proxies| {
            let (pod, hash) = (proxies.pod(0), proxies.pod(0).statusz()["configHash"].clone());
            proxies.patch("spec: {cache: {ttlSeconds: 1000}}");
            (pod, hash)
        });
        replaced.until("pods with the new image", PATIENCE, || {
            let image = |pod: &Pod| pod.object().spec.as_ref().and_then(|spec| spec.containers[0].image.clone());
            let updated = replaced.pods().iter().filter(|pod| image(pod) == Some(Cluster::image("bindproxy"))).count();
            (updated == 2).then_some(())
        });
        for proxies in &all {
            proxies.ready();
        }
        for (pod, hash) in hashes {
            assert_ne!(pod.statusz()["configHash"], hash, "{pod} has not loaded the change");
        }
        manifests.expect_no_changed_listener();
        assert_eq!([pinned.incarnations(), on_delete.incarnations()], staying);

        for (proxies, (stale, logins, phone)) in all.iter().zip(clients) {
            proxies.refused_everywhere(&phone, "stale");
            let (stale, logins) = (stale.stop(), logins.stop());
            println!("{}: stale: {stale}\nright: {logins}", proxies.name());
            stale.expect_only(49);
            logins.expect_only(0);
            assert_eq!((directory.slapd.failures(&phone), directory.slapd.binds(&phone)), (1, 1), "{phone}");
        }
    });
}

/// BindProxies in the values are created with the release, are checked by `helm test`, and are deleted when they are
/// removed from the values.
#[test]
#[cfg_attr(not(e2e_full), ignore = "takes minutes: make e2e-full")]
fn helm_test_checks_the_proxies_listed_in_the_values() {
    changing_the_release("helm-test", |namespace| {
        let directory = Upstream::shared();
        let bind_proxies = format!(
            "bindProxies.asked={{\"namespace\": \"{}\", \"spec\": {{\"replicas\": 1, \"upstreams\": [{}]}}}}",
            namespace.name(),
            json(&directory.clear("dc1"))
        );
        cluster().install(&["--set-json", &bind_proxies]);
        let proxies = namespace.proxies("asked");
        proxies.ready();
        for helm in [Helm::Four, Helm::Three] {
            let watch = Stopwatch::start();
            let told = helm.must(&["test", RELEASE, "--namespace", SYSTEM, "--timeout", "120s"]);
            assert!(told.contains("Succeeded"), "{told}");
            figures::record_seconds(&format!("helm: helm test ({helm:?})"), watch.elapsed());
        }

        // Test a proxy that does not exist, to prove that the test can fail.
        let nobody = format!("tests.ldap={{nobody.{}.svc:389}}", namespace.name());
        cluster().install(&["--set-json", &bind_proxies, "--set", &nobody]);
        let (done, told) = cluster().helm(&["test", RELEASE, "--namespace", SYSTEM, "--timeout", "20s"]);
        let log = kubectl(&["logs", "--namespace", SYSTEM, "bindproxy-operator-test-1"]);
        must(&["delete", "pods", "--namespace", SYSTEM, "--selector", "app.kubernetes.io/component=test"]);
        assert!(!done, "nobody answers there: {told}");
        assert!(log.output.contains("nobody") || log.errors.contains("nobody"), "{}{}", log.output, log.errors);

        cluster().install(&[]);
        proxies.until("its end with the values", PATIENCE, || {
            namespace.get::<bindproxy_operator::crd::BindProxy>("asked").is_none().then_some(())
        });
    });
}

/// Nothing is changed, and the error message names the mistyped value.
#[test]
fn a_mistyped_helm_value_fails_with_an_error_that_names_it() {
    with_namespace("helm-typo", |_| {
        let before = revisions();
        for helm in [Helm::Four, Helm::Three] {
            for (value, place) in [
                ("operator.replica=3", "replica"),
                ("proxyImage.tagg=x", "tagg"),
                ("operator.replicas=many", "replicas"),
            ] {
                let (done, told) = helm.run(&[
                    "upgrade",
                    RELEASE,
                    path(&chart()),
                    "--namespace",
                    SYSTEM,
                    "--reuse-values",
                    "--set",
                    value,
                ]);
                assert!(!done && told.contains(place), "{helm:?} with {value}: {told}");
            }
        }
        assert_eq!(revisions(), before);
    });
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Helm {
    Four,
    Three,
}

impl Helm {
    fn run(self, arguments: &[&str]) -> (bool, String) {
        match self {
            Self::Four => cluster().helm(arguments),
            Self::Three => cluster().helm3(arguments),
        }
    }

    pub(super) fn must(self, arguments: &[&str]) -> String {
        let (done, told) = self.run(arguments);
        assert!(done, "{self:?}: helm {arguments:?}: {told}");
        told
    }

    /// Runs `helm install` or `helm upgrade` with the given chart and the values of this test suite.
    pub(super) fn release(self, action: &str, chart: &Path, more: &[&str]) {
        let values = cluster().values();
        let mut all = vec![action, RELEASE, path(chart), "--namespace", SYSTEM, "--wait", "--timeout", "180s"];
        all.extend(values.iter().map(String::as_str));
        all.extend(more);
        self.must(&all);
    }
}

/// The state that must not change when only the operator is changed.
#[derive(Debug, PartialEq)]
struct Standing {
    definition: Option<String>,
    bind_proxy: Option<String>,
    stateful_set: Option<String>,
    /// The name, UID, and restart count of each pod.
    pods: Vec<(String, String, i32)>,
}

impl Standing {
    fn of(proxies: &Proxies<'_>) -> Self {
        let set: Option<StatefulSet> = proxies.namespace().get(proxies.name());
        let pods = proxies.pods();
        assert!(
            pods.iter().all(|pod| pod.ready()),
            "{}",
            pods.iter().map(|pod| format!("{pod}\n")).collect::<String>()
        );
        Self {
            definition: definition().uid(),
            bind_proxy: proxies.get().uid(),
            stateful_set: set.and_then(|set| set.uid()),
            pods: pods.iter().map(|pod| (pod.name(), pod.uid(), pod.restarts())).collect(),
        }
    }
}

/// Runs the test exclusively, and restores the suite's installation afterwards, however the test ends.
pub(super) fn changing_the_release(test: &str, body: impl FnOnce(&Namespace)) {
    alone_with_namespace(test, |namespace| {
        let outcome = catch_unwind(AssertUnwindSafe(|| body(namespace)));
        if outcome.is_err() {
            println!("{}", must(&["get", "all", "--namespace", SYSTEM, "-o", "wide"]));
        }
        // Uninstall first, because Helm 3 or a failed test may leave a release that cannot be upgraded.
        let _gone =
            kubectl(&["delete", "pods", "--namespace", SYSTEM, "--selector", "app.kubernetes.io/component=test"]);
        let restored = catch_unwind(AssertUnwindSafe(|| cluster().install(&[])));
        // Helm keeps the sidecar injection policies on uninstall. Deleting them may fail, because a cluster without
        // injection support lacks their resource kinds.
        let _gone = kubectl(&["delete", POLICIES, "--selector", &format!("app.kubernetes.io/instance={RELEASE}")]);
        if let Err(panic) = outcome.and(restored) {
            resume_unwind(panic);
        }
    });
}

/// Returns a simulated earlier version of the chart, with a lower version number and a different CRD.
fn older_chart(scratch: &Scratch) -> PathBuf {
    let older = scratch.join("bindproxy-operator");
    process::run(Command::new("cp").arg("-r").arg(chart()).arg(&older));
    rewrite(&older.join("Chart.yaml"), |text| {
        let lines = text.lines().map(|line| if line.starts_with("version: ") { "version: 0.0.9" } else { line });
        lines.collect::<Vec<_>>().join("\n")
    });
    rewrite(&older.join("manifests/bindproxies.yaml"), |text| {
        let described = "The desired state of a cluster of LDAP proxies.";
        assert!(text.contains(described), "the definition describes itself otherwise");
        text.replace(described, "Older.")
    });
    older
}

fn rewrite(file: &Path, change: impl FnOnce(&str) -> String) {
    let text = fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    fs::write(file, change(&text)).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
}

pub(super) fn chart() -> PathBuf {
    repository().join("charts/bindproxy-operator")
}

fn path(path: &Path) -> &str {
    path.to_str().expect("a path in UTF-8")
}

/// Converts YAML in flow style to JSON.
fn json(yaml: &str) -> String {
    let value: serde_json::Value = serde_saphyr::from_str(yaml).expect("YAML");
    value.to_string()
}

fn definition() -> CustomResourceDefinition {
    let definitions: Api<CustomResourceDefinition> = Api::all(cluster().client());
    cluster().ask(definitions.get(CRD)).expect("the definition of BindProxy")
}

trait Described {
    fn schema_description(&self) -> String;
}

impl Described for k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinitionVersion {
    fn schema_description(&self) -> String {
        let schema = self.schema.as_ref().and_then(|schema| schema.open_api_v3_schema.as_ref());
        let spec = schema.and_then(|schema| schema.properties.as_ref()?.get("spec"));
        spec.and_then(|spec| spec.description.clone()).unwrap_or_default()
    }
}

/// Returns the objects of the Helm release, except for the CRD.
fn released() -> String {
    must(&["get", KINDS, "-A", "-o", "name", "-l", &format!("app.kubernetes.io/instance={RELEASE}")])
}

fn operator() -> Deployment {
    let deployments: Api<Deployment> = Api::namespaced(cluster().client(), SYSTEM);
    cluster().ask(deployments.get(RELEASE)).expect("the operator's Deployment")
}

fn arguments(deployment: &Deployment) -> Vec<String> {
    let template = deployment.spec.as_ref().and_then(|spec| spec.template.spec.clone()).expect("a pod template");
    template.containers[0].args.clone().unwrap_or_default()
}

fn revisions() -> String {
    let (_, history) = cluster().helm(&["history", RELEASE, "--namespace", SYSTEM]);
    history
}
