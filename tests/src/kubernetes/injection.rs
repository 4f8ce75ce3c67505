//! The version of the API with which the chart injects sidecars, if the cluster has one.

use serde_json::Value;

use super::kubectl::kubectl;

/// The first minor version of Kubernetes 1 that has it as a beta.
const FIRST_MINOR: u32 = 34;

/// Returns `admissionregistration.k8s.io/v1`, or the beta where only that is served. If the cluster has neither, says that
/// `what` is left out.
///
/// Panics if a cluster that was started here should have it, so that the tests cannot be left out unnoticed.
pub fn version_or_skip(what: &str) -> Option<&'static str> {
    let is_served = |version: &&str| {
        kubectl(&["get", "--raw", &format!("/apis/{version}")]).output.contains("\"MutatingAdmissionPolicy\"")
    };
    let served =
        ["admissionregistration.k8s.io/v1", "admissionregistration.k8s.io/v1beta1"].into_iter().find(is_served);
    if served.is_none() {
        let version: Value = serde_json::from_str(&kubectl(&["get", "--raw", "/version"]).output).expect("a version");
        let is_new = version["minor"].as_str().and_then(|minor| minor.parse().ok()) >= Some(FIRST_MINOR);
        let is_own = std::env::var_os("BINDPROXY_CLUSTER_DIR").is_some();
        assert!(!(is_own && is_new), "the API server was started without MutatingAdmissionPolicy: {version}");
        // The harness hides what a test that passes prints with the macros.
        let notice = format!("{what} is left out: it needs Kubernetes 1.36, or 1.34 with the beta API\n");
        std::io::Write::write_all(&mut std::io::stderr(), notice.as_bytes()).expect("write to standard error");
    }
    served
}
