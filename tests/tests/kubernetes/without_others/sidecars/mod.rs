//! Runs the commands of docs/sidecar.md against a real slapd, with Apache as the application, behind a DNS cache of 30
//! s.

mod admission;
mod certificates;
mod managed;
mod member;
mod mistakes;
mod monitoring;
mod rotation;
mod saved_patch;
mod uninstalled;
pub(crate) mod wiki;
mod workloads;

use std::time::Duration;

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{alone_with_namespace, cluster, figures, injection};
use bindproxy_tests::slapd::Slapd;

use self::wiki::{Setup, Wiki};
use super::cached_dns::{CachedDns, INTRODUCED_WITHIN};
use super::going_live::directory::PASSWORD;
use super::going_live::intranet::{log_in, logins_during};
use crate::sidecar::Policy;

/// The first pods may not find each other until a cached DNS answer has expired.
const FIRST_MEETING_WITHIN: Duration = Duration::from_secs(45);

const ROLLOUT: &str = "kubectl rollout restart deployment/wiki";
const TEN_PODS: &str = "kubectl scale deployment/wiki --replicas=10";
const ONE_POD: &str = "kubectl scale deployment/wiki --replicas=1";
/// Evictions come last, because the application itself is down while its only pod is replaced.
const EVICT: &str = r#"pod=$(kubectl get pods -l app=wiki -o jsonpath='{.items[0].metadata.name}')
    echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'$pod'"}}' |
        kubectl create --raw /api/v1/namespaces/$NAMESPACE/pods/$pod/eviction -f -
    kubectl wait --for=delete pod/$pod --timeout=2m"#;

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "takes minutes on our own cluster: make e2e-full")]
fn sidecars_added_by_hand_behave_as_the_manual_guarantees() {
    alone_with_namespace("sidecars-by-hand", |namespace| follow_the_page(Wiki::new(namespace, Setup::ByHand)));
}

#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "own_cluster", lacks = "injection"),
    ignore = "takes minutes on our own cluster, which must inject sidecars: make e2e-full"
)]
fn injected_sidecars_behave_as_the_manual_guarantees() {
    alone_with_namespace("sidecars-injected", |namespace| {
        let policy = Policy::of(namespace, injection::version().expect("a cluster that injects"));
        policy.until_it_holds(namespace);
        let mut wiki = Wiki::new(namespace, Setup::ByHand);
        wiki.ask_for_injection();
        follow_the_page(wiki);
    });
}

fn follow_the_page(mut wiki: Wiki<'_>) {
    let _dns = CachedDns::begin(cluster().own());
    replace_pods(&mut wiki, &[ROLLOUT, ROLLOUT, ROLLOUT, TEN_PODS, ONE_POD, ROLLOUT, ROLLOUT, ROLLOUT, EVICT]);
    certificates::renew(&wiki);
    wiki.shell(TEN_PODS);
    wiki.wait_until_whole(INTRODUCED_WITHIN);
    monitoring::expect_dashboard_and_alerts(&wiki, || guess(&wiki));
    ask_as_the_help_desk(&wiki);
}

/// Sends a wrong password to each of `urls`, and returns the number of attempts.
fn refused(urls: &[String], login: &str, password: &str) -> usize {
    assert_eq!(log_in(urls, login, password), vec!["401"; urls.len()]);
    urls.len()
}

/// Sets up the application, and runs the steps. Alice logs in throughout, and Hanna's phone tries each pod after each
/// step.
fn replace_pods(wiki: &mut Wiki<'_>, steps: &[&str]) {
    wiki.run_apache();
    wiki.start();
    let service = [wiki.service()];
    let test = wiki.namespace.test();
    figures::record_seconds(&format!("{test}: the first pods meet"), wiki.wait_until_whole(FIRST_MEETING_WITHIN));
    let counted_since = start_of(&wiki.ask("report"));
    let slapd = &wiki.directory.slapd;
    let hanna = Slapd::dn("hanna");
    // Try one pod first, so that the others learn the failure by gossip. On a busy machine, their requests to the
    // coordinating member could time out, and each would forward the bind.
    let mut tries = refused(&wiki.urls()[..1], "hanna", "stale");
    wiki.namespace.until("all pods to know the password", PATIENCE, || {
        wiki.pods().iter().all(|pod| pod.metric("bindproxy_cache_entries", &[]) >= 1.0).then_some(())
    });
    tries += refused(&wiki.urls(), "hanna", "stale");
    let mut slowest = Duration::ZERO;
    // kube-proxy takes a moment to add the first pods.
    wiki.namespace.until("the Service", PATIENCE, || (log_in(&service, "alice", PASSWORD) != ["000"]).then_some(()));
    let mut take = |step: &str| {
        wiki.shell(step);
        slowest = slowest.max(wiki.wait_until_whole(INTRODUCED_WITHIN));
        tries += refused(&wiki.urls(), "hanna", "stale");
        assert_eq!((slapd.failures(&hanna), slapd.binds(&hanna)), (1, 1), "after {step}");
    };
    let mut logins = logins_during(&service, || {
        steps.iter().filter(|step| **step != EVICT).for_each(|step| take(step));
        wiki.wait_until_old_pods_have_gone();
    });
    for step in steps.iter().filter(|step| **step == EVICT) {
        take(step);
        logins.extend(log_in(&wiki.urls(), "alice", PASSWORD));
    }
    figures::record_seconds(&format!("{test}: the pods meet after a step, at most"), slowest);
    figures::record(&format!("{test}: right passwords meanwhile"), logins.len() as f64, "");
    assert!(logins.iter().all(|status| status == "200"), "{logins:?}");

    let report = wiki.ask("report");
    assert_eq!((&report["total"]["forwarded"], &report["total"]["refused"]), (&1.into(), &(tries - 1).into()));
    assert_eq!(report["atLeast"], Value::Null);
    // Allow 2 s, because members hand over the start time of the statistics as an age, and the report shows whole
    // seconds.
    assert!(start_of(&report) <= counted_since + SignedDuration::from_secs(2), "it has a gap after {counted_since}");
    assert_eq!(report["devices"]["offenders"][0]["sourceName"], wiki.application_name());
}

fn start_of(report: &Value) -> Timestamp {
    report["countedSince"].as_str().expect("a start").parse().expect("a time")
}

fn guess(wiki: &Wiki<'_>) {
    let urls = wiki.urls();
    assert_eq!(log_in(&urls[..1], "lockout-test", PASSWORD), ["200"]);
    for (number, url) in urls.chunks(1).cycle().take(1_000).enumerate() {
        refused(url, "lockout-test", &format!("guess-{number}"));
    }
    let victim = Slapd::dn("lockout-test");
    assert!(!wiki.directory.slapd.locked(&victim));
    let stopped: f64 =
        wiki.pods().iter().map(|pod| pod.metric("bindproxy_binds_total", &[("decision", "source_stopped")])).sum();
    let test = wiki.namespace.test();
    figures::record(&format!("{test}: of 1,000 guesses, before the stop"), 1_000.0 - stopped, "");
    figures::record(&format!("{test}: of 1,000 guesses, at slapd"), wiki.directory.slapd.failures(&victim) as f64, "");
    assert!((24.0..=30.0).contains(&(1_000.0 - stopped)), "{stopped} were stopped");
    // The application is now blocked for this account, so even the correct password is rejected.
    refused(&urls, "lockout-test", PASSWORD);
}

/// Sends requests to the admin API from a container beside the sidecar, with the sidecar's own user.
fn expect_closed_api(wiki: &Wiki<'_>) {
    let curl =
        "curl --silent --noproxy '*' --output /dev/null --write-out '%{http_code} ' http://127.0.0.1:9390/api/v1";
    let script =
        format!("{curl}/locked; {curl}/flush --json '{{\"all\": true}}'; echo ${{BINDPROXY_LOOPBACK_TOKEN-unset}}");
    let mut container = crate::sidecar::restricted(&script);
    container["name"] = "application".into();
    container["securityContext"]["runAsUser"] = 65_532.into();
    let pod = wiki.pods()[0].name();
    let patch = serde_json::json!({"spec": {"ephemeralContainers": [container]}}).to_string();
    wiki.namespace.must(&["patch", "pod", &pod, "--subresource=ephemeralcontainers", "--patch", &patch]);
    let log = wiki.namespace.until("the answers", PATIENCE, || {
        Some(wiki.namespace.kubectl(&["logs", &pod, "-c", "application"]).output).filter(|log| log.ends_with('\n'))
    });
    assert_eq!(log, "401 401 unset\n");
}

fn ask_as_the_help_desk(wiki: &Wiki<'_>) {
    expect_closed_api(wiki);
    refused(&wiki.urls(), "alice", "stale");
    let printed = wiki.run("explain alice");
    assert!(printed.contains("10 members answered, and all of them agree."));
    let flushed = printed.lines().find(|line| line.starts_with("acknowledged")).expect("the members that flushed");
    assert_eq!(flushed.matches("wiki-").count(), 10);
    let offenders = wiki.ask("offenders");
    assert_eq!(offenders["answered"].as_array().expect("members").len(), 10);
    refused(&wiki.urls(), "alice", "stale");
    assert_eq!(wiki.directory.slapd.refused_binds(&Slapd::dn("alice")), 2, "one before the flush, and one after it");
}
