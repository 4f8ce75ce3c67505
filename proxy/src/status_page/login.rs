//! Signs people in and out.

use std::net::SocketAddr;

use axum::Form;
use axum::extract::{Extension, Query, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;
use zeroize::Zeroizing;

use super::authorization::Authorization;
use super::context::{Page, ThisPage};
use super::people::PeopleError;
use super::sign_in::{self, SignInError};
use super::view::forms;
use super::visitor::{Visitor, sign_out};
use crate::admin::auth::Peer;
use crate::codec::code;

pub(super) const START: &str = "/status";

/// Returns the URL of the sign-in page, which redirects to `next` afterwards.
pub(super) fn path(next: &str, again: bool) -> String {
    let next = percent_encoding::utf8_percent_encode(next, percent_encoding::NON_ALPHANUMERIC);
    format!("/status/login?next={next}{}", if again { "&again=true" } else { "" })
}

/// Returns the URL of the sign-in page for a visitor whose session had ended before they submitted the form to clear
/// failures.
pub(super) fn path_after_dropped_form(next: &str) -> String {
    format!("{}&notice=notCleared", path(next, false))
}

/// The notice that the sign-in form shows about the request that led the visitor to it.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Notice {
    NotCleared,
    UnconfirmedSignOut,
}

impl Notice {
    fn text(self) -> &'static str {
        match self {
            Self::NotCleared => "Your session had ended, so nothing was cleared. Sign in, and confirm again.",
            Self::UnconfirmedSignOut => {
                "This browser is signed out, but not every proxy has confirmed it. A copy of the session may still \
                 work there."
            }
        }
    }
}

/// Returns `next` if it is a path of this page, so that a link cannot lead people to another site after they signed in.
pub fn own_path(next: &str) -> &str {
    let rest = next.strip_prefix(START).filter(|rest| rest.bytes().all(|byte| byte.is_ascii_graphic()));
    if rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['?', '/'])) { next } else { START }
}

#[derive(Deserialize)]
pub(super) struct LoginQuery {
    #[serde(default)]
    next: String,
    #[serde(default)]
    again: bool,
    notice: Option<Notice>,
}

pub(super) async fn form(State(page): ThisPage, Query(login_query): Query<LoginQuery>, headers: HeaderMap) -> Response {
    let next = own_path(&login_query.next);
    if page.entrance.is_signed_in(&headers) {
        return Redirect::to(next).into_response();
    }
    let is_cross_site = headers.get("sec-fetch-site").is_some_and(|site| site == "cross-site");
    if is_cross_site && !login_query.again {
        // The cookie is `SameSite=Strict`. If a signed-in person follows a link in a ticket, the browser withholds it,
        // and they would have to sign in again. So answer with a page that redirects here once more. That request comes
        // from our own site, and carries the cookie.
        return forms::go_on(&path(next, true)).into_response();
    }
    page.sign_in_form(StatusCode::OK, next, "", login_query.notice.map(Notice::text))
}

/// Replaces the user name in the CSRF token of the sign-in form, where there is no user yet.
const SIGN_IN_FORM: &str = "sign in";

#[derive(Deserialize)]
pub struct LogIn {
    pub name: String,
    password: String,
    #[serde(default)]
    pub next: String,
    #[serde(default)]
    pub token: String,
}

pub(super) async fn log_in(
    State(page): ThisPage,
    Extension(Peer(peer)): Extension<Peer>,
    Form(form): Form<LogIn>,
) -> Response {
    let LogIn { name, password, next, token } = form;
    let (name, password, next) = (name.trim(), Zeroizing::new(password), own_path(&next));
    if !page.entrance.signer().is_token_of(SIGN_IN_FORM, &token) {
        return page.refuse_form();
    }
    match page.authenticate(name, &password, peer).await {
        Ok(cookie) => ([cookie], Redirect::to(next)).into_response(),
        Err(error) => {
            page.log(name, |name| tracing::info!(%name, %peer, %error, "a sign-in to the status page failed"));
            let (status, advice) = error.advice();
            page.sign_in_form(status, next, name, Some(advice))
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum LogInError {
    #[error("the status page needs no login")]
    NotNeeded,
    #[error("the account does not exist or is not allowed to view the page")]
    NotAllowed,
    #[error(transparent)]
    People(#[from] PeopleError),
    #[error(transparent)]
    SignIn(#[from] SignInError),
}

impl LogInError {
    /// Returns the status and the text for the person. An unknown account, a missing right and a wrong password get the
    /// same text, so that it does not reveal which accounts exist or who works at the help desk. A throttled password
    /// gets that text too, or the text would tell an attacker which guesses the directory has checked.
    fn advice(&self) -> (StatusCode, &'static str) {
        const WRONG: &str = "That did not work. Check the name and password, and try again in a few seconds: after typos, even the \
             correct password can be rejected once. Only authorized accounts can view this page.";
        const DOWN: &str =
            "The directory is not responding, so you cannot sign in now. Notify the directory administrators.";
        match self {
            Self::SignIn(SignInError::Refused { code: code::BUSY | code::UNAVAILABLE, .. }) => {
                (StatusCode::SERVICE_UNAVAILABLE, DOWN)
            }
            Self::NotAllowed | Self::SignIn(SignInError::Wrong | SignInError::Refused { .. }) => {
                (StatusCode::FORBIDDEN, WRONG)
            }
            Self::People(_) | Self::SignIn(_) => (StatusCode::SERVICE_UNAVAILABLE, DOWN),
            Self::NotNeeded => (StatusCode::FORBIDDEN, "You do not need to sign in here. Open /status."),
        }
    }
}

impl Page {
    fn sign_in_form(&self, status: StatusCode, next: &str, name: &str, error: Option<&str>) -> Response {
        let token = self.entrance.signer().form_token(SIGN_IN_FORM);
        self.shown(status, "Sign in", None, &forms::sign_in(next, name, &token, error))
    }

    /// Returns the cookie for a user whose password is correct.
    ///
    /// The password of an account that may not see the page is not even tried, so the page cannot be used to guess the
    /// passwords of others, or to lock them out.
    async fn authenticate(
        &self,
        name: &str,
        password: &str,
        peer: SocketAddr,
    ) -> Result<(HeaderName, HeaderValue), LogInError> {
        let config = self.config().ok_or(LogInError::NotNeeded)?;
        let groups = config.login.as_ref().ok_or(LogInError::NotNeeded)?;
        let people = &self.entrance.people;
        let person = people.named(name).await?.ok_or(LogInError::NotAllowed)?;
        // Read the account before the bind, so that a password change between the two ends the session.
        let Authorization::Allowed(rights) = people.authorization(&person.dn, groups).await? else {
            return Err(LogInError::NotAllowed);
        };
        let session = (self.connect)(peer.ip()).map_err(SignInError::from)?;
        sign_in::bind(session, &person.dn, password.as_bytes()).await?;
        let role = rights.role;
        self.log(&person.dn, |name| tracing::info!(%name, %peer, ?role, "a user signed in to the status page"));
        Ok(self.entrance.sign_in(&person.login, &person.dn, rights, &config))
    }
}

#[derive(Deserialize)]
pub(super) struct Token {
    #[serde(default)]
    token: String,
}

pub(super) async fn log_out(
    State(page): ThisPage,
    Extension(visitor): Extension<Visitor>,
    Form(form): Form<Token>,
) -> Response {
    if !visitor.has_sent(&form.token) {
        return page.refuse_form();
    }
    let mut next = "/status/login";
    if let Some(session) = visitor.session {
        page.entrance.shared.spent_tokens.spend(session, page.now());
        if !page.api.share_spent(session).await {
            next = "/status/login?notice=unconfirmedSignOut";
        }
    }
    ([sign_out()], Redirect::to(next)).into_response()
}

#[cfg(test)]
mod tests {
    use super::own_path;

    #[test]
    fn a_login_redirects_only_to_paths_of_the_status_page() {
        for own in ["/status", "/status?name=a%26b", "/status/people"] {
            assert_eq!(own_path(own), own);
        }
        for foreign in
            ["", "//evil.example", "https://evil.example/status", "/statusx", "/status?\n", "/\\evil", "/status.evil"]
        {
            assert_eq!(own_path(foreign), "/status", "{foreign}");
        }
    }
}
