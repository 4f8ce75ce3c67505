//! The version of the API with which the chart injects sidecars, if the cluster has one.

use super::kubectl::kubectl;

/// Returns `admissionregistration.k8s.io/v1`, or the beta where only that is served.
pub fn version() -> Option<&'static str> {
    ["admissionregistration.k8s.io/v1", "admissionregistration.k8s.io/v1beta1"].into_iter().find(|version| {
        kubectl(&["get", "--raw", &format!("/apis/{version}")]).output.contains("\"MutatingAdmissionPolicy\"")
    })
}
