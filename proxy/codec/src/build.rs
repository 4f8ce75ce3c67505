//! Builds the messages that the proxy itself sends.

use rasn_ldap::{
    AuthenticationChoice, BindRequest, BindResponse, ExtendedResponse, LdapString, ProtocolOp, ResultCode,
};

use crate::search::Search;
use crate::{code, edit, element, oid, op};

/// Builds a simple bind, for health checks and tests.
pub fn simple_bind(message_id: u32, name: &str, password: &[u8]) -> Vec<u8> {
    let authentication = AuthenticationChoice::Simple(password.to_vec().into());
    encode(message_id, ProtocolOp::BindRequest(BindRequest::new(3, name.into(), authentication)))
}

pub fn unbind(message_id: u32) -> Vec<u8> {
    edit::assemble(message_id, &[op::UNBIND_REQUEST, 0], std::iter::empty())
}

/// Builds an abandon of the operation with message ID `target`.
pub fn abandon(message_id: u32, target: u32) -> Vec<u8> {
    // The target is encoded like a message ID. So write a message header for it, and take what follows the SEQUENCE's
    // tag and length and the INTEGER's tag.
    let mut start = Vec::new();
    edit::put_message_header(&mut start, target, 0);
    edit::assemble(message_id, &[&[op::ABANDON_REQUEST], &start[3..]].concat(), std::iter::empty())
}

pub fn bind_response(message_id: u32, result: u32, diagnostic: &str) -> Vec<u8> {
    let response = BindResponse::new(known_code(result), "".into(), diagnostic.into(), None, None);
    encode(message_id, ProtocolOp::BindResponse(response))
}

pub fn extended_response(message_id: u32, result: u32, diagnostic: &str, name: Option<&[u8]>) -> Vec<u8> {
    let response = ExtendedResponse {
        result_code: known_code(result),
        matched_dn: "".into(),
        diagnostic_message: diagnostic.into(),
        referral: None,
        response_name: name.map(|name| name.to_vec().into()),
        response_value: None,
    };
    encode(message_id, ProtocolOp::ExtendedResp(response))
}

/// Builds a cancel (RFC 3909) of the operation with message ID `target`.
pub fn cancel(message_id: u32, target: u32) -> Vec<u8> {
    // The value is a sequence of one message ID, like the start of a message.
    let mut value = Vec::new();
    edit::put_message_header(&mut value, target, 0);
    extended_request(message_id, oid::CANCEL, Some(&value))
}

pub fn extended_request(message_id: u32, name: &[u8], value: Option<&[u8]>) -> Vec<u8> {
    let mut body = Vec::new();
    for (tag, octets) in [(0x80, Some(name)), (0x81, value)] {
        if let Some(octets) = octets {
            element::put_header(&mut body, tag, octets.len());
            body.extend_from_slice(octets);
        }
    }
    let mut operation = Vec::with_capacity(body.len() + 2);
    element::put_header(&mut operation, op::EXTENDED_REQUEST, body.len());
    operation.extend_from_slice(&body);
    edit::assemble(message_id, &operation, std::iter::empty())
}

/// Builds a Notice of Disconnection (RFC 4511 section 4.4.1): message ID 0; the sender then closes the connection.
pub fn notice_of_disconnection(result: u32, diagnostic: &str) -> Vec<u8> {
    extended_response(0, result, diagnostic, Some(oid::NOTICE_OF_DISCONNECTION))
}

/// Builds the final response to a request with operation tag `request` that failed in the proxy or the directory.
/// Returns `None` for requests without a response (unbind, abandon).
pub fn fault_response(message_id: u32, request: u8, result: u32, diagnostic: &str) -> Option<Vec<u8>> {
    let response = match request {
        op::BIND_REQUEST => return Some(bind_response(message_id, result, diagnostic)),
        op::EXTENDED_REQUEST => return Some(extended_response(message_id, result, diagnostic, None)),
        _ => op::response_to(request)?,
    };
    // These six responses are a plain LDAPResult under their own tag (RFC 4511 sections 4.5 to 4.10).
    let mut body = vec![element::ENUMERATED, 1, u8::try_from(result).unwrap_or(80), element::OCTET_STRING, 0];
    element::put_header(&mut body, element::OCTET_STRING, diagnostic.len());
    body.extend_from_slice(diagnostic.as_bytes());
    let mut operation = Vec::with_capacity(body.len() + 6);
    element::put_header(&mut operation, response, body.len());
    operation.extend_from_slice(&body);
    Some(edit::assemble(message_id, &operation, std::iter::empty()))
}

/// Builds a search of the entry `base` itself for `attributes`, with the filter `(objectClass=*)`.
pub fn base_search(message_id: u32, base: &str, attributes: &[&str], time_limit_seconds: u32) -> Vec<u8> {
    let search = rasn_ldap::SearchRequest::new(
        base.into(),
        rasn_ldap::SearchRequestScope::BaseObject,
        rasn_ldap::SearchRequestDerefAliases::NeverDerefAliases,
        1,
        time_limit_seconds,
        false,
        rasn_ldap::Filter::Present("objectClass".into()),
        attributes.iter().map(|&attribute| LdapString::from(attribute)).collect(),
    );
    encode(message_id, ProtocolOp::SearchRequest(search))
}

/// Builds a search.
pub fn search(message_id: u32, search: Search, time_limit_seconds: u32) -> Vec<u8> {
    encode(message_id, search.operation(time_limit_seconds))
}

fn known_code(result: u32) -> ResultCode {
    match result {
        code::SUCCESS => ResultCode::Success,
        code::OPERATIONS_ERROR => ResultCode::OperationsError,
        code::PROTOCOL_ERROR => ResultCode::ProtocolError,
        code::AUTH_METHOD_NOT_SUPPORTED => ResultCode::AuthMethodNotSupported,
        code::CONFIDENTIALITY_REQUIRED => ResultCode::ConfidentialityRequired,
        code::INVALID_CREDENTIALS => ResultCode::InvalidCredentials,
        code::BUSY => ResultCode::Busy,
        code::UNAVAILABLE => ResultCode::Unavailable,
        code::UNWILLING_TO_PERFORM => ResultCode::UnwillingToPerform,
        _ => ResultCode::Other,
    }
}

fn encode(message_id: u32, operation: ProtocolOp) -> Vec<u8> {
    // Encoding owned values that are in range cannot fail. The test below covers every message, and a peer would reject
    // an empty one. The library has no negative message IDs, so it encodes only the operation.
    edit::assemble(message_id, &rasn::ber::encode(&operation).unwrap_or_default(), std::iter::empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::{Entry, Filter, Scope};
    use crate::{frame, result};

    #[test]
    fn a_built_entry_parses_back_to_the_same_values() {
        let attribute = |name: &str, values: &[&[u8]]| {
            let values: Vec<rasn_ldap::AttributeValue> = values.iter().map(|value| value.to_vec().into()).collect();
            rasn_ldap::PartialAttribute::new(name.into(), values.into())
        };
        let attributes = vec![attribute("objectGUID", &[&[0xFF, 0]]), attribute("vendorName", &[b"a", b"b"])];
        let entry = rasn_ldap::SearchResultEntry::new("cn=a".into(), attributes);
        let read = Entry::parse(&encode(3, ProtocolOp::SearchResEntry(entry))).unwrap();
        assert_eq!((read.dn.as_str(), read.values("objectguid")), ("cn=a", &[vec![0xFF, 0]][..]));
        assert_eq!((read.text("objectGUID"), read.values("other").len()), (None, 0));
        assert!(read.has_value("vendorName", "B") && !read.has_value("vendorName", "c"));
        assert_eq!(Entry::parse(&simple_bind(3, "", b"")), None);
    }

    #[test]
    fn built_messages_parse_back_to_the_same_values() {
        let either = Search {
            base: "dc=example".to_owned(),
            scope: Scope::Subtree,
            filter: Filter::any([Filter::present("cn"), Filter::equals("uid", "a*b")]),
            attributes: vec!["cn".to_owned()],
            size_limit: 2,
        };
        let cases = [
            (search(4, either, 5), 4, op::SEARCH_REQUEST, None),
            (notice_of_disconnection(2, "x"), 0, op::EXTENDED_RESPONSE, Some(2)),
            (bind_response(5, 52, "down"), 5, op::BIND_RESPONSE, Some(52)),
            (bind_response(5, 13, "clear"), 5, op::BIND_RESPONSE, Some(13)),
            (fault_response(6, op::SEARCH_REQUEST, 52, "down").unwrap(), 6, op::SEARCH_RESULT_DONE, Some(52)),
            (fault_response(6, op::DELETE_REQUEST, 51, "").unwrap(), 6, op::DELETE_RESPONSE, Some(51)),
            (simple_bind(7, "", b""), 7, op::BIND_REQUEST, None),
            (unbind(8), 8, op::UNBIND_REQUEST, None),
            (abandon(9, 200), 9, op::ABANDON_REQUEST, None),
            (base_search(10, "", &["vendorName"], 5), 10, op::SEARCH_REQUEST, None),
        ];
        for (bytes, id, tag, code) in cases {
            let peek = frame::peek(&bytes, 1000).unwrap().unwrap();
            assert_eq!((peek.total, peek.message_id, peek.op), (bytes.len(), id, tag));
            if let Some(code) = code {
                assert_eq!(result::parse(&bytes, &peek).unwrap().code, code);
            }
            rasn::ber::decode::<rasn_ldap::LdapMessage>(&bytes).unwrap();
        }
    }
}
