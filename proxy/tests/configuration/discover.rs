//! `upstreams[].discover`.

use super::folder::Folder;

const TLS: &str = "tls: {mode: LDAPS, caFile: ca.crt}";

fn with(fields: &str) -> String {
    format!("listeners: [{{name: a, address: \"127.0.0.1:3389\"}}]\nupstreams: [{{name: corp, {fields}}}]\n")
}

#[test]
fn each_mistake_in_the_discover_section_of_an_upstream_is_reported() {
    let folder = Folder::furnished();
    for (fields, problem) in [
        (
            "host: dc1, discover: {addresses: a.example}",
            ": the server is given twice; set only one of host, socket, and discover",
        ),
        (
            "discover: {srv: corp.example}",
            r#".discover.srv: "corp.example" is not a service name; use _ldap._tcp.corp.example"#,
        ),
        ("discover: {}", ".discover: neither srv nor addresses is given"),
        ("discover: {srv: _ldap._tcp.a.example, addresses: a.example}", ".discover: both srv and addresses are given"),
        ("discover: {addresses: 10.1.2.3}", r#".discover.addresses: "10.1.2.3" is not a host name"#),
        ("discover: {addresses: a.example}, port: 0", ".port: 0 is not a valid port"),
    ] {
        let found = folder.problems(&with(&format!("{fields}, {TLS}")));
        assert!(found.len() == 1 && found[0].starts_with(&format!("upstreams[0]{problem}")), "{fields}: {found:?}");
    }
}

#[test]
fn cleartext_to_discovered_servers_must_be_allowed_explicitly() {
    let found = Folder::furnished().problems(&with("discover: {srv: _ldap._tcp.corp.example}"));
    assert!(found.len() == 1 && found[0].contains("in cleartext"), "{found:?}");
}

#[test]
fn ldaps_on_the_port_of_an_ldap_srv_record_gets_a_warning_but_the_affinity_strategy_does_not() {
    let folder = Folder::furnished();
    let warnings = |port: &str| {
        let text = with(&format!("discover: {{srv: _ldap._tcp.corp.example}}, {TLS}, {port}"));
        let loaded = folder.load(&format!("{text}upstreamPolicy: {{strategy: Affinity}}")).unwrap();
        loaded.warnings.iter().map(ToString::to_string).collect::<String>()
    };
    assert!(warnings("").contains("set `port: 636`"));
    assert_eq!(warnings("port: 636"), "");
}
