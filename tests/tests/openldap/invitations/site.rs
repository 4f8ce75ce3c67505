//! Members that share one `bindproxy.yaml`. Each has its name and ports in a second file, because they share one machine.

use std::fs;
use std::path::Path;
use std::process::Command;

use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{environment, process, scrape};
use serde_json::Value;

use super::members::Running;
use super::{FILE, Host};

const FILES: &str = "bindproxy.yaml:own.yaml";

/// Returns the hosts `a`, `b`, and so on. The first has invited the others, and only the first two are listed in the
/// configuration.
pub(super) fn hosts<const COUNT: usize>(slapd: &Slapd, more: &str) -> [Host; COUNT] {
    let hosts: [Host; COUNT] =
        std::array::from_fn(|number| if number == 0 { Host::in_front_of(slapd, more) } else { Host::empty() });
    for (host, name) in hosts.iter().zip('a'..) {
        if name != 'a' {
            host.joined(&hosts[0].invite(host));
        }
        host.name(&name.to_string());
    }
    hosts
}

/// Starts all hosts at once, and waits until each is connected to all others.
pub(super) fn start_all<const COUNT: usize>(hosts: [&Host; COUNT]) -> [Running; COUNT] {
    let running = hosts.map(Host::start_member);
    for host in hosts {
        host.wait_for_peers(COUNT as f64 - 1.0);
    }
    // A member remembers a new one within half a second, or when it is asked for its status. A test may stop it sooner.
    for host in hosts {
        host.api("status");
    }
    running
}

impl Host {
    pub(super) fn name(&self, name: &str) {
        let Self { listener, admin, .. } = self;
        let own = format!(
            "listeners: [{{name: ldap, address: '{listener}'}}]\nadmin: {{address: '{admin}'}}\ncluster: {{nodeName: {name}}}\n"
        );
        self.folder.write("own.yaml", own);
    }

    fn member_command(&self, program: &Path) -> Command {
        let mut command = environment::isolated(program);
        command.current_dir(self.folder.path()).env("BINDPROXY_CONFIG", FILES).env(super::PATIENT_READS_VARIABLE, "1");
        command
    }

    pub(super) fn start_member(&self) -> Running {
        self.start_release(&super::binary())
    }

    pub(super) fn start_as_pod(&self) -> Running {
        let mut command = self.member_command(&super::binary());
        command.env("KUBERNETES_SERVICE_HOST", "127.0.0.1");
        self.start_with(command)
    }

    pub(super) fn start_release(&self, program: &Path) -> Running {
        self.start_with(self.member_command(program))
    }

    /// Runs a command line that has no quoted arguments, and returns the exit code and the messages.
    pub(super) fn ask(&self, line: &str) -> (i32, String) {
        let (status, output) = process::outcome(self.member_command(&super::binary()).args(line.split(' ')));
        (status.code().unwrap(), output)
    }

    #[track_caller]
    pub(super) fn must(&self, line: &str) -> String {
        let (code, output) = self.ask(line);
        assert_eq!(code, 0, "{line}: {output}");
        output
    }

    pub(super) fn edit(&self, old: &str, new: &str) {
        assert!(self.read(FILE).contains(old), "{old}");
        self.folder.write(FILE, self.read(FILE).replace(old, new));
    }

    pub(super) fn try_update(&self, from: &Self, options: &str) -> (i32, String) {
        let outside = Scratch::new("invitation");
        let file = outside.write("invitation", from.invite(self));
        self.ask(&format!("cluster join --update --output=. --config={FILES} {}{options}", file.display()))
    }

    #[track_caller]
    pub(super) fn update(&self, from: &Self) -> String {
        let (code, output) = self.try_update(from, "");
        assert_eq!(code, 0, "{output}");
        output
    }

    pub(super) fn api(&self, path: &str) -> Value {
        serde_json::from_str(&scrape::get(self.admin, &format!("/api/v1/{path}")).unwrap().1).unwrap()
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        serde_json::from_value(self.api("status")["warnings"].clone()).unwrap_or_default()
    }

    pub(super) fn wait_for_warning(&self, part: &str) {
        wait::until_true("the admin port", PATIENCE, || scrape::get(self.admin, "/livez").is_some());
        wait::until_true(part, 3 * PATIENCE, || self.warnings().iter().any(|warning| warning.contains(part)));
    }

    pub(super) fn wait_for_gauge(&self, name: &str, labels: &[(&str, &str)], value: f64) {
        wait::until_true(name, 3 * PATIENCE, || {
            scrape::get(self.admin, "/metrics")
                .is_some_and(|(_, text)| scrape::sum(&text, name, labels).unwrap_or(0.0) == value)
        });
    }

    pub(super) fn restore(&self, backup: &std::collections::BTreeMap<String, Vec<u8>>) {
        for name in self.files().keys() {
            fs::remove_file(self.folder.join(name)).unwrap();
        }
        for (name, contents) in backup {
            self.folder.write(name, contents);
        }
    }
}
