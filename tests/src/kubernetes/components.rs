//! Stops components of the cluster: `kube-apiserver`, `kubelet`, `containerd`, `coredns`. Only on a cluster that was
//! started on this machine, and only in a test that runs alone.

use std::process::Command;
use std::time::Duration;

use crate::{process, wait};

use super::cluster::repository;
use super::kubectl::kubectl;

pub const CONTROL_PLANE: &str = "n1";

/// A stopped Kubernetes component. It is started again when this value is dropped, even if the test fails.
#[derive(Debug)]
pub struct Stopped {
    node: String,
    component: String,
}

/// Stops a component by this signal (`KILL`, `TERM`) and waits until it has ended.
pub fn stop(node: &str, component: &str, signal: &str) -> Stopped {
    run(&["stop", node, component, signal]);
    Stopped { node: node.to_owned(), component: component.to_owned() }
}

impl Stopped {
    /// Starts the component, and waits until the API server answers.
    pub fn start(self) {
        drop(self);
    }
}

impl Drop for Stopped {
    fn drop(&mut self) {
        run(&["start", &self.node, &self.component]);
        let ready = || kubectl(&["get", "--raw", "/readyz"]).done;
        if std::thread::panicking() {
            // The test is already panicking, and a second panic would hide the first.
            return;
        }
        wait::until_true("the API server", Duration::from_secs(60), ready);
    }
}

fn run(arguments: &[&str]) {
    process::run(Command::new(repository().join("tests/cluster/component.sh")).args(arguments));
}
