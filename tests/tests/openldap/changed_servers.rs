//! A configuration change that replaces the directory servers stays pending until one of the new servers answers.

use std::fs;
use std::net::TcpListener;

use bindproxy::codec::code::SUCCESS;
use bindproxy_tests::certificates::{Authority, Identity};
use bindproxy_tests::ldap::{Endpoint, Security};
use bindproxy_tests::odd_certificates::with_certificate;
use bindproxy_tests::ports;
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd, TlsOffer};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::migration::await_open_port;
use crate::reload_command::{command, expect_to_wait};

fn with_alice(settings: &Settings) -> Slapd {
    let slapd = Slapd::start(settings);
    slapd.add_user("alice", "right");
    slapd
}

fn alice_at(proxy: &Endpoint) -> u32 {
    login(proxy, &Slapd::dn("alice"), "right")
}

fn try_alice_at(proxy: &Endpoint) -> Option<u32> {
    try_login(proxy, &Slapd::dn("alice"), "right")
}

/// Starts a proxy that has reached its server.
fn serving(configuration: &Configuration) -> Proxy {
    let proxy = configuration.start();
    assert_eq!(alice_at(&proxy.endpoint()), SUCCESS);
    proxy
}

fn nowhere() -> Configuration {
    Configuration::in_front_of(&Endpoint::tcp(ports::free_address()))
}

fn wait_until_rejected(proxy: &Proxy) {
    proxy.wait_for_gauge("bindproxy_config_last_reload_successful", &[], 0.0);
}

fn wait_until_applied(proxy: &Proxy) {
    proxy.wait_for_metric("bindproxy_config_reloads_total", &[("result", "success")], 1.0);
}

fn files_of(Identity { certificate_file, key_file }: &Identity) -> String {
    format!("certificateFile: {certificate_file:?}, keyFile: {key_file:?}")
}

#[test]
fn logins_keep_working_after_a_reload_with_a_mistake_in_any_upstream_field() {
    let slapd = with_alice(&Settings { demands_certificates: true, tls: TlsOffer::Version12, ..Settings::default() });
    let folder = Scratch::new("stranger");
    let foreign = Authority::new(folder.path());
    let port = format!("port: {}", slapd.ldaps().socket_address().port());
    let ca = format!("caFile: {:?}, ", slapd.authority().ca_file);
    let client = files_of(&slapd.authority().client("proxy", "a proxy"));
    let right = format!("host: 127.0.0.1, {port}, tls: {{mode: LDAPS, {ca}{client}}}");
    let with = |fields: &str| Configuration::default().written_upstream(&format!("name: dc1, {fields}"));
    let proxy = serving(&with(&right));

    let other_pin = format!("pinnedCertificateFile: {:?}, ", foreign.server("other", &[]).certificate_file);
    for (mistake, told) in [
        (right.replace("127.0.0.1", "127.0.0.2"), "correct host and port"),
        (right.replace(&port, &format!("port: {}", ports::free_address().port())), "correct host and port"),
        (format!("host: 127.0.0.1, {port}"), "tls.mode: LDAPS"),
        (format!("socket: {:?}", folder.join("ldapi")), "correct socket"),
        (right.replace("LDAPS", "StartTLS"), "tls.mode: LDAPS"),
        (right.replace(&ca, ""), "tls.caFile"),
        (right.replace(&ca, &format!("caFile: {:?}, ", foreign.ca_file)), "tls.caFile"),
        (right.replace(&ca, &other_pin), "tls.pinnedCertificateFile"),
        (right.replace("LDAPS", "LDAPS, serverName: dc7.corp.example"), "tls.serverName"),
        (right.replace("LDAPS", "LDAPS, minVersion: TLSv1.3"), "TLS"),
        (right.replace(&client, ""), "tls.certificateFile"),
        (right.replace(&client, &files_of(&foreign.client("proxy", "a proxy"))), "dc1: "),
    ] {
        proxy.write(&with(&mistake));
        expect_to_wait(&proxy, told);
        assert_eq!(alice_at(&proxy.endpoint()), SUCCESS, "{mistake}");
    }
    proxy.write(&with(&right));
    wait_until_applied(&proxy);
}

#[test]
fn a_reloaded_upstream_that_does_not_work_yet_affects_neither_clients_nor_the_service_account() {
    let slapd = with_alice(&Settings::default());
    let readers = [slapd.add_user("reader", "first"), slapd.add_user("next-reader", "second")];
    let files = Scratch::new("reader");
    let password_file = files.write("password", "first");
    let [first, second] = readers.each_ref().map(|dn| format!("bindDN: '{dn}', passwordFile: {password_file:?}"));
    let proxy = serving(&Configuration::in_front_of(&slapd.ldaps()).section("directory", &first));

    let without_ca = Endpoint { ca_file: None, ..slapd.ldaps() };
    let few = "maxConnections: 4, reservedForBinds: 1";
    proxy.write(&Configuration::in_front_of(&without_ca).section("directory", &second).section("upstreamPolicy", few));
    files.write("password", "second");
    expect_to_wait(&proxy, "tls.caFile");

    // Log in as different users, who cannot share a directory connection.
    let mut clients = Vec::new();
    for number in 0..8 {
        let dn = slapd.add_user(&format!("user-{number}"), "right");
        let mut client = proxy.endpoint().connect();
        assert_eq!(client.bind(&dn, "right"), SUCCESS);
        clients.push((client, dn));
    }
    for (client, dn) in &mut clients {
        assert_eq!(client.who_am_i(), format!("dn:{dn}"));
    }
    assert_eq!(proxy.get("/api/v1/check").unwrap().0, 200);
    assert_eq!((slapd.refused_binds(&readers[0]), slapd.binds(&readers[1])), (0, 0));
}

#[test]
fn during_an_outage_a_mistaken_server_change_stays_pending_and_a_working_one_is_applied() {
    let mut old = with_alice(&Settings::default());
    let new = with_alice(&Settings::default());
    let proxy = serving(&Configuration::in_front_of(&old.endpoint()));
    old.stop();
    proxy.write(&nowhere());
    expect_to_wait(&proxy, "cannot connect");
    proxy.write(&Configuration::in_front_of(&new.endpoint()));
    wait_until_applied(&proxy);
    await_open_port(&proxy.endpoint());
    assert_eq!(alice_at(&proxy.endpoint()), SUCCESS);
}

#[test]
fn a_move_to_a_server_that_starts_later_is_applied_automatically_and_logged_once() {
    let old = with_alice(&Settings::default());
    let mut new = with_alice(&Settings::default());
    let proxy = serving(&Configuration::in_front_of(&old.endpoint()));
    new.stop();
    let not_yet_ldap = TcpListener::bind(new.endpoint().socket_address()).unwrap();
    proxy.write(&Configuration::in_front_of(&new.endpoint()));
    for _ in 0..3 {
        drop(next_question(&not_yet_ldap));
        assert_eq!(alice_at(&proxy.endpoint()), SUCCESS);
    }
    drop(not_yet_ldap);
    new.start_again();
    wait_until_applied(&proxy);
    assert_eq!(alice_at(&proxy.endpoint()), SUCCESS);
    assert_eq!(new.binds(&Slapd::dn("alice")), 1);
    assert_eq!(proxy.log().matches("configuration rejected").count(), 1, "{}", proxy.log());
}

fn next_question(server: &TcpListener) -> std::net::TcpStream {
    server.set_nonblocking(true).unwrap();
    wait::until("the proxy's question", PATIENCE, || server.accept().ok()).0
}

#[test]
fn a_new_ca_waits_for_the_servers_new_certificate_while_listener_certificates_reload() {
    replace_the_ca("");
}

#[test]
fn a_new_ca_waits_for_the_servers_new_certificate_even_if_the_configuration_has_a_typo() {
    replace_the_ca("cahce: {}\n");
}

fn replace_the_ca(added_to_file: &str) {
    let mut slapd = with_alice(&Settings::default());
    let files = Scratch::new("ca");
    let ca_file = files.write("directory-ca.crt", fs::read(&slapd.authority().ca_file).unwrap());
    let listeners = slapd.authority().server("listeners", &[]);
    let server = slapd.ldaps().secured(Security::Ldaps, &ca_file);
    let proxy = serving(&Configuration::in_front_of(&server).certificate(&listeners));

    proxy.write_text(&(fs::read_to_string(proxy.file()).unwrap() + added_to_file));
    let next = Authority::new(files.path());
    fs::copy(&next.ca_file, &ca_file).unwrap();
    wait_until_rejected(&proxy);
    let Identity { certificate_file, key_file } = next.server("server", &[]);
    fs::copy(&certificate_file, &listeners.certificate_file).unwrap();
    fs::copy(&key_file, &listeners.key_file).unwrap();
    let renewed = proxy.ldaps().secured(Security::Ldaps, &next.ca_file);
    wait::until_true("the listeners' new certificate", PATIENCE, || renewed.try_connect().is_ok());
    assert_eq!(alice_at(&renewed), SUCCESS);
    assert_eq!(proxy.get("/api/v1/check").unwrap().0, 200, "a new connection to the server");

    with_certificate(&mut slapd, &format!("cp {certificate_file:?} server.crt; cp {key_file:?} server.key"));
    wait::until_true("a login with the new CA", PATIENCE, || try_alice_at(&renewed) == Some(SUCCESS));
}

#[test]
fn a_new_server_that_hangs_delays_neither_a_corrected_configuration_nor_a_shutdown() {
    let slapd = with_alice(&Settings::default());
    let mut proxy = serving(&Configuration::in_front_of(&slapd.endpoint()));
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let hanging =
        Configuration::in_front_of(&Endpoint::tcp(silent.local_addr().unwrap())).section("upstreamPolicy", PATIENT);

    proxy.write(&hanging);
    let _unanswered = next_question(&silent);
    proxy.write(&Configuration::in_front_of(&slapd.ldaps()));
    wait_until_applied(&proxy);

    proxy.write(&hanging);
    let _unanswered = next_question(&silent);
    proxy.terminate();
    assert!(proxy.wait(PATIENCE).success());
    assert!(!proxy.log().contains("rejected"), "a question has ended by its timeout: {}", proxy.log());
}

#[test]
fn a_pending_server_change_is_forced_by_sighup_by_reload_force_and_by_disabling_require_directory() {
    let slapd = with_alice(&Settings::default());
    let working = Configuration::in_front_of(&slapd.endpoint());
    let by_signal = serving(&working);
    let by_command = serving(&working);
    let by_option = serving(&working.argument("--require-directory=false"));
    by_option.write(&nowhere());
    by_signal.reconfigure(&nowhere());
    by_command.write(&nowhere());
    expect_to_wait(&by_command, "`bindproxy reload --force` or send SIGHUP");
    assert_eq!(command(&by_command, &["reload", "--force"]).0, 0);
    for proxy in [by_signal, by_command, by_option] {
        wait_until_applied(&proxy);
        assert_eq!(try_alice_at(&proxy.endpoint()), None);
    }
}

#[test]
fn a_proxy_that_has_never_reached_a_server_applies_every_server_change_at_once() {
    let proxy = nowhere().start();
    proxy.write(&nowhere());
    assert_eq!(command(&proxy, &["reload"]).0, 0);
}
