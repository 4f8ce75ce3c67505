//! Fast bind mode, which a client may request only on a connection that has never logged in.

use bindproxy_tests::active_directory::{Account, ActiveDirectory};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request;
use bindproxy_tests::stale_device::login;

#[test]
fn a_new_client_can_ask_for_fast_bind_after_another_has_logged_in() {
    let alice = Account::new("alice", "right");
    let directory = ActiveDirectory::start(std::slice::from_ref(&alice));
    let proxy =
        Configuration::in_front_of(&directory.endpoint()).section("upstreamPolicy", "maxConnections: 1").start();
    for front in [directory.endpoint(), proxy.endpoint()] {
        for _ in 0..2 {
            assert_eq!(login(&front, &alice.dn(), "right"), 0);
            let mut client = front.connect();
            assert_eq!(client.ask(&request::extended("1.2.840.113556.1.4.1781", None)).code(), 0);
            assert_eq!([client.bind(&alice.dn(), "wrong"), client.bind(&alice.dn(), "right")], [49, 0]);
        }
    }
}
