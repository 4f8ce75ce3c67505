//! `relays` and the listeners that name them.

use super::folder::Folder;

#[track_caller]
fn expect(text: &str, problems: &[&str], warnings: &[&str]) {
    let folder = Folder::furnished();
    assert_eq!(folder.problems(text), problems, "\n{text}");
    if problems.is_empty() {
        let loaded = folder.load(text).unwrap();
        assert_eq!(loaded.warnings.iter().map(ToString::to_string).collect::<Vec<_>>(), warnings, "\n{text}");
    }
}

/// Returns a configuration with one listener and one relay that have the given fields.
fn with(listener: &str, relay: &str) -> String {
    format!(
        "listeners: [{{name: a, address: \"127.0.0.1:2525\", {listener}}}]\n\
         serverTLS: {{certificateFile: server.crt, keyFile: server.key}}\n\
         relays: [{{name: mail, {relay}}}]\n"
    )
}

const MX: &str = "targets: [{name: mx1, host: mx1.corp.example, port: 25}]";

#[test]
fn a_relay_needs_no_upstream() {
    expect(&with("relay: mail, tls: TLS", MX), &[], &[]);
    let both = with("relay: mail", MX).replace("listeners: [", "listeners: [{name: b, address: \"127.0.0.1:3389\"}, ");
    expect(
        &both,
        &["upstreams: there is no upstream; add at least one, as in `- {name: dc1, host: dc1.corp.example, tls: \
             {mode: LDAPS}}`"],
        &[],
    );
}

#[test]
fn a_listener_must_refer_to_a_relay_that_exists() {
    let used = |name: &str| with(&format!("relay: {name}, tls: TLS"), MX);
    expect(&used("mial"), &["listeners[0].relay: there is no relay \"mial\"; use `mail`"], &[]);
    expect(&used("ssh"), &["listeners[0].relay: there is no relay \"ssh\"; use one of `mail`"], &[]);
    expect(
        "listeners: [{name: a, address: \"127.0.0.1:2525\", relay: mail}]\n",
        &["listeners[0].relay: there is no relay \"mail\"; add it under `relays`, with its targets"],
        &[],
    );
}

#[test]
fn refusing_clients_when_servers_are_down_can_be_set_for_an_ldap_listener_but_not_for_a_relay() {
    let expected = "listeners[0].whenDown: a relay has no directory servers; remove it";
    expect(&with("relay: mail, tls: TLS, whenDown: Refuse", MX), &[expected], &[]);
    let ldap = "listeners: [{name: a, address: '127.0.0.1:3389', whenDown: Refuse}]\nupstreams: [{name: b, host: localhost}]\n";
    expect(ldap, &[], &[]);
    expect(&format!("{ldap}upstreamPolicy: {{healthCheck: {{enabled: false}}}}"), &[], &[]);
}

#[test]
fn the_tls_mode_must_fit_the_protocol_of_the_listener() {
    for tls in ["StartTLS", "LDAPS"] {
        let expected = "listeners[0].tls: a relay does not speak LDAP; set `tls: TLS` or `tls: Disabled`";
        expect(&with(&format!("relay: mail, tls: {tls}"), MX), &[expected], &[]);
    }
    expect(
        &(with("tls: TLS", MX) + "upstreams: [{name: b, host: localhost}]\n"),
        &["listeners[0].tls: only a listener with relay has this mode; set `tls: LDAPS`, or name one of `relays` as \
             relay"],
        &[],
    );
    expect(
        &with("relay: mail, tls: TLS, requireTLS: true", MX),
        &["listeners[0].requireTLS: a relay does not speak LDAP, so it cannot answer with confidentialityRequired; \
             remove it; with `tls: TLS` nothing is sent in cleartext"],
        &[],
    );
}

#[test]
fn each_mistake_in_the_address_of_a_target_is_reported() {
    expect(
        &with(
            "relay: mail, tls: TLS",
            "targets: [{name: x, host: mx1}, {name: x, host: mx2, port: 0}, {name: z}, {name: s, socket: s, port: 25}, \
             {name: u, host: \"smtp://mx1:25\", port: 25}, {name: t, host: mx3, port: 25, tls: {caFile: ca.crt}}, \
             {name: v, socket: v, tls: {mode: TLS, caFile: ca.crt}}, {name: w, socket: w, host: mx4, port: 25}]",
        ),
        &[
            "relays[0].targets[0].port: the port is missing; set one, as in `port: 25`",
            "relays[0].targets[1].name: the name x is taken by an earlier one; choose another name",
            "relays[0].targets[1].port: 0 is not a valid port; use a port from 1 to 65535",
            "relays[0].targets[2]: neither host nor socket is given; set `host:` to a name or an IP address, or \
             `socket:` to the path of a unix socket",
            "relays[0].targets[3].port: a unix socket has no port; remove it",
            "relays[0].targets[4].host: \"smtp://mx1:25\" is a URL; set `host: mx1` and `port: 25`",
            "relays[0].targets[5].tls.caFile: it has no effect, because tls.mode is Disabled; set `mode: TLS`, or \
             remove it",
            "relays[0].targets[6].tls.mode: a unix socket needs no TLS, because its data never leaves this host; remove tls",
            "relays[0].targets[7]: both host and socket are given; keep one of them; add a second target for the other",
            "relays[0].targets[7].port: a unix socket has no port; remove it",
        ],
        &[],
    );
    expect(
        &with("relay: mail, tls: TLS", "targets: []"),
        &["relays[0].targets: there is no target; add at least one, as in `- {name: mx1, host: mx1.corp.example, \
             port: 25}`"],
        &[],
    );
}

#[test]
fn the_source_address_must_be_of_the_family_of_every_target() {
    let relay = |source: &str| {
        with(
            "relay: mail, tls: TLS",
            &format!("sourceAddress: \"{source}\", targets: [{{name: a, host: \"2001:db8::1\", port: 25}}]"),
        )
    };
    expect(&relay("2001:db8::2"), &[], &[]);
    expect(
        &relay("10.0.0.7"),
        &["relays[0].sourceAddress: 10.0.0.7 cannot reach 2001:db8::1; use an IPv6 address, or move that target to \
             a relay of its own"],
        &[],
    );
    expect(
        &relay("10.0.0.7:25"),
        &["relays[0].sourceAddress: \"10.0.0.7:25\" is not an IP address; specify one without a port, as in \
             `10.0.0.7` or `\"2001:db8::7\"`"],
        &[],
    );
}

#[test]
fn out_of_range_numbers_are_reported() {
    expect(
        &(with("relay: mail, tls: TLS", &format!("{MX}, connectTimeoutSeconds: 0, idleTimeoutSeconds: 40000000"))
            + "limits: {retireAfterSessions: 2000000000}\n"),
        &[
            "relays[0].connectTimeoutSeconds: 0 is too small; use at least 1",
            "relays[0].idleTimeoutSeconds: 40000000 is too large; use at most 31622400",
            "limits.retireAfterSessions: 2000000000 is too large; use at most 1000000000",
        ],
        &[],
    );
}

#[test]
fn a_relay_to_an_ldap_port_and_an_unused_relay_get_a_warning() {
    let directory = "targets: [{name: dc1, host: dc1.corp.example, port: 389}]";
    let warning =
        "relays[0].targets[0].port: binds through a relay are not cached; use an LDAP listener with upstreams";
    expect(&with("relay: mail, tls: TLS", directory), &[], &[warning]);
    // With a PROXY header, the targets are assumed to be other proxies.
    expect(&with("relay: mail, tls: TLS", &format!("{directory}, sendProxyProtocol: V2")), &[], &[]);
    let idle = with("relay: mail, tls: TLS", MX) + "";
    let idle = idle.replace("relays: [", "relays: [{name: ssh, targets: [{name: a, host: b, port: 22}]}, ");
    expect(&idle, &[], &["relays[0]: no listener uses it; set `relay: ssh` on a listener, or remove it"]);
}
