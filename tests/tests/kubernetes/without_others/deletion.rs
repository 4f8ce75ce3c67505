//! Scenario 14: deleting a BindProxy needs no operator.

use bindproxy_tests::kubernetes::alone_with_namespace;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::{OPERATOR_PODS, RELEASE, SYSTEM};
use bindproxy_tests::kubernetes::kubectl::{kubectl, must};
use bindproxy_tests::wait;

use crate::deletion::goes;

#[test]
fn a_bind_proxy_can_be_deleted_without_an_operator() {
    alone_with_namespace("deletion-alone", |namespace| {
        let mut away = None;
        goes(namespace, || away = Some(NoOperator::scaled()));
        drop(away);
    });
}

/// Scales the operator to zero until this is dropped.
struct NoOperator;

impl NoOperator {
    fn scaled() -> Self {
        let scaled = Self;
        must(&["scale", "deployment", RELEASE, "--namespace", SYSTEM, "--replicas=0"]);
        wait::until_true("no pod of the operator", PATIENCE, || {
            kubectl(&["get", "pods", "--namespace", SYSTEM, "-o", "name", "--selector", OPERATOR_PODS])
                .output
                .is_empty()
        });
        scaled
    }
}

impl Drop for NoOperator {
    fn drop(&mut self) {
        let scaled = kubectl(&["scale", "deployment", RELEASE, "--namespace", SYSTEM, "--replicas=1"]);
        let there = ["rollout", "status", "deployment", RELEASE, "--namespace", SYSTEM, "--timeout=60s"];
        if !scaled.done || !kubectl(&there).done {
            println!("the operator did not come back: {}", scaled.errors);
        }
    }
}
