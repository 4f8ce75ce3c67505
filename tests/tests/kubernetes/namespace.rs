//! A namespace for a test that needs an API server and nothing else.

use std::sync::atomic::{AtomicU32, Ordering};

use bindproxy_tests::kubernetes::cluster::{Shared, shared};
use bindproxy_tests::kubernetes::kubectl::{kubectl, must};

/// A namespace for one test, which is deleted when the test ends.
pub(crate) struct Namespace(pub(crate) String, #[expect(dead_code, reason = "held")] Shared);

impl Namespace {
    pub(crate) fn new(purpose: &str) -> Self {
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        let company = shared();
        let name = format!("{purpose}-{}-{}", std::process::id(), NUMBER.fetch_add(1, Ordering::Relaxed));
        must(&["create", "namespace", &name]);
        Self(name, company)
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        // Delete the objects before the namespace, so that they are also removed on a server where no controller
        // empties namespaces.
        let _gone = kubectl(&["delete", "bindproxies", "--all", "--namespace", &self.0, "--wait=false"]);
        let _gone = kubectl(&["delete", "namespace", &self.0, "--wait=false"]);
    }
}
