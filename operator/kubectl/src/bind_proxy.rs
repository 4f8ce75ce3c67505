//! Formats the status, conditions, and CAs of a BindProxy as text.

use std::fmt::Write as _;

use bindproxy_status::condition_message::{has_pod_warning, pod_remarks, spec_warnings};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt as _;
use kube::core::Object;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Only the fields that this program shows, so that it works with BindProxies of other versions.
pub type BindProxy = Object<Spec, Status>;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Spec {
    mode: String,
    replicas: i32,
}

impl Spec {
    pub fn is_sidecar(&self) -> bool {
        self.mode == "Sidecar"
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Status {
    replicas: i32,
    ready_replicas: i32,
    /// The number of directory servers that all pods reach, and their total: `2/3`.
    upstream_summary: Option<String>,
    peers: Option<Peers>,
    conditions: Vec<Condition>,
    sidecar: Option<Sidecar>,
    endpoints: Vec<String>,
    #[serde(rename = "serverTLS")]
    server_tls: Option<ServerTls>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ServerTls {
    config_map: String,
    authorities: Vec<Authority>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Authority {
    certificate: String,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Peers {
    expected: i32,
    /// The number of pods that the least-connected pod can see, including itself.
    alive: i32,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Sidecar {
    pub container: Map<String, Value>,
    pub volume: Value,
    pub image_pull_secrets: Vec<Value>,
}

impl Status {
    /// Returns the sidecar from the status, unless it was built for an earlier spec.
    pub fn current_sidecar(&self, bind_proxy: &BindProxy) -> Option<&Sidecar> {
        let accepted = self.conditions.iter().find(|it| it.type_ == "Accepted" && it.status == "True")?;
        self.sidecar.as_ref().filter(|_| accepted.observed_generation == bind_proxy.metadata.generation)
    }
}

pub struct Conditions {
    pub text: String,
    /// False if any condition reports a problem that the user must fix.
    pub is_good: bool,
}

pub fn is_ready(bind_proxy: &BindProxy) -> bool {
    ready_condition(bind_proxy).is_some_and(|condition| condition.status == "True" && is_current(condition, bind_proxy))
}

/// Returns false if the condition describes an earlier spec.
fn is_current(condition: &Condition, bind_proxy: &BindProxy) -> bool {
    condition.observed_generation >= bind_proxy.metadata.generation
}

fn ready_condition(bind_proxy: &BindProxy) -> Option<&Condition> {
    bind_proxy.status.as_ref()?.conditions.iter().find(|condition| condition.type_ == "Ready")
}

/// Prints one line for each BindProxy, followed by a summary of the last week (or the reason why it is not ready), its
/// other false conditions, and its URLs. The other conditions matter because a BindProxy stays ready during a directory
/// outage, when no login works.
pub fn status(bind_proxies: &[(BindProxy, Option<String>)]) -> String {
    let name = |one: &BindProxy| format!("{}/{}", one.namespace().unwrap_or_default(), one.name_any());
    let width = bind_proxies.iter().map(|(one, _)| name(one).len()).max().unwrap_or_default();
    let mut text = String::new();
    for (one, week) in bind_proxies {
        let empty_status = Status::default();
        let Status {
            replicas,
            ready_replicas,
            upstream_summary,
            conditions,
            endpoints,
            server_tls,
            peers: _,
            sidecar: _,
        } = one.status.as_ref().unwrap_or(&empty_status);
        let wanted = if one.spec.is_sidecar() { *replicas } else { one.spec.replicas };
        let state = if is_ready(one) { "Ready    " } else { "Not ready" };
        let _ = write!(text, "{:<width$}  {state}  {ready_replicas}/{wanted} pods", name(one));
        if let Some(summary) = upstream_summary {
            let _ = write!(text, "  {summary} directories");
        }
        text.push('\n');
        match ready_condition(one) {
            Some(condition) if condition.status != "True" => {
                let _ = writeln!(text, "  {}: {}", condition.reason, condition.message);
            }
            Some(condition) if !is_current(condition, one) => {
                text.push_str("  The operator has not looked at the latest change yet: is it running?\n");
            }
            Some(_) => {
                let _ = week.iter().try_for_each(|week| writeln!(text, "  {week}"));
            }
            None => text.push_str("  The operator has not looked at it yet: is it running?\n"),
        }
        // `Ready` repeats the message of the condition that makes it false.
        let shown = ready_condition(one).filter(|ready| ready.status != "True").map(|ready| &ready.message);
        for condition in conditions.iter().filter(|it| {
            (is_problem(it) || is_next_step(it) || is_only_explanation(it, conditions)) && Some(&it.message) != shown
        }) {
            let Condition { type_, status, reason, message, .. } = condition;
            let _ = writeln!(text, "  {type_}={status}/{reason}: {message}");
        }
        if !endpoints.is_empty() {
            let _ = writeln!(text, "  URL: {}", endpoints.join(", "));
        }
        if let Some(ServerTls { config_map, authorities: _ }) = server_tls {
            let _ = writeln!(text, "  CA: ca.crt in the ConfigMap {config_map}");
        }
    }
    text
}

/// Returns the CAs that the operator has published, in PEM format.
pub fn authorities(bind_proxy: &BindProxy) -> anyhow::Result<String> {
    let Some(issued) = bind_proxy.status.as_ref().and_then(|status| status.server_tls.as_ref()) else {
        anyhow::bail!(
            "the operator has issued no certificate for the BindProxy {}. It does so after it has accepted a TLS \
             listener without serverTLS.secretRef or serverTLS.certManager; see kubectl bindproxy status",
            bind_proxy.name_any()
        );
    };
    Ok(issued.authorities.iter().map(|authority| authority.certificate.as_str()).collect())
}

fn is_next_step(condition: &Condition) -> bool {
    condition.reason == "RotationPending"
}

/// `Progressing` is false also when there is nothing to do.
fn is_problem(condition: &Condition) -> bool {
    condition.status == "False"
        && (condition.type_ != "Progressing" || ["Stalled", "SidecarOutdated"].contains(&condition.reason.as_str()))
}

/// `Available` stays true when a single pod is missing. Outside a rollout, no other condition explains why that pod is
/// missing or deliberately kept unready.
fn is_only_explanation(condition: &Condition, all: &[Condition]) -> bool {
    let Some(why) = pod_remarks(&condition.message) else { return false };
    condition.type_ == "Available" && !all.iter().any(|other| is_problem(other) && other.message.contains(why))
}

/// Returns true if the condition is false only because a new pod, which already serves clients, has not found all its
/// peers yet. `Ready` then repeats the message of `PeersConnected`.
fn waits_for_new_pod(condition: &Condition, bind_proxy: &BindProxy) -> bool {
    let Some(status) = &bind_proxy.status else { return false };
    let mut all = status.conditions.iter();
    let Some(peers) = all.find(|it| it.type_ == "PeersConnected" && it.reason == "Joining") else { return false };
    let are_apart = match status.peers {
        // While no pod is ready, the operator keeps the previous peer counts in the status.
        Some(Peers { expected, alive }) => expected == status.ready_replicas && alive < expected,
        None => peers.message.contains("is not connected to"),
    };
    are_apart && condition.message.ends_with(&peers.message)
}

/// Describes each condition in a line, in the format that the `check` command uses for servers. A condition is written
/// like `Accepted=False/InvalidSpec`, as in the rows of docs/conditions.md.
pub fn conditions(bind_proxy: &BindProxy) -> Conditions {
    let mut text = String::new();
    let mut is_good = true;
    for condition in bind_proxy.status.iter().flat_map(|status| &status.conditions) {
        let Condition { type_, status, reason, message, .. } = condition;
        let sign = match (type_.as_str(), status.as_str()) {
            ("Progressing", "False") if !is_problem(condition) => "ok  ",
            // Outdated sidecars keep working.
            ("Progressing", "False") if reason == "SidecarOutdated" => "WARN",
            ("Accepted", "True") if spec_warnings(message).is_some() => "WARN",
            ("Available", "True") if has_pod_warning(message) => "WARN",
            (_, "True") if is_next_step(condition) => "WARN",
            (_, "True") => "ok  ",
            // Only a warning: accounts may still be locked out, but logins work.
            ("LockoutSafe", "False") => "WARN",
            // Clients that do not verify the certificate still log in.
            ("CertificatesValid", "False") => "WARN",
            (_, "False") if waits_for_new_pod(condition, bind_proxy) => "WARN",
            (_, "False") => "FAIL",
            _ => "?   ",
        };
        is_good &= sign != "FAIL";
        let _ = match sign {
            "ok  " => writeln!(text, "{sign}  {type_}"),
            _ => writeln!(text, "{sign}  {type_}={status}/{reason}: {message}"),
        };
    }
    if text.is_empty() {
        text.push_str("FAIL  it has no conditions: is the operator running?\n");
        is_good = false;
    }
    Conditions { text, is_good }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn bind_proxy(name: &str, status: serde_json::Value) -> BindProxy {
        let object = json!({
            "apiVersion": "bindproxy.io/v1alpha1", "kind": "BindProxy",
            "metadata": {"name": name, "namespace": "mail"}, "spec": {"replicas": 3, "upstreams": []}, "status": status,
        });
        serde_json::from_value(object).expect("a BindProxy")
    }

    fn condition(kind: &str, status: &str, reason: &str, message: &str) -> serde_json::Value {
        json!({
            "type": kind, "status": status, "reason": reason, "message": message,
            "lastTransitionTime": "2026-12-17T14:06:00Z",
        })
    }

    #[test]
    fn status_shows_one_line_per_bind_proxy_and_the_reason_if_it_is_not_ready() {
        let good = json!({
            "readyReplicas": 3, "upstreamSummary": "2/2", "replicas": 3,
            "conditions": [condition("Ready", "True", "Ready", "")],
        });
        let bad = json!({"conditions": [condition("Ready", "False", "NotAccepted", "spec.upstreams: correct host")]});
        let all = [
            (bind_proxy("corp", good), Some("7 days: 38 lockouts prevented".to_owned())),
            (bind_proxy("dmz-east", bad), None),
            (bind_proxy("new", json!({})), None),
        ];
        assert_eq!(
            status(&all),
            "mail/corp      Ready      3/3 pods  2/2 directories\n\
             \x20 7 days: 38 lockouts prevented\n\
             mail/dmz-east  Not ready  0/3 pods\n\
             \x20 NotAccepted: spec.upstreams: correct host\n\
             mail/new       Not ready  0/3 pods\n\
             \x20 The operator has not looked at it yet: is it running?\n"
        );
    }

    #[test]
    fn a_pod_that_is_still_joining_is_a_warning_but_a_partition_is_a_failure() {
        let apart = "corp-0 is not connected to corp-1";
        for (reason, message, is_good) in
            [("Joining", apart, true), ("Partitioned", apart, false), ("Joining", "only one of 2 pods is ready", false)]
        {
            let ready = condition("Ready", "False", "PodsNotReady", &format!("not all connected yet: {message}"));
            let all = [ready, condition("PeersConnected", "False", reason, message)];
            assert_eq!(
                conditions(&bind_proxy("corp", json!({"conditions": all}))).is_good,
                is_good,
                "{reason} {message}"
            );
        }
    }

    #[test]
    fn a_joining_pod_is_a_failure_unless_some_pod_is_ready_and_expected_peers_are_still_missing() {
        for (ready, expected, alive, is_good) in [(3, 3, 2, true), (1, 1, 1, false), (0, 3, 2, false)] {
            let status = json!({
                "readyReplicas": ready, "peers": {"expected": expected, "alive": alive},
                "conditions": [condition("PeersConnected", "False", "Joining", "any message")],
            });
            assert_eq!(conditions(&bind_proxy("corp", status)).is_good, is_good, "{ready} ready");
        }
    }

    #[test]
    fn a_problem_with_a_single_pod_is_shown_once() {
        for (reason, message) in [("Complete", "no rollout"), ("Stalled", "1 is updated; corp-2: held back")] {
            let all = [
                condition("Available", "True", "PodsReady", "2 of 3 pods are ready; corp-2: held back"),
                condition("Progressing", "False", reason, message),
            ];
            let text = status(&[(bind_proxy("corp", json!({"conditions": all})), None)]);
            assert_eq!(text.matches("held back").count(), 1, "{text}");
        }
    }

    #[test]
    fn a_ready_bind_proxy_is_shown_with_its_false_conditions() {
        let conditions = [
            condition("Ready", "True", "Ready", "3 of 3 pods are ready"),
            condition("Progressing", "False", "Complete", "all pods are new"),
            condition("UpstreamsHealthy", "False", "TLSVerifyFailed", "dc1: correct tls.ca"),
            condition("LockoutSafe", "Unknown", "NotAsked", "the policy is not known"),
        ];
        let corp = bind_proxy("corp", json!({"readyReplicas": 3, "upstreamSummary": "0/1", "conditions": conditions}));
        assert!(is_ready(&corp));
        assert_eq!(
            status(&[(corp, None)]),
            "mail/corp  Ready      3/3 pods  0/1 directories\n\
             \x20 UpstreamsHealthy=False/TLSVerifyFailed: dc1: correct tls.ca\n"
        );
    }

    #[test]
    fn a_failing_condition_is_shown_with_its_message() {
        let status = json!({"conditions": [
            condition("Accepted", "True", "Accepted", "the spec is valid"),
            condition("Progressing", "False", "Complete", "all pods are new"),
            condition("UpstreamsHealthy", "False", "AllDown", "dc1: correct host"),
            condition("LockoutSafe", "False", "ThresholdTooLow", "raise cache.ttlSeconds"),
            condition("PeersConnected", "Unknown", "NoPods", "there is no pod"),
        ]});
        let Conditions { text, is_good } = conditions(&bind_proxy("corp", status));
        assert_eq!(
            text,
            "ok    Accepted\nok    Progressing\nFAIL  UpstreamsHealthy=False/AllDown: dc1: correct host\n\
             WARN  LockoutSafe=False/ThresholdTooLow: raise cache.ttlSeconds\n\
             ?     PeersConnected=Unknown/NoPods: there is no pod\n"
        );
        assert!(!is_good);
    }

    #[test]
    fn a_bind_proxy_is_not_ready_until_the_operator_has_observed_its_latest_spec() {
        let mut ready = condition("Ready", "True", "Ready", "");
        ready["observedGeneration"] = 1.into();
        let mut corp = bind_proxy("corp", json!({"conditions": [ready]}));
        corp.metadata.generation = Some(1);
        assert!(is_ready(&corp));
        corp.metadata.generation = Some(2);
        assert!(!is_ready(&corp));
        assert!(status(&[(corp, None)]).contains("has not looked at the latest change"));
    }

    #[test]
    fn a_sidecar_warning_is_shown_by_the_status_and_check_commands_and_is_not_a_failure() {
        let available = condition("Available", "True", "PodsReady", "1 of 1 sidecars are ready; warning: hostNetwork");
        let wiki = bind_proxy("wiki", json!({"conditions": [condition("Ready", "True", "Ready", ""), available]}));
        let Conditions { text, is_good } = conditions(&wiki);
        assert!(is_good && text.contains("WARN  Available=True/PodsReady: "), "{text}");
        assert!(status(&[(wiki, None)]).contains("warning: hostNetwork"));
    }

    #[test]
    fn a_warning_about_the_spec_is_shown_and_is_no_failure() {
        let status =
            json!({"conditions": [condition("Accepted", "True", "Accepted", "the spec is valid; clear text")]});
        let Conditions { text, is_good } = conditions(&bind_proxy("corp", status));
        assert_eq!((text.as_str(), is_good), ("WARN  Accepted=True/Accepted: the spec is valid; clear text\n", true));
    }
}
