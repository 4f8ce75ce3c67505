//! The status page, as people at the help desk use it, and as others must not.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking, in its helpers too")]

mod answers;
mod blocks;
mod desk;
mod devices;
mod elsewhere;
mod hanging;
mod keyboard;
mod names;
mod phone;
mod rights;
mod samba;
mod sessions;
mod sign_out;
mod spraying;
mod visitor;
mod warnings;

use std::net::SocketAddr;

use bindproxy_tests::ports;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};

/// The password that a device of alice still sends.
const OLD_PASSWORD: &str = "Winter-2024-snow";

const ELSEWHERE: &str = r#"[{name: Wi-Fi, hint: "grep 'Login incorrect.*\\[{login}[]@]' /var/log/freeradius/radius.log"},
    {name: Windows desktops <VDI>}]"#;

struct Fixture {
    slapd: &'static Slapd,
    proxy: Proxy,
    address: SocketAddr,
    /// The DN of a user whose device has an old password.
    alice: String,
}

impl Fixture {
    /// Opens a page for the help desk. `name` makes the people of one test different from those of others.
    fn open(name: &str) -> Self {
        Self::with(name, "login: {viewers: \"(title=help desk)\", flushers: \"(title=administrator)\"}")
    }

    /// `fields` are additional fields of `statusPage`.
    fn with(name: &str, fields: &str) -> Self {
        let slapd = Slapd::shared();
        let address = ports::free_address();
        let proxy = Configuration::in_front_of(&slapd.endpoint())
            .section("directory", "")
            .section("elsewhere", ELSEWHERE)
            .section("statusPage", &format!("address: \"{address}\", {fields}"))
            .start();
        for (person, title) in [("viewer", "help desk"), ("flusher", "administrator"), ("stranger", "clerk")] {
            slapd.add_user_with(&format!("{person}-{name}"), "right", &[("title", title)]);
        }
        let alice = slapd.add_user(&format!("alice-{name}"), "new");
        (0..5).for_each(|_| assert_eq!(login(&proxy.endpoint(), &alice, OLD_PASSWORD), 49));
        assert_eq!(slapd.failures(&alice), 1);
        Self { slapd, proxy, address, alice }
    }

    /// Points the proxy at a port on which nothing listens.
    fn lose_directory(&self) {
        let [open, closed] =
            [self.slapd.endpoint().socket_address(), ports::free_address()].map(|it| format!("port: {}", it.port()));
        self.proxy.write_text(&std::fs::read_to_string(self.proxy.file()).unwrap().replace(&open, &closed));
        self.proxy.reload();
        wait::until_true("the reload", PATIENCE, || try_login(&self.proxy.endpoint(), &self.alice, "new").is_none());
    }

    fn url(&self, path: &str) -> String {
        format!("https://{}{path}", self.address)
    }
}
