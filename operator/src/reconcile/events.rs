//! Publishes an event when a condition of a BindProxy changes, and when its spec has warnings.

use bindproxy_status::condition_message;
use kube::Resource as _;
use kube::runtime::events::{Event, EventType, Recorder};

use crate::crd::{BindProxy, BindProxyStatus};
use crate::reconcile::outcome::ConditionType;
use crate::reconcile::refusal::is_namespace_terminating;

/// The API's limit for a note, in bytes.
const MAX_NOTE_BYTES: usize = 1024;

/// Returns an event for each condition that changed. Of the conditions that appear for the first time, only a refused
/// spec and an expired certificate are reported.
pub fn events(previous: &BindProxyStatus, next: &BindProxyStatus) -> Vec<Event> {
    let mut events = Vec::new();
    for kind in ConditionType::ALL {
        let find = |status: &BindProxyStatus| {
            status.conditions.iter().find(|condition| condition.type_ == kind.as_str()).cloned()
        };
        let Some(now) = find(next) else { continue };
        let has_changed = match find(previous) {
            Some(before) => before.status != now.status || before.reason != now.reason,
            None => now.status == "False" && matches!(kind, ConditionType::Accepted | ConditionType::CertificatesValid),
        };
        if !has_changed || now.status == "Unknown" || !is_published(kind) {
            continue;
        }
        let was_true = find(previous).is_some_and(|before| before.status == "True");
        events.push(Event {
            type_: if is_warning(kind, was_true, &now.status, &now.reason) {
                EventType::Warning
            } else {
                EventType::Normal
            },
            reason: now.reason.clone(),
            action: kind.as_str().to_owned(),
            note: Some(truncate_note(&now.message)),
            secondary: None,
        });
    }
    events.extend(spec_warning(previous, next));
    events
}

/// Returns the event about the warnings of an accepted spec, once for each generation.
fn spec_warning(previous: &BindProxyStatus, next: &BindProxyStatus) -> Option<Event> {
    let (generation, warnings) = warnings_of(next)?;
    (warnings_of(previous) != Some((generation, warnings))).then(|| Event {
        type_: EventType::Warning,
        reason: "SpecWarning".to_owned(),
        // The recorder merges events with the same reason and action, and keeps the first note. Without the generation,
        // the event about a changed spec would repeat the warnings of the one before.
        action: format!("AcceptGeneration{generation}"),
        note: Some(truncate_note(warnings)),
        secondary: None,
    })
}

fn warnings_of(status: &BindProxyStatus) -> Option<(i64, &str)> {
    let condition = status.conditions.iter().find(|condition| condition.type_ == ConditionType::Accepted.as_str())?;
    Some((condition.observed_generation?, condition_message::spec_warnings(&condition.message)?))
}

/// `Ready` gets no event, because it only repeats the message of another condition.
fn is_published(kind: ConditionType) -> bool {
    match kind {
        ConditionType::Ready => false,
        ConditionType::Accepted
        | ConditionType::Available
        | ConditionType::Progressing
        | ConditionType::ConfigApplied
        | ConditionType::UpstreamsHealthy
        | ConditionType::PeersConnected
        | ConditionType::RelaysHealthy
        | ConditionType::AccountStateReadable
        | ConditionType::LockoutSafe
        | ConditionType::CertificatesValid => true,
    }
}

fn is_warning(kind: ConditionType, was_true: bool, status: &str, reason: &str) -> bool {
    match kind {
        ConditionType::Progressing => reason == "Stalled",
        ConditionType::ConfigApplied => status == "False" && reason != "Pending",
        ConditionType::PeersConnected => status == "False" && reason != "Joining",
        // A new BindProxy gets no warning, because its first pods are not ready at once. If they never become ready,
        // the condition `Progressing` warns with the reason `Stalled`.
        ConditionType::Available => status == "False" && was_true && reason != "ScaledToZero",
        // Shadow mode gets no warning, because the spec asks for it, and every production guide begins with it.
        ConditionType::LockoutSafe => status == "False" && reason != "Shadow",
        ConditionType::Ready
        | ConditionType::Accepted
        | ConditionType::UpstreamsHealthy
        | ConditionType::RelaysHealthy
        | ConditionType::AccountStateReadable
        | ConditionType::CertificatesValid => status == "False" && reason != "ScaledToZero",
    }
}

fn truncate_note(message: &str) -> String {
    let mut end = message.len().min(MAX_NOTE_BYTES);
    while !message.is_char_boundary(end) {
        end -= 1;
    }
    message.get(..end).unwrap_or_default().to_owned()
}

/// Publishes the events. A failure is only logged, because the status contains the same information.
pub async fn publish(recorder: &Recorder, bind_proxy: &BindProxy, previous: &BindProxyStatus, next: &BindProxyStatus) {
    let reference = bind_proxy.object_ref(&());
    for event in events(previous, next) {
        match recorder.publish(&event, &reference).await {
            Ok(()) => {}
            Err(error) if is_namespace_terminating(&error) => {
                tracing::debug!(namespace = reference.namespace, "event not published, the namespace is being deleted");
            }
            Err(error) => tracing::warn!(error = %error, "cannot publish event"),
        }
    }
}
