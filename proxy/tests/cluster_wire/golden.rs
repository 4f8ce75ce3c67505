//! The golden frames, which members of a released version write. Every later version must be able to read them.
//!
//! A file is never changed once it has been released. If a field is appended to a message, the old file stays and must
//! still be readable, and the message gets a second sample under another name.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use bindproxy_core::cluster::message::Message;
use bindproxy_core::cluster::wire;

use super::samples;

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/cluster-v1")
}

fn encoded(message: &Message) -> Vec<u8> {
    let mut out = Vec::new();
    wire::encode(message, &mut out).unwrap();
    out
}

/// If a sample message has no golden file yet, this test writes one beside the others.
#[test]
fn every_frame_ever_written_is_still_read() {
    let mut missing = Vec::new();
    for (name, message) in samples::all() {
        let path = folder().join(format!("{name}.bin"));
        let Ok(frame) = fs::read(&path) else {
            fs::create_dir_all(folder()).unwrap();
            fs::write(&path, encoded(&message)).unwrap();
            missing.push(name);
            continue;
        };
        assert_eq!(wire::frame_length(&frame), Ok(Some(frame.len())), "{name}");
        assert_eq!(wire::decode(&frame[wire::LENGTH_FIELD_BYTES..]).as_ref(), Ok(&message), "{name}");
    }
    assert!(
        missing.is_empty(),
        "{missing:?}.bin in {} were missing and have been written; look at them, commit them, and run \
         `cargo test -p bindproxy --test proxy cluster_wire::golden` again",
        folder().display()
    );
}

#[test]
fn messages_are_encoded_exactly_as_in_their_golden_frames() {
    for (name, message) in samples::all() {
        let golden = fs::read(folder().join(format!("{name}.bin"))).unwrap_or_default();
        assert!(
            golden == encoded(&message),
            "{name}: members of the released version read something else than this one writes. If the change is meant \
             and {name}.bin was never released, delete the file and run this test again; if it was, keep it"
        );
    }
}

#[test]
fn every_message_kind_has_a_golden_frame_and_every_golden_frame_has_a_sample_message() {
    let written: BTreeSet<u8> = samples::all().iter().map(|(_, message)| encoded(message)[4]).collect();
    // The numbers of the message kinds must have no gap, because a gap would mean that a kind has no sample message.
    assert_eq!(written, (0x01..=0x17).chain(0x98..=0x99).collect());
    assert_eq!(wire::decode(&[0x18, 0]), Err(wire::DecodeError::Kind(0x18)), "a new kind needs a sample");
    let named: BTreeSet<String> = samples::all().iter().map(|(name, _)| format!("{name}.bin")).collect();
    let found: BTreeSet<String> =
        fs::read_dir(folder()).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    assert_eq!(found, named);
}
