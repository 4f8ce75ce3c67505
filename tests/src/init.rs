//! Runs `bindproxy init` in an empty folder, and then starts the proxy with the generated configuration.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use crate::ldap::Endpoint;
use crate::process::{self, Process};
use crate::proxy::{PATIENT_READS_VARIABLE, binary};
use crate::scratch::Scratch;
use crate::{ports, scrape};

pub struct Init {
    /// The working directory, and so the default of `--output`.
    pub folder: Scratch,
    /// The folder for the files that options refer to.
    pub inputs: Scratch,
    listen: SocketAddr,
    admin: SocketAddr,
}

#[derive(Debug)]
pub struct Outcome {
    pub code: i32,
    pub output: String,
}

impl Default for Init {
    fn default() -> Self {
        Self {
            folder: Scratch::new("init"),
            inputs: Scratch::new("init-inputs"),
            listen: ports::free_address(),
            admin: ports::free_address(),
        }
    }
}

impl Init {
    /// Returns the `init` options for a service account.
    pub fn account(&self, name: &str, password: &str) -> Vec<String> {
        let file = self.inputs.write("password", format!("{password}\n"));
        vec![format!("--bind-dn={name}"), format!("--password-file={}", file.display())]
    }

    /// Returns the `init` command with these arguments. It gets free ports, unless it generates a Kubernetes resource.
    pub fn command(&self, arguments: &[String]) -> Command {
        let mut command = Command::new(binary());
        command.current_dir(self.folder.path()).env(PATIENT_READS_VARIABLE, "1").arg("init").args(arguments);
        if !arguments.iter().any(|argument| argument.starts_with("--kubernetes") || argument.starts_with("--listen")) {
            command.arg(format!("--listen={}", self.listen)).arg(format!("--admin-listen={}", self.admin));
        }
        command
    }

    pub fn run(&self, arguments: &[String]) -> Outcome {
        let (status, output) = process::outcome(&mut self.command(arguments));
        Outcome { code: status.code().expect("an exit code"), output }
    }

    /// Runs `init`, asserts that it succeeds, and returns its output.
    pub fn succeed(&self, arguments: &[String]) -> String {
        let Outcome { code, output } = self.run(arguments);
        assert_eq!(code, 0, "{output}");
        output
    }

    /// Asserts that `init` fails with `code` and writes nothing. Returns the error.
    pub fn fail(&self, code: i32, arguments: &[String]) -> String {
        let before = self.files();
        let outcome = self.run(arguments);
        assert_eq!((outcome.code, self.files()), (code, before), "{}", outcome.output);
        outcome.output
    }

    /// Returns the `init` option that pins the untrusted certificate at `url`.
    pub fn pin(&self, url: &str) -> String {
        let error = self.fail(1, &[url.to_owned()]);
        let shown = error.lines().find_map(|line| line.strip_prefix("  SHA-256 fingerprint: "));
        format!("--pin-sha256={}", shown.unwrap_or_else(|| panic!("no fingerprint is shown: {error}")))
    }

    /// Returns the names in the folder, sorted.
    pub fn files(&self) -> Vec<String> {
        let entries = fs::read_dir(self.folder.path()).expect("list the folder");
        let mut names: Vec<String> =
            entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned()).collect();
        names.sort();
        names
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.folder.join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    /// Runs the command that `init` suggests at the end of its output `report`, and waits until the proxy is ready.
    pub fn start(&self, report: &str) -> Process {
        let line = report.lines().last().and_then(|line| line.strip_prefix("  bindproxy ")).expect("the next command");
        let mut command = Command::new("sh");
        command.current_dir(self.folder.path()).arg("-c").arg(format!("exec \"$0\" {line}")).arg(binary());
        let mut proxy = Process::start("bindproxy", command.env(PATIENT_READS_VARIABLE, "1"), &self.inputs.join("log"));
        proxy.wait_until("ready", Duration::from_secs(30), || {
            scrape::get(self.admin, "/readyz").is_some_and(|(status, _)| status == 200)
        });
        proxy
    }

    /// Runs another `bindproxy` command with the configuration that `init` wrote, and returns its output.
    pub fn ask(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(binary());
        command.current_dir(self.folder.path()).env(PATIENT_READS_VARIABLE, "1");
        process::outcome(command.args(arguments).args(["--config", "bindproxy.yaml"])).1
    }

    /// Returns a page of the running proxy that needs no token.
    pub fn get(&self, path: &str) -> String {
        scrape::get(self.admin, path).expect("an answer").1
    }

    pub fn endpoint(&self) -> Endpoint {
        Endpoint::tcp(self.listen)
    }
}

/// Returns the `init` arguments for a server with TLS: its URL, and the option with its CA.
pub fn server(endpoint: &Endpoint) -> Vec<String> {
    vec![endpoint.url(), format!("--ca-file={}", endpoint.ca_file.as_ref().expect("an endpoint with TLS").display())]
}
