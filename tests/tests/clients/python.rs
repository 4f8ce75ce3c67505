//! python-ldap and ldap3 from PyPI.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use bindproxy_tests::active_directory::{Account, ActiveDirectory, Method};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::{PEOPLE, Slapd};
use bindproxy_tests::wait::Stopwatch;
use bindproxy_tests::{packages, process};

const PACKAGES: [&str; 4] = ["python-ldap==3.4.8", "ldap3==2.9.1", "pgldapsync==1.0.0", "psycopg2-binary==2.9.13"];

/// The interpreter of a virtual environment with these packages, kept in `target/` from run to run.
pub(crate) fn interpreter() -> &'static Path {
    static INTERPRETER: OnceLock<PathBuf> = OnceLock::new();
    let make = || {
        packages::require(&["/usr/bin/python3", "/usr/include/ldap.h", "/usr/include/sasl/sasl.h"]);
        let environment = Path::new(env!("CARGO_TARGET_TMPDIR")).join("tests-venv");
        let interpreter = environment.join("bin/python");
        // This marker file is written last, and lists the packages that were installed.
        let marker = environment.join("installed");
        let wanted = PACKAGES.join("\n");
        if std::fs::read_to_string(&marker).is_ok_and(|installed| installed == wanted) {
            return interpreter;
        }
        let watch = Stopwatch::start();
        process::run(Command::new("/usr/bin/python3").args(["-m", "venv", "--clear"]).arg(&environment));
        process::run(
            Command::new(&interpreter)
                .args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check"])
                .args(PACKAGES),
        );
        std::fs::write(marker, wanted).expect("write the marker");
        watch.report("Python libraries installed");
        interpreter
    };
    INTERPRETER.get_or_init(make)
}

/// Runs a script; it fails the test by an exception. Returns what it printed.
fn run(script: &str, arguments: &[&str]) -> String {
    let output = process::run(Command::new(interpreter()).arg("-c").arg(script).args(arguments));
    assert!(output.ends_with("done\n"), "{output}");
    output
}

const PYTHON_LDAP: &str = r#"
import sys, concurrent.futures
import ldap, ldap.modlist
from ldap.controls.ppolicy import PasswordPolicyControl
from ldap.controls.libldap import SimplePagedResultsControl

url, ca, dn, people = sys.argv[1:]

def connect():
    connection = ldap.initialize(url)
    connection.set_option(ldap.OPT_X_TLS_CACERTFILE, ca)
    connection.set_option(ldap.OPT_X_TLS_REQUIRE_CERT, ldap.OPT_X_TLS_DEMAND)
    connection.set_option(ldap.OPT_X_TLS_NEWCTX, 0)
    connection.set_option(ldap.OPT_NETWORK_TIMEOUT, 20)
    if url.startswith('ldap:'):
        connection.start_tls_s()
    return connection

def stale(number):
    connection = connect()
    try:
        connection.simple_bind_s(dn, 'stale', serverctrls=[PasswordPolicyControl()] if number % 2 else None)
    except ldap.INVALID_CREDENTIALS:
        return True

connection = connect()
connection.simple_bind_s(dn, 'right')
assert connection.whoami_s() == 'dn:' + dn
with concurrent.futures.ThreadPoolExecutor(8) as pool:
    assert all(pool.map(stale, range(20)))
# The same connection goes on: who it is was not touched by the others.
assert connection.whoami_s() == 'dn:' + dn
found = connection.search_s(people, ldap.SCOPE_ONELEVEL, '(uid=python-ldap*)', ['uid'])
assert len(found) >= 1, found
page = SimplePagedResultsControl(True, size=1, cookie='')
identifier = connection.search_ext(people, ldap.SCOPE_ONELEVEL, '(uid=python-ldap*)', ['uid'], serverctrls=[page])
_, entries, _, controls = connection.result3(identifier)
assert len(entries) == 1 and controls[0].controlType == page.controlType
assert connection.compare_s(dn, 'cn', dn.split(',')[0][4:])
try:
    connection.simple_bind_s(dn, 'stale')
    raise SystemExit('the stale password was accepted')
except ldap.INVALID_CREDENTIALS:
    pass
assert connection.whoami_s() == ''
connection.simple_bind_s(dn, 'right')
connection.unbind_s()
print('done')
"#;

const LDAP3: &str = r#"
import sys, ssl, concurrent.futures
import ldap3

host, port, secure, ca, dn, people = sys.argv[1:]
tls = ldap3.Tls(validate=ssl.CERT_REQUIRED, ca_certs_file=ca)
server = ldap3.Server(host, port=int(port), use_ssl=secure == 'ldaps', tls=tls, get_info=ldap3.ALL)

def connect(password):
    connection = ldap3.Connection(server, dn, password, receive_timeout=20)
    connection.open()
    if secure == 'starttls':
        assert connection.start_tls()
    return connection

def stale(_):
    connection = connect('stale')
    assert not connection.bind()
    return connection.result['result'] == 49

connection = connect('right')
assert connection.bind(), connection.result
assert server.info.naming_contexts
with concurrent.futures.ThreadPoolExecutor(8) as pool:
    assert all(pool.map(stale, range(20)))
assert connection.extend.standard.who_am_i() == 'dn:' + dn
assert connection.search(people, '(uid=ldap3*)', attributes=['*'])
assert not connection.rebind(dn, 'stale')
assert connection.rebind(dn, 'right')
assert connection.extend.standard.modify_password(dn, 'right', 'next') is True
assert connect('next').bind()
assert not connect('right').bind()
connection.unbind()
print('done')
"#;

/// The password is given as a hash, because OpenSSL 3 has no MD4 to make one.
const NTLM: &str = r#"
import sys
import ldap3

server = ldap3.Server(sys.argv[1], port=int(sys.argv[2]), get_info=ldap3.NONE)
connection = ldap3.Connection(server, sys.argv[3], '0' * 32 + ':' + '1' * 32, authentication=ldap3.NTLM, receive_timeout=20)
bound = connection.bind()
print(bound, connection.extend.standard.who_am_i())
print('done')
"#;

#[test]
fn a_stale_password_from_python_ldap_costs_one_failure() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.ldaps()).start();
    for (kind, front) in [("ldaps", proxy.ldaps()), ("starttls", proxy.start_tls())] {
        let dn = slapd.add_user(&format!("python-ldap-{kind}"), "right");
        let ca_file = front.ca_file.as_ref().expect("an authority").display().to_string();
        run(PYTHON_LDAP, &[&front.url(), &ca_file, &dn, PEOPLE]);
        assert_eq!(slapd.binds(&dn), 3, "{kind}: two logins and one failure");
        assert!(!slapd.locked(&dn));
    }
}

#[test]
fn a_stale_password_from_ldap3_costs_one_failure() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    for (kind, front) in [("clear", proxy.endpoint()), ("ldaps", proxy.ldaps()), ("starttls", proxy.start_tls())] {
        let dn = slapd.add_user(&format!("ldap3-{kind}"), "right");
        let ca_file = proxy.authority().ca_file.display().to_string();
        let address = front.socket_address();
        let host = if kind == "clear" { "127.0.0.1" } else { "localhost" };
        run(LDAP3, &[host, &address.port().to_string(), kind, &ca_file, &dn, PEOPLE]);
        assert_eq!(slapd.binds(&dn), 5, "{kind}: three logins, the stale password and the replaced one");
        assert!(!slapd.locked(&dn));
    }
}

/// Returns the identity of ldap3's connection after an NTLM login.
fn ntlm(endpoint: &Endpoint, user: &str) -> String {
    let address = endpoint.socket_address();
    run(NTLM, &[&address.ip().to_string(), &address.port().to_string(), user])
}

#[test]
fn ldap3_logs_in_by_ntlm() {
    let directory = ActiveDirectory::start(&[Account::new("administrator", "right")]);
    let output = ntlm(&directory.endpoint(), "CORP\\administrator");
    assert_eq!(output, "True u:CORP\\administrator\ndone\n");
    let methods: Vec<Method> = directory.binds().iter().map(|bind| bind.method).collect();
    assert_eq!(methods, [Method::PackageDiscovery, Method::NtlmNegotiate, Method::NtlmResponse]);
    assert_eq!(ntlm(&directory.endpoint(), "CORP\\nobody"), "False None\ndone\n");
}

/// The last bind of an NTLM login has an empty name but is not anonymous.
#[test]
fn no_other_client_inherits_an_ntlm_login() {
    let directory = ActiveDirectory::start(&[Account::new("administrator", "right")]);
    let proxy =
        Configuration::in_front_of(&directory.endpoint()).section("upstreamPolicy", "maxConnections: 1").start();
    for _ in 0..2 {
        let output = ntlm(&proxy.endpoint(), "CORP\\administrator");
        assert_eq!(output, "True u:CORP\\administrator\ndone\n");
        assert_eq!(proxy.endpoint().connect().who_am_i(), "", "a client that never bound");
    }
}
