//! The session cookie and the CSRF tokens of forms. Both are signed, so that every proxy of a cluster accepts them and
//! none has to store them.

use std::time::Duration;

use axum::http::{HeaderMap, header};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::spent_tokens::Token;

/// The prefix makes browsers refuse the cookie from other hosts and over clear text.
pub(super) const NAME: &str = "__Host-bindproxy";
/// Names the purpose of the keys, see [`bindproxy_core::store::Keys::derived`].
pub(super) const KEY_CONTEXT: &str = "bindproxy 2026 status page: cookies and forms";

/// A visitor's rights on the status page. Each role includes the rights of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    Viewer,
    /// May view the page and clear cached failures.
    Flusher,
}

/// The contents of the cookie.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginCookie {
    /// The name that was typed, for display and the log.
    pub login: String,
    /// The entry in the directory.
    pub dn: String,
    pub role: Role,
    /// In seconds since 1970.
    pub ends: u64,
    /// A value that identifies the account and its last password change, as the directory showed them at the sign-in.
    /// `None` if the directory showed neither.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_version: Option<u64>,
    /// Random. Without it, a sign-in in the same second as an earlier one would get the cookie that was signed out.
    pub nonce: u64,
}

impl LoginCookie {
    /// Returns the token that identifies this cookie in the list of signed-out sessions.
    pub fn token(&self) -> Token {
        let hash = blake3::Hasher::new()
            .update(&self.nonce.to_le_bytes())
            .update(&self.ends.to_le_bytes())
            .update(self.dn.as_bytes())
            .finalize();
        let [a, b, c, d, e, f, g, h, ..] = *hash.as_bytes();
        Token { id: u64::from_le_bytes([a, b, c, d, e, f, g, h]), ends: self.ends }
    }
}

/// Signs with the first key, and accepts the signatures of all, so that people stay signed in while the key is rotated.
pub struct Signer(pub Vec<Zeroizing<[u8; 32]>>);

impl Signer {
    pub fn signed(&self, login: &LoginCookie) -> String {
        self.seal("pass", login)
    }

    /// Returns the login if it was signed here and is still valid at `now`, the time since 1970.
    pub fn verified(&self, text: &str, now: Duration) -> Option<LoginCookie> {
        self.open::<LoginCookie>("pass", text).filter(|login| now.as_secs() < login.ends)
    }

    /// Returns `value` with its signature, as text for a cookie or a URL.
    pub(super) fn seal(&self, purpose: &str, value: &impl Serialize) -> String {
        // Writing text and numbers as JSON cannot fail.
        let content = serde_json::to_vec(value).unwrap_or_default();
        let signature = self.0.first().map(|key| signature(key, purpose, &content));
        let signature = signature.as_ref().map_or(&[][..], |signature| signature.as_bytes());
        format!("{}.{}", URL_SAFE_NO_PAD.encode(content), URL_SAFE_NO_PAD.encode(signature))
    }

    /// Returns the value that a member has signed for this purpose, if the signature is valid.
    pub(super) fn open<T: DeserializeOwned>(&self, purpose: &str, text: &str) -> Option<T> {
        let (content, signature) = text.split_once('.')?;
        let content = URL_SAFE_NO_PAD.decode(content).ok()?;
        self.is_signed(purpose, &content, signature).then_some(())?;
        serde_json::from_slice(&content).ok()
    }

    /// Returns the CSRF token for the forms of `owner`, which another site cannot know.
    pub fn form_token(&self, owner: &str) -> String {
        let token = self.0.first().map(|key| signature(key, "form", owner.as_bytes()));
        token.map(|token| URL_SAFE_NO_PAD.encode(token.as_bytes())).unwrap_or_default()
    }

    pub fn is_token_of(&self, owner: &str, token: &str) -> bool {
        self.is_signed("form", owner.as_bytes(), token)
    }

    fn is_signed(&self, purpose: &str, content: &[u8], presented: &str) -> bool {
        let presented: Option<[u8; 32]> =
            URL_SAFE_NO_PAD.decode(presented).ok().and_then(|bytes| bytes.try_into().ok());
        // `blake3::Hash` compares in constant time.
        presented
            .map(blake3::Hash::from_bytes)
            .is_some_and(|presented| self.0.iter().any(|key| signature(key, purpose, content) == presented))
    }
}

/// `purpose` keeps cookies and form tokens apart. Without it, an attacker who got a form token for a text of their
/// choice could present it as the signature of a cookie with that text.
fn signature(key: &[u8; 32], purpose: &str, content: &[u8]) -> blake3::Hash {
    blake3::Hasher::new_keyed(key).update(purpose.as_bytes()).update(&[0]).update(content).finalize()
}

/// Returns the value of our cookie among those of a request.
pub fn find(headers: &HeaderMap) -> Option<&str> {
    let cookies = headers.get_all(header::COOKIE).into_iter().filter_map(|value| value.to_str().ok());
    cookies.flat_map(|cookies| cookies.split("; ")).find_map(|cookie| cookie.strip_prefix(NAME)?.strip_prefix('='))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signer(keys: &[u8]) -> Signer {
        Signer(keys.iter().map(|byte| Zeroizing::new([*byte; 32])).collect())
    }

    fn login(role: Role) -> LoginCookie {
        let (login, dn) = ("jonas".to_owned(), "uid=jonas,dc=example".to_owned());
        LoginCookie { login, dn, role, ends: 100, password_version: Some(u64::MAX), nonce: 0 }
    }

    #[test]
    fn a_login_cookie_is_valid_until_it_expires_or_its_key_is_removed() {
        let text = signer(&[1]).signed(&login(Role::Viewer));
        let at = |keys: &[u8], seconds| signer(keys).verified(&text, Duration::from_secs(seconds));
        assert_eq!(at(&[1], 99), Some(login(Role::Viewer)));
        assert_eq!(at(&[2, 1], 99), Some(login(Role::Viewer)), "during the rotation of the key");
        assert_eq!((at(&[1], 100), at(&[2], 99), at(&[], 99)), (None, None, None));
    }

    #[test]
    fn a_login_cookie_cannot_be_modified_or_forged_from_a_form_token() {
        let signer = signer(&[1]);
        let now = Duration::from_secs(1);
        let [viewer, flusher] = [Role::Viewer, Role::Flusher].map(|role| signer.signed(&login(role)));
        let (content, _) = flusher.split_once('.').unwrap();
        let (_, signature) = viewer.split_once('.').unwrap();
        let content_as_text = String::from_utf8(URL_SAFE_NO_PAD.decode(content).unwrap()).unwrap();
        for forged in [
            format!("{content}.{signature}"),
            format!("{content}."),
            format!("{content}.{}", signer.form_token(&content_as_text)),
            String::new(),
            ".".to_owned(),
        ] {
            assert_eq!(signer.verified(&forged, now), None, "{forged}");
        }
    }

    #[test]
    fn a_login_cookie_of_the_previous_release_is_still_accepted() {
        let content = r#"{"login":"jonas","dn":"uid=jonas,dc=example","role":"Viewer","ends":100,"nonce":0}"#;
        let expected = LoginCookie { password_version: None, ..login(Role::Viewer) };
        assert_eq!(serde_json::from_str::<LoginCookie>(content).unwrap(), expected);
    }

    #[test]
    fn a_form_token_is_valid_only_for_its_user_and_key() {
        let token = signer(&[1]).form_token("a");
        assert!(signer(&[1]).is_token_of("a", &token) && signer(&[2, 1]).is_token_of("a", &token));
        assert!(!signer(&[1]).is_token_of("b", &token) && !signer(&[2]).is_token_of("a", &token));
        assert!(!signer(&[1]).is_token_of("a", "") && !signer(&[]).is_token_of("a", ""));
    }
}
