//! FreeIPA's answers to the binds of an account whose password has expired, as 4.13.3 sends them.

use bindproxy::codec::{code, element, op};

use crate::front::Request;
use crate::{ber, request};

/// Netscape's control "password expired".
pub const EXPIRED_CONTROL: &str = "2.16.840.1.113730.3.4.4";
pub const EXPIRED_TEXT: &str = "Password is expired.\n";

/// Returns the answer to a bind that has used a grace login, with `left` grace logins remaining.
pub(super) fn login(bind: &Request, code: u32, left: u8) -> Vec<u8> {
    let mut controls = policy_control(bind, &[0x30, 5, 0xA0, 3, 0x81, 1, left]);
    controls.push(request::control(EXPIRED_CONTROL, false, Some(b"0")));
    response(bind, code, "", &controls)
}

/// Returns the answer to every password once no grace login is left.
pub(super) fn refusal(bind: &Request) -> Vec<u8> {
    let controls = policy_control(bind, &[0x30, 8, 0xA0, 3, 0x81, 1, 0, 0x81, 1, 0]);
    response(bind, code::INVALID_CREDENTIALS, EXPIRED_TEXT, &controls)
}

fn policy_control(bind: &Request, value: &[u8]) -> Vec<Vec<u8>> {
    if !bind.has_control(request::PASSWORD_POLICY) {
        return Vec::new();
    }
    vec![request::control(request::PASSWORD_POLICY, false, Some(value))]
}

fn response(bind: &Request, code: u32, text: &str, controls: &[Vec<u8>]) -> Vec<u8> {
    let code = ber::element(element::ENUMERATED, &[code.try_into().expect("a small code")]);
    let operation = ber::constructed(op::BIND_RESPONSE, &[&code, &ber::octets(""), &ber::octets(text)]);
    request::message_with(bind.message_id(), &operation, controls)
}
