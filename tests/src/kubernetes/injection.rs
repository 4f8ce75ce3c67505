//! Whether the cluster has the API with which the chart injects sidecars. It came with Kubernetes 1.36.

/// The arguments of `kubectl` whose output [`is_served_or_skip`] needs.
pub const LIST_RESOURCES: [&str; 3] = ["get", "--raw", "/apis/admissionregistration.k8s.io/v1"];

/// Says that `what` is left out if the cluster lacks the API.
pub fn is_served_or_skip(what: &str, resources: &str) -> bool {
    assert!(resources.contains("\"ValidatingAdmissionPolicy\""), "not the resources of the group: {resources}");
    let is_served = resources.contains("\"MutatingAdmissionPolicy\"");
    if !is_served {
        // The harness hides what a test that passes prints with the macros.
        let notice = format!("{what} is left out: it needs Kubernetes 1.36\n");
        std::io::Write::write_all(&mut std::io::stderr(), notice.as_bytes()).expect("write to standard error");
    }
    is_served
}
