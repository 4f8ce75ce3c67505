//! `Accepted`: the spec is valid.

use bindproxy_status::condition_message::{SEPARATOR, VALID_SPEC};

use super::judgement::Judgement;
use crate::reconcile::outcome::{Refusal, RefusalReason};
use crate::reconcile::validated::ValidatedBindProxy;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The message lists warnings, and options that are ignored.
    Accepted,
    /// Nothing was applied, and the pods keep running. Exception: if the operator lacks the permission for a part of
    /// the spec, or the API server refuses an object, the rest is applied.
    Refused(RefusalReason),
}

impl Reason {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Accepted => "Accepted",
            Self::Refused(reason) => reason.as_str(),
        }
    }
}

pub fn judge(validation: Result<&ValidatedBindProxy, &Refusal>) -> Judgement<Reason> {
    match validation {
        Ok(validated) if !validated.is_fully_accepted() => {
            let refused = validated.refused.iter().map(|refusal| refusal.message.clone());
            let causes: Vec<String> = refused.chain(validated.denied.iter().map(ToString::to_string)).collect();
            let reason = validated.refused.first().map_or(RefusalReason::PermissionDenied, |refusal| refusal.reason);
            Judgement::fails(Reason::Refused(reason), format!("{}; the rest of the spec is applied", causes.join("; ")))
        }
        Ok(validated) => {
            let warnings = validated.configuration.warnings.iter().chain(&validated.warnings);
            let parts: Vec<&str> = [VALID_SPEC].into_iter().chain(warnings.map(String::as_str)).collect();
            Judgement::holds(Reason::Accepted, parts.join(SEPARATOR))
        }
        Err(refusal) => Judgement::fails(Reason::Refused(refusal.reason), refusal.message.clone()),
    }
}
