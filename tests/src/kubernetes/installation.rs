//! Installs the operator differently from what other tests expect. Only for a test that runs alone.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use super::cluster::{Cluster, OPERATOR_PODS, RELEASE, SYSTEM};
use super::kubectl::must;
use super::namespace::Namespace;
use super::pods::Pod;

/// An installation of the operator with other Helm values. The usual installation is restored when this is dropped.
pub struct Changed(&'static Cluster);

/// Reinstalls the operator with these Helm arguments: `&["--set", "operator.replicas=2"]`.
pub fn changed(cluster: &'static Cluster, arguments: &[&str]) -> Changed {
    let changed = Changed(cluster);
    cluster.install(arguments);
    changed
}

impl Changed {
    pub fn back(self) {
        drop(self);
    }
}

impl Drop for Changed {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // Catch a panic of the reinstallation, because it would hide the panic of a failing test.
            let _told = catch_unwind(AssertUnwindSafe(|| self.0.install(&[])));
        } else {
            self.0.install(&[]);
        }
    }
}

/// Uninstalls the operator while `body` installs it as the documentation says, as the release `bindproxy`. The usual
/// installation comes back afterwards, also when `body` panics.
pub fn uninstalled_during(cluster: &'static Cluster, body: impl FnOnce()) {
    let (gone, told) = cluster.helm(&["uninstall", RELEASE, "--namespace", SYSTEM, "--wait"]);
    assert!(gone, "{told}");
    let outcome = catch_unwind(AssertUnwindSafe(body));
    let (_, told) = cluster.helm(&["uninstall", "bindproxy", "--namespace", SYSTEM, "--wait"]);
    println!("{told}");
    let restored = catch_unwind(AssertUnwindSafe(|| cluster.install(&[])));
    if let Err(panic) = outcome.and(restored) {
        resume_unwind(panic);
    }
}

/// The pods of the operator that have an address.
pub fn operators(cluster: &Cluster) -> Vec<Pod> {
    let pods = cluster.operator_pods().into_iter().map(|pod| Pod::new(SYSTEM, pod));
    pods.filter(Pod::has_address).collect()
}

/// The holder of the leader election lease, if there is one.
pub fn holder() -> Option<String> {
    let leases = must(&["get", "leases", "--namespace", SYSTEM, "-o", "jsonpath={.items[*].spec.holderIdentity}"]);
    Some(leases.trim().to_owned()).filter(|holder| !holder.is_empty())
}

/// All that the operator's pods have logged.
pub fn log() -> String {
    must(&["logs", "--namespace", SYSTEM, "--selector", OPERATOR_PODS, "--tail=-1"])
}

/// Counts the lines in which the operator has logged that it applies an object in this namespace.
pub fn applies(namespace: &Namespace) -> usize {
    log().lines().filter(|line| line.contains("\"applying\"") && line.contains(namespace.name())).count()
}
