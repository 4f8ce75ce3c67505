//! Rules for `listeners` and `serverTLS`.

use std::collections::HashSet;
use std::net::SocketAddr;

use super::stated_cleartext::cleartext_option;
use super::{name, socket, trusted_network};
use crate::problem::Report;
use crate::tree::{element, quoted};
use crate::{ClientCertificate, Config, Listener, ListenerTls, ProxyProtocol, ServerTls, Upstream, UpstreamTlsMode};

/// Checks `listeners` and `serverTLS`, and that `admin.address` is not that of a listener.
pub(super) fn check(config: &Config, report: &mut Report) {
    if config.listeners.is_empty() {
        let example = "add at least one, as in `- {name: ldap, address: \"127.0.0.1:3389\"}`";
        report.problem("listeners", &[], "there is no listener", example);
    }
    if super::too_many(report, "listeners", config.listeners.len()) {
        return;
    }
    let mut names = HashSet::new();
    for (index, listener) in config.listeners.iter().enumerate() {
        let earlier = config.listeners.get(..index).unwrap_or_default();
        let path = format!("listeners[{index}]");
        name(report, &format!("{path}.name"), &listener.name, &mut names);
        check_address_or_socket(report, &path, listener);
        check_not_taken(report, &path, listener, earlier);
        if listener.tls != ListenerTls::Disabled && listener.socket.is_some() {
            report.problem(format!("{path}.tls"), &[], "there is no TLS on a unix socket", "set `tls: Disabled`");
        } else if listener.tls != ListenerTls::Disabled && config.server_tls.is_none() {
            report.problem(
                format!("{path}.tls"),
                &["serverTLS"],
                "the listener has no certificate to present",
                "configure serverTLS with certificateFile and keyFile, or set `tls: Disabled`",
            );
        }
        check_protocol(report, &path, listener);
        when_down(report, &path, listener);
        clear_text(report, &path, listener, &config.upstreams);
        if let Some(proxy_protocol) = &listener.proxy_protocol {
            check_proxy_protocol(report, &format!("{path}.proxyProtocol"), listener, proxy_protocol);
        }
    }
    if let Some(tls) = &config.server_tls {
        server_tls(report, tls, &config.listeners, config.status_page.is_some());
    }
    for (index, listener) in config.listeners.iter().enumerate() {
        if let Some(address) = listener.address
            && collide(address, config.admin.address)
        {
            report.problem(
                "admin.address",
                &[&format!("listeners[{index}].address")],
                format!("{} is also the address of listener {}", config.admin.address, listener.name),
                "choose another port",
            );
        }
    }
}

fn check_address_or_socket(report: &mut Report, path: &str, listener: &Listener) {
    match (&listener.address, &listener.socket) {
        (Some(_), Some(_)) => report.problem(
            path,
            &[],
            "both address and socket are given",
            "keep one of them; add a second listener for the other",
        ),
        (None, None) => report.problem(
            path,
            &[],
            "neither address nor socket is given",
            "set `address: \"127.0.0.1:3389\"`, or the path of a unix socket as `socket:`",
        ),
        (Some(_), None) | (None, Some(_)) => {}
    }
    let socket_path = format!("{path}.socket");
    if let Some(file) = &listener.socket {
        socket(report, &socket_path, file);
    }
    if let Some(mode) = &listener.mode {
        let octal = matches!(mode.len(), 3 | 4) && mode.bytes().all(|digit| (b'0'..=b'7').contains(&digit));
        if listener.socket.is_none() {
            report.problem(format!("{path}.mode"), &[&socket_path], "only a unix socket has a mode", "remove it");
        } else if !octal || u32::from_str_radix(mode, 8).is_ok_and(|mode| mode > 0o777) {
            report.problem(
                format!("{path}.mode"),
                &[],
                format!("{} is not a file mode", quoted(mode)),
                "use three octal digits after a 0 in quotes, as in `\"0660\"`",
            );
        } else if let (3, Ok(decimal @ 0o600..=0o777)) = (mode.len(), mode.parse::<u32>()) {
            let cause = format!("{} is read as octal, so not even the owner may use the socket", quoted(mode));
            report.warning(format!("{path}.mode"), &[], cause, format!("use `\"0{decimal:o}\"`"));
        }
    }
}

/// Checks that the fields for TLS fit the protocol: LDAP, or that of the clients of a relay.
fn check_protocol(report: &mut Report, path: &str, listener: &Listener) {
    let (tls, relay) = (format!("{path}.tls"), format!("{path}.relay"));
    match (&listener.relay, listener.tls) {
        (Some(_), ListenerTls::StartTLS | ListenerTls::LDAPS) => {
            report.problem(&tls, &[&relay], "a relay does not speak LDAP", "set `tls: TLS` or `tls: Disabled`");
        }
        (None, ListenerTls::TLS) => {
            let remedy = "set `tls: LDAPS`, or name one of `relays` as relay";
            report.problem(&tls, &[&relay], "only a listener with relay has this mode", remedy);
        }
        (Some(_), ListenerTls::Disabled | ListenerTls::TLS)
        | (None, ListenerTls::Disabled | ListenerTls::StartTLS | ListenerTls::LDAPS) => {}
    }
    if listener.relay.is_some() && listener.cache_mode.is_some() {
        let remedy = "remove it; a relay forwards everything";
        report.problem(format!("{path}.cacheMode"), &[&relay], "a relay has no cache", remedy);
    }
    match (&listener.relay, listener.require_tls) {
        (Some(_), true) => report.problem(
            format!("{path}.requireTLS"),
            &[&relay],
            "a relay does not speak LDAP, so it cannot answer with confidentialityRequired",
            "remove it; with `tls: TLS` nothing is sent in cleartext",
        ),
        (None, true) => require_tls(report, path, listener),
        (_, false) => {}
    }
}

fn when_down(report: &mut Report, path: &str, listener: &Listener) {
    if listener.relay.is_some() && listener.when_down.is_some() {
        let field = format!("{path}.whenDown");
        report.problem(field, &[&format!("{path}.relay")], "a relay has no directory servers", "remove it");
    }
}

/// Warns of a listener that takes passwords in clear text from other hosts while an upstream uses TLS. A directory may
/// refuse simple binds without TLS, but it sees only the proxy's encrypted connection, so it would accept them.
fn clear_text(report: &mut Report, path: &str, listener: &Listener, upstreams: &[Upstream]) {
    if cleartext_option(listener).is_none() {
        return;
    }
    let Some(upstream) = upstreams.iter().find(|upstream| upstream.tls.mode != UpstreamTlsMode::Disabled) else {
        return;
    };
    let remedy = match listener.tls {
        ListenerTls::LDAPS | ListenerTls::TLS => return,
        ListenerTls::StartTLS => "set `requireTLS: true`",
        ListenerTls::Disabled => "set `tls: LDAPS`, or `tls: StartTLS` and `requireTLS: true`",
    };
    let cause = format!(
        "it accepts cleartext passwords from other machines, and {} cannot reject them because it sees TLS",
        upstream.name
    );
    report.warning(path, &["upstreams"], cause, remedy);
}

/// Checks that clients can use TLS where it is required.
fn require_tls(report: &mut Report, path: &str, listener: &Listener) {
    let field = format!("{path}.requireTLS");
    if listener.socket.is_some() {
        let remedy = "remove it; the socket's mode says who may connect";
        report.problem(field, &[&format!("{path}.socket")], "there is no TLS on a unix socket", remedy);
    } else if listener.tls == ListenerTls::Disabled {
        report.problem(
            field,
            &[&format!("{path}.tls")],
            "the listener does not offer TLS, so every request would be rejected",
            "set `tls: StartTLS` or `tls: LDAPS`, or remove requireTLS",
        );
    }
}

/// Reports an address or socket that an earlier listener has.
fn check_not_taken(report: &mut Report, path: &str, listener: &Listener, earlier: &[Listener]) {
    for (index, other) in earlier.iter().enumerate() {
        if let (Some(address), Some(other_address)) = (listener.address, other.address)
            && collide(address, other_address)
        {
            report.problem(
                format!("{path}.address"),
                &[&format!("listeners[{index}].address")],
                format!("{address} is taken by listener {}, which has {other_address}", other.name),
                "choose another port or address",
            );
            return;
        }
        if listener.socket.is_some() && listener.socket == other.socket {
            report.problem(
                format!("{path}.socket"),
                &[&format!("listeners[{index}].socket")],
                format!("it is the socket of listener {}", other.name),
                "choose another path",
            );
            return;
        }
    }
}

/// Returns whether the system would refuse to open both addresses. Port 0 is a new port every time.
pub(super) fn collide(one: SocketAddr, other: SocketAddr) -> bool {
    // `[::]` includes every IPv4 address.
    let covers = |one: SocketAddr, other: SocketAddr| one.ip().is_unspecified() && (one.is_ipv6() || other.is_ipv4());
    one.port() != 0
        && one.port() == other.port()
        && (one.ip() == other.ip() || covers(one, other) || covers(other, one))
}

fn check_proxy_protocol(report: &mut Report, path: &str, listener: &Listener, proxy_protocol: &ProxyProtocol) {
    let ProxyProtocol { mode: _, trusted_cidrs } = proxy_protocol;
    if listener.socket.is_some() {
        report.problem(path, &[], "the clients of a unix socket have no address", "remove it, or listen on an address");
    }
    let path = format!("{path}.trustedCIDRs");
    if trusted_cidrs.is_empty() {
        let remedy = "list the networks of the load balancers, as in `[\"10.0.0.0/8\"]`";
        report.problem(&path, &[], "no network is trusted, so every connection would be closed", remedy);
    }
    for (index, text) in trusted_cidrs.iter().enumerate() {
        trusted_network(report, element(&path, index), text, "gives a client any address");
    }
}

fn server_tls(report: &mut Report, tls: &ServerTls, listeners: &[Listener], has_status_page: bool) {
    if tls.client_certificate != ClientCertificate::None && tls.client_ca_file.is_none() {
        report.problem(
            "serverTLS.clientCertificate",
            &["serverTLS.clientCAFile"],
            "without clientCAFile no client certificate can be verified",
            "set clientCAFile, or `clientCertificate: None`",
        );
    }
    if tls.client_certificate == ClientCertificate::None && tls.client_ca_file.is_some() {
        report.warning(
            "serverTLS.clientCAFile",
            &["serverTLS.clientCertificate"],
            "clients are not asked for a certificate",
            "set `clientCertificate: Optional` or `Required`, or remove the field",
        );
    }
    if !has_status_page && listeners.iter().all(|listener| listener.tls == ListenerTls::Disabled) {
        report.warning(
            "serverTLS",
            &["listeners", "statusPage"],
            "no listener uses it",
            "set `tls: LDAPS` or `tls: StartTLS` on a listener, or remove it",
        );
    }
}
