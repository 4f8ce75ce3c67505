//! Encrypts one ChaCha20-Poly1305 message (RFC 8439, section 2.8) while it is written.
//!
//! The AEAD libraries need the whole message in memory, and the state file of a large site has dozens of megabytes.

use std::io::{self, Write};

use chacha20::ChaCha20;
use chacha20::cipher::{KeyIvInit as _, StreamCipher as _};
use poly1305::universal_hash::{KeyInit as _, UniversalHash as _};
use poly1305::{BLOCK_SIZE, KEY_SIZE, Poly1305};
use zeroize::Zeroizing;

const CHACHA_BLOCK_SIZE: usize = 64;
/// The amount of plain text that is collected before it is encrypted and written.
const BUFFER_BYTES: usize = 32 * 1024;

pub(super) struct Encrypting<W> {
    out: W,
    cipher: ChaCha20,
    mac: Poly1305,
    /// Plain text. Poly1305 pads each piece that it gets, so every piece but the last must consist of whole blocks.
    pending: Vec<u8>,
    associated_length: u64,
    written_length: u64,
}

impl<W: Write> Encrypting<W> {
    pub(super) fn new(out: W, key: &[u8; 32], nonce: [u8; 12], associated: &[u8]) -> Self {
        let mut cipher = ChaCha20::new(key.into(), &nonce.into());
        let mut first_block = Zeroizing::new([[0; KEY_SIZE]; CHACHA_BLOCK_SIZE / KEY_SIZE]);
        cipher.apply_keystream(first_block.as_flattened_mut());
        let mut mac = Poly1305::new((&first_block[0]).into());
        mac.update_padded(associated);
        Self { out, cipher, mac, pending: Vec::new(), associated_length: associated.len() as u64, written_length: 0 }
    }

    pub(super) fn write(&mut self, plain: &[u8]) -> io::Result<()> {
        self.pending.extend_from_slice(plain);
        if self.pending.len() < BUFFER_BYTES {
            return Ok(());
        }
        self.write_pending(self.pending.len() / BLOCK_SIZE * BLOCK_SIZE)
    }

    /// Writes the rest of the message, and its authentication tag.
    pub(super) fn finish(mut self) -> io::Result<()> {
        self.write_pending(self.pending.len())?;
        self.mac.update_padded([self.associated_length, self.written_length].map(u64::to_le_bytes).as_flattened());
        self.out.write_all(&self.mac.finalize())
    }

    fn write_pending(&mut self, length: usize) -> io::Result<()> {
        let piece = &mut self.pending[..length];
        self.cipher.try_apply_keystream(piece).map_err(|_| io::ErrorKind::FileTooLarge)?;
        self.mac.update_padded(piece);
        self.out.write_all(piece)?;
        self.written_length += length as u64;
        self.pending.drain(..length);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};

    use super::*;

    #[test]
    fn streaming_encryption_matches_the_aead_library_however_the_message_is_split() {
        let (key, nonce) = ([3; 32], [5; 12]);
        let library = LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &key).unwrap());
        for length in [0, 1, 16, 65, BUFFER_BYTES - 1, BUFFER_BYTES, BUFFER_BYTES + 1, 3 * BUFFER_BYTES + 17] {
            let plain: Vec<u8> = (0..=250).cycle().take(length).collect();
            let mut expected = plain.clone();
            library
                .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(b"header"), &mut expected)
                .unwrap();
            for piece in [7, 4096, BUFFER_BYTES + 5] {
                let mut sealed = Vec::new();
                let mut encrypting = Encrypting::new(&mut sealed, &key, nonce, b"header");
                plain.chunks(piece).for_each(|piece| encrypting.write(piece).unwrap());
                encrypting.finish().unwrap();
                assert!(sealed == expected, "{length} bytes in pieces of {piece}");
            }
        }
    }
}
