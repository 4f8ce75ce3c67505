//! Rules for the servers that the proxy calls: upstreams and the targets of relays.

use std::net::IpAddr;
use std::path::Path;

use super::socket;
use crate::host_port::is_host;
use crate::problem::Report;
use crate::tree::{quoted, without_password};
use crate::{ClientTls, HostPort, TlsVersion};

/// The fields that upstreams and relay targets have in common, and that the same rules check.
pub(super) struct ServerFields<'a, Mode> {
    pub(super) kind: Kind,
    pub(super) path: &'a str,
    pub(super) host: Option<&'a str>,
    pub(super) port: Option<u16>,
    pub(super) socket: Option<&'a Path>,
    pub(super) tls: &'a ClientTls<Mode>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Upstream,
    Target,
}

impl Kind {
    fn noun(self) -> &'static str {
        match self {
            Self::Upstream => "upstream",
            Self::Target => "target",
        }
    }
}

impl<Mode> ServerFields<'_, Mode> {
    /// Checks `host`, `port` and `socket`.
    pub(super) fn check_place(&self, report: &mut Report) {
        let path = self.path;
        match (self.host, self.socket) {
            (Some(_), Some(_)) => {
                let remedy = format!("keep one of them; add a second {} for the other", self.kind.noun());
                report.problem(path, &[], "both host and socket are given", remedy);
            }
            (None, None) => report.problem(
                path,
                &[],
                "neither host nor socket is given",
                "set `host:` to a name or an IP address, or `socket:` to the path of a unix socket",
            ),
            (Some(_), None) | (None, Some(_)) => {}
        }
        if let Some(file) = self.socket {
            socket(report, &format!("{path}.socket"), file);
            if self.port.is_some() {
                report.problem(format!("{path}.port"), &[], "a unix socket has no port", "remove it");
            }
        }
        self.check_port(report);
        if let Some(host) = self.host {
            self.check_host(report, &without_password(host));
        }
    }

    pub(super) fn check_port(&self, report: &mut Report) {
        let path = self.path;
        if self.port == Some(0) {
            let remedy = match self.kind {
                Kind::Upstream => "use a port from 1 to 65535, or remove the field",
                Kind::Target => "use a port from 1 to 65535",
            };
            report.problem(format!("{path}.port"), &[], "0 is not a valid port", remedy);
        }
    }

    fn check_host(&self, report: &mut Report, host: &str) {
        let host_path = format!("{}.host", self.path);
        if host.is_empty() {
            report.problem(host_path, &[], "the host is empty", "specify a name or an IP address");
            return;
        }
        if let Some(first) = first_of_several(host) {
            let (scheme, rest) = first.split_once("://").unwrap_or(("", first));
            let for_first = self.instead_of_url(&scheme.to_ascii_lowercase(), rest);
            let remedy = format!("add one {} for each host; in this one, {for_first}", self.kind.noun());
            report.problem(host_path, &[], format!("{} is a list of hosts", quoted(host)), remedy);
            return;
        }
        if let Some((scheme, rest)) = host.split_once("://") {
            let remedy = self.instead_of_url(&scheme.to_ascii_lowercase(), rest);
            report.problem(host_path, &[], format!("{} is a URL", quoted(host)), remedy);
            return;
        }
        let unbracketed = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        if let Some(address) = unbracketed.filter(|address| address.parse::<IpAddr>().is_ok()) {
            let cause = format!("{} has brackets", quoted(host));
            report.problem(host_path, &[], cause, format!("set `host: \"{address}\"`"));
            return;
        }
        if let Some((bare, port)) = host.rsplit_once(':')
            && host.parse::<IpAddr>().is_err()
            && port.parse::<u16>().is_ok()
        {
            let cause = format!("{} contains a port", quoted(host));
            report.problem(host_path, &[], cause, format!("set {} and `port: {port}`", host_line(bare)));
            return;
        }
        if !is_host(host) {
            let cause = format!("{} is neither a host name nor an IP address", quoted(host));
            report.problem(host_path, &[], cause, "use a name such as `dc1.corp.example`, or an IP address");
        }
    }

    /// Returns the fix for a host that is a URL. `rest` follows its `://`.
    fn instead_of_url(&self, scheme: &str, rest: &str) -> String {
        let authority = rest.split(['/', '?']).next().unwrap_or_default();
        if scheme == "ldapi" {
            return "set `socket:` to the path of the unix socket instead".to_owned();
        }
        let (host, port) = match authority.rsplit_once(':').map(|(host, port)| (host, port.parse::<u16>())) {
            Some((host, Ok(port))) => (host, Some(port)),
            Some((_, Err(_))) | None => (authority, None),
        };
        let mut lines = vec![host_line(host.rsplit('@').next().unwrap_or(host))];
        lines.extend(port.map(|port| format!("`port: {port}`")));
        if (self.kind, scheme) == (Kind::Upstream, "ldaps") {
            lines.push("`tls: {mode: LDAPS}`".to_owned());
        }
        match &lines[..] {
            [others @ .., last] if !others.is_empty() => format!("set {} and {last}", others.join(", ")),
            _ => format!("set {}", lines.concat()),
        }
    }

    /// Checks that no field of `tls` is given although TLS is disabled.
    pub(super) fn check_no_tls(&self, report: &mut Report) {
        let tls_path = format!("{}.tls", self.path);
        let remedy = match self.kind {
            Kind::Upstream => "set `mode: LDAPS` or `mode: StartTLS`, or remove it",
            Kind::Target => "set `mode: TLS`, or remove it",
        };
        for (name, given) in tls_fields(self.tls) {
            if given {
                report.problem(
                    format!("{tls_path}.{name}"),
                    &[&format!("{tls_path}.mode")],
                    "it has no effect, because tls.mode is Disabled",
                    remedy,
                );
            }
        }
    }

    /// Checks the fields of `tls` for a server that speaks TLS.
    pub(super) fn check_tls(&self, report: &mut Report) {
        let Self { path, tls, .. } = self;
        let tls_path = format!("{path}.tls");
        if self.socket.is_some() {
            report.problem(
                format!("{tls_path}.mode"),
                &[&format!("{path}.socket")],
                "a unix socket needs no TLS, because its data never leaves this host",
                "remove tls",
            );
            return;
        }
        if tls.ca_file.is_some() && tls.pinned_certificate_file.is_some() {
            report.problem(
                format!("{tls_path}.pinnedCertificateFile"),
                &[&format!("{tls_path}.caFile")],
                "a pinned certificate needs no CA, so caFile has no effect",
                "keep caFile to accept certificates signed by that CA, or pinnedCertificateFile to accept one \
                 certificate",
            );
        }
        match (&tls.certificate_file, &tls.key_file) {
            (Some(_), None) => report.problem(
                format!("{tls_path}.certificateFile"),
                &[&format!("{tls_path}.keyFile")],
                "the certificate has no key",
                "set keyFile too",
            ),
            (None, Some(_)) => report.problem(
                format!("{tls_path}.keyFile"),
                &[&format!("{tls_path}.certificateFile")],
                "the key has no certificate",
                "set certificateFile too",
            ),
            (Some(_), Some(_)) | (None, None) => {}
        }
        // An invalid host is reported elsewhere, so this is only about an explicit name.
        if tls.server_name.is_some()
            && let Err(error) = tls.certificate_name(self.host)
        {
            report.problem(
                format!("{tls_path}.serverName"),
                &[],
                error.to_string(),
                "use the name in the server's certificate, as in `dc1.corp.example`",
            );
        }
    }
}

/// Returns the first server if `host` lists several, as the settings of libldap, sssd and most applications do.
fn first_of_several(host: &str) -> Option<&str> {
    let items = || host.split(|c: char| c.is_whitespace() || matches!(c, ',' | ';')).filter(|item| !item.is_empty());
    // The other items are parts of a DN, as in `ldap://dc1/dc=corp,dc=example`.
    let is_server = |item: &&str| item.contains("://") || HostPort::parse(item, Some(389)).is_ok();
    items().next().filter(|first| is_server(first) && items().filter(is_server).count() > 1)
}

/// Returns the configuration line to suggest for a host that was written together with a port.
fn host_line(host: &str) -> String {
    match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(address) => format!("`host: \"{}\"`", address.escape_debug()),
        None => format!("`host: {}`", host.escape_debug()),
    }
}

fn tls_fields<Mode>(tls: &ClientTls<Mode>) -> [(&'static str, bool); 7] {
    let ClientTls {
        mode: _,
        ca_file,
        pinned_certificate_file,
        server_name,
        min_version,
        key_exchange,
        certificate_file,
        key_file,
    } = tls;
    [
        ("caFile", ca_file.is_some()),
        ("pinnedCertificateFile", pinned_certificate_file.is_some()),
        ("serverName", server_name.is_some()),
        // The default value cannot be distinguished from an absent field, and is harmless.
        ("minVersion", *min_version != TlsVersion::V12),
        ("keyExchange", !key_exchange.is_default()),
        ("certificateFile", certificate_file.is_some()),
        ("keyFile", key_file.is_some()),
    ]
}
