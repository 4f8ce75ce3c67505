//! Identifies the visitor who requests a page, and their rights.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use rand::RngExt as _;
use thiserror::Error;

use super::authorization::{Authorization, Rights};
use super::cookie::{self, KEY_CONTEXT, LoginCookie, Role, Signer};
use super::people::{People, PeopleError};
use crate::admin::auth::has_local_host;
use crate::admin::local_user::is_root_or_own_user;
use crate::config::{Cidr, ProxyLogin, StatusPage};
use crate::spent_tokens::Token;
use crate::worker::Shared;

/// A user who may see the page.
#[derive(Clone, Debug)]
pub(super) struct Visitor {
    /// `None` for a visitor on this host, where no sign-in is required.
    pub login: Option<String>,
    pub role: Role,
    pub form_token: String,
    /// `None` for a visitor who has not signed in here, and so cannot sign out.
    pub session: Option<Token>,
}

impl Visitor {
    /// Returns true if `token`, which came with a form, is this visitor's CSRF token.
    pub(super) fn has_sent(&self, token: &str) -> bool {
        // Comparing hashes takes the same time wherever the tokens differ.
        blake3::hash(token.as_bytes()) == blake3::hash(self.form_token.as_bytes())
    }
}

#[derive(Debug, Error)]
pub(super) enum Refused {
    #[error("You have to sign in.")]
    SignIn,
    #[error("Your password was changed, so you have to sign in again.")]
    PasswordChanged,
    #[error("This proxy is still starting. Try again in a moment.")]
    Starting,
    #[error("You have to sign in at the reverse proxy in front of this page.")]
    SignInElsewhere,
    #[error(
        "Your account is not allowed to view this page. An administrator can add you to the group that has access."
    )]
    NotAllowed,
    #[error("Your account is disabled, or has expired.")]
    Disabled,
    /// Protects against DNS rebinding: a web page in a browser on this host also reaches loopback, but under its own
    /// host name.
    #[error("Open this page as localhost. Other names need statusPage.login in the configuration.")]
    ForeignHost,
    #[error(
        "Only root and the proxy's own user can open this page. Other users need statusPage.login in the configuration."
    )]
    OtherUser,
    #[error("The directory cannot tell whether you may see this page: {0}")]
    Unknown(#[from] PeopleError),
}

/// Authenticates visitors and finds their role, using the configuration, the directory and the keys of this process.
pub(super) struct Entrance {
    pub shared: Arc<Shared>,
    pub people: People,
}

impl Entrance {
    pub(super) async fn admit(
        &self,
        page: &StatusPage,
        peer: SocketAddr,
        local: SocketAddr,
        headers: &HeaderMap,
    ) -> Result<Visitor, Refused> {
        let signer = self.signer();
        let visitor = |login: Option<String>, role, owner: &str, session| Visitor {
            login,
            role,
            form_token: signer.form_token(owner),
            session,
        };
        if let Some(login) = page.proxy_login.as_ref().and_then(|proxy| forwarded_login(proxy, peer, headers)) {
            let role = match &page.login {
                None => Role::Viewer,
                Some(groups) => {
                    let person = self.people.named(&login).await?.ok_or(Refused::NotAllowed)?;
                    rights(self.people.authorization(&person.dn, groups).await?)?.role
                }
            };
            return Ok(visitor(Some(login.clone()), role, &login, None));
        }
        match (&page.login, &page.proxy_login) {
            (Some(groups), _) => {
                let cookie = cookie::find(headers).ok_or(Refused::SignIn)?;
                let signed = self.session(cookie).ok_or(Refused::SignIn)?;
                // A cluster member that is starting learns of sign-outs at the other members only just before it opens
                // its listeners, so it cannot check a cookie until then.
                if self.shared.gate.cluster().is_some() && !self.shared.status.started() {
                    return Err(Refused::Starting);
                }
                let role = match self.people.authorization(&signed.dn, groups).await {
                    Ok(authorization) => {
                        let rights = rights(authorization)?;
                        if rights.has_changed_since(signed.password_version) {
                            return Err(Refused::PasswordChanged);
                        }
                        rights.role
                    }
                    // The account is read again for each request, so that somebody who leaves the group loses access at
                    // once. But if the directory is down, trust the role in the cookie: that is when the help desk
                    // needs the page most.
                    Err(_) => signed.role,
                };
                Ok(visitor(Some(signed.login.clone()), role, cookie, Some(signed.token())))
            }
            (None, Some(_)) => Err(Refused::SignInElsewhere),
            // The configuration allows a status page without a sign-in only on a loopback address.
            (None, None) if !has_local_host(headers) => Err(Refused::ForeignHost),
            (None, None) if is_root_or_own_user(peer, local).await => Ok(visitor(None, Role::Flusher, "", None)),
            (None, None) => Err(Refused::OtherUser),
        }
    }

    /// Returns the keys for cookies and forms, which change with the negative cache's hashing key.
    pub(super) fn signer(&self) -> Signer {
        Signer(self.shared.gate.cache().hasher().derived_keys(KEY_CONTEXT))
    }

    pub(super) fn is_signed_in(&self, headers: &HeaderMap) -> bool {
        cookie::find(headers).and_then(|cookie| self.session(cookie)).is_some()
    }

    fn session(&self, cookie: &str) -> Option<LoginCookie> {
        let signed = self.signer().verified(cookie, self.shared.clock.since_1970())?;
        (!self.shared.spent_tokens.may_be_spent(signed.token())).then_some(signed)
    }

    /// Returns the header that signs a user in.
    pub(super) fn sign_in(
        &self,
        login: &str,
        dn: &str,
        rights: Rights,
        page: &StatusPage,
    ) -> (HeaderName, HeaderValue) {
        let Rights { role, password_version } = rights;
        let ends = self.shared.clock.since_1970() + page.session_seconds.duration();
        let cookie = LoginCookie {
            login: login.to_owned(),
            dn: dn.to_owned(),
            role,
            ends: ends.as_secs(),
            password_version,
            nonce: rand::rng().random(),
        };
        set_cookie(&self.signer().signed(&cookie), page.session_seconds.0)
    }
}

fn rights(authorization: Authorization) -> Result<Rights, Refused> {
    match authorization {
        Authorization::Allowed(rights) => Ok(rights),
        Authorization::NotAllowed => Err(Refused::NotAllowed),
        Authorization::Disabled => Err(Refused::Disabled),
    }
}

/// Returns the header that signs a user out.
pub(super) fn sign_out() -> (HeaderName, HeaderValue) {
    set_cookie("", 0)
}

fn set_cookie(value: &str, seconds: u32) -> (HeaderName, HeaderValue) {
    let cookie = format!("{}={value}; Path=/; Max-Age={seconds}; HttpOnly; Secure; SameSite=Strict", cookie::NAME);
    // The value is base64, so this cannot fail.
    (header::SET_COOKIE, HeaderValue::try_from(cookie).unwrap_or(HeaderValue::from_static("")))
}

/// Returns the login that a trusted reverse proxy has sent.
fn forwarded_login(proxy: &ProxyLogin, peer: SocketAddr, headers: &HeaderMap) -> Option<String> {
    let ProxyLogin { user_header, trusted_cidrs } = proxy;
    // The networks were checked when the configuration was loaded.
    let mut trusted = trusted_cidrs.iter().filter_map(|network| network.parse::<Cidr>().ok());
    trusted.any(|network| network.contains(peer.ip())).then_some(())?;
    let mut values = headers.get_all(user_header).into_iter();
    match (values.next(), values.next()) {
        (Some(login), None) => login.to_str().ok().filter(|login| !login.is_empty()).map(str::to_owned),
        // If the reverse proxy adds its header without removing the client's, one of the two is forged, and we cannot
        // tell which.
        (Some(_), Some(_)) | (None, _) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(fields: &[(&'static str, &'static str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in fields {
            headers.append(*name, HeaderValue::from_static(value));
        }
        headers
    }

    #[test]
    fn the_forwarded_user_header_is_accepted_only_from_a_trusted_address_and_only_if_not_repeated() {
        let proxy =
            ProxyLogin { user_header: "X-Forwarded-User".to_owned(), trusted_cidrs: vec!["10.0.0.5/32".to_owned()] };
        let login = |peer: &str, fields: &[_]| forwarded_login(&proxy, peer.parse().unwrap(), &headers(fields));
        let alice = ("x-forwarded-user", "alice");
        assert_eq!(login("10.0.0.5:1", &[alice]).as_deref(), Some("alice"));
        assert_eq!(login("[::ffff:10.0.0.5]:1", &[alice]).as_deref(), Some("alice"));
        assert_eq!(login("10.0.0.6:1", &[alice]), None);
        for unclear in [&[][..], &[("x-forwarded-user", "")], &[alice, ("x-forwarded-user", "bob")]] {
            assert_eq!(login("10.0.0.5:1", unclear), None, "{unclear:?}");
        }
    }

    #[test]
    fn the_status_pages_cookie_is_found_among_other_cookies() {
        let found = |value| cookie::find(&headers(&[("cookie", value)])).map(str::to_owned);
        assert_eq!(found("a=b; __Host-bindproxy=x.y; c=d").as_deref(), Some("x.y"));
        assert_eq!((found("a=__Host-bindproxy=x"), found("__Host-bindproxy2=x")), (None, None));
    }
}
