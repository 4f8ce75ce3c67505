//! The README's BindProxy in front of a real slapd, and its clients.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;

use bindproxy_operator::crd::ServerTlsStatus;
use k8s_openapi::api::core::v1::ConfigMap;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::repository;
use bindproxy_tests::kubernetes::{Namespace, Proxies, Upstream};
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;

use crate::without_others::going_live::directory::{self, PASSWORD};

pub(crate) struct Site<'a> {
    pub(crate) namespace: &'a Namespace,
    pub(crate) directory: Upstream,
    pub(crate) folder: Scratch,
}

impl<'a> Site<'a> {
    pub(crate) fn new(namespace: &'a Namespace) -> Self {
        let directory = directory::start();
        directory::create_accounts(&directory.slapd, "service password", PASSWORD);
        namespace.config_map("directory", &[("ca.crt", &directory.ca())]);
        let name = "cn=bindproxy,ou=services,dc=example,dc=org";
        namespace.secret("corp-reader", &[("username", name), ("password", "service password")]);
        Self { namespace, directory, folder: Scratch::new("site") }
    }

    /// Applies the README's resource with our directory and these additional lines.
    pub(crate) fn apply(&self, more: &str) -> Proxies<'a> {
        let readme = fs::read_to_string(repository().join("README.md")).unwrap();
        let resource = readme.split("```").find_map(|block| block.strip_prefix("yaml\n")).unwrap();
        let resource =
            resource.replace("{name: dc1, host: dc1.corp.example}", &self.directory.ldaps("dc1", "directory"));
        self.namespace.apply(&more.lines().fold(resource, |resource, line| format!("{resource}  {line}\n")));
        self.proxies()
    }

    pub(crate) fn proxies(&self) -> Proxies<'a> {
        self.namespace.proxies("corp")
    }

    pub(crate) fn state(&self) -> ServerTlsStatus {
        self.proxies().status().server_tls.unwrap_or_default()
    }

    pub(crate) fn published(&self) -> Option<String> {
        self.namespace.get::<ConfigMap>("corp-server-ca")?.data?.remove("ca.crt")
    }

    /// Logs Alice in with `ldapwhoami`, through a tunnel as `kubectl port-forward` opens it.
    pub(crate) fn can_log_in(&self, server: SocketAddr, ca: &str) -> bool {
        let tunnel = bindproxy_tests::ports::free_address();
        let mut socat = Command::new("socat");
        socat.args(["-d", "-d", &format!("TCP-LISTEN:{},bind=127.0.0.1", tunnel.port()), &format!("TCP:{server}")]);
        let log = self.folder.write("socat.log", "");
        let mut socat = Process::start("socat", &mut socat, &log);
        socat.wait_until("listen", PATIENCE, || fs::read_to_string(&log).unwrap().contains("listening on"));
        let mut whoami = Command::new("ldapwhoami");
        whoami.args(["-x", "-H", &format!("ldaps://{tunnel}"), "-D", &Slapd::dn("alice"), "-w", PASSWORD]);
        whoami.env("LDAPTLS_REQCERT", "demand").env("LDAPTLS_CACERT", self.folder.write("ca.crt", ca));
        process::outcome(&mut whoami).0.success()
    }

    /// Waits until only one CA is published, and expects that a client that trusts it can log in at every pod.
    pub(crate) fn expect_working(&self) {
        let proxies = self.proxies();
        proxies.until("one CA with its Secret", PATIENCE, || {
            let state = self.state();
            let [only] = &state.authorities[..] else { return None };
            let mounts = |pod: &bindproxy_tests::kubernetes::Pod| {
                pod.ready()
                    && serde_json::json!(pod.object().spec).to_string().contains(&format!("-server-{}", only.id))
            };
            let pods = proxies.pods();
            (!pods.is_empty() && pods.iter().all(mounts) && self.published()? == only.certificate).then_some(())
        });
        proxies.ready();
        proxies.reason("CertificatesValid", "True", "Valid");
        for pod in proxies.pods() {
            assert!(self.can_log_in(pod.address(3636), &self.published().unwrap()), "{pod}");
        }
    }

    /// Returns everything that the proxies' pods send and receive while `action` runs, as text.
    pub(crate) fn traffic_during(&self, action: impl FnOnce()) -> String {
        const END: &str = "end-of-the-capture";
        let pods = self.proxies().pods();
        let logs: Vec<_> = pods.iter().map(|pod| self.folder.write(&format!("{}.capture", pod.name()), "")).collect();
        let read = |log| fs::read_to_string(log).unwrap();
        let mut captures = Vec::new();
        for (pod, log) in pods.iter().zip(&logs) {
            let mut tcpdump = Command::new("nsenter");
            tcpdump.args(["--net", "--target", &pod.process().as_raw_nonzero().to_string()]);
            tcpdump.args(["tcpdump", "-A", "-l", "-n", "--immediate-mode", "-i", "eth0"]);
            // In immediate mode, the default buffer holds only a few packets, and a busy machine would drop the others.
            tcpdump.args(["--snapshot-length=65535", "--buffer-size=65536"]);
            let mut capture = Process::start("tcpdump", &mut tcpdump, log);
            capture.wait_until("listen", PATIENCE, || read(log).contains("listening on"));
            captures.push(capture);
        }
        action();
        for ((pod, log), capture) in pods.iter().zip(&logs).zip(&mut captures) {
            pod.http(&format!("/{END}"));
            capture.wait_until("see the last request", PATIENCE, || read(log).contains(END));
        }
        logs.iter().map(read).collect()
    }
}
