//! The paths of the status page and their handlers.

use std::sync::Arc;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Extension, Query, Request, State};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use bindproxy_core::stats::days::MAX_DAYS;
use bindproxy_help_desk::api::{Offenders, Report};
use bindproxy_help_desk::text;
use serde::Deserialize;

use super::context::{Page, ThisPage};
use super::receipt::Receipt;
use super::view::frame::{content_security_policy, document};
use super::view::overview::Overview;
use super::view::{devices, forms, health, locked};
use super::visitor::{Refused, Visitor, sign_out};
use super::{clear, login};
use crate::admin::auth::{Local, Peer};
use crate::admin::connections::Denied;
use crate::refusal::Denial;

/// Enough for the largest form, which has a name, a password and the path to return to.
const MAX_BODY_BYTES: usize = 16 * 1024;
const ICON: &str = include_str!("../../../docs/icon.svg");
/// The number of days that the report covers by default.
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
        .route(clear::PATH, get(clear::ask).post(clear::confirm))
        .route("/status/logout", post(login::log_out))
        .route_layer(from_fn_with_state(page.clone(), require_visitor))
        .route("/status/login", get(login::form).post(login::log_in))
        .route("/status/icon.svg", get(|| async { ([(header::CONTENT_TYPE, "image/svg+xml")], ICON) }))
        .route("/", get(|| async { Redirect::to("/status") }))
        .fallback(no_such_page)
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .layer(from_fn_with_state(page.clone(), explain_bad_requests))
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
        // Remove the cookie. Otherwise the sign-in form would treat the user as signed in, and redirect back here.
        Err(Refused::PasswordChanged) => ([sign_out()], to_sign_in(&request)).into_response(),
        Err(refused @ Refused::Starting) => page.shown(
            StatusCode::SERVICE_UNAVAILABLE,
            "Starting",
            None,
            &forms::message("Starting", &refused.to_string()),
        ),
        Err(refused) => {
            let message = forms::message("You cannot see this page", &refused.to_string());
            let mut answer = page.shown(StatusCode::FORBIDDEN, "Not allowed", None, &message);
            answer.extensions_mut().insert(Denied(Denial::PageAccess, refused.to_string()));
            match refused {
                // Remove the cookie, so that the user can sign in with another account.
                Refused::NotAllowed | Refused::Disabled => ([sign_out()], answer).into_response(),
                _ => answer,
            }
        }
    }
}

fn to_sign_in(request: &Request) -> Redirect {
    let wanted = request.uri().path_and_query().map_or(login::START, |wanted| wanted.as_str());
    Redirect::to(&match (request.method(), request.uri().path()) {
        (&Method::GET, _) => login::path(wanted, false),
        (_, clear::PATH) if request.uri().query().is_some() => login::path_after_dropped_form(wanted),
        (_, clear::PATH) => login::path_after_dropped_form(login::START),
        _ => login::path(login::START, false),
    })
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Asked {
    name: String,
    receipt: String,
}

async fn overview(
    State(page): ThisPage,
    Extension(visitor): Extension<Visitor>,
    Query(asked): Query<Asked>,
) -> Response {
    let name = asked.name.trim();
    let explain = async { if name.is_empty() { None } else { Some(page.api.explain(name.to_owned()).await) } };
    let (explained, locked, mut report, sprays) =
        tokio::join!(explain, page.api.locked(), page.api.report(DEFAULT_REPORT_DAYS), page.api.sprays());
    let (status, pod, spraying) = (page.status(), page.api.pod_status(), health::Spraying::of(&sprays));
    let offenders = take_devices(&mut report);
    let receipt = Receipt::opened(&asked.receipt, name, &page.entrance.signer());
    let overview =
        Overview { name, explained, receipt, locked, offenders, status, pod, spraying, report, now: page.now() };
    let (title, contents) = overview.page(&visitor);
    page.shown(StatusCode::OK, &title, Some(&visitor), &contents)
}

async fn people(State(page): ThisPage, Extension(visitor): Extension<Visitor>) -> Response {
    const TITLE: &str = "Which accounts receive old passwords or guesses?";
    let offenders = take_devices(&mut page.api.report(DEFAULT_REPORT_DAYS).await);
    page.listed(TITLE, &visitor, &devices::people(&offenders, TITLE, None, page.now()))
}

/// Returns the report's devices that send incorrect passwords, with the time at which counting began.
fn take_devices(report: &mut Report) -> Offenders {
    let mut devices = std::mem::take(&mut report.devices);
    devices.counted_since = devices.counted_since.or_else(|| report.counted_since.clone());
    devices
}

async fn locked_out(State(page): ThisPage, Extension(visitor): Extension<Visitor>) -> Response {
    const TITLE: &str = "Who is locked out now?";
    let locked = page.api.locked().await;
    page.listed(TITLE, &visitor, &locked::table(&locked, TITLE))
}

#[derive(Deserialize)]
struct Days {
    days: Option<String>,
}

/// Returns the devices that need attention as a CSV file.
async fn report(State(page): ThisPage, Query(Days { days }): Query<Days>) -> Response {
    let Ok(days) = days.map_or(Ok(DEFAULT_REPORT_DAYS), |days| days.parse()) else {
        return page.bad_request(StatusCode::BAD_REQUEST, &format!("Set days to a whole number from 1 to {MAX_DAYS}."));
    };
    let report = page.api.report(days.clamp(1, MAX_DAYS as u32)).await;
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

/// Replaces the plain text with which the framework rejects a parameter, a form, or a method.
async fn explain_bad_requests(State(page): ThisPage, request: Request, next: Next) -> Response {
    let response = next.run(request).await;
    let is_page =
        response.headers().get(header::CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/html"));
    if is_page || !response.status().is_client_error() {
        return response;
    }
    page.bad_request(response.status(), "The address or the form has a value that this page does not accept.")
}

impl Page {
    fn bad_request(&self, status: StatusCode, text: &str) -> Response {
        self.shown(status, "Invalid request", None, &forms::message("Invalid request", text))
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
