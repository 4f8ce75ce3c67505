//! Upgrades the operator of the previous release under running sidecars, and applies again a Kustomize folder that was
//! written for that release.

use serde_json::Value;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::{RELEASE, SYSTEM};
use bindproxy_tests::kubernetes::kubectl::{kubectl, must};
use bindproxy_tests::kubernetes::{Namespace, figures, released};
use bindproxy_tests::programs;
use bindproxy_tests::releases::{self, Release};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;

use super::wiki::{Setup, Wiki};
use super::{FIRST_MEETING_WITHIN, refused, replace_pods};
use crate::without_others::going_live::directory::PASSWORD;
use crate::without_others::going_live::intranet::{log_in, logins_during};
use crate::without_others::helm_release::{Helm, changing_the_release, chart};

/// Kustomize renames this Secret in the Deployment, but not in the BindProxy.
const GENERATED_SECRET: &str = "secretGenerator:
- name: wiki-reader
  files: [password=reader.password]
  literals: ['username=cn=bindproxy,ou=services,dc=example,dc=org']
";

#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "history", lacks = "own_cluster", lacks = "injection"),
    ignore = "takes minutes, and needs the history of git and our own cluster, which must inject: make e2e-full"
)]
fn a_sidecar_patch_saved_by_the_previous_release_works_after_an_upgrade_and_in_a_new_namespace() {
    let release = releases::previous();
    let plugin = release.plugin();
    changing_the_release("sidecars-saved", |namespace| {
        install(release);
        let second = Namespace::create(namespace.cluster(), "sidecars-second");
        let mut wiki = Wiki::new(namespace, Setup::Inject);
        wiki.plugin = plugin;
        wiki.run_apache();
        wiki.keep_only_the_application(3);
        wiki.run("kubectl create configmap ldap-ca");
        wiki.run("kubectl apply -f bindproxy.yaml");
        wiki.run(">sidecar.yaml");
        wiki.folder.write("kustomization.yaml", wiki.page.take("yaml", "patches:") + GENERATED_SECRET);
        apply_the_folder(&wiki, "before");
        upgrade(&wiki, release);
        wiki.plugin = programs::plugin();

        must(&["delete", "namespace", namespace.name(), "--timeout=5m"]);
        must(&["create", "namespace", namespace.name()]);
        for (place, phone) in [(namespace, "rebuilt"), (&second, "second")] {
            wiki.namespace = place;
            wiki.prepare_for_apache();
            wiki.run("kubectl create configmap ldap-ca");
            apply_the_folder(&wiki, phone);
            assert!(wiki.pods().iter().all(released::runs_earlier_release));
            place.proxies("wiki").reason("Progressing", "False", "SidecarOutdated");
        }
        loads_a_change(&wiki);

        wiki.namespace = namespace;
        wiki.run(">sidecar.yaml");
        wiki.shell("kubectl delete deployment/wiki");
        wiki.namespace = &second;
        apply_the_folder(&wiki, "saved-again");
        second.proxies("wiki").reason("Progressing", "False", "Complete");
        second.delete();
        expect_no_new_rights(namespace);
    });
}

fn install(release: Release) {
    released::load_proxy(release);
    released::load_operator(release);
    Helm::Four.must(&["uninstall", RELEASE, "--namespace", SYSTEM, "--wait"]);
    let scratch = Scratch::new("charts");
    let tags = format!("image.tag={release},proxyImage.tag={release}");
    let values = ["--force-conflicts", "--set-string", &tags, "--set", "sidecarInjection.enabled=true"];
    Helm::Four.release("install", &released::chart(release, &scratch), &values);
}

/// Expects that logins work, and that the old password of a new user reaches the directory once.
fn apply_the_folder(wiki: &Wiki<'_>, phone: &str) {
    wiki.shell("kubectl apply -k .");
    wiki.wait_until_whole(FIRST_MEETING_WITHIN);
    wiki.namespace.proxies("wiki").condition("Ready", "True");
    wiki.namespace.proxies("wiki").condition("LockoutSafe", "True");
    wiki.shell("kubectl bindproxy explain alice");
    let urls = wiki.urls();
    assert_eq!(log_in(&urls, "alice", PASSWORD), ["200"; 3]);

    let slapd = &wiki.directory.slapd;
    slapd.add_user(phone, PASSWORD);
    let entries = || wiki.pods().iter().map(|pod| pod.metric("bindproxy_cache_entries", &[])).collect::<Vec<_>>();
    let before = entries();
    // Try one pod first, so that the others learn the failure by gossip. On a busy machine, their requests to the
    // coordinating member could time out, and each would forward the bind.
    refused(&urls[..1], phone, "stale");
    wiki.namespace.until("all pods to know the password", PATIENCE, || {
        entries().iter().zip(&before).all(|(now, before)| now > before).then_some(())
    });
    refused(&urls, phone, "stale");
    assert_eq!((slapd.failures(&Slapd::dn(phone)), slapd.binds(&Slapd::dn(phone))), (1, 1), "{phone}");
}

/// Upgrades the operator while Alice logs in to two applications: one whose sidecar was added by a patch, and one whose
/// sidecar is injected by label with a pinned image.
fn upgrade(patched: &Wiki<'_>, release: Release) {
    let namespace = Namespace::create(patched.namespace.cluster(), "sidecars-pinned");
    let mut labeled = Wiki::new(&namespace, Setup::Label);
    labeled.shell(&format!("echo '  image: {{tag: \"{release}\"}}' >>bindproxy.yaml"));
    replace_pods(&mut labeled, &[]);
    let both = [patched, &labeled];
    let containers = "jsonpath={.items[*].status['initContainerStatuses','containerStatuses'][*].containerID}";
    let running = || both.map(|wiki| wiki.namespace.must(&["get", "pods", "-l", "app=wiki", "-o", containers]));
    let before = running();
    assert!(before.iter().all(|ids| ids.matches("://").count() == 6), "{before:?}");

    let logins = logins_during(&both.map(Wiki::service), || {
        Helm::Four.release("upgrade", &chart(), &["--reset-then-reuse-values"]);
        // This condition shows that the new operator is running, because only the new operator has a different default
        // image.
        patched.namespace.proxies("wiki").reason("Progressing", "False", "SidecarOutdated");
        for (wiki, progress) in both.into_iter().zip(["SidecarOutdated", "Complete"]) {
            let proxies = wiki.namespace.proxies("wiki");
            assert_eq!(proxies.condition_now("Ready").unwrap().status, "True");
            loads_a_change(wiki);
            proxies.reason("Progressing", "False", progress);
        }
    });
    figures::record("sidecars: logins during the upgrade of the operator", logins.len() as f64, "");
    assert!(logins.iter().all(|status| status == "200"), "{logins:?}");
    assert_eq!(running(), before);
    namespace.delete();
}

fn loads_a_change(wiki: &Wiki<'_>) {
    let proxies = wiki.namespace.proxies("wiki");
    let hashes = || wiki.pods().iter().map(|pod| pod.statusz()["configHash"].clone()).collect::<Vec<Value>>();
    let before = hashes();
    proxies.patch("spec: {cache: {ttlSeconds: 1000}}");
    proxies.condition("Ready", "True");
    assert!(hashes().iter().all(|hash| !before.contains(hash)));
}

fn expect_no_new_rights(namespace: &Namespace) {
    let operator = format!("--as=system:serviceaccount:{SYSTEM}:{RELEASE}");
    let may = |verb, kind| kubectl(&["auth", "can-i", verb, kind, "-n", namespace.name(), &operator]).output;
    assert_eq!(may("create", "configmaps").trim(), "yes");
    for verb in ["get", "list", "watch"] {
        assert_eq!(may(verb, "secrets").trim(), "no", "{verb}");
    }
    for kind in ["deployments", "replicasets", "daemonsets", "jobs", "cronjobs"] {
        for verb in ["patch", "update"] {
            assert_eq!(may(verb, kind).trim(), "no", "{verb} {kind}");
        }
    }
}
