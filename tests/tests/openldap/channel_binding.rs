//! A SASL login that is bound to the client's TLS connection cannot pass the proxy, which terminates that connection.

use std::path::Path;
use std::process::Command;

use bindproxy_tests::certificates::Identity;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::{Settings, Slapd};

#[test]
fn a_login_with_channel_binding_is_rejected_and_one_without_it_is_accepted() {
    let slapd = Slapd::start(&Settings { global: "sasl-cbinding tls-endpoint", ..Settings::default() });
    slapd.add_user("bound", "right");
    let proxy = Configuration::in_front_of(&slapd.ldaps()).start();
    let login = |server: Endpoint, ca_file: &Path, binding: &str| {
        let mut whoami = Command::new("ldapwhoami");
        whoami.env("LDAPTLS_CACERT", ca_file).env("LDAPSASL_CBINDING", binding);
        whoami.args(["-H", &format!("ldaps://{}", server.socket_address()), "-N", "-U", "bound", "-w", "right"]);
        let mechanism = if binding == "none" { "SCRAM-SHA-256" } else { "SCRAM-SHA-256-PLUS" };
        process::outcome(whoami.args(["-Y", mechanism]))
    };
    let (status, output) = login(slapd.ldaps(), &slapd.authority().ca_file, "tls-endpoint");
    assert!(status.success(), "{output}");
    let (status, output) = login(proxy.ldaps(), &proxy.authority().ca_file, "tls-endpoint");
    assert!(!status.success() && output.contains("binding"), "{output}");
    let (status, output) = login(proxy.ldaps(), &proxy.authority().ca_file, "none");
    assert!(status.success(), "{output}");
}

/// The proxy terminates TLS, so the directory never sees the client's certificate.
#[test]
fn sasl_external_with_the_certificate_of_a_client_is_refused() {
    let slapd = Slapd::start(&Settings { global: "TLSVerifyClient try", ..Settings::default() });
    let Identity { certificate_file, key_file } = slapd.authority().client("printer", "printer");
    let clients = format!("clientCertificate: Required, clientCAFile: {}", slapd.authority().ca_file.display());
    let proxy = Configuration::in_front_of(&slapd.ldaps()).server_tls(&clients).start();
    let login = |server: Endpoint, ca_file| {
        let mut whoami = Command::new("ldapwhoami");
        whoami.env("LDAPTLS_CACERT", ca_file).env("LDAPTLS_CERT", &certificate_file).env("LDAPTLS_KEY", &key_file);
        process::outcome(whoami.args(["-H", &format!("ldaps://{}", server.socket_address()), "-N", "-Y", "EXTERNAL"]))
    };
    let (status, output) = login(slapd.ldaps(), &slapd.authority().ca_file);
    assert!(status.success() && output.contains("dn:cn=printer"), "{output}");
    let (status, output) = login(proxy.ldaps(), &proxy.authority().ca_file);
    assert_eq!(status.code(), Some(7), "{output}");
}
