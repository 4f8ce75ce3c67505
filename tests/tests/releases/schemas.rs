//! The schemas of the configuration, the CRD and the charts' values accept all that they accepted in a release.

use std::collections::BTreeSet;

use bindproxy_tests::releases::{self, Release};
use serde_json::Value;

use crate::bind_proxies::{current_crd, released_crd, schema_of};
use crate::files::{current, parsed};
use crate::narrowing::narrowings;
use crate::schema::{inlined, items, refusals};

const CHARTS: [&str; 2] = ["charts/bindproxy-operator", "charts/bindproxy-crds"];

/// The accepted differences in the configuration schema. A changed default must also be in `ALWAYS_WRITTEN` in
/// `proxy/config/src/brief.rs`, or known to `hash.rs`.
const IN_THE_CONFIGURATION: &[&str] = &[r#".audit.output.syslog.tls.mode: default "Disabled" is now "TLS""#];

/// The accepted differences in the CRD. A new validation rule belongs here only if it holds for every BindProxy that a
/// release without it accepted. A changed default belongs here because the API server has stored the earlier default in
/// existing objects.
const IN_THE_CRD: &[&str] = &[
    r#".spec.audit.output.syslog.tls.mode: default "Disabled" is now "TLS""#,
    ".spec: new rule self.mode == 'Sidecar' || !has(self.listeners) || self.listeners.all(l, has(l.relay) || has(l.tls))",
    ".spec: new rule self.mode == 'Sidecar' || !has(self.listeners) || self.listeners.all(l, has(l.relay) || !has(l.tls) || l.tls != 'StartTLS' || has(l.requireTLS))",
    ".spec: new rule self.mode == 'Sidecar' || has(self.listeners) || !has(oldSelf.listeners) || oldSelf.listeners.all(l, l.name == 'ldaps' && l.port == 636 && has(l.tls) && l.tls == 'LDAPS')",
    ".spec: new rule has(self.serverTLS) || !has(oldSelf.serverTLS) || !(has(oldSelf.serverTLS.secretRef) || has(oldSelf.serverTLS.certManager)) || self.mode == 'Sidecar' || (has(self.listeners) && self.listeners.all(l, !has(l.tls) || l.tls == 'Disabled'))",
    ".spec: new rule self.mode != 'Sidecar' || !has(self.listeners) || self.listeners.all(l, !has(l.tls) || l.tls == 'Disabled') || (has(self.serverTLS) && (has(self.serverTLS.secretRef) || has(self.serverTLS.certManager)))",
    ".spec: new rule has(self.listeners) ? self.listeners.all(l, !((l.port == 389 ? 3389 : l.port == 636 ? 3636 : l.port < 1024 ? l.port + 10000 : l.port) in [9390, self.statusPage.enabled ? 8443 : 9390, self.cluster.port])) : self.cluster.port != (self.mode == 'Sidecar' ? 3389 : 3636)",
    ".spec: new rule !self.statusPage.enabled || !has(self.listeners) || self.listeners.all(l, l.name != 'status')",
    ".spec: new rule self.upstreams.size() > 0 || (has(self.listeners) && self.listeners.all(l, has(l.relay)))",
    ".spec: new rule !has(self.listeners) || self.listeners.all(l, !has(l.relay) || self.relays.exists(r, r.name == l.relay))",
    ".spec: new rule !has(self.applications) || self.applications.all(a, a.listeners.all(n, has(self.listeners) ? self.listeners.exists(l, l.name == n) : n == (self.mode == 'Sidecar' ? 'ldap' : 'ldaps')))",
    ".spec: new rule !has(self.applications) || !has(self.listeners) || self.listeners.all(l, !has(l.relay) || self.applications.all(a, !(l.name in a.listeners)))",
    r#".spec.listeners: default [{"name":"ldap","port":389,"proxyProtocol":{"mode":"Disabled"},"requireTLS":false,"tls":"Disabled"}] is now null"#,
    ".spec.listeners[]: new rule !has(self.requireTLS) || !self.requireTLS || (has(self.tls) && self.tls in ['StartTLS', 'LDAPS'])",
    ".spec.listeners[]: new rule !has(self.relay) || !has(self.tls) || !(self.tls in ['StartTLS', 'LDAPS'])",
    ".spec.listeners[]: new rule has(self.relay) || !has(self.tls) || self.tls != 'TLS'",
    ".spec.listeners[].requireTLS: default false is now null",
    r#".spec.listeners[].tls: default "Disabled" is now null"#,
    ".spec.serverTLS: new rule !has(self.secretRef) || !has(self.certManager)",
    ".spec.serverTLS: new rule !has(self.dnsNames) || !(has(self.secretRef) || has(self.certManager))",
];

const IN_THE_OPERATORS_VALUES: &[&str] = &[];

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
fn the_configuration_schema_accepts_everything_that_a_release_accepted() {
    let schema = inlined(&parsed(&bindproxy::config::schema_text()));
    assert_not_narrowed(configuration_schema, &schema, IN_THE_CONFIGURATION);
}

#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn the_crd_accepts_everything_that_a_release_accepted() {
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
fn the_helm_values_schema_accepts_everything_that_a_release_accepted() {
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
fn the_helm_values_of_each_release_are_accepted() {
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
