//! The section about one user: why they cannot log in, which device is the cause, and what to do now.

use std::time::Duration;

use bindproxy_help_desk::api::{Explanation, Finding, Offender, Person};
use bindproxy_help_desk::words::NOT_THE_CAUSE;
use maud::{Html, html};

use super::forms::query;
use super::{devices, remembered};
use crate::status_page::cookie::Role;
use crate::status_page::visitor::Visitor;
use crate::status_page::words;

/// The severity of a finding, which selects the color and the icon beside it.
#[derive(Clone, Copy)]
enum Mark {
    Good,
    Warn,
    Locked,
    Unknown,
}

impl Mark {
    fn of(explanation: &Explanation) -> Self {
        match explanation.finding {
            _ if explanation.suggested => Self::Unknown,
            Finding::NothingWrong | Finding::OldPassword if explanation.elsewhere.is_some() => Self::Warn,
            Finding::NothingWrong | Finding::OldPassword if explanation.can_log_in == Some(true) => Self::Good,
            Finding::NothingWrong | Finding::OldPassword | Finding::Unknown => Self::Unknown,
            Finding::Guesses
            | Finding::Throttled
            | Finding::MustChangePassword
            | Finding::NotNow
            | Finding::NoAccount => Self::Warn,
            Finding::LockedByOldPassword
            | Finding::LockedByGuesses
            | Finding::LockedElsewhere
            | Finding::Blocked
            | Finding::Disabled
            | Finding::AccountExpired
            | Finding::DirectoryDown => Self::Locked,
        }
    }

    fn class(self) -> &'static str {
        match self {
            Self::Good => "good",
            Self::Warn => "warn",
            Self::Locked => "bad",
            Self::Unknown => "unknown",
        }
    }

    fn picture(self) -> Html {
        let paths = match self {
            Self::Good => r#"<path d="M5 13l4 4L19 7"/>"#,
            Self::Warn => r#"<path d="M12 5v9"/><path d="M12 18.5v.5"/>"#,
            Self::Locked => r#"<rect x="5" y="11" width="14" height="9" rx="2"/><path d="M8 11V8a4 4 0 018 0v3"/>"#,
            Self::Unknown => r#"<path d="M9 9a3 3 0 114 2.8c-.7.3-1 .9-1 1.7v.5"/><path d="M12 18v.5"/>"#,
        };
        html! {
            span.mark aria-hidden="true" {
                svg width="18" height="18" viewBox="0 0 24 24" fill="none" stroke="currentColor" stroke-width="2.5"
                    stroke-linecap="round" stroke-linejoin="round" { (Html::from_already_escaped_const(paths)) }
            }
        }
    }
}

pub(super) fn answer(explanation: &Explanation, visitor: &Visitor, now: Duration) -> Html {
    let mark = Mark::of(explanation);
    let has_remedy =
        !explanation.entries.is_empty() || explanation.finding == Finding::Throttled || explanation.block.is_some();
    // The search text may be only a part of the name, which is not enough to clear cached failures.
    let exact_name = explanation.bind_names.first().unwrap_or(&explanation.name);
    let (sources, others) = explanation.sources();
    html! {
        section.card id="answer" aria-labelledby="a" {
            @if let Some(person) = &explanation.person { (who(person)) }
            div class={ "verdict " (mark.class()) } {
                (mark.picture())
                div { (heading(explanation)) (account(explanation, now)) }
            }
            @for device in &sources { (devices::card(device)) }
            @if !explanation.next_steps.is_empty() {
                ol.next { @for step in &explanation.next_steps { li { (with_code(step, explanation)) } } }
            }
            @if !others.is_empty() {
                p.soft { (NOT_THE_CAUSE) }
                @for device in &others { (devices::card(device)) }
            }
            @if visitor.role >= Role::Flusher && has_remedy {
                div.foot {
                    a.button.quiet href=(query("/status/forget", exact_name)) { "Clear cached failures…" }
                    @if explanation.block.is_some() {
                        span { "Ends the block, for the attacker too." }
                    } @else {
                        span { "Only needed when the " em { "correct" } " password is rejected." }
                    }
                }
            }
            (remembered::details(explanation, now))
        }
    }
}

fn heading(Explanation { headline, sentence, .. }: &Explanation) -> Html {
    let parts = headline.as_ref().and_then(|headline| Some((headline, sentence.strip_prefix(headline)?)));
    let Some((headline, rest)) = parts else { return html! { h1 id="a" { (sentence) } } };
    let (mark, rest) = match rest.split_once(' ') {
        Some((mark @ ("." | "?"), rest)) => (mark, rest.to_owned()),
        Some((":", rest)) => (".", words::capitalised(rest)),
        // Only the headline of a block ends within a clause, before its duration.
        _ => (".", format!("The block lasts{rest}")),
    };
    html! { h1 id="a" { (headline) (mark) } p { (rest) } }
}

fn who(person: &Person) -> Html {
    let Person { login, mail, .. } = person;
    html! {
        p.who {
            @if person.other_login().is_some() { (words::shortened(person.name())) " · " }
            code { (words::shortened(login)) }
            @if let Some(mail) = mail { " · " code { (words::shortened(mail)) } }
        }
    }
}

/// Renders what the directories report about the account, as far as it explains the summary sentence above.
fn account(explanation: &Explanation, now: Duration) -> Html {
    let accounts = || explanation.directories.iter().filter_map(|directory| directory.account.as_ref());
    let was_rejected = |device: &Offender| !device.is_in_shadow && device.certainly_suppressed() > device.throttled;
    let is_rejected = explanation.devices.iter().any(|device| was_rejected(device) && !device.is_cleared)
        && explanation.entries.iter().any(|entry| entry.would_answer);
    let changed = accounts().filter_map(|account| account.password_changed.as_deref()).max();
    let mut in_use = explanation.directories.iter().filter(|directory| !directory.standby);
    let is_locked = in_use.any(|directory| directory.account.as_ref().is_some_and(|account| account.locked));
    let is_locked_nowhere = explanation.can_log_in == Some(true) && !accounts().any(|account| account.locked);
    html! {
        p {
            @if is_locked_nowhere { "The account is not locked. " }
            @if explanation.finding == Finding::Blocked { "bindproxy rejects even the correct password, because it cannot distinguish the user from an attacker. " }
            @if let Some(changed) = changed.and_then(|changed| words::distance(changed, now)) {
                "The password was changed " (changed) ". "
            }
            @if let Some(seconds) = explanation.last_login_seconds_ago {
                "The last login through bindproxy was " (words::length(seconds.max(1))) " ago. "
            }
            @if is_locked { "Until the account is unlocked, the directory rejects even the correct password. " }
            @if explanation.finding == Finding::OldPassword && is_rejected {
                "bindproxy rejects the " @if !explanation.directories.is_empty() { "old " } "password before the directory counts it. "
            }
            @if explanation.elsewhere.as_ref().is_some_and(|elsewhere| elsewhere.incomplete.is_none()) {
                "Some logins appear to bypass bindproxy."
            }
        }
    }
}

/// Renders one step of the advice. If the step ends with the unlock command, or with the configured hint for finding a
/// device, that ending is formatted as code.
fn with_code(step: &str, explanation: &Explanation) -> Html {
    let places = explanation.elsewhere.iter().flat_map(|elsewhere| &elsewhere.places).map(|place| &place.hint);
    let blocked = explanation.block.iter().flat_map(|block| &block.sources).map(|source| &source.hint);
    let hints = explanation.devices.iter().map(|device| &device.hint).chain(places).chain(blocked).flatten();
    let hints = hints.chain(&explanation.unlock_command);
    let parts = hints.filter_map(|hint| Some((step.strip_suffix(hint)?, hint))).max_by_key(|(_, hint)| hint.len());
    html! {
        @match parts {
            Some((text, hint)) => { (text) code { (hint) } }
            None => (step),
        }
    }
}
