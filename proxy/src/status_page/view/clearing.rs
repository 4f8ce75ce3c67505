//! The confirmation page for clearing cached failures, and the result.

use std::time::Duration;

use bindproxy_help_desk::api::{Explanation, Unsaved};
use maud::{Html, html};

use super::forms::query;
use super::frame::token;
use crate::status_page::receipt::{Outcome, Receipt};
use crate::status_page::visitor::Visitor;
use crate::status_page::words::{ago, shortened};

/// Returns the text that names the user: the person who has exactly this name if there is one, or else the name itself.
pub(in crate::status_page) fn who(name: &str, explained: Option<&Explanation>) -> String {
    let person = explained.filter(|it| !it.suggested).and_then(|it| it.person.as_ref());
    shortened(&person.map_or_else(|| name.to_owned(), ToString::to_string)).into_owned()
}

pub(in crate::status_page) fn question(name: &str, who: &str, form: u64, visitor: &Visitor) -> Html {
    html! {
        section.card id="answer" aria-labelledby="a" {
            h1 id="a" { "Clear the cached failures for " (who) "?" }
            p {
                "All proxies clear the incorrect passwords that they have cached for this user, so a device with an old \
                 password can cause one more failure. This does not unlock the account in the directory."
            }
            p { "If an application was blocked after too many guesses, the block ends, and the attacker can resume \
                 guessing." }
            // The URL has the name too, so that a visitor whose session has ended returns here after the sign-in.
            form.foot method="post" action=(query("/status/forget", name)) {
                (token(visitor))
                input type="hidden" name="form" value=(form);
                input type="hidden" name="name" value=(name);
                button.button { "Clear failures" }
                a.button.quiet href=(query("/status", name)) { "Cancel" }
            }
        }
    }
}

/// Returns the beginning of the page title and the card that reports the result of clearing cached failures. The card
/// is shown above the updated section about the user.
pub(super) fn result(Receipt { at, outcome }: &Receipt, who: &str, now: Duration) -> (&'static str, Html) {
    let title = match outcome {
        Outcome::Cleared { unsaved, .. } if !unsaved.is_empty() => "Cleared but not saved",
        Outcome::Cleared { .. } => "Cleared",
        Outcome::StillBlocked(_) => "Not completed",
        Outcome::NoMatch => "Nothing to clear",
        Outcome::Repeated => "Already sent",
    };
    let card = html! {
        section.card role="status" aria-labelledby="c" {
            div.head {
                h2 id="c" { (title) @if let Outcome::Cleared { .. } = outcome { ": the cached failures for " (who) } }
                span { (ago(now.as_secs().saturating_sub(*at))) }
            }
            @match outcome {
                Outcome::Cleared { unreachable, lasting, ended_blocks, unsaved } => {
                    @if !unreachable.is_empty() {
                        p.error role="alert" {
                            "Not reached: " (unreachable.join(", ")) ". "
                            @if *lasting { "They clear the failures as soon as they reconnect." }
                            @else { "Repeat this with the full name." }
                        }
                    }
                    @if !unsaved.is_empty() {
                        p.error role="alert" { @for member in unsaved { (member.sentence()) " " } (Unsaved::CONSEQUENCE) }
                    }
                    @for sentence in ended_blocks { p { (sentence) } }
                }
                Outcome::StillBlocked(sentence) => p.error role="alert" { (sentence) },
                Outcome::NoMatch => p { "Clearing failures needs the exact name of one user." },
                Outcome::Repeated => p { "This form was sent before, so nothing was cleared again." },
            }
            p.soft { "The answer below is the current one." }
        }
    };
    (title, card)
}
