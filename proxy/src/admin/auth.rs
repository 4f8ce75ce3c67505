//! Controls access to the API.
//!
//! With `admin.tokenFile`, requests need that token. Otherwise, they must arrive on loopback, with a sidecar's token or,
//! if there is none, from root or the proxy's own user.

use std::net::SocketAddr;

use axum::http::{HeaderMap, StatusCode, header};
use bindproxy_client::LOOPBACK_TOKEN_VARIABLE;
use bindproxy_process::environment;

use super::local_user::is_root_or_own_user;
use crate::config::AdminToken;

/// The client address of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Peer(pub(crate) SocketAddr);

/// The address of this host to which a request was sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Local(pub(crate) SocketAddr);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refused {
    #[error("this needs a bearer token: send `Authorization: Bearer ...` (on the command line: --token-file FILE)")]
    NoToken,
    #[error(
        "the bearer token is not the one in the proxy's admin.tokenFile: send that one (on the command line: --token-file FILE)"
    )]
    WrongToken,
    #[error(
        "no token is configured, so the API answers only on loopback: set admin.tokenFile in the proxy's \
         configuration, or use http://127.0.0.1 from the same host or pod"
    )]
    NotLoopback,
    #[error(
        "no token is configured, so the API answers only to the Host names localhost and loopback addresses: use \
         http://127.0.0.1, or set admin.tokenFile"
    )]
    ForeignHost,
    #[error(
        "no token is configured, so the API answers only root and the proxy's own user: use sudo, or set \
         admin.tokenFile"
    )]
    OtherUser,
    #[error(
        "the API of a sidecar needs the token in its variable {LOOPBACK_TOKEN_VARIABLE}: use the current version of \
         `kubectl bindproxy`, or `kubectl exec -c bindproxy`"
    )]
    NoLoopbackToken,
}

impl Refused {
    pub(super) fn status(self) -> StatusCode {
        match self {
            Self::NoToken | Self::WrongToken | Self::NoLoopbackToken => StatusCode::UNAUTHORIZED,
            Self::NotLoopback | Self::ForeignHost | Self::OtherUser => StatusCode::FORBIDDEN,
        }
    }
}

/// Reads a sidecar's token from the environment.
pub(crate) fn loopback_token() -> Option<AdminToken> {
    let value = environment::value(LOOPBACK_TOKEN_VARIABLE)?;
    // A malformed value still closes the API, because no request can present it.
    Some(AdminToken::of(value.as_encoded_bytes().trim_ascii()))
}

pub(super) async fn authorize(
    token: Option<&AdminToken>,
    loopback_token: Option<&AdminToken>,
    peer: Peer,
    local: Local,
    headers: &HeaderMap,
) -> Result<(), Refused> {
    admit(token, peer, local, headers)?;
    match (token, loopback_token) {
        (Some(_), _) => Ok(()),
        (None, Some(token)) if bearer(headers).is_some_and(|presented| token.matches(presented)) => Ok(()),
        (None, Some(_)) => Err(Refused::NoLoopbackToken),
        (None, None) if is_root_or_own_user(peer.0, local.0).await => Ok(()),
        (None, None) => Err(Refused::OtherUser),
    }
}

fn admit(
    token: Option<&AdminToken>,
    Peer(peer): Peer,
    Local(local): Local,
    headers: &HeaderMap,
) -> Result<(), Refused> {
    let is_loopback = |address: SocketAddr| address.ip().to_canonical().is_loopback();
    match token {
        Some(token) => {
            let presented = bearer(headers).ok_or(Refused::NoToken)?;
            if token.matches(presented) { Ok(()) } else { Err(Refused::WrongToken) }
        }
        // Both ends must be loopback. In a service mesh, the sidecar forwards other pods' requests from a loopback
        // address such as 127.0.0.6, but to the pod's own address. If we checked only the client, any pod could flush.
        None if !is_loopback(peer) || !is_loopback(local) => Err(Refused::NotLoopback),
        // Protects against DNS rebinding. If an administrator on this machine opens `evil.example`, and that name then
        // resolves to 127.0.0.1, the page's scripts reach the API over loopback. But the browser still sends
        // `Host: evil.example`.
        None if !has_local_host(headers) => Err(Refused::ForeignHost),
        None => Ok(()),
    }
}

/// Returns the token of `Authorization: Bearer TOKEN` (RFC 6750 section 2.1). The scheme is case-insensitive (RFC 9110
/// section 11.1).
fn bearer(headers: &HeaderMap) -> Option<&[u8]> {
    let value = headers.get(header::AUTHORIZATION)?.as_bytes();
    let (scheme, token) = value.split_at_checked(7)?;
    scheme.eq_ignore_ascii_case(b"bearer ").then(|| token.trim_ascii())
}

/// Returns true if the `Host` header is `localhost` or a loopback address.
pub(crate) fn has_local_host(headers: &HeaderMap) -> bool {
    let Some(host) = headers.get(header::HOST).and_then(|host| host.to_str().ok()) else { return false };
    if let Ok(address) = host.parse::<SocketAddr>() {
        return address.ip().to_canonical().is_loopback();
    }
    let name = host.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(host, |(name, _)| name);
    let bare = name.trim_start_matches('[').trim_end_matches(']');
    name.eq_ignore_ascii_case("localhost")
        || bare.parse::<std::net::IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback())
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    fn headers(host: &'static str, authorization: Option<&'static str>) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, HeaderValue::from_static(host));
        if let Some(value) = authorization {
            headers.insert(header::AUTHORIZATION, HeaderValue::from_static(value));
        }
        headers
    }

    fn peer(address: &str) -> Peer {
        Peer(address.parse().expect("an address"))
    }

    fn loopback() -> Local {
        Local(([127, 0, 0, 1], 9390).into())
    }

    #[test]
    fn without_a_token_a_request_to_a_non_loopback_address_is_refused() {
        for (from, to) in [
            ("127.0.0.6:1", "10.0.0.1:9390"),
            ("127.0.0.1:1", "10.0.0.1:9390"),
            ("[::ffff:127.0.0.6]:1", "[::ffff:10.0.0.1]:9390"),
            ("[::1]:1", "[2001:db8::1]:9390"),
        ] {
            let admitted = admit(None, peer(from), Local(to.parse().unwrap()), &headers("localhost", None));
            assert_eq!(admitted, Err(Refused::NotLoopback), "from {from} to {to}");
        }
    }

    #[test]
    fn without_a_token_only_loopback_clients_are_admitted() {
        let local = headers("localhost:9390", None);
        for near in ["127.0.0.1:1", "127.9.9.9:1", "[::1]:1", "[::ffff:127.0.0.1]:1"] {
            assert_eq!(admit(None, peer(near), loopback(), &local), Ok(()), "{near}");
        }
        for far in ["10.0.0.1:1", "[2001:db8::1]:1", "[::ffff:10.0.0.1]:1", "0.0.0.0:1"] {
            assert_eq!(admit(None, peer(far), loopback(), &local), Err(Refused::NotLoopback), "{far}");
        }
    }

    #[test]
    fn without_a_token_the_host_header_must_be_local() {
        for host in ["localhost", "LOCALHOST:1", "127.0.0.1", "127.0.0.1:9390", "[::1]:9390", "[::1]"] {
            assert_eq!(admit(None, peer("127.0.0.1:1"), loopback(), &headers(host, None)), Ok(()), "{host}");
        }
        for host in ["evil.example", "localhost.evil.example:9390", "10.0.0.1:9390", "", "127.0.0.1.evil.example"] {
            assert_eq!(
                admit(None, peer("127.0.0.1:1"), loopback(), &headers(host, None)),
                Err(Refused::ForeignHost),
                "{host}"
            );
        }
    }

    #[test]
    fn with_a_token_every_client_must_send_it_even_on_loopback() {
        let token = AdminToken::from_file_contents(b"open-sesame\n").expect("a token");
        let far = peer("10.0.0.1:1");
        let ask = |authorization| admit(Some(&token), far, loopback(), &headers("proxy.example", authorization));
        assert_eq!(ask(Some("Bearer open-sesame")), Ok(()));
        assert_eq!(ask(Some("bearer  open-sesame ")), Ok(()));
        for wrong in ["Bearer open-sesam", "Bearer open-sesame2", "Bearer ", "Bearer OPEN-SESAME"] {
            assert_eq!(ask(Some(wrong)), Err(Refused::WrongToken), "{wrong}");
        }
        for missing in [None, Some("open-sesame"), Some("Basic b3Blbg=="), Some("Bear"), Some("")] {
            assert_eq!(ask(missing), Err(Refused::NoToken), "{missing:?}");
        }
        let near = admit(Some(&token), peer("127.0.0.1:1"), loopback(), &headers("localhost", None));
        assert_eq!(near, Err(Refused::NoToken));
    }
}
