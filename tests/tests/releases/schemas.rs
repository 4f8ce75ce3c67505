//! The schemas of the configuration, the CRD and the charts' values accept all that they accepted in a release.

use std::collections::BTreeSet;

use bindproxy_tests::releases::{self, Release};
use serde_json::Value;

use crate::bind_proxies::{current_crd, released_crd, schema_of};
use crate::files::{current, parsed};
use crate::narrowing::narrowings;
use crate::ranges::with_ranges;
use crate::schema::{inlined, items, refusals};

const CHARTS: [&str; 2] = ["charts/bindproxy-operator", "charts/bindproxy-crds"];

/// A changed default must also be in `ALWAYS_WRITTEN` in `proxy/config/src/brief.rs`, or known to `hash.rs`.
const IN_THE_CONFIGURATION: &[&str] = &[
    // A corrected result: 64 clients that stayed logged in stopped all logins.
    ".upstreamPolicy.maxConnections: default 64 is now 1000",
    // Corrected results: the proxy disconnected clients that the directory serves.
    ".limits.maxMessageBytes: default 1048576 is now null",
    ".limits.idleTimeoutSeconds: default 900 is now null",
];

/// A rule belongs here only if it holds for every BindProxy that a release without it accepted.
const IN_THE_CRD: &[&str] = &[
    // As in the configuration. A stored BindProxy keeps its 64.
    ".spec.upstreamPolicy.maxConnectionsPerPod: default 64 is now 1000",
    // As in the configuration. A stored BindProxy keeps both values.
    ".spec.limits.maxMessageBytes: default 1048576 is now null",
    ".spec.limits.idleTimeoutSeconds: default 900 is now null",
    // Each of these refuses only BindProxies that use a field or value which came with the rule.
    ".spec.listeners[]: new rule !self.requireTLS || (self.tls in ['StartTLS', 'LDAPS'])",
    ".spec.listeners[]: new rule !has(self.relay) || !(self.tls in ['StartTLS', 'LDAPS'])",
    ".spec.listeners[]: new rule !has(self.relay) || !has(self.cacheMode)",
    ".spec.listeners[]: new rule has(self.relay) || self.tls != 'TLS'",
    ".spec.upstreamPolicy: new rule !has(self.reservedForBinds) || self.reservedForBinds < self.maxConnectionsPerPod",
    ".spec.upstreamPolicy: new rule !has(self.sharing) || !has(self.sharing.aboveConnections) || self.sharing.aboveConnections < self.maxConnectionsPerPod - (has(self.reservedForBinds) ? self.reservedForBinds : self.maxConnectionsPerPod < 64 ? self.maxConnectionsPerPod / 4 : 16)",
    ".spec.upstreams[]: new rule !has(self.tls.ca) || !has(self.tls.pinnedCertificate)",
    ".spec: new rule !self.networkPolicy.enabled || self.upstreams.all(u, has(u.port) || !has(u.discover) || !has(u.discover.srv))",
    ".spec: new rule self.listeners.all(l, !has(l.relay) || self.relays.exists(r, r.name == l.relay))",
    ".spec: new rule !has(self.applications) || self.applications.all(a, a.listeners.all(n, self.listeners.exists(l, l.name == n)))",
    ".spec: new rule !has(self.applications) || self.listeners.all(l, !has(l.relay) || self.applications.all(a, !(l.name in a.listeners)))",
    ".spec: new rule !has(self.softLockout) || has(self.directory)",
    ".spec: new rule !has(self.softLockout) || !has(self.lockoutPolicy) || self.lockoutPolicy.maxFailures == 0 || self.softLockout.reserve < self.lockoutPolicy.maxFailures",
    ".spec: new rule !has(self.softLockout) || self.cluster.coordination != 'Local'",
    ".spec: new rule !self.statusPage.enabled || has(self.serverTLS)",
    ".spec: new rule !self.statusPage.enabled || !has(self.statusPage.login) || has(self.directory)",
    ".spec.serverTLS.certManager: new rule self.includeServiceNames || (has(self.dnsNames) && self.dnsNames.size() > 0)",
    ".spec.serverTLS.certManager.issuerRef: new rule self.group != 'cert-manager.io' || self.kind in ['Issuer', 'ClusterIssuer']",
    // These are rules of e53b5ad, extended to a new field.
    ".spec.networkPolicy: new rule !self.enabled || (has(self.upstreamCIDRs) && self.upstreamCIDRs.size() > 0) || (has(self.egress) && self.egress.size() > 0)",
    ".spec.upstreams[]: new rule self.tls.mode != 'Disabled' || (!has(self.tls.ca) && !has(self.tls.pinnedCertificate) && !has(self.tls.serverName) && !has(self.tls.clientCertificateSecretRef))",
    ".spec: new rule self.listeners.all(l, !((l.port == 389 ? 3389 : l.port == 636 ? 3636 : l.port < 1024 ? l.port + 10000 : l.port) in [9390, self.statusPage.enabled ? 8443 : 9390, self.cluster.port]))",
    // In e53b5ad, `host` and one upstream were required.
    ".spec.upstreams[]: new rule has(self.host) != has(self.discover)",
    ".spec: new rule self.upstreams.size() > 0 || self.listeners.all(l, has(l.relay))",
    // a7f345f refused all three names always.
    ".spec.listeners: new rule self.all(l, !(l.name in ['admin', 'peers']))",
    ".spec: new rule !self.statusPage.enabled || self.listeners.all(l, l.name != 'status')",
];

const IN_THE_OPERATORS_VALUES: &[&str] = &[
    // The pattern of a7f345f refused an empty text too.
    ".prometheusRule.runbookBaseURL: minLength null is now 1",
];

pub(crate) fn configuration_schema(release: Release) -> Value {
    inlined(&parsed(&release.file("deploy/bindproxy.schema.json")))
}

fn assert_not_narrowed(old: impl Fn(Release) -> Value, new: &Value, exceptions: &[&str]) {
    let mut all = BTreeSet::new();
    let releases = releases::all();
    for &release in &releases {
        let found = narrowings("", &old(release), new);
        let unexpected: Vec<_> = found.iter().filter(|one| !exceptions.contains(&one.as_str())).collect();
        assert!(unexpected.is_empty(), "narrower than in {release}: {unexpected:#?}");
        all.extend(found);
    }
    let unused: Vec<_> = exceptions.iter().filter(|one| !all.contains(**one)).collect();
    assert!(releases.is_empty() || unused.is_empty(), "remove these exceptions: {unused:#?}");
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_configuration_is_not_narrowed() {
    let schema = inlined(&parsed(&bindproxy::config::schema_text()));
    assert_not_narrowed(|release| with_ranges(configuration_schema(release)), &schema, IN_THE_CONFIGURATION);
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_crd_is_not_narrowed() {
    assert_not_narrowed(|release| schema_of(&released_crd(release)), &schema_of(&current_crd()), IN_THE_CRD);
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_crd_keeps_its_names_and_versions() {
    let new = &current_crd()["spec"];
    for release in releases::all() {
        let old = &released_crd(release)["spec"];
        for field in ["group", "names", "scope"] {
            assert_eq!(new[field], old[field], "{field} of {release}");
        }
        for version in items(&old["versions"]) {
            let is_kept =
                |now: &Value| ["name", "served", "subresources"].iter().all(|field| now[field] == version[field]);
            assert!(items(&new["versions"]).iter().any(is_kept), "{} of {release}", version["name"]);
        }
    }
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_values_are_not_narrowed() {
    for (chart, exceptions) in CHARTS.into_iter().zip([IN_THE_OPERATORS_VALUES, &[]]) {
        let path = format!("{chart}/values.schema.json");
        assert_not_narrowed(
            |release| inlined(&parsed(&release.file(&path))),
            &inlined(&parsed(&current(&path))),
            exceptions,
        );
    }
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_values_of_a_release_are_accepted() {
    for release in releases::all() {
        for chart in CHARTS {
            let schema = inlined(&parsed(&current(&format!("{chart}/values.schema.json"))));
            for path in release.files_in(&format!("{chart}/ci")).into_iter().chain([format!("{chart}/values.yaml")]) {
                let refused = refusals("", &parsed(&release.file(&path)), &schema);
                assert!(refused.is_empty(), "{path} of {release}: {refused:#?}");
            }
        }
    }
}
