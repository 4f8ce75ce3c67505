//! Parses the URLs of the directory servers.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::path::{Path, PathBuf};

use bindproxy_terminal::needs_escaping;
use percent_encoding::percent_decode_str;

use crate::cli::error::InitError;
use crate::config::{HostPort, UpstreamTlsMode};
use crate::directory_server::endpoint::TargetAddress;

/// The maximum length that a BindProxy allows for the name of an upstream.
const MAX_NAME_LENGTH: usize = 40;
const URL_FORM: &str = "use ldaps://HOST or ldap://HOST, with an optional :PORT";
/// Where Debian, Red Hat, and Alpine put the socket that `ldapi:///` means.
const DEFAULT_SOCKETS: [&str; 3] = ["/run/slapd/ldapi", "/run/ldapi", "/run/openldap/ldapi"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Network(HostPort),
    Socket(PathBuf),
}

impl Place {
    pub(super) fn endpoint(&self) -> TargetAddress {
        match self {
            Self::Network(place) => TargetAddress::of_host(&place.host, place.port),
            Self::Socket(path) => TargetAddress::Socket(path.clone()),
        }
    }

    pub(super) fn host(&self) -> &str {
        match self {
            Self::Network(place) => &place.host,
            Self::Socket(_) => "localhost",
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Network(place) => place.fmt(f),
            Self::Socket(path) => path.display().fmt(f),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ServerUrl {
    /// The name of the upstream.
    pub(super) name: String,
    pub(super) place: Place,
    pub(super) mode: UpstreamTlsMode,
}

impl ServerUrl {
    /// Returns the same domain controller or global catalog with LDAPS, or `None` if its port is not a standard one.
    pub(super) fn with_ldaps(&self) -> Option<Self> {
        let Place::Network(place) = &self.place else { return None };
        let port = match place.port {
            389 => 636,
            3268 => 3269,
            _ => return None,
        };
        let place = Place::Network(HostPort { host: place.host.clone(), port });
        Some(Self { name: self.name.clone(), place, mode: UpstreamTlsMode::LDAPS })
    }

    /// Returns true for a Unix socket or `::1`, where the server cannot tell the proxy's remote clients from local ones.
    pub(super) fn has_one_source(&self) -> bool {
        matches!(self.place, Place::Socket(_)) || self.place.host().parse() == Ok(Ipv6Addr::LOCALHOST)
    }

    pub(super) fn is_loopback(&self) -> bool {
        self.place.host().eq_ignore_ascii_case("localhost")
            || self.place.host().parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    }
}

/// `ldap_mode` is the TLS mode of `ldap://` URLs. An argument may hold several URLs, as in `ldap.conf` and `sssd.conf`.
pub(super) fn parse(arguments: &[String], ldap_mode: UpstreamTlsMode) -> Result<Vec<ServerUrl>, InitError> {
    let urls = arguments.iter().flat_map(|argument| argument.split(|c: char| c == ',' || c.is_whitespace()));
    let mut servers: Vec<ServerUrl> = Vec::new();
    for url in urls.filter(|url| !url.is_empty()) {
        let position = servers.len() + 1;
        // The URL itself is not repeated, because it may contain a password.
        let invalid = |problem: String| InitError::Input(format!("server URL {position} {problem}"));
        let (scheme, rest) = url.split_once("://").unwrap_or(("ldaps", url));
        let (mode, place) = match scheme.to_ascii_lowercase().as_str() {
            "ldaps" => (UpstreamTlsMode::LDAPS, network(rest, 636)),
            "ldap" => (ldap_mode, network(rest, 389)),
            "ldapi" => (UpstreamTlsMode::Disabled, socket(rest)),
            _ => return Err(invalid(format!("has an unsupported scheme; {URL_FORM}"))),
        };
        let place = place.map_err(invalid)?;
        if servers.iter().any(|it| it.place.to_string().eq_ignore_ascii_case(&place.to_string())) {
            return Err(invalid(format!("repeats {place}; list each server once")));
        }
        let name = unused_name(place.host(), &servers);
        servers.push(ServerUrl { name, place, mode });
    }
    if servers.is_empty() {
        return Err(InitError::Input(format!("the server URL is empty; {URL_FORM}")));
    }
    Ok(servers)
}

fn network(rest: &str, default_port: u16) -> Result<Place, String> {
    if rest.contains('@') {
        return Err("contains a user name; use --bind-dn and --password-file instead".to_owned());
    }
    let authority = rest.trim_end_matches('/');
    if authority.contains('/') {
        return Err("has a path; remove it, and use --base-dn to set the base DN".to_owned());
    }
    let place = HostPort::parse(authority, Some(default_port));
    place.map(Place::Network).map_err(|_| format!("has an invalid host or port; {URL_FORM}"))
}

fn socket(rest: &str) -> Result<Place, String> {
    const FORM: &str = "write the path of the socket as in ldapi://%2Frun%2Fslapd%2Fldapi";
    match percent_decode_str(rest.trim_end_matches('/')).decode_utf8() {
        Ok(path) if path.is_empty() => {
            let found = DEFAULT_SOCKETS.iter().map(Path::new).find(|path| path.exists());
            found
                .map(|path| Place::Socket(path.into()))
                .ok_or(format!("names no socket, and there is no default one; {FORM}"))
        }
        Ok(path) if path.starts_with('/') && !path.contains(needs_escaping) => Ok(Place::Socket(path.as_ref().into())),
        Ok(_) | Err(_) => Err(format!("has an invalid path; {FORM}")),
    }
}

/// Returns the first label of a host name, or else `server1`, `server2`, and so on.
fn unused_name(host: &str, earlier: &[ServerUrl]) -> String {
    let is_free = |name: &String| earlier.iter().all(|server| server.name != *name);
    let label = host.split('.').next().unwrap_or_default().to_ascii_lowercase();
    if is_dns_label(&label) && is_free(&label) {
        return label;
    }
    (earlier.len() + 1..).map(|number| format!("server{number}")).find(is_free).unwrap_or_default()
}

/// Returns true if `name` can be the name of an upstream or a BindProxy.
pub(super) fn is_dns_label(name: &str) -> bool {
    name.len() <= MAX_NAME_LENGTH
        && name.starts_with(|c: char| c.is_ascii_lowercase())
        && !name.ends_with('-')
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(arguments: &[&str]) -> Result<Vec<String>, String> {
        let arguments: Vec<String> = arguments.iter().map(|&it| it.to_owned()).collect();
        let servers = parse(&arguments, UpstreamTlsMode::StartTLS).map_err(|error| error.to_string())?;
        Ok(servers.iter().map(|it| format!("{} {} {:?}", it.name, it.place, it.mode)).collect())
    }

    #[test]
    fn each_server_gets_a_unique_name_and_tls() {
        assert_eq!(
            parsed(&["LDAPS://DC1.corp.example/, ldap://dc1.lab.example:3268", "ldaps://[::1]", "dc2.corp.example"])
                .unwrap(),
            [
                "dc1 DC1.corp.example:636 LDAPS",
                "server2 dc1.lab.example:3268 StartTLS",
                "server3 [::1]:636 LDAPS",
                "dc2 dc2.corp.example:636 LDAPS",
            ]
        );
    }

    #[test]
    fn commas_separate_urls_and_a_socket_needs_no_tls() {
        assert_eq!(
            parsed(&["ldapi://%2Frun%2Fslapd-a.socket/,ldapi:///run/b,ldaps://dc1"]).unwrap(),
            ["localhost /run/slapd-a.socket Disabled", "server2 /run/b Disabled", "dc1 dc1:636 LDAPS"]
        );
    }

    #[test]
    fn an_invalid_url_is_rejected_without_quoting_it_in_the_error() {
        for (url, expected) in [
            ("http://dc1", "unsupported scheme"),
            ("ldapi://run", "invalid path"),
            ("ldaps://admin:s3cret/x@dc1", "use --bind-dn"),
            ("ldap://dc1/dc=corp??sub??x-bindpw=s3cret", "use --base-dn"),
            ("ldaps://dc1:99999", "invalid host or port"),
            ("ldaps://", "invalid host or port"),
            ("ldaps://dc1 ldaps://DC1:636", "list each server once"),
            (" ", "is empty"),
        ] {
            let error = parsed(&[url]).unwrap_err();
            assert!(error.contains(expected) && !error.contains("s3cret"), "{url}: {error}");
        }
    }
}
