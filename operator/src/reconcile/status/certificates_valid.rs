//! `CertificatesValid`: the certificates of the listeners and of the members have not expired.
//!
//! It does not count for `Ready`, because clients that do not verify still log in.

use std::collections::BTreeSet;

use bindproxy_status::expiry_warning;
use k8s_openapi::jiff::Timestamp;

use super::judgement::Judgement;
use super::situation::Situation;
use crate::names::named;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Valid,
    CertificateExpired,
    NoPods,
    /// Pods are running, but none answered the operator.
    NotAnswered,
}

named!(Reason { Valid, CertificateExpired, NoPods, NotAnswered });

pub fn judge(situation: &Situation<'_>) -> Judgement<Reason> {
    if let Some(unknown) = situation.unknown_without_answers(Reason::NoPods, Reason::NotAnswered) {
        return unknown;
    }
    let mut warnings = BTreeSet::new();
    for certificate in situation.answers().flat_map(|(_, status)| &status.certificates) {
        if let Ok(end) = certificate.not_after.parse::<Timestamp>()
            && end < situation.now
        {
            warnings.extend(expiry_warning(&certificate.role, &certificate.not_after));
        }
    }
    if warnings.is_empty() {
        return Judgement::holds(Reason::Valid, "no listener or cluster certificate has expired");
    }
    Judgement::fails(Reason::CertificateExpired, Vec::from_iter(warnings).join("; "))
}
