//! Checks that need a real API server: it accepts every object, and the injection policy modifies pods correctly.
//!
//! The tests use the server of `KUBECONFIG`. They leave nothing behind, and create pods only with `--dry-run=server`.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use bindproxy_tests::kubernetes::injection;
use bindproxy_tests::wait::Stopwatch;
use serde_json::{Value, json};

use crate::helm::{Chart, Helm, answer, objects, only, path, program, value_files};
use crate::workload::notes;

/// Time in which the API server must have taken notice of a new policy, kind or namespace.
pub(crate) const NOTICE: Duration = Duration::from_secs(60);

/// An API server, and the objects that this test has created on it.
pub(crate) struct Server {
    pub(crate) made: Vec<(&'static str, String)>,
}

impl Server {
    pub(crate) fn new() -> Self {
        assert!(
            std::env::var_os("KUBECONFIG").is_some(),
            "KUBECONFIG names no cluster; `make e2e` brings one, and these tests need no more than its API server"
        );
        let server = Self { made: Vec::new() };
        if server.kubectl(&["get", "crd", "bindproxies.bindproxy.io"], "").is_err() {
            let crds = Helm::Four.template(Chart::Crds, &[]).unwrap();
            server.kubectl(&["apply", "--server-side", "-f", "-"], &crds).unwrap();
        }
        let established = ["wait", "crd/bindproxies.bindproxy.io", "--for=condition=Established", "--timeout=60s"];
        // For a CRD that was just created, kubectl reports an error because the CRD has no conditions yet.
        bindproxy_tests::wait::until_true("the definition", NOTICE, || server.kubectl(&established, "").is_ok());
        server
    }

    /// Runs kubectl, and returns its output or its error message.
    pub(crate) fn kubectl(&self, arguments: &[&str], input: &str) -> Result<String, String> {
        let kubectl: PathBuf = program("KUBECTL", "kubectl");
        let mut child = Command::new(kubectl)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        answer(&child.wait_with_output().unwrap())
    }

    /// A namespace of this test alone.
    pub(crate) fn namespace(&mut self, name: &str, labels: &[&str]) -> String {
        let name = format!("{name}-{}", std::process::id());
        self.kubectl(&["create", "namespace", &name], "").unwrap();
        self.made.push(("namespace", name.clone()));
        for label in labels {
            self.kubectl(&["label", "namespace", &name, label], "").unwrap();
        }
        name
    }

    /// Returns `pod` as the API server would admit it in `namespace`. A namespace's default service account appears a
    /// moment after the namespace.
    pub(crate) fn admitted(&self, namespace: &str, pod: &Value) -> Result<Value, String> {
        let started = Stopwatch::start();
        loop {
            let arguments = ["create", "--dry-run=server", "-o", "json", "-n", namespace, "-f", "-"];
            match self.kubectl(&arguments, &pod.to_string()) {
                Err(error) if error.contains("serviceaccount") && started.elapsed() < NOTICE => {
                    std::thread::sleep(Duration::from_millis(100));
                }
                Err(error) => return Err(error),
                Ok(pod) => return Ok(serde_json::from_str(&pod).unwrap()),
            }
        }
    }

    /// Returns, for each combination of verb, resource and namespace, whether the service account `account` is allowed
    /// it.
    fn allowed(&self, account: &str, asked: &[(&str, &str, &str)]) -> Vec<bool> {
        let reviews: Vec<Value> = asked
            .iter()
            .map(|(verb, resource, namespace)| {
                json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview",
                    "spec": {"user": account, "resourceAttributes": attributes(verb, resource, namespace)}})
            })
            .collect();
        let list = json!({"apiVersion": "v1", "kind": "List", "items": reviews});
        // kubectl prints the JSON answers one after the other, not as a list.
        let answers = self.kubectl(&["create", "-o", "json", "-f", "-"], &list.to_string()).unwrap();
        let items: Vec<Value> = serde_json::Deserializer::from_str(&answers).into_iter().map(Result::unwrap).collect();
        assert_eq!(items.len(), asked.len());
        items.iter().map(|item| item["status"]["allowed"] == true).collect()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        for (kind, name) in self.made.iter().rev() {
            let _ = self.kubectl(&["delete", kind, name, "--wait=false", "--ignore-not-found"], "");
        }
    }
}

#[test]
#[cfg_attr(lacks = "cluster", ignore = "needs a cluster")]
fn the_api_server_accepts_every_object_that_the_charts_render() {
    let mut server = Server::new();
    // Objects go to this test's namespaces. Third-party kinds may be missing in this cluster.
    let namespace = server.namespace("charts", &["pod-security.kubernetes.io/enforce=restricted"]);
    let (_, mut example) = notes();
    example["metadata"]["namespace"] = json!(namespace);
    server.kubectl(&["create", "--dry-run=server", "-f", "-"], &example.to_string()).unwrap();
    let policies = injection::version();
    for values in value_files() {
        let manifests = Helm::Four.template(Chart::Operator, &["-f", path(&values)]).unwrap();
        let mut taken = objects(&manifests);
        taken.retain(|object| !object["apiVersion"].as_str().unwrap().starts_with("monitoring.coreos.com/"));
        let is_policy = |object: &Value| object["kind"].as_str().unwrap().starts_with("MutatingAdmissionPolicy");
        taken.retain(|object| policies.is_some() || !is_policy(object));
        for policy in taken.iter_mut().filter(|object| is_policy(object)) {
            policy["apiVersion"] = json!(policies);
        }
        for object in taken.iter_mut().filter(|object| object["metadata"]["namespace"].is_string()) {
            object["metadata"]["namespace"] = json!(namespace);
        }
        let apply = ["apply", "--server-side", "--force-conflicts", "--dry-run=server", "-n", &namespace, "-f", "-"];
        let list = json!({"apiVersion": "v1", "kind": "List", "items": taken});
        let said = server.kubectl(&apply, &list.to_string()).unwrap_or_else(|error| panic!("{values:?}: {error}"));
        assert_eq!(said.lines().count(), taken.len(), "{values:?}: {said}");

        // Pod Security enforces its rules only on pods. For a Deployment, it only warns.
        let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "operator"}});
        pod["spec"] = only(&taken, "Deployment")["spec"]["template"]["spec"].clone();
        pod["spec"]["serviceAccountName"] = json!("default");
        server.admitted(&namespace, &pod).unwrap_or_else(|error| panic!("{error}"));
    }
}

/// An application's pod that asks for the sidecar, with `change` in its spec.
pub(crate) fn application(change: Value) -> Value {
    let mut pod = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "app", "labels": {"bindproxy.io/inject": "true"}},
        "spec": {
            "automountServiceAccountToken": false,
            "securityContext": {"runAsUser": 1000, "runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [plain("app")],
        },
    });
    for (name, value) in change.as_object().unwrap() {
        pod["spec"][name] = value.clone();
    }
    pod
}

fn plain(name: &str) -> Value {
    json!({"name": name, "image": "localhost/app:1",
        "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}})
}

fn names(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().map(|item| item["name"].as_str().unwrap()).collect()
}

/// Installs the chart's injection policy, and returns the label that enables it in a namespace.
pub(crate) fn injecting(server: &mut Server, name: &str) -> String {
    let api =
        format!("--api-versions={}/MutatingAdmissionPolicy", injection::version().expect("a cluster that injects"));
    let name = format!("{name}-{}", std::process::id());
    let label = format!("bindproxy.io/{name}");
    let arguments = [
        "--set",
        "sidecarInjection.enabled=true",
        "--set",
        &format!("fullnameOverride={name}"),
        "--set",
        &format!("sidecarInjection.namespaceLabel={}", label.replace('.', "\\.")),
    ];
    let arguments = [&arguments[..], &[&api, "-s", "templates/sidecar-injection.yaml"]].concat();
    let manifests = Helm::Four.template_without_apis(Chart::Operator, &arguments).unwrap();
    let policy = &objects(&manifests)[0];
    let policy_name = policy["metadata"]["name"].as_str().unwrap().to_owned();
    server.made.push(("mutatingadmissionpolicy", policy_name.clone()));
    server.made.push(("mutatingadmissionpolicybinding", policy_name));
    server.kubectl(&["apply", "-f", "-"], &manifests).unwrap();
    format!("{label}=enabled")
}

#[test]
#[cfg_attr(lacks = "injection", ignore = "needs a cluster that can inject sidecars")]
fn the_sidecar_is_injected_once_and_only_if_the_namespace_and_the_pod_are_labeled() {
    let mut server = Server::new();
    let enabled = injecting(&mut server, "inject");
    let labelled = server.namespace("inject", &[&enabled, "pod-security.kubernetes.io/enforce=restricted"]);
    let other = server.namespace("inject-other", &[]);

    let started = Stopwatch::start();
    let pod = loop {
        let pod = server.admitted(&labelled, &application(json!({}))).unwrap();
        if pod["spec"]["initContainers"].is_array() {
            break pod;
        }
        assert!(started.elapsed() < NOTICE, "never injected: {pod}");
        std::thread::sleep(Duration::from_millis(100));
    };
    let sidecar = &pod["spec"]["initContainers"][0];
    assert_eq!(names(&pod["spec"]["initContainers"]), ["bindproxy"]);
    assert_eq!(names(&pod["spec"]["containers"]), ["app"]);
    assert_eq!(sidecar["restartPolicy"], "Always");
    assert_eq!(sidecar["image"], concat!("ghcr.io/bindproxy/bindproxy:", env!("CARGO_PKG_VERSION")));
    assert_eq!(sidecar["args"], json!(["run", "--config", "/etc/bindproxy/config/bindproxy.yaml"]));
    assert_eq!(sidecar["startupProbe"]["httpGet"]["path"], "/readyz?requireDirectory=true");
    assert_eq!(sidecar["securityContext"]["runAsUser"], Value::Null);
    assert_eq!(pod["spec"]["volumes"][0]["configMap"]["name"], "bindproxy-sidecar");

    let unrestricted = server.namespace("inject-root", &[&enabled]);
    let pod = server.admitted(&unrestricted, &application(json!({"securityContext": {"runAsUser": 0}}))).unwrap();
    let ids = ["runAsUser", "runAsGroup"].map(|id| &pod["spec"]["initContainers"][0]["securityContext"][id]);
    assert_eq!(ids, [65532, 65532], "the sidecar of a pod that runs as root");

    // Nothing is injected if the namespace or the pod lacks its label.
    let pod = server.admitted(&other, &application(json!({}))).unwrap();
    assert_eq!(pod["spec"]["initContainers"], Value::Null);
    let mut silent = application(json!({}));
    silent["metadata"]["labels"] = json!({"bindproxy.io/inject": "false"});
    assert_eq!(server.admitted(&labelled, &silent).unwrap()["spec"]["initContainers"], Value::Null);

    // The pod keeps its existing content, and the sidecar is inserted before it.
    let mut full = application(json!({
        "initContainers": [plain("first"), plain("second")],
        "volumes": [{"name": "data", "emptyDir": {}}],
    }));
    full["metadata"]["annotations"] = json!({"bindproxy.io/config": "ldap-of-mail"});
    let pod = server.admitted(&labelled, &full).unwrap();
    assert_eq!(names(&pod["spec"]["initContainers"]), ["bindproxy", "first", "second"]);
    assert_eq!(names(&pod["spec"]["volumes"]), ["data", "bindproxy-config"]);
    assert_eq!(pod["spec"]["volumes"][1]["configMap"]["name"], "ldap-of-mail");

    // A pod that already has the sidecar, as when it is recreated from its own YAML, is not changed.
    let mut again =
        application(json!({"initContainers": pod["spec"]["initContainers"], "volumes": pod["spec"]["volumes"]}));
    again["metadata"]["annotations"] = json!({"bindproxy.io/config": "another"});
    let pod = server.admitted(&labelled, &again).unwrap();
    assert_eq!(names(&pod["spec"]["initContainers"]), ["bindproxy", "first", "second"]);
    assert_eq!(pod["spec"]["volumes"][1]["configMap"]["name"], "ldap-of-mail");
    let pod = server.admitted(&labelled, &application(json!({"containers": [plain("bindproxy")]}))).unwrap();
    assert_eq!(pod["spec"]["initContainers"], Value::Null);
    // If the pod has its own volume of the same name, that volume provides the configuration.
    let own = json!({"volumes": [{"name": "bindproxy-config", "secret": {"secretName": "own"}}]});
    let pod = server.admitted(&labelled, &application(own)).unwrap();
    assert_eq!(names(&pod["spec"]["initContainers"]), ["bindproxy"]);
    assert_eq!(
        pod["spec"]["volumes"],
        json!([{"name": "bindproxy-config", "secret": {"secretName": "own", "defaultMode": 420}}])
    );
}

/// The permissions to check for the operator's service account: verb, resource, and whether it should be allowed.
const RIGHTS: [(&str, &str, bool); 29] = [
    ("list", "bindproxies.bindproxy.io", true),
    ("watch", "bindproxies.bindproxy.io", true),
    ("patch", "bindproxies.bindproxy.io/status", true),
    ("update", "bindproxies.bindproxy.io", false),
    ("patch", "bindproxies.bindproxy.io", false),
    ("delete", "bindproxies.bindproxy.io", false),
    ("create", "statefulsets.apps", true),
    ("patch", "statefulsets.apps", true),
    ("create", "services", true),
    ("patch", "configmaps", true),
    ("create", "serviceaccounts", true),
    ("create", "serviceaccounts/token", false),
    ("create", "poddisruptionbudgets.policy", true),
    ("delete", "networkpolicies.networking.k8s.io", true),
    ("create", "secrets", true),
    ("get", "secrets", false),
    ("list", "secrets", false),
    ("watch", "secrets", false),
    ("patch", "secrets", false),
    ("delete", "secrets", false),
    ("patch", "pods", true),
    ("create", "pods", false),
    ("delete", "pods", false),
    ("create", "pods/exec", false),
    ("create", "events.events.k8s.io", true),
    ("list", "events", true),
    ("list", "resourcequotas", true),
    ("create", "roles.rbac.authorization.k8s.io", false),
    ("list", "namespaces", false),
];

#[test]
#[cfg_attr(lacks = "cluster", ignore = "needs a cluster")]
fn the_operator_has_the_expected_rbac_permissions_and_only_in_its_watched_namespaces() {
    let mut server = Server::new();
    let (watched, other, home) =
        (server.namespace("watched", &[]), server.namespace("unwatched", &[]), server.namespace("home", &[]));
    let name = format!("rights-{}", std::process::id());
    for (watch, everywhere) in [(true, false), (false, true)] {
        let mut arguments = vec!["--set".to_owned(), format!("fullnameOverride={name},namespaceOverride={home}")];
        if watch {
            arguments.extend(["--set".to_owned(), format!("watchNamespaces={{{watched}}}")]);
        }
        arguments.extend(["-s", "templates/rbac.yaml"].map(str::to_owned));
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let manifests = Helm::Four.template(Chart::Operator, &arguments).unwrap();
        server.made.push(("clusterrole", name.clone()));
        server.made.push(("clusterrolebinding", name.clone()));
        server.kubectl(&["apply", "-f", "-"], &manifests).unwrap();
        let account = format!("system:serviceaccount:{home}:{name}");
        let seen_in = if everywhere { &other } else { &watched };
        let started = Stopwatch::start();
        while !server.allowed(&account, &[("list", "bindproxies.bindproxy.io", seen_in)])[0] {
            assert!(started.elapsed() < NOTICE, "the roles have no effect");
            std::thread::sleep(Duration::from_millis(100));
        }
        let mut table: Vec<(&str, &str, &str, bool)> = Vec::new();
        for (verb, resource, expected) in RIGHTS {
            table.push((verb, resource, &watched, expected));
            table.push((verb, resource, &other, expected && everywhere));
        }
        for (verb, at_home) in [("create", true), ("list", false), ("delete", false)] {
            table.push((verb, "leases.coordination.k8s.io", &home, at_home));
            table.push((verb, "leases.coordination.k8s.io", &other, false));
        }
        let asked: Vec<(&str, &str, &str)> = table.iter().map(|row| (row.0, row.1, row.2)).collect();
        for (row, allowed) in table.iter().zip(server.allowed(&account, &asked)) {
            let (verb, resource, namespace, expected) = row;
            assert_eq!(allowed, *expected, "{verb} {resource} in {namespace}");
        }
    }
}

/// `resource.group/subresource` as the API server wants it.
fn attributes(verb: &str, resource: &str, namespace: &str) -> Value {
    let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
    let (resource, group) = resource.split_once('.').unwrap_or((resource, ""));
    json!({"verb": verb, "group": group, "resource": resource, "subresource": subresource, "namespace": namespace})
}
