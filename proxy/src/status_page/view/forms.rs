//! The forms: search, choose a user, and sign in.

use bindproxy_help_desk::api::{People, Person};
use maud::{DOCTYPE, Html, html};

use crate::status_page::words::{self, shortened};

/// The search form at the top of each page. It has the focus if no name was entered yet.
pub(in crate::status_page) fn search(name: Option<&str>) -> Html {
    const LABEL: &str = "Who cannot log in? Login, name, or email";
    html! {
        form.find action="/status" role="search" {
            input type="search" name="name" value=[name] aria-label=(LABEL) placeholder=(LABEL) autocomplete="off"
                autocapitalize="none" spellcheck="false" required autofocus[name.is_none()];
            button.button { "Look up" }
        }
    }
}

/// The main heading of a page whose purpose is obvious to the eye. Screen readers and the skip link need one.
pub(in crate::status_page) fn unseen_heading(title: &str) -> Html {
    html! { h1.unseen id="answer" { (title) } }
}

/// The people who match what was typed.
pub(in crate::status_page) fn choice(name: &str, people: &People) -> Html {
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

/// Says that no user has the name, and lists users with similar names.
pub(super) fn similar(title: &str, people: &[Person]) -> Html {
    html! {
        section.card id="answer" aria-labelledby="a" { h1 id="a" { (title) } p { "Did you mean someone else?" } (list(people)) }
    }
}

fn list(people: &[Person]) -> Html {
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

/// Links to the page about a user, and adds the login name unless the link text shows it.
pub(super) fn with_login(person: &Person) -> Html {
    html! { (link_to(person)) @if let Some(login) = person.other_login() { small { (shortened(login)) } } }
}

/// Links by the DN, because a name or a login may match several people.
fn link_to(person: &Person) -> Html {
    html! { a href=(query("/status", &person.dn)) { (shortened(person.name())) } }
}

/// Returns `path` with the parameter `name`.
pub(in crate::status_page) fn query(path: &str, name: &str) -> String {
    format!("{path}?name={}", percent_encoding::utf8_percent_encode(name, percent_encoding::NON_ALPHANUMERIC))
}

pub(in crate::status_page) fn sign_in(next: &str, name: &str, form_token: &str, error: Option<&str>) -> Html {
    html! {
        section.card.narrow id="answer" aria-labelledby="a" {
            h1 id="a" { "Sign in" }
            p.soft { "Use the name and password of your own directory account." }
            @if let Some(error) = error { p.error role="alert" { (error) } }
            form.fields method="post" action="/status/login" {
                input type="hidden" name="token" value=(form_token);
                input type="hidden" name="next" value=(next);
                label for="name" { "Name" }
                input id="name" name="name" value=(name) autocomplete="username" autocapitalize="none" spellcheck="false"
                    required autofocus[name.is_empty()];
                label for="password" { "Password" }
                input id="password" name="password" type="password" autocomplete="current-password" required
                    autofocus[!name.is_empty()];
                div { button.button { "Sign in" } }
            }
        }
    }
}

/// A page that shows only a message.
pub(in crate::status_page) fn message(title: &str, text: &str) -> Html {
    html! {
        section.card.narrow id="answer" aria-labelledby="a" { h1 id="a" { (title) } p { (text) } }
    }
}

/// Redirects the browser to `path` immediately.
pub(in crate::status_page) fn go_on(path: &str) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head { meta http-equiv="refresh" content={ "0; url=" (path) }; title { "bindproxy" } }
            body { a href=(path) { "Continue" } }
        }
    }
}
