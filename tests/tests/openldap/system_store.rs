//! The system's trust store, into which `update-ca-certificates` copies files without checking them.

use std::fs;
use std::process::Command;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::init::Init;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Settings;

use crate::migration::{logged_in, with_alice};

#[test]
fn a_der_file_in_the_system_bundle_is_skipped_but_is_an_error_in_a_configured_file() {
    let slapd = with_alice(&Settings::default());
    let files = Scratch::new("store");
    let other = Authority::new(files.path());
    let der = Command::new("openssl").args(["x509", "-outform", "DER", "-in"]).arg(&other.ca_file).output().unwrap();
    assert!(der.status.success());
    let root = fs::read(&slapd.authority().ca_file).unwrap();
    let bundle = files.write("bundle.crt", [&der.stdout[..], b"\n", &root, &der.stdout, b"\n"].concat());

    let server = Endpoint { ca_file: None, ..slapd.ldaps() };
    let proxy = Configuration::in_front_of(&server).variable("SSL_CERT_FILE", &bundle).start();
    drop(logged_in(&proxy));

    let init = Init::default();
    let output = init.command(&[server.url()]).env("SSL_CERT_FILE", &bundle).output().unwrap();
    assert!(output.status.success(), "{output:?}");

    let url = server.url();
    let address = url.trim_start_matches("ldaps://");
    let probe = || {
        let mut command = Command::new(binary());
        command.args(["probe", "--tls", "--ldap", address]).env("SSL_CERT_FILE", &bundle);
        command
    };
    let output = probe().output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let output = probe().arg("--ca").arg(&bundle).output().unwrap();
    assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains("binary (DER)"), "{output:?}");
}
