//! The certificate that the operator issues.

pub(crate) mod site;

use std::net::TcpStream;
use std::time::Duration;

use bindproxy_tests::certificates::Signer;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::{figures, with_namespace};
use bindproxy_tests::slapd::Slapd;

use self::site::Site;
use crate::without_others::going_live::directory::PASSWORD;
use crate::without_others::going_live::intranet::{self, log_in, logins_during};
use crate::without_others::going_live::page::Page;
use crate::without_others::sidecars::wiki::shell;

const LOGIN: &str = "uid=alice";

#[test]
#[cfg_attr(lacks = "own_cluster", ignore = "needs a cluster that was started here")]
fn the_bind_proxy_from_the_readme_serves_only_verified_ldaps() {
    with_namespace("tls-default", |namespace| {
        let site = Site::new(namespace);
        let proxies = site.apply("");
        site.expect_working();
        let url = format!("ldaps://corp.{}.svc:636", namespace.name());
        assert_eq!(proxies.status().endpoints, [url.as_str()]);
        let ca = shell(namespace, &site.folder, "kubectl bindproxy ca");
        assert_eq!(Some(&ca), site.published().as_ref());
        let status = shell(namespace, &site.folder, "kubectl bindproxy status");
        assert!(status.contains(&url) && status.contains("ConfigMap corp-server-ca"), "{status}");
        let service = proxies.service(636);
        assert!(!site.can_log_in(service, &Signer::new("other").pem()));
        for closed in [proxies.service_address(389), proxies.pod(0).address(3389)] {
            assert!(TcpStream::connect_timeout(&closed, Duration::from_secs(1)).is_err(), "{closed}");
        }
        intranet::deploy(namespace, &url, &ca);
        let apache = intranet::pods(namespace);
        let traffic = site.traffic_during(|| {
            assert!(site.can_log_in(service, &ca));
            assert_eq!(log_in(&apache, "alice", PASSWORD), ["200"; 3]);
        });
        assert!(traffic.contains(".3636: ") && !traffic.contains(LOGIN) && !traffic.contains(PASSWORD));
    });
}

#[test]
fn ldaps_works_again_after_deleting_the_ca_config_map_the_bind_proxy_or_the_secret() {
    with_namespace("tls-deleted", |namespace| {
        let site = Site::new(namespace);
        let small = || {
            let proxies = site.apply("drain: {preStopSeconds: 0}");
            proxies.scale(1);
            site.expect_working();
            proxies
        };
        let proxies = small();
        let first = site.published().unwrap();
        namespace.must(&["delete", "configmap/corp-server-ca"]);
        assert_eq!(proxies.until("the ConfigMap", PATIENCE, || site.published()), first);
        namespace.must(&["delete", "--cascade=foreground", "bindproxy/corp"]);
        small();
        assert_eq!(site.published().unwrap(), first);

        let delete_secret = || namespace.must(&["delete", &format!("secret/corp-server-{}", site.state().serving)]);
        delete_secret();
        let message = proxies.reason("CertificatesValid", "False", "SecretMissing").message;
        assert!(site.can_log_in(proxies.pod(0).address(3636), &first));
        shell(namespace, &site.folder, message.split('`').nth(1).unwrap());
        site.expect_working();

        let second = site.state().serving;
        delete_secret();
        proxies.pod(0).delete();
        proxies.until("another certificate", PATIENCE, || (site.state().serving != second).then_some(()));
        site.expect_working();
    });
}

#[test]
#[cfg_attr(any(not(e2e_full), lacks = "own_cluster"), ignore = "takes minutes on our own cluster: make e2e-full")]
fn migrating_from_cleartext_and_rotating_the_ca_lose_no_login() {
    with_namespace("tls-rotation", |namespace| {
        let site = Site::new(namespace);
        let page = Page::read("docs/operations-kubernetes.md", vec![("-n mail ", String::new())]);
        let type_in = |commands: &str| shell(namespace, &site.folder, commands);
        let proxies = site.apply("listeners: [{name: ldap, port: 389, tls: Disabled}]");
        proxies.ready();
        proxies.service(389);
        let service = [intranet::deploy(namespace, "ldap://corp:389", &site.directory.ca())];
        let apache = intranet::pods(namespace);
        let traffic = site.traffic_during(|| assert_eq!(log_in(&apache, "alice", PASSWORD), ["200"; 3]));
        assert!(traffic.contains(LOGIN) && traffic.contains(PASSWORD), "the capture would show a password");
        let old_password = || assert_eq!(log_in(&service, "hanna", "stale"), ["401"]);
        old_password();
        let restart_apache = || {
            namespace.config_map("intranet-ca", &[("ca.crt", &site.published().unwrap())]);
            type_in(
                "kubectl set env deployment/intranet LDAP_SERVER=ldaps://corp:636 RESTART=$RANDOM$RANDOM
                 kubectl rollout status deployment/intranet --timeout=5m",
            );
            namespace.until("the end of the old pods", PATIENCE, || {
                (namespace.must(&["get", "pods", "-l", "app=intranet", "-o", "name"]).lines().count() == 3)
                    .then_some(())
            });
        };
        let settle = || {
            proxies.reason("Progressing", "False", "Complete");
            site.expect_working();
            old_password();
        };
        let migration = logins_during(&service, || {
            let both = page.take("yaml", "{name: ldap, port: 389, tls: Disabled}");
            proxies.patch(&if both.starts_with("spec:") {
                both
            } else {
                format!("spec:\n  {}", both.replace('\n', "\n  "))
            });
            settle();
            restart_apache();
            proxies.patch("spec: {listeners: [{name: ldaps, port: 636, tls: LDAPS}]}");
            settle();
        });
        let (first, pods) = (site.published().unwrap(), proxies.incarnations());
        let rotation = logins_during(&service, || {
            type_in(&page.take("sh", "renew-certificate"));
            type_in(&page.take("sh", "--timeout=1m"));
            proxies.reason("CertificatesValid", "True", "RotationPending");
            restart_apache();
            assert_eq!(proxies.incarnations(), pods, "no pod serves the new CA yet");
            type_in(&page.take("sh", "serve-certificate"));
            settle();
        });
        assert!(!site.can_log_in(proxies.service(636), &first));
        for (what, logins) in [("the migration to LDAPS", migration), ("the rotation of the CA", rotation)] {
            figures::record(&format!("logins at Apache during {what}"), logins.len() as f64, "");
            assert!(logins.iter().all(|status| status == "200"), "{what}: {logins:?}");
        }
        assert_eq!(site.directory.slapd.refused_binds(&Slapd::dn("hanna")), 1);
    });
}
