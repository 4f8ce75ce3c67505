//! `CertificatesValid`: the certificates of the listeners and of the members have not expired. It also names the next
//! step of a rotation.
//!
//! This condition does not count for `Ready`, because clients that do not verify the certificate still log in.

use std::collections::BTreeSet;

use bindproxy_status::expiry_warning;

use super::judgement::Judgement;
use super::situation::Situation;
use crate::crd::ServerTlsStatus;
use crate::identity::Identity;
use crate::names::named;
use crate::reconcile::server_certificate::rotation::SERVE_ANNOTATION;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Valid,
    /// The operator has published a new CA, and waits for the administrator.
    RotationPending,
    CertificateExpired,
    /// The Secret of the certificate that the operator has issued was deleted, so no new pod can start.
    SecretMissing,
    NoPods,
    /// Pods are running, but none answered the operator.
    NotAnswered,
}

named!(Reason { Valid, RotationPending, CertificateExpired, SecretMissing, NoPods, NotAnswered });

pub fn judge(situation: &Situation<'_>, identity: &Identity) -> Judgement<Reason> {
    let expired = situation.expired_certificates();
    let warnings: BTreeSet<String> = expired.filter_map(|it| expiry_warning(&it.role, &it.not_after)).collect();
    if !warnings.is_empty() {
        return Judgement::fails(Reason::CertificateExpired, Vec::from_iter(warnings).join("; "));
    }
    let issued = situation.previous.server_tls.as_ref().and_then(|state| of_issued(state, identity));
    issued
        .or_else(|| situation.unknown_without_answers(Reason::NoPods, Reason::NotAnswered))
        .unwrap_or_else(|| Judgement::holds(Reason::Valid, "no listener or cluster certificate has expired"))
}

fn of_issued(state: &ServerTlsStatus, identity: &Identity) -> Option<Judgement<Reason>> {
    let Identity { namespace, name, .. } = identity;
    let step = state.next.as_ref().map(|next| {
        format!(
            "the ConfigMap {} contains a new CA; restart the applications with both CAs, and then run `kubectl annotate \
             --overwrite -n {namespace} bindproxy/{name} {SERVE_ANNOTATION}={next}`",
            state.config_map
        )
    });
    if state.authority(&state.serving)?.secret_missing {
        let secret = identity.issued_secret(&state.serving);
        let step = step.as_deref().unwrap_or("restore it");
        let message = format!("the Secret {secret} was deleted, so no new pod can start; {step}");
        return Some(Judgement::fails(Reason::SecretMissing, message));
    }
    step.map(|step| Judgement::holds(Reason::RotationPending, step))
}
