//! `kubectl bindproxy` for a user who has only the permissions in `deploy/examples/kubernetes/plugin-rights.yaml`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use k8s_openapi::api::core::v1::Secret;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::cluster::repository;
use bindproxy_tests::kubernetes::kubectl::{Answer, kubectl, must, plugin};
use bindproxy_tests::kubernetes::{Namespace, Upstream, with_namespace};
use bindproxy_tests::odd_certificates::{SELF_SIGNED, expired, with_certificate};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Settings;

pub(crate) struct Helpdesk<'n> {
    namespace: &'n Namespace,
    kubeconfig: PathBuf,
    _scratch: Scratch,
}

impl<'n> Helpdesk<'n> {
    pub(crate) fn of(namespace: &'n Namespace) -> Self {
        let rights = std::fs::read_to_string(repository().join("deploy/examples/kubernetes/plugin-rights.yaml"));
        namespace.apply(&rights.expect("the example"));
        assert!(namespace.kubectl(&["create", "serviceaccount", "helpdesk"]).done);
        let user = format!("--serviceaccount={}:helpdesk", namespace.name());
        assert!(namespace.kubectl(&["create", "rolebinding", "helpdesk", "--role=bindproxy-plugin", &user]).done);
        let token = namespace.kubectl(&["create", "token", "helpdesk"]).output;

        let scratch = Scratch::new("helpdesk");
        let kubeconfig = scratch.write("kubeconfig", must(&["config", "view", "--raw", "--minify", "--flatten"]));
        let with = |arguments: &[&str]| {
            let file = format!("--kubeconfig={}", kubeconfig.display());
            let answer = kubectl(&[&[file.as_str(), "config"], arguments].concat());
            assert!(answer.done, "{}", answer.errors);
            answer.output
        };
        with(&["set-credentials", "helpdesk", &format!("--token={}", token.trim())]);
        with(&["set-context", "--current", "--user=helpdesk", &format!("--namespace={}", namespace.name())]);
        let shown = with(&["view", "--minify", "-o", "jsonpath={.contexts[0].context.user}"]);
        assert_eq!(shown, "helpdesk");
        Self { namespace, kubeconfig, _scratch: scratch }
    }

    pub(crate) fn asks(&self, arguments: &[&str]) -> Answer {
        let answer = plugin(&self.kubeconfig, arguments);
        println!("$ kubectl bindproxy {}\n{}{}", arguments.join(" "), answer.output, answer.errors);
        answer
    }

    fn told(&self, arguments: &[&str]) -> String {
        let answer = self.asks(arguments);
        assert!(answer.done, "{arguments:?} in {}: {}{}", self.namespace.name(), answer.output, answer.errors);
        answer.output
    }
}

#[test]
fn every_plugin_command_works_with_the_documented_rights_and_the_support_bundle_has_no_names() {
    with_namespace("plugin", |namespace| {
        let directory = Upstream::shared();
        let spec = format!(
            "replicas: 2\nlogging: {{level: debug, redactDNs: false}}\nupstreams: [{}]",
            directory.clear("dc1")
        );
        let proxies = namespace.bind_proxy("corp", &spec);
        proxies.ready();
        proxies.condition("UpstreamsHealthy", "True");
        let helpdesk = Helpdesk::of(namespace);
        let user = directory.slapd.add_user("plugin-alice", "right");
        // A name is listed only once it is known not to be a password.
        assert_eq!(login(proxies.addresses()[0], &user, "right"), Outcome::Code(0));
        proxies.teach(&user, "stale-s3cret");
        let pods = proxies.addresses();
        for pod in pods.iter().chain(&pods) {
            assert_eq!(login(*pod, &user, "stale-s3cret"), Outcome::Code(49));
        }

        let line = format!("{}/corp  Ready      2/2 pods  1/1 directories\n", namespace.name());
        let status = helpdesk.told(&["status"]);
        assert!(status.starts_with(&line) && status.contains("  7 days: "), "{status}");
        assert!(helpdesk.told(&["report"]).contains("REFUSED HERE"));
        assert!(helpdesk.told(&["offenders"]).contains("plugin-alice"));
        assert!(!helpdesk.told(&["offenders", "--locked"]).is_empty());
        assert!(helpdesk.told(&["sprays"]).starts_with("Password spraying detection is disabled"));
        assert!(helpdesk.told(&["explain", &user]).contains("plugin-alice"));
        assert!(helpdesk.told(&["check"]).contains("ok    dc1 ("));
        assert!(helpdesk.told(&["flush", &user, "--proxy", "corp"]).contains("corp-0, corp-1"));
        assert_eq!(login(pods[0], &user, "stale-s3cret"), Outcome::Code(49));
        assert_eq!(directory.slapd.failures(&user), 2, "the pods had forgotten");
        let other = directory.slapd.add_user("plugin-bob", "right");
        proxies.teach(&other, "old");
        let started = helpdesk.told(&["bypass", "--for", "10m"]);
        assert!(
            started.contains("corp-0, corp-1") && started.contains("`kubectl bindproxy bypass --end`"),
            "{started}"
        );
        assert_eq!(login(pods[1], &other, "old"), Outcome::Code(49));
        assert!(helpdesk.told(&["bypass", "--end"]).contains("The bypass has ended"));
        assert_eq!(login(pods[1], &other, "old"), Outcome::Code(49));
        assert_eq!(directory.slapd.failures(&other), 2, "one before the bypass, and one during it");

        let scratch = Scratch::new("bundle");
        let file = scratch.join("report.txt");
        helpdesk.told(&["report", "--bundle", file.to_str().expect("UTF-8")]);
        let bundle = std::fs::read_to_string(&file).expect("the bundle");
        assert!(proxies.pod(0).log().contains("plugin-alice"), "the log itself has names");
        for part in ["ok    Ready", "==== /statusz of corp-1", "==== log of corp-0", "bind answered by the directory"] {
            assert!(bundle.contains(part), "{part} in\n{bundle}");
        }
        assert!(!bundle.contains("cannot be read"), "{bundle}");
        assert!(!bundle.contains("plugin-alice") && !bundle.contains("s3cret"), "{bundle}");
        for secret in namespace.list::<Secret>() {
            let values: BTreeMap<_, _> = secret.data.unwrap_or_default();
            for value in values.values().filter_map(|value| std::str::from_utf8(&value.0).ok()) {
                assert!(!bundle.contains(value.trim()), "a Secret in\n{bundle}");
            }
        }

        let refused = helpdesk.asks(&["status", "-n", "kube-system"]);
        assert!(!refused.done && refused.errors.contains("cannot be listed: pods is forbidden"), "{}", refused.errors);
    });
}

#[test]
fn with_a_wrong_ca_the_servers_are_never_reported_healthy_and_status_says_why() {
    with_namespace("plugin-ca", |namespace| {
        let scratch = Scratch::new("authority");
        let other = std::fs::read_to_string(&Authority::new(&scratch.join("tls")).ca_file).expect("its certificate");
        namespace.config_map("other", &[("ca.crt", &other)]);
        let spec = format!("replicas: 1\nupstreams: [{}]", Upstream::shared().ldaps("dc1", "other"));
        let proxies = namespace.bind_proxy("corp", &spec);
        proxies.until("the server to be down", PATIENCE, || {
            let healthy = proxies.condition_now("UpstreamsHealthy")?;
            assert_ne!(healthy.status, "True", "{}", healthy.message);
            (healthy.reason == "TLSVerifyFailed").then_some(())
        });
        proxies.reason("Ready", "False", "DirectoryNotReached");
        let status = Helpdesk::of(namespace).asks(&["status"]).output;
        assert!(
            status.contains("DirectoryNotReached") && status.contains("UpstreamsHealthy=False/TLSVerifyFailed: dc1"),
            "{status}"
        );
    });
}

/// Covers the configuration mistakes that show when connecting to a directory server. Each upstream of the BindProxy
/// has a different one.
#[test]
fn the_check_command_names_each_mistake_and_the_field_that_corrects_it() {
    with_namespace("plugin-check", |namespace| {
        let mut directory = Upstream::start(Settings::default());
        let (plain, secure) = (directory.address(), directory.secure_address());
        namespace.config_map("directories", &[("ca.crt", &directory.ca())]);
        let ca = "ca: {kind: ConfigMap, name: directories}";
        let upstream = |name: &str, host: &str, port: u16, tls: &str| {
            format!("{{name: {name}, host: {host}, port: {port}, insecureAllowCleartext: true, tls: {{{tls}}}}}")
        };
        let host = plain.ip().to_string();
        let mistakes = [
            upstream("no-ca", &host, secure.port(), "mode: LDAPS"),
            upstream("plain-port", &host, plain.port(), &format!("mode: LDAPS, {ca}")),
            upstream("ldaps-port", &host, secure.port(), "mode: Disabled"),
            upstream("other-name", &host, secure.port(), &format!("mode: LDAPS, {ca}, serverName: dc7.corp.example")),
            upstream("no-such-host", "dc1.nowhere.invalid", 636, "mode: LDAPS"),
            upstream("good", &host, secure.port(), &format!("mode: LDAPS, {ca}")),
        ];
        let proxies = namespace.bind_proxy("corp", &format!("replicas: 1\nupstreams: [{}]", mistakes.join(", ")));
        proxies.condition("Available", "True");
        let helpdesk = Helpdesk::of(namespace);

        let expect = |expected: &[(&str, &str)]| {
            let answer = helpdesk.asks(&["check"]);
            assert!(!answer.done, "a mistake is a failure");
            for (name, remedy) in expected {
                let line = answer.output.lines().find(|line| line.starts_with(&format!("FAIL  {name} (")));
                let line = line.unwrap_or_else(|| panic!("no line for {name} in\n{}", answer.output));
                assert!(line.contains(remedy), "{remedy} in {line}");
            }
        };
        expect(&[
            ("no-ca", "set tls.ca to"),
            ("plain-port", "tls.mode: StartTLS"),
            ("ldaps-port", "tls.mode: LDAPS"),
            ("other-name", "set tls.serverName to"),
            ("no-such-host", "correct host"),
        ]);
        let script = expired(&directory.slapd);
        with_certificate(&mut directory.slapd, &script);
        expect(&[("good", "renew it")]);
        with_certificate(&mut directory.slapd, SELF_SIGNED);
        expect(&[("good", "set tls.pinnedCertificate to")]);

        // A BindProxy that the operator rejects has no pod to query.
        namespace.bind_proxy("typo", &format!("upstreams: [{}]", directory.ldaps("dc1", "directory")));
        namespace.proxies("typo").condition("Accepted", "False");
        let answer = helpdesk.asks(&["check", "typo"]);
        assert!(answer.output.contains("FAIL  Accepted=False/ReferenceNotFound: "), "{}", answer.output);
        assert!(!answer.done && answer.errors.contains("no pod of the BindProxy typo"), "{}", answer.errors);
    });
}
