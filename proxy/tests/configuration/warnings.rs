//! Warnings about settings that work but are probably unintended.

use super::folder::{FULL, Folder};

const BASE: &str = "listeners: [{name: a, address: \"127.0.0.1:3389\"}]\nupstreams: [{name: b, host: localhost}]\n";

#[track_caller]
fn warnings(folder: &Folder, text: &str) -> Vec<String> {
    let loaded = folder.load(text).unwrap();
    loaded.warnings.iter().map(|warning| folder.line(warning)).collect()
}

#[test]
fn a_valid_configuration_has_no_warnings() {
    assert_eq!(warnings(&Folder::furnished(), FULL), Vec::<String>::new());
    assert_eq!(warnings(&Folder::new(), BASE), Vec::<String>::new());
}

#[test]
fn an_admin_address_reachable_from_other_hosts_gets_no_warning() {
    // Probes and metric scrapes come from other hosts. The API answers such hosts with an error that says what to
    // configure.
    let without_token = format!("{BASE}admin: {{address: \"0.0.0.0:9390\"}}\n");
    assert_eq!(warnings(&Folder::new(), &without_token), Vec::<String>::new());
    let folder = Folder::furnished();
    let with_token = format!("{BASE}admin: {{address: \"0.0.0.0:9390\", tokenFile: admin.token}}\n");
    assert_eq!(warnings(&folder, &with_token), Vec::<String>::new());
}

#[test]
fn listing_systems_that_bypass_the_proxy_gets_a_warning_without_the_directory_section() {
    let text = format!("{BASE}elsewhere: [{{name: Wi-Fi}}]\n");
    let warning = "elsewhere: without `directory`, the proxy cannot read the failure count, and never names these \
        places; configure `directory`, or remove this section";
    assert_eq!(warnings(&Folder::new(), &text), [warning]);
    assert_eq!(warnings(&Folder::new(), &format!("{text}directory: {{}}\n")), Vec::<String>::new());
}

#[test]
fn unused_tls_settings_get_a_warning() {
    let text = format!("{BASE}serverTLS: {{certificateFile: server.crt, keyFile: server.key, clientCAFile: ca.crt}}\n");
    assert_eq!(
        warnings(&Folder::furnished(), &text),
        [
            "serverTLS: no listener uses it; set `tls: LDAPS` or `tls: StartTLS` on a listener, or remove it",
            "serverTLS.clientCAFile: clients are not asked for a certificate; set `clientCertificate: Optional` or \
             `Required`, or remove the field",
        ]
    );
}

#[test]
fn a_connection_sharing_threshold_that_has_no_effect_gets_a_warning() {
    let with = |policy| warnings(&Folder::new(), &format!("{BASE}upstreamPolicy: {{{policy}}}\n"));
    assert_eq!(with("sharing: {aboveConnections: 5}"), Vec::<String>::new());
    assert_eq!(
        with("sharing: {mode: SameCredentials, aboveConnections: 5}"),
        ["upstreamPolicy.sharing.aboveConnections: it has no effect, because the mode is SameCredentials; remove \
             the field, or set `mode: WhenNeeded`"]
    );
    assert_eq!(
        with("reuseConnections: false, sharing: {aboveConnections: 5}"),
        [
            "upstreamPolicy.sharing.aboveConnections: it has no effect, because with reuseConnections: false, clients do not share connections; remove the field"
        ]
    );
}

#[test]
fn a_cache_rule_that_an_earlier_rule_hides_gets_a_warning() {
    let text = format!(
        "{BASE}cache: {{verdicts: {{rules: [{{code: 49, action: Cache}}, {{code: 49, diagnosticContains: x, action: Ignore}}, {{code: 50, action: Ignore}}]}}}}\n"
    );
    assert_eq!(
        warnings(&Folder::new(), &text),
        [
            "cache.verdicts.rules[1]: it is never used, because cache.verdicts.rules[0] matches the same answers first; move the narrower rule up, or remove this one"
        ]
    );
    let narrower_first = format!(
        "{BASE}cache: {{verdicts: {{rules: [{{code: 49, diagnosticContains: x, action: Ignore}}, {{code: 49, action: Cache}}, {{code: 49, diagnostic: axb, action: Cache}}]}}}}\n"
    );
    assert_eq!(
        warnings(&Folder::new(), &narrower_first),
        [
            "cache.verdicts.rules[2]: it is never used, because cache.verdicts.rules[0] matches the same answers first; move the narrower rule up, or remove this one"
        ]
    );
}

#[test]
fn affinity_without_several_upstreams_of_equal_priority_gets_a_warning() {
    let configuration = |upstreams: &str| {
        format!(
            "listeners: [{{name: a, address: \"127.0.0.1:3389\"}}]\nupstreams: [{upstreams}]\nupstreamPolicy: {{strategy: Affinity}}\n"
        )
    };
    let remedy = "give the same `priority` to the upstreams that should share the names, or remove the strategy";
    let one = "{name: a, host: localhost}";
    assert_eq!(
        warnings(&Folder::new(), &configuration(one)),
        [format!("upstreamPolicy.strategy: Affinity has no effect, because there is only one upstream; {remedy}")]
    );
    for second in ["{name: b, host: localhost, priority: 1}", "{name: b, host: localhost, weight: 0}"] {
        assert_eq!(
            warnings(&Folder::new(), &configuration(&format!("{one}, {second}"))),
            [format!(
                "upstreamPolicy.strategy: all names go to the same upstream, because no two with a weight above 0 have the same priority; {remedy}"
            )]
        );
    }
    let good = format!("{one}, {{name: b, host: localhost, weight: 3}}, {{name: c, host: localhost, priority: 1}}");
    assert_eq!(warnings(&Folder::new(), &configuration(&good)), Vec::<String>::new());
}

#[test]
fn a_weak_token_gets_a_warning_but_equal_hashing_keys_do_not() {
    let folder = Folder::furnished();
    folder.write("weak.token", "hunter2");
    folder.write("same.key", b"0123456789abcdef0123456789ABCDEF");
    let text =
        format!("{BASE}cache: {{keyFile: hash.key, previousKeyFile: same.key}}\nadmin: {{tokenFile: weak.token}}\n");
    assert_eq!(
        warnings(&folder, &text),
        ["admin.tokenFile: DIR/weak.token: it is shorter than 16 characters; use one random word, such as the \
             output of `openssl rand -hex 32`",]
    );
}

#[test]
fn an_expired_certificate_gets_a_warning_but_is_still_served() {
    let folder = Folder::furnished();
    folder.certificate_until("server", 2020);
    let text = format!(
        "{}serverTLS: {{certificateFile: server.crt, keyFile: server.key}}\n",
        BASE.replace("3389\"}", "3636\", tls: LDAPS}")
    );
    let found = warnings(&folder, &text);
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(
        found[0].starts_with("serverTLS.certificateFile: the certificate of CN=server expired at Jan  1 00:00:00 2020"),
        "{found:?}"
    );
}

#[test]
fn cleartext_from_other_hosts_in_front_of_a_directory_with_tls_gets_a_warning() {
    let folder = Folder::furnished();
    let told = |listener: &str, upstream: &str| {
        let text = format!(
            "listeners: [{{name: a, {listener}}}, {{name: s, address: '[::]:636', tls: LDAPS}}]
serverTLS: {{certificateFile: server.crt, keyFile: server.key}}
upstreams: [{{name: dc1, host: localhost, {upstream}}}]"
        );
        folder.load(&text).unwrap().warnings.into_iter().map(|warning| warning.remedy).collect::<Vec<_>>()
    };
    for upstream in ["tls: {mode: LDAPS, caFile: ca.crt}", "tls: {mode: StartTLS, caFile: ca.crt}"] {
        assert_eq!(told("address: '[::]:389', tls: StartTLS, requireTLS: false", upstream), ["set `requireTLS: true`"]);
        assert_eq!(told("address: '192.0.2.1:389', tls: Disabled", upstream).len(), 1);
        assert_eq!(told("address: '[::]:389', tls: StartTLS, requireTLS: true", upstream), [""; 0]);
        for local in ["address: '127.0.0.1:389'", "address: '[::1]:389'", "socket: ldapi"] {
            assert_eq!(told(local, upstream), [""; 0], "{local}");
        }
    }
    assert_eq!(told("address: '[::]:389'", "port: 389"), [""; 0]);
}
