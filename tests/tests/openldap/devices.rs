//! `explain` names the device that guesses, not the user's own device.

use std::process::Command;

use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, binary};
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::login;
use serde_json::Value;

#[test]
fn explain_lists_a_guessing_attacker_and_a_phone_with_an_old_password_separately() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("two-devices", "right");
    let (phone, attacker) = (proxy.endpoint(), proxy.unix());
    assert_eq!(login(&phone, &dn, "right"), 0);
    (0..10).for_each(|_| assert_eq!(login(&phone, &dn, "old"), 49));
    (0..2).for_each(|guess| assert_eq!(login(&attacker, &dn, &format!("guess-{guess}")), 49));

    let explain = |more: &[&str]| {
        let mut command = Command::new(binary());
        process::run(command.args(["explain", &dn, "--admin", &proxy.admin_url()]).args(more))
    };
    let explained: Value = serde_json::from_str(&explain(&["-o", "json"])).unwrap();
    for (device, source, counts) in [(0, "127.0.0.1", [9, 1, 1]), (1, "local", [0, 2, 2])] {
        let device = &explained["devices"][device];
        let shown = ["suppressed", "forwarded", "passwords"].map(|field| device[field].as_u64().unwrap());
        assert_eq!((device["source"].as_str(), shown), (Some(source), counts), "{explained}");
    }
    let text = explain(&[]);
    assert!(text.contains("COMES FROM") && text.contains("127.0.0.1"), "{text}");
}
