//! Condition types and reasons.

use crate::names::named;

/// The conditions of a BindProxy, in the order of the status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConditionType {
    Ready,
    Accepted,
    Available,
    Progressing,
    ConfigApplied,
    UpstreamsHealthy,
    PeersConnected,
    RelaysHealthy,
    AccountStateReadable,
    LockoutSafe,
    CertificatesValid,
}

named!(ConditionType {
    Ready,
    Accepted,
    Available,
    Progressing,
    ConfigApplied,
    UpstreamsHealthy,
    PeersConnected,
    RelaysHealthy,
    AccountStateReadable,
    LockoutSafe,
    CertificatesValid
});

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalReason {
    /// The spec contradicts itself, or the proxy rejects the configuration.
    InvalidSpec,
    /// An object that the spec names, or a key in it, does not exist.
    ReferenceNotFound,
    /// An object with the name of one of ours exists and does not belong to the BindProxy.
    ConflictingOwner,
    /// The spec needs cert-manager, which is not installed.
    CertManagerMissing,
    /// The operator has no permission for an object that it needs.
    PermissionDenied,
}

named!(RefusalReason { InvalidSpec, ReferenceNotFound, ConflictingOwner, CertManagerMissing, PermissionDenied });

/// A refused spec or object. The pods keep running.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {message}", reason.as_str())]
pub struct Refusal {
    pub reason: RefusalReason,
    /// Names the problem, the field and the fix.
    pub message: String,
}
