//! Scenario 21: the proxy as a standalone native sidecar, added as in the documented example or by injection.

use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::{cluster, repository};
use bindproxy_tests::kubernetes::kubectl::{kubectl, kubectl_with_input};
use bindproxy_tests::kubernetes::{Cluster, Namespace, Upstream, figures, injection, with_namespace};
use bindproxy_tests::wait::Stopwatch;

/// Only a cluster that was started on this machine has this image on its nodes.
const CLIENT: &str = "localhost/client:e2e";
const SIDECAR: &str = "bindproxy";
const INJECT: &str = "bindproxy.io/inject";

#[test]
#[cfg_attr(lacks = "own_cluster", ignore = "needs a cluster that was started here")]
fn the_sidecar_of_the_example_serves_a_pod_and_a_job() {
    with_namespace("sidecar-snippet", |namespace| {
        namespace.apply(&configuration("bindproxy-sidecar", Upstream::shared()));
        starts_first_ends_last_and_holds_no_job(namespace, &|app| with_snippet(app));
        an_app_does_not_start_before_its_proxy(namespace, &|app| with_snippet(app));
    });
}

#[test]
#[cfg_attr(
    any(lacks = "own_cluster", lacks = "injection"),
    ignore = "needs a cluster that was started here and can inject sidecars"
)]
fn the_policy_of_the_chart_injects_the_sidecar_into_pods_that_request_it() {
    with_namespace("sidecar-injection", |namespace| {
        let policy = Policy::of(namespace, injection::version().expect("a cluster that injects"));
        namespace.apply(&configuration("bindproxy-sidecar", Upstream::shared()));
        policy.until_it_holds(namespace);
        starts_first_ends_last_and_holds_no_job(namespace, &|app| asking(app, None));
        an_app_does_not_start_before_its_proxy(namespace, &|app| asking(app, Some("bindproxy-wrong")));

        // The annotation adds one volume, one mount, and one variable, and changes nothing else.
        let mut with_secret = asking(pod("dry", restricted("true")), None);
        with_secret["spec"]["automountServiceAccountToken"] = false.into();
        let mut expected = admitted(namespace, &with_secret);
        assert!(!expected.to_string().contains("secret"), "{expected}");
        with_secret["metadata"]["annotations"] = json!({"bindproxy.io/secret": "keys"});
        let volume = json!({"name": "bindproxy-secret", "secret": {"secretName": "keys", "defaultMode": 0o644}});
        let mount = json!({"name": "bindproxy-secret", "mountPath": "/etc/bindproxy/secret", "readOnly": true});
        expected["volumes"].as_array_mut().unwrap().push(volume);
        expected["initContainers"][0]["volumeMounts"].as_array_mut().unwrap().push(mount);
        let token = json!({"secretKeyRef": {"name": "keys", "key": "admin.token", "optional": true}});
        let token = json!({"name": "BINDPROXY_LOOPBACK_TOKEN", "valueFrom": token});
        expected["initContainers"][0]["env"].as_array_mut().unwrap().push(token);
        assert_eq!(admitted(namespace, &with_secret), expected);

        // A pod that does not request the sidecar is left unchanged, even in a namespace where injection is enabled.
        let silent = pod("silent", restricted("true"));
        namespace.apply(&silent.to_string());
        let silent: Pod = namespace.get("silent").expect("the pod that was applied");
        assert!(silent.spec.and_then(|spec| spec.init_containers).unwrap_or_default().is_empty());
    });
}

/// Standalone sidecars each send an old password once, which is why the sidecars in the manual form a cluster. slapd
/// locks at the third failure, and only two pods run at a time.
#[test]
#[cfg_attr(lacks = "own_cluster", ignore = "needs a cluster that was started here")]
fn each_new_standalone_sidecar_tries_an_old_password_again_until_the_account_is_locked() {
    with_namespace("sidecar-pods", |namespace| {
        let directory = Upstream::shared();
        let user = directory.slapd.add_user("sidecar-pods", "right");
        namespace.apply(&configuration("bindproxy-sidecar", directory));
        let script = format!("for i in 1 2 3; do {}; done; true", whoami(&user, "stale"));
        let template = with_snippet(pod("job", restricted(&script)));
        let job = json!({
            "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job"},
            "spec": {"completions": 3, "parallelism": 2, "template": {"spec": template["spec"]}},
        });
        namespace.apply(&job.to_string());
        namespace.must(&["wait", "job/job", "--for=condition=Complete", "--timeout=5m"]);
        assert_eq!((directory.slapd.binds(&user), directory.slapd.locked(&user)), (3, true));
    });
}

/// Adds the sidecar to an application's pod template. The sidecar's configuration is `bindproxy-sidecar`, unless the
/// pod is named `wrong`.
type Add<'a> = &'a dyn Fn(Value) -> Value;

fn starts_first_ends_last_and_holds_no_job(namespace: &Namespace, add: Add<'_>) {
    let directory = Upstream::shared();
    let unique = namespace.name();
    let user = directory.slapd.add_user(&format!("job-{unique}"), "right");

    // The Job's first command binds immediately and is not retried, so the Job fails unless the sidecar is already
    // serving.
    let script = format!(
        "{right} || exit 8; for i in 1 2 3 4 5; do {stale} && exit 9; done; {right}",
        right = whoami(&user, "right"),
        stale = whoami(&user, "stale"),
    );
    let watch = Stopwatch::start();
    let template = add(pod("job", restricted(&script)));
    let job = json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job"},
        "spec": {"backoffLimit": 0, "template": {"metadata": template["metadata"], "spec": template["spec"]}},
    });
    namespace.apply(&job.to_string());
    namespace.until("the end of the Job", PATIENCE, || {
        let job: Job = namespace.get("job")?;
        let conditions = job.status.and_then(|status| status.conditions).unwrap_or_default();
        let is = |kind: &str| conditions.iter().any(|one| one.type_ == kind && one.status == "True");
        assert!(
            !is("Failed"),
            "the Job failed: {}",
            namespace.kubectl(&["logs", "job/job", "--all-containers"]).output
        );
        is("Complete").then_some(())
    });
    figures::record_seconds("sidecar: a Job with five logins, from apply to Complete", watch.elapsed());
    // A successful login clears slapd's failure count, so check its log, which has two correct binds and one stale one.
    assert_eq!(directory.slapd.binds(&user), 3, "binds in slapd's log: five stale logins in one pod are one");

    let pods: Vec<Pod> = namespace.list();
    let pod = pods.iter().find(|pod| pod.name_any().starts_with("job-")).expect("the Job's pod");
    let (app, sidecar) = (status(pod, "app"), status(pod, SIDECAR));
    let ended = |status: &ContainerStatus| status.state.as_ref().and_then(|state| state.terminated.clone());
    let (app, sidecar) = (ended(&app).expect("the app ended"), ended(&sidecar).expect("so did the sidecar"));
    assert_eq!((app.exit_code, sidecar.exit_code), (0, 0), "{app:?}, {sidecar:?}");
    assert!(sidecar.started_at <= app.started_at, "{sidecar:?} starts before {app:?}");
    assert!(sidecar.finished_at >= app.finished_at, "{sidecar:?} ends after {app:?}");

    // This pod runs until it is terminated, and then logs in once more. slapd's own records show whether that
    // succeeded.
    let leaver = directory.slapd.add_user(&format!("leaver-{unique}"), "right");
    let script =
        format!("trap 'sleep 2; {}; exit 0' TERM; while :; do sleep 3600 & wait $!; done", whoami(&leaver, "right"));
    let mut leaving = add(self::pod("leaver", restricted(&script)));
    // Far longer than the wait below, so that the pod is gone only if its containers end by themselves.
    leaving["spec"]["terminationGracePeriodSeconds"] = 600.into();
    namespace.apply(&leaving.to_string());
    namespace.until("the pod to run", PATIENCE, || {
        let pod: Pod = namespace.get("leaver")?;
        status(&pod, "app").state?.running
    });
    assert_eq!(directory.slapd.binds(&leaver), 0);
    let watch = Stopwatch::start();
    let gone = namespace.kubectl(&["delete", "pod", "leaver", "--timeout=120s"]);
    assert!(gone.done, "{}", gone.errors);
    figures::record_seconds("sidecar: end of a pod whose app takes 2 s", watch.elapsed());
    assert_eq!(directory.slapd.binds(&leaver), 1, "the sidecar serves until the app has ended");
}

/// With a configuration that the proxy refuses, the app is not started, and the pod's status says why.
fn an_app_does_not_start_before_its_proxy(namespace: &Namespace, add: Add<'_>) {
    let wrong = configuration("bindproxy-wrong", Upstream::shared()).replace("maxEntries", "mostEntries");
    namespace.apply(&wrong);
    let mut pod = add(pod("wrong", restricted("exit 0")));
    for volume in pod["spec"]["volumes"].as_array_mut().into_iter().flatten() {
        volume["configMap"]["name"] = "bindproxy-wrong".into();
    }
    namespace.apply(&pod.to_string());
    let message = namespace.until("the sidecar to end", PATIENCE, || {
        let state = status(&namespace.get("wrong")?, SIDECAR);
        let ended =
            state.last_state.and_then(|state| state.terminated).or(state.state.and_then(|state| state.terminated));
        ended?.message
    });
    assert!(message.contains("mostEntries"), "it says what it refuses: {message}");
    let app = status(&namespace.get("wrong").expect("the pod"), "app");
    assert!(app.state.as_ref().is_some_and(|state| state.waiting.is_some()), "{app:?}");
    let deleted = namespace.kubectl(&["delete", "pod", "wrong", "--wait=false"]);
    assert!(deleted.done, "{}", deleted.errors);
}

/// Returns the spec with which the API server would store a pod.
fn admitted(namespace: &Namespace, pod: &Value) -> Value {
    let answer =
        namespace.kubectl_with_input(&["create", "--dry-run=server", "-o", "json", "-f", "-"], &pod.to_string());
    assert!(answer.done, "{}", answer.errors);
    serde_json::from_str::<Value>(&answer.output).expect("a pod")["spec"].take()
}

fn whoami(user: &str, password: &str) -> String {
    format!("ldapwhoami -x -H ldap://127.0.0.1:3389 -D '{user}' -w {password}")
}

/// Returns the status of a container or an init container.
fn status(pod: &Pod, name: &str) -> ContainerStatus {
    let mut statuses = pod.status.iter().flat_map(|status| {
        status.container_statuses.iter().flatten().chain(status.init_container_statuses.iter().flatten())
    });
    statuses.find(|status| status.name == name).cloned().unwrap_or_default()
}

/// A container `app` that runs a script.
pub(crate) fn restricted(script: &str) -> Value {
    json!({
        "name": "app", "image": CLIENT, "imagePullPolicy": "IfNotPresent", "command": ["/bin/sh", "-c", script],
        "securityContext": {
            "allowPrivilegeEscalation": false, "runAsNonRoot": true, "runAsUser": 1000,
            "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"},
        },
    })
}

fn pod(name: &str, app: Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
        "spec": {"restartPolicy": "Never", "containers": [app]},
    })
}

/// Returns the pod with the additions from the documented snippet.
fn with_snippet(mut pod: Value) -> Value {
    let snippet: Value = serde_saphyr::from_str(&documented("restartPolicy: Always")).expect("the snippet is YAML");
    let spec = &snippet["spec"];
    pod["spec"]["initContainers"] = spec["initContainers"].clone();
    pod["spec"]["volumes"] = spec["volumes"].clone();
    let sidecar = &mut pod["spec"]["initContainers"][0];
    assert_eq!((sidecar["name"].as_str(), sidecar["restartPolicy"].as_str()), (Some(SIDECAR), Some("Always")));
    sidecar["image"] = Cluster::image("bindproxy").into();
    pod
}

/// Returns the pod with the label that requests sidecar injection, and optionally with the name of a configuration.
fn asking(mut pod: Value, configuration: Option<&str>) -> Value {
    pod["metadata"]["labels"] = json!({INJECT: "true"});
    if let Some(configuration) = configuration {
        pod["metadata"]["annotations"] = json!({"bindproxy.io/config": configuration});
    }
    pod
}

/// Returns the ConfigMap from the documentation, pointed at the given directory server.
fn configuration(name: &str, directory: &Upstream) -> String {
    let mut object: Value = serde_saphyr::from_str(&documented("kind: ConfigMap")).expect("the ConfigMap is YAML");
    assert_eq!(object["metadata"]["name"], "bindproxy-sidecar");
    object["metadata"]["name"] = name.into();
    let text = object["data"]["bindproxy.yaml"].as_str().expect("a configuration").to_owned();
    let mut inner: Value = serde_saphyr::from_str(&text).expect("the configuration is YAML");
    inner["upstreams"] = serde_saphyr::from_str(&format!("[{}]", directory.clear("dc1"))).expect("YAML");
    object["data"]["bindproxy.yaml"] = inner.to_string().into();
    object.to_string()
}

/// Returns the Kubernetes object from the documented example that contains this text.
fn documented(text: &str) -> String {
    let example = std::fs::read_to_string(repository().join("deploy/examples/kubernetes/sidecar.yaml")).unwrap();
    example.split("\n---\n").find(|object| object.contains(text)).expect(text).to_owned()
}

/// The injection policy, as the chart renders it, for a single namespace. It is deleted when this is dropped.
pub(crate) struct Policy(String);

impl Policy {
    pub(crate) fn of(namespace: &Namespace, version: &str) -> Self {
        Self::with_failure_policy(namespace, version, "Fail")
    }

    pub(crate) fn with_failure_policy(namespace: &Namespace, version: &str, failure_policy: &str) -> Self {
        let name = namespace.name();
        let label = format!("inject.bindproxy.io/{name}");
        let chart = repository().join("charts/bindproxy-operator").display().to_string();
        let (override_, by) = (
            format!("fullnameOverride={name}"),
            format!("sidecarInjection.namespaceLabel={}", label.replace('.', "\\.")),
        );
        let values = cluster().values();
        // Helm asks the cluster which APIs it serves, as it does for an install.
        let mut all = vec!["template", "sidecars", &chart, "--namespace", name, "--dry-run=server"];
        all.extend(["--set", "crds.install=false"]);
        all.extend(["--show-only", "templates/sidecar-injection.yaml", "--set", "sidecarInjection.enabled=true"]);
        all.extend(["--show-only", "templates/sidecar-label.yaml"]);
        let watched = format!("watchNamespaces={{{name}}}");
        let on_failure = format!("sidecarInjection.failurePolicy={failure_policy}");
        all.extend(["--set", &override_, "--set", &by, "--set", &watched, "--set", &on_failure]);
        all.extend(values.iter().map(String::as_str));
        let (done, manifests) = cluster().helm(&all);
        assert!(done && manifests.contains(&format!("apiVersion: {version}\n")), "{manifests}");
        let applied = kubectl_with_input(&["apply", "-f", "-"], &manifests);
        assert!(applied.done, "{}\n{manifests}", applied.errors);
        let labelled = kubectl(&["label", "namespace", name, &format!("{label}=enabled")]);
        assert!(labelled.done, "{}", labelled.errors);
        Self(format!("{name}-sidecar"))
    }

    /// The API server starts applying a policy a moment after it was stored.
    pub(crate) fn until_it_holds(&self, namespace: &Namespace) {
        let asking = asking(pod("dry", restricted("true")), None);
        namespace
            .until("the policy to hold", PATIENCE, || admitted(namespace, &asking).get("initContainers").map(drop));
    }
}

impl Drop for Policy {
    fn drop(&mut self) {
        let kinds = "mutatingadmissionpolicybinding,mutatingadmissionpolicy,validatingadmissionpolicybinding,\
                     validatingadmissionpolicy";
        let by_label = format!("{}-by-label", self.0);
        let host_network = format!("{}-host-network", self.0);
        let _gone = kubectl(&["delete", kinds, &self.0, &by_label, &host_network, "--ignore-not-found"]);
    }
}
