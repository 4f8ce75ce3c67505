//! Running kubectl.

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use super::cluster;
use crate::programs;

#[derive(Clone, Debug)]
pub struct Answer {
    /// Whether kubectl exited with 0.
    pub done: bool,
    pub output: String,
    pub errors: String,
}

/// Runs kubectl with these arguments. The program is the one in `KUBECTL`, or else that of the locally started cluster,
/// or else the one on the path.
pub fn kubectl(arguments: &[&str]) -> Answer {
    kubectl_with_input(arguments, "")
}

/// Like [`kubectl`], with text on standard input (`apply -f -`).
pub fn kubectl_with_input(arguments: &[&str], input: &str) -> Answer {
    let mut command = command();
    if let Some(kubeconfig) = cluster::kubeconfig() {
        command.env("KUBECONFIG", kubeconfig);
    }
    run(command.args(arguments), input)
}

/// Runs `kubectl bindproxy` with these arguments, for the user of this kubeconfig.
pub fn plugin(kubeconfig: &Path, arguments: &[&str]) -> Answer {
    let folder = programs::plugin().parent().expect("a folder").to_owned();
    let path = std::env::join_paths([folder, "/usr/bin".into(), "/bin".into()]).expect("a path");
    run(command().env("KUBECONFIG", kubeconfig).env("PATH", path).arg("bindproxy").args(arguments), "")
}

/// Runs a command line in `folder`, in which `kubectl` works on `namespace`.
pub(super) fn in_shell(line: &str, namespace: &str, folder: &Path) -> Answer {
    let mut shell = Command::new("sh");
    shell.current_dir(folder).arg("-c").arg(format!("kubectl() {{ \"$0\" --namespace {namespace} \"$@\"; }}; {line}"));
    if let Some(kubeconfig) = cluster::kubeconfig() {
        shell.env("KUBECONFIG", kubeconfig);
    }
    run(shell.arg(cluster::program("KUBECTL", "kubectl")), "")
}

fn command() -> Command {
    Command::new(cluster::program("KUBECTL", "kubectl"))
}

fn run(command: &mut Command, input: &str) -> Answer {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap_or_else(|error| panic!("{command:?} does not start (set KUBECTL to the path of kubectl): {error}"));
    let mut stdin = child.stdin.take().expect("its standard input is a pipe");
    // kubectl may close its input without reading it, which is no error.
    let _unread = stdin.write_all(input.as_bytes());
    drop(stdin);
    let output = child.wait_with_output().expect("wait for kubectl");
    Answer {
        done: output.status.success(),
        output: String::from_utf8_lossy(&output.stdout).into_owned(),
        errors: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}

/// Like [`kubectl`], but panics on an error or a warning.
pub fn must(arguments: &[&str]) -> String {
    let answer = kubectl(arguments);
    assert!(answer.done && answer.errors.is_empty(), "kubectl {arguments:?}: {}{}", answer.output, answer.errors);
    answer.output
}
