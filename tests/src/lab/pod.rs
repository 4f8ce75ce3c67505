//! One member: a real `bindproxy` in a network namespace of its own.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use crate::certificates::Identity;
use crate::cluster::{MemberConfig, static_discovery};
use crate::ldap::Endpoint;
use crate::process::Process;
use crate::proxy::{PATIENT_READS_VARIABLE, binary};
use crate::scratch::Scratch;
use crate::wait::PATIENCE;
use crate::{scrape, wait};

use super::PEERS;
use super::credentials::{Credentials, TOKEN};
use super::network::Network;
use super::plan::{Discovery, Plan};

const LDAP: u16 = 3389;
const ADMIN: u16 = 9390;
pub const CLUSTER: u16 = 7946;

#[derive(Debug)]
pub struct Pod {
    name: String,
    address: Ipv4Addr,
    namespace: String,
    directory: PathBuf,
    configuration: PodConfig,
    process: Option<Process>,
    frozen: bool,
    /// A command that runs the program, such as `prlimit ...`.
    wrapper: Vec<String>,
    program: PathBuf,
}

/// The values that go into the configuration file.
#[derive(Debug)]
struct PodConfig {
    upstreams: Vec<SocketAddr>,
    member: MemberConfig,
    cache: String,
    sections: Vec<String>,
    token: PathBuf,
    has_previous_key: bool,
}

impl Pod {
    pub(super) fn new(
        number: usize,
        plan: &Plan,
        network: &Network,
        scratch: &Scratch,
        credentials: &Credentials,
        addresses: &[Ipv4Addr],
    ) -> Self {
        let name = format!("pod-{number}");
        let directory = scratch.join(&name);
        std::fs::create_dir(&directory).expect("make the pod's directory");
        let discovery = match &plan.discovery {
            Discovery::Dns => format!("{{dns: {PEERS}}}"),
            Discovery::Static => {
                let seeds: Vec<SocketAddr> = addresses.iter().map(|&address| (address, CLUSTER).into()).collect();
                static_discovery(&seeds)
            }
            Discovery::Written(text) => text.clone(),
        };
        // Each pod has its own copies of the certificate and key files, so that a test can replace them at one pod
        // after the other.
        let member = MemberConfig {
            cluster_name: plan.cluster.clone(),
            node_name: Some(name.clone()),
            address: (network.address(number), CLUSTER).into(),
            discovery,
            coordination: plan.coordination.clone(),
            identity: Identity { certificate_file: "node.pem".into(), key_file: "node-key.pem".into() },
            ca_file: "ca.pem".into(),
            hash_key_file: "hash.key".into(),
        };
        let pod = Self {
            name,
            address: network.address(number),
            namespace: network.namespace(number).to_owned(),
            directory,
            configuration: PodConfig {
                upstreams: plan.directory_ports.iter().map(|&port| (network.root(), port).into()).collect(),
                member,
                cache: plan.cache.clone(),
                sections: plan.sections.clone(),
                token: scratch.join("admin.token"),
                has_previous_key: false,
            },
            process: None,
            frozen: false,
            wrapper: Vec::new(),
            program: binary(),
        };
        let identity = credentials.authority.member(&pod.name, &plan.cluster);
        pod.set_identity(&identity);
        pod.put("ca.pem", &std::fs::read(&credentials.authority.ca_file).expect("read the authority's file"));
        pod.put("hash.key", &credentials.hash_key);
        pod.write_configuration();
        pod
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn cluster_address(&self) -> SocketAddr {
        SocketAddr::from((self.address, CLUSTER))
    }

    pub fn endpoint(&self) -> Endpoint {
        Endpoint::tcp(SocketAddr::from((self.address, LDAP)))
    }

    pub fn admin(&self) -> SocketAddr {
        SocketAddr::from((self.address, ADMIN))
    }

    /// Replaces one of the pod's files atomically, as an editor or the kubelet does.
    pub fn put(&self, file: &str, content: &[u8]) {
        let new = self.directory.join(format!("{file}.new"));
        std::fs::write(&new, content).unwrap_or_else(|error| panic!("write {}: {error}", new.display()));
        std::fs::rename(&new, self.directory.join(file)).expect("rename a file");
    }

    pub fn file(&self, file: &str) -> Vec<u8> {
        std::fs::read(self.directory.join(file)).expect("read a file of the pod")
    }

    /// Replaces the pod's certificate. Takes effect at the next reload.
    pub fn set_identity(&self, identity: &Identity) {
        let read = |path: &Path| std::fs::read(path).expect("read a certificate or its key");
        self.put("node-key.pem", &read(&identity.key_file));
        self.put("node.pem", &read(&identity.certificate_file));
    }

    /// Replaces the pod's hashing key, and keeps the old one as `previousKeyFile`. Takes effect at the next reload.
    pub fn rotate_hash_key(&mut self, new: &[u8; 32]) {
        self.put("previous.key", &self.file("hash.key"));
        self.configuration.has_previous_key = true;
        self.write_configuration();
        // Write the new hashing key last, because the pod may reload at any moment. If it found the new key without the
        // previous one, it would lose its cached failures.
        self.put("hash.key", new);
    }

    /// Changes `cluster.discovery`. Takes effect at the next start.
    pub fn set_discovery(&mut self, discovery: &str) {
        self.configuration.member.discovery = discovery.to_owned();
        self.write_configuration();
    }

    /// Changes `cluster.coordination`. Takes effect at the next reload.
    pub fn set_coordination(&mut self, coordination: &str) {
        self.configuration.member.coordination = coordination.to_owned();
        self.write_configuration();
    }

    /// Runs the program through `command`, from the next start on.
    pub fn set_wrapper(&mut self, command: &[&str]) {
        self.wrapper = command.iter().map(|&word| word.to_owned()).collect();
    }

    /// Runs another binary, such as that of an earlier release, from the next start on.
    pub fn set_program(&mut self, program: &Path) {
        self.program = program.to_owned();
    }

    pub fn write_configuration(&self) {
        let PodConfig { upstreams, member, cache, sections, token, has_previous_key } = &self.configuration;
        let address = self.address;
        let previous = if *has_previous_key { "previousKeyFile: previous.key, " } else { "" };
        let mut text = format!(
            "listeners:\n\
             - {{name: ldap, address: \"{address}:{LDAP}\"}}\n\
             admin: {{address: \"{address}:{ADMIN}\", tokenFile: {}}}\n",
            token.display(),
        );
        text.push_str(&member.sections(&format!("{previous}{cache}")));
        text.push_str("upstreams:\n");
        for (number, upstream) in upstreams.iter().enumerate() {
            let (ip, port) = (upstream.ip(), upstream.port());
            let name = if number == 0 { "directory".to_owned() } else { format!("directory-{number}") };
            text.push_str(&format!("- {{name: {name}, host: \"{ip}\", port: {port}, insecureAllowCleartext: true}}\n"));
        }
        for section in sections {
            text.push_str(section);
            text.push('\n');
        }
        self.put("bindproxy.yaml", text.as_bytes());
    }

    /// Starts the process without waiting for it.
    pub fn spawn(&mut self) {
        assert!(self.process.is_none(), "{} runs already", self.name);
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.namespace]).args(&self.wrapper).arg(&self.program);
        command.args(["run", "--config"]).arg(self.directory.join("bindproxy.yaml"));
        command.env(PATIENT_READS_VARIABLE, "1");
        self.process = Some(Process::start(&self.name, &mut command, &self.directory.join("log")));
        self.frozen = false;
    }

    pub fn wait_until_ready(&mut self, limit: Duration) {
        let admin = self.admin();
        let process = self.process.as_mut().expect("the process was started");
        process.wait_until("ready", limit, || scrape::get(admin, "/readyz").is_some_and(|(status, _)| status == 200));
    }

    /// Starts the process and waits until it serves.
    pub fn start(&mut self) {
        self.spawn();
        self.wait_until_ready(Duration::from_secs(40));
    }

    /// Returns whether the process has been started, and is neither stopped nor frozen.
    pub fn is_running(&self) -> bool {
        self.process.is_some() && !self.frozen
    }

    pub fn terminate(&self) {
        self.process().signal(Signal::TERM);
    }

    /// Sends SIGTERM, and waits for the process to exit.
    pub fn stop(&mut self) -> ExitStatus {
        self.terminate();
        self.wait_for_end(Duration::from_secs(40))
    }

    /// Waits for the process to exit after [`Pod::terminate`].
    pub fn wait_for_end(&mut self, limit: Duration) -> ExitStatus {
        let mut process = self.process.take().expect("the process runs");
        process.wait(limit)
    }

    /// Sends SIGKILL, so the member cannot tell the others that it is leaving.
    pub fn kill(&mut self) {
        self.process.take().expect("the process runs").kill();
    }

    /// Sends SIGSTOP, and waits until every thread has stopped.
    pub fn freeze(&mut self) {
        self.process().freeze();
        self.frozen = true;
        let tasks = PathBuf::from(format!("/proc/{}/task", self.process().id()));
        wait::until_true("all threads to stand still", PATIENCE, || {
            let tasks = std::fs::read_dir(&tasks).expect("the process's threads");
            tasks.flatten().all(|task| {
                let status = std::fs::read_to_string(task.path().join("status")).unwrap_or_default();
                status.lines().any(|line| line.starts_with("State:\tT"))
            })
        });
    }

    pub fn thaw(&mut self) {
        self.process().thaw();
        self.frozen = false;
    }

    /// Sends SIGHUP, and waits until the new configuration is in use.
    pub fn reload(&self) {
        let reloads = || self.metric("bindproxy_config_reloads_total", &[("result", "success")]);
        let before = reloads();
        self.process().signal(Signal::HUP);
        wait::until_true(&format!("{} to reload", self.name), PATIENCE, || reloads() > before);
    }

    pub fn process(&self) -> &Process {
        self.process.as_ref().expect("the process runs")
    }

    /// Returns the pod's log, including that of earlier starts.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&self.file("log")).into_owned()
    }

    /// Scrapes a metric; see [`scrape::metric`].
    pub fn metric(&self, name: &str, labels: &[(&str, &str)]) -> f64 {
        scrape::metric(self.admin(), name, labels)
    }

    /// Returns `bindproxy_cluster_peers` in this state.
    pub fn peers(&self, state: &str) -> f64 {
        self.metric("bindproxy_cluster_peers", &[("state", state)])
    }

    /// Returns `bindproxy_cluster_links` in this direction: `in` or `out`.
    pub fn links(&self, direction: &str) -> f64 {
        self.metric("bindproxy_cluster_links", &[("direction", direction)])
    }

    /// Returns whether the pod finished joining the cluster before the timeout.
    pub fn joined_completely(&self) -> bool {
        self.metric("bindproxy_cluster_joined", &[("complete", "true")]) == 1.0
    }

    /// Returns the number of binds for which the pod asked another member for a lease (permission to forward the bind).
    pub fn leases(&self) -> f64 {
        self.metric("bindproxy_cluster_leases_total", &[])
    }

    pub fn entries(&self) -> f64 {
        self.metric("bindproxy_cache_entries", &[])
    }

    /// Flushes the cached failures of one name in the whole cluster, and returns which members acknowledged that.
    pub fn flush(&self, name: &str) -> Flushed {
        self.flush_as(&serde_json::json!({ "name": name }))
    }

    /// Waits until all other members have processed this pod's gossip so far. It flushes an unused name, because
    /// members acknowledge a flush only after all earlier messages.
    pub fn wait_until_heard(&self) {
        assert_eq!(self.flush("cn=no such name").unreachable, [""; 0]);
    }

    pub fn flush_all(&self) -> Flushed {
        self.flush_as(&serde_json::json!({ "all": true }))
    }

    fn flush_as(&self, body: &Value) -> Flushed {
        let (status, body) =
            scrape::post_as(self.admin(), TOKEN, "/api/v1/flush", body).expect("the admin port answers");
        assert!([200, 202].contains(&status), "{status}: {body}");
        let answer: Value = serde_json::from_str(&body).expect("an answer in JSON");
        let list = |field: &str| {
            let mut names: Vec<String> = answer[field]
                .as_array()
                .unwrap_or_else(|| panic!("no list {field} in {answer}"))
                .iter()
                .map(|name| name.as_str().expect("a node name").to_owned())
                .collect();
            names.sort();
            names
        };
        Flushed { acknowledged: list("acknowledged"), unreachable: list("unreachable") }
    }

    /// Sends `GET path` with the admin token, and returns the JSON answer.
    pub fn ask_api(&self, path: &str) -> Value {
        let (status, body) = scrape::get_as(self.admin(), TOKEN, path).expect("the admin port answers");
        assert_eq!(status, 200, "{body}");
        serde_json::from_str(&body).expect("an answer in JSON")
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flushed {
    pub acknowledged: Vec<String>,
    pub unreachable: Vec<String>,
}
