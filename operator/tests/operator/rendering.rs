//! Every BindProxy that the API server accepts gives a configuration that the proxy accepts.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use bindproxy_operator::crd::BindProxy;
use bindproxy_operator::identity::Identity;
use bindproxy_operator::kinds::Kinds;
use bindproxy_operator::reconcile::build::build;
use bindproxy_operator::reconcile::dereference::{Foreign, References};
use bindproxy_operator::reconcile::outcome::{Refusal, RefusalReason};
use bindproxy_operator::reconcile::validate::validate;
use bindproxy_operator::reconcile::validated::{MountSource, ValidatedBindProxy};
use bindproxy_operator::rights::Right;
use bindproxy_operator::settings::Defaults;
use kube::core::ApiResource;
use serde_json::json;

pub(crate) fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/bindproxies/accepted")
}

/// Adds the metadata that the API server sets.
pub(crate) fn stored(text: &str) -> BindProxy {
    let mut bind_proxy: BindProxy = serde_saphyr::from_str(text).expect("a BindProxy");
    bind_proxy.metadata.namespace = Some("mail".to_owned());
    bind_proxy.metadata.uid = Some("6c1f0f0e-0000-4000-8000-000000000001".to_owned());
    bind_proxy.metadata.generation = Some(1);
    bind_proxy
}

/// All objects that the spec refers to exist.
pub(crate) fn all_there(bind_proxy: &BindProxy) -> References {
    let mut config_maps: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (_, ca) in bind_proxy.spec.config_maps() {
        config_maps.entry(ca.name.clone()).or_default().push(ca.key.clone());
    }
    let kind =
        |group: &str, kind: &str| Some(ApiResource::from_gvk(&kube::core::GroupVersionKind::gvk(group, "v1", kind)));
    References {
        config_maps,
        foreign: Vec::new(),
        kinds: Kinds {
            pod_monitor: kind("monitoring.coreos.com", "PodMonitor"),
            service_monitor: kind("monitoring.coreos.com", "ServiceMonitor"),
            prometheus_rule: kind("monitoring.coreos.com", "PrometheusRule"),
            certificate: kind("cert-manager.io", "Certificate"),
        },
    }
}

pub(crate) fn judge(bind_proxy: &BindProxy, references: &References) -> Result<ValidatedBindProxy, Refusal> {
    let identity = Identity::of(bind_proxy).expect("a stored object");
    validate(bind_proxy, &identity, references, &Defaults::for_test())
}

#[test]
fn every_spec_that_the_api_server_accepts_gives_a_valid_configuration() {
    let mut seen = 0;
    for entry in fs::read_dir(folder()).expect("the accepted cases") {
        let path = entry.expect("a file").path();
        let text = fs::read_to_string(&path).expect("a text");
        // Cases about updates start with the previous object.
        for document in text.split("\n---\n").filter(|document| document.contains("kind: BindProxy")) {
            let bind_proxy = stored(document);
            let validated = judge(&bind_proxy, &all_there(&bind_proxy))
                .unwrap_or_else(|refusal| panic!("{}: {refusal}", path.display()));
            bindproxy_config::review(&validated.configuration.text)
                .unwrap_or_else(|problems| panic!("{}: {problems}", path.display()));
            assert_eq!(validated.warnings, Vec::<String>::new(), "{}", path.display());
            build(&validated).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            seen += 1;
        }
    }
    assert!(seen >= 25, "only {seen} cases were found");
}

const MINIMAL: &str = "
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - name: dc1
    host: dc1.corp.example
    tls: {ca: {kind: ConfigMap, name: corp-ca}}
";

#[test]
fn an_unrelated_object_that_has_a_name_that_the_operator_needs_is_reported() {
    let bind_proxy = stored(MINIMAL);
    let mut references = all_there(&bind_proxy);
    references.foreign.push(Foreign { kind: "Service", name: "corp".to_owned(), owner: None });
    let refusal = judge(&bind_proxy, &references).expect_err("a foreign Service");
    assert_eq!(refusal.reason, RefusalReason::ConflictingOwner);
    assert_eq!(
        refusal.message,
        "Service mail/corp exists and was not created by the operator; delete it, or give this BindProxy another name"
    );
}

#[test]
fn a_missing_config_map_or_key_is_reported() {
    let bind_proxy = stored(MINIMAL);
    let mut references = all_there(&bind_proxy);
    references.config_maps.insert("corp-ca".to_owned(), vec!["bundle.pem".to_owned()]);
    let refusal = judge(&bind_proxy, &references).expect_err("a missing key");
    assert_eq!(refusal.reason, RefusalReason::ReferenceNotFound);
    assert_eq!(
        refusal.message,
        "upstreams[dc1].tls.ca: ConfigMap corp-ca has no key ca.crt (it has bundle.pem); correct upstreams[dc1].tls.ca.key"
    );
    references.config_maps.clear();
    let refusal = judge(&bind_proxy, &references).expect_err("a missing ConfigMap");
    assert_eq!(
        refusal.message,
        "upstreams[dc1].tls.ca: there is no ConfigMap corp-ca in this namespace; create it, or correct upstreams[dc1].tls.ca.name"
    );
}

#[test]
fn the_when_down_option_is_rendered_in_the_configuration_and_does_not_require_health_checks() {
    use bindproxy_config::WhenDown;

    for (name, when_down) in [("Refuse", WhenDown::Refuse), ("Answer", WhenDown::Answer)] {
        let bind_proxy = stored(&format!(
            "{MINIMAL}  listeners: [{{name: ldap, port: 389, whenDown: {name}}}]\n  \
             upstreamPolicy: {{healthCheck: {{enabled: false}}}}\n"
        ));
        let validated = judge(&bind_proxy, &all_there(&bind_proxy)).expect("usable");
        let reviewed = bindproxy_config::review(&validated.configuration.text).expect("a good configuration");
        assert_eq!(reviewed.config.listeners[0].when_down, Some(when_down));
    }
}

#[test]
fn an_empty_list_in_the_spec_field_named_elsewhere_is_omitted_from_the_configuration() {
    let text = |places: &str| {
        let bind_proxy = stored(&format!("{MINIMAL}  directory: {{}}\n  elsewhere: {places}\n"));
        judge(&bind_proxy, &all_there(&bind_proxy)).expect("usable").configuration.text
    };
    assert!(!text("[]").contains("elsewhere"), "pods of earlier releases would reject it");
    let reviewed = bindproxy_config::review(&text("[{name: Wi-Fi, hint: 'grep {login} x'}]")).expect("a configuration");
    let place = bindproxy_config::Place { name: "Wi-Fi".to_owned(), hint: Some("grep {login} x".to_owned()) };
    assert_eq!(reviewed.config.elsewhere, [place]);
}

#[test]
fn a_pinned_certificate_is_mounted_at_the_path_in_the_configuration() {
    let pinned = "pinnedCertificate: {kind: Secret, name: dc1-tls, key: tls.crt}";
    let bind_proxy = stored(&MINIMAL.replace("ca: {kind: ConfigMap, name: corp-ca}", pinned));
    let validated = judge(&bind_proxy, &all_there(&bind_proxy)).expect("usable");
    let reviewed = bindproxy_config::review(&validated.configuration.text).expect("a good configuration");
    let tls = &reviewed.config.upstreams[0].tls;
    let mount = validated.mounts.iter().find(|mount| mount.volume == "upstream-pinned-dc1").expect("a volume");
    assert_eq!(mount.source, MountSource::Secret("dc1-tls".to_owned()));
    let [(key, file)] = &mount.items[..] else { panic!("{mount:?}") };
    assert_eq!(key, "tls.crt");
    assert_eq!(tls.pinned_certificate_file, Some(Path::new(&mount.folder).join(file)));
    assert_eq!(tls.ca_file, None);
}

#[test]
fn the_service_accounts_secret_is_mounted_at_the_paths_in_the_configuration() {
    let mut bind_proxy = stored(MINIMAL);
    bind_proxy.spec.directory =
        serde_json::from_value(json!({"credentialsSecretRef": {"name": "corp-reader"}})).expect("directory");
    let validated = judge(&bind_proxy, &all_there(&bind_proxy)).expect("usable");
    let directory =
        bindproxy_config::review(&validated.configuration.text).expect("a good configuration").config.directory;
    let directory = directory.expect("a reader account");
    let mount = validated.mounts.iter().find(|mount| mount.volume == "directory").expect("a volume");
    assert_eq!(mount.source, MountSource::Secret("corp-reader".to_owned()));
    let file = |key: &str| {
        let (_, file) = mount.items.iter().find(|(item, _)| item == key).expect("a key of the Secret");
        Some(Path::new(&mount.folder).join(file))
    };
    assert_eq!((directory.bind_dn_file, directory.password_file), (file("username"), file("password")));
}

#[test]
fn a_spec_that_uses_cert_manager_is_rejected_if_it_is_not_installed() {
    let mut bind_proxy = stored(MINIMAL);
    bind_proxy.spec.server_tls =
        serde_json::from_value(json!({"certManager": {"issuerRef": {"name": "corp-ca"}}})).expect("serverTLS");
    let mut references = all_there(&bind_proxy);
    let certificate = judge(&bind_proxy, &references).expect("usable").certificate.expect("a certificate");
    let full = ["corp.mail.svc.cluster.local", "*.corp-peers.mail.svc.cluster.local"];
    assert_eq!(
        certificate.dns_names,
        ["corp", "corp.mail", "corp.mail.svc", full[0], "*.corp-peers.mail.svc", full[1]]
    );
    references.kinds.certificate = None;
    let refusal = judge(&bind_proxy, &references).expect_err("no cert-manager");
    assert_eq!(refusal.reason, RefusalReason::CertManagerMissing);

    // If the operator has no permission for Certificates, it must not advise to install cert-manager.
    let defaults = Defaults { withheld_rights: vec![Right::CertManager], ..Defaults::for_test() };
    let identity = Identity::of(&bind_proxy).expect("a stored object");
    let refusal = validate(&bind_proxy, &identity, &references, &defaults).expect_err("no right");
    assert_eq!(refusal.reason, RefusalReason::PermissionDenied);
    assert!(
        refusal.message.contains("serverTLS.secretRef") && refusal.message.contains("rbac.certManager"),
        "{refusal}"
    );
}

#[test]
fn a_configuration_that_the_proxy_rejects_is_an_invalid_spec_and_names_the_spec_field() {
    let mut bind_proxy = stored(MINIMAL);
    // As if it had been stored before the CRD had a rule against it.
    bind_proxy.spec.cache.first_ttl_seconds = 2000;
    let refusal = judge(&bind_proxy, &all_there(&bind_proxy)).expect_err("a life longer than the longest");
    assert_eq!(refusal.reason, RefusalReason::InvalidSpec);
    assert!(refusal.message.starts_with("spec.cache.firstTTLSeconds: 2000 is above ttlSeconds"), "{refusal}");
}

#[test]
fn only_options_that_pods_cannot_reload_change_the_hash_that_triggers_a_restart() {
    let hashes = |change: &dyn Fn(&mut BindProxy)| {
        let mut bind_proxy = stored(MINIMAL);
        change(&mut bind_proxy);
        let configuration = judge(&bind_proxy, &all_there(&bind_proxy)).expect("usable").configuration;
        (configuration.hash, configuration.restart_hash)
    };
    let (hash, restart) = hashes(&|_| {});
    let (hot, same) = hashes(&|changed| changed.spec.cache.ttl_seconds = 600);
    assert_ne!(hot, hash);
    assert_eq!(same, restart);
    let (_, other) = hashes(&|changed| {
        changed.spec.listeners = serde_saphyr::from_str("[{name: ldaps, port: 1636, tls: LDAPS}]").unwrap()
    });
    assert_ne!(other, restart);
    let (unchanged, _) = hashes(&|changed| changed.spec.replicas = 7);
    assert_eq!(unchanged, hash, "pods need not know how many they are");
}

#[test]
fn every_search_cache_field_is_rendered_in_the_configuration() {
    let bind_proxy = stored(&fs::read_to_string(folder().join("search-cache.yaml")).unwrap());
    let text = judge(&bind_proxy, &all_there(&bind_proxy)).expect("usable").configuration.text;
    let config = bindproxy_config::review(&text).unwrap().config;
    assert_eq!(json!(config.search_cache), json!(bind_proxy.spec.search_cache));
}

#[test]
fn setting_limits_explicitly_changes_the_configuration_hash_but_does_not_restart_pods() {
    let configuration =
        |bind_proxy: &BindProxy| judge(bind_proxy, &all_there(bind_proxy)).expect("usable").configuration;
    let mut bind_proxy = stored(MINIMAL);
    let without = configuration(&bind_proxy);
    bind_proxy.spec.limits.max_message_bytes = Some(1 << 20);
    bind_proxy.spec.limits.idle_timeout_seconds = Some(900);
    let with = configuration(&bind_proxy);
    assert_ne!(without.hash, with.hash);
    assert_eq!(with.restart_hash, without.restart_hash);
}

/// The API server fills in the defaults of its definition, which may be newer than the operator.
#[test]
fn unknown_fields_in_the_types_shared_with_the_configuration_are_ignored() {
    let spec = r#"
        upstreams: [{name: dc, discover: {srv: _ldap._tcp.corp.example, later: 1}}]
        upstreamPolicy: {healthCheck: {later: 1}}
        cache: {verdicts: {later: 1}}
        searchCache: {rules: [{name: groups, base: "dc=corp", later: 1}], later: 1}
        directory: {people: {later: 1}}
        lockoutPolicy: {maxFailures: 5, windowSeconds: 0, lockoutSeconds: 0, later: 1}
        softLockout: {later: 1}
        spraying: {later: 1}
        sources: [{cidr: 10.0.0.0/8, name: Office, later: 1}]
        applications: [{name: Wiki, listeners: [ldaps], later: 1}]
        elsewhere: [{name: Wi-Fi, later: 1}]
        statusPage:
          login: {viewers: "(uid=*)", later: 1}
          proxyLogin: {userHeader: X-User, trustedCIDRs: [10.0.0.5/32], later: 1}
    "#;
    serde_saphyr::from_str::<bindproxy_operator::crd::BindProxySpec>(spec).unwrap();
}
