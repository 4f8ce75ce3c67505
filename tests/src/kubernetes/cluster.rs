//! The Kubernetes cluster of the tests: how to reach it, which images its pods run, and the operator, which is
//! installed once for all tests.

use std::fs::File;
use std::hash::{DefaultHasher, Hasher as _};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

use k8s_openapi::api::core::v1 as core;
use kube::api::{Api, ListParams};
use kube::{Client, Config};
use parking_lot::{RecursiveRwLock, RecursiveRwLockReadGuard, RecursiveRwLockWriteGuard};
use tokio::runtime::Runtime;

use crate::wait::Stopwatch;
use crate::{process, scrape, wait};

use super::kubectl::{kubectl, kubectl_with_input};

/// The namespace in which the operator is installed.
pub const SYSTEM: &str = "bindproxy-system";
/// The name of the Helm release and of the operator's Deployment.
pub const RELEASE: &str = "bindproxy-operator";
pub const OPERATOR_PODS: &str = "app.kubernetes.io/name=bindproxy-operator";
/// The operator polls the pods of every BindProxy at this interval. The default of a minute would only make tests wait.
pub const RESYNC_SECONDS: u32 = 5;
/// The port for health and metrics, of proxies and of the operator.
pub const ADMIN_PORT: u16 = 9390;

/// The folder with the state of a cluster that `make cluster-up` started.
const OWN: &str = "/run/bindproxy-e2e";

/// Tests that leave the cluster unchanged hold this lock shared. A test that disrupts something that all others need
/// holds it exclusively.
static COMPANY: RecursiveRwLock<()> = RecursiveRwLock::new(());

/// While this guard is held, no test disrupts the operator, the API server, a node, or the network.
pub struct Shared(#[expect(dead_code, reason = "held")] (RecursiveRwLockReadGuard<'static, ()>, File));

/// While this guard is held, no other test is running.
pub struct Alone(#[expect(dead_code, reason = "held")] (RecursiveRwLockWriteGuard<'static, ()>, File));

/// Waits until no test is [`alone`]. One thread may hold the shared lock several times.
pub fn shared() -> Shared {
    let here = COMPANY.read();
    let everywhere = company();
    everywhere.lock_shared().expect("a lock on a file of our own");
    Shared((here, everywhere))
}

/// Waits until no other test is running.
pub fn alone() -> Alone {
    let here = COMPANY.write();
    let everywhere = company();
    everywhere.lock().expect("a lock on a file of our own");
    Alone((here, everywhere))
}

/// Opens the lock file that keeps disruptive tests apart from all others across processes, because a developer may run
/// two test suites against one cluster.
fn company() -> File {
    lock_file("bindproxy-e2e-company")
}

fn lock_file(name: &str) -> File {
    let path = std::env::temp_dir().join(name);
    File::options()
        .create(true)
        .truncate(false)
        .write(true)
        .open(&path)
        .unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// A reachable Kubernetes cluster in which the operator is installed.
pub struct Cluster {
    runtime: Runtime,
    client: Client,
    own: Option<PathBuf>,
    address: OnceLock<Ipv4Addr>,
}

/// The cluster of this run. The first call checks it and installs the operator, and panics with what is missing. A test
/// must make that call before it is [`alone`], as `alone_with_namespace` does.
pub fn cluster() -> &'static Cluster {
    static CLUSTER: OnceLock<Cluster> = OnceLock::new();
    CLUSTER.get_or_init(|| {
        let cluster = Cluster::connect();
        // Take the shared lock. Otherwise this call could reset the operator's installation while a test that runs
        // alone has changed it.
        let _company = shared();
        let watch = Stopwatch::start();
        cluster.install(&[]);
        watch.report("operator installed");
        cluster.check_routes();
        cluster
    })
}

/// A guard for an installation of the operator with other Helm values, which one test needs.
pub struct OtherInstallation(&'static Cluster);

impl Drop for OtherInstallation {
    fn drop(&mut self) {
        self.0.install(&[]);
    }
}

impl Cluster {
    fn connect() -> Self {
        let kubeconfig = kubeconfig().unwrap_or_else(|| {
            panic!("no cluster: set KUBECONFIG, or run `make cluster-up` (tests/cluster/README.md)")
        });
        // This runtime serves only the Kubernetes client. Nothing else needs what that library installs for the whole
        // process.
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .expect("a runtime for the client of the API server");
        let client = runtime.block_on(async {
            let file = kube::config::Kubeconfig::read_from(&kubeconfig)
                .unwrap_or_else(|error| panic!("{}: {error}", kubeconfig.display()));
            let config = Config::from_custom_kubeconfig(file, &kube::config::KubeConfigOptions::default())
                .await
                .unwrap_or_else(|error| panic!("{}: {error}", kubeconfig.display()));
            Client::try_from(config).expect("a client for the API server")
        });
        let version = runtime
            .block_on(client.apiserver_version())
            .unwrap_or_else(|error| panic!("the API server of {} does not answer: {error}", kubeconfig.display()));
        println!("Kubernetes {} of {}", version.git_version, kubeconfig.display());
        Self { runtime, client, own: own(), address: OnceLock::new() }
    }

    /// Runs a request to the API server, or any other future, to completion. Must not be called from async code.
    pub fn ask<F: Future>(&self, question: F) -> F::Output {
        self.runtime.block_on(question)
    }

    /// The Kubernetes client, for objects for which this harness has no helper.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// The state folder of a cluster that was started on this machine. Only there can components be stopped, and only
    /// its nodes have the test images. Panics for any other cluster.
    pub fn own(&self) -> &Path {
        self.own.as_deref().expect("a cluster that was started here; `make e2e` leaves this test out on others")
    }

    pub fn is_own(&self) -> bool {
        self.own.is_some()
    }

    /// The address of this machine as pods see it: `BINDPROXY_E2E_ADDRESS`, or else the source address of the route to
    /// a pod.
    pub fn host_address(&self) -> Ipv4Addr {
        *self.address.get_or_init(|| {
            if let Ok(address) = std::env::var("BINDPROXY_E2E_ADDRESS") {
                return address.parse().expect("BINDPROXY_E2E_ADDRESS is an IPv4 address");
            }
            let pod = self.operator_address();
            let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).expect("a socket");
            // Connecting a datagram socket sends nothing: the kernel only looks for the route.
            socket.connect(pod).unwrap_or_else(|error| panic!("there is no route to the pod {pod}: {error}"));
            match socket.local_addr().expect("the address of a connected socket").ip() {
                IpAddr::V4(address) => address,
                IpAddr::V6(address) => panic!("{address}: this suite is written for IPv4"),
            }
        })
    }

    /// The reference of an image of this project: `bindproxy` or `bindproxy-operator`.
    pub fn image(name: &str) -> String {
        format!("{}/{name}:{}", image_registry(), image_tag())
    }

    /// Gives the proxy's image another tag on every node of a cluster that was started here. A test can then change the
    /// pod template without changing the program.
    pub fn tag_proxy_image(&self, tag: &str) {
        self.images(&["tag", "--force", &Self::image("bindproxy"), &format!("{}/bindproxy:{tag}", image_registry())]);
    }

    /// Runs `ctr images` with these arguments on every node of a cluster that was started on this machine.
    pub fn images(&self, arguments: &[&str]) {
        let own = self.own();
        for entry in std::fs::read_dir(own).expect("read the folder of the cluster") {
            let socket = entry.expect("an entry of it").path().join("containerd.sock");
            if socket.exists() {
                let images = ["--namespace", "k8s.io", "images"];
                process::run(Command::new("ctr").arg("--address").arg(socket).args(images).args(arguments));
            }
        }
    }

    /// Installs the operator with the defaults of this suite and these arguments (`--set operator.replicas=2`), and
    /// waits until it is ready. A test that changes the installation must be [`alone`], and restore it.
    pub fn install(&self, arguments: &[&str]) {
        let chart = repository().join("charts/bindproxy-operator");
        let mut all: Vec<String> = ["upgrade", "--install", RELEASE].iter().map(|&word| word.to_owned()).collect();
        all.push(chart.display().to_string());
        all.extend(["--namespace", SYSTEM, "--create-namespace", "--wait", "--timeout", "180s"].map(str::to_owned));
        // Make Helm take over existing objects. The CRD may already have been installed by the API server's test suite
        // or by hand. And the release may come from Helm 3, which applies objects in another way.
        all.extend(["--take-ownership", "--server-side=true", "--force-conflicts"].map(str::to_owned));
        all.extend(self.values());
        all.extend(arguments.iter().map(|&word| word.to_owned()));
        let words: Vec<&str> = all.iter().map(String::as_str).collect();
        // Helm refuses two operations on one release at the same time.
        let one_at_a_time = lock_file("bindproxy-e2e-install");
        one_at_a_time.lock().expect("a lock on a file of our own");
        // The chart leaves the CRD alone if another release owns it, but this suite needs the CRD of this checkout.
        let (name, place) =
            (format!("meta.helm.sh/release-name={RELEASE}"), format!("meta.helm.sh/release-namespace={SYSTEM}"));
        let _not_there_yet = kubectl(&["annotate", "crd", "bindproxies.bindproxy.io", "--overwrite", &name, &place]);
        let (done, output) = self.helm(&words);
        assert!(done, "helm does not install the operator:\n{output}\n{}", super::diagnosis::of_the_operator());
    }

    /// Like [`Cluster::install`], but restores the usual installation when the result is dropped, even if the test
    /// fails.
    pub fn install_for_now(&'static self, arguments: &[&str]) -> OtherInstallation {
        let other = OtherInstallation(self);
        self.install(arguments);
        other
    }

    /// Distinguishes builds of the operator that have the same image name, if the image's archive is available.
    fn image_identity(&self) -> String {
        let folder = self.own.clone().unwrap_or_else(|| repository().join("target")).join("images");
        let Ok(octets) = std::fs::read(folder.join("bindproxy-operator.tar")) else { return "unknown".to_owned() };
        let mut hasher = DefaultHasher::new();
        hasher.write(&octets);
        format!("h{:016x}", hasher.finish())
    }

    /// The chart values that this test suite uses, as arguments for Helm.
    pub fn values(&self) -> Vec<String> {
        let texts = [
            ("image.repository", format!("{}/bindproxy-operator", image_registry())),
            ("image.tag", image_tag()),
            ("proxyImage.repository", format!("{}/bindproxy", image_registry())),
            ("proxyImage.tag", image_tag()),
            // This annotation changes with each build, so the pods are replaced even if the image name stays the same.
            ("podAnnotations.image", self.image_identity()),
        ];
        let mut arguments = vec!["--set".to_owned(), format!("operator.resyncSeconds={RESYNC_SECONDS}")];
        for (name, value) in texts {
            arguments.extend(["--set-string".to_owned(), format!("{name}={value}")]);
        }
        arguments
    }

    /// Runs Helm. Returns whether it succeeded, and its output.
    pub fn helm(&self, arguments: &[&str]) -> (bool, String) {
        Self::helm_of(program("HELM", "helm"), arguments)
    }

    /// As [`Cluster::helm`], with Helm 3.
    pub fn helm3(&self, arguments: &[&str]) -> (bool, String) {
        Self::helm_of(program("HELM3", "helm3"), arguments)
    }

    fn helm_of(program: PathBuf, arguments: &[&str]) -> (bool, String) {
        let mut command = Command::new(program);
        if let Some(kubeconfig) = kubeconfig() {
            command.env("KUBECONFIG", kubeconfig);
        }
        let (status, output) = process::outcome(command.args(arguments));
        (status.success(), output)
    }

    /// The pods of the operator that are not terminating.
    pub fn operator_pods(&self) -> Vec<core::Pod> {
        let pods: Api<core::Pod> = Api::namespaced(self.client(), SYSTEM);
        let pods = self.ask(pods.list(&ListParams::default().labels(OPERATOR_PODS))).expect("list the operator's pods");
        pods.items.into_iter().filter(|pod| pod.metadata.deletion_timestamp.is_none()).collect()
    }

    fn operator_address(&self) -> SocketAddr {
        let address = wait::until("an address of a pod of the operator", Duration::from_secs(60), || {
            self.operator_pods().iter().find_map(|pod| pod.status.as_ref()?.pod_ip.as_ref()?.parse::<IpAddr>().ok())
        });
        SocketAddr::new(address, ADMIN_PORT)
    }

    /// Checks the routes between this machine and the pods, because the directories and the clients of these tests run
    /// on this machine.
    fn check_routes(&self) {
        let pod = self.operator_address();
        assert!(
            scrape::get(pod, "/readyz").is_some(),
            "this machine does not reach the pod {pod}: the suite needs routes between this machine and pods and \
             Services, both ways (tests/cluster/README.md, \"With a cluster of your own\")"
        );
        // This machine's address is found through the operator's pod, and cached for tests that uninstall the operator.
        let host = self.host_address();
        if self.own.is_some() {
            return;
        }
        let listener = TcpListener::bind((host, 0)).expect("listen for the pod that looks for this machine");
        listener.set_nonblocking(true).expect("a listener that does not wait");
        let port = listener.local_addr().expect("the listener's address").port();
        let manifest = format!(
            "{{apiVersion: v1, kind: Pod, metadata: {{name: route-check, namespace: {SYSTEM}}}, spec: {{restartPolicy: \
             Never, containers: [{{name: probe, image: '{}', imagePullPolicy: IfNotPresent, args: [probe, --ldap, \
             '{host}:{port}']}}]}}}}",
            Self::image("bindproxy")
        );
        let answer = kubectl_with_input(&["apply", "-f", "-"], &manifest);
        assert!(answer.done, "{}", answer.errors);
        let came = wait_for_connection(&listener, Duration::from_secs(60));
        let gone = kubectl_with_input(&["delete", "pod", "route-check", "--namespace", SYSTEM, "--wait=false"], "");
        assert!(gone.done, "{}", gone.errors);
        assert!(
            came,
            "no pod reaches this machine at {host}: set BINDPROXY_E2E_ADDRESS to an address that they reach \
             (tests/cluster/README.md, \"With a cluster of your own\")"
        );
    }
}

fn wait_for_connection(listener: &TcpListener, limit: Duration) -> bool {
    let watch = Stopwatch::start();
    while watch.elapsed() < limit {
        match listener.accept() {
            Ok(_) => return true,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                std::thread::sleep(Duration::from_millis(100));
            }
            Err(error) => panic!("accept: {error}"),
        }
    }
    false
}

/// `KUBECONFIG`, or else that of the cluster which was started here.
pub fn kubeconfig() -> Option<PathBuf> {
    let given = std::env::var_os("KUBECONFIG").filter(|path| !path.is_empty()).map(PathBuf::from);
    given.or_else(|| Some(Path::new(OWN).join("kubeconfig")).filter(|path| path.exists()))
}

fn own() -> Option<PathBuf> {
    let folder = std::env::var_os("BINDPROXY_CLUSTER_DIR").map_or_else(|| PathBuf::from(OWN), PathBuf::from);
    (kubeconfig()? == folder.join("kubeconfig") && folder.join("complete").exists()).then_some(folder)
}

/// Finds a program: by the environment variable, or else among those of the cluster that was started here, or else by
/// its name.
pub fn program(variable: &str, name: &str) -> PathBuf {
    if let Some(program) = std::env::var_os(variable).filter(|program| !program.is_empty()) {
        return program.into();
    }
    let own = Path::new(OWN).join("bin").join(name);
    if own.exists() { own } else { name.into() }
}

pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the crate lies in the repository")
}

fn image_registry() -> String {
    std::env::var("IMAGE_REGISTRY").unwrap_or_else(|_| "localhost".to_owned())
}

fn image_tag() -> String {
    std::env::var("IMAGE_TAG").unwrap_or_else(|_| "dev".to_owned())
}
