//! The injection policies outlive the Helm release.

use bindproxy_tests::kubernetes::cluster::{RELEASE, SYSTEM, cluster};
use bindproxy_tests::kubernetes::kubectl::must;

use super::wiki::{Setup, Wiki};
use super::{FIRST_MEETING_WITHIN, ROLLOUT};
use crate::without_others::going_live::directory::PASSWORD;
use crate::without_others::going_live::intranet::log_in;
use crate::without_others::helm_release::{Helm, POLICIES, changing_the_release, chart};

#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "own_cluster", lacks = "injection"),
    ignore = "takes minutes on our own cluster, which must inject sidecars: make e2e-full"
)]
fn pods_keep_getting_their_sidecar_after_helm_uninstall() {
    changing_the_release("sidecars-uninstall", |namespace| {
        let injection = ["--set", "sidecarInjection.enabled=true"];
        cluster().install(&injection);
        let mut wiki = Wiki::new(namespace, Setup::Label);
        wiki.run_apache();
        wiki.start();
        let expect_logins = || {
            wiki.wait_until_whole(FIRST_MEETING_WITHIN);
            assert_eq!(log_in(&wiki.urls(), "alice", PASSWORD), ["200"; 3]);
        };
        expect_logins();
        Helm::Four.must(&["uninstall", RELEASE, "--namespace", SYSTEM, "--wait"]);
        wiki.shell(ROLLOUT);
        expect_logins();
        Helm::Four.release("install", &chart(), &injection);

        let left = || must(&["get", POLICIES, "-l", &format!("app.kubernetes.io/instance={RELEASE}"), "-o", "name"]);
        cluster().install(&[]);
        assert_ne!(left(), "");
        let delete = wiki.page.take("sh", "mutatingadmissionpolicies");
        wiki.shell(&delete.replace("instance=bindproxy", &format!("instance={RELEASE}")));
        assert_eq!(left(), "");
    });
}
