//! Lets the tests of injected sidecars run on versions of Kubernetes in which their policy is a preview.

const GROUP: &str = "admissionregistration.k8s.io";

/// The arguments of `kubectl` whose output [`as_served`] needs.
pub const LIST_RESOURCES: [&str; 4] = ["api-resources", "--no-headers", "--api-group", GROUP];

/// Returns the chart's policy and its binding in the version of the API that the cluster serves them in.
pub fn as_served(manifests: &str, resources: &str) -> String {
    let policies = resources.lines().find(|line| line.starts_with("mutatingadmissionpolicies "));
    let version = policies.and_then(|line| line.split_whitespace().find(|word| word.starts_with(GROUP)));
    let version = version.expect("the cluster has no MutatingAdmissionPolicy: it needs 1.36, or the feature gate");
    manifests.replace(&format!("apiVersion: {GROUP}/v1\n"), &format!("apiVersion: {version}\n"))
}
