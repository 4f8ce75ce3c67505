//! The forms: search, sign in, and forget failed logins.

use bindproxy_help_desk::api::{FlushReport, People, Person};
use maud::{DOCTYPE, Markup, html};

use super::frame::token;
use crate::status_page::visitor::Visitor;
use crate::status_page::words::{self, shortened};

/// The form at the top of each page. It has the focus where nothing was asked yet.
pub(in crate::status_page) fn search(name: Option<&str>) -> Markup {
    const LABEL: &str = "Who cannot log in? Login, name, or email";
    html! {
        form.find action="/status" role="search" {
            input type="search" name="name" value=[name] aria-label=(LABEL) placeholder=(LABEL) autocomplete="off"
                autocapitalize="none" spellcheck="false" required autofocus[name.is_none()];
            button.button { "Look up" }
        }
    }
}

/// The people who match what was typed.
pub(in crate::status_page) fn choice(name: &str, people: &People) -> Markup {
    html! {
        section.card id="answer" aria-labelledby="a" {
            div.head {
                h1 id="a" { "Which user do you mean?" }
                span { (words::counted(people.people.len() as u64, "person")) (if people.people.len() == 1 { " matches “" } else { " match “" }) (shortened(name)) "”" }
            }
            (list(&people.people))
            @if people.truncated { p.soft { "There are more. Type more of the name." } }
        }
    }
}

/// Says that nobody has a name, and lists those who may be meant.
pub(super) fn similar(title: &str, people: &[Person]) -> Markup {
    html! {
        section.card id="answer" aria-labelledby="a" { h1 id="a" { (title) } p { "Did you mean someone else?" } (list(people)) }
    }
}

fn list(people: &[Person]) -> Markup {
    html! {
        table {
            thead { tr { th { "User" } th { "Email or name in the directory" } } }
            tbody {
                @for person in people {
                    tr { td { (with_login(person)) } td { (shortened(person.mail.as_deref().unwrap_or(&person.dn))) } }
                }
            }
        }
    }
}

/// Links to the answer about a person, and adds the login unless the link shows it.
pub(super) fn with_login(person: &Person) -> Markup {
    html! { (link_to(person)) @if let Some(login) = person.other_login() { small { (shortened(login)) } } }
}

/// Links by the DN, because a name or a login may match several people.
fn link_to(person: &Person) -> Markup {
    html! { a href=(query("/status", &person.dn)) { (shortened(person.name())) } }
}

/// Returns `path` with the parameter `name`.
pub(super) fn query(path: &str, name: &str) -> String {
    format!("{path}?name={}", percent_encoding::utf8_percent_encode(name, percent_encoding::NON_ALPHANUMERIC))
}

pub(in crate::status_page) fn sign_in(next: &str, form_token: &str, error: Option<&str>) -> Markup {
    html! {
        section.card.narrow id="answer" aria-labelledby="a" {
            h1 id="a" { "Sign in" }
            p.soft { "Use the name and password of your own directory account." }
            @if let Some(error) = error { p.error role="alert" { (error) } }
            form.fields method="post" action="/status/login" {
                input type="hidden" name="token" value=(form_token);
                input type="hidden" name="next" value=(next);
                label for="name" { "Name" }
                input id="name" name="name" autocomplete="username" autocapitalize="none" spellcheck="false" required
                    autofocus;
                label for="password" { "Password" }
                input id="password" name="password" type="password" autocomplete="current-password" required;
                div { button.button { "Sign in" } }
            }
        }
    }
}

/// Asks before failures are forgotten.
pub(in crate::status_page) fn forget(name: &str, visitor: &Visitor) -> Markup {
    html! {
        section.card id="answer" aria-labelledby="a" {
            h1 id="a" { "Clear the cached failures for " (shortened(name)) "?" }
            p {
                "All proxies clear the incorrect passwords that they have cached for this name. The next login is \
                 forwarded to the directory, so a device with an old password causes one more failure."
            }
            p { "If an application was blocked after too many guesses, it works again, and the attacker can resume \
                 guessing." }
            form.foot method="post" action="/status/forget" {
                (token(visitor))
                input type="hidden" name="name" value=(name);
                button.button { "Clear failures" }
                a.button.quiet href=(query("/status", name)) { "Cancel" }
            }
        }
    }
}

pub(in crate::status_page) fn forgotten(name: &str, report: &FlushReport) -> Markup {
    let FlushReport { names, acknowledged, unreachable, removed, lasting, no_match: _, blocks } = report;
    // The number of removed entries is a number of passwords only if there is one name, or at most one entry. One
    // password that was sent as `CORP\alice` and as `alice@corp.example` has two entries.
    let is_exact = names.len() < 2 || *removed < 2;
    let what = if is_exact { words::counted(*removed, "incorrect password") } else { "the cached failures".to_owned() };
    html! {
        section.card id="answer" aria-labelledby="a" {
            h1 id="a" { "Cleared: " (what) " for " (shortened(name)) }
            @if unreachable.is_empty() {
                p { (if acknowledged.len() > 1 { "All proxies have" } else { "bindproxy has" }) " cleared them." }
            } @else {
                p.error role="alert" {
                    "Not reached: " (unreachable.join(", ")) ". "
                    @if *lasting { "They clear the failures as soon as they reconnect." }
                    @else { "Repeat this with the full name." }
                }
            }
            @for block in blocks.iter().flat_map(|blocks| &blocks.ended) {
                p { (block.ended_sentence()) }
            }
            p { a href=(query("/status", name)) { "Back to the answer" } }
        }
    }
}

/// A page that only says something.
pub(in crate::status_page) fn message(title: &str, text: &str) -> Markup {
    html! {
        section.card.narrow id="answer" aria-labelledby="a" { h1 id="a" { (title) } p { (text) } }
    }
}

/// Leads the browser to `path` at once.
pub(in crate::status_page) fn go_on(path: &str) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head { meta http-equiv="refresh" content={ "0; url=" (path) }; title { "bindproxy" } }
            body { a href=(path) { "Continue" } }
        }
    }
}
