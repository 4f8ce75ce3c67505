//! Starts proxies, either in this process or as separate processes.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use bindproxy::config;
use bindproxy::server::Server;
use bindproxy_status::PodStatus;
use bindproxy_testkit::certificates::{self, Signer};
use bindproxy_testkit::environment;
use bindproxy_testkit::scrape::get;
use bindproxy_testkit::scratch::Scratch;

/// Writes what a member of the cluster `mail/corp` needs: `ca.crt`, `member.crt`, `member.key` and `hash.key`.
pub(crate) fn furnish(folder: &Scratch) {
    let authority = Signer::new("members");
    folder.write("ca.crt", authority.pem());
    authority.sign(&certificates::until(2099, certificates::member("mail/corp"))).write(folder.path(), "member");
    folder.write("hash.key", (1..=32).collect::<Vec<u8>>());
}

/// A proxy in this process.
pub(crate) fn start(path: &Path) -> Server {
    let loaded = config::load(path).unwrap_or_else(|problems| panic!("{problems}"));
    Server::start(&loaded, 1, None).unwrap()
}

/// The program, with none of the variables of whoever runs the tests.
pub(crate) fn program() -> Command {
    environment::isolated(env!("CARGO_BIN_EXE_bindproxy"))
}

pub(crate) fn status(admin: SocketAddr) -> PodStatus {
    let (code, body) = get(admin, "/statusz").expect("an answer");
    assert_eq!(code, 200, "{body}");
    serde_json::from_str(&body).unwrap_or_else(|error| panic!("{error}: {body}"))
}
