//! The URL scheme in a domain controller's referrals follows the proxy's connection to it, not the client's connection
//! to the proxy.

use bindproxy_tests::init::Init;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::reading::check;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD, DOMAIN, Samba};
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::{crowd, wait};

const WARNING: &str = "WARN  referrals of directory: ";

#[test]
fn the_check_warns_exactly_when_clients_of_ldaps_are_referred_to_clear_text() {
    let samba = Samba::shared();
    for (upstream, is_clear) in [(samba.endpoint(), true), (samba.start_tls(), true), (samba.ldaps(), false)] {
        let mut proxy = Configuration::in_front_of(&upstream).start();
        let mut client = crowd::log_in(&proxy.ldaps(), ADMINISTRATOR, ADMINISTRATOR_PASSWORD);
        let answers = client.call(&request::search(DOMAIN, Scope::Subtree, &request::equals("cn", "nobody"), &[], 0));
        let refers_to = |scheme: &str| {
            answers.iter().any(|answer| String::from_utf8_lossy(answer.after_message_id()).contains(scheme))
        };
        assert_eq!((refers_to("ldap://"), refers_to("ldaps://")), (is_clear, !is_clear), "{upstream:?}");
        let (status, output) = check(&proxy);
        assert_eq!((status, output.contains(WARNING)), (Some(0), is_clear), "{output}");

        drop(client);
        proxy.terminate();
        proxy.wait(wait::PATIENCE);
        proxy.write_text(&std::fs::read_to_string(proxy.file()).unwrap().replace("tls: LDAPS", "tls: StartTLS"));
        let (status, output) = check(&proxy);
        assert!(status == Some(0) && !output.contains(WARNING), "without an LDAPS listener: {output}");
    }
}

#[test]
fn init_with_a_certificate_chooses_ldaps_for_a_domain_controller() {
    let (samba, init) = (Samba::shared(), Init::default());
    let url = samba.endpoint().url();
    init.succeed(&[url.clone(), init.pin(&url), "--self-signed=localhost".to_owned()]);
    let written = init.read("bindproxy.yaml");
    assert!(written.contains("port: 636") && written.contains("tls: {mode: LDAPS"), "{written}");
}

#[test]
fn the_check_does_not_warn_of_referrals_if_the_directory_is_not_a_domain_controller() {
    let slapd = Slapd::shared();
    let (status, output) = check(&Configuration::in_front_of(&slapd.endpoint()).start());
    assert!(status == Some(0) && !output.contains(WARNING), "{output}");
}
