//! Settings that were copied from the manual, a wiki or another program.

use super::folder::Folder;

const LISTENERS: &str = "listeners: [{name: a, address: '127.0.0.1:3389'}]\n";
const UPSTREAMS: &str = "upstreams: [{name: b, host: localhost}]\n";

fn problems(more: &str) -> Vec<String> {
    Folder::furnished().problems(&format!("{LISTENERS}{UPSTREAMS}{more}\n"))
}

fn warnings(text: &str) -> Vec<String> {
    Folder::furnished().load(text).unwrap().warnings.iter().map(ToString::to_string).collect()
}

#[test]
fn a_key_with_dots_is_shown_in_its_nested_form() {
    for (line, nested) in [
        ("upstreamPolicy.reuseConnections: false", "upstreamPolicy: {reuseConnections: false}"),
        ("upstreamPolicy.sharing.mode: SameCredentials", "upstreamPolicy: {sharing: {mode: 'SameCredentials'}}"),
        ("limits.idleTimeoutSeconds: 900", "limits: {idleTimeoutSeconds: 900}"),
    ] {
        let (key, _) = line.split_once(':').unwrap();
        assert_eq!(problems(line), [format!("{key}: no such field; nest it, as in `{nested}`")]);
        assert_eq!(problems(nested), Vec::<String>::new());
    }
    for (line, remedy) in [
        ("upstreamPolicy: {sharing.mode: Anonymous}", "`sharing: {mode: 'Anonymous'}`"),
        ("upstreams[0].tls.keyExchange: Classical", "`upstreams: [{tls: {keyExchange: 'Classical'}}]`"),
        ("cache: {cache.ttlSeconds: 60}", "`cache: {ttlSeconds: 60}`, at the top level"),
        ("cache.keyFile: c2VjcmV0", "`cache: {keyFile: …}`"),
    ] {
        assert!(matches!(&problems(line)[..], [only] if only.ends_with(remedy)), "{:?}", problems(line));
    }
}

#[test]
fn curly_quotes_are_pointed_out_in_the_error() {
    let named = |path: &str, quote: char| {
        format!(
            "{path}: it begins with the curly quote {quote}, which YAML takes for a part of the value; replace the curly \
             quotes by straight ones (')"
        )
    };
    for (open, close) in [('“', '”'), ('‘', '’'), ('„', '“')] {
        let directory =
            format!("directory:\n  bindDN: {open}cn=a,dc=corp{close}\n  passwordFile: directory.password\n");
        assert_eq!(warnings(&format!("{LISTENERS}{UPSTREAMS}{directory}")), [named("directory.bindDN", open)]);
    }
    for (line, path) in [
        ("directory: {bindDN: “cn=a,dc=corp”, passwordFile: directory.password}", "directory.bindDN"),
        ("admin: {address: “127.0.0.1:9390”}", "admin.address"),
        ("cache: {keyFile: “hash.key”}", "cache.keyFile"),
    ] {
        assert_eq!(problems(line)[0], named(path, '“'));
    }
    let source = "sources: [{cidr: 10.0.0.0/8, name: “Old” mail server}]";
    assert_eq!(warnings(&format!("{LISTENERS}{UPSTREAMS}{source}")), Vec::<String>::new());
}

#[test]
fn the_error_for_a_list_of_hosts_suggests_one_upstream_for_each() {
    let of = |host: &str| Folder::new().problems(&format!("{LISTENERS}upstreams:\n- name: b\n  host: {host}\n"));
    for (hosts, first) in [
        ("ldaps://dc1.corp.example, ldaps://dc2.corp.example", "`host: dc1.corp.example` and `tls: {mode: LDAPS}`"),
        ("ldap://dc1:3268/ ldap://dc2:3268/", "`host: dc1` and `port: 3268`"),
        ("dc1.corp.example,dc2.corp.example", "`host: dc1.corp.example`"),
        ("10.0.0.1:389; 10.0.0.2:389", "`host: 10.0.0.1` and `port: 389`"),
    ] {
        let remedy = format!("is a list of hosts; add one upstream for each host; in this one, set {first}");
        assert!(of(hosts).iter().any(|problem| problem.ends_with(&remedy)), "{:?}", of(hosts));
    }
    assert!(of("[dc1, dc2]")[0].contains("add one upstream for each host"), "{:?}", of("[dc1, dc2]"));
    assert!(of("ldap://dc1/dc=corp,dc=example").concat().ends_with("is a URL; set `host: dc1`"));
    let in_braces = Folder::new().problems(&format!("{LISTENERS}upstreams: [{{name: b, host: ldap://a, ldap://b}}]"));
    assert!(in_braces.iter().any(|problem| problem.contains("one upstream for each host")), "{in_braces:?}");
}

#[test]
fn a_file_mode_as_a_number_is_shown_in_octal() {
    let with = |mode: &str| format!("listeners: [{{name: a, socket: ldapi, mode: {mode}}}]\n{UPSTREAMS}");
    for (number, octal) in [("432", "0660"), ("438", "0666"), ("384", "0600"), ("660", "0660"), ("0o770", "0770")] {
        let problems = Folder::new().problems(&with(number));
        assert!(matches!(&problems[..], [only] if only.ends_with(&format!("`\"{octal}\"`"))), "{problems:?}");
    }
    assert!(matches!(&warnings(&with("'432'"))[..], [only] if only.ends_with("use `\"0660\"`")));
    assert_eq!(warnings(&with("'660'")), Vec::<String>::new());
}

#[test]
fn a_password_in_a_url_is_never_printed() {
    for host in [
        "'ldaps://admin:s3cret@dc1:636'",
        "'ldap://cn=admin,dc=corp:s3cret/@ s3cret?@dc1/dc=corp'",
        "'admin:s3cret@dc1'",
        "'ldap://a:s3cret@dc2, ldap://a:s3cret@dc1'",
        "'ldap://dc1/????bindname=a,X-BINDPW=s3cret@s3cret'",
    ] {
        let said = Folder::new().problems(&format!("{LISTENERS}upstreams:\n- name: b\n  host: {host}\n")).concat();
        assert!(said.contains("dc1") && !said.contains("s3cret"), "{said}");
    }
}

#[test]
fn trusting_headers_from_every_address_gets_a_warning() {
    let said = warnings(&format!(
        "listeners: [{{name: a, address: '127.0.0.1:3389', proxyProtocol: {{mode: V2, trustedCIDRs: [10.0.0.0/8, '::/0']}}}}]\n\
         {UPSTREAMS}statusPage: {{address: '127.0.0.1:8443', proxyLogin: {{userHeader: User, trustedCIDRs: [0.0.0.0/0]}}}}"
    ));
    assert_eq!(said.len(), 2, "{said:?}");
    assert!(said[0].starts_with("listeners[0].proxyProtocol.trustedCIDRs[1]: ::/0 trusts every address"), "{said:?}");
    assert!(said[1].contains("opens the page"), "{said:?}");
}
