//! The frame of every page: head, header and footer.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bindproxy_help_desk::words::{exact_length, minute_of, rfc3339};
use maud::{DOCTYPE, Html, html};

use crate::status_page::visitor::Visitor;

const STYLE: &str = include_str!("../style.css");

/// Returns the Content Security Policy of the pages: it allows this style sheet, and nothing from anywhere else.
pub(in crate::status_page) fn content_security_policy() -> String {
    let hash = STANDARD.encode(aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, STYLE.as_bytes()));
    format!(
        "default-src 'none'; style-src 'sha256-{hash}'; img-src 'self'; form-action 'self'; base-uri 'none'; \
         frame-ancestors 'none'"
    )
}

/// What the frame shows around the contents of a page.
pub(in crate::status_page) struct Frame {
    /// The name of the cluster, if there is one.
    pub cluster: Option<String>,
    pub logins: Logins,
    /// The time until `bindproxy bypass` ends, if one is active.
    pub bypass: Option<Duration>,
    /// In seconds since 1970.
    pub now: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::status_page) enum Logins {
    Work,
    /// Logins may fail: a server hangs, or every server in use is degraded or has just failed, but the health checks do
    /// not count that as down yet.
    MayFail,
    Fail,
}

impl Frame {
    pub(in crate::status_page) fn around(&self, title: &str, visitor: Option<&Visitor>, contents: &Html) -> Html {
        let Self { cluster, logins, bypass, now } = self;
        let cluster = cluster.as_deref();
        let body = html! {
            a.skip href="#answer" { "Skip to the answer" }
            header {
                div.wrap {
                    a.brand href="/status" {
                        (SHIELD) "bindproxy" @if let Some(cluster) = cluster { " " small { (cluster) } }
                    }
                    @if let Some(visitor) = visitor { (session(visitor, *logins)) }
                }
            }
            main.wrap {
                // Before the sign-in, the notice would tell an attacker when guessing is not limited.
                @if let Some(remaining) = bypass.filter(|_| visitor.is_some()) { (bypass_notice(remaining, *now)) }
                (contents)
                footer {
                    span { "As of " (readable(*now)) }
                    span { "bindproxy " (env!("CARGO_PKG_VERSION")) }
                    span { "No password is stored or shown." }
                }
            }
        };
        document(title, &body)
    }
}

/// Returns a whole document.
pub(in crate::status_page) fn document(title: &str, body: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " · bindproxy" }
                link rel="icon" type="image/svg+xml" href="/status/icon.svg";
                style { (Html::from_already_escaped_const(STYLE)) }
            }
            body { (body) }
        }
    }
}

/// Writes a time as in `2026-12-17 14:08:21 UTC`.
fn readable(unix_seconds: i64) -> String {
    rfc3339(unix_seconds).replace('T', " ").replace('Z', " UTC")
}

fn bypass_notice(remaining: Duration, now: i64) -> Html {
    let until = minute_of(&rfc3339(now.saturating_add_unsigned(remaining.as_secs())));
    html! {
        p.error role="status" {
            b { "The protection is bypassed for " (exact_length(remaining.as_secs().max(1))) ", until " (until) "." }
            " bindproxy forwards every password, so old passwords and guesses can lock accounts."
        }
    }
}

fn session(visitor: &Visitor, logins: Logins) -> Html {
    html! {
        div.session {
            span.health {
                @match logins {
                    Logins::Work => { "Logins " b.good { "work" } }
                    Logins::MayFail => { "Logins " b.bad { "may fail" } }
                    Logins::Fail => { b.bad { "No directory is responding" } }
                }
            }
            @if let Some(login) = &visitor.login { span { (login) } }
            @if visitor.session.is_some() {
                form method="post" action="/status/logout" {
                    (token(visitor))
                    button.link { "Sign out" }
                }
            }
        }
    }
}

/// Returns the hidden field with the CSRF token, which proves that a form comes from one of our pages.
pub(super) fn token(visitor: &Visitor) -> Html {
    html! { input type="hidden" name="token" value=(visitor.form_token); }
}

const SHIELD: Html = Html::from_already_escaped_const(
    r#"<svg width="22" height="22" viewBox="0 0 24 24" fill="none" stroke="currentColor" stroke-width="2" stroke-linecap="round" aria-hidden="true"><path d="M12 3l7 3v5c0 5-3 8-7 10-4-2-7-5-7-10V6z"/><path d="M9 12l2 2 4-4"/></svg>"#,
);
