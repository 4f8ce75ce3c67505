//! Parses the query of a request.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

/// Returns the value of the only parameter that a path accepts. Any other parameter is an error, so that a typo does
/// not silently change the request.
pub fn parameter(query: Option<&str>, wanted: &str) -> Result<Option<String>, String> {
    let mut found = None;
    for pair in query.unwrap_or_default().split('&').filter(|pair| !pair.is_empty()) {
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        if key != wanted {
            return Err(format!("a parameter that is not `{wanted}`: use ?{wanted}=..."));
        }
        if found.is_some() {
            return Err(format!("{wanted}: given twice"));
        }
        found = Some(percent_decoded(value).ok_or_else(|| format!("{wanted}: not percent-encoded UTF-8"))?);
    }
    Ok(found)
}

/// Decodes a value of the query. `+` is a space, as in HTML forms and in the query encoders of most clients.
fn percent_decoded(text: &str) -> Option<String> {
    // The decoder would leave a `%` without two digits as it is.
    let encoded = |after: &str| after.as_bytes().get(..2).is_some_and(|two| two.iter().all(u8::is_ascii_hexdigit));
    if !text.split('%').skip(1).all(encoded) {
        return None;
    }
    let text = text.replace('+', " ");
    percent_decode_str(&text).decode_utf8().ok().map(Cow::into_owned)
}

#[cfg(test)]
mod tests {
    use super::{parameter, percent_decoded};

    #[test]
    fn valid_percent_encoding_is_decoded_and_invalid_encoding_is_rejected() {
        assert_eq!(percent_decoded("cn%3Da%2Cdc=x+y%C3%A5").as_deref(), Some("cn=a,dc=x yå"));
        for wrong in ["%", "%4", "%zz", "%+4", "%ff"] {
            assert_eq!(percent_decoded(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn a_parameter_that_is_unknown_or_given_twice_is_an_error() {
        assert_eq!(parameter(Some("name=a%26b"), "name"), Ok(Some("a&b".to_owned())));
        assert_eq!(parameter(None, "name"), Ok(None));
        assert!(parameter(Some("nmae=a"), "name").is_err());
        assert!(parameter(Some("name=a&name=b"), "name").is_err());
    }
}
