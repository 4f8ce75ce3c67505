//! `AccountStateReadable`: the pods can read the state of accounts at all directory servers, as `spec.directory` asks.

use bindproxy_status::{Access, AccessReason, READER};

use super::judgement::{Judgement, Status};
use super::situation::{Situation, quoted};
use super::upstreams::worst;
use crate::crd::{Directory, ObjectName};
use crate::names::named;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Readable,
    /// The account state is readable, but 389 DS does not record when a password was changed.
    NotTracked,
    /// The service account is not allowed to read the state of other accounts; the message contains the access rule to
    /// copy.
    NoRights,
    /// The directory refuses the account in `spec.directory.credentialsSecretRef`.
    CredentialsRefused,
    /// The directory did not respond, or does not expose account state.
    Failed,
    /// A pod has not asked a directory server yet.
    Pending,
    /// `spec.directory` is not set.
    NotAsked,
    NoPods,
    /// Pods are running, but none answered the operator.
    NotAnswered,
}

named!(Reason { Readable, NotTracked, NoRights, CredentialsRefused, Failed, Pending, NotAsked, NoPods, NotAnswered });

pub fn judge(situation: &Situation<'_>) -> Judgement<Reason> {
    if let Some(unknown) = situation.unknown_without_answers(Reason::NoPods, Reason::NotAnswered) {
        return unknown;
    }
    let worst = worst(situation, |upstream| Some(upstream.accounts.as_ref()), severity);
    let (Some((place, access)), Some(directory)) = (worst, &situation.spec.directory) else {
        return Judgement::unknown(
            Reason::NotAsked,
            "spec.directory is not set, so account state tracking is disabled",
        );
    };
    let Some(Access { reason, message }) = access else {
        return Judgement::unknown(
            Reason::Pending,
            format!("{place}: access to account state has not been checked yet"),
        );
    };
    let (status, reason) = match reason {
        AccessReason::Readable => (Status::True, Reason::Readable),
        AccessReason::NotTracked => (Status::True, Reason::NotTracked),
        AccessReason::NoRights => (Status::False, Reason::NoRights),
        AccessReason::CredentialsRefused => (Status::False, Reason::CredentialsRefused),
        AccessReason::Failed => (Status::False, Reason::Failed),
    };
    let message = match message {
        Some(message) => format!("{place}: {}", in_terms_of_spec(&quoted(message), directory)),
        None => "the pods can read the state of accounts".to_owned(),
    };
    Judgement { status, reason, message }
}

fn severity(access: Option<&Access>) -> u8 {
    match access.map(|access| access.reason) {
        Some(AccessReason::Readable) => 0,
        Some(AccessReason::NotTracked) => 1,
        None => 2,
        Some(AccessReason::Failed) => 3,
        Some(AccessReason::NoRights) => 4,
        Some(AccessReason::CredentialsRefused) => 5,
    }
}

/// Replaces references to fields of the configuration file with the Secret that the values come from. The operator
/// cannot read that Secret, so the suggested access rule lacks the account name.
fn in_terms_of_spec(text: &str, directory: &Directory) -> String {
    let Some(ObjectName { name }) = &directory.credentials_secret_ref else {
        return text.replace("directory.bindDN and directory.passwordFile", "spec.directory.credentialsSecretRef");
    };
    let text = text
        .replace("directory.bindDN", &format!("the username in Secret {name}"))
        .replace("the contents of directory.passwordFile", "the Secret");
    if text.contains(READER) { format!("{text}; replace {READER} with the username in Secret {name}") } else { text }
}
