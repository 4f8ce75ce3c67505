//! The paths of the admin port and their handlers.

use std::time::Duration;

use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, QueryRejection};
use axum::extract::{DefaultBodyLimit, Extension, Query, RawQuery, Request, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use bindproxy_client::MAX_BYPASS;
use bindproxy_core::stats::days::MAX_DAYS;
use bindproxy_help_desk::api::{ChangeReport, ErrorReport, Unresolved};
use bindproxy_help_desk::text;
use bindproxy_help_desk::words::did_you_mean;
use serde::{Deserialize, Serialize};

use super::api::Requester;
use super::auth::{self, Local, Peer};
use super::connections::Denied;
use super::query::parameter;
use super::search_explanation::{self, SearchQuery};
use super::{AdminState, flush_body};
use crate::readiness::Admission;
use crate::refusal::Denial;

const PATHS: [&str; 18] = [
    "GET /livez",
    "GET /readyz",
    "GET /startupz",
    "GET /metrics",
    "GET /configz",
    "GET /statusz",
    "GET /api/v1/status",
    "GET /api/v1/offenders?limit=N",
    "GET /api/v1/explain?name=NAME",
    "GET /api/v1/explain-search?base=DN&filter=FILTER&attributes=A,B&identity=NAME",
    "GET /api/v1/locked",
    "GET /api/v1/sprays",
    "GET /api/v1/check",
    "GET /api/v1/report?days=N",
    "POST /api/v1/flush",
    "POST /api/v1/reload",
    "POST /api/v1/bypass",
    "POST /api/v1/remove-member",
];

/// The body contains at most one bind name, and no real DN is this long.
const MAX_BODY_BYTES: usize = 16 * 1024;

const DEFAULT_OFFENDERS: usize = 20;
const MAX_OFFENDERS: usize = 1000;
const DEFAULT_DAYS: u32 = 7;

pub(super) fn router(state: AdminState) -> Router {
    let guarded = Router::new()
        .route("/api/v1/status", get(status))
        .route("/api/v1/offenders", get(offenders))
        .route("/api/v1/explain", get(explain))
        .route("/api/v1/explain-search", get(explain_search))
        .route("/api/v1/locked", get(locked))
        .route("/api/v1/sprays", get(sprays))
        .route("/api/v1/check", get(check))
        .route("/api/v1/report", get(report))
        .route("/api/v1/flush", post(flush))
        .route("/api/v1/reload", post(reload))
        .route("/api/v1/bypass", post(bypass))
        .route("/api/v1/remove-member", post(remove_member))
        .method_not_allowed_fallback(wrong_method)
        .route_layer(from_fn_with_state(state.clone(), cache));
    Router::new()
        .route("/livez", get(livez))
        .route("/readyz", get(readyz))
        .route("/startupz", get(startupz))
        .route("/metrics", get(metrics))
        .route("/configz", get(configz))
        .route("/statusz", get(statusz))
        .merge(guarded)
        .method_not_allowed_fallback(wrong_method)
        .fallback(no_such_path)
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .layer(from_fn(common_headers))
        .with_state(state)
}

async fn cache(
    State(state): State<AdminState>,
    Extension(peer): Extension<Peer>,
    Extension(local): Extension<Local>,
    request: Request,
    next: Next,
) -> Response {
    let token = state.token.load_full();
    let admitted =
        auth::authorize(token.as_deref(), state.loopback_token.as_deref(), peer, local, request.headers()).await;
    match admitted {
        Ok(()) => next.run(request).await,
        Err(refused) => {
            let mut response = error(refused.status(), refused.to_string());
            response.extensions_mut().insert(Denied(Denial::ApiAccess, refused.to_string()));
            if refused.status() == StatusCode::UNAUTHORIZED {
                response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
            }
            response
        }
    }
}

/// Forbids caching, and stops browsers from guessing another content type.
async fn common_headers(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
        .headers_mut()
        .insert(HeaderName::from_static("x-content-type-options"), HeaderValue::from_static("nosniff"));
    response
}

async fn livez(State(state): State<AdminState>) -> Response {
    let stalled = state.status.stalled(state.clock.now());
    if stalled.is_empty() {
        return (StatusCode::OK, "ok\n").into_response();
    }
    let named: Vec<String> = stalled
        .iter()
        .map(|(name, age)| format!("event loop {name} has been blocked for {} s\n", age.as_secs()))
        .collect();
    (StatusCode::SERVICE_UNAVAILABLE, named.concat()).into_response()
}

/// Other parameters are ignored, because load balancers add their own.
async fn readyz(State(state): State<AdminState>, RawQuery(query): RawQuery) -> Response {
    let requires_directory = query.unwrap_or_default().split('&').any(|pair| pair == "requireDirectory=true");
    let obstacle = match state.status.readiness().admission() {
        _ if state.status.is_draining() => "draining\n",
        _ if !state.status.started() => "starting: not every listener is open yet\n",
        _ if state.status.has_lost_listener() => "a listener cannot be reopened\n",
        Admission::Undecided if requires_directory => "starting: no directory server was reached yet\n",
        Admission::KeptUnready if requires_directory => {
            "held back: only other members have reached a directory server\n"
        }
        Admission::Undecided | Admission::KeptUnready | Admission::Admitted => {
            return (StatusCode::OK, "ok\n").into_response();
        }
    };
    (StatusCode::SERVICE_UNAVAILABLE, obstacle).into_response()
}

async fn startupz(State(state): State<AdminState>) -> Response {
    if state.status.started() {
        (StatusCode::OK, "ok\n").into_response()
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "starting: not every listener is open yet\n").into_response()
    }
}

async fn metrics(State(state): State<AdminState>) -> Response {
    state.api.before_scrape();
    let kind = [(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
    (kind, state.metrics.render()).into_response()
}

async fn configz(State(state): State<AdminState>) -> Response {
    Json(state.status.config().as_ref()).into_response()
}

async fn statusz(State(state): State<AdminState>) -> Response {
    Json(state.api.pod_status()).into_response()
}

async fn status(State(state): State<AdminState>, headers: HeaderMap) -> Response {
    answer(&headers, &state.api.status_with_modes().await, text::status)
}

async fn offenders(State(state): State<AdminState>, headers: HeaderMap, RawQuery(query): RawQuery) -> Response {
    let limit = match parameter(query.as_deref(), "limit") {
        Ok(None) => DEFAULT_OFFENDERS,
        Ok(Some(text)) => match text.parse::<usize>() {
            Ok(limit @ 1..=MAX_OFFENDERS) => limit,
            Ok(_) | Err(_) => {
                let message = format!("limit: not a number from 1 to {MAX_OFFENDERS}: use ?limit={DEFAULT_OFFENDERS}");
                return error(StatusCode::BAD_REQUEST, message);
            }
        },
        Err(message) => return error(StatusCode::BAD_REQUEST, message),
    };
    answer(&headers, &state.api.offenders(limit).await, text::offenders)
}

async fn explain(State(state): State<AdminState>, headers: HeaderMap, RawQuery(query): RawQuery) -> Response {
    let name = match parameter(query.as_deref(), "name") {
        Ok(Some(name)) if !name.is_empty() => name,
        Ok(_) => {
            let message = "name: missing: use /api/v1/explain?name=NAME, percent-encoded, or a short hash from the log (~1a2b3c4d)";
            return error(StatusCode::BAD_REQUEST, message.to_owned());
        }
        Err(message) => return error(StatusCode::BAD_REQUEST, message),
    };
    match state.api.explain(name).await {
        Ok(explanation) => answer(&headers, &explanation, text::explanation),
        Err(reason) => unresolved(&headers, reason),
    }
}

async fn explain_search(
    State(state): State<AdminState>,
    headers: HeaderMap,
    query: Result<Query<SearchQuery>, QueryRejection>,
) -> Response {
    let query =
        query.map_err(|_| "use ?base=DN&filter=FILTER, and optionally &attributes=A,B&identity=NAME".to_owned());
    match query.and_then(|Query(query)| search_explanation::explain(query, &state.api.search_rules())) {
        Ok(explanation) => answer(&headers, &explanation, text::search),
        Err(message) => error(StatusCode::BAD_REQUEST, message),
    }
}

async fn locked(State(state): State<AdminState>, headers: HeaderMap) -> Response {
    answer(&headers, &state.api.locked().await, text::locked)
}

async fn sprays(State(state): State<AdminState>, headers: HeaderMap) -> Response {
    answer(&headers, &state.api.sprays().await, text::sprays)
}

async fn report(State(state): State<AdminState>, headers: HeaderMap, RawQuery(query): RawQuery) -> Response {
    let days = match parameter(query.as_deref(), "days") {
        Ok(None) => DEFAULT_DAYS,
        Ok(Some(text)) => match text.parse::<u32>() {
            Ok(days) if (1..=MAX_DAYS as u32).contains(&days) => days,
            Ok(_) | Err(_) => {
                let message = format!("days: not a number from 1 to {MAX_DAYS}: use ?days={DEFAULT_DAYS}");
                return error(StatusCode::BAD_REQUEST, message);
            }
        },
        Err(message) => return error(StatusCode::BAD_REQUEST, message),
    };
    let report = state.api.report(days).await;
    if accepts(&headers, "text/csv") {
        let kind = [(header::CONTENT_TYPE, "text/csv; charset=utf-8; header=present")];
        return (kind, text::csv(&report)).into_response();
    }
    answer(&headers, &report, text::report)
}

/// Returns the response to a question about somebody who was not found.
fn unresolved(headers: &HeaderMap, reason: Unresolved) -> Response {
    let message = match reason {
        Unresolved::Several(people) => {
            return (StatusCode::MULTIPLE_CHOICES, answer(headers, &people, text::people)).into_response();
        }
        Unresolved::Nobody { similar } => {
            let advice = did_you_mean(&similar)
                .map_or("; check the spelling, or try the email address".to_owned(), |question| {
                    format!(". {question}")
                });
            let error = format!("name: no account has this name, and no failure is known for it{advice}");
            return (StatusCode::NOT_FOUND, Json(ErrorReport { error, paths: Vec::new(), similar })).into_response();
        }
        Unresolved::UnknownShortHash { missing } if missing.is_empty() => {
            "name: nothing is known under this short hash: its failures have expired, or it comes from the log of \
             another cluster; use the full name"
                .to_owned()
        }
        Unresolved::UnknownShortHash { missing } => format!(
            "name: nothing is known under this short hash, but {} did not answer; try again later, or use the full \
             name",
            missing.join(", ")
        ),
    };
    error(StatusCode::NOT_FOUND, message)
}

async fn check(State(state): State<AdminState>, headers: HeaderMap) -> Response {
    let report = state.api.check().await;
    let status = if report.is_good() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, answer(&headers, &report, text::check)).into_response()
}

async fn flush(
    State(state): State<AdminState>,
    Extension(Peer(peer)): Extension<Peer>,
    headers: HeaderMap,
    body: Result<Bytes, BytesRejection>,
) -> Response {
    let body = match json_body(&headers, body) {
        Ok(body) => body,
        Err((status, message)) => return error(status, message),
    };
    let request = match flush_body::parse(&body) {
        Ok(request) => request,
        Err(fault) => return error(StatusCode::BAD_REQUEST, fault.to_string()),
    };
    let report = match state.api.flush(request, Requester { login: None, address: peer.ip() }).await {
        Ok(report) => report,
        Err(reason) => return unresolved(&headers, reason),
    };
    let status = if report.is_complete() { StatusCode::OK } else { StatusCode::ACCEPTED };
    (status, answer(&headers, &report, text::flush)).into_response()
}

async fn reload(State(state): State<AdminState>, headers: HeaderMap, body: Result<Bytes, BytesRejection>) -> Response {
    let body = match json_body(&headers, body) {
        Ok(body) => body,
        Err((status, message)) => return error(status, message),
    };
    let Ok(request) = serde_json::from_slice(&body) else {
        return error(StatusCode::BAD_REQUEST, r#"body: send {} or {"force": true}"#.to_owned());
    };
    let report = state.reloader.on_request(request).await;
    let status = if report.rejection.is_none() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, answer(&headers, &report, text::reload)).into_response()
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BypassBody {
    seconds: u64,
    #[serde(default)]
    expected: Vec<String>,
}

async fn bypass(
    State(state): State<AdminState>,
    Extension(Peer(peer)): Extension<Peer>,
    headers: HeaderMap,
    body: Result<Bytes, BytesRejection>,
) -> Response {
    let limit = MAX_BYPASS.as_secs();
    match json_body(&headers, body).map(|body| serde_json::from_slice(&body)) {
        Ok(Ok(BypassBody { seconds, expected })) if seconds <= limit => {
            let by = Requester { login: None, address: peer.ip() };
            changed(&headers, &state.api.bypass(Duration::from_secs(seconds), expected, by).await)
        }
        Ok(_) => {
            let message =
                format!(r#"body: send {{"seconds": N}} with at most {limit} seconds, or 0 to end the bypass"#);
            error(StatusCode::BAD_REQUEST, message)
        }
        Err((status, message)) => error(status, message),
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RemovalBody {
    name: String,
    #[serde(default)]
    undo: bool,
}

async fn remove_member(
    State(state): State<AdminState>,
    headers: HeaderMap,
    body: Result<Bytes, BytesRejection>,
) -> Response {
    match json_body(&headers, body).map(|body| serde_json::from_slice(&body)) {
        Ok(Ok(RemovalBody { name, undo })) => match state.api.remove_member(name, !undo).await {
            Ok(report) => changed(&headers, &report),
            Err(reason) => error(StatusCode::CONFLICT, reason.to_string()),
        },
        Ok(Err(_)) => error(StatusCode::BAD_REQUEST, r#"body: send {"name": "MEMBER"}"#.to_owned()),
        Err((status, message)) => error(status, message),
    }
}

fn changed(headers: &HeaderMap, report: &ChangeReport) -> Response {
    let status = if report.is_complete() { StatusCode::OK } else { StatusCode::ACCEPTED };
    (status, answer(headers, report, text::change)).into_response()
}

/// Returns the body of a request that changes something, or the status and the message of its refusal.
fn json_body(headers: &HeaderMap, body: Result<Bytes, BytesRejection>) -> Result<Bytes, (StatusCode, String)> {
    // Protects against cross-site request forgery. Any web page can make a browser POST `text/plain` or a form to
    // 127.0.0.1. For `application/json`, the browser first asks for permission (a CORS preflight), which we never give.
    let is_json = headers
        .get(header::CONTENT_TYPE)
        .and_then(|kind| kind.to_str().ok())
        .is_some_and(|kind| is_media_type(kind, "application/json"));
    if !is_json {
        return Err((StatusCode::UNSUPPORTED_MEDIA_TYPE, "Content-Type: must be application/json".to_owned()));
    }
    body.map_err(|rejection| match rejection.status() {
        status @ StatusCode::PAYLOAD_TOO_LARGE => (status, format!("body: longer than {MAX_BODY_BYTES} bytes")),
        _ => (StatusCode::BAD_REQUEST, "body: could not be read to its end".to_owned()),
    })
}

async fn no_such_path() -> Response {
    let report = ErrorReport {
        error: "this path does not exist".to_owned(),
        paths: PATHS.iter().map(|path| (*path).to_owned()).collect(),
        similar: Vec::new(),
    };
    (StatusCode::NOT_FOUND, Json(report)).into_response()
}

async fn wrong_method() -> Response {
    error(
        StatusCode::METHOD_NOT_ALLOWED,
        "wrong method: flush, reload, bypass, and remove-member need POST, all other paths need GET".to_owned(),
    )
}

/// Returns the response for a request that took too long.
pub(super) fn too_slow() -> Response {
    error(StatusCode::REQUEST_TIMEOUT, "the request did not arrive in time".to_owned())
}

/// Returns `report` as text for people if the client accepts `text/plain`, otherwise as JSON.
fn answer<T: Serialize>(headers: &HeaderMap, report: &T, as_text: impl FnOnce(&T) -> String) -> Response {
    if accepts(headers, "text/plain") { as_text(report).into_response() } else { Json(report).into_response() }
}

/// Returns true if the client names this media type as one that it accepts.
fn accepts(headers: &HeaderMap, wanted: &str) -> bool {
    let accepted = headers.get_all(header::ACCEPT).iter().filter_map(|kinds| kinds.to_str().ok());
    accepted.flat_map(|kinds| kinds.split(',')).any(|kind| is_media_type(kind, wanted))
}

/// Returns true if a media type, with or without parameters, is `wanted`.
fn is_media_type(value: &str, wanted: &str) -> bool {
    value.split(';').next().is_some_and(|kind| kind.trim().eq_ignore_ascii_case(wanted))
}

fn error(status: StatusCode, message: String) -> Response {
    (status, Json(ErrorReport { error: message, paths: Vec::new(), similar: Vec::new() })).into_response()
}
