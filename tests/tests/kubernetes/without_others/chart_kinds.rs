//! The objects for the Prometheus operator and cert-manager in the chart and in the manual are checked against the CRDs
//! that these projects publish.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;

use bindproxy_tests::kubernetes::cluster::{RELEASE, SYSTEM, repository};
use bindproxy_tests::kubernetes::definitions::{self, kept, lost};
use bindproxy_tests::kubernetes::installation::changed;
use bindproxy_tests::kubernetes::{alone_with_namespace, cluster};

use crate::others_kinds::{CERT_MANAGER, MONITORING, expect_known};

/// Checks the chart's own monitors and alert rules with a real Helm upgrade. Those from each values file and from the
/// manual's example are checked with a dry run.
#[test]
fn the_prometheus_crds_drop_no_field_of_the_monitoring_objects_in_the_chart_and_the_manual() {
    alone_with_namespace("chart-kinds", |namespace| {
        let definitions = definitions::make();
        let with_pod_monitor = enabled(["metrics.podMonitor", "prometheusRule"]);
        let monitored = changed(cluster(), &words(&with_pod_monitor));
        let written = monitoring(&helm(&["get", "manifest", RELEASE, "--namespace", SYSTEM]));
        assert_eq!(kinds(&written), ["PodMonitor", "PrometheusRule"]);
        for object in &written {
            let kind = object["kind"].as_str().expect("a kind");
            let found = kept(SYSTEM, MONITORING, kind, RELEASE).unwrap_or_else(|| panic!("no {kind}"));
            let lost = lost(object, &found);
            assert!(lost.is_empty(), "{kind}: {}", lost.join("\n"));
            expect_known(namespace, object);
        }
        monitored.back();
        assert_eq!(kept(SYSTEM, MONITORING, "PodMonitor", RELEASE), None);

        let chart = repository().join("charts/bindproxy-operator");
        let chart_path = chart.to_str().expect("UTF-8");
        let own = cluster().values();
        let with_service_monitor = enabled(["metrics.serviceMonitor", "prometheusRule"]);
        let upgrade = ["upgrade", RELEASE, chart_path, "--namespace", SYSTEM, "--dry-run=server"];
        let tried = helm(&[&upgrade[..], &words(&own), &words(&with_service_monitor)].concat());
        let manifest = tried.split("\nNOTES:\n").next().expect("what comes before the notes");
        assert_eq!(kinds(&monitoring(manifest)), ["PrometheusRule", "ServiceMonitor"]);

        let mut seen = BTreeSet::new();
        for file in fs::read_dir(chart.join("ci")).expect("files of values") {
            let file = file.expect("a file").path();
            let file = file.to_str().expect("UTF-8");
            // Helm does not query a cluster here, and one of the values files needs the APIs for BindProxies and
            // sidecars.
            let policies = "--api-versions=admissionregistration.k8s.io/v1/MutatingAdmissionPolicy";
            let ours = "--api-versions=bindproxy.io/v1alpha1/BindProxy";
            for object in monitoring(&helm(&["template", "bp", chart_path, "-f", file, policies, ours])) {
                expect_known(namespace, &object);
                seen.insert(object["kind"].as_str().expect("a kind").to_owned());
            }
        }
        assert_eq!(seen.into_iter().collect::<Vec<_>>(), ["PodMonitor", "PrometheusRule", "ServiceMonitor"]);

        expect_known(namespace, &documented_certificate());
        definitions.remove();
    });
}

/// Returns the Helm arguments that enable the monitoring objects named in `values`, and that make Helm fail if the
/// cluster lacks their CRDs.
fn enabled(values: [&str; 2]) -> Vec<String> {
    let set =
        |value| format!("{value}.enabled=true,{value}.renderMode=failIfMissing,{value}.labels.release=prometheus");
    values.into_iter().flat_map(|value| ["--set".to_owned(), set(value)]).collect()
}

fn words(owned: &[String]) -> Vec<&str> {
    owned.iter().map(String::as_str).collect()
}

fn helm(arguments: &[&str]) -> String {
    let (done, told) = cluster().helm(arguments);
    assert!(done, "helm {arguments:?}: {told}");
    told
}

/// The objects of the Prometheus operator in Helm's output, by kind.
fn monitoring(manifests: &str) -> Vec<Value> {
    let ours = manifests.split("\n---\n").filter(|document| document.contains(&format!("apiVersion: {MONITORING}\n")));
    let read =
        |document: &str| serde_saphyr::from_str(document).unwrap_or_else(|error| panic!("{error} in\n{document}"));
    let mut objects: Vec<Value> = ours.map(read).collect();
    objects.sort_by_key(|object| object["kind"].to_string());
    objects
}

fn kinds(objects: &[Value]) -> Vec<&str> {
    objects.iter().map(|object| object["kind"].as_str().expect("a kind")).collect()
}

/// The Certificate for the members of a cluster, as docs/operations-kubernetes.md has it.
fn documented_certificate() -> Value {
    let text = fs::read_to_string(repository().join("docs/operations-kubernetes.md")).expect("a document");
    let start = text.find(&format!("apiVersion: {CERT_MANAGER}")).expect("a Certificate in the document");
    let block = text[start..].split("```").next().expect("the end of the block");
    let lines: Vec<&str> = block.lines().map(|line| line.strip_prefix("  ").unwrap_or(line)).collect();
    let certificate: Value = serde_saphyr::from_str(&lines.join("\n")).expect("YAML");
    assert_eq!(certificate["kind"], "Certificate");
    certificate
}
