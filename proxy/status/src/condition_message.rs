//! The parts of a condition's message that the operator writes and the kubectl plugin reads.
//!
//! A Kubernetes condition has no field for warnings. Released plugins look for these texts, and released operators
//! write them, so they must not change.

/// The beginning of the message of `Accepted=True`.
pub const VALID_SPEC: &str = "the spec is valid";
/// Precedes each remark that follows the summary.
pub const SEPARATOR: &str = "; ";
/// The prefix of a warning in the message of `Available`. Such a warning does not make any condition false.
pub const WARNING: &str = "warning: ";

/// Returns the warnings in the message of `Accepted=True`.
pub fn spec_warnings(message: &str) -> Option<&str> {
    message.strip_prefix(VALID_SPEC)?.strip_prefix(SEPARATOR)
}

/// Returns the part of the message of `Available` that follows the number of ready pods.
pub fn pod_remarks(message: &str) -> Option<&str> {
    message.split_once(SEPARATOR).map(|(_, remarks)| remarks)
}

pub fn has_pod_warning(message: &str) -> bool {
    message.split(SEPARATOR).skip(1).any(|remark| remark.starts_with(WARNING))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn condition_messages_written_by_released_versions_of_the_operator_can_be_parsed() {
        assert_eq!(spec_warnings("the spec is valid"), None);
        assert_eq!(spec_warnings("the spec is valid; one; two"), Some("one; two"));
        assert_eq!(pod_remarks("3 of 3 pods are ready"), None);
        assert_eq!(pod_remarks("2 of 3 pods are ready; corp-2: one; two"), Some("corp-2: one; two"));
        assert!(has_pod_warning("1 of 2 sidecars are ready; wiki-1: waiting; warning: hostNetwork"));
        assert!(!has_pod_warning("1 of 2 sidecars are ready; wiki-1: the proxy exited with status 1: warning: one"));
    }
}
