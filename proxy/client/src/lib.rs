//! Sends the commands of `bindproxy` and of `kubectl bindproxy` to the admin API of a running proxy, over any stream.

use std::time::Duration;

use bindproxy_terminal as terminal;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::header::{self, HeaderValue};
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

/// The environment variable of a sidecar with the token that its admin API requires. The application shares the
/// sidecar's loopback interface, and often its user, but not its environment.
pub const LOOPBACK_TOKEN_VARIABLE: &str = "BINDPROXY_LOOPBACK_TOKEN";

/// The maximum length of a bypass, during which the proxy forwards every bind, so that protection resumes even if the
/// administrator forgets to end it.
pub const MAX_BYPASS: Duration = Duration::from_secs(7 * 86_400);

/// Long, because a cache flush waits for every member that can be reached.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_ANSWER_BYTES: usize = 16 * 1024 * 1024;

/// A request to a running proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verb {
    Status,
    Offenders {
        limit: u32,
    },
    /// List the accounts that the directory has locked.
    Locked,
    /// List the sprayed passwords, and the accounts that use one of them.
    Sprays,
    Explain {
        /// A login, a mail address, a part of a name, a bind name, or a hashed name from the log.
        name: String,
    },
    /// Tell whether the answer to a search would be cached.
    ExplainSearch {
        base: String,
        filter: String,
        attributes: Vec<String>,
        /// The bind name, or `None` for an anonymous client.
        identity: Option<String>,
    },
    Flush {
        /// The name to look up, in the same forms as for `Explain`.
        name: String,
    },
    FlushAll,
    /// Forward every bind on every member.
    Bypass {
        /// Zero ends the bypass.
        length: Duration,
        /// The names of nodes that must acknowledge the bypass, in addition to the members that the proxy knows.
        expected: Vec<String>,
    },
    RemoveMember {
        name: String,
        undo: bool,
    },
    /// Connect to each upstream and relay target.
    Check,
    /// Report what the proxies prevented, and which devices need attention.
    Report {
        days: u32,
    },
    /// The state for tools, in JSON and without names of users.
    PodStatus,
}

/// The form of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// Text for people, which is safe on a terminal.
    Text,
    Json,
    /// For spreadsheets; only for a report.
    Csv,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// Ends with a line feed.
    pub text: String,
    /// False if a member did not apply or save a change, several people match, or a server cannot be reached.
    pub is_good: bool,
}

/// Why a request to the proxy failed. Each error message continues a sentence that begins with the proxy's address.
#[derive(Debug, Error)]
pub enum AskError {
    #[error("did not answer within {} s", ANSWER_TIMEOUT.as_secs())]
    Timeout,
    #[error("did not answer as a bindproxy does: {0}")]
    Garbled(Box<dyn std::error::Error + Send + Sync>),
    #[error("answers, but is not a bindproxy")]
    NotBindproxy,
    #[error("answers {0}: is it a bindproxy?")]
    Strange(StatusCode),
    #[error("refuses: {0}")]
    NoToken(String),
    #[error("refuses: {0}")]
    Refused(String),
    /// The proxy does not know the route.
    #[error("is too old for this command: update it")]
    TooOld,
}

/// Sends a request. `host` goes into the header of that name: without a token, the proxy answers only to `localhost` and
/// loopback addresses.
pub async fn ask(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    host: &str,
    token: Option<&str>,
    verb: &Verb,
    form: Form,
) -> Result<Answer, AskError> {
    send(stream, request(host, token, route(verb), form)).await
}

/// Makes a proxy reload its configuration files. With `force`, it applies a change of its servers even if none of them
/// answers. The answer's `is_good` is true if the new configuration is active. The other arguments are those of
/// [`ask`].
pub async fn reload(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    host: &str,
    token: Option<&str>,
    force: bool,
    form: Form,
) -> Result<Answer, AskError> {
    let route = (Method::POST, "/api/v1/reload".to_owned(), Some(json!({ "force": force })));
    send(stream, request(host, token, route, form)).await
}

async fn send(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Result<Request<Full<Bytes>>, hyper::http::Error>,
) -> Result<Answer, AskError> {
    let request = request.map_err(|error| AskError::Garbled(error.into()))?;
    let answer = timeout(ANSWER_TIMEOUT, exchange(stream, request)).await.map_err(|_| AskError::Timeout)?;
    read(&answer.map_err(AskError::Garbled)?)
}

/// Method, path and body.
type Route = (Method, String, Option<Value>);

fn route(verb: &Verb) -> Route {
    match verb {
        Verb::Status => (Method::GET, "/api/v1/status".to_owned(), None),
        Verb::Offenders { limit } => (Method::GET, format!("/api/v1/offenders?limit={limit}"), None),
        Verb::Locked => (Method::GET, "/api/v1/locked".to_owned(), None),
        Verb::Sprays => (Method::GET, "/api/v1/sprays".to_owned(), None),
        Verb::Explain { name } => (Method::GET, format!("/api/v1/explain?name={}", percent_encoded(name)), None),
        Verb::ExplainSearch { base, filter, attributes, identity } => {
            let [base, filter, attributes, identity] =
                [base, filter, &attributes.join(","), identity.as_deref().unwrap_or_default()].map(percent_encoded);
            let query = format!("base={base}&filter={filter}&attributes={attributes}&identity={identity}");
            (Method::GET, format!("/api/v1/explain-search?{query}"), None)
        }
        Verb::Flush { name } => (Method::POST, "/api/v1/flush".to_owned(), Some(json!({ "name": name }))),
        Verb::FlushAll => (Method::POST, "/api/v1/flush".to_owned(), Some(json!({ "all": true }))),
        Verb::Bypass { length, expected } => {
            let body = json!({ "seconds": length.as_secs(), "expected": expected });
            (Method::POST, "/api/v1/bypass".to_owned(), Some(body))
        }
        Verb::RemoveMember { name, undo } => {
            (Method::POST, "/api/v1/remove-member".to_owned(), Some(json!({ "name": name, "undo": undo })))
        }
        Verb::Check => (Method::GET, "/api/v1/check".to_owned(), None),
        Verb::Report { days } => (Method::GET, format!("/api/v1/report?days={days}"), None),
        Verb::PodStatus => (Method::GET, "/statusz".to_owned(), None),
    }
}

fn request(
    host: &str,
    token: Option<&str>,
    (method, path, body): Route,
    form: Form,
) -> Result<Request<Full<Bytes>>, hyper::http::Error> {
    let accepted = match form {
        Form::Text => "text/plain",
        Form::Json => "application/json",
        Form::Csv => "text/csv",
    };
    let mut request =
        Request::builder().method(method).uri(path).header(header::HOST, host).header(header::ACCEPT, accepted);
    if let Some(token) = token {
        let mut value = HeaderValue::try_from(format!("Bearer {token}"))?;
        value.set_sensitive(true);
        request = request.header(header::AUTHORIZATION, value);
    }
    if body.is_some() {
        request = request.header(header::CONTENT_TYPE, "application/json");
    }
    let body = body.map_or_else(Bytes::new, |body| Bytes::from(body.to_string()));
    request.body(Full::new(body))
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request<Full<Bytes>>,
) -> Result<Response<Bytes>, Box<dyn std::error::Error + Send + Sync>> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let driver = tokio::spawn(connection);
    let (head, body) = sender.send_request(request).await?.into_parts();
    let body = Limited::new(body, MAX_ANSWER_BYTES).collect().await;
    driver.abort();
    Ok(Response::from_parts(head, body?.to_bytes()))
}

fn read(answer: &Response<Bytes>) -> Result<Answer, AskError> {
    let (status, body) = (answer.status(), answer.body());
    let json = serde_json::from_slice::<Value>(body);
    if let Some(error) = json.as_ref().ok().and_then(|value| value.get("error")?.as_str()) {
        let error = terminal::whole(error);
        return Err(match status {
            StatusCode::UNAUTHORIZED => AskError::NoToken(error),
            // The proxy lists its paths in a 404 response only if it does not know the requested path, which means that
            // it is too old.
            StatusCode::NOT_FOUND if json.is_ok_and(|value| value.get("paths").is_some()) => AskError::TooOld,
            _ => AskError::Refused(error),
        });
    }
    let is_good = match status {
        StatusCode::OK => true,
        StatusCode::ACCEPTED | StatusCode::MULTIPLE_CHOICES | StatusCode::SERVICE_UNAVAILABLE => false,
        StatusCode::NOT_FOUND => return Err(AskError::NotBindproxy),
        status => return Err(AskError::Strange(status)),
    };
    let kind = answer.headers().get(header::CONTENT_TYPE);
    let has_type = |wanted: &str| kind.is_some_and(|kind| kind.as_bytes().starts_with(wanted.as_bytes()));
    let text = || str::from_utf8(body).map_err(|error| AskError::Garbled(error.into()));
    let text = match json {
        Ok(value) => terminal::json(&format!("{value:#}\n")),
        // The proxy escapes its own text, but another server listening at that address might not.
        Err(_) if has_type("text/plain") => terminal::lines(text()?),
        Err(_) if has_type("text/csv") => text()?.split("\r\n").map(terminal::lines).collect::<Vec<_>>().join("\r\n"),
        Err(_) => return Err(AskError::NotBindproxy),
    };
    Ok(Answer { text, is_good })
}

/// Joins the arguments of `explain` or `flush` into the text for [`Verb::Explain`] or [`Verb::Flush`].
///
/// `Alice Moreau` needs no quotes. But a user who writes `"Dave Lind" "Alice Moreau"` means two names, so a tab keeps
/// them apart.
pub fn joined_name(arguments: &[String]) -> String {
    let has_quoted = arguments.iter().any(|argument| argument.contains(char::is_whitespace));
    arguments.join(if has_quoted { "\t" } else { " " })
}

/// Parses the value of `bypass --for`, such as `90s`, `1h30m`, or `2d`.
pub fn bypass_length(text: &str) -> Result<Duration, &'static str> {
    let seconds = |part: &str| {
        let units = [('s', 1), ('m', 60), ('h', 3_600), ('d', 86_400), ('w', 604_800)];
        units
            .iter()
            .find_map(|(unit, seconds)| Some(part.strip_suffix(*unit)?.parse::<u64>().ok()?.saturating_mul(*seconds)))
    };
    let total = text
        .split_inclusive(char::is_alphabetic)
        .try_fold(0, |sum: u64, part| Some(sum.saturating_add(seconds(part)?)));
    match total.map(Duration::from_secs) {
        None => Err("use a number and a unit, such as 30m, 1h, or 2d"),
        Some(Duration::ZERO) => Err("the time must not be zero; to end a bypass, use --end"),
        Some(length) if length > MAX_BYPASS => Err("the limit is 7d; for a longer time, set cache.mode: Shadow"),
        Some(length) => Ok(length),
    }
}

/// Rewrites a message for Kubernetes: replaces configuration fields that hold paths with the fields of a BindProxy, and
/// a command for Linux hosts with that of the kubectl plugin.
pub fn in_terms_of_spec(text: &str) -> String {
    const FIELDS: [(&str, &str); 6] = [
        ("`bindproxy bypass --end`", "`kubectl bindproxy bypass --end`"),
        ("`bindproxy check --connect`", "`kubectl bindproxy check`"),
        ("tls.caFile", "tls.ca"),
        ("tls.pinnedCertificateFile", "tls.pinnedCertificate"),
        (", with tls.keyFile", ""),
        ("tls.certificateFile", "tls.clientCertificateSecretRef"),
    ];
    FIELDS.iter().fold(text.to_owned(), |text, (file, spec)| text.replace(file, spec))
}

/// Encodes everything except the unreserved characters of RFC 3986 section 2.3.
fn percent_encoded(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_percent_encoded_in_the_query() {
        assert_eq!(percent_encoded("cn=a b,dc=å&~1"), "cn%3Da%20b%2Cdc%3D%C3%A5%26~1");
    }

    #[test]
    fn a_valid_answer_is_distinguished_from_a_rejection_and_from_an_unrelated_server() {
        let outcome = |status: u16, body: &str| {
            let kind = if body.starts_with('{') { "application/json" } else { "text/plain; charset=utf-8" };
            let answer = Response::builder().status(status).header(header::CONTENT_TYPE, kind);
            read(&answer.body(body.to_owned().into()).expect("an answer")).map_err(|error| error.to_string())
        };
        let answer = |text: &str, is_good| Ok(Answer { text: text.to_owned(), is_good });
        assert_eq!(outcome(200, "state  ready\n"), answer("state  ready\n", true));
        assert_eq!(outcome(200, r#"{"ready":true}"#), answer("{\n  \"ready\": true\n}\n", true));
        assert_eq!(outcome(202, "removed  5\n"), answer("removed  5\n", false));
        assert_eq!(outcome(503, "FAIL  dc1\n"), answer("FAIL  dc1\n", false));
        assert_eq!(outcome(200, "a\u{1b}[2J\u{202e}\n"), answer("a\\u{1b}[2J\\u{202e}\n", true));
        assert_eq!(outcome(200, "{\"name\":\"a\u{202e}\"}"), answer("{\n  \"name\": \"a\\u202e\"\n}\n", true));
        let refusals = [
            (404, r#"{"error":"no\u001b such name"}"#, r"refuses: no\u{1b} such name"),
            (
                404,
                r#"{"error":"this path does not exist","paths":["GET /livez"]}"#,
                "is too old for this command: update it",
            ),
            (404, "404 page not found", "answers, but is not a bindproxy"),
            (500, "oops", "answers 500 Internal Server Error: is it a bindproxy?"),
        ];
        for (status, body, expected) in refusals {
            assert_eq!(outcome(status, body), Err(expected.to_owned()), "{status} {body}");
        }
    }
}
