//! A new user's typical mistakes in the settings of a server, and what `bindproxy check --connect` says about them. It
//! runs against a real slapd, with certificates like those at real sites.

use std::path::Path;
use std::process::Command;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::odd_certificates::{SELF_SIGNED, expired, version_1, with_certificate};
use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd, TlsOffer};
use bindproxy_tests::stale_device::try_login;
use bindproxy_tests::wait::{self, PATIENCE};

/// Exit status and output of `check --connect` with one upstream.
fn check(upstream: &str, timeout_seconds: u32) -> (Option<i32>, String) {
    let scratch = Scratch::new("check");
    let file = scratch.write(
        "bindproxy.yaml",
        format!(
            "listeners: [{{name: ldap, address: '127.0.0.1:3389'}}]\nupstreams: [{{name: dc1, {upstream}}}]\n\
             upstreamPolicy: {{connectTimeoutSeconds: {timeout_seconds}}}\n"
        ),
    );
    let (status, output) = process::outcome(Command::new(binary()).args(["check", "--connect", "--config"]).arg(file));
    (status.code(), output)
}

pub(crate) fn fails(upstream: &str, told: &[&str]) {
    fails_within(60, upstream, told);
}

fn fails_within(timeout_seconds: u32, upstream: &str, told: &[&str]) {
    let (status, output) = check(upstream, timeout_seconds);
    println!("{}", output.lines().last().unwrap_or_default());
    assert_eq!(status, Some(1), "{output}");
    for part in told {
        assert!(output.contains(part), "{part}: {output}");
    }
    for jargon in [
        "UnknownIssuer",
        "CaUsed",
        "UnsupportedCert",
        "handshake eof",
        "Query",
        "UNIX",
        "Some(",
        "{",
        "Signature",
        "Failure",
    ] {
        assert!(!output.contains(jargon), "{jargon}: {output}");
    }
}

pub(crate) fn works(upstream: &str) {
    let (status, output) = check(upstream, 60);
    assert!(status == Some(0) && output.contains("\nok    dc1 ("), "{output}");
}

#[test]
fn each_mistake_is_reported_with_its_fix() {
    let mut slapd = Slapd::start(&Settings { names: vec!["ldap.corp.example".into()], ..Settings::default() });
    let ca = slapd.authority().ca_file.clone();
    let ca = ca.display();
    let foreign = Scratch::new("stranger");
    let other = Authority::new(foreign.path()).ca_file;
    let (plain, secure) = (slapd.endpoint().socket_address().port(), slapd.ldaps().socket_address().port());
    let tls = |port: u16, fields: &str| format!("host: localhost, port: {port}, tls: {{{fields}}}");

    works(&tls(secure, &format!("mode: LDAPS, caFile: {ca}")));
    works(&tls(plain, &format!("mode: StartTLS, caFile: {ca}")));
    works(&tls(plain, "mode: Disabled"));

    let authority = "signed by \"CN=bindproxy tests authority\"";
    fails(&tls(secure, "mode: LDAPS"), &[authority, "set tls.caFile to"]);
    fails(&tls(secure, &format!("mode: LDAPS, caFile: {}", other.display())), &[authority, "set tls.caFile to"]);
    fails(
        &tls(secure, &format!("mode: LDAPS, caFile: {ca}, serverName: dc7.corp.example")),
        &["names localhost, 127.0.0.1, ldap.corp.example and not dc7.corp.example", "set tls.serverName to"],
    );
    fails(&tls(plain, &format!("mode: LDAPS, caFile: {ca}")), &["port: 636", "tls.mode: StartTLS"]);
    fails(&tls(secure, "mode: Disabled"), &["tls.mode: LDAPS"]);
    fails(&tls(secure, &format!("mode: StartTLS, caFile: {ca}")), &["tls.mode: LDAPS"]);
    fails_within(2, "host: dc1.invalid, tls: {mode: LDAPS}", &["cannot resolve dc1.invalid", "correct host"]);

    // The kernel accepts connections, but nothing reads from them, like a server that waits for the rest of a message.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = silent.local_addr().expect("its address").port();
    let at = |tls: &str| format!("host: 127.0.0.1, port: {port}, tls: {{{tls}}}");
    fails_within(1, &at("mode: LDAPS"), &["does not answer when TLS begins", "port: 636", "tls.mode: StartTLS"]);
    fails_within(1, &at("mode: Disabled"), &["no answer within 1 s", "tls.mode: LDAPS"]);
    fails_within(1, &at("mode: StartTLS"), &["does not answer when TLS begins", "tls.mode: LDAPS"]);

    let copy = expired(&slapd);
    with_certificate(&mut slapd, &copy);
    fails(&tls(secure, &format!("mode: LDAPS, caFile: {ca}")), &["expired at 2021-01-01T00:00:00Z", "renew"]);

    for (script, told) in [(SELF_SIGNED, "is self-signed"), (&version_1(), "version 1")] {
        with_certificate(&mut slapd, script);
        let certificate = slapd.authority().ca_file.with_file_name("server.crt");
        for ca_file in [String::new(), format!(", caFile: {}", certificate.display())] {
            fails(&tls(secure, &format!("mode: LDAPS{ca_file}")), &[told, "set tls.pinnedCertificateFile to"]);
        }
    }
}

#[test]
fn check_names_the_field_to_set_if_a_server_demands_a_client_certificate() {
    for tls in [TlsOffer::All, TlsOffer::Version12] {
        let slapd = Slapd::start(&Settings { demands_certificates: true, tls, ..Settings::default() });
        let ca_file = slapd.authority().ca_file.display();
        for (server, mode) in [(slapd.ldaps(), "LDAPS"), (slapd.start_tls(), "StartTLS")] {
            let port = server.socket_address().port();
            fails(
                &format!("host: localhost, port: {port}, tls: {{mode: {mode}, caFile: {ca_file}}}"),
                &["tls.certificateFile"],
            );
        }
    }
}

#[test]
fn contradictory_settings_are_a_configuration_error() {
    let (status, output) = check("host: a, tls: {mode: LDAPS, caFile: ca.pem, pinnedCertificateFile: dc1.pem}", 60);
    assert_eq!(status, Some(2), "{output}");
    assert!(output.contains("upstreams[0].tls.pinnedCertificateFile: "), "{output}");
}

mod slow {
    use super::*;

    /// Covers certificates that are self-signed, version 1, expired, or issued for another name, over each TLS version.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn any_pinned_certificate_is_accepted_and_no_other() {
        let mut slapd = Slapd::start(&Settings::default());
        let dn = slapd.add_user("pinned", "right");
        let secure = slapd.ldaps().socket_address();
        let folder = slapd.authority().ca_file.parent().expect("a folder").to_owned();
        let copy = expired(&slapd);
        let pinned = |name: &str| format!("host: 127.0.0.1, port: {}, tls: {{mode: LDAPS, {name}}}", secure.port());
        for tls in [TlsOffer::Version12, TlsOffer::All] {
            slapd.reconfigure(&Settings { tls, ..Settings::default() });
            for script in [SELF_SIGNED, &version_1(), &copy] {
                with_certificate(&mut slapd, &format!("{script}\ncp server.crt pinned.pem"));
                let file = folder.join("pinned.pem");
                works(&pinned(&format!("pinnedCertificateFile: {}", file.display())));
            }
        }

        // Renew the server's certificate first, and then the file with the pinned certificate.
        let renewed = |file: &Path| format!("pinnedCertificateFile: {}", file.display());
        let file = folder.join("pinned.pem");
        with_certificate(&mut slapd, SELF_SIGNED);
        fails(&pinned(&renewed(&file)), &["which is not the pinned one", "set tls.pinnedCertificateFile to"]);
        let quick = "connectTimeoutSeconds: 60, healthCheck: {intervalSeconds: 1}";
        let upstream = Endpoint::tcp(secure);
        let proxy = Configuration::in_front_of(&upstream).section("upstreamPolicy", quick).start();
        let text = std::fs::read_to_string(proxy.file()).expect("the configuration");
        let old = format!("host: \"127.0.0.1\", port: {}", secure.port());
        assert!(text.contains(&old), "{text}");
        proxy.write_text(&text.replace(&old, &pinned(&renewed(&file))));
        proxy.reload();
        wait::until_true("the pinned certificate to count", PATIENCE, || {
            proxy.get("/statusz").is_some_and(|(_, status)| status.contains("not the pinned one"))
        });
        assert_eq!(try_login(&proxy.endpoint(), &dn, "right"), None);
        std::fs::copy(folder.join("server.crt"), &file).expect("renew the pinned certificate");
        wait::until_true("the renewed file to be read", PATIENCE, || {
            try_login(&proxy.endpoint(), &dn, "right") == Some(0)
        });
    }
}
