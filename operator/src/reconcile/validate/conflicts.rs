//! Finds objects that already exist under the names of the BindProxy's objects.

use crate::identity::Identity;
use crate::reconcile::dereference::References;
use crate::reconcile::outcome::{Refusal, RefusalReason};

/// Objects that belong to someone else are not adopted: they may be in use, and would be deleted with the BindProxy.
pub(super) fn check(identity: &Identity, references: &References) -> Result<(), Refusal> {
    let Some(foreign) = references.foreign.first() else { return Ok(()) };
    let owner = match &foreign.owner {
        Some(owner) => format!("belongs to {owner}"),
        None => "was not created by the operator".to_owned(),
    };
    Err(Refusal {
        reason: RefusalReason::ConflictingOwner,
        message: format!(
            "{} {}/{} exists and {owner}; delete it, or give this BindProxy another name",
            foreign.kind, identity.namespace, foreign.name
        ),
    })
}
