//! OpenDJ with the cache alone, and with `directory` and `softLockout`.

mod accounts;
mod init;
mod large_site;
mod maintenance;
mod policies;
mod replication;
mod site;

use std::sync::LazyLock;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::opendj::OpenDj;

use crate::directory::{self, Directory, PASSWORD};

/// An OpenDJ server with the default global ACIs.
static SERVER: LazyLock<OpenDj> = LazyLock::new(|| {
    let server = OpenDj::start();
    for user in directory::users() {
        server.add_user(user, PASSWORD, &[]);
    }
    server
});

crate::stories::tests_at!(&*SERVER);

impl Directory for OpenDj {
    fn endpoint(&self) -> Endpoint {
        OpenDj::endpoint(self)
    }

    fn dn(&self, user: &str) -> String {
        OpenDj::dn(user)
    }

    fn failures(&self, user: &str) -> usize {
        OpenDj::failures(self, &OpenDj::dn(user))
    }
}
