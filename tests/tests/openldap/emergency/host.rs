//! A host with one configuration file, on which an administrator types commands.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;

use bindproxy_tests::init::server;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::proxy::{PATIENT_READS_VARIABLE, binary};
use bindproxy_tests::releases::repository;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::PATIENCE;
use bindproxy_tests::{ports, scrape};
use rustix::process::Signal;

const FILE: &str = "bindproxy.yaml";
/// Replaces the addresses and files of an example, so that the example itself stays as it is shipped.
const OVERRIDES: &str = "overrides.yaml";

pub(super) struct Host {
    proxy: Option<Process>,
    folder: Scratch,
    listener: SocketAddr,
    admin: SocketAddr,
}

impl Host {
    fn empty() -> Self {
        let folder = Scratch::new("emergency");
        Self { proxy: None, folder, listener: ports::free_address(), admin: ports::free_address() }
    }

    /// Runs the `init` command of `program`, and returns the host with the resulting files.
    pub(super) fn after_init(slapd: &Slapd) -> Self {
        let host = Self::empty();
        let mut init = Command::new(binary());
        init.current_dir(host.folder.path()).env(PATIENT_READS_VARIABLE, "1").arg("init").args(server(&slapd.ldaps()));
        process::run(init.arg(format!("--listen={}", host.listener)).arg(format!("--admin-listen={}", host.admin)));
        host
    }

    pub(super) fn with_example(example: &str, slapd: &Slapd) -> Self {
        let host = Self::empty();
        let text = fs::read_to_string(repository().join("deploy/examples").join(example)).unwrap();
        let directory =
            if text.contains("\ndirectory:") { "directory: {bindDN: null, passwordFile: null}" } else { "" };
        let overrides = format!(
            "listeners: [{{name: ldap, address: '{}'}}]\n\
             upstreams: [{{name: slapd, host: 127.0.0.1, port: {}}}]\n\
             admin: {{address: '{}', tokenFile: null}}\n\
             cache: {{keyFile: null, stateFile: null, verdicts: null}}\n\
             serverTLS: null\nstatusPage: null\naudit: null\ncluster: null\n{directory}\n",
            host.listener,
            slapd.endpoint().socket_address().port(),
            host.admin
        );
        host.folder.write(FILE, text);
        host.folder.write(OVERRIDES, overrides);
        host
    }

    pub(super) fn endpoint(&self) -> Endpoint {
        Endpoint::tcp(self.listener)
    }

    pub(super) fn text(&self) -> String {
        fs::read_to_string(self.folder.join(FILE)).unwrap()
    }

    pub(super) fn write(&self, text: &str) {
        fs::rename(self.folder.write("edited", text), self.folder.join(FILE)).unwrap();
    }

    /// Replaces `old` with `new` in the last configuration file that contains it.
    pub(super) fn replace(&self, old: &str, new: &str) {
        let overrides = fs::read_to_string(self.folder.join(OVERRIDES)).unwrap_or_default();
        if overrides.contains(old) {
            self.folder.write(OVERRIDES, overrides.replace(old, new));
            return;
        }
        let text = self.text();
        assert!(text.contains(old), "{old} is missing in {text}");
        self.write(&text.replace(old, new));
    }

    /// Runs commands of the manual, which must succeed, and returns their output.
    pub(super) fn run(&self, script: &str) -> String {
        let script = script.replace("/etc/bindproxy/", "./");
        process::run(&mut self.shell(&format!("bindproxy() {{ \"$0\" \"$@\"; }}\n{script}")))
    }

    fn shell(&self, script: &str) -> Command {
        let files = if self.folder.join(OVERRIDES).exists() { format!("{FILE}:{OVERRIDES}") } else { FILE.to_owned() };
        let mut command = Command::new("sh");
        command.args(["-e", "-c", script]).arg(binary()).current_dir(self.folder.path());
        command.env("BINDPROXY_CONFIG", files).env(PATIENT_READS_VARIABLE, "1");
        command
    }

    /// Starts the proxy, after stopping it if it runs.
    pub(super) fn restart(&mut self) {
        if let Some(mut proxy) = self.proxy.take() {
            proxy.signal(Signal::TERM);
            assert!(proxy.wait(PATIENCE).success());
        }
        let mut proxy = Process::start("bindproxy", &mut self.shell("exec \"$0\" run"), &self.folder.join("log"));
        proxy.wait_until("ready", PATIENCE, || scrape::get(self.admin, "/readyz").is_some_and(|(it, _)| it == 200));
        self.proxy = Some(proxy);
    }

    pub(super) fn log(&self) -> String {
        self.proxy.as_ref().unwrap().log()
    }
}
