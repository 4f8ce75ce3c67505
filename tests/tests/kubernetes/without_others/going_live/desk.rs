//! The machine of a person who follows the guide: a home folder with a clone, the tools, and a shell that runs the
//! guide's code blocks.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::{kubeconfig, program, repository};
use bindproxy_tests::kubernetes::registry::Registry;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::programs;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::Stopwatch;

use super::page::{self, Page};

pub(super) const EARLIER: &str = "-earlier";

pub(super) struct Desk {
    pub(super) page: Page,
    pub(super) home: Scratch,
    earlier_clone: Scratch,
}

impl Desk {
    pub(super) fn new(page: Page, registry: &Registry) -> Self {
        let home = Scratch::new("desk");
        for folder in ["bin", ".config/containers"] {
            fs::create_dir_all(home.join(folder)).expect("make a folder");
        }
        for (name, tool) in [
            ("kubectl", program("KUBECTL", "kubectl")),
            ("helm", program("HELM", "helm")),
            ("kubectl-bindproxy", programs::plugin()),
        ] {
            symlink(tool, home.join("bin").join(name)).expect("link a tool");
        }
        let without_tls = format!("[[registry]]\nlocation = \"{}\"\ninsecure = true\n", registry.address());
        home.write(".config/containers/registries.conf", without_tls);
        Self { page, home, earlier_clone: Scratch::new("clone") }
    }

    /// Fills `~/bindproxy` with what the guide needs from a clone after `make images`. Its version number ends in
    /// [`EARLIER`].
    pub(super) fn check_out_earlier(&self) {
        let clone = &self.earlier_clone;
        let mut copy = Command::new("cp");
        copy.args(["--recursive", "--parents", "charts", "Cargo.toml", "deploy/project.sh", "target/images"]);
        process::run(copy.arg(clone.path()).current_dir(repository()));
        let version = env!("CARGO_PKG_VERSION");
        for file in ["Cargo.toml", "charts/bindproxy-operator/Chart.yaml"] {
            let text = fs::read_to_string(clone.join(file)).expect("read a file with the version");
            clone.write(file, text.replace(version, &format!("{version}{EARLIER}")));
        }
        symlink(clone.path(), self.clone_folder()).expect("link the clone");
    }

    /// Switches `~/bindproxy` to the current checkout of the repository.
    pub(super) fn check_out_present(&self) {
        fs::remove_file(self.clone_folder()).expect("unlink the clone");
        symlink(repository(), self.clone_folder()).expect("link the clone");
    }

    fn clone_folder(&self) -> PathBuf {
        self.home.join("bindproxy")
    }

    /// Runs the guide's block of commands that contains `part`, and returns its output.
    pub(super) fn run(&self, part: &str) -> String {
        self.shell(&self.page.take("sh", part))
    }

    /// Runs the commands of the guide's `console` block that contains `part`. Each must print what the guide shows.
    pub(super) fn compare(&self, part: &str) {
        let block = format!("\n{}", self.page.take("console", part));
        for step in block.split("\n$ ").skip(1) {
            let (command, shown) = step.split_once('\n').unwrap_or((step, ""));
            let printed = self.shell(command);
            assert!(page::matches(shown, &printed), "{command}\nthe page shows:\n{shown}\nit printed:\n{printed}");
        }
    }

    /// Edits `corp.yaml` according to the guide's `diff` block that contains `part`, and applies the file.
    pub(super) fn edit(&self, part: &str) {
        self.home.write("corp.yaml", page::patched(&self.read("corp.yaml"), &self.page.take("diff", part)));
        self.apply();
    }

    pub(super) fn apply(&self) {
        self.run("-f corp.yaml");
    }

    /// Runs the guide's `kubectl port-forward` that contains `part` until the result is dropped.
    pub(super) fn tunnel(&self, part: &str) -> Process {
        let log = self.home.write("tunnel.log", "");
        let mut tunnel = Process::start("port-forward", &mut self.bash(&self.page.take("sh", part)), &log);
        tunnel.wait_until("open", PATIENCE, || self.read("tunnel.log").contains("Forwarding from 127.0.0.1"));
        tunnel
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.home.join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
    }

    pub(super) fn shell(&self, commands: &str) -> String {
        let watch = Stopwatch::start();
        let (status, output) = process::outcome(&mut self.bash(commands));
        println!("$ {}\n{output}({:.1?})", commands.trim_end(), watch.elapsed());
        assert!(status.success(), "{commands}\nended with {status}:\n{output}");
        output
    }

    fn bash(&self, commands: &str) -> Command {
        let mut bash = Command::new("bash");
        bash.args(["-e", "-o", "pipefail", "-c", commands])
            .current_dir(self.home.path())
            .env_clear()
            .env("HOME", self.home.path())
            .env("PATH", format!("{}:/usr/bin:/bin", self.home.join("bin").display()))
            .env("KUBECONFIG", kubeconfig().expect("a cluster"));
        bash
    }
}
