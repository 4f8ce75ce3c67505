//! The example of docs/sidecar.md with Apache as its application, and the folder in which that page's commands run.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use bindproxy_operator::identity::MEMBER_LABEL;
use k8s_openapi::api::core::v1 as core;
use kube::ResourceExt as _;
use serde_json::{Value, json};

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::{kubeconfig, program, repository};
use bindproxy_tests::kubernetes::pods::Pod;
use bindproxy_tests::kubernetes::{Cluster, Namespace, Upstream};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::Stopwatch;
use bindproxy_tests::{process, programs};

use crate::without_others::going_live::directory::{self, HOST, PASSWORD};
use crate::without_others::going_live::page::Page;

pub(super) struct Wiki<'a> {
    pub(super) namespace: &'a Namespace,
    pub(super) directory: Upstream,
    pub(super) page: Page,
    pub(super) folder: Scratch,
    pub(super) plugin: PathBuf,
    objects: Vec<Value>,
    setup: Setup,
}

#[derive(Clone, Copy)]
pub(super) enum Setup {
    /// The sidecar is added to the pod template by hand, without the operator.
    ByHand,
    /// The chart's admission policy injects the sidecar of a BindProxy into labeled pods.
    Label,
    /// `kubectl bindproxy inject` adds the sidecar of a BindProxy.
    Inject,
}

pub(super) fn example(name: &str) -> String {
    fs::read_to_string(repository().join("deploy/examples/sidecars").join(name)).expect("an example")
}

pub(super) fn objects(yaml: &str) -> Vec<Value> {
    yaml.split("\n---\n").map(|object| serde_saphyr::from_str(object).expect("YAML")).collect()
}

impl<'a> Wiki<'a> {
    /// Writes our image and our directory into the example, and changes nothing else.
    pub(super) fn new(namespace: &'a Namespace, setup: Setup) -> Self {
        let directory = directory::start();
        directory::create_accounts(&directory.slapd, "the reader's", PASSWORD);
        directory::exempt(&directory.slapd, &Slapd::dn("apache"));
        let folder = Scratch::new("wiki");
        folder.write("ldap-ca.crt", directory.ca());
        folder.write("reader.password", "the reader's\n");
        let server = directory.secure_address();
        let with_server = |yaml: String| {
            yaml.replace(HOST, &server.ip().to_string()).replace("port: 636", &format!("port: {}", server.port()))
        };
        let yaml = with_server(example("wiki.yaml"))
            .replace(concat!("ghcr.io/bindproxy/bindproxy:", env!("CARGO_PKG_VERSION")), &Cluster::image("bindproxy"));
        let page = Page::read("docs/sidecar.md", vec![("~/bindproxy", repository().display().to_string())]);
        let resource = page.take("yaml", "mode: Sidecar");
        assert!(resource.lines().count() <= 15, "{resource}");
        folder.write("bindproxy.yaml", with_server(resource));
        Self { namespace, directory, page, folder, plugin: programs::plugin(), objects: objects(&yaml), setup }
    }

    /// Starts the first three pods at once.
    pub(super) fn start(&mut self) {
        let adding = match self.setup {
            Setup::ByHand => return drop(self.run("kubectl apply -f wiki.yaml")),
            Setup::Label => r#""bindproxy.io/sidecar": "wiki""#,
            Setup::Inject => "kubectl bindproxy inject wiki",
        };
        self.keep_only_the_application(0);
        self.shell("kubectl apply -f wiki.yaml");
        self.run("kubectl create configmap ldap-ca");
        self.run("kubectl apply -f bindproxy.yaml");
        self.run(adding);
        self.shell("kubectl scale deployment/wiki --replicas=3");
    }

    pub(super) fn keep_only_the_application(&mut self, replicas: u32) {
        self.objects.retain(|object| object["kind"] == "Deployment");
        self.objects[0]["spec"]["replicas"] = replicas.into();
        let pod = &mut self.template()["spec"];
        pod["initContainers"] = json!([]);
        pod["volumes"].as_array_mut().unwrap().retain(|it| !it["name"].as_str().unwrap().starts_with("bindproxy"));
    }

    pub(super) fn application_name(&self) -> &'static str {
        match self.setup {
            Setup::ByHand => "Wiki",
            Setup::Label | Setup::Inject => "wiki",
        }
    }

    pub(super) fn template(&mut self) -> &mut Value {
        let deployment = self.objects.iter_mut().find(|object| object["kind"] == "Deployment");
        &mut deployment.expect("a Deployment")["spec"]["template"]
    }

    pub(super) fn ask_for_injection(&mut self) {
        self.template()["metadata"] = objects(&self.page.take("yaml", "bindproxy.io/secret")).remove(0);
        self.template()["spec"]["initContainers"] = json!([]);
        self.template()["spec"]["volumes"] = json!([]);
    }

    /// Replaces the example's placeholder application with Apache.
    pub(super) fn run_apache(&mut self) {
        let apache = self.prepare_for_apache();
        let pod = &mut self.template()["spec"];
        pod["containers"] = apache["containers"].clone();
        pod["volumes"].as_array_mut().unwrap().extend_from_slice(apache["volumes"].as_array().unwrap());
    }

    /// Creates Apache's Service and ConfigMaps, and returns the spec of its pods.
    pub(super) fn prepare_for_apache(&self) -> Value {
        let intranet = include_str!("../going_live/intranet.yaml")
            .replace("@SERVER@", "ldap://127.0.0.1:3389")
            .replace("app: intranet", "app: wiki");
        let [config_map, service, deployment] = &objects(&intranet)[..] else { panic!("three objects") };
        self.namespace.apply(&format!("{config_map}\n{service}"));
        self.namespace.config_map("intranet-ca", &[("ca.crt", &self.directory.ca())]);
        deployment["spec"]["template"]["spec"].clone()
    }

    /// Returns the URL of Apache's Service.
    pub(super) fn service(&self) -> String {
        self.namespace.must(&["get", "service", "intranet", "-o", "jsonpath=http://{.spec.clusterIP}"])
    }

    /// Runs the code block of docs/sidecar.md that contains `part`.
    pub(super) fn run(&self, part: &str) -> String {
        self.shell(&self.page.take("sh", part))
    }

    /// Runs the first command that the message of a status condition recommends.
    pub(super) fn follow_advice(&self, message: &str) {
        self.shell(message.split('`').nth(1).unwrap_or_else(|| panic!("no command in {message}")));
    }

    pub(super) fn shell(&self, commands: &str) -> String {
        self.folder.write("wiki.yaml", json!({"apiVersion": "v1", "kind": "List", "items": self.objects}).to_string());
        shell_with(&self.plugin, self.namespace, &self.folder, commands)
    }

    pub(super) fn ask(&self, command: &str) -> Value {
        let answer = self.shell(&format!("kubectl exec deploy/wiki -c bindproxy -- /bindproxy {command} -o json"));
        serde_json::from_str(&answer).expect("JSON")
    }

    fn pods_of_application(&self) -> impl Iterator<Item = core::Pod> {
        self.namespace.list::<core::Pod>().into_iter().filter(|pod| !pod.labels().contains_key(MEMBER_LABEL))
    }

    /// Returns the application's pods that are not being deleted.
    pub(super) fn pods(&self) -> Vec<Pod> {
        let staying = self.pods_of_application().filter(|pod| pod.metadata.deletion_timestamp.is_none());
        staying.map(|pod| Pod::new(self.namespace.name(), pod)).collect()
    }

    pub(super) fn urls(&self) -> Vec<String> {
        self.pods().iter().map(|pod| format!("http://{}", pod.address(8080))).collect()
    }

    pub(super) fn wait_for_rollout(&self) {
        self.namespace.must(&["rollout", "status", "deployment/wiki", "--timeout=5m"]);
        // After scaling down, the rollout status does not wait until the surplus pods are marked for deletion.
        let wanted = self.namespace.must(&["get", "deployment/wiki", "-o", "jsonpath={.spec.replicas}"]);
        self.namespace.until("the wanted pods", PATIENCE, || (self.pods().len().to_string() == wanted).then_some(()));
    }

    /// Returns the time from the end of the rollout until each pod has all others as peers.
    pub(super) fn wait_until_whole(&self, limit: Duration) -> Duration {
        self.wait_for_rollout();
        let watch = Stopwatch::start();
        let pods = self.pods();
        self.namespace.until("each pod to know all others", limit, || {
            pods.iter().all(|pod| knows_all(pod, &pods)).then(|| watch.elapsed())
        })
    }

    pub(super) fn wait_until_old_pods_have_gone(&self) {
        let staying = self.pods().len();
        self.namespace.until("the end of the old pods", PATIENCE, || {
            (self.pods_of_application().count() == staying).then_some(())
        });
    }
}

/// Runs commands in `folder`, with `namespace` as the default of kubectl and the plugin.
pub(crate) fn shell(namespace: &Namespace, folder: &Scratch, commands: &str) -> String {
    shell_with(&programs::plugin(), namespace, folder, commands)
}

fn shell_with(plugin: &Path, namespace: &Namespace, folder: &Scratch, commands: &str) -> String {
    let tools = r#"helm() { command "$HELM" "$@"; }
        kubectl() {
            local program=$KUBECTL
            if [ "$1" = bindproxy ]; then program=$PLUGIN; shift; fi
            if [ "$1" = -n ]; then command "$program" "$@"; else command "$program" -n "$NAMESPACE" "$@"; fi
        }"#;
    let mut bash = Command::new("bash");
    bash.args(["-e", "-o", "pipefail", "-c", &format!("{tools}\n{commands}")])
        .current_dir(folder.path())
        .env("KUBECTL", program("KUBECTL", "kubectl"))
        .env("PLUGIN", plugin)
        .env("HELM", program("HELM", "helm"))
        .env("KUBECONFIG", kubeconfig().expect("a cluster"))
        .env("NAMESPACE", namespace.name());
    let output = process::run(&mut bash);
    println!("$ {}\n{output}", commands.trim_end());
    output
}

fn knows_all(pod: &Pod, all: &[Pod]) -> bool {
    let status = pod.statusz();
    let members = status["cluster"]["members"].as_array().expect("members");
    let mut others = all.iter().map(Pod::name).filter(|name| *name != pod.name());
    others.all(|name| members.contains(&json!({"name": name, "state": "alive"})))
}
