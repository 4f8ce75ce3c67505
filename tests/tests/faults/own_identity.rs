//! A directory that authenticates the proxy by its certificate, and does not support "Who am I?".

use bindproxy::codec::op;
use bindproxy_directory::script::ScriptedResult;
use bindproxy_directory::{Behaviour, Directory, Match, Options, RunningDirectory};
use bindproxy_tests::certificates::{self, Authority};
use bindproxy_tests::ldap::{Connection, Endpoint, Security};
use bindproxy_tests::ports;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::check;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{ALICE, ALICE_PASSWORD, BOB, PATIENT, PEOPLE};

struct Site {
    directory: RunningDirectory,
    proxy: Proxy,
    _files: Scratch,
}

/// `who_am_i` is the result code with which the directory rejects the "Who am I?" operation.
fn site(who_am_i: u32, fields: &str) -> Site {
    site_with(who_am_i, fields, PATIENT)
}

fn site_with(who_am_i: u32, fields: &str, policy: &str) -> Site {
    let files = Scratch::new("own-identity");
    let signer = certificates::Signer::new("directory");
    let ca_file = files.write("directory.crt", signer.pem());
    let tls = Some(signer.sign(&certificates::server(&["localhost", "127.0.0.1"])).server_config());
    let options =
        Options { listen: ports::free_address(), listen_ldaps: Some(ports::free_address()), tls, ..Options::default() };
    let directory = Directory::start_on_thread(options).unwrap();
    directory.script(|script| {
        script.when(Match::operation(op::EXTENDED_REQUEST), Behaviour::Result(ScriptedResult::code(who_am_i)));
    });
    let identity = Some(Authority::new(files.path()).client("client", "proxy"));
    let ldaps = Endpoint::tcp(directory.ldaps_addr().unwrap()).secured(Security::Ldaps, &ca_file);
    let upstream = Endpoint { identity, ..ldaps };
    let proxy = Configuration::default().upstream("cloud", &upstream, fields).section("upstreamPolicy", policy).start();
    Site { directory, proxy, _files: files }
}

/// Returns the result and the number of entries.
fn search(client: &mut Connection, base: &str, scope: Scope) -> (u32, usize) {
    let frames = client.call(&request::search(base, scope, &request::present("objectClass"), &[], 0));
    (frames.last().unwrap().code(), frames.len() - 1)
}

#[test]
fn a_client_gets_nothing_but_the_root_dse_without_a_login() {
    for who_am_i in [2, 50, 53] {
        let Site { directory, proxy, _files } = site(who_am_i, "");
        directory.script(|script| {
            script.times(1, Match::bind().with_password("no name"), Behaviour::Result(ScriptedResult::code(0)));
        });
        let mut client = proxy.endpoint().connect();
        assert_eq!(search(&mut client, "", Scope::Base), (0, 1));
        assert_eq!(search(&mut client, PEOPLE, Scope::Subtree), (50, 0));
        for (name, password) in [("", ""), (BOB, "wrong"), (BOB, ""), ("", "no name")] {
            assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
            assert_eq!(search(&mut client, ALICE, Scope::Base), (0, 1));
            client.bind(name, password);
            assert_eq!(search(&mut client, ALICE, Scope::Base), (50, 0), "after {name:?} with {password:?}");
        }
        assert_eq!(search(&mut client, "", Scope::Subtree), (50, 0));
        for write in [request::delete(BOB), request::compare(BOB, "uid", "bob"), request::replace_password(BOB, "x")] {
            assert_eq!(client.ask(&write).code(), 50);
        }
        assert_eq!(proxy.log().matches("insecureAllowAnonymous").count(), 1, "{}", proxy.log());
        let (status, output) = check(&proxy);
        assert!(status == Some(0) && output.contains("WARN  clients without a login at cloud"), "{output}");
    }
}

/// Google's directory allows a customer four binds a second.
#[test]
fn logins_and_health_checks_cause_no_extra_bind_if_the_proxy_authenticates_by_certificate() {
    let policy = "connectTimeoutSeconds: 60, requestTimeoutSeconds: 60, healthCheck: {intervalSeconds: 1}";
    let Site { directory, proxy, _files } = site_with(2, "", policy);
    let checks = |count| {
        let ended = || directory.log(|log| log.requests(op::UNBIND_REQUEST));
        let before = ended();
        wait::until_true("health checks", PATIENCE, || ended() >= before + count);
    };
    checks(1);
    let before = directory.total_binds();
    let mut clients = [(); 4].map(|()| proxy.endpoint().connect());
    assert_eq!(clients.each_mut().map(|client| client.bind(ALICE, ALICE_PASSWORD)), [0; 4]);
    checks(2);
    assert_eq!(directory.total_binds() - before, 4);
}

#[test]
fn sasl_anonymous_does_not_count_as_a_login() {
    let Site { directory, proxy, _files } = site(2, "");
    let mut client = proxy.endpoint().connect();
    assert_eq!(search(&mut client, "", Scope::Base), (0, 1));
    directory.script(|script| _ = script.when(Match::bind(), Behaviour::Result(ScriptedResult::code(0))));
    for (mechanism, found) in [("ANONYMOUS", (50, 0)), ("PLAIN", (0, 1))] {
        assert_eq!(client.ask(&request::bind_sasl(mechanism, Some(b"x"))).code(), 0);
        assert_eq!(search(&mut client, ALICE, Scope::Base), found, "{mechanism}");
    }
}

#[test]
fn insecure_allow_anonymous_lets_a_client_search_without_a_login() {
    let site = site(2, "insecureAllowAnonymous: true");
    assert_eq!(search(&mut site.proxy.endpoint().connect(), ALICE, Scope::Base), (0, 1));
    assert!(check(&site.proxy).1.contains("insecureAllowAnonymous allows that"));
}
