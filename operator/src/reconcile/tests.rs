//! Whole reconciles with a fake API server.

use std::convert::Infallible;

use futures_util::future::{Either, pending, ready};
use hyper::{Method, Request, Response};
use kube::client::Body;
use kube::runtime::events::Reporter;
use serde_json::Value;

use super::*;
use crate::crd::ServiceType;
use crate::rights::Right;

const RESYNC: Duration = Duration::from_secs(90);

/// A context whose API server answers with the code and body from `answer`, or never if that is `None`.
fn context(answer: impl Fn(&Method, &str) -> Option<(u16, Value)> + Clone + Send + Sync + 'static) -> Arc<Context> {
    context_without(&[], answer)
}

/// Like `context`, but for an operator that lacks some permissions.
fn context_without(
    withheld: &[Right],
    answer: impl Fn(&Method, &str) -> Option<(u16, Value)> + Clone + Send + Sync + 'static,
) -> Arc<Context> {
    let server =
        tower::service_fn(move |request: Request<Body>| match answer(request.method(), request.uri().path()) {
            Some((code, body)) => {
                let response =
                    Response::builder().status(code).body(Body::from(body.to_string().into_bytes())).unwrap();
                Either::Left(ready(Ok::<_, Infallible>(response)))
            }
            None => Either::Right(pending()),
        });
    context_of(Client::new(server, "mail"), withheld)
}

fn context_of(client: Client, withheld: &[Right]) -> Arc<Context> {
    Arc::new(Context {
        recorder: Recorder::new(client.clone(), Reporter::from("bindproxy-operator")),
        client,
        defaults: Defaults { withheld_rights: withheld.to_vec(), ..Defaults::for_test() },
        owned: Owned::default(),
        kinds: KindsCache::without(withheld),
        observer: Observer::new(),
        metrics: Arc::new(Metrics::new().unwrap()),
        clock: Clock,
        resync: RESYNC,
    })
}

/// An API server whose namespace is being deleted: it rejects new objects.
fn terminating(refused: &'static str) -> impl Fn(&Method, &str) -> Option<(u16, Value)> + Clone {
    move |method, path| {
        let forbidden = json!({
            "kind": "Status", "status": "Failure", "code": 403, "reason": "Forbidden",
            "message": "forbidden: unable to create new content in namespace mail because it is being terminated",
            "details": {"causes": [{"reason": "NamespaceTerminating", "message": "namespace mail is being terminated"}]},
        });
        let failure = |code, reason| Some((code, json!({"status": "Failure", "code": code, "reason": reason})));
        match *method {
            Method::GET => failure(404, "NotFound"),
            _ if path.ends_with(refused) => Some((403, forbidden)),
            Method::POST if path.ends_with("/secrets") => failure(409, "AlreadyExists"),
            _ => panic!("{method} {path}: no status and no event should be written"),
        }
    }
}

fn corp() -> Arc<DeserializeGuard<BindProxy>> {
    let stored = json!({
        "apiVersion": "bindproxy.io/v1alpha1",
        "kind": "BindProxy",
        "metadata": {"name": "corp", "namespace": "mail", "uid": "6f1f7ff6-1a77-4d2e-9a4c-3d0f1c3f8a55", "generation": 1},
        "spec": {
            "upstreams": [{"name": "dc1", "host": "dc1.corp.example"}],
            "listeners": [{"name": "ldap", "port": 389, "tls": "Disabled"}],
        },
    });
    Arc::new(DeserializeGuard(Ok(serde_json::from_value(stored).unwrap())))
}

fn has_metric(context: &Context, line: &str) -> bool {
    context.metrics.text().lines().any(|found| found == line)
}

#[tokio::test(start_paused = true)]
async fn a_reconcile_that_hangs_is_stopped_and_retried() {
    let context = context(|_, _| None);
    let began = Instant::now();
    let finished = tokio::time::timeout(10 * RECONCILE_TIMEOUT, reconcile(corp(), Arc::clone(&context))).await;
    let error = finished.expect("the limit").expect_err("nobody answered");
    assert_eq!(began.elapsed(), RECONCILE_TIMEOUT);
    assert!(error.to_string().starts_with("the reconcile took longer than 60 s"), "{error}");
    assert!(has_metric(&context, "bindproxy_operator_reconcile_errors_total{reason=\"timeout\"} 1"));
    assert!(has_metric(&context, "bindproxy_operator_queue_depth 0"));
    assert_eq!(on_error(corp(), &error, context), Action::requeue(failure::RETRY_AFTER));
}

#[tokio::test]
async fn a_namespace_that_is_being_deleted_causes_no_errors_or_events() {
    for refused in ["/secrets", "/serviceaccounts/corp"] {
        let context = context(terminating(refused));
        let next = reconcile(corp(), Arc::clone(&context)).await.expect("no error");
        assert_eq!(next, Action::requeue(RESYNC), "{refused}");
        assert!(has_metric(&context, "bindproxy_operator_reconciles_total{result=\"error\"} 0"), "{refused}");
    }
}

#[tokio::test]
async fn a_missing_permission_becomes_a_condition_and_not_an_error() {
    let context = context(|method, path| match *method {
        Method::GET => Some((404, json!({"status": "Failure", "code": 404, "reason": "NotFound"}))),
        Method::PATCH if path.ends_with("/bindproxies/corp/status") => {
            Some((200, json!({"metadata": {}, "spec": {"upstreams": []}})))
        }
        _ => Some((403, json!({"status": "Failure", "code": 403, "reason": "Forbidden", "message": "no right"}))),
    });
    reconcile(corp(), Arc::clone(&context)).await.expect("a refusal is no error");
    assert!(has_metric(&context, "bindproxy_operator_reconciles_total{result=\"refused\"} 1"));
}

/// The requests of one reconcile with all options but a certificate. The API server forbids paths that contain one of
/// `forbidden`.
async fn requests(withheld: &[Right], forbidden: &'static [&'static str]) -> Vec<String> {
    let DeserializeGuard(stored) = corp().as_ref().clone();
    let mut bind_proxy = stored.unwrap();
    bind_proxy.spec.network_policy.enabled = true;
    bind_proxy.spec.monitoring.pod_monitor.enabled = true;
    bind_proxy.spec.service.service_type = ServiceType::LoadBalancer;
    let seen = Arc::new(parking_lot::Mutex::new(Vec::new()));
    let asked = Arc::clone(&seen);
    let context = context_without(withheld, move |method, path| {
        asked.lock().push(format!("{method} {path}"));
        let resources: Vec<Value> = ["PodMonitor", "ServiceMonitor", "PrometheusRule"]
            .map(|kind| json!({"kind": kind, "name": format!("{}s", kind.to_lowercase()), "namespaced": true, "verbs": []}))
            .into();
        match *method {
            _ if forbidden.iter().any(|part| path.contains(part)) => {
                Some((403, json!({"status": "Failure", "code": 403, "reason": "Forbidden", "message": "no right"})))
            }
            Method::GET if path == "/apis/monitoring.coreos.com/v1" => {
                Some((200, json!({"groupVersion": "monitoring.coreos.com/v1", "resources": resources})))
            }
            Method::GET => Some((404, json!({"status": "Failure", "code": 404, "reason": "NotFound"}))),
            _ => Some((200, json!({"metadata": {}, "spec": {"upstreams": []}}))),
        }
    });
    reconcile(Arc::new(DeserializeGuard(Ok(bind_proxy))), Arc::clone(&context)).await.expect("no error");
    assert!(has_metric(&context, "bindproxy_operator_reconciles_total{result=\"refused\"} 1"));
    drop(context);
    let seen = seen.lock();
    seen.clone()
}

#[tokio::test]
async fn an_object_that_needs_a_withheld_permission_is_skipped_and_the_rest_is_applied() {
    const FORBIDDEN: &[&str] = &["/networkpolicies", "/podmonitors"];
    // An operator that was not told about the missing permission cannot rule out that the object belongs to someone
    // else.
    let stopped = requests(&[], FORBIDDEN).await;
    assert!(!stopped.iter().any(|request| request.contains("/statefulsets/corp") && request.starts_with("PATCH")));

    let withheld = [Right::NetworkPolicies, Right::Monitoring, Right::ExternalServices];
    let requests = requests(&withheld, FORBIDDEN).await;
    let written = |path: &str| requests.iter().any(|request| request.starts_with("PATCH") && request.ends_with(path));
    for path in ["/configmaps/corp-config", "/services/corp-peers", "/statefulsets/corp", "/bindproxies/corp/status"] {
        assert!(written(path), "{path} is not in {requests:#?}");
    }
    assert!(!written("/services/corp"), "{requests:#?}");
    let asked = |part: &str| requests.iter().any(|request| request.contains(part));
    assert!(!asked("/networkpolicies") && !asked("monitoring.coreos.com"), "{requests:#?}");
}

#[tokio::test]
async fn a_rejected_object_does_not_prevent_the_others_from_being_applied() {
    let requests = requests(&[], &["/secrets", "/podmonitors"]).await;
    for path in ["/configmaps/corp-config", "/statefulsets/corp", "/poddisruptionbudgets/corp"] {
        assert!(requests.iter().any(|one| one.starts_with("PATCH") && one.ends_with(path)), "{path}: {requests:#?}");
    }
    assert_eq!(requests.iter().filter(|request| request.ends_with("/secrets")).count(), 1, "only the dry run");
}

/// Reconciles `bind_proxy`, gives it the status that was written, and returns the events that were published.
async fn events_of(bind_proxy: &mut Value) -> Vec<Value> {
    let written = Arc::new(parking_lot::Mutex::new(Vec::<Value>::new()));
    let bodies = Arc::clone(&written);
    let server = tower::service_fn(move |request: Request<Body>| {
        let bodies = Arc::clone(&bodies);
        async move {
            let (code, answer) = match *request.method() {
                Method::GET => (404, json!({"status": "Failure", "code": 404, "reason": "NotFound"})),
                _ => (200, json!({"metadata": {}, "spec": {"upstreams": []}})),
            };
            let body = http_body_util::BodyExt::collect(request.into_body()).await.unwrap().to_bytes();
            bodies.lock().extend(serde_json::from_slice::<Value>(&body).ok());
            let answer = Body::from(answer.to_string().into_bytes());
            Ok::<_, Infallible>(Response::builder().status(code).body(answer).unwrap())
        }
    });
    let stored = Arc::new(DeserializeGuard(Ok(serde_json::from_value(bind_proxy.clone()).unwrap())));
    reconcile(stored, context_of(Client::new(server, "mail"), &[])).await.expect("no error");
    let written = written.lock();
    if let Some(patch) = written.iter().find(|body| body["kind"] == "BindProxy") {
        bind_proxy["status"] = patch["status"].clone();
    }
    written.iter().filter(|body| body["kind"] == "Event" && body["type"] == "Warning").cloned().collect()
}

#[tokio::test]
async fn a_cleartext_listener_is_accepted_with_a_warning_and_one_event_per_generation() {
    const WARNING: &str = "spec.listeners[0]: it accepts cleartext passwords from other machines, and dc1 cannot";
    let accepted = |bind_proxy: &Value| {
        let conditions = bind_proxy["status"]["conditions"].as_array().unwrap();
        let condition = conditions.iter().find(|condition| condition["type"] == "Accepted").unwrap();
        assert_eq!((&condition["status"], &condition["reason"]), (&json!("True"), &json!("Accepted")), "{condition}");
        condition["message"].as_str().unwrap().to_owned()
    };
    let mut bind_proxy = serde_json::to_value(corp().0.as_ref().unwrap()).unwrap();
    for generation in [1, 2] {
        bind_proxy["metadata"]["generation"] = json!(generation);
        let events = events_of(&mut bind_proxy).await;
        assert!(accepted(&bind_proxy).contains(WARNING), "{bind_proxy}");
        let [event] = &events[..] else { panic!("{events:?}") };
        assert!(event["reason"] == "SpecWarning" && event["note"].as_str().unwrap().starts_with(WARNING), "{event}");
        // Another part of the status changes.
        bind_proxy["status"]["replicas"] = json!(7);
        assert_eq!(events_of(&mut bind_proxy).await, [Value::Null; 0]);
    }
    bind_proxy["metadata"]["generation"] = json!(3);
    bind_proxy["spec"]["listeners"] = json!([{"name": "ldaps", "port": 636, "tls": "LDAPS"}]);
    bind_proxy["spec"]["serverTLS"] = json!({"secretRef": {"name": "corp-tls"}});
    assert_eq!(events_of(&mut bind_proxy).await, [Value::Null; 0]);
    assert_eq!(accepted(&bind_proxy), "the spec is valid");
}
