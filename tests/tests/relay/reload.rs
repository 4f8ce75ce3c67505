//! After a reload, new clients go to the new relay targets, and connected clients stay where they are.

use bindproxy_tests::ports;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{Greeter, Guest, Relaying, one_relay, visit};

#[test]
fn connected_clients_stay_on_a_target_that_a_reload_removes() {
    let (old, new, front) = (Greeter::start("old"), Greeter::start("new"), ports::free_address());
    let proxy = Relaying::start(&one_relay(front, &[old.address], ""));
    let (mut guest, greeting) = Guest::enter(front).unwrap();
    assert_eq!(greeting, "old 127.0.0.1");
    let other = one_relay(front, &[new.address], "").replace("t0", "replaced");
    proxy.reload(&other, "success");
    assert_eq!(visit(front).unwrap(), "new");
    guest.echo("the old one still answers").unwrap();
    assert_eq!(guest.leave().unwrap(), b"");
    assert_eq!(proxy.metric("bindproxy_relay_target_up", &[]), 1.0, "the series of the old target is gone");
}

#[test]
fn a_relay_source_address_that_this_host_does_not_have_is_refused() {
    let (server, front) = (Greeter::start("server"), ports::free_address());
    let proxy = Relaying::start(&one_relay(front, &[server.address], ""));
    proxy.reload(&one_relay(front, &[server.address], "sourceAddress: 192.0.2.1"), "error");
    wait::until_true("the reason in the log", PATIENCE, || {
        proxy.process.log().contains("relays[0].sourceAddress: 192.0.2.1 cannot be used: ")
    });
    assert_eq!(visit(front).unwrap(), "server", "the configuration from before is in use");
}
