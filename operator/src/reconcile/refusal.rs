//! Decides which errors of the API server the user has to solve. These become a condition instead of a retry.

use kube::core::Status;

use super::apply_error::ApplyError;
use super::dereference::DereferenceError;
use super::outcome::{Refusal, RefusalReason};

/// Converts an error from applying an object into a rejection of the spec, if a retry alone does not help.
pub fn of_dereference(error: &DereferenceError) -> Option<Refusal> {
    let DereferenceError::Read { what, source } = error;
    match source {
        kube::Error::Api(status) if is_permission_denied(status) => {
            Some(forbidden(&format!("read {what}"), &status.message))
        }
        _ => None,
    }
}

/// Converts an error from applying an object into a rejection of the spec, if a retry alone does not help.
pub fn of_apply(error: &ApplyError) -> Option<Refusal> {
    match error {
        ApplyError::Foreign { kind, name } => Some(Refusal {
            reason: RefusalReason::ConflictingOwner,
            message: format!(
                "{kind} {name} exists and was not created by the operator; delete it, or give this BindProxy another name"
            ),
        }),
        ApplyError::Write { kind, name, verb, source } => of_write(kind, name, verb, source),
        ApplyError::Serialize(..) | ApplyError::OwnerGone => None,
    }
}

/// Returns true if other objects may still be applied after this error.
pub fn concerns_one_object(error: &ApplyError) -> bool {
    match error {
        ApplyError::Write { kind: _, name: _, verb: _, source } => {
            matches!(**source, kube::Error::Api(_)) && !is_namespace_terminating(source)
        }
        ApplyError::Foreign { kind: _, name: _ } => true,
        ApplyError::Serialize(..) | ApplyError::OwnerGone => false,
    }
}

fn of_write(kind: &str, name: &str, verb: &str, source: &kube::Error) -> Option<Refusal> {
    match source {
        kube::Error::Api(status) if is_permission_denied(status) => {
            Some(forbidden(&format!("{verb} {kind} {name}"), &status.message))
        }
        // The API server validates parts of the spec that are passed on unchanged: resources, affinity, service. An
        // admission webhook denies with 400 unless it chooses a code.
        kube::Error::Api(status) if status.is_invalid() || status.code == 400 => Some(Refusal {
            reason: RefusalReason::InvalidSpec,
            message: format!("the API server rejected the {kind} {name}: {}", status.message),
        }),
        _ => None,
    }
}

fn is_permission_denied(status: &Status) -> bool {
    status.is_forbidden() && !is_terminating(status)
}

/// Returns true if a request failed because its namespace is being deleted, which needs no fix.
pub fn is_namespace_terminating(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.is_forbidden() && is_terminating(status))
}

fn is_terminating(status: &Status) -> bool {
    let mut causes = status.details.iter().flat_map(|details| &details.causes);
    causes.any(|cause| cause.reason == "NamespaceTerminating")
}

fn forbidden(action: &str, answer: &str) -> Refusal {
    // The API server reports an exceeded quota with the same code as a missing permission.
    let message = if answer.contains("exceeded quota") {
        format!(
            "a ResourceQuota does not allow the operator to {action}: {answer}; raise the quota, or free some of it"
        )
    } else {
        format!(
            "the operator has no permission to {action}: {answer}; grant it to the operator's role, or add this \
             namespace to the chart value watchNamespaces"
        )
    };
    Refusal { reason: RefusalReason::PermissionDenied, message }
}

#[cfg(test)]
mod tests {
    use kube::core::response::{StatusCause, StatusDetails};

    use super::*;

    #[test]
    fn an_exceeded_quota_is_not_reported_as_a_missing_permission() {
        let quota = forbidden("apply Service corp", "services \"corp\" is forbidden: exceeded quota: small");
        assert_eq!(quota.reason, RefusalReason::PermissionDenied);
        assert!(quota.message.contains("Quota does not allow the operator to apply Service corp"), "{}", quota.message);
        assert!(!quota.message.contains("operator's role"), "{}", quota.message);
        let right = forbidden("apply Service corp", "services is forbidden: User cannot patch");
        assert!(right.message.contains("operator's role"), "{}", right.message);
    }

    fn secret_refused(causes: Vec<StatusCause>) -> ApplyError {
        let mut status = Status::failure("secrets is forbidden", "Forbidden").with_code(403);
        status.details = Some(StatusDetails {
            name: "mail".to_owned(),
            group: String::new(),
            kind: "namespaces".to_owned(),
            uid: String::new(),
            causes,
            retry_after_seconds: 0,
        });
        ApplyError::Write {
            kind: "Secret".to_owned(),
            name: "corp-cluster".to_owned(),
            verb: "create",
            source: Box::new(kube::Error::Api(Box::new(status))),
        }
    }

    #[test]
    fn a_missing_permission_rejects_the_spec_but_a_terminating_namespace_does_not() {
        let refusal = of_apply(&secret_refused(Vec::new())).expect("a refusal");
        assert_eq!(refusal.reason, RefusalReason::PermissionDenied);
        let cause = StatusCause {
            reason: "NamespaceTerminating".to_owned(),
            message: "namespace mail is being terminated".to_owned(),
            field: "metadata.namespace".to_owned(),
        };
        let refused = secret_refused(vec![cause]);
        assert_eq!(of_apply(&refused), None);
        let terminating = |error: &ApplyError| error.api_error().is_some_and(is_namespace_terminating);
        assert!(terminating(&refused));
        assert!(!terminating(&secret_refused(Vec::new())));
    }
}
