//! The state file.

use bindproxy::server::state_file::format::{facts_in, open, seal};
use bindproxy_core::time::Tick;

const KEY: &[u8; 32] = &[7; 32];
const NOW: Tick = Tick(1_800_000_000_000);

/// The input is used twice. As a file it must be refused, because the fuzzer does not have the key. As the plain text
/// of a file, whatever can be parsed must survive encryption and decryption, and the encrypted file must be refused
/// once it is truncated or a bit is flipped.
pub fn state_file(data: &[u8]) {
    assert!(open(data, &[KEY], NOW).is_err());
    assert!(open(&[b"bindproxy state 1\n", data].concat(), &[KEY], NOW).is_err());
    let Ok(facts) = facts_in(data, KEY, NOW) else { return };
    let mut file = seal(&facts, KEY, [0; 12]).unwrap();
    assert_eq!(open(&file, &[KEY], NOW), Ok(facts));
    let position = data.iter().fold(0, |position, byte| (position * 31 + usize::from(*byte)) % file.len());
    assert!(open(&file[..position], &[KEY], NOW).is_err());
    file[position] ^= 1;
    assert!(open(&file, &[KEY], NOW).is_err());
}
