//! A table of bad configurations with the exact problems of each, all at once.

use super::folder::{FULL, Folder};

/// One listener and one upstream, to which a case adds what is wrong.
pub(super) const BASE: &str =
    "listeners: [{name: a, address: \"127.0.0.1:3389\"}]\nupstreams: [{name: b, host: localhost}]\n";

const MISSING: &str = "; specify the path of a file that exists and can be read; a relative path starts at the configuration file's \
     folder";

#[track_caller]
fn expect(text: &str, expected: &[&str]) {
    let folder = Folder::furnished();
    folder.certificate("other");
    folder.write("empty", "");
    folder.write("text", "hello\n");
    folder.write("damaged.crt", "-----BEGIN CERTIFICATE-----\n!!!\n-----END CERTIFICATE-----\n");
    folder.write("nocert.crt", "-----BEGIN CERTIFICATE-----\naGVsbG8=\n-----END CERTIFICATE-----\n");
    folder
        .write("locked.key", "-----BEGIN ENCRYPTED PRIVATE KEY-----\naGVsbG8=\n-----END ENCRYPTED PRIVATE KEY-----\n");
    folder.write("zero.key", [0; 32]);
    folder.write("short.key", "c2hvcnQ=\n");
    let expected: Vec<String> = expected.iter().map(|line| line.replace("; MISSING", MISSING)).collect();
    assert_eq!(folder.problems(text), expected, "\n{}\n---\n{}\n", folder.problems(text).join("\n"), text);
}

#[test]
fn a_configuration_with_every_field_is_accepted() {
    expect(FULL, &[]);
    expect(BASE, &[]);
}

#[test]
fn syntax_errors_report_their_position() {
    expect(
        "listeners: [{name: a, address: [::]:33}]\n",
        &["this is not YAML in line 1, column 36: while parsing a flow mapping, did not find expected ',' or '}'; \
             use `address: '[::]:33'`: without quotes, `[` begins a list"],
    );
    expect(
        "listeners:\n\t- a\n",
        &[
            "this is not YAML in line 2, column 2: tabs disallowed within this context (block indentation); indent with spaces, not with tabs",
        ],
    );
    expect(
        "a: &x [*x]\n",
        &["this is not YAML in line 1, column 8: recursive references require weak recursion types; correct the \
             text there; quote a string that contains `: ` or ` #`"],
    );
    expect(
        r"listeners: []
---
listeners: []
",
        &["a second document begins in line 3; keep one document; remove the `---` before the other"],
    );
    expect("# nothing\n", &["the file is empty; configure at least `listeners` and `upstreams`"]);
    expect("- a\n", &["the file contains a list; start fields such as `listeners:` at the left margin"]);
}

#[test]
fn unknown_fields_are_reported_at_every_depth() {
    expect(
        &format!(
            "{BASE}{}",
            r"chache: {}
ttlSeconds: 3
zzz: 1
cache: {ttlSecond: 5, maxTtlSeconds: 9, verdicts: {prset: auto, rules: [{code: 49, acton: Cache}]}}
limits: {maxConections: 5}
upstreamPolicy: {healthCheck: {interval: 5}}
"
        ),
        &[
            "chache: no such field; use `cache`",
            "ttlSeconds: no such field; move it to `cache.ttlSeconds` or `searchCache.rules[].ttlSeconds`",
            "zzz: no such field; remove it, or use one of `admin`, `applications`, `audit`, `cache`, `cluster`, \
             `directory`, `drain`, `elsewhere`, `limits`, `listeners`, `lockoutPolicy`, `logging`, `relays`, \
             `searchCache`, `serverTLS`, `softLockout`, `sources`, `spraying`, `statusPage`, `upstreamPolicy`, \
             `upstreams`",
            "cache.ttlSecond: no such field; use `ttlSeconds`",
            "cache.maxTtlSeconds: no such field; use `maxTTLSeconds`",
            "cache.verdicts.prset: no such field; use `preset`",
            "cache.verdicts.rules[0].action: the field is missing; add `action:` and one of `Cache`, `CacheShort`, \
             `Ignore`, `PasswordWasRight` (How the proxy treats a matching response)",
            "cache.verdicts.rules[0].acton: no such field; use `action`",
            "limits.maxConections: no such field; use `maxConnections`",
            "upstreamPolicy.healthCheck.interval: no such field; remove it, or use one of `enabled`, \
             `failureThreshold`, `intervalSeconds`, `successThreshold`",
        ],
    );
    expect(
        r#"listeners: [{name: a, address: "127.0.0.1:3389"}]
upstreams:
- {name: b, host: localhost, tls: {mode: LDAPS, cafile: ca.crt, verify: false}}
"#,
        &[
            "upstreams[0].tls.cafile: no such field; use `caFile`",
            "upstreams[0].tls.verify: no such field; remove it, or use one of `caFile`, `certificateFile`, \
             `keyExchange`, `keyFile`, `minVersion`, `mode`, `pinnedCertificateFile`, `serverName`",
        ],
    );
}

#[test]
fn duplicate_fields_are_reported() {
    expect(
        &format!(
            "{BASE}{}",
            r"cache: {ttlSeconds: 60, ttlSeconds: 90, firstTTLSeconds: 70}
drain: {}
drain: {timeoutSeconds: x}
drain: {}
"
        ),
        &[
            "cache.ttlSeconds: the field is given more than once; keep one of them",
            "cache.firstTTLSeconds: 70 is above ttlSeconds, which is 60; use at most 60, or raise ttlSeconds",
            "drain: the field is given more than once; keep one of them",
            r#"drain.timeoutSeconds: expected a whole number, found the text "x"; use a whole number from 0 to 86400, in seconds"#,
        ],
    );
}

#[test]
fn values_of_the_wrong_type_are_reported() {
    expect(
        r#"listeners: {name: a}
upstreams:
- 7
- {name: 5, host: [x], port: "636", priority: 1.5, weight: -1, tls: LDAPS, insecureAllowCleartext: yes}
cache: [1]
limits: {maxConnections: many, idleTimeoutSeconds: 15m, maxMessageBytes: 99999999999999999999}
logging: {level: verbose, redactNames: 1}
drain: {timeoutSeconds: 4294967296}
"#,
        &[
            "listeners: expected a list, found a mapping; begin every item with `- `",
            "upstreams[0]: expected fields, found the number 7; add `field: value` lines below it",
            "upstreams[1].name: expected a string, found the number 5; put the value in quotes",
            "upstreams[1].host: expected a string, found a list; use a single string",
            r#"upstreams[1].port: expected a number, found the text "636"; use 636 without quotes or leading zeros"#,
            "upstreams[1].priority: expected a whole number, found one with a point; use 1500 if the point separates \
             thousands, and otherwise a whole number from 0 to 1000000",
            "upstreams[1].weight: -1 is out of range; use a whole number from 0 to 1000000",
            r#"upstreams[1].tls: expected fields, found the text "LDAPS"; use `tls: {mode: LDAPS}`"#,
            r#"upstreams[1].insecureAllowCleartext: the text "yes" is neither true nor false in YAML 1.2; use `true`"#,
            "cache: expected fields, found a list; add `field: value` lines below it",
            r#"limits.maxConnections: expected a whole number, found the text "many"; use a whole number from 1 to 10000000"#,
            r#"limits.idleTimeoutSeconds: expected a whole number, found the text "15m"; use 900; the field takes numbers from 0 to 31622400"#,
            "limits.maxMessageBytes: expected a whole number, found the number 100000000000000000000; use a whole \
             number from 4096 to 1073741824, in bytes",
            r#"logging.level: "verbose" is not a valid value; use one of `error`, `warn`, `info`, `debug`, `trace`"#,
            "logging.redactNames: the number 1 is neither true nor false; use `true` or `false`",
            "drain.timeoutSeconds: 4294967296 is out of range; use a whole number from 0 to 86400",
        ],
    );
    expect(
        &format!("{BASE}{}", "limits: {maxConnections: 0x10, maxConnectionsPerClient: 010}\n"),
        &[
            r#"limits.maxConnectionsPerClient: expected a number, found the text "010"; use 10 without quotes or leading zeros"#,
        ],
    );
}

#[test]
fn missing_required_fields_are_reported() {
    expect(
        "drain: {}\n",
        &[
            "listeners: the field is missing; add `listeners:` and a list below it (The addresses and Unix sockets \
             that clients connect to; at least one is required)",
            "upstreams: there is no upstream; add at least one, as in `- {name: dc1, host: dc1.corp.example, tls: \
             {mode: LDAPS}}`",
        ],
    );
    expect(
        r"listeners: [{}]
upstreams: [{}]
serverTLS: {}
cache: {verdicts: {rules: [{}]}}
",
        &[
            "listeners[0].name: the field is missing; add `name:` and a string (A unique name that identifies the \
             listener in metrics and logs)",
            "upstreams[0].name: the field is missing; add `name:` and a string (A unique name that identifies the \
             upstream in metrics and logs)",
            "serverTLS.certificateFile: the field is missing; add `certificateFile:` and a string (The PEM file with \
             the certificate, followed by its chain)",
            "serverTLS.keyFile: the field is missing; add `keyFile:` and a string (The PEM file with the private key)",
            "cache.verdicts.rules[0].code: the field is missing; add `code:` and a whole number (The LDAP result code \
             to match)",
            "cache.verdicts.rules[0].action: the field is missing; add `action:` and one of `Cache`, `CacheShort`, \
             `Ignore`, `PasswordWasRight` (How the proxy treats a matching response)",
        ],
    );
    expect(
        r"listeners: ~
upstreams: []
",
        &[
            "listeners: the field has no value; add `listeners:` and a list below it (The addresses and Unix sockets \
             that clients connect to; at least one is required)",
            "upstreams: there is no upstream; add at least one, as in `- {name: dc1, host: dc1.corp.example, tls: \
             {mode: LDAPS}}`",
        ],
    );
    expect(
        r"listeners: []
upstreams: []
",
        &[
            r#"listeners: there is no listener; add at least one, as in `- {name: ldap, address: "127.0.0.1:3389"}`"#,
            "upstreams: there is no upstream; add at least one, as in `- {name: dc1, host: dc1.corp.example, tls: \
             {mode: LDAPS}}`",
        ],
    );
    expect(
        r#"listeners: [{name: a, address: "127.0.0.1:3389"}]
upstreams: [{name: ~, host: localhost}]
"#,
        &["upstreams[0].name: the field has no value; add `name:` and a string (A unique name that identifies the \
            upstream in metrics and logs)"],
    );
}

#[test]
fn the_error_for_an_unknown_choice_lists_the_valid_ones() {
    expect(
        r#"listeners: [{name: a, address: "127.0.0.1:3389", tls: SSL, proxyProtocol: {mode: V3, trustedCIDRs: ["10.0.0.0/8"]}}]
serverTLS: {certificateFile: server.crt, keyFile: server.key, clientCertificate: required}
upstreams: [{name: b, host: localhost, tls: {mode: ldaps, minVersion: "1.3"}}]
upstreamPolicy: {strategy: Random}
cache: {verdicts: {preset: AD, rules: [{code: 49, action: Deny}]}, requestPasswordPolicy: auto}
"#,
        &[
            r#"listeners[0].tls: "SSL" is not a valid value; use one of `Disabled`, `StartTLS`, `LDAPS`, `TLS`"#,
            r#"listeners[0].proxyProtocol.mode: "V3" is not a valid value; use one of `V1`, `V2`"#,
            r#"serverTLS.clientCertificate: "required" is not a valid value; use `Required`; case matters"#,
            r#"upstreams[0].tls.mode: "ldaps" is not a valid value; use `LDAPS`; case matters"#,
            r#"upstreams[0].tls.minVersion: "1.3" is not a valid value; use one of `TLSv1.2`, `TLSv1.3`"#,
            r#"upstreamPolicy.strategy: "Random" is not a valid value; use one of `Priority`, `RoundRobin`, `LeastConnections`, `Affinity`"#,
            r#"cache.verdicts.preset: "AD" is not a valid value; use one of `auto`, `openldap`, `389ds`, `activeDirectory`, `freeipa`"#,
            r#"cache.verdicts.rules[0].action: "Deny" is not a valid value; use one of `Cache`, `CacheShort`, `Ignore`, `PasswordWasRight`"#,
            r#"cache.requestPasswordPolicy: "auto" is not a valid value; use `Auto`; case matters"#,
        ],
    );
}

#[test]
fn invalid_and_duplicate_names_of_listeners_and_upstreams_are_reported() {
    expect(
        r#"listeners:
- {name: a, address: "127.0.0.1:3389"}
- {name: "", address: "127.0.0.1:3390"}
- {name: "a b", address: "127.0.0.1:3391"}
- {name: a, address: "127.0.0.1:3392"}
upstreams:
- {name: dc1, host: localhost}
- {name: dc1, host: localhost, port: 390}
- {name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa, host: localhost}
"#,
        &[
            r#"listeners[1].name: "" cannot be a name; use 1 to 63 letters, digits, `-`, `_` or `.`"#,
            r#"listeners[2].name: "a b" cannot be a name; use 1 to 63 letters, digits, `-`, `_` or `.`"#,
            "listeners[3].name: the name a is taken by an earlier one; choose another name",
            "upstreams[1].name: the name dc1 is taken by an earlier one; choose another name",
            r#"upstreams[2].name: "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa…" cannot be a name; use 1 to 63 letters, digits, `-`, `_` or `.`"#,
        ],
    );
}

#[test]
fn invalid_listener_addresses_are_reported() {
    expect(
        r#"listeners:
- {name: a, address: "127.0.0.1"}
- {name: b, address: ":3389"}
- {name: c, address: "localhost:3389"}
- {name: d, address: "::1:3389"}
- {name: e, address: "ldap.example.org:389"}
- {name: f, address: "127.0.0.1:99999"}
- {name: g, address: ""}
upstreams: [{name: b, host: localhost}]
"#,
        &[
            r#"listeners[0].address: "127.0.0.1" has no port; use `"127.0.0.1:3389"` with the port you want"#,
            r#"listeners[1].address: ":3389" has no IP address; use `"[::]:3389"` for every interface or `"127.0.0.1:3389"` for this host only"#,
            r#"listeners[2].address: "localhost:3389" is a name, not an IP address; use `"127.0.0.1:3389"`"#,
            r#"listeners[3].address: "::1:3389" lacks the brackets of an IPv6 address; use `"[::1]:3389"`"#,
            r#"listeners[4].address: "ldap.example.org:389" is not an IP address with a port; use a value such as `"127.0.0.1:3389"` or `"[::]:3389"`"#,
            r#"listeners[5].address: "127.0.0.1:99999" is not an IP address with a port; use a value such as `"127.0.0.1:3389"` or `"[::]:3389"`"#,
            r#"listeners[6].address: "" is not an IP address with a port; use a value such as `"127.0.0.1:3389"` or `"[::]:3389"`"#,
        ],
    );
    expect(
        r#"listeners:
- {name: a, address: "127.0.0.1:3389"}
- {name: b, address: "127.0.0.1:3389"}
- {name: c, address: "0.0.0.0:3389"}
- {name: d, address: "[::1]:3389"}
- {name: e, address: "127.0.0.1:0"}
- {name: f, address: "127.0.0.1:0"}
- {name: g, address: "127.0.0.1:9390"}
- {name: h, socket: x/sock}
- {name: i, socket: x/sock}
upstreams: [{name: b, host: localhost}]
"#,
        &[
            "listeners[1].address: 127.0.0.1:3389 is taken by listener a, which has 127.0.0.1:3389; choose another \
             port or address",
            "listeners[2].address: 0.0.0.0:3389 is taken by listener a, which has 127.0.0.1:3389; choose another port \
             or address",
            "listeners[8].socket: it is the socket of listener h; choose another path",
            "admin.address: 127.0.0.1:9390 is also the address of listener g; choose another port",
        ],
    );
}

#[test]
fn a_listener_needs_either_an_address_or_a_socket_with_a_valid_mode() {
    expect(
        r#"listeners:
- {name: a}
- {name: b, address: "127.0.0.1:3389", socket: s}
- {name: c, address: "127.0.0.1:3390", mode: "0600"}
- {name: d, socket: d, mode: "0999"}
- {name: e, socket: e, mode: "rw"}
- {name: f, socket: f, mode: "7777"}
- {name: g, socket: g, mode: 660}
- {name: h, socket: ""}
- {name: i, socket: i, proxyProtocol: {mode: V2, trustedCIDRs: ["10.0.0.0/8"]}}
upstreams: [{name: b, host: localhost}]
"#,
        &[
            r#"listeners[0]: neither address nor socket is given; set `address: "127.0.0.1:3389"`, or the path of a unix socket as `socket:`"#,
            "listeners[1]: both address and socket are given; keep one of them; add a second listener for the other",
            "listeners[2].mode: only a unix socket has a mode; remove it",
            r#"listeners[3].mode: "0999" is not a file mode; use three octal digits after a 0 in quotes, as in `"0660"`"#,
            r#"listeners[4].mode: "rw" is not a file mode; use three octal digits after a 0 in quotes, as in `"0660"`"#,
            r#"listeners[5].mode: "7777" is not a file mode; use three octal digits after a 0 in quotes, as in `"0660"`"#,
            "listeners[6].mode: expected a string, found the number 660; specify the file mode in octal and in \
             quotes, as in `\"0660\"`",
            "listeners[7].socket: the path is empty; specify the path of the socket",
            "listeners[8].proxyProtocol: the clients of a unix socket have no address; remove it, or listen on an address",
        ],
    );
    expect(
        r"listeners: [{name: a, socket: /xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx}]
upstreams: [{name: b, host: localhost}]
",
        &[
            "listeners[0].socket: /xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx has 108 bytes; choose a path of at most 107 bytes",
        ],
    );
}

#[test]
fn invalid_trusted_networks_are_reported() {
    expect(
        r#"listeners:
- name: a
  address: "0.0.0.0:3389"
  proxyProtocol: {mode: V2, trustedCIDRs: ["10.0.0.1/8", "10.0.0.1", "10.0.0.0/33", "10/8", "::1/64", lb.example.org]}
- {name: b, address: "0.0.0.0:3390", proxyProtocol: {mode: V2, trustedCIDRs: []}}
upstreams: [{name: b, host: localhost}]
"#,
        &[
            r#"listeners[0].proxyProtocol.trustedCIDRs[0]: "10.0.0.1/8" has address bits set beyond its prefix; use `"10.0.0.0/8"`"#,
            r#"listeners[0].proxyProtocol.trustedCIDRs[1]: "10.0.0.1" has no prefix length; use `"10.0.0.1/32"`"#,
            r#"listeners[0].proxyProtocol.trustedCIDRs[2]: "10.0.0.0/33" has a prefix length above 32; use a network such as `"10.0.0.0/8"` or `"2001:db8::/32"`"#,
            r#"listeners[0].proxyProtocol.trustedCIDRs[3]: "10/8" is not a network in CIDR notation; use a network such as `"10.0.0.0/8"` or `"2001:db8::/32"`"#,
            r#"listeners[0].proxyProtocol.trustedCIDRs[4]: "::1/64" has address bits set beyond its prefix; use `"::/64"`"#,
            r#"listeners[0].proxyProtocol.trustedCIDRs[5]: "lb.example.org" is not a network in CIDR notation; use a network such as `"10.0.0.0/8"` or `"2001:db8::/32"`"#,
            r#"listeners[1].proxyProtocol.trustedCIDRs: no network is trusted, so every connection would be closed; list the networks of the load balancers, as in `["10.0.0.0/8"]`"#,
        ],
    );
}

#[test]
fn invalid_listener_tls_settings_are_reported() {
    expect(
        r#"listeners:
- {name: a, address: "127.0.0.1:3389", tls: StartTLS}
- {name: b, address: "127.0.0.1:3636", tls: LDAPS}
upstreams: [{name: b, host: localhost}]
"#,
        &[
            "listeners[0].tls: the listener has no certificate to present; configure serverTLS with certificateFile \
             and keyFile, or set `tls: Disabled`",
            "listeners[1].tls: the listener has no certificate to present; configure serverTLS with certificateFile \
             and keyFile, or set `tls: Disabled`",
        ],
    );
    expect(
        r#"listeners: [{name: b, address: "127.0.0.1:3636", tls: LDAPS}]
serverTLS: {certificateFile: server.crt, keyFile: server.key, clientCertificate: Required}
upstreams: [{name: b, host: localhost}]
"#,
        &["serverTLS.clientCertificate: without clientCAFile no client certificate can be verified; set \
             clientCAFile, or `clientCertificate: None`"],
    );
    expect(
        r#"listeners: [{name: b, address: "127.0.0.1:3636", tls: LDAPS}]
serverTls: {certificateFile: server.crt, keyFile: server.key}
upstreams: [{name: b, host: localhost}]
"#,
        &["serverTls: no such field; use `serverTLS`"],
    );
}

#[test]
fn invalid_uses_of_require_tls_are_reported() {
    expect(
        r#"listeners:
- {name: a, address: "127.0.0.1:3389", tls: StartTLS, requireTLS: true}
- {name: b, address: "127.0.0.1:3636", tls: LDAPS, requireTLS: true}
- {name: c, address: "127.0.0.1:3390", requireTLS: true}
- {name: d, socket: ldapi, tls: StartTLS, requireTLS: true}
serverTLS: {certificateFile: server.crt, keyFile: server.key}
upstreams: [{name: b, host: localhost}]
"#,
        &[
            "listeners[2].requireTLS: the listener does not offer TLS, so every request would be rejected; set `tls: \
             StartTLS` or `tls: LDAPS`, or remove requireTLS",
            "listeners[3].tls: there is no TLS on a unix socket; set `tls: Disabled`",
            "listeners[3].requireTLS: there is no TLS on a unix socket; remove it; the socket's mode says who may connect",
        ],
    );
}

#[test]
fn an_upstream_needs_either_a_valid_host_and_port_or_a_socket() {
    expect(
        r#"listeners: [{name: a, address: "127.0.0.1:3389"}]
upstreams:
- {name: a}
- {name: b, host: localhost, socket: s}
- {name: c, socket: s, port: 389}
- {name: d, host: localhost, port: 0}
- {name: e, host: "", tls: {mode: LDAPS, caFile: ca.crt}}
- {name: f, host: "ldaps://dc1.corp.example:636/", tls: {mode: LDAPS, caFile: ca.crt}}
- {name: g, host: "dc1.corp.example:636", tls: {mode: LDAPS, caFile: ca.crt}}
- {name: h, host: "[::1]"}
- {name: i, host: "dc 1", tls: {mode: LDAPS, caFile: ca.crt}}
- {name: j, socket: s, tls: {mode: LDAPS}}
- {name: k, host: localhost, port: 65536}
"#,
        &[
            "upstreams[0]: neither host nor socket is given; set `host:` to a name or an IP address, or `socket:` to \
             the path of a unix socket",
            "upstreams[1]: both host and socket are given; keep one of them; add a second upstream for the other",
            "upstreams[2].port: a unix socket has no port; remove it",
            "upstreams[3].port: 0 is not a valid port; use a port from 1 to 65535, or remove the field",
            "upstreams[4].host: the host is empty; specify a name or an IP address",
            r#"upstreams[5].host: "ldaps://dc1.corp.example:636/" is a URL; set `host: dc1.corp.example`, `port: 636` and `tls: {mode: LDAPS}`"#,
            r#"upstreams[6].host: "dc1.corp.example:636" contains a port; set `host: dc1.corp.example` and `port: 636`"#,
            r#"upstreams[7].tls.mode: passwords would go to "[::1]" in cleartext; set `tls: {mode: LDAPS}` or `{mode: StartTLS}`, or allow it with `insecureAllowCleartext: true`"#,
            r#"upstreams[7].host: "[::1]" has brackets; set `host: "::1"`"#,
            r#"upstreams[8].host: "dc 1" is neither a host name nor an IP address; use a name such as `dc1.corp.example`, or an IP address"#,
            "upstreams[9].tls.mode: a unix socket needs no TLS, because its data never leaves this host; remove tls",
            "upstreams[10].port: 65536 is out of range; use a whole number from 1 to 65535",
        ],
    );
}

#[test]
fn an_upstream_with_only_one_source_address_cannot_serve_other_hosts() {
    const PROBLEM: &str = "clients on other hosts would get the directory's permissions for local clients; use \
                           `host: 127.0.0.1` instead, which they reach from 127.0.0.2";
    for listener in [
        r#"address: "[::]:3389""#,
        r#"address: "127.0.0.1:3389", proxyProtocol: {mode: V2, trustedCIDRs: [127.0.0.0/8]}"#,
    ] {
        expect(
            &format!(
                r#"listeners: [{{name: a, {listener}}}]
upstreams:
- {{name: a, socket: /run/slapd/ldapi}}
- {{name: b, host: "::1"}}
- {{name: c, host: localhost}}
- {{name: d, host: "::ffff:127.0.0.1"}}
- {{name: e, socket: /run/ldapi, insecureAllowAnonymous: true}}
"#
            ),
            &[&format!("upstreams[0].socket: {PROBLEM}"), &format!("upstreams[1].host: {PROBLEM}")],
        );
    }
}

#[test]
fn cleartext_to_another_host_must_be_allowed_explicitly() {
    expect(
        r#"listeners: [{name: a, address: "127.0.0.1:3389"}]
upstreams:
- {name: a, host: dc1.corp.example}
- {name: b, host: 10.1.2.3, insecureAllowCleartext: true}
- {name: c, host: 10.1.2.3}
- {name: d, host: localhost.}
- {name: e, host: 127.9.9.9}
- {name: f, host: "::1"}
- {name: g, host: "::ffff:127.0.0.1"}
- {name: h, socket: /run/slapd/ldapi}
- {name: i, host: localhost.corp.example, tls: {mode: Disabled}}
- {name: j, host: "::ffff:10.0.0.1"}
- {name: k, host: dc1.corp.example, insecureAllowCleartex: true}
"#,
        &[
            r#"upstreams[0].tls.mode: passwords would go to "dc1.corp.example" in cleartext; set `tls: {mode: LDAPS}` or `{mode: StartTLS}`, or allow it with `insecureAllowCleartext: true`"#,
            r#"upstreams[2].tls.mode: passwords would go to "10.1.2.3" in cleartext; set `tls: {mode: LDAPS}` or `{mode: StartTLS}`, or allow it with `insecureAllowCleartext: true`"#,
            r#"upstreams[8].tls.mode: passwords would go to "localhost.corp.example" in cleartext; set `tls: {mode: LDAPS}` or `{mode: StartTLS}`, or allow it with `insecureAllowCleartext: true`"#,
            r#"upstreams[9].tls.mode: passwords would go to "::ffff:10.0.0.1" in cleartext; set `tls: {mode: LDAPS}` or `{mode: StartTLS}`, or allow it with `insecureAllowCleartext: true`"#,
            "upstreams[10].insecureAllowCleartex: no such field; use `insecureAllowCleartext`",
        ],
    );
}

#[test]
fn invalid_upstream_tls_settings_are_reported() {
    expect(
        r#"listeners: [{name: a, address: "127.0.0.1:3389"}]
upstreams:
- {name: a, host: localhost, tls: {caFile: ca.crt, serverName: x, minVersion: TLSv1.3, certificateFile: c.crt, keyFile: c.key}}
- {name: b, host: localhost, tls: {mode: LDAPS, caFile: ca.crt, certificateFile: client.crt}}
- {name: c, host: localhost, tls: {mode: LDAPS, caFile: ca.crt, keyFile: client.key}}
- {name: d, host: localhost, tls: {mode: LDAPS, caFile: ca.crt, serverName: "not a name"}}
- {name: e, host: localhost, tls: {mode: LDAPS, caFile: ca.crt, serverName: ""}}
- {name: f, host: localhost, tls: {mode: LDAPS, caFile: ca.crt, certificateFile: client.crt, keyFile: other.key}}
- {name: g, host: localhost, tls: {mode: LDAPS, caFile: ca.crt, pinnedCertificateFile: server.crt}}
- {name: h, host: localhost, tls: {mode: LDAPS, pinnedCertificateFile: server.key}}
"#,
        &[
            "upstreams[0].tls.caFile: it has no effect, because tls.mode is Disabled; set `mode: LDAPS` or `mode: \
             StartTLS`, or remove it",
            "upstreams[0].tls.serverName: it has no effect, because tls.mode is Disabled; set `mode: LDAPS` or `mode: \
             StartTLS`, or remove it",
            "upstreams[0].tls.minVersion: it has no effect, because tls.mode is Disabled; set `mode: LDAPS` or `mode: \
             StartTLS`, or remove it",
            "upstreams[0].tls.certificateFile: it has no effect, because tls.mode is Disabled; set `mode: LDAPS` or \
             `mode: StartTLS`, or remove it",
            "upstreams[0].tls.keyFile: it has no effect, because tls.mode is Disabled; set `mode: LDAPS` or `mode: \
             StartTLS`, or remove it",
            "upstreams[1].tls.certificateFile: the certificate has no key; set keyFile too",
            "upstreams[2].tls.keyFile: the key has no certificate; set certificateFile too",
            r#"upstreams[3].tls.serverName: "not a name" is neither a DNS name nor an IP address; use the name in the server's certificate, as in `dc1.corp.example`"#,
            r#"upstreams[4].tls.serverName: "" is neither a DNS name nor an IP address; use the name in the server's certificate, as in `dc1.corp.example`"#,
            "upstreams[5].tls.keyFile: the private key does not belong to the certificate; use the key that the \
             certificate was issued for; after a renewal both files change",
            "upstreams[6].tls.pinnedCertificateFile: a pinned certificate needs no CA, so caFile has no effect; keep \
             caFile to accept certificates signed by that CA, or pinnedCertificateFile to accept one certificate",
            "upstreams[7].tls.pinnedCertificateFile: DIR/server.key: it contains no certificate; use a file that \
             contains a `-----BEGIN CERTIFICATE-----` section",
        ],
    );
}

#[test]
fn zero_or_inconsistent_cache_ttls_are_reported() {
    expect(
        &format!("{BASE}{}", "cache: {firstTTLSeconds: 20, ttlSeconds: 10, maxTTLSeconds: 5}\n"),
        &[
            "cache.firstTTLSeconds: 20 is above ttlSeconds, which is 10; use at most 10, or raise ttlSeconds",
            "cache.maxTTLSeconds: 5 is below ttlSeconds, which is 10; use at least 10, or lower ttlSeconds",
        ],
    );
    expect(
        &format!("{BASE}{}", "cache: {firstTTLSeconds: 0, ttlSeconds: 0, maxTTLSeconds: 0}\n"),
        &[
            "cache.firstTTLSeconds: 0 is too small; use at least 1",
            "cache.ttlSeconds: 0 is too small; use at least 1",
            "cache.maxTTLSeconds: 0 is too small; use at least 1",
        ],
    );
    expect(
        &format!("{BASE}{}", "cache: {ttlSeconds: 99999, firstTTLSeconds: x}\n"),
        &[
            "cache.maxTTLSeconds: 86400 is below ttlSeconds, which is 99999; use at least 99999, or lower ttlSeconds",
            r#"cache.firstTTLSeconds: expected a whole number, found the text "x"; use a whole number from 1 to 31622400, in seconds"#,
        ],
    );
    expect(
        &format!("{BASE}{}", "cache: {ttlSeconds: 40000000, maxTTLSeconds: 40000000}\n"),
        &[
            "cache.ttlSeconds: 40000000 is too large; use at most 31622400",
            "cache.maxTTLSeconds: 40000000 is too large; use at most 31622400",
        ],
    );
}

#[test]
fn the_connections_reserved_for_binds_must_leave_some_for_clients_that_stay_connected() {
    let with = |policy: &str| format!("{BASE}upstreamPolicy: {{{policy}}}\n");
    let folder = Folder::new();
    let kept = |policy: &str| folder.load(&with(policy)).unwrap().config.upstream_policy.connections_to_keep();
    assert_eq!([kept(""), kept("maxConnections: 64"), kept("reservedForBinds: 0")], [984, 48, 1_000]);
    // These limits are too low to reserve 16 connections.
    assert_eq!(["maxConnections: 16", "maxConnections: 4", "maxConnections: 1"].map(kept), [12, 3, 1]);
    expect(
        &with("reservedForBinds: 1000"),
        &["upstreamPolicy.reservedForBinds: 1000 leaves no connection for clients that stay connected; use a value \
             below maxConnections (1000)"],
    );
}

#[test]
fn invalid_connection_sharing_settings_are_reported() {
    expect(
        &format!("{BASE}upstreamPolicy: {{sharing: {{maxInFlight: 200}}}}\n"),
        &["upstreamPolicy.sharing.maxInFlight: 200 is out of range; use 1 to 90, because OpenLDAP closes a \
             connection with more than 100 waiting requests"],
    );
    let without_control = format!("{BASE}cache: {{requestPasswordPolicy: Never}}\n");
    for mode in ["SameCredentials", "WhenNeeded"] {
        expect(
            &format!("{without_control}upstreamPolicy: {{sharing: {{mode: {mode}}}}}\n"),
            &[&format!(
                "upstreamPolicy.sharing.mode: {mode} needs cache.requestPasswordPolicy Auto or Always, or users who \
                 must change their password could not be told apart; or use Anonymous"
            )],
        );
    }
    let config = Folder::new().load(&without_control).unwrap().config;
    let mode = config.upstream_policy.sharing.effective_mode(config.cache.request_password_policy);
    assert_eq!(mode, bindproxy::config::SharingMode::Anonymous);
}

#[test]
fn the_threshold_for_connection_sharing_must_be_below_the_number_of_unreserved_connections() {
    expect(
        &format!("{BASE}upstreamPolicy: {{sharing: {{aboveConnections: 984}}}}\n"),
        &["upstreamPolicy.sharing.aboveConnections: 984 leaves no room for shared connections; use a value below \
             984, which is maxConnections minus reservedForBinds"],
    );
    for (policy, threshold) in [
        ("sharing: {aboveConnections: 983}", 983),
        ("sharing: {aboveConnections: 0}", 0),
        ("maxConnections: 1", 0),
        ("maxConnections: 9", 5),
        ("maxConnections: 100, reservedForBinds: 0", 80),
        ("maxConnections: 100, reservedForBinds: 99", 0),
    ] {
        let config = Folder::new().load(&format!("{BASE}upstreamPolicy: {{{policy}}}\n")).unwrap().config;
        assert_eq!(config.upstream_policy.sharing_threshold(), threshold, "{policy}");
    }
}

#[test]
fn zero_and_out_of_range_numbers_are_reported() {
    expect(
        &format!(
            "{BASE}{}",
            r"upstreamPolicy: {connectTimeoutSeconds: 0, requestTimeoutSeconds: 0, maxConnections: 0, idleTimeoutSeconds: 0, healthCheck: {intervalSeconds: 0, failureThreshold: 0, successThreshold: 0}}
cache: {maxEntries: 0, answerDelayMilliseconds: 0}
limits: {maxConnections: 0, maxConnectionsPerClient: 0, maxMessageBytes: 0, messageTimeoutSeconds: 0, maxPipelinedRequests: 0, idleTimeoutSeconds: 0, handshakeTimeoutSeconds: 0, maxConnectionAgeSeconds: 0}
drain: {timeoutSeconds: 0}
"
        ),
        &[
            "upstreamPolicy.connectTimeoutSeconds: 0 is too small; use at least 1",
            "upstreamPolicy.requestTimeoutSeconds: 0 is too small; use at least 1",
            "upstreamPolicy.maxConnections: 0 is too small; use at least 1",
            "upstreamPolicy.idleTimeoutSeconds: 0 is too small; use at least 1",
            "upstreamPolicy.healthCheck.intervalSeconds: 0 is too small; use at least 1",
            "upstreamPolicy.healthCheck.failureThreshold: 0 is too small; use at least 1",
            "upstreamPolicy.healthCheck.successThreshold: 0 is too small; use at least 1",
            "cache.maxEntries: 0 is too small; use at least 1",
            "limits.maxConnections: 0 is too small; use at least 1",
            "limits.maxMessageBytes: 0 is too small; use at least 4096",
            "limits.messageTimeoutSeconds: 0 is too small; use at least 1",
            "limits.maxPipelinedRequests: 0 is too small; use at least 1",
            "limits.handshakeTimeoutSeconds: 0 is too small; use at least 1",
        ],
    );
    expect(
        r#"listeners: [{name: a, address: "127.0.0.1:3389"}]
upstreams: [{name: b, host: localhost, priority: 4294967295, weight: 4294967295}]
upstreamPolicy: {connectTimeoutSeconds: 4294967295, requestTimeoutSeconds: 4294967295, maxConnections: 4294967295, idleTimeoutSeconds: 4294967295, healthCheck: {intervalSeconds: 4294967295, failureThreshold: 4294967295, successThreshold: 4294967295}}
cache: {maxEntries: 4294967295, answerDelayMilliseconds: 4294967295}
limits: {maxConnections: 4294967295, maxConnectionsPerClient: 4294967295, maxMessageBytes: 4294967295, messageTimeoutSeconds: 4294967295, maxPipelinedRequests: 4294967295, idleTimeoutSeconds: 4294967295, handshakeTimeoutSeconds: 4294967295, maxConnectionAgeSeconds: 4294967295}
drain: {timeoutSeconds: 4294967295}
"#,
        &[
            "upstreams[0].priority: 4294967295 is too large; use at most 1000000",
            "upstreams[0].weight: 4294967295 is too large; use at most 1000000",
            "upstreamPolicy.connectTimeoutSeconds: 4294967295 is too large; use at most 3600",
            "upstreamPolicy.requestTimeoutSeconds: 4294967295 is too large; use at most 3600",
            "upstreamPolicy.maxConnections: 4294967295 is too large; use at most 1000000",
            "upstreamPolicy.idleTimeoutSeconds: 4294967295 is too large; use at most 31622400",
            "upstreamPolicy.healthCheck.intervalSeconds: 4294967295 is too large; use at most 3600",
            "upstreamPolicy.healthCheck.failureThreshold: 4294967295 is too large; use at most 1000",
            "upstreamPolicy.healthCheck.successThreshold: 4294967295 is too large; use at most 1000",
            "cache.maxEntries: 4294967295 is too large; use at most 1000000000",
            "cache.answerDelayMilliseconds: 4294967295 is too large; use at most 60000",
            "limits.maxConnections: 4294967295 is too large; use at most 10000000",
            "limits.maxConnectionsPerClient: 4294967295 is too large; use at most 10000000",
            "limits.maxMessageBytes: 4294967295 is too large; use at most 1073741824",
            "limits.messageTimeoutSeconds: 4294967295 is too large; use at most 3600",
            "limits.maxPipelinedRequests: 4294967295 is too large; use at most 65536",
            "limits.idleTimeoutSeconds: 4294967295 is too large; use at most 31622400",
            "limits.handshakeTimeoutSeconds: 4294967295 is too large; use at most 3600",
            "limits.maxConnectionAgeSeconds: 4294967295 is too large; use at most 31622400",
            "drain.timeoutSeconds: 4294967295 is too large; use at most 86400",
        ],
    );
}

#[test]
fn invalid_rules_for_which_bind_responses_are_cached_are_reported() {
    expect(
        &format!(
            "{BASE}{}",
            r#"cache:
  verdicts:
    rules:
    - {code: 0, action: Cache}
    - {code: 14, action: CacheShort}
    - {code: 0, action: Ignore}
    - {code: 49, diagnosticContains: "", action: Ignore}
"#
        ),
        &[
            "cache.verdicts.rules[0].code: result code 0 is not a failure, so it cannot be cached; use the code of a \
             failure, such as 49 (invalidCredentials)",
            "cache.verdicts.rules[1].code: result code 14 is not a failure, so it cannot be cached; use the code of a \
             failure, such as 49 (invalidCredentials)",
            "cache.verdicts.rules[3].diagnosticContains: an empty string matches every message; specify a part of the \
             diagnostic message, or remove the field",
        ],
    );
}

#[test]
fn missing_files_are_reported() {
    expect(
        r#"listeners: [{name: b, address: "127.0.0.1:3636", tls: LDAPS}]
serverTLS: {certificateFile: no1.crt, keyFile: /nowhere/no2.key, clientCAFile: no3.crt, clientCertificate: Optional}
upstreams: [{name: b, host: localhost, tls: {mode: StartTLS, caFile: no4.crt, certificateFile: no5.crt, keyFile: no6.key}}]
cache: {keyFile: no7.key, previousKeyFile: no8.key}
admin: {tokenFile: no9}
"#,
        &[
            "serverTLS.certificateFile: there is no file DIR/no1.crt; MISSING",
            "serverTLS.keyFile: there is no file /nowhere/no2.key; MISSING",
            "serverTLS.clientCAFile: there is no file DIR/no3.crt; MISSING",
            "upstreams[0].tls.caFile: there is no file DIR/no4.crt; MISSING",
            "upstreams[0].tls.certificateFile: there is no file DIR/no5.crt; MISSING",
            "upstreams[0].tls.keyFile: there is no file DIR/no6.key; MISSING",
            "cache.keyFile: there is no file DIR/no7.key; MISSING",
            "cache.previousKeyFile: there is no file DIR/no8.key; MISSING",
            "admin.tokenFile: there is no file DIR/no9; MISSING",
        ],
    );
    expect(
        r#"listeners: [{name: b, address: "127.0.0.1:3636", tls: LDAPS}]
serverTLS: {certificateFile: "", keyFile: "."}
upstreams: [{name: b, host: localhost, tls: {mode: StartTLS, caFile: /dev/zero}}]
"#,
        &[
            "serverTLS.certificateFile: the path is empty; specify the path of a file",
            "serverTLS.keyFile: DIR/. cannot be read: it is not a regular file; MISSING",
            "upstreams[0].tls.caFile: /dev/zero cannot be read: it is not a regular file; MISSING",
        ],
    );
}

#[test]
fn files_with_the_wrong_contents_are_reported() {
    expect(
        r#"listeners: [{name: b, address: "127.0.0.1:3636", tls: LDAPS}]
serverTLS: {certificateFile: server.key, keyFile: server.crt, clientCAFile: text, clientCertificate: Required}
upstreams:
- {name: a, host: localhost, tls: {mode: LDAPS, caFile: empty}}
- {name: b, host: localhost, tls: {mode: LDAPS, caFile: damaged.crt}}
- {name: c, host: localhost, tls: {mode: LDAPS, caFile: nocert.crt}}
- {name: d, host: localhost, tls: {mode: LDAPS, caFile: ca.crt, certificateFile: client.crt, keyFile: locked.key}}
- {name: e, host: localhost, tls: {mode: LDAPS, caFile: ca.crt, certificateFile: nocert.crt, keyFile: client.key}}
cache: {keyFile: short.key, previousKeyFile: zero.key}
admin: {tokenFile: empty}
"#,
        &[
            "serverTLS.certificateFile: DIR/server.key: it contains no certificate; use a file that contains a \
             `-----BEGIN CERTIFICATE-----` section",
            "serverTLS.keyFile: DIR/server.crt: it contains no private key; use a file that contains a `-----BEGIN \
             PRIVATE KEY-----` section",
            "serverTLS.clientCAFile: DIR/text: it contains no certificate; use a file that contains a `-----BEGIN \
             CERTIFICATE-----` section",
            "upstreams[0].tls.caFile: DIR/empty: it contains no certificate; use a file that contains a `-----BEGIN \
             CERTIFICATE-----` section",
            "upstreams[1].tls.caFile: DIR/damaged.crt: it is damaged: a section is not base64; copy the whole file again",
            "upstreams[2].tls.caFile: DIR/nocert.crt: certificate 1 in it cannot be read: it is not an X.509 certificate; replace it; check it with `openssl x509 -in FILE -noout -text`",
            "upstreams[3].tls.keyFile: DIR/locked.key: its private key is encrypted with a passphrase; decrypt it \
             with `openssl pkey -in KEY -out PLAIN` and protect the file instead",
            "upstreams[4].tls.certificateFile: certificate 1 in it cannot be read: it is not an X.509 certificate; replace it; check it with `openssl x509 -in FILE -noout -text`",
            "cache.keyFile: DIR/short.key: it contains 9 bytes, which is neither 32 raw bytes nor the base64 of 32, saved as UTF-8; \
             create one with `head -c 32 /dev/urandom | base64`",
            "cache.previousKeyFile: DIR/zero.key: all 32 bytes are equal; create one with `head -c 32 /dev/urandom | \
             base64`",
            "admin.tokenFile: DIR/empty: it is empty; use one random word, such as the output of `openssl rand -hex \
             32`",
        ],
    );
    expect(
        r#"listeners: [{name: b, address: "127.0.0.1:3636", tls: LDAPS}]
serverTLS: {certificateFile: server.crt, keyFile: other.key}
upstreams: [{name: b, host: localhost}]
"#,
        &["serverTLS.keyFile: the private key does not belong to the certificate; use the key that the certificate \
             was issued for; after a renewal both files change"],
    );
}

#[test]
fn a_key_pasted_in_place_of_its_file_name_is_not_echoed_in_the_error() {
    expect(
        &format!("{BASE}{}", "cache: {keyFile: \"MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlBQkNERUY=\"}\n"),
        &["cache.keyFile: this looks like the key itself; save it in a file and specify the file's path"],
    );
    expect(
        &format!("{BASE}{}", "cache: {keyFile: \"ab/yMzQ1Njc4OWFiY2Rl/jAxMjM0NTY3ODlBQkNERUY=\"}\n"),
        &["cache.keyFile: this looks like the key itself; save it in a file and specify the file's path"],
    );
    expect(
        &format!("{BASE}{}", "cache: {keyFile: \"/bEyMzQ1Njc4OWFiY2Rl/jAxMjM0NTY3ODlBQkNERUY\"}\n"),
        &["cache.keyFile: this looks like the key itself; save it in a file and specify the file's path"],
    );
    expect(
        r#"listeners: [{name: a, address: "127.0.0.1:3636", tls: LDAPS}]
upstreams: [{name: b, host: localhost}]
serverTLS:
  certificateFile: server.crt
  keyFile: |
    -----BEGIN PRIVATE KEY-----
    c2VjcmV0
    -----END PRIVATE KEY-----
"#,
        &["serverTLS.keyFile: the value has several lines, so it is not a path; save them in a file and specify the \
             file's path"],
    );
}

#[test]
fn a_previous_key_file_requires_a_current_key_file() {
    expect(
        &format!("{BASE}{}", "cache: {previousKeyFile: previous.key}\n"),
        &["cache.previousKeyFile: cache.keyFile is missing; set cache.keyFile to the current key's file, or remove \
             this field"],
    );
}

#[test]
fn the_service_account_needs_both_a_name_and_a_password() {
    for (fields, problem) in [
        (
            "bindDN: 'cn=reader'",
            "directory.bindDN: the account has no password; set passwordFile to the file that contains its password",
        ),
        (
            "passwordFile: directory.password",
            "directory.passwordFile: the password has no account; set bindDN to the account's name, or remove this \
             field to read anonymously",
        ),
        (
            "bindDN: ' ', passwordFile: directory.password",
            "directory.bindDN: the name is empty; specify the name of an account, or remove bindDN and passwordFile \
             to read anonymously",
        ),
        (
            "bindDN: 'cn=reader', passwordFile: empty",
            "directory.passwordFile: DIR/empty: it is empty; save the password of the account in it",
        ),
        (
            "bindDN: 'cn=reader', bindDNFile: directory.name, passwordFile: directory.password",
            "directory.bindDNFile: bindDN names the account too; keep one of them",
        ),
        (
            "bindDNFile: directory.name",
            "directory.bindDNFile: the account has no password; set passwordFile to the file that contains its \
             password",
        ),
        (
            "bindDNFile: empty, passwordFile: directory.password",
            "directory.bindDNFile: DIR/empty: it is empty; save the name of the account in it, as in \
             `cn=bindproxy,dc=corp,dc=example`",
        ),
        ("baseDNs: ['dc=example', '']", "directory.baseDNs[1]: the DN is empty; use a DN such as `dc=corp,dc=example`"),
        ("checkSeconds: 0", "directory.checkSeconds: 0 is too small; use at least 1"),
    ] {
        expect(&format!("{BASE}directory: {{{fields}}}\n"), &[problem]);
    }
    expect(&format!("{BASE}directory: {{}}\n"), &[]);
    expect(&format!("{BASE}directory: {{bindDNFile: directory.name, passwordFile: directory.password}}\n"), &[]);
    expect(
        &format!("{BASE}lockoutPolicy: {{maxFailures: 5}}\n"),
        &[
            "lockoutPolicy.windowSeconds: the field is missing; add `windowSeconds:` and a whole number (The \
             observation window: the number of seconds after which a failed bind no longer counts. 0 means that only \
             a successful bind resets the failure count)",
            "lockoutPolicy.lockoutSeconds: the field is missing; add `lockoutSeconds:` and a whole number (The \
             lockout duration, in seconds. 0 means that an account stays locked until an administrator unlocks it)",
        ],
    );
}

#[test]
fn soft_lockout_needs_the_directory_section_and_a_reserve_of_failures_below_the_lockout_threshold() {
    for (text, problem) in [
        (
            "softLockout: {}",
            "softLockout: it needs directory; configure directory, so that the proxy can read the failure count",
        ),
        (
            "directory: {}\nlockoutPolicy: {maxFailures: 5, windowSeconds: 0, lockoutSeconds: 0}\nsoftLockout: {reserve: 5}",
            "softLockout.reserve: 5 leaves nothing of 5 failures; use 1 to 4",
        ),
        ("directory: {}\nsoftLockout: {reserve: 0}", "softLockout.reserve: 0 is too small; use at least 1"),
    ] {
        expect(&format!("{BASE}{text}\n"), &[problem]);
    }
}

#[test]
fn an_application_needs_a_name_and_ldap_listeners_of_its_own() {
    const FILE: &str = "
listeners:
- {name: webmail, address: '127.0.0.1:3389'}
- {name: smtp, address: '127.0.0.1:2525', relay: mail}
upstreams: [{name: b, host: localhost}]
relays: [{name: mail, targets: [{name: mx1, host: localhost, port: 25}]}]
applications:
- {name: Webmail, listeners: [webmail, webmial, wiki, smtp]}
- {name: Webmail, listeners: [webmail]}
- {name: ' ', listeners: []}
";
    expect(
        FILE,
        &[
            "applications[0].listeners[1]: there is no listener \"webmial\"; use `webmail`",
            "applications[0].listeners[2]: there is no listener \"wiki\"; add it under `listeners`, with a port of \
             its own",
            "applications[0].listeners[3]: the listener \"smtp\" is a relay, which sees no logins; use a listener \
             without `relay`",
            "applications[1].name: an earlier application has the same name; choose another name, or list all its \
             listeners in one entry",
            "applications[1].listeners[0]: the listener \"webmail\" already belongs to \"Webmail\"; list it only \
             once, and give each application a listener of its own",
            "applications[2].name: the name is empty; enter a descriptive name, such as `Webmail`",
            "applications[2].listeners: there is no listener; specify the listener that only this application \
             connects to",
        ],
    );
}

#[test]
fn each_listed_system_that_verifies_passwords_outside_the_proxy_needs_a_unique_nonempty_name() {
    expect(
        &format!("{BASE}elsewhere: [{{name: Wi-Fi}}, {{name: ' '}}, {{name: VPN, hint: ' '}}, {{name: 'Wi-Fi '}}]\n"),
        &[
            "elsewhere[1].name: the name is empty; enter a descriptive name, such as `Wi-Fi`",
            "elsewhere[2].hint: the hint is empty; describe how to find the device, or remove it",
            "elsewhere[3].name: an earlier place has the same name; choose another name",
        ],
    );
}

#[test]
fn out_of_range_spraying_values_are_reported_with_their_limits() {
    for (fields, problem) in [
        ("names: 2", "spraying.names: 2 is too small; use at least 3"),
        ("names: 101", "spraying.names: 101 is too large; use at most 100"),
        ("windowSeconds: 59", "spraying.windowSeconds: 59 is too small; use at least 60"),
        ("windowSeconds: 604801", "spraying.windowSeconds: 604801 is too large; use at most 604800"),
    ] {
        expect(&format!("{BASE}spraying: {{{fields}}}\n"), &[problem]);
    }
}

#[test]
fn the_admin_address_must_be_valid_and_differ_from_the_listeners() {
    expect(
        &format!("{BASE}{}", "admin: {address: \"0.0.0.0:3389\", tokenFile: admin.token}\n"),
        &["admin.address: 0.0.0.0:3389 is also the address of listener a; choose another port"],
    );
    expect(
        &format!("{BASE}{}", "admin: {address: \"9390\"}\n"),
        &[
            r#"admin.address: "9390" has no IP address; use `"[::]:9390"` for every interface or `"127.0.0.1:9390"` for this host only"#,
        ],
    );
}

#[test]
fn a_status_page_reachable_from_other_hosts_needs_tls_and_a_login() {
    let tls = "serverTLS: {certificateFile: server.crt, keyFile: server.key}\ndirectory: {}\n";
    let login = "login: {viewers: '(uid=jonas)'}";
    for (text, problems) in [
        ("statusPage: {address: '127.0.0.1:8443'}".to_owned(), &[][..]),
        (format!("{tls}statusPage: {{address: '[::]:8443', {login}}}"), &[]),
        (
            format!("directory: {{}}\nstatusPage: {{address: '[::]:8443', {login}}}"),
            &["statusPage.address: passwords would be sent in cleartext; configure serverTLS, or use a loopback \
                address"],
        ),
        (
            format!("{tls}statusPage: {{address: '[::]:8443'}}"),
            &["statusPage.login: everyone could read it; set login.viewers"],
        ),
        (
            format!("statusPage: {{address: '127.0.0.1:9390', {login}}}"),
            &[
                "statusPage.address: 127.0.0.1:9390 is also the address of the admin port; choose another port",
                "statusPage.login: it needs directory; configure directory, so that the proxy can find users and \
                 their groups",
            ],
        ),
        (
            format!(
                "{tls}statusPage: {{address: '[::]:8443', proxyLogin: {{userHeader: 'X User', trustedCIDRs: []}}}}"
            ),
            &[
                "statusPage.proxyLogin.userHeader: \"X User\" is not the name of a header; use a name such as \
                 `X-Forwarded-User`",
                "statusPage.proxyLogin.trustedCIDRs: no address is trusted, so no user could sign in; list the \
                 addresses of the reverse proxy, as in `[\"10.0.0.5/32\"]`",
            ],
        ),
        (
            "directory: {}\nstatusPage: {address: '127.0.0.1:8443', login: {viewers: 'uid=jonas'}}".to_owned(),
            &["statusPage.login.viewers: expected `(` at character 1; use a filter such as \
                 `(memberOf=cn=helpdesk,ou=groups,dc=corp,dc=example)`"],
        ),
        (
            "statusPage: {address: '127.0.0.1:8443', sessionSeconds: 5}".to_owned(),
            &["statusPage.sessionSeconds: 5 is too small; use at least 60"],
        ),
    ] {
        expect(&format!("{BASE}{text}\n"), problems);
    }
}

#[test]
fn mistakes_in_all_sections_are_reported_together() {
    expect(
        r#"listeners:
- {name: a, address: "127.0.0.1:3389", tls: LDAPS}
- {name: a, adress: "127.0.0.1:3390"}
upstreams:
- {name: dc1, host: dc1.corp.example}
- {name: dc1, host: dc2.corp.example, tls: {mode: LDAPS, caFile: nope.crt}}
cache: {ttlSeconds: 60, maxTTLSeconds: 30, keyFile: short.key}
limits: {maxConnections: 0, idleTimeoutSeconds: soon}
logging: {level: loud}
gossip: {}
"#,
        &[
            "listeners[0].tls: the listener has no certificate to present; configure serverTLS with certificateFile \
             and keyFile, or set `tls: Disabled`",
            "listeners[1].name: the name a is taken by an earlier one; choose another name",
            "listeners[1].adress: no such field; use `address`",
            r#"upstreams[0].tls.mode: passwords would go to "dc1.corp.example" in cleartext; set `tls: {mode: LDAPS}` or `{mode: StartTLS}`, or allow it with `insecureAllowCleartext: true`"#,
            "upstreams[1].name: the name dc1 is taken by an earlier one; choose another name",
            "upstreams[1].tls.caFile: there is no file DIR/nope.crt; MISSING",
            "cache.maxTTLSeconds: 30 is below ttlSeconds, which is 60; use at least 60, or lower ttlSeconds",
            "cache.keyFile: DIR/short.key: it contains 9 bytes, which is neither 32 raw bytes nor the base64 of 32, saved as UTF-8; \
             create one with `head -c 32 /dev/urandom | base64`",
            "limits.maxConnections: 0 is too small; use at least 1",
            r#"limits.idleTimeoutSeconds: expected a whole number, found the text "soon"; use a whole number from 0 to 31622400, in seconds"#,
            r#"logging.level: "loud" is not a valid value; use one of `error`, `warn`, `info`, `debug`, `trace`"#,
            "gossip: no such field; remove it, or use one of `admin`, `applications`, `audit`, `cache`, `cluster`, \
             `directory`, `drain`, `elsewhere`, `limits`, `listeners`, `lockoutPolicy`, `logging`, `relays`, \
             `searchCache`, `serverTLS`, `softLockout`, `sources`, `spraying`, `statusPage`, `upstreamPolicy`, \
             `upstreams`",
        ],
    );
}
