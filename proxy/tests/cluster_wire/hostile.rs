//! Malformed frames, which no correct member writes.

use bindproxy_core::cluster::message::Message;
use bindproxy_core::cluster::wire::{self, DecodeError, LENGTH_FIELD_BYTES, MAX_FRAME_BYTES, MAX_QUERY_BYTES};

use super::samples;

fn frames() -> Vec<(&'static str, Vec<u8>)> {
    let frame = |message| {
        let mut out = Vec::new();
        wire::encode(&message, &mut out).unwrap();
        out[LENGTH_FIELD_BYTES..].to_vec()
    };
    samples::all().into_iter().map(|(name, message)| (name, frame(message))).collect()
}

/// Decodes `frame`, and checks that the result contains no more data than the frame's size allows.
fn read(frame: &[u8]) -> Result<Message, DecodeError> {
    let message = wire::decode(frame)?;
    match &message {
        Message::Facts { facts, .. } | Message::SnapshotPart { facts, .. } => {
            assert!(facts.len() * 8 <= frame.len());
            assert!(facts.capacity() * 8 <= 2 * frame.len().max(64), "{} for {}", facts.capacity(), frame.len());
        }
        Message::Leaves { leaves, .. } | Message::Want { leaves, .. } => {
            let fingerprints: usize = leaves.iter().map(|leaf| leaf.fingerprints.capacity()).sum();
            assert!(leaves.len() * 6 + fingerprints * 8 <= 2 * frame.len().max(64));
        }
        Message::Query { body, .. } | Message::Reply { body, .. } => assert!(body.capacity() <= frame.len()),
        _ => {}
    }
    Ok(message)
}

#[test]
fn a_truncated_frame_is_never_read_as_a_message() {
    for (name, frame) in frames() {
        for end in 0..frame.len() {
            let error = read(&frame[..end]).expect_err(name);
            assert!(matches!(error, DecodeError::Truncated | DecodeError::Length(0 | 1)), "{name}: {error}");
        }
    }
}

#[test]
fn flipping_any_bit_yields_an_error_or_a_valid_message() {
    let mut messages = 0;
    for (_, frame) in frames() {
        for bit in 0..frame.len() * 8 {
            let mut frame = frame.clone();
            frame[bit / 8] ^= 1 << (bit % 8);
            let Ok(message) = read(&frame) else { continue };
            messages += 1;
            let mut out = Vec::new();
            if matches!(message, Message::Unknown(_)) {
                continue;
            }
            // Any message that was decoded can be encoded again with the same meaning.
            wire::encode(&message, &mut out).unwrap();
            assert_eq!(wire::decode(&out[LENGTH_FIELD_BYTES..]).as_ref(), Ok(&message));
        }
    }
    assert!(messages > 1_000, "{messages}: most flips change a value and nothing else");
}

#[test]
fn the_length_of_a_frame_is_checked_before_its_body_is_read() {
    assert_eq!(wire::frame_length(&[]), Ok(None));
    assert_eq!(wire::frame_length(&[2, 0, 0]), Ok(None));
    assert_eq!(wire::frame_length(&[2, 0, 0, 0]), Ok(Some(6)));
    assert_eq!(wire::frame_length(&[0, 0, 4, 0]), Ok(Some(MAX_FRAME_BYTES + 4)));
    for (length, octets) in
        [(0, [0; 4]), (1, [1, 0, 0, 0]), (MAX_FRAME_BYTES + 1, [1, 0, 4, 0]), (0xFFFF_FFFF, [255; 4])]
    {
        assert_eq!(wire::frame_length(&octets), Err(DecodeError::Length(length)));
    }
    assert_eq!(wire::decode(&[]), Err(DecodeError::Length(0)));
    assert_eq!(wire::decode(&vec![0x81; MAX_FRAME_BYTES + 1]), Err(DecodeError::Length(MAX_FRAME_BYTES + 1)));
}

#[test]
fn counts_that_exceed_the_frame_or_their_limit_are_errors() {
    let sent = [0; 8];
    let facts = |rest: &[u8]| wire::decode(&[&[0x03, 0][..], &sent, rest].concat());
    // Three short frames that claim to hold 65,535 bind responses, 65,535 lists of records, and 65,535 records of
    // 65,535 bytes.
    assert_eq!(facts(&[255, 255]), Err(DecodeError::Truncated));
    assert_eq!(facts(&[0, 0, 255, 255]), Err(DecodeError::Truncated));
    assert_eq!(facts(&[0, 0, 1, 0, 1, 255, 255, 255, 255]), Err(DecodeError::Truncated));
    // A failure record that refers to a bind response, although the message contains none.
    let record = [0; 59];
    let one = [&[0, 0, 1, 0, 1, 59, 0, 1, 0][..], &record].concat();
    assert_eq!(facts(&one), Err(DecodeError::Value("verdict index")));
    let query = [&[0x13, 0][..], &[0; 8], &u32::MAX.to_le_bytes()].concat();
    assert_eq!(wire::decode(&query), Err(DecodeError::Value("query length")));
    let mut longest = [&[0x13, 0][..], &[0; 8], &(MAX_QUERY_BYTES as u32).to_le_bytes()].concat();
    assert_eq!(wire::decode(&longest), Err(DecodeError::Truncated));
    longest.resize(longest.len() + MAX_QUERY_BYTES, b' ');
    assert_eq!(wire::decode(&longest), Ok(Message::Query { number: 0, body: vec![b' '; MAX_QUERY_BYTES] }));
    let sums = [&[0x08, 0][..], &[0; 4], &9_u16.to_le_bytes(), &257_u16.to_le_bytes(), &[0; 9 * 257]].concat();
    assert_eq!(wire::decode(&sums), Err(DecodeError::Value("number of sums")));
}

#[test]
fn a_faulty_member_cannot_send_a_successful_bind_response_or_an_expiry_that_overflows() {
    let lease = |verdict: &[u8]| {
        let length = (verdict.len() as u16).to_le_bytes();
        wire::decode(&[&[0x0E, 0][..], &[0; 8], &[3], &length, verdict].concat())
    };
    assert!(lease(&[0x61, 7, 0x0A, 1, 49, 4, 0, 4, 0]).is_ok());
    assert!(matches!(lease(&[0x61, 7, 0x0A, 1, 0, 4, 0, 4, 0]), Err(DecodeError::Verdict(_))), "success");
    assert!(matches!(lease(&[0x61, 7, 0x0A, 1, 14, 4, 0, 4, 0]), Err(DecodeError::Verdict(_))), "goes on");
    assert!(matches!(lease(b"hello"), Err(DecodeError::Verdict(_))));
    assert!(matches!(lease(&[]), Err(DecodeError::Verdict(_))));

    let batch = Message::Facts { sent: samples::SENT, facts: vec![samples::failure(1, &samples::verdict(49, ""))] };
    let mut frame = Vec::new();
    wire::encode(&batch, &mut frame).unwrap();
    let life = frame.len() - 59 + 40;
    for (remaining, expected) in [(i64::MAX, (1 << 44) - 1), (i64::MIN, 0), (-1, samples::SENT.0 - 1)] {
        frame[life..life + 8].copy_from_slice(&remaining.to_le_bytes());
        let Ok(Message::Facts { facts, .. }) = wire::decode(&frame[LENGTH_FIELD_BYTES..]) else {
            panic!("{remaining}")
        };
        let [bindproxy_core::store::Fact::Failure(failure)] = facts.as_slice() else { panic!("{facts:?}") };
        assert_eq!(failure.expires.0, expected, "{remaining}");
    }
}

#[test]
fn the_debug_output_of_a_decoded_message_contains_no_hash() {
    for (name, message) in samples::all() {
        // The keys of the samples count upwards: 40, 41, 42 in hexadecimal or 64, 65, 66 in decimal.
        let printed = format!("{message:?}");
        for run in ["404142", "41424344", "64, 65, 66", "65, 66, 67", "20212223", "32, 33, 34"] {
            assert!(!printed.contains(run), "{name}: {printed}");
        }
    }
}
