//! Decides which CAs are published, and which certificate the pods present. Pure.
//!
//! Many applications read their CA file only at startup. So a new CA is first published beside the current one, and the
//! pods switch to it when the administrator says that the applications have restarted.

use std::collections::BTreeSet;

use bindproxy_certificates::SERVER_VALIDITY;
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use crate::crd::{ServerAuthority, ServerTlsStatus};
use crate::reconcile::failure::RETRY_AFTER;

/// A new value requests a new CA.
pub const RENEW_ANNOTATION: &str = "bindproxy.io/renew-certificate";
/// The ID of the CA that the pods switch to.
pub const SERVE_ANNOTATION: &str = "bindproxy.io/serve-certificate";

/// A certificate is renewed this long before it expires, which is half of its validity period.
const RENEW_BEFORE: SignedDuration = SignedDuration::from_hours(1826 * 24);
const SWITCH_BEFORE: SignedDuration = SignedDuration::from_hours(30 * 24);

#[derive(Clone, Debug)]
pub struct Facts<'a> {
    pub now: Timestamp,
    pub names: &'a [String],
    pub renew: Option<&'a str>,
    pub serve: Option<&'a str>,
    /// The IDs of the CAs whose certificate Secret does not exist.
    pub missing: BTreeSet<String>,
    /// The IDs of the CAs whose certificate Secret a started pod has mounted. The pod keeps its files if the Secret is
    /// deleted.
    pub running: BTreeSet<String>,
    /// The IDs of the CAs whose certificate Secret a pod or the template refers to. `None` while a pod is missing,
    /// because Kubernetes may create it from an earlier template.
    pub in_use: Option<BTreeSet<String>>,
}

impl Facts<'_> {
    /// Returns true if the certificate needs no successor.
    fn is_current(&self, authority: &ServerAuthority) -> bool {
        !self.missing.contains(&authority.id)
            && authority.names == self.names
            && self.renew.is_none_or(|renew| authority.renewal.as_deref() == Some(renew))
            && self.time_left(authority) > RENEW_BEFORE
    }

    fn time_left(&self, authority: &ServerAuthority) -> SignedDuration {
        authority.not_after.0.duration_since(self.now)
    }
}

pub fn needs_new_authority(state: &ServerTlsStatus, facts: &Facts<'_>) -> bool {
    !state.authorities.iter().any(|authority| facts.is_current(authority))
}

/// Returns true if a CA was published a moment ago, and its Secret could not be created. Publishing starts another
/// reconcile, so replacing that CA at once would be a busy loop.
pub fn has_just_failed(state: &ServerTlsStatus, facts: &Facts<'_>) -> bool {
    let is_new = |authority: &ServerAuthority| {
        let age = SERVER_VALIDITY.checked_sub(facts.time_left(authority).unsigned_abs());
        age.is_some_and(|age| age < RETRY_AFTER)
    };
    state.authorities.last().is_some_and(|newest| facts.missing.contains(&newest.id) && is_new(newest))
}

/// Returns the next state, which has no CA if none can be served.
pub fn advance(mut state: ServerTlsStatus, facts: &Facts<'_>) -> ServerTlsStatus {
    for authority in &mut state.authorities {
        authority.secret_missing = facts.missing.contains(&authority.id);
    }
    state.authorities.retain(|authority| !authority.secret_missing || facts.running.contains(&authority.id));
    let newest_first = || state.authorities.iter().rev();
    let requested = facts.serve.and_then(|id| state.authority(id)).filter(|authority| !authority.secret_missing);
    let chosen = requested
        .or_else(|| state.authority(&state.serving))
        .or_else(|| newest_first().find(|authority| facts.running.contains(&authority.id)))
        .or_else(|| newest_first().next());
    let Some(mut serving) = chosen else { return state };
    let mut next = newest_first().find(|authority| facts.is_current(authority)).filter(|_| !facts.is_current(serving));
    if facts.time_left(serving) <= SWITCH_BEFORE
        && let Some(successor) = next.take()
    {
        serving = successor;
    }
    (state.serving, state.next) = (serving.id.clone(), next.map(|authority| authority.id.clone()));
    if let Some(in_use) = &facts.in_use {
        let ServerTlsStatus { config_map: _, serving, next, authorities } = &mut state;
        authorities.retain(|it| it.id == *serving || Some(&it.id) == next.as_ref() || in_use.contains(&it.id));
    }
    state
}

#[cfg(test)]
mod tests;
