//! The paths of the status page and their handlers.

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Extension, Query, Request, State};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Form, Router};
use bindproxy_core::stats::days::MAX_DAYS;
use bindproxy_help_desk::api::FlushRequest;
use bindproxy_help_desk::text;
use serde::Deserialize;

use super::context::{Page, ThisPage};
use super::cookie::Role;
use super::login;
use super::view::frame::{content_security_policy, document};
use super::view::overview::{Overview, unknown};
use super::view::{devices, forms, health, locked};
use super::visitor::{Refused, Visitor, sign_out};
use crate::admin::Requester;
use crate::admin::auth::{Local, Peer};
use crate::admin::connections::Denied;
use crate::refusal::Denial;

/// Enough for the largest form, which has a name, a password and the path to return to.
const MAX_BODY_BYTES: usize = 16 * 1024;
const ICON: &str = include_str!("../../../docs/icon.svg");
/// The days of the report, unless others are asked for.
const DEFAULT_REPORT_DAYS: u32 = 7;

pub(super) fn router(page: Arc<Page>) -> Router {
    let headers = [
        (header::CONTENT_SECURITY_POLICY, content_security_policy()),
        (header::CACHE_CONTROL, "no-store".to_owned()),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff".to_owned()),
        // URLs contain people's names, which must not reach other sites in a `Referer` header.
        (header::REFERRER_POLICY, "same-origin".to_owned()),
    ];
    let headers: Arc<[(HeaderName, HeaderValue)]> =
        headers.into_iter().filter_map(|(name, value)| Some((name, HeaderValue::try_from(value).ok()?))).collect();
    Router::new()
        .route("/status", get(overview))
        .route("/status/people", get(people))
        .route("/status/locked", get(locked_out))
        .route("/status/safety", get(safety))
        .route("/status/report.csv", get(report))
        .route("/status/forget", get(ask_to_forget).post(forget))
        .route("/status/logout", post(login::log_out))
        .route_layer(from_fn_with_state(page.clone(), require_visitor))
        .route("/status/login", get(login::form).post(login::log_in))
        .route("/status/icon.svg", get(|| async { ([(header::CONTENT_TYPE, "image/svg+xml")], ICON) }))
        .route("/", get(|| async { Redirect::to("/status") }))
        .fallback(no_such_page)
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .layer(from_fn_with_state(page.clone(), refuse_cross_site_forms))
        .layer(from_fn(move |request, next| with_headers(headers.clone(), request, next)))
        .with_state(page)
}

async fn with_headers(headers: Arc<[(HeaderName, HeaderValue)]>, request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    response.headers_mut().extend(headers.iter().cloned());
    response
}

/// Protects against cross-site request forgery with the header `Sec-Fetch-Site`. Each form also has a token, for
/// browsers that do not send it.
async fn refuse_cross_site_forms(State(page): ThisPage, request: Request, next: Next) -> Response {
    let site = request.headers().get("sec-fetch-site").map(HeaderValue::as_bytes);
    match (request.method(), site) {
        (&Method::POST, Some(site)) if !matches!(site, b"same-origin" | b"none") => page.refuse_form(),
        _ => next.run(request).await,
    }
}

async fn require_visitor(
    State(page): ThisPage,
    Extension(Peer(peer)): Extension<Peer>,
    Extension(Local(local)): Extension<Local>,
    mut request: Request,
    next: Next,
) -> Response {
    let Some(config) = page.config() else { return too_slow() };
    match page.entrance.admit(&config, peer, local, request.headers()).await {
        Ok(visitor) => {
            request.extensions_mut().insert(visitor);
            next.run(request).await
        }
        Err(Refused::SignIn) => to_sign_in(&request).into_response(),
        // With the cookie, the form would take the person for signed in, and lead back here.
        Err(Refused::PasswordChanged) => ([sign_out()], to_sign_in(&request)).into_response(),
        Err(refused) => {
            let message = forms::message("You cannot see this page", &refused.to_string());
            let mut answer = page.shown(StatusCode::FORBIDDEN, "Not allowed", None, &message);
            answer.extensions_mut().insert(Denied(Denial::PageAccess, refused.to_string()));
            match refused {
                // So that the person can sign in with another account.
                Refused::NotAllowed | Refused::Disabled => ([sign_out()], answer).into_response(),
                _ => answer,
            }
        }
    }
}

fn to_sign_in(request: &Request) -> Redirect {
    let wanted = request.uri().path_and_query().filter(|_| request.method() == Method::GET);
    Redirect::to(&login::path(wanted.map_or(login::START, |wanted| wanted.as_str()), false))
}

#[derive(Deserialize)]
struct NameParameter {
    #[serde(default)]
    name: String,
}

async fn overview(
    State(page): ThisPage,
    Extension(visitor): Extension<Visitor>,
    Query(asked): Query<NameParameter>,
) -> Response {
    let name = asked.name.trim();
    let explain = async { if name.is_empty() { None } else { Some(page.api.explain(name.to_owned()).await) } };
    let (explained, locked, mut report, sprays) =
        tokio::join!(explain, page.api.locked(), page.api.report(DEFAULT_REPORT_DAYS), page.api.sprays());
    let (status, pod, spraying) = (page.api.status(), page.api.pod_status(), health::Spraying::of(&sprays));
    let offenders = std::mem::take(&mut report.devices);
    let overview = Overview { name, explained, locked, offenders, status, pod, spraying, report, now: page.now() };
    let (title, contents) = overview.page(&visitor);
    page.shown(StatusCode::OK, &title, Some(&visitor), &contents)
}

async fn people(State(page): ThisPage, Extension(visitor): Extension<Visitor>) -> Response {
    const TITLE: &str = "Which accounts receive old passwords or guesses?";
    let offenders = page.api.report(DEFAULT_REPORT_DAYS).await.devices;
    page.found(TITLE, &visitor, &devices::people(&offenders, TITLE, None))
}

async fn locked_out(State(page): ThisPage, Extension(visitor): Extension<Visitor>) -> Response {
    const TITLE: &str = "Who is locked out now?";
    let locked = page.api.locked().await;
    page.found(TITLE, &visitor, &locked::table(&locked, TITLE))
}

#[derive(Deserialize)]
struct Days {
    days: Option<u32>,
}

/// Returns the devices to work through, for a spreadsheet.
async fn report(State(page): ThisPage, Query(Days { days }): Query<Days>) -> Response {
    let report = page.api.report(days.unwrap_or(DEFAULT_REPORT_DAYS).clamp(1, MAX_DAYS as u32)).await;
    let headers = [
        (header::CONTENT_TYPE, "text/csv; charset=utf-8; header=present"),
        (header::CONTENT_DISPOSITION, "attachment; filename=\"bindproxy-report.csv\""),
    ];
    // Without a byte order mark, Excel reads the file in the code page of Windows.
    (headers, format!("\u{feff}{}", text::csv(&report))).into_response()
}

async fn safety(State(page): ThisPage, Extension(visitor): Extension<Visitor>) -> Response {
    page.found("Can an old password lock a user out?", &visitor, &health::arithmetic(&page.api.pod_status()))
}

async fn ask_to_forget(
    State(page): ThisPage,
    Extension(visitor): Extension<Visitor>,
    Query(asked): Query<NameParameter>,
) -> Response {
    if visitor.role < Role::Flusher {
        return page.may_not_forget(&visitor);
    }
    page.found("Clear cached failures?", &visitor, &forms::forget(&asked.name, &visitor))
}

#[derive(Deserialize)]
struct Forget {
    name: String,
    #[serde(default)]
    token: String,
}

async fn forget(
    State(page): ThisPage,
    Extension(visitor): Extension<Visitor>,
    Extension(Peer(peer)): Extension<Peer>,
    Form(form): Form<Forget>,
) -> Response {
    if visitor.role < Role::Flusher {
        return page.may_not_forget(&visitor);
    }
    if !visitor.has_sent(&form.token) {
        return page.refuse_form();
    }
    let by = Requester { login: visitor.login.clone(), address: peer.ip() };
    let report = match page.api.flush(FlushRequest::Name(form.name.clone()), by).await {
        Ok(report) => report,
        Err(unresolved) => {
            let (title, contents) = unknown(&form.name, &unresolved);
            return page.found(&title, &visitor, &contents);
        }
    };
    if let Some(sentence) = &report.no_match {
        return page.found("Nothing to clear", &visitor, &forms::message("Nothing to clear", sentence));
    }
    page.log(&form.name, |name| {
        tracing::info!(%name, by = visitor.login.as_deref(), "cached failures cleared from the status page");
    });
    page.found("Cleared", &visitor, &forms::forgotten(&form.name, &report))
}

impl Page {
    fn may_not_forget(&self, visitor: &Visitor) -> Response {
        let text = "Your account can view this page, but is not allowed to clear cached failures.";
        let message = forms::message("Not allowed", text);
        self.shown(StatusCode::FORBIDDEN, "Not allowed", Some(visitor), &message)
    }
}

async fn no_such_page(State(page): ThisPage) -> Response {
    let message = forms::message("There is no such page", "Look up a user at /status.");
    page.shown(StatusCode::NOT_FOUND, "Not found", None, &message)
}

pub(super) fn too_slow() -> Response {
    let text = "The answer took too long. Try again in a moment.";
    (StatusCode::GATEWAY_TIMEOUT, document("Too slow", &forms::message("Too slow", text))).into_response()
}
