//! `check --connect` fails if logins will fail, and only warns about problems that still let them work today.

use std::path::Path;
use std::process::Command;

use bindproxy_tests::odd_certificates::with_certificate;
use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, binary};
use bindproxy_tests::reading;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

/// Returns the exit status and the output of `check --connect` with one upstream. `more` is appended to the
/// configuration after that upstream.
fn check(upstream: &str, more: &str) -> (Option<i32>, String) {
    let files = Scratch::new("first-check");
    files.write("hash.key", (1..=32).collect::<Vec<u8>>());
    let text = format!(
        "listeners: [{{name: ldap, address: '127.0.0.1:3389'}}]\nupstreams: [{{name: dc1, host: 127.0.0.1, {upstream}}}]\n\
         upstreamPolicy: {{connectTimeoutSeconds: 60}}\n{more}"
    );
    let file = files.write("bindproxy.yaml", text);
    let (status, output) = process::outcome(Command::new(binary()).args(["check", "--connect", "--config"]).arg(file));
    (status.code(), output)
}

fn port(slapd: &Slapd) -> String {
    format!("port: {}", slapd.endpoint().socket_address().port())
}

#[test]
fn upstreams_that_hold_different_directories_fail_the_check_and_the_proxy_warns() {
    let corp = Slapd::shared();
    let mut other = Slapd::start(&Settings::default());
    let dn = corp.add_user("of-one-directory", "right");
    let configuration = Configuration::in_front_of(&corp.endpoint())
        .upstream("other", &other.endpoint(), "priority: 1")
        .section("upstreamPolicy", "connectTimeoutSeconds: 60, healthCheck: {intervalSeconds: 1}");
    let proxy = configuration.start();
    for overlapping in [SUFFIX, "ou=people,dc=example,dc=org"] {
        other.change_suffix(overlapping);
        let (status, output) = reading::check(&proxy);
        assert!(status == Some(0) && !output.contains("holds"), "{overlapping}: {output}");
    }
    assert!(!proxy.log().contains("holds"), "{}", proxy.log());

    other.change_suffix("dc=partner,dc=org");
    assert_eq!(login(&other.endpoint(), &dn, "right"), 49);
    let problem = "directory holds dc=example,dc=org, but other holds dc=partner,dc=org";
    let (status, output) = reading::check(&proxy);
    assert!(status == Some(1) && output.contains(&format!("FAIL  upstreams: {problem}")), "{output}");
    assert!(output.contains("one proxy for each directory") && output.contains("global catalog"), "{output}");
    wait::until_true("the warning", PATIENCE, || proxy.log().contains(problem));
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

#[test]
fn the_check_fails_exactly_when_a_login_fails_whatever_the_root_dse_returns() {
    for (global, works_in_clear_text, works_over_tls) in [
        ("require strong", true, true),
        ("require authc", true, true),
        ("disallow bind_anon", true, true),
        ("access to dn.base=\"\" by * none", true, true),
        ("require strong\nsecurity simple_bind=128", false, true),
        ("require authc\nsecurity simple_bind=128", false, true),
        ("access to dn.base=\"\" by * none\nsecurity simple_bind=128", false, true),
        ("security ssf=128", false, true),
        ("require strong\nsecurity simple_bind=999", false, false),
        ("disallow bind_simple", false, false),
    ] {
        let mut slapd = Slapd::start(&Settings::default());
        slapd.reconfigure(&Settings { global, ..Settings::default() });
        let (tls_port, authority) = (slapd.ldaps().socket_address().port(), slapd.authority().ca_file.display());
        let tls = format!("port: {tls_port}, tls: {{mode: LDAPS, caFile: {authority}}}");
        for (server, upstream, works) in
            [(slapd.endpoint(), port(&slapd), works_in_clear_text), (slapd.ldaps(), tls, works_over_tls)]
        {
            assert_eq!(login(&server, ADMIN, ADMIN_PASSWORD) == 0, works, "{global}, {upstream}");
            let (status, output) = check(&upstream, "");
            let outcome = (status, output.contains("FAIL  logins at dc1"));
            assert_eq!(outcome, (Some(i32::from(!works)), !works), "{global}, {upstream}: {output}");
        }
    }
}

#[test]
fn a_configured_user_search_filter_that_matches_no_user_gets_a_warning() {
    let slapd = Slapd::shared();
    slapd.add_user("one-of-the-people", "right");
    for (filter, warnings) in [("(uid=%s)", 2), ("(objectClass=posixAccount)", 1), ("(objectClass=inetOrgPerson)", 0)] {
        let (_, output) =
            check(&port(slapd), &format!("directory: {{people: {{filter: '(&{filter}(uid=one-of-*))'}}}}"));
        assert_eq!(output.matches("directory.people.filter").count(), warnings, "{output}");
        assert_eq!(output.contains("`%s` looks like a placeholder"), filter.contains('%'), "{output}");
    }
}

#[test]
fn a_missing_folder_for_the_state_or_audit_file_is_only_a_warning() {
    let slapd = Slapd::shared();
    let files =
        "cache: {keyFile: hash.key, stateFile: state/failures}\naudit: {format: ECS, output: {file: log/audit.json}}";
    let (status, output) = check(&port(slapd), files);
    assert_eq!(status, Some(0), "{output}");
    for (field, folder) in [("cache.stateFile", "/state"), ("audit.output.file", "/log")] {
        let is_warning =
            |line: &str| line.starts_with(&format!("WARN  {field}: ")) && line.contains(&format!("{folder} does"));
        assert!(output.lines().any(is_warning), "{output}");
    }
}

#[test]
fn a_pinned_certificate_that_expires_soon_gets_a_warning_until_its_successor_is_pinned() {
    let mut slapd = Slapd::start(&Settings::default());
    let new = |name: &str, days: u32| {
        format!(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=dc1 -days {days} \
             -keyout {name}.key -out {name}.crt"
        )
    };
    with_certificate(
        &mut slapd,
        &format!("{}\n{}\ncat server.crt next.crt >both.crt", new("server", 2), new("next", 365)),
    );
    let with_pins = |file: &Path| {
        let port = slapd.ldaps().socket_address().port();
        check(&format!("port: {port}, tls: {{mode: LDAPS, pinnedCertificateFile: {}}}", file.display()), "")
    };
    let (status, output) = with_pins(&slapd.authority().ca_file.with_file_name("server.crt"));
    let warning = "WARN  upstreams[0].tls.pinnedCertificateFile: the pinned certificate of CN=dc1 expires at ";
    assert!(
        status == Some(0) && output.contains(warning) && output.contains("a renewal will break the pin"),
        "{output}"
    );
    let (status, output) = with_pins(&slapd.authority().ca_file.with_file_name("both.crt"));
    assert!(status == Some(0) && !output.contains("pinned"), "{output}");
}
