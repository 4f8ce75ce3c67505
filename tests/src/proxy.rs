//! Runs the real `bindproxy` binary, with a configuration file and free ports.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use rustix::process::Signal;

use crate::certificates::{Authority, Identity};
use crate::cluster::MemberConfig;
use crate::ldap::{Address, Endpoint, Security};
use crate::process::Process;
pub use crate::programs::proxy as binary;
use crate::scratch::Scratch;
use crate::{ports, scrape, wait};

/// If this environment variable is `1`, no proxy is started, and clients connect to the first upstream instead. A
/// suite's assertions about the directory must then still hold, and those about the proxy must fail.
const DIRECT_VARIABLE: &str = "BINDPROXY_TESTS_DIRECT";

/// This environment variable makes a debug build wait the full request timeout for each read of account state, instead
/// of half a second.
pub const PATIENT_READS_VARIABLE: &str = "BINDPROXY_TESTS_PATIENT_READS";

/// Fields of `upstreamPolicy` with long timeouts, for a test that counts attempts and must not fail on a busy machine.
pub const PATIENT: &str = "connectTimeoutSeconds: 60, requestTimeoutSeconds: 60";

/// Builds a proxy's configuration, and starts the proxy. It always has three listeners: clear text with StartTLS,
/// LDAPS, and a unix socket.
#[derive(Clone, Debug, Default)]
pub struct Configuration {
    upstreams: Vec<Upstream>,
    /// Further lines of `upstreams`.
    written_upstreams: Vec<String>,
    resolv_conf: Option<PathBuf>,
    hosts: Option<PathBuf>,
    /// Top level lines of the configuration file, such as `cache: {...}`.
    sections: Vec<String>,
    /// Further lines of `listeners`.
    listeners: Vec<String>,
    /// Further fields of `serverTLS`.
    server_tls: String,
    certificate: Option<Identity>,
    arguments: Vec<String>,
    variables: Vec<(&'static str, PathBuf)>,
    open_files: Option<u32>,
    program: Option<PathBuf>,
    clock_lead: i32,
    keeps_read_limit: bool,
    answers_when_down: bool,
}

#[derive(Clone, Debug)]
struct Upstream {
    name: String,
    endpoint: Endpoint,
    more: String,
}

impl Configuration {
    pub fn in_front_of(server: &Endpoint) -> Self {
        Self::default().upstream("directory", server, "")
    }

    /// Adds an upstream; `more` are further fields (`priority: 1`).
    pub fn upstream(mut self, name: &str, server: &Endpoint, more: &str) -> Self {
        self.upstreams.push(Upstream { name: name.to_owned(), endpoint: server.clone(), more: more.to_owned() });
        self
    }

    /// Adds an upstream with exactly these fields.
    pub fn written_upstream(mut self, fields: &str) -> Self {
        self.written_upstreams.push(format!("- {{{fields}}}"));
        self
    }

    /// Starts the proxy with this file mounted over `/etc/resolv.conf`.
    pub fn resolv_conf(mut self, file: &Path) -> Self {
        self.resolv_conf = Some(file.to_owned());
        self
    }

    /// Starts the proxy with this file mounted over `/etc/hosts`.
    pub fn hosts(mut self, file: &Path) -> Self {
        self.hosts = Some(file.to_owned());
        self
    }

    /// Adds a top level section in YAML's flow style: `section("cache", "ttlSeconds: 60")`.
    pub fn section(mut self, name: &str, fields: &str) -> Self {
        let is_list = fields.starts_with('[');
        self.sections.push(if is_list { format!("{name}: {fields}") } else { format!("{name}: {{{fields}}}") });
        self
    }

    pub fn applications(mut self, list: &str) -> Self {
        self.sections.push(format!("applications: [{list}]"));
        self
    }

    /// Makes the proxy a member of a cluster.
    ///
    /// This method writes the `cache` section as well as `cluster`, because `cache` names the hashing key. Give its
    /// other fields as `cache_fields`.
    pub fn member(mut self, member: &MemberConfig, cache_fields: &str) -> Self {
        self.sections.extend(member.sections(cache_fields).lines().map(str::to_owned));
        self
    }

    /// Returns the top level lines. If a server handles one client at a time ([`Endpoint::is_serial`]), other tests can
    /// delay it, so the [`PATIENT`] timeouts are added unless the test sets a timeout itself.
    fn sections(&self) -> Vec<String> {
        const POLICY: &str = "upstreamPolicy: {";
        let mut sections = self.sections.clone();
        if !self.upstreams.iter().any(|upstream| upstream.endpoint.is_serial) {
            return sections;
        }
        match sections.iter_mut().find(|section| section.starts_with(POLICY)) {
            Some(policy) if policy.contains("TimeoutSeconds") => {}
            Some(policy) => policy.insert_str(POLICY.len(), &format!("{PATIENT}, ")),
            None => sections.push(format!("{POLICY}{PATIENT}}}")),
        }
        sections
    }

    pub fn listener(mut self, fields: &str) -> Self {
        self.listeners.push(format!("- {{{fields}}}"));
        self
    }

    /// Sets `whenDown: Answer` on the three standard listeners.
    pub fn answering_when_down(mut self) -> Self {
        self.answers_when_down = true;
        self
    }

    /// Adds fields to `serverTLS`; `{ca}` stands for the CA's file.
    pub fn server_tls(mut self, fields: &str) -> Self {
        self.server_tls = fields.to_owned();
        self
    }

    /// Presents this certificate to clients, instead of one from the proxy's own CA.
    pub fn certificate(mut self, identity: &Identity) -> Self {
        self.certificate = Some(identity.clone());
        self
    }

    pub fn argument(mut self, argument: &str) -> Self {
        self.arguments.push(argument.to_owned());
        self
    }

    /// Sets an environment variable of the proxy to a path.
    pub fn variable(mut self, name: &'static str, path: &Path) -> Self {
        self.variables.push((name, path.to_owned()));
        self
    }

    /// Starts the proxy with this limit of open files, which it cannot raise.
    pub fn open_files(mut self, limit: u32) -> Self {
        self.open_files = Some(limit);
        self
    }

    /// Runs another binary, such as that of an earlier release.
    pub fn program(mut self, program: &Path) -> Self {
        self.program = Some(program.to_owned());
        self
    }

    /// Sets how many seconds the proxy's wall clock runs ahead. Needs the package libfaketime.
    pub fn clock_lead(mut self, seconds: i32) -> Self {
        self.clock_lead = seconds;
        self
    }

    /// Keeps the production time limits. A bind goes on without its account's state if reading that takes over half a
    /// second, and the proxy detects slow logins of its service account.
    pub fn keep_read_limit(mut self) -> Self {
        self.keeps_read_limit = true;
        self
    }

    /// Starts the proxy and waits until it is ready.
    pub fn start(&self) -> Proxy {
        let scratch = Scratch::new("proxy");
        let authority = Authority::new(scratch.path());
        let identity = self.certificate.clone().unwrap_or_else(|| authority.server("server", &[]));
        let mut proxy = Proxy {
            process: None,
            configuration: self.clone(),
            plain: ports::free_address(),
            secure: ports::free_address(),
            admin: ports::free_address(),
            identity,
            authority,
            scratch,
        };
        proxy.write(self);
        if std::env::var(DIRECT_VARIABLE).is_ok_and(|value| value == "1") {
            return proxy;
        }
        proxy.process = Some(self.launch(&proxy));
        proxy
    }

    fn launch(&self, proxy: &Proxy) -> Process {
        let program = self.program.clone().unwrap_or_else(binary);
        let mut command = match self.open_files {
            None => Command::new(program),
            Some(limit) => {
                let mut command = Command::new("prlimit");
                command.arg(format!("--nofile={limit}:{limit}")).arg(program);
                command
            }
        };
        if let Some(file) = &self.resolv_conf {
            command = with_resolv_conf(&command, file);
        }
        if let Some(file) = &self.hosts {
            command = with_file(&command, file, "/etc/hosts");
        }
        if self.clock_lead != 0 {
            command.env("LD_PRELOAD", crate::slapd::FAKE_TIME).env("FAKETIME", format!("{:+}", self.clock_lead));
            command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        }
        command.envs(self.variables.iter().cloned());
        command.env(PATIENT_READS_VARIABLE, if self.keeps_read_limit { "" } else { "1" });
        let mut process = Process::start(
            "bindproxy",
            command.args(["run", "--config"]).arg(proxy.file()).args(&self.arguments),
            &proxy.scratch.join("log"),
        );
        let admin = proxy.admin;
        process.wait_until("ready", Duration::from_secs(30), || {
            scrape::get(admin, "/readyz").is_some_and(|(status, _)| status == 200)
        });
        process
    }
}

/// A running proxy. It is killed when dropped.
#[derive(Debug)]
pub struct Proxy {
    process: Option<Process>,
    configuration: Configuration,
    plain: SocketAddr,
    secure: SocketAddr,
    admin: SocketAddr,
    identity: Identity,
    authority: Authority,
    scratch: Scratch,
}

impl Proxy {
    pub fn endpoint(&self) -> Endpoint {
        self.or_direct(Endpoint::tcp(self.plain))
    }

    pub fn ldaps(&self) -> Endpoint {
        self.or_direct(Endpoint::tcp(self.secure).secured(Security::Ldaps, &self.authority.ca_file))
    }

    /// Returns the clear-text listener, for a client that uses StartTLS.
    pub fn start_tls(&self) -> Endpoint {
        self.or_direct(Endpoint::tcp(self.plain).secured(Security::StartTls, &self.authority.ca_file))
    }

    pub fn unix(&self) -> Endpoint {
        self.or_direct(Endpoint::unix(&self.scratch.join("ldapi")))
    }

    fn or_direct(&self, endpoint: Endpoint) -> Endpoint {
        if self.process.is_some() { endpoint } else { self.configuration.upstreams[0].endpoint.clone() }
    }

    /// Returns the CA that signed the proxy's certificate.
    pub fn authority(&self) -> &Authority {
        &self.authority
    }

    pub fn file(&self) -> PathBuf {
        self.scratch.join("bindproxy.yaml")
    }

    pub fn admin_address(&self) -> SocketAddr {
        self.admin
    }

    pub fn admin_url(&self) -> String {
        format!("http://{}", self.admin)
    }

    pub fn process(&self) -> &Process {
        self.process.as_ref().expect("the suite needs a proxy")
    }

    pub fn log(&self) -> String {
        self.process().log()
    }

    /// Rewrites the configuration file, and keeps the ports.
    pub fn write(&self, configuration: &Configuration) {
        let Identity { certificate_file, key_file } = &self.identity;
        let mut text = String::from("listeners:\n");
        let (plain, secure) = (self.plain, self.secure);
        let socket = self.scratch.join("ldapi");
        let ca_file = self.authority.ca_file.display();
        let more = if configuration.answers_when_down { ", whenDown: Answer" } else { "" };
        writeln!(text, "- {{name: plain, address: \"{plain}\", tls: StartTLS{more}}}").expect("write to a string");
        writeln!(text, "- {{name: secure, address: \"{secure}\", tls: LDAPS{more}}}").expect("write to a string");
        writeln!(text, "- {{name: local, socket: {}, mode: \"0600\"{more}}}", socket.display())
            .expect("write to a string");
        for listener in &configuration.listeners {
            writeln!(text, "{listener}").expect("write to a string");
        }
        writeln!(
            text,
            "serverTLS: {{certificateFile: {}, keyFile: {}, {}}}\nupstreams:",
            certificate_file.display(),
            key_file.display(),
            configuration.server_tls.replace("{ca}", &ca_file.to_string())
        )
        .expect("write to a string");
        for Upstream { name, endpoint, more } in &configuration.upstreams {
            writeln!(text, "- {{name: {name}, {}, {more}}}", upstream_fields(endpoint)).expect("write to a string");
        }
        for line in configuration.written_upstreams.iter().chain(&configuration.sections()) {
            writeln!(text, "{line}").expect("write to a string");
        }
        writeln!(text, "admin: {{address: \"{}\"}}", self.admin).expect("write to a string");
        self.write_text(&text);
    }

    /// Replaces the configuration file atomically, by renaming a new file over it, as an editor or the kubelet does.
    pub fn write_text(&self, text: &str) {
        let new = self.scratch.write("bindproxy.yaml.new", text);
        std::fs::rename(new, self.file()).expect("rename the configuration file");
    }

    pub fn reload(&self) {
        self.process().signal(Signal::HUP);
    }

    /// Replaces the configuration by a different one, and waits until that is in use.
    pub fn reconfigure(&self, configuration: &Configuration) {
        let before = self.configuration_hash();
        self.write(configuration);
        self.reload();
        wait::until_true("the reload", wait::PATIENCE, || self.configuration_hash() != before);
    }

    pub fn configuration_hash(&self) -> String {
        let (_, body) = self.get("/configz").expect("the admin address answers");
        let answer: serde_json::Value = serde_json::from_str(&body).expect("JSON");
        answer["hash"].as_str().unwrap_or_else(|| panic!("no hash in {body}")).to_owned()
    }

    /// Sends SIGTERM and does not wait for the process to exit.
    pub fn terminate(&self) {
        self.process().signal(Signal::TERM);
    }

    pub fn wait(&mut self, limit: Duration) -> ExitStatus {
        self.process.as_mut().expect("the suite needs a proxy").wait(limit)
    }

    /// Stops the proxy gracefully, and starts it again at the same ports.
    pub fn restart(&mut self) {
        self.terminate();
        assert_eq!(self.wait(Duration::from_secs(60)).code(), Some(0));
        self.start_again();
    }

    /// Starts a proxy that has ended, at the same ports.
    pub fn start_again(&mut self) {
        self.process = Some(self.configuration.launch(self));
    }

    /// Sets the binary that the next start of the proxy runs.
    pub fn set_program(&mut self, program: &Path) {
        self.configuration.program = Some(program.to_owned());
    }

    /// Kills the proxy, and starts it again at the same ports.
    pub fn crash_and_restart(&mut self) {
        self.process.as_mut().expect("the suite needs a proxy").kill();
        self.start_again();
    }

    /// Sends `GET path` to the admin port. Returns status and body, or `None` if the proxy does not answer.
    pub fn get(&self, path: &str) -> Option<(u16, String)> {
        scrape::get(self.admin, path)
    }

    /// Scrapes a metric; see [`scrape::metric`].
    pub fn metric(&self, name: &str, labels: &[(&str, &str)]) -> f64 {
        scrape::metric(self.admin, name, labels)
    }

    /// Waits until a metric is at least `value`.
    pub fn wait_for_metric(&self, name: &str, labels: &[(&str, &str)], value: f64) {
        wait::until_true(&format!("{name}{labels:?} >= {value}"), Duration::from_secs(20), || {
            self.metric(name, labels) >= value
        });
    }

    /// Waits until a gauge is exactly `value`.
    pub fn wait_for_gauge(&self, name: &str, labels: &[(&str, &str)], value: f64) {
        wait::until_true(&format!("{name}{labels:?} = {value}"), wait::PATIENCE, || self.metric(name, labels) == value);
    }
}

fn upstream_fields(endpoint: &Endpoint) -> String {
    let Endpoint { address, security, ca_file, server_name, identity, is_serial: _ } = endpoint;
    let place = match address {
        Address::Tcp(address) => format!("host: \"{}\", port: {}", address.ip(), address.port()),
        Address::Unix(path) => format!("socket: {}", path.display()),
    };
    let mode = match security {
        Security::Clear => return place,
        Security::Ldaps => "LDAPS",
        Security::StartTls => "StartTLS",
    };
    let mut tls = format!("mode: {mode}, serverName: {server_name}");
    if let Some(ca_file) = ca_file {
        write!(tls, ", caFile: {}", ca_file.display()).expect("write to a string");
    }
    if let Some(Identity { certificate_file, key_file }) = identity {
        write!(tls, ", certificateFile: {}, keyFile: {}", certificate_file.display(), key_file.display())
            .expect("write to a string");
    }
    format!("{place}, tls: {{{tls}}}")
}

/// Returns a command that runs `command` in a mount namespace with `file` as `/etc/resolv.conf`. Needs root.
pub fn with_resolv_conf(command: &Command, file: &Path) -> Command {
    with_file(command, file, "/etc/resolv.conf")
}

/// Returns a command that runs `command` in a mount namespace with `file` mounted over `replaced`. Needs root.
pub fn with_file(command: &Command, file: &Path, replaced: &str) -> Command {
    let mut wrapped = Command::new("unshare");
    wrapped.args(["--mount", "sh", "-c", &format!(r#"mount --bind "$0" {replaced} && exec "$@""#)]).arg(file);
    wrapped.arg(command.get_program()).args(command.get_args());
    wrapped
}
