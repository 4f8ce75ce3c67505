//! Tests the admin port over real connections: every path, who may ask, the limits, and the commands that use it.

use std::future::ready;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use bindproxy::admin::api::{AdminApi, Reload};
use bindproxy::admin::{AdminState, LAST_ANSWERS, SharedToken, serve};
use bindproxy::cli::ask::{Verb, run_verb};
use bindproxy::cli::{AdminArgs, Outcome, Output};
use bindproxy::clock::Clock;
use bindproxy::cluster::overview::RemovalError;
use bindproxy::cluster::peers::Awaited;
use bindproxy::config::AdminToken;
use bindproxy::metrics::{BindDecision, BindResult, Metrics};
use bindproxy::status::{Heartbeat, Status};
use bindproxy_core::time::ProcessTick;
use bindproxy_help_desk::api::{
    CacheReport, ChangeReport, CheckFinding, CheckReport, CheckResult, ExplainedEntry, Explanation, FlushReport,
    FlushRequest, ListenerReport, LockedAccounts, Offender, Offenders, ReloadReport, ReloadRequest, Report,
    SprayReport, StatusReport, Unresolved, UpstreamReport,
};
use bindproxy_process::http_port::listen;
use bindproxy_status::{Access, AccessReason, PodCertificate, PodStatus, Safety, UpstreamHealth, UpstreamReason};
use bindproxy_testkit::socket;
use bindproxy_testkit::wait::{PATIENCE, Stopwatch, until_true};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

mod cluster;

/// These tests send only reloads that must be refused.
struct NoReload;

impl Reload for NoReload {
    fn on_request(self: Arc<Self>, request: ReloadRequest) -> Awaited<'static, ReloadReport> {
        panic!("{request:?} was let through")
    }
}

/// A stand-in for the negative cache, which knows one offender and one name.
struct BindCache {
    metrics: Arc<Metrics>,
    flushed: Mutex<Vec<FlushRequest>>,
    unreachable: Mutex<Vec<String>>,
}

const NAME: &str = "cn=Ålice, Dept=R&D+x%/?#,dc=example";

impl AdminApi for BindCache {
    fn status(&self) -> StatusReport {
        StatusReport {
            soft_lockout_limits: Vec::new(),
            warnings: Vec::new(),
            notes: Vec::new(),
            lockout: None,
            version: "0.1.0".to_owned(),
            config_hash: "abc123".to_owned(),
            config_error: Some("cache.ttlSeconds: too long".to_owned()),
            config_error_since: Some("2026-11-21T13:59:58Z".to_owned()),
            uptime_seconds: 192,
            ready: true,
            draining: false,
            mode: Default::default(),
            state_file: None,
            cache: CacheReport { entries: 5, capacity: 1000, names: 2, account_records: None },
            listeners: vec![ListenerReport { name: "ldap".into(), address: "127.0.0.1:3389".into(), active: 3 }],
            upstreams: vec![UpstreamReport {
                name: "dc1".into(),
                endpoints: Vec::new(),
                address: "dc1.example:636".into(),
                up: false,
                idle: 1,
                busy: 2,
                shared: 3,
                shared_sessions: 40,
                last_error: Some("connection refused".into()),
            }],
            relays: Vec::new(),
            binds: bindproxy::admin::answers::bind_counts::of(&self.metrics),
            cluster: None,
        }
    }

    fn bypass(
        &self,
        _: std::time::Duration,
        expected: Vec<String>,
        _: bindproxy::admin::Requester,
    ) -> Awaited<'_, ChangeReport> {
        Box::pin(async { ChangeReport { unreachable: expected, ..ChangeReport::default() } })
    }

    fn remove_member(&self, _: String, _: bool) -> Awaited<'_, Result<ChangeReport, RemovalError>> {
        Box::pin(async { Err(RemovalError::NotStatic) })
    }

    fn pod_status(&self) -> PodStatus {
        PodStatus {
            version: "0.1.0".to_owned(),
            config_schema: None,
            config_hash: "abc123".to_owned(),
            config_error: None,
            config_error_since: None,
            ready: true,
            draining: false,
            kept_unready: false,
            state_file: None,
            upstreams: vec![UpstreamHealth {
                name: "dc1".to_owned(),
                endpoints: Vec::new(),
                up: false,
                pending: false,
                reason: UpstreamReason::DNSFailed,
                message: Some("cannot resolve dc1.example".to_owned()),
                accounts: Some(Access { reason: AccessReason::Readable, message: None }),
                lockout: Some(Safety::Safe { failures: 1, max_failures: 5, old_passwords: 4 }),
            }],
            relays: Vec::new(),
            cluster: None,
            certificates: vec![PodCertificate {
                role: "server".to_owned(),
                not_after: "2027-01-01T00:00:00Z".to_owned(),
            }],
        }
    }

    fn offenders(&self, limit: usize) -> Awaited<'_, Offenders> {
        let offender = |number: usize| Offender {
            name: "~1a2b3c4d".to_owned(),
            short_hash: "~1a2b3c4d".to_owned(),
            source: format!("10.0.0.{number}"),
            listener: "ldap".to_owned(),
            suppressed: 1000 - number as u64,
            forwarded: 1,
            passwords: 1,
            first_seen_seconds_ago: 7500,
            last_seen_seconds_ago: 4,
            nodes: vec!["corp-0".to_owned()],
            ..Offender::default()
        };
        let offenders = (0..limit.min(50)).map(offender).collect();
        Box::pin(ready(Offenders { offenders, ..Offenders::default() }))
    }

    fn explain(&self, name: String) -> Awaited<'_, Result<Explanation, Unresolved>> {
        let entry = ExplainedEntry {
            short_hash: None,
            age_seconds: 60,
            remaining_seconds: 840,
            failures: 1,
            hits: 7,
            last_try_seconds_ago: None,
            password_bits: Default::default(),
            result_code: 49,
            diagnostic: String::new(),
            would_answer: true,
            uncertain: false,
        };
        let known = (name == NAME || name == "~1a2b3c4d").then(|| Explanation {
            name,
            short_hash: "~1a2b3c4d".to_owned(),
            known_good: true,
            entries: vec![entry],
            next: "a password that is not among these is asked upstream".to_owned(),
            answered: vec!["corp-0".to_owned()],
            ..Explanation::default()
        });
        Box::pin(ready(known.ok_or(Unresolved::UnknownShortHash { missing: Vec::new() })))
    }

    fn report(&self, days: u32) -> Awaited<'_, Report> {
        let device = Offender { name: "=1+1".to_owned(), source: "10.0.0.7".to_owned(), ..Offender::default() };
        let devices = Offenders { offenders: vec![device], ..Offenders::default() };
        Box::pin(ready(Report { days, devices, ..Report::default() }))
    }

    fn sprays(&self) -> Awaited<'_, SprayReport> {
        Box::pin(ready(SprayReport::default()))
    }

    fn locked(&self) -> Awaited<'_, LockedAccounts> {
        Box::pin(ready(LockedAccounts::default()))
    }

    fn flush(
        &self,
        request: FlushRequest,
        _: bindproxy::admin::Requester,
    ) -> Awaited<'_, Result<FlushReport, Unresolved>> {
        self.flushed.lock().push(request);
        let unreachable = self.unreachable.lock().clone();
        let acknowledged = vec!["corp-0".to_owned()];
        Box::pin(ready(Ok(FlushReport {
            acknowledged,
            unreachable,
            removed: 5,
            lasting: true,
            ..FlushReport::default()
        })))
    }

    fn check(&self) -> Awaited<'_, CheckReport> {
        let down = self.unreachable.lock().clone();
        let good = CheckFinding { result: CheckResult::Good, about: "dc1 (dc1:636)".to_owned(), message: None };
        let failed = |server: String| CheckFinding {
            result: CheckResult::Failed,
            about: server,
            message: Some("no answer; correct host".to_owned()),
        };
        Box::pin(ready(CheckReport { findings: std::iter::once(good).chain(down.into_iter().map(failed)).collect() }))
    }

    fn before_scrape(&self) {
        self.metrics.cache().entries.set(5);
    }
}

struct Server {
    address: SocketAddr,
    cache: Arc<BindCache>,
    status: Arc<Status>,
    heartbeat: Heartbeat,
    clock: Clock,
    token: SharedToken,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
    runtime: Handle,
    /// While this sender exists, the server's clock stands still, and its timers advance only through
    /// [`Server::advance`].
    standstill: Option<mpsc::Sender<()>>,
}

/// The clock that drives a server's timers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Time {
    Real,
    Given,
}

impl Server {
    fn start() -> Self {
        Self::serving(None, Time::Real)
    }

    fn with_given_time() -> Self {
        Self::serving(None, Time::Given)
    }

    /// Starts a server, optionally with another API than the stand-in.
    fn serving(other: Option<Arc<dyn AdminApi>>, time: Time) -> Self {
        let clock = Clock::start();
        let metrics = Arc::new(Metrics::new(&["ldap".to_owned()], &["dc1".to_owned()]));
        let status = Arc::new(Status::new(clock.now()));
        let heartbeat = status.heartbeat("core-0", clock.now());
        let cache =
            Arc::new(BindCache { metrics: metrics.clone(), flushed: Mutex::default(), unreachable: Mutex::default() });
        let token = SharedToken::new(ArcSwapOption::empty());
        let api = other.unwrap_or_else(|| cache.clone());
        let state = AdminState {
            status: status.clone(),
            metrics,
            api,
            reloader: Arc::new(NoReload),
            token: token.clone(),
            loopback_token: None,
            clock,
        };
        let (stop, stopped) = oneshot::channel::<()>();
        let (tell, told) = mpsc::channel();
        let (standstill, over) = mpsc::channel::<()>();
        let thread = std::thread::spawn(move || {
            let mut builder = tokio::runtime::Builder::new_current_thread();
            let runtime = builder.enable_all().start_paused(time == Time::Given).build().expect("a runtime");
            // A paused clock jumps to the next timer whenever the runtime is idle, unless a blocking task runs.
            runtime.spawn_blocking(move || over.recv());
            runtime.block_on(async {
                let listener = tokio::net::TcpListener::from_std(
                    listen("admin.address", SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0))).expect("a port"),
                )
                .expect("a reactor");
                tell.send((listener.local_addr().expect("an address").port(), Handle::current())).expect("told");
                serve(listener, state, stopped).await;
            });
            runtime.shutdown_background();
        });
        let (port, runtime) = told.recv().expect("started");
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        Self {
            address,
            cache,
            status,
            heartbeat,
            clock,
            token,
            stop: Some(stop),
            thread: Some(thread),
            runtime,
            standstill: Some(standstill),
        }
    }

    fn advance(&self, time: Duration) {
        let (done, ended) = mpsc::channel::<()>();
        self.runtime.spawn(async move {
            tokio::time::advance(time).await;
            drop(done);
        });
        let _nothing_is_sent = ended.recv();
    }

    /// Returns when the server has dealt with what was sent before, and with the timers that are due.
    fn catch_up(&self) {
        for _ in 0..2 {
            assert_eq!(self.get("/livez").status, 200);
        }
    }

    /// Advances the clock by almost `limit`, checks that `streams` are still waiting, and then advances it by the rest.
    fn let_wait_for(&self, limit: Duration, streams: &[TcpStream]) {
        self.catch_up();
        self.advance(limit - MOMENT);
        self.catch_up();
        assert!(streams.iter().all(waits), "a connection was cut off before {limit:?}");
        self.advance(2 * MOMENT);
    }

    fn set_token(&self, token: &str) {
        self.token.store(Some(Arc::new(AdminToken::from_file_contents(token.as_bytes()).expect("a token"))));
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.address).expect("connected");
        stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
        stream
    }

    fn raw(&self, request: &[u8]) -> Answer {
        let mut stream = self.connect();
        stream.write_all(request).expect("sent");
        Answer::read(&mut stream)
    }

    fn ask(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Answer {
        let headers: String = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        let length = body.len();
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{headers}Content-Length: {length}\r\n\r\n{body}"
        );
        self.raw(request.as_bytes())
    }

    fn get(&self, path: &str) -> Answer {
        self.ask("GET", path, &[], "")
    }

    fn flush(&self, body: &str) -> Answer {
        self.ask("POST", "/api/v1/flush", &[("Content-Type", "application/json")], body)
    }

    fn options(&self) -> AdminArgs {
        AdminArgs {
            config: Vec::new(),
            admin: Some(format!("http://{}", self.address)),
            token_file: None,
            output: Output::Text,
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop(self.stop.take());
        drop(self.standstill.take());
        if let Some(thread) = self.thread.take() {
            thread.join().expect("the server ended without a panic");
        }
    }
}

const MOMENT: Duration = Duration::from_millis(10);

/// Returns whether the server has neither written to the stream nor closed it.
fn waits(stream: &TcpStream) -> bool {
    stream.set_nonblocking(true).expect("a stream that does not block");
    let waits = stream.peek(&mut [0]).is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock);
    stream.set_nonblocking(false).expect("a stream that blocks");
    waits
}

struct Answer {
    status: u16,
    head: String,
    body: String,
}

impl Answer {
    fn read(stream: &mut TcpStream) -> Self {
        let mut octets = Vec::new();
        stream.read_to_end(&mut octets).expect("an answer and its end");
        let text = String::from_utf8(octets).expect("UTF-8");
        let (head, body) = text.split_once("\r\n\r\n").unwrap_or((&text, ""));
        let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).unwrap_or(0);
        Self { status, head: head.to_ascii_lowercase(), body: body.to_owned() }
    }

    fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|fault| panic!("{fault}: {:?}", self.body))
    }

    fn error(&self) -> String {
        self.json()["error"].as_str().expect("an error").to_owned()
    }
}

#[test]
fn health_endpoints_reflect_startup_draining_and_a_stalled_event_loop() {
    let server = Server::start();
    let codes = || ["/livez", "/readyz", "/startupz"].map(|path| server.get(path).status);
    assert_eq!(codes(), [200, 503, 503], "before the listeners are open");
    server.status.set_listening();
    assert_eq!(codes(), [200, 200, 200]);
    server.status.set_draining();
    assert_eq!(codes(), [200, 503, 200], "draining");
    assert!(server.get("/readyz").body.contains("draining"));
    server.heartbeat.beat(ProcessTick(server.clock.now().0 - 10_500));
    let livez = server.get("/livez");
    assert_eq!((livez.status, livez.body.contains("core-0")), (503, true));
    server.heartbeat.beat(server.clock.now());
    assert_eq!(server.get("/livez").status, 200);
}

#[test]
fn metrics_are_served_as_prometheus_text_and_are_up_to_date() {
    let server = Server::start();
    server.cache.metrics.bind(BindDecision::CacheRejected, BindResult::InvalidCredentials);
    let answer = server.get("/metrics");
    assert_eq!(answer.status, 200);
    assert!(answer.head.contains("content-type: text/plain; version=0.0.4; charset=utf-8"), "{}", answer.head);
    assert!(answer.head.contains("cache-control: no-store"), "{}", answer.head);
    for line in [
        "bindproxy_binds_total{decision=\"cache_rejected\",result=\"invalid_credentials\"} 1\n",
        "bindproxy_cache_entries 5\n",
        "# TYPE bindproxy_request_duration_seconds histogram\n",
    ] {
        assert!(answer.body.contains(line), "{line}");
    }
}

#[test]
fn configz_shows_the_hash_and_why_the_last_reload_was_rejected() {
    let server = Server::start();
    server.status.set_config("abc123", 1_795_269_538);
    let expected = json!({"hash": "abc123", "loadedAt": "2026-11-21T13:58:58Z", "error": null});
    assert_eq!(server.get("/configz").json(), expected);
    server.status.set_config_error("cache.ttlSeconds: too long", 1_795_269_598);
    let expected = json!({
        "hash": "abc123", "loadedAt": "2026-11-21T13:58:58Z",
        "error": "cache.ttlSeconds: too long", "errorSince": "2026-11-21T13:59:58Z",
    });
    assert_eq!(server.get("/configz").json(), expected);
}

#[test]
fn statusz_has_the_field_names_that_the_operator_reads() {
    let server = Server::start();
    let expected = json!({
        "version": "0.1.0", "configHash": "abc123", "configError": null, "ready": true, "draining": false,
        "upstreams": [{"name": "dc1", "up": false, "reason": "DNSFailed", "message": "cannot resolve dc1.example",
                       "accounts": {"reason": "Readable", "message": null},
                       "lockout": {"reason": "Safe", "failures": 1, "maxFailures": 5, "oldPasswords": 4}}],
        "cluster": null,
        "certificates": [{"role": "server", "notAfter": "2027-01-01T00:00:00Z"}],
    });
    let answer = server.get("/statusz");
    assert_eq!(answer.json(), expected);
    let mut of_a_later_version = answer.json();
    of_a_later_version["upstreams"][0]["latencySeconds"] = json!(0.1);
    of_a_later_version["zone"] = json!("a");
    of_a_later_version["upstreams"][0]["accounts"]["reason"] = json!("Forgotten");
    of_a_later_version["upstreams"][0]["lockout"] = json!({"reason": "Perhaps", "chance": 5});
    let read: PodStatus = serde_json::from_value(of_a_later_version).expect("more fields are no error");
    let mut expected = server.cache.pod_status();
    expected.upstreams[0].accounts = Some(Access { reason: AccessReason::Failed, message: None });
    expected.upstreams[0].lockout = Some(Safety::NotAsked);
    assert_eq!(read, expected);
}

#[test]
fn the_api_uses_camel_case_field_names() {
    let server = Server::start();
    let status = server.get("/api/v1/status").json();
    assert_eq!(status["configHash"], "abc123");
    assert_eq!(status["upstreams"][0]["lastError"], "connection refused");
    assert_eq!(status["binds"]["lockoutAttemptsPrevented"], 0);
    let offenders = server.get("/api/v1/offenders?limit=3").json();
    assert_eq!(offenders["offenders"].as_array().map(Vec::len), Some(3));
    assert_eq!(offenders["offenders"][0]["lastSeenSecondsAgo"], 4);
    assert_eq!(server.get("/api/v1/offenders").json()["offenders"].as_array().map(Vec::len), Some(20));
    let explained = server.get("/api/v1/explain?name=~1a2b3c4d").json();
    assert_eq!(explained["entries"][0]["remainingSeconds"], 840);
    let flushed = server.flush(r#"{"name": "cn=x"}"#).json();
    assert_eq!(flushed, json!({"acknowledged": ["corp-0"], "unreachable": [], "removed": 5, "lasting": true}));
    assert!(status.get("cluster").is_none());
    assert_eq!(server.flush(r#"{"all": true}"#).status, 200);
    assert_eq!(*server.cache.flushed.lock(), [FlushRequest::Name("cn=x".to_owned()), FlushRequest::All]);
}

#[test]
fn a_bad_request_gets_an_error_that_names_the_field_and_changes_nothing() {
    let server = Server::start();
    let plain = [("Content-Type", "text/plain")];
    let cases = [
        (server.get("/api/v1/offenders?limit=0"), 400, "limit:"),
        (server.get("/api/v1/offenders?limit=many"), 400, "limit:"),
        (server.get("/api/v1/report?days=0"), 400, "days:"),
        (server.get("/api/v1/report?days=32"), 400, "days:"),
        (server.get("/api/v1/report?limit=3"), 400, "`days`"),
        (server.get("/api/v1/offenders?limit=99999999999999999999"), 400, "limit:"),
        (server.get("/api/v1/offenders?lmit=5"), 400, "`limit`"),
        (server.get("/api/v1/explain"), 400, "name:"),
        (server.get("/api/v1/explain?name="), 400, "name:"),
        (server.get("/api/v1/explain?name=%ff"), 400, "name:"),
        (server.get("/api/v1/explain?name=~00000000"), 404, "short hash"),
        (server.flush("{\"name\": 5}"), 400, "name:"),
        (server.flush("{\"all\": false}"), 400, "all:"),
        (server.flush("{}"), 400, "name, all:"),
        (server.flush("nonsense"), 400, "body: not JSON"),
        (server.flush(""), 400, "body: not JSON"),
        (server.flush(&format!("{{\"name\": \"{}\"}}", "x".repeat(20_000))), 413, "body: longer than"),
        (server.ask("POST", "/api/v1/flush", &plain, "{\"all\": true}"), 415, "Content-Type:"),
        (server.ask("POST", "/api/v1/flush", &[], "{\"all\": true}"), 415, "Content-Type:"),
        (server.get("/api/v1/flush"), 405, "POST"),
        (server.ask("POST", "/api/v1/reload", &plain, "{}"), 415, "Content-Type:"),
        (server.ask("POST", "/api/v1/reload", &[("Content-Type", "application/json")], "{\"all\": 1}"), 400, "force"),
        (server.ask("DELETE", "/api/v1/status", &[], ""), 405, "GET"),
        (server.ask("POST", "/metrics", &[], "{}"), 405, "GET"),
    ];
    for (number, (answer, status, told)) in cases.iter().enumerate() {
        assert_eq!(answer.status, *status, "case {number}: {}", answer.body);
        assert!(answer.error().contains(told), "case {number}: {}", answer.body);
    }
    assert_eq!(*server.cache.flushed.lock(), []);
}

#[test]
fn an_unknown_path_is_answered_with_the_known_paths() {
    let server = Server::start();
    for path in ["/", "/api", "/api/v1/", "/api/v2/status", "/metrics/x", "/..%2fetc%2fpasswd"] {
        let answer = server.get(path);
        assert_eq!(answer.status, 404, "{path}");
        let paths = answer.json()["paths"].as_array().cloned().expect("paths");
        assert!(paths.contains(&json!("GET /metrics")) && paths.contains(&json!("POST /api/v1/flush")), "{paths:?}");
    }
}

const GUARDED: [&str; 5] =
    ["/api/v1/check", "/api/v1/sprays", "/api/v1/status", "/api/v1/offenders", "/api/v1/explain?name=~1a2b3c4d"];

#[test]
fn a_configured_token_is_required_for_the_api_but_not_for_the_other_paths() {
    let server = Server::start();
    server.set_token("open-sesame-1");
    for path in GUARDED {
        let missing = server.get(path);
        assert_eq!(missing.status, 401, "{path}");
        assert!(missing.head.contains("www-authenticate: bearer"), "{}", missing.head);
        assert!(missing.error().contains("--token-file"), "{}", missing.body);
        let wrong = server.ask("GET", path, &[("Authorization", "Bearer open-sesame-2")], "");
        assert_eq!(wrong.status, 401, "{path}");
        assert!(wrong.error().contains("admin.tokenFile"), "{}", wrong.body);
        let right = server.ask("GET", path, &[("Authorization", "Bearer open-sesame-1")], "");
        assert_eq!(right.status, 200, "{path}: {}", right.body);
    }
    assert_eq!(server.flush(r#"{"all": true}"#).status, 401);
    assert_eq!(*server.cache.flushed.lock(), []);
    for path in ["/livez", "/metrics", "/configz", "/statusz"] {
        assert_eq!(server.get(path).status, 200, "{path}");
    }
    server.set_token("new-token");
    let asked = |token: &str| server.ask("GET", GUARDED[0], &[("Authorization", token)], "").status;
    assert_eq!((asked("Bearer open-sesame-1"), asked("Bearer new-token")), (401, 200), "after a reload");
}

#[test]
fn without_a_token_the_api_accepts_only_loopback_clients_and_local_host_names() {
    let mut server = Server::start();
    let foreign = "GET /api/v1/status HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\n\r\n";
    let answer = server.raw(foreign.as_bytes());
    assert_eq!(answer.status, 403);
    assert!(answer.error().contains("admin.tokenFile"), "{}", answer.body);
    // Another address of this host, where it has one, stands for another host.
    if let Some(own) = own_address() {
        server.address.set_ip(own);
        let answer = server.get("/api/v1/status");
        assert_eq!(answer.status, 403);
        assert!(answer.error().contains("only on loopback"), "{}", answer.body);
        assert_eq!(server.get("/metrics").status, 200);
        assert_eq!(server.get("/statusz").status, 200);
        server.set_token("t");
        assert_eq!(server.ask("GET", "/api/v1/status", &[("Authorization", "Bearer t")], "").status, 200);
    }
}

/// The address that this host would use towards others; no packet is sent.
fn own_address() -> Option<std::net::IpAddr> {
    let socket = std::net::UdpSocket::bind("0.0.0.0:0").ok()?;
    socket.connect("192.0.2.1:9").ok()?;
    socket.local_addr().ok().map(|address| address.ip()).filter(|address| !address.is_loopback())
}

#[test]
fn clients_that_hold_connections_do_not_block_health_checks() {
    let server = Server::with_given_time();
    let since = Stopwatch::start();
    let mut silent: Vec<TcpStream> = (0..64).map(|_| server.connect()).collect();
    for stream in &mut silent {
        stream.write_all(b"GET /livez HT").expect("half a request");
    }
    // The test clock advances by far less than the timeout for a request header. The age of a connection is measured by
    // the real clock.
    until_true("the oldest connection to be closed", PATIENCE, || {
        let mut check = server.connect();
        check.write_all(b"GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").expect("sent");
        until_true("an answer to the health check", PATIENCE, || {
            server.advance(MOMENT);
            !waits(&check)
        });
        assert_eq!(Answer::read(&mut check).status, 200);
        !waits(&silent[0])
    });
    assert!(!matches!(socket::read(&mut silent[0], &mut [0]), Ok(1..)), "an answer to half a request");
    // The connection is not closed at once, because its request may still have been on the way.
    assert!(since.elapsed() > Duration::from_millis(900), "{:?}", since.elapsed());
    // The oldest connection was closed to make room, and the newest is still open.
    silent[63].write_all(b"TP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").expect("the other half");
    assert_eq!(Answer::read(&mut silent[63]).status, 200);
}

#[test]
fn a_request_header_that_does_not_end_is_cut_off() {
    let server = Server::with_given_time();
    let [mut slow, idle, mut kept] = [(); 3].map(|()| server.connect());
    slow.write_all(b"GET /livez HTTP/1.1\r\nHost: x\r\n").expect("half a request");
    kept.write_all(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n").expect("a whole request, and no more");
    assert!(socket::read(&mut kept, &mut [0; 4096]).expect("an answer") > 0);
    let streams = [slow, idle, kept];
    server.let_wait_for(Duration::from_secs(10), &streams);
    for mut stream in streams {
        stream.read_to_end(&mut Vec::new()).expect("the end of the connection");
    }
}

#[test]
fn a_body_that_does_not_arrive_is_cut_off() {
    let server = Server::with_given_time();
    let mut slow = server.connect();
    let head = "POST /api/v1/flush HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 13\r\n\r\n";
    slow.write_all(format!("{head}{{\"all").as_bytes()).expect("a head and a part of the body");
    server.let_wait_for(Duration::from_secs(15), std::slice::from_ref(&slow));
    let answer = Answer::read(&mut slow);
    assert_eq!(answer.status, 408, "{}", answer.body);
    assert_eq!(*server.cache.flushed.lock(), []);
}

#[test]
fn a_request_header_that_is_too_long_is_refused() {
    let server = Server::start();
    let mut stream = server.connect();
    let long = format!("GET /livez?{} HTTP/1.1\r\nHost: x\r\n\r\n", "x".repeat(200_000));
    // The server may close while the rest is still on its way.
    let _ = stream.write_all(long.as_bytes());
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer);
    let text = String::from_utf8_lossy(&answer);
    assert!(text.is_empty() || text.contains(" 431 ") || text.contains(" 414 "), "{text}");
    assert_eq!(server.get("/livez").status, 200);
}

#[test]
fn shutdown_ends_idle_connections_and_closes_the_port() {
    let mut server = Server::with_given_time();
    let _idle = server.connect();
    let mut kept = server.connect();
    kept.write_all(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n").expect("sent");
    let mut first = [0; 12];
    kept.read_exact(&mut first).expect("an answer");
    drop(server.stop.take());
    until_true("the port to be closed", PATIENCE, || TcpStream::connect(server.address).is_err());
    server.advance(LAST_ANSWERS + MOMENT);
    until_true("the server to end", PATIENCE, || server.thread.as_ref().is_some_and(JoinHandle::is_finished));
}

#[tokio::test]
async fn the_error_for_a_port_in_use_names_the_configuration_field() {
    let taken = listen("admin.address", SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).expect("a port");
    let address = taken.local_addr().expect("an address");
    let told = listen("admin.address", address).expect_err("busy").to_string();
    assert!(told.starts_with("admin.address: ") && told.contains(&address.to_string()), "{told}");
    assert!(told.contains("choose another port"), "{told}");
}

/// No answer repeats a secret, even if the request has it in the wrong place.
#[test]
fn no_response_contains_a_secret() {
    let server = Server::start();
    server.set_token("tok-s3cret");
    let secrets = ["tok-s3cret", "pass-s3cret"];
    let mut answers = Vec::new();
    let right = ("Authorization", "Bearer tok-s3cret");
    let kind = ("Content-Type", "application/json");
    let open = ["/", "/livez", "/readyz", "/startupz", "/metrics", "/configz", "/pass-s3cret", "/metrics?pass-s3cret"];
    let misplaced = [
        "/api/v1/status?token=pass-s3cret",
        "/api/v1/offenders?limit=pass-s3cret",
        "/api/v1/offenders?pass-s3cret=1",
        "/api/v1/explain?password=pass-s3cret",
        "/api/v1/explain?pass-s3cret",
        "/api/v1/explain?name=pass-s3cret",
    ];
    for path in open.iter().chain(&GUARDED).chain(&misplaced) {
        for authorization in [right, ("Authorization", "Bearer pass-s3cret"), ("Authorization", "Basic pass-s3cret")] {
            answers.push(server.ask("GET", path, &[authorization], ""));
            answers.push(server.ask("POST", path, &[authorization, kind], "{\"name\": \"pass-s3cret\"}"));
        }
    }
    for body in
        ["pass-s3cret", "{\"pass-s3cret\": 1}", "{\"name\": {\"pass-s3cret\": 1}}", "{\"all\": \"pass-s3cret\"}"]
    {
        answers.push(server.ask("POST", "/api/v1/flush", &[right, kind], body));
    }
    assert!(answers.iter().any(|answer| answer.status == 200) && answers.iter().any(|answer| answer.status == 400));
    for answer in answers {
        for secret in secrets {
            let held = answer.head.contains(secret) || answer.body.contains(secret);
            assert!(!held, "{} {}", answer.head, answer.body);
        }
    }
}

fn run(verb: Verb, options: &AdminArgs) -> Result<(Outcome, String), String> {
    let mut out = Vec::new();
    let outcome = run_verb(&verb, options, &mut out).map_err(|fault| format!("{fault:#}"))?;
    Ok((outcome, String::from_utf8(out).expect("UTF-8")))
}

#[test]
fn the_commands_print_the_data_that_the_api_returns() {
    let server = Server::start();
    let options = server.options();
    let (outcome, status) = run(Verb::Status, &options).expect("answered");
    assert_eq!(outcome, Outcome::Done);
    assert!(status.contains("ready, up 3m12s") && status.contains("5 of 1000 entries (0.5 %), 2 names"), "{status}");
    assert!(
        status.contains("dc1       dc1.example:636  no     1     2       3          40  connection refused\n"),
        "{status}"
    );
    let (_, offenders) = run(Verb::Offenders { limit: 2 }, &options).expect("answered");
    assert_eq!(offenders.lines().count(), 3, "{offenders}");
    assert!(offenders.lines().nth(1).is_some_and(|line| line.contains("2h05m")), "{offenders}");
    let (_, explained) = run(Verb::Explain { name: NAME.to_owned() }, &options).expect("the name survives the way");
    assert!(explained.contains(NAME) && explained.contains("~1a2b3c4d"), "{explained}");
    let (outcome, flushed) = run(Verb::Flush { name: NAME.to_owned() }, &options).expect("answered");
    assert_eq!(outcome, Outcome::Done);
    assert!(flushed.contains("5 entries") && flushed.contains("corp-0"), "{flushed}");
    run(Verb::FlushAll, &options).expect("answered");
    assert_eq!(*server.cache.flushed.lock(), [FlushRequest::Name(NAME.to_owned()), FlushRequest::All]);

    let as_json = AdminArgs { output: Output::Json, ..options };
    let (_, shown) = run(Verb::Status, &as_json).expect("answered");
    let value: Value = serde_json::from_str(&shown).expect("JSON");
    assert_eq!(value, server.get("/api/v1/status").json());
}

#[test]
fn the_check_command_reports_an_unreachable_server_and_exits_with_an_error() {
    let server = Server::start();
    let check = || run(Verb::Check, &server.options()).expect("answered");
    assert_eq!(check(), (Outcome::Done, "ok    dc1 (dc1:636)\n".to_owned()));
    server.cache.unreachable.lock().push("dc2 (dc2:389)".to_owned());
    let told = "ok    dc1 (dc1:636)\nFAIL  dc2 (dc2:389): no answer; correct host\n";
    assert_eq!(check(), (Outcome::Fault, told.to_owned()));
}

#[test]
fn the_report_is_available_as_text_json_and_csv() {
    let server = Server::start();
    assert_eq!(server.get("/api/v1/report").json()["days"], 7);
    let show = |verb, output| run(verb, &AdminArgs { output, ..server.options() });
    let shown = |output| show(Verb::Report { days: 3 }, output).expect("answered").1;
    assert!(shown(Output::Text).contains("\n3 days"), "{}", shown(Output::Text));
    assert!(shown(Output::Json).contains("\"days\": 3"), "{}", shown(Output::Json));
    assert!(shown(Output::Csv).contains("\r\n\"\",\"\",\"\",\"'=1+1\",\"10.0.0.7\""), "{}", shown(Output::Csv));
    let refused = show(Verb::Status, Output::Csv).expect_err("no table of devices");
    assert!(refused.contains("only `report`"), "{refused}");
}

#[test]
fn a_flush_that_did_not_reach_every_member_fails() {
    let server = Server::start();
    server.cache.unreachable.lock().push("corp-2".to_owned());
    let (outcome, shown) = run(Verb::FlushAll, &server.options()).expect("answered");
    assert_eq!(outcome, Outcome::Fault);
    assert!(shown.contains("unreachable   corp-2"), "{shown}");
    assert!(shown.contains("Not flushed yet: corp-2."), "{shown}");
}

#[test]
fn the_commands_say_what_to_do_when_they_fail() {
    let server = Server::start();
    server.set_token("open-sesame");
    let folder = tempfile::tempdir().expect("a folder");
    let with_token = |contents: &str| {
        let file = folder.path().join("token");
        std::fs::write(&file, contents).expect("written");
        AdminArgs { token_file: Some(file), ..server.options() }
    };
    let told = run(Verb::Status, &server.options()).expect_err("refused");
    assert!(told.contains("--token-file"), "{told}");
    let told = run(Verb::Status, &with_token("wrong-s3cret")).expect_err("refused");
    assert!(told.contains("admin.tokenFile") && !told.contains("s3cret"), "{told}");
    let told = run(Verb::Status, &with_token("two s3cret words")).expect_err("refused");
    assert!(told.contains("--token-file") && !told.contains("s3cret"), "{told}");
    run(Verb::Status, &with_token("open-sesame\n")).expect("admitted");
    let told = run(Verb::Explain { name: "~00000000".to_owned() }, &with_token("open-sesame")).expect_err("unknown");
    assert!(told.contains("short hash"), "{told}");

    let nobody = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
    let options = AdminArgs { admin: Some(nobody.to_string()), ..server.options() };
    let told = run(Verb::Status, &options).expect_err("refused");
    assert!(
        told.contains("127.0.0.1:1") && told.contains("--admin") && told.contains("is bindproxy running"),
        "{told}"
    );

    let missing = AdminArgs { token_file: Some("/nonexistent/token".into()), ..server.options() };
    let told = run(Verb::Status, &missing).expect_err("no file");
    assert!(told.contains("/nonexistent/token"), "{told}");
}

#[test]
fn the_commands_recognize_a_server_that_is_not_bindproxy() {
    let answers = [
        "HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\nno",
        "220 mail.example ESMTP\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi",
    ];
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let admin = listener.local_addr().expect("an address").to_string();
    let thread = std::thread::spawn(move || {
        for answer in answers {
            let (mut stream, _) = listener.accept().expect("a client");
            let mut head = [0; 1024];
            let _ = socket::read(&mut stream, &mut head);
            let _ = stream.write_all(answer.as_bytes());
        }
    });
    let options = AdminArgs { config: Vec::new(), admin: Some(admin), token_file: None, output: Output::Text };
    let told = [(); 3].map(|()| run(Verb::Status, &options).expect_err("no bindproxy"));
    assert!(told[0].contains("is not a bindproxy"), "{}", told[0]);
    assert!(told[1].contains("did not answer as a bindproxy does"), "{}", told[1]);
    assert!(told[2].contains("is not a bindproxy"), "{}", told[2]);
    thread.join().expect("ended");
}
