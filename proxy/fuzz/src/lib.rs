//! Properties that must hold for any input. Each function panics when one is violated. The fuzz targets call them with
//! generated input, and `proxy/tests/corpus.rs` with the committed corpus.

mod account;
mod http;
mod state_file;

use std::path::Path;
use std::time::Duration;

use bindproxy::codec::name::FoldedName;
use bindproxy::config::{ProxyProtocolMode, text_file};
use bindproxy::proxy_protocol::{self, MAX_HEADER_BYTES};
use bindproxy::tls::{self, MaterialFile};
use bindproxy_codec::bind_request::{self, Authentication};
use bindproxy_codec::control::Controls;
use bindproxy_codec::frame::{self, PEEK_MAX_OCTETS, Peek};
use bindproxy_codec::multiplex::Multiplexer;
use bindproxy_codec::search::Entry;
use bindproxy_codec::search_request::{SearchRequest, entry_has};
use bindproxy_codec::shape::{self, Shape};
use bindproxy_codec::{edit, element, oid, op, paged, well_formed};
use bindproxy_core::cluster::message::Message;
use bindproxy_core::cluster::wire;
use bindproxy_directory::answer::SessionState;
use bindproxy_directory::entry::default_entries;
use bindproxy_directory::message::with_long_lengths;
use bindproxy_directory::{Directory, Flavour, Policy};
use rasn_ldap::{AuthenticationChoice, LdapMessage, ProtocolOp};

pub use self::account::account;
pub use self::http::{api_query, status_page};
pub use self::state_file::state_file;

pub type Check = fn(&[u8]);

/// All checks, by the name of the fuzz target, which is also the corpus folder.
pub const CHECKS: [(&str, Check); 18] = [
    ("frame", frame),
    ("bind_request", bind_request),
    ("result", result),
    ("controls", controls),
    ("extended", extended),
    ("modify", modify),
    ("search", search),
    ("directory", directory),
    ("dn_fold", dn_fold),
    ("config", config),
    ("saved_file", saved_file),
    ("proxy_protocol", proxy_protocol),
    ("cluster_frame", cluster_frame),
    ("introductions", introductions),
    ("account", account),
    ("api_query", api_query),
    ("status_page", status_page),
    ("state_file", state_file),
];

const MAX_MESSAGE_BYTES: usize = 1 << 20;
const MAX_DEPTH: usize = 64;

/// Returns the first message in `data` if it is complete.
fn message(data: &[u8]) -> Option<(&[u8], Peek)> {
    let peek = frame::peek(data, MAX_MESSAGE_BYTES).ok()??;
    Some((data.get(..peek.total)?, peek))
}

/// Decodes the message with rasn for comparison. Messages that could exhaust the stack are skipped.
fn decode_with_rasn(frame: &[u8]) -> Option<LdapMessage> {
    element::check_depth(frame, MAX_DEPTH).ok()?;
    rasn::ber::decode(frame).ok()
}

/// Framing: a prefix gives the same result as the whole or asks for more, [`PEEK_MAX_OCTETS`] is enough, and rasn finds
/// the same message ID and operation.
pub fn frame(data: &[u8]) {
    let whole = frame::peek(data, MAX_MESSAGE_BYTES);
    for end in 0..data.len().min(PEEK_MAX_OCTETS + 8) {
        match frame::peek(&data[..end], MAX_MESSAGE_BYTES) {
            Ok(None) => assert!(end < PEEK_MAX_OCTETS, "the window is too narrow"),
            parsed => assert_eq!(parsed, whole, "after {end} octets"),
        }
    }
    // This call only has to return without a panic.
    let _ = element::check_depth(data, MAX_DEPTH);
    let Some((frame, peek)) = message(data) else { return };
    assert!(peek.op_offset < peek.total && frame[peek.op_offset] == peek.op);
    let _ = paged::cookie(frame, &peek);
    assert!(!well_formed::is_search(&frame[peek.op_offset..]) || peek.op == op::SEARCH_REQUEST);
    let mut shared = Multiplexer::default();
    shared.request((), frame, &peek, &mut Vec::new());
    let _ = shared.answers(data, |_, piece| piece.append_to(&mut Vec::new()));
    if Entry::parse(frame).is_some() {
        assert_eq!(peek.op, op::SEARCH_RESULT_ENTRY);
    }
    if let Some(message) = decode_with_rasn(frame) {
        assert_eq!(message.message_id, peek.message_id);
        // rasn ignores the constructed bit, which some clients set on an unbind.
        assert_eq!(tag_of(&message.protocol_op).map(|tag| tag & !0x20), Some(peek.op & !0x20));
    }
}

fn tag_of(operation: &ProtocolOp) -> Option<u8> {
    Some(match operation {
        ProtocolOp::BindRequest(_) => op::BIND_REQUEST,
        ProtocolOp::BindResponse(_) => op::BIND_RESPONSE,
        ProtocolOp::UnbindRequest(_) => op::UNBIND_REQUEST,
        ProtocolOp::SearchRequest(_) => op::SEARCH_REQUEST,
        ProtocolOp::SearchResEntry(_) => op::SEARCH_RESULT_ENTRY,
        ProtocolOp::SearchResDone(_) => op::SEARCH_RESULT_DONE,
        ProtocolOp::SearchResRef(_) => op::SEARCH_RESULT_REFERENCE,
        ProtocolOp::ModifyRequest(_) => op::MODIFY_REQUEST,
        ProtocolOp::ModifyResponse(_) => op::MODIFY_RESPONSE,
        ProtocolOp::AddRequest(_) => op::ADD_REQUEST,
        ProtocolOp::AddResponse(_) => op::ADD_RESPONSE,
        ProtocolOp::DelRequest(_) => op::DELETE_REQUEST,
        ProtocolOp::DelResponse(_) => op::DELETE_RESPONSE,
        ProtocolOp::ModDnRequest(_) => op::MODIFY_DN_REQUEST,
        ProtocolOp::ModDnResponse(_) => op::MODIFY_DN_RESPONSE,
        ProtocolOp::CompareRequest(_) => op::COMPARE_REQUEST,
        ProtocolOp::CompareResponse(_) => op::COMPARE_RESPONSE,
        ProtocolOp::AbandonRequest(_) => op::ABANDON_REQUEST,
        ProtocolOp::ExtendedReq(_) => op::EXTENDED_REQUEST,
        ProtocolOp::ExtendedResp(_) => op::EXTENDED_RESPONSE,
        ProtocolOp::IntermediateResponse(_) => op::INTERMEDIATE_RESPONSE,
        _ => return None,
    })
}

fn assert_same_controls(ours: Controls<'_>, theirs: Option<&rasn_ldap::Controls>) {
    let theirs = theirs.map(Vec::as_slice).unwrap_or_default();
    assert_eq!(ours.iter().count(), theirs.len());
    for (ours, theirs) in ours.iter().zip(theirs) {
        assert_eq!(ours.oid, &theirs.control_type[..]);
        assert_eq!(ours.critical, theirs.criticality);
        assert_eq!(ours.value, theirs.control_value.as_deref());
    }
}

/// Binds: the parser agrees with rasn, and `Debug` does not show the password.
pub fn bind_request(data: &[u8]) {
    let Some((frame, peek)) = message(data) else { return };
    let Ok(ours) = bind_request::parse(frame, &peek) else { return };
    assert_eq!(peek.op, op::BIND_REQUEST);
    if let Authentication::Simple(password) = ours.authentication {
        assert_eq!(format!("{:?}", ours.authentication), format!("Simple({} octets)", password.len()));
    }
    let Some(ProtocolOp::BindRequest(theirs)) = decode_with_rasn(frame).map(|message| message.protocol_op) else {
        return;
    };
    assert_eq!(ours.version, i32::from(theirs.version));
    assert_eq!(ours.name, theirs.name.as_bytes());
    match (ours.authentication, &theirs.authentication) {
        (Authentication::Simple(ours), AuthenticationChoice::Simple(theirs)) => assert_eq!(ours, &theirs[..]),
        (Authentication::Sasl { mechanism }, AuthenticationChoice::Sasl(theirs)) => {
            assert_eq!(mechanism, theirs.mechanism.as_bytes());
        }
        // A constructed string: rasn joins its segments, the proxy does not interpret it.
        (Authentication::Other(0xA0), AuthenticationChoice::Simple(_)) => {}
        (Authentication::Other(0x83), AuthenticationChoice::Sasl(_)) => {}
        (ours, _) => panic!("rasn reads another authentication than {ours:?}"),
    }
    assert_same_controls(ours.controls, decode_with_rasn(frame).and_then(|message| message.controls).as_ref());
}

/// Results: the parser agrees with rasn, and a cached answer only changes its message ID.
pub fn result(data: &[u8]) {
    let Some((frame, peek)) = message(data) else { return };
    let Ok(ours) = bindproxy_codec::result::parse(frame, &peek) else { return };
    let replayed = edit::assemble(0x0102_0304, ours.operation, ours.controls.iter().map(|control| control.whole));
    let replayed_peek = frame::peek(&replayed, usize::MAX).unwrap().unwrap();
    assert_eq!((replayed_peek.message_id, replayed_peek.total), (0x0102_0304, replayed.len()));
    let again = bindproxy_codec::result::parse(&replayed, &replayed_peek).unwrap();
    assert_eq!(again, ours);
    let Some(message) = decode_with_rasn(frame) else { return };
    let (code, matched, diagnostic) = match &message.protocol_op {
        ProtocolOp::BindResponse(it) => (it.result_code as u32, &it.matched_dn, &it.diagnostic_message),
        ProtocolOp::ExtendedResp(it) => (it.result_code as u32, &it.matched_dn, &it.diagnostic_message),
        ProtocolOp::SearchResDone(it) => (it.0.result_code as u32, &it.0.matched_dn, &it.0.diagnostic_message),
        ProtocolOp::ModifyResponse(it) => (it.0.result_code as u32, &it.0.matched_dn, &it.0.diagnostic_message),
        ProtocolOp::CompareResponse(it) => (it.0.result_code as u32, &it.0.matched_dn, &it.0.diagnostic_message),
        _ => return,
    };
    assert_eq!((ours.code, ours.matched_dn, ours.diagnostic), (code, matched.as_bytes(), diagnostic.as_bytes()));
    assert_same_controls(ours.controls, message.controls.as_ref());
}

/// Controls: reading them loses no bytes, an added control can be read and removed again, and the operation stays
/// unchanged.
pub fn controls(data: &[u8]) {
    if let Ok(controls) = Controls::parse(data) {
        let bytes: Vec<u8> = controls.iter().flat_map(|control| control.whole.to_vec()).collect();
        assert_eq!(bytes, data);
    }
    let Some((frame, peek)) = message(data) else { return };
    let (mut in_place, control) = (frame.to_vec(), bindproxy_codec::control::encoded(oid::PASSWORD_POLICY, None));
    let put = edit::put_control(&mut in_place, &peek, oid::PASSWORD_POLICY, &control);
    assert_eq!(put.map(|()| in_place), edit::with_control(frame, &peek, oid::PASSWORD_POLICY, &control));
    let Ok(with) = edit::add_password_policy_request(frame, &peek) else { return };
    let with_peek = frame::peek(&with, usize::MAX).unwrap().unwrap();
    assert_eq!((with_peek.total, with_peek.message_id, with_peek.op), (with.len(), peek.message_id, peek.op));
    let rest = |frame: &[u8], peek: &Peek| {
        let mut rest = &frame[peek.op_offset..peek.total];
        let operation = element::take(&mut rest).unwrap().whole.to_vec();
        let controls = if rest.is_empty() { Vec::new() } else { element::take(&mut rest).unwrap().body.to_vec() };
        (operation, controls)
    };
    let (operation, controls_before) = rest(frame, &peek);
    let (operation_with, controls_with) = rest(&with, &with_peek);
    assert_eq!(operation, operation_with);
    assert!(controls_with.starts_with(&controls_before));
    let added = Controls::parse(&controls_with).unwrap().iter().last().unwrap();
    assert!(added.oid == oid::PASSWORD_POLICY && !added.critical && added.value.is_none());
    let without = edit::strip_password_policy_response(&with, &with_peek).unwrap();
    let without_peek = frame::peek(&without, usize::MAX).unwrap().unwrap();
    let (operation_without, controls_without) = rest(&without, &without_peek);
    assert_eq!(operation, operation_without);
    let kept: Vec<u8> = edit::without_password_policy(Controls::parse(&controls_before).unwrap())
        .flat_map(|control| control.whole.to_vec())
        .collect();
    assert_eq!(controls_without, kept);
}

/// Extended operations, including the value of a Password Modify request.
pub fn extended(data: &[u8]) {
    if let Some(user) = bindproxy_codec::extended::password_modify_user(Some(data)) {
        assert!(user.is_empty() || data.windows(user.len()).any(|window| window == user));
    }
    let Some((frame, peek)) = message(data) else { return };
    let _ = bindproxy_codec::extended::response_name(frame, &peek);
    let ours = bindproxy_codec::extended::parse_request(frame, &peek);
    match (ours, decode_with_rasn(frame).map(|message| message.protocol_op)) {
        (Ok(ours), Some(ProtocolOp::ExtendedReq(theirs))) => {
            assert_eq!(ours.oid, &theirs.request_name[..]);
            assert_eq!(ours.value, theirs.request_value.as_deref());
        }
        (Ok(_), Some(other)) => panic!("rasn reads {other:?}"),
        _ => {}
    }
    if let Some(ProtocolOp::ExtendedResp(theirs)) = decode_with_rasn(frame).map(|message| message.protocol_op) {
        // rasn joins the segments of a constructed string. LDAP does not allow them (RFC 4511 section 5.1), and the
        // proxy does not read them.
        if let Some(ours) = bindproxy_codec::extended::response_name(frame, &peek) {
            assert_eq!(Some(ours), theirs.response_name.as_deref());
        }
    }
}

/// Modifications: a password change is detected, with the right entry.
pub fn modify(data: &[u8]) {
    let Some((frame, peek)) = message(data) else { return };
    let Ok(ours) = bindproxy_codec::modify::credential_change(frame, &peek) else { return };
    let Some(ProtocolOp::ModifyRequest(theirs)) = decode_with_rasn(frame).map(|message| message.protocol_op) else {
        return;
    };
    let changes_password = theirs.changes.iter().any(|change| {
        let name = change.modification.r#type.split(';').next().unwrap_or_default();
        name.eq_ignore_ascii_case("userPassword") || name.eq_ignore_ascii_case("unicodePwd")
    });
    match ours {
        Some(entry) => assert_eq!(entry, theirs.object.as_bytes()),
        None => assert!(!changes_password),
    }
}

/// Searches and their entries: no password that rasn finds is overlooked, and rasn reads the same base.
pub fn search(data: &[u8]) {
    use bindproxy_codec::attribute::may_be_secret;
    let Some((frame, peek)) = message(data) else { return };
    if entry_has(frame, &peek, may_be_secret) == Ok(false) {
        assert!(Entry::parse(frame).is_none_or(|entry| entry.values("userPassword").is_empty()));
    }
    let Ok(ours) = SearchRequest::parse(frame, &peek) else { return };
    // This call only has to return without a panic.
    let _ = Shape::parse("(&(cn=*)(!(sn>=a))(|(member:1.2:=*)))").map(|shape| shape.matches(ours.filter));
    let _ = (shape::may_test(ours.filter, may_be_secret), ours.attributes().count());
    if let Some(ProtocolOp::SearchRequest(theirs)) = decode_with_rasn(frame).map(|message| message.protocol_op) {
        assert_eq!(ours.base, theirs.base_object.as_bytes());
    }
}

/// The embedded directory: each answer is a complete message with the ID of its request, or 0 for a notice, also with
/// long length fields.
pub fn directory(data: &[u8]) {
    let mut directory = Directory::new(default_entries(), Policy::default(), Flavour::default(), false);
    let mut session = SessionState::default();
    let mut rest = data;
    while let Some((frame, peek)) = message(rest) {
        rest = &rest[peek.total..];
        let answer = directory.handle(&mut session, frame, &peek, Duration::from_secs(1000));
        for bytes in answer.messages {
            let parsed = frame::peek(&bytes, usize::MAX).unwrap().unwrap();
            assert_eq!(parsed.total, bytes.len());
            assert!(parsed.message_id == peek.message_id || parsed.message_id == 0);
            let long = with_long_lengths(&bytes);
            let again = frame::peek(&long, usize::MAX).unwrap().unwrap();
            assert_eq!((again.total, again.message_id, again.op), (long.len(), parsed.message_id, parsed.op));
        }
    }
}

/// Names: folding twice changes nothing, and upper and lower case fold to the same name.
pub fn dn_fold(data: &[u8]) {
    let folded = FoldedName::new(data);
    let again = FoldedName::new(folded.as_bytes());
    assert_eq!(again.as_bytes(), folded.as_bytes(), "folding twice is folding once");
    assert_eq!(FoldedName::new(&data.to_ascii_uppercase()).as_bytes(), folded.as_bytes());
    assert!(folded.as_bytes().len() <= 3 * data.len().max(1), "escapes are the only thing that grows");
}

/// Configuration files: loading returns a configuration or printable problems.
pub fn config(data: &[u8]) {
    let Ok(text) = std::str::from_utf8(data) else { return };
    // The folder does not exist, so relative paths cannot reach a file of this machine.
    match bindproxy::config::load_text(text, Path::new("/nonexistent")) {
        Ok(loaded) => {
            let config = loaded.config;
            assert!(!config.listeners.is_empty());
            assert!(!config.upstreams.is_empty() || !config.relays.is_empty());
        }
        Err(problems) => assert!(!problems.to_string().is_empty()),
    }
}

/// Text files, certificates, and keys: plain UTF-8 is read unchanged, UTF-16 gives the same text, and a leading byte
/// order mark or comment changes no certificate.
pub fn saved_file(data: &[u8]) {
    if let Ok(text) = text_file::decode(data) {
        if let Ok(plain) = std::str::from_utf8(data)
            && !plain.contains(['\0', '\u{feff}'])
        {
            assert_eq!(*text, plain);
        }
        let wide: Vec<u8> = "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect();
        assert_eq!(text_file::decode(&wide), Ok(text));
    }
    let value = text_file::value(data);
    assert_eq!(text_file::value(value), value);
    let file = MaterialFile::read(data);
    assert!(file.skipped().iter().all(|part| !part.to_string().contains(char::is_control)));
    if let Ok(certificates) = file.certificates() {
        assert!(!certificates.is_empty());
        if data.starts_with(b"-----") {
            assert_eq!(tls::certificates(&[b"\xef\xbb\xbf# a comment\r\n", data].concat()), Ok(certificates.clone()));
        }
        if let Ok(key) = tls::private_key(data) {
            drop(tls::Identity::new(certificates, key));
        }
    }
}

/// PROXY protocol: a prefix gives the same result as the whole or asks for more, and a header is not longer than its
/// input.
pub fn proxy_protocol(data: &[u8]) {
    for mode in [ProxyProtocolMode::V1, ProxyProtocolMode::V2] {
        let whole = proxy_protocol::parse(mode, data);
        for end in 0..data.len().min(128) {
            match proxy_protocol::parse(mode, &data[..end]) {
                Ok(None) => {}
                // The whole input must fail too, but possibly with a different error.
                Err(_) => assert!(whole.is_err(), "after {end} octets"),
                parsed => assert_eq!(parsed, whole, "after {end} octets"),
            }
        }
        if let Ok(Some(header)) = whole {
            assert!(header.octets <= data.len() && header.octets <= MAX_HEADER_BYTES);
            assert_eq!(proxy_protocol::parse(mode, &data[..header.octets]), whole);
            let passed_on = proxy_protocol::parse(ProxyProtocolMode::V2, &proxy_protocol::header(header.ends));
            assert_eq!(passed_on.unwrap().unwrap().ends, header.ends);
        }
    }
}

/// Cluster frames, without their length field: a message holds no more items than its bytes allow, and encoding it
/// gives a frame that decodes to the same message.
pub fn cluster_frame(data: &[u8]) {
    // Read as the start of a stream, the bytes give a length in range or none.
    if let Ok(Some(length)) = wire::frame_length(data) {
        assert!((wire::LENGTH_FIELD_BYTES..=wire::LENGTH_FIELD_BYTES + wire::MAX_FRAME_BYTES).contains(&length));
    }
    let Ok(message) = wire::decode(data) else { return };
    match &message {
        Message::Unknown(kind) => return assert_eq!(data.first(), Some(kind)),
        Message::Facts { facts, .. } | Message::SnapshotPart { facts, .. } => assert!(facts.len() * 8 <= data.len()),
        Message::Introductions(members) => {
            assert!(members.len() <= wire::MAX_INTRODUCTIONS && members.len() * 26 <= data.len());
        }
        Message::Leaves { leaves, .. } | Message::Want { leaves, .. } => {
            let fingerprints: usize = leaves.iter().map(|leaf| leaf.fingerprints.len()).sum();
            assert!(leaves.len() * 6 + fingerprints * 8 <= data.len());
        }
        _ => {}
    }
    let mut out = Vec::new();
    wire::encode(&message, &mut out).unwrap();
    assert_eq!(wire::frame_length(&out), Ok(Some(out.len())));
    assert_eq!(wire::decode(&out[wire::LENGTH_FIELD_BYTES..]), Ok(message));
}

/// Fuzzes the body of the message in which a cluster member introduces other members. Decoding must never fail, because
/// an error would close the connection.
pub fn introductions(data: &[u8]) {
    let mut frame = [&[0x9A, 0], data].concat();
    frame.truncate(wire::MAX_FRAME_BYTES);
    assert!(matches!(wire::decode(&frame), Ok(Message::Introductions(_) | Message::Unknown(_))));
    cluster_frame(&frame);
}
