//! Creates and maintains a cluster of hosts with `bindproxy cluster` and `bindproxy bypass`.

mod bad_invitations;
mod bypass;
mod editing;
mod members;
mod new_host;
mod oversight;
mod saving;
mod site;
mod updates;

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::proxy::{PATIENT_READS_VARIABLE, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::{environment, ports, process};

const FAULT: i32 = 1;
const BAD_INPUT: i32 = 2;
const FILE: &str = "bindproxy.yaml";
const REVISIONS: &str = "bindproxy-revisions.json";

/// A folder that stands for one host, with a cluster port of its own.
struct Host {
    folder: Scratch,
    cluster: SocketAddr,
    listener: SocketAddr,
    admin: SocketAddr,
}

impl Host {
    fn empty() -> Self {
        let [cluster, listener, admin] = std::array::from_fn(|_| ports::free_address());
        Self { folder: Scratch::new("host"), cluster, listener, admin }
    }

    /// Creates a host with a standalone configuration, which ends with `more`.
    fn in_front_of(slapd: &Slapd, more: &str) -> Self {
        let host = Self::empty();
        host.folder.write("hash.key", new_hash_key());
        let url = slapd.endpoint().url();
        let (address, port) = url.trim_start_matches("ldap://").trim_end_matches('/').rsplit_once(':').unwrap();
        let text = format!(
            "listeners: [{{name: ldap, address: \"{}\"}}]  # for clients\n\
             upstreams: [{{name: ldap1, host: {address}, port: {port}}}]\n\
             admin: {{address: \"{}\"}}\n\
             cache: {{keyFile: hash.key, stateFile: state}}\n{more}",
            host.listener, host.admin
        );
        host.folder.write(FILE, text);
        host
    }

    fn command(&self) -> Command {
        let mut command = environment::isolated(binary());
        command.current_dir(self.folder.path()).env(PATIENT_READS_VARIABLE, "1");
        command
    }

    /// Returns the exit code and the messages.
    fn run(&self, arguments: &[&str]) -> (i32, String) {
        let (status, output) = process::outcome(self.command().args(arguments));
        (status.code().expect("an exit code"), output)
    }

    fn invite_command(&self, other: &Self) -> Command {
        let mut command = self.command();
        command.args(["cluster", "invite", &other.cluster.to_string(), "--advertise", &self.cluster.to_string()]);
        command
    }

    fn invite(&self, other: &Self) -> Vec<u8> {
        let output = self.invite_command(other).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    }

    fn join(&self, invitation: &[u8]) -> (i32, String) {
        let outside = Scratch::new("invitation");
        let file = fs::File::open(outside.write("invitation", invitation)).unwrap();
        let output = self.command().args(["cluster", "join", "--output=."]).stdin(file).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    fn joined(&self, invitation: &[u8]) -> String {
        let (code, output) = self.join(invitation);
        assert_eq!(code, 0, "{output}");
        output
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.folder.join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    fn mode(&self, name: &str) -> u32 {
        fs::metadata(self.folder.join(name)).unwrap().permissions().mode() & 0o7777
    }

    fn config(&self) -> bindproxy::config::Config {
        bindproxy::config::load(&self.folder.join(FILE)).unwrap().config
    }

    /// Returns the contents of each file in the folder, by name.
    fn files(&self) -> BTreeMap<String, Vec<u8>> {
        let entries = fs::read_dir(self.folder.path()).unwrap().map(|entry| entry.unwrap().path());
        let name = |path: &Path| path.file_name().unwrap().to_str().unwrap().to_owned();
        entries.map(|path| (name(&path), fs::read(&path).unwrap_or_default())).collect()
    }
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part:?} is missing or out of order in:\n{text}")).1;
    }
}
