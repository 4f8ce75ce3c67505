//! Certificates and cipher suites that the proxy cannot use are explained in plain words, and the suggested fix works.
//! OpenSSL creates and serves the certificates, because it can be configured to use all of them.

use std::io::Read as _;
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::time::Duration;

use bindproxy_tests::process::{self, Process};
use bindproxy_tests::proxy::{Configuration, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd, TlsOffer};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{odd_certificates, ports};

use crate::mistakes::{fails, works};

/// Shell functions that create certificates. Call `root KEY`, then `sign NAME ISSUER KEY EXTENSIONS [OPTIONS]`.
/// `server.crt` collects all signed certificates, the last one first.
const FUNCTIONS: &str = r#"
p256='ec -pkeyopt ec_paramgen_curve:P-256' p521='ec -pkeyopt ec_paramgen_curve:P-521'
brainpool='ec -pkeyopt ec_paramgen_curve:brainpoolP256r1'
host='subjectAltName=DNS:localhost' authority='basicConstraints=critical,CA:true'
: >chain.pem
root() { openssl req -x509 -nodes -days 30 -subj /CN=root -keyout root.key -out root.pem -newkey $1; }
sign() {
  openssl req -new -nodes -subj "/CN=$1" -keyout "$1.key" -out request.pem -newkey $3
  printf "$4\n" >extensions
  openssl x509 -req -in request.pem -CA "$2.pem" -CAkey "$2.key" -extfile extensions -days 30 -out "$1.pem" $5
  cat "$1.pem" chain.pem >server.crt
  cp server.crt chain.pem
}
"#;

const PIN: &str = "set tls.pinnedCertificateFile to";
const OTHER_KEY: &str = "an RSA key of 2048 bits or more";
const OTHER_SUITES: &str = "ECDHE with AES-GCM or ChaCha20";

/// The folder of certificates and keys that a shell script has created.
struct Site(Scratch);

impl Site {
    fn of(script: &str) -> Self {
        let scratch = Scratch::new("company");
        process::run(Command::new("sh").args(["-ec", &format!("{FUNCTIONS}{script}")]).current_dir(scratch.path()));
        Self(scratch)
    }

    /// Starts `openssl s_server`, and returns it with its port.
    fn serve(&self, options: &[&str]) -> (Process, u16) {
        let address = ports::free_address();
        let mut openssl = Command::new("openssl");
        openssl.current_dir(self.0.path()).args(["s_server", "-www", "-accept", &address.to_string()]);
        openssl.args(["-cipher", "ALL:@SECLEVEL=0", "-cert", "server.pem", "-key", "server.key"]);
        openssl.args(["-cert_chain", "chain.pem"]).args(options);
        let mut server = Process::start("openssl", &mut openssl, &self.0.join("log"));
        server.wait_until("its port", PATIENCE, || TcpStream::connect(address).is_ok());
        (server, address.port())
    }

    fn give_to(&self, slapd: &mut Slapd) {
        odd_certificates::with_certificate(
            slapd,
            &format!("cp {0}/server.crt {0}/server.key .", self.0.path().display()),
        );
    }

    fn tls(&self, field: &str, file: &str) -> String {
        format!("{field}: {}", self.0.join(file).display())
    }

    fn upstream(&self, port: u16, field: &str, file: &str) -> String {
        format!("host: localhost, port: {port}, tls: {{mode: LDAPS, {}}}", self.tls(field, file))
    }

    fn is_told(&self, options: &[&str], told: &[&str]) {
        let (_server, port) = self.serve(options);
        fails(&self.upstream(port, "caFile", "root.pem"), told);
    }

    /// Exit status and output of `check` with `arguments`, for a configuration in the folder of the certificates.
    fn check(&self, arguments: &[&str], configuration: &str) -> (Option<i32>, String) {
        let file = self.0.write("bindproxy.yaml", configuration);
        let (status, output) =
            process::outcome(Command::new(binary()).arg("check").args(arguments).arg("--config").arg(file));
        (status.code(), output)
    }
}

#[test]
fn the_curve_p521_and_ecdsa_with_sha512_work_with_a_directory() {
    for tls in [TlsOffer::All, TlsOffer::Version12] {
        let mut slapd = Slapd::start(&Settings { tls, ..Settings::default() });
        let site = Site::of(
            r#"root "$p521"; sign issuing root "$p256" $authority -sha384; sign server issuing "$p521" $host -sha512"#,
        );
        site.give_to(&mut slapd);
        for (field, file) in [("caFile", "root.pem"), ("pinnedCertificateFile", "server.pem")] {
            works(&site.upstream(slapd.ldaps().socket_address().port(), field, file));
        }
    }
}

/// Unlike GnuTLS, OpenSSL uses its key in TLS 1.2 only if the client offers the key's curve as a group.
#[test]
fn a_p521_key_works_with_openssl() {
    let site = Site::of(r#"root "$p256"; sign server root "$p521" $host"#);
    for options in [&["-tls1_2"][..], &["-tls1_2", "-groups", "P-521"], &["-tls1_3", "-groups", "P-521"]] {
        let (_server, port) = site.serve(options);
        let relay = format!(
            "listeners: [{{name: mail, address: '127.0.0.1:2525', relay: mail}}]\n\
             relays: [{{name: mail, connectTimeoutSeconds: 60,
               targets: [{{name: mx1, host: localhost, port: {port}, tls: {{mode: TLS, caFile: root.pem}}}}]}}]\n"
        );
        let (status, output) = site.check(&["--connect"], &relay);
        assert_eq!(status, Some(0), "{options:?}: {output}");
    }
}

#[test]
fn a_signature_that_cannot_be_verified_is_reported() {
    for (key, options, means) in [
        ("rsa:2048", "-sha1", "SHA-1"),
        ("$p256", "-sha1", "SHA-1"),
        ("$p256", "-sha224", "SHA-224"),
        ("$brainpool", "-sha256", "a key on a Brainpool curve"),
        ("rsa:1024", "-sha256", "an RSA key of 1024 bits"),
        ("rsa:2048", "-sha1 -sigopt rsa_padding_mode:pss", "RSASSA-PSS with SHA-1"),
        ("ed448", "", "Ed448"),
    ] {
        let site = Site::of(&format!(r#"root "{key}"; sign server root "$p256" $host '{options}'"#));
        site.is_told(&[], &[&format!("its certificate is signed with {means}"), "SHA-256, SHA-384 or SHA-512", PIN]);
    }
}

#[test]
fn the_suggested_fixes_for_unverifiable_certificate_signatures_work_with_a_directory() {
    let mut slapd = Slapd::start(&Settings::default());
    let port = slapd.ldaps().socket_address().port();
    for (script, told, field, file) in [
        (
            r#"root "$p256"; sign server root "$p256" $host -sha1"#,
            [PIN, "SHA-1"],
            "pinnedCertificateFile",
            "server.pem",
        ),
        (
            r#"root "$p256"; sign issuing root "$p256" $authority -sha1; sign server issuing "$p256" $host"#,
            ["set tls.caFile to the certificate of that CA itself", "its CA \"CN=issuing\" is signed with SHA-1"],
            "caFile",
            "issuing.pem",
        ),
        (
            r#"root "$brainpool"; sign issuing root "$p256" $authority; sign server issuing "$p256" $host"#,
            [
                "set tls.caFile to the certificate of that CA itself",
                "its CA \"CN=issuing\" is signed with a key on a Brainpool curve",
            ],
            "caFile",
            "issuing.pem",
        ),
    ] {
        let site = Site::of(script);
        site.give_to(&mut slapd);
        fails(&site.upstream(port, "caFile", "root.pem"), &told);
        works(&site.upstream(port, field, file));
    }
}

#[test]
fn a_violated_certificate_constraint_is_not_reported_as_an_unknown_ca() {
    let below = |issuing: &str| format!(r#"sign issuing root "$p256" {issuing}; sign server issuing "$p256" $host"#);
    for (script, told) in [
        (r#"sign server root "$p256" "$host\nextendedKeyUsage=clientAuth""#.to_owned(), ["lacks serverAuth", PIN]),
        (r#"sign server root "$p256" "$host\n1.2.3.4=critical,ASN1:NULL""#.to_owned(), ["a critical extension", PIN]),
        (below(r#""$authority\nnameConstraints=critical,permitted;DNS:corp.example""#), ["name constraints", PIN]),
        (below("basicConstraints=CA:false"), ["not a CA certificate", PIN]),
        (
            format!("{}; sleep 1", below("$authority '-days 0'")),
            ["its CA \"CN=issuing\" is valid only from", "the current certificate of that CA"],
        ),
    ] {
        Site::of(&format!(r#"root "$p256"; {script}"#)).is_told(&[], &told);
    }
}

#[test]
fn pinning_is_not_suggested_for_a_server_key_that_cannot_be_verified() {
    let short = Site::of(r#"root "$p256"; sign server root rsa:1024 $host"#);
    let rare = Site::of(r#"root "$p256"; sign server root ed448 $host"#);
    for version in ["-tls1_2", "-tls1_3"] {
        let (_server, port) = short.serve(&[version]);
        for (field, file) in [("caFile", "root.pem"), ("pinnedCertificateFile", "server.pem")] {
            fails(&short.upstream(port, field, file), &["has an RSA key of 1024 bits", OTHER_KEY]);
        }
        rare.is_told(&[version], &["no cipher suite or key type in common", OTHER_KEY]);
    }
}

/// Debian 12 builds slapd with GnuTLS, which refuses a handshake in other ways than OpenSSL.
#[test]
fn check_says_what_a_directory_without_common_tls_parameters_must_offer() {
    for (tls, key) in [(TlsOffer::All, "ed448"), (TlsOffer::Version12, "ed448"), (TlsOffer::WithoutAead, "$p256")] {
        let mut slapd = Slapd::start(&Settings { tls, ..Settings::default() });
        let site = Site::of(&format!(r#"root "$p256"; sign server root "{key}" $host"#));
        site.give_to(&mut slapd);
        fails(&site.upstream(slapd.ldaps().socket_address().port(), "caFile", "root.pem"), &[OTHER_KEY]);
    }
}

#[test]
fn check_says_what_a_server_without_a_common_cipher_suite_must_offer() {
    let site = Site::of(r#"root "$p256"; sign server root rsa:2048 $host"#);
    // The cipher suites that Windows Server 2012 R2 offers for an RSA key.
    let suites = "ECDHE-RSA-AES256-SHA384:DHE-RSA-AES256-GCM-SHA384:AES256-GCM-SHA384";
    site.is_told(&["-tls1_2", "-cipher", suites], &["no cipher suite", OTHER_SUITES]);

    // Without a common cipher suite, Windows answers with a TCP reset.
    let windows = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = windows.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut connection in windows.incoming().flatten() {
            let _ = connection.read_exact(&mut [0; 5]);
            let _ = socket2::SockRef::from(&connection).set_linger(Some(Duration::ZERO));
        }
    });
    fails(&site.upstream(port, "caFile", "root.pem"), &["closes the connection when TLS begins", OTHER_SUITES]);
}

#[test]
fn certificate_errors_of_relay_targets_cluster_members_and_clients_are_explained_in_plain_words() {
    let site = Site::of(r#"root "$p256"; sign server root "$p256" "$host,URI:bindproxy://corp" -sha224"#);
    let assert_told = |output: &str| {
        let told = ["is signed with SHA-224, which this proxy cannot verify", "SHA-256, SHA-384 or SHA-512"];
        assert!(told.iter().all(|part| output.contains(part)), "{output}");
    };
    let (_server, port) = site.serve(&[]);
    let relay = format!(
        "listeners: [{{name: mail, address: '127.0.0.1:2525', relay: mail}}]\n\
         relays: [{{name: mail, connectTimeoutSeconds: 60,
           targets: [{{name: mx1, host: localhost, port: {port}, tls: {{mode: TLS, caFile: root.pem}}}}]}}]\n"
    );
    let (status, output) = site.check(&["--connect"], &relay);
    assert_told(&output);
    assert_eq!(status, Some(1), "{output}");

    let cluster = "cluster: {name: corp, address: '127.0.0.1:7946', discovery: {static: ['127.0.0.2:7946']},
        certificateFile: server.pem, keyFile: server.key, caFile: root.pem}";
    let (status, output) = site.check(&[], &format!("{relay}{cluster}"));
    assert_told(&output);
    assert_eq!(status, Some(2), "{output}");

    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint())
        .server_tls(&format!("{}, clientCertificate: Required", site.tls("clientCAFile", "root.pem")))
        .section("logging", "level: debug")
        .start();
    let address = proxy.ldaps().socket_address();
    let mut client = Command::new("openssl");
    client.current_dir(site.0.path()).args(["s_client", "-tls1_2", "-cert", "server.pem", "-key", "server.key"]);
    process::outcome(client.args(["-connect", &address.to_string()]).stdin(std::process::Stdio::null()));
    wait::until_true("the reason in the log", PATIENCE, || proxy.log().contains("TLS handshake failed"));
    assert_told(&proxy.log());
}
