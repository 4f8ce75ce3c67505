//! Fuzzes the HTTP input of the admin port and the status page.

use std::time::Duration;

use axum::extract::Query;
use axum::http::{HeaderMap, HeaderValue, Uri, header};
use bindproxy::admin::answers::pasted::Pasted;
use bindproxy::admin::{flush_body, query, search_explanation};
use bindproxy::status_page::cookie::{self, LoginCookie, Role, Signer};
use bindproxy::status_page::login::{LogIn, own_path};

/// The input is used as a query, a body, and a pasted name. A name must survive encoding and decoding, and none of its
/// spellings may be empty, because an empty value in a filter would match every user.
pub fn api_query(data: &[u8]) {
    drop(flush_body::parse(data));
    let text = String::from_utf8_lossy(data);
    drop(query::parameter(Some(&text), "name"));
    let encoded: String = text.bytes().map(|byte| format!("%{byte:02x}")).collect();
    assert_eq!(query::parameter(Some(&format!("name={encoded}")), "name"), Ok(Some(text.to_string())));
    if let Some(Query(search)) = with_query(&text).and_then(|uri| Query::try_from_uri(&uri).ok()) {
        drop(search_explanation::explain(search, &[]));
    }
    if !text.is_empty() {
        let pasted = Pasted::new(&text);
        let all = [pasted.spellings(), pasted.rewritten(), pasted.words().concat()].concat();
        assert!(all.iter().all(|spelling| !spelling.is_empty()), "{all:?}");
    }
}

/// The input is a `Cookie` header, a form, and a login. Only a cookie that the proxy has signed is accepted, and the
/// login form redirects only to the page's own paths.
pub fn status_page(data: &[u8]) {
    let (signer, now) = (Signer(vec![[7; 32].into()]), Duration::ZERO);
    let text = String::from_utf8_lossy(data);
    if let Ok(value) = HeaderValue::from_bytes(data) {
        let headers = HeaderMap::from_iter([(header::COOKIE, value)]);
        assert_eq!(cookie::find(&headers).and_then(|cookie| signer.verified(cookie, now)), None);
    }
    let (login, dn) = (text.to_string(), text.to_string());
    let login =
        LoginCookie { login, dn, role: Role::Viewer, ends: 1, password_version: Some(data.len() as u64), nonce: 0 };
    let signed = signer.signed(&login);
    assert_eq!(signer.verified(&signed, now), Some(login));
    if let [position, byte, ..] = data {
        let mut changed = signed.clone().into_bytes();
        changed[usize::from(*position) % signed.len()] = *byte;
        let changed = String::from_utf8_lossy(&changed);
        assert!(changed == signed || signer.verified(&changed, now).is_none());
    }
    // A form has the encoding and the parser of a query.
    if let Some(Query(form)) = with_query(&text).and_then(|uri| Query::<LogIn>::try_from_uri(&uri).ok()) {
        let next = own_path(&form.next);
        assert!(next.starts_with("/status") && HeaderValue::from_str(next).is_ok());
        assert!(!signer.is_token_of(&form.name, &form.token));
    }
}

fn with_query(text: &str) -> Option<Uri> {
    format!("/?{text}").parse().ok()
}
