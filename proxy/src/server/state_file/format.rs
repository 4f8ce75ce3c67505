//! The contents of the state file. Pure.
//!
//! ```text
//! header | nonce | encrypted: facts, as between members | marks | the host's clock | counts | sample hashes | tag
//! ```

use std::borrow::Borrow;
use std::io::{self, Write};

use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, MAX_TAG_LEN, NONCE_LEN, Nonce, Tag, UnboundKey};
use bindproxy_core::cluster::message::Message;
use bindproxy_core::cluster::wire::{self, DecodeError, EncodeError, LENGTH_FIELD_BYTES, MAX_PUSH_BYTES};
use bindproxy_core::store::{Digest, Fact, HashKey, Keys, LdapVersion, NameKey, Role, Saved, SavedFile};
use bindproxy_core::time::Tick;
use bindproxy_status::UnreadReason;
use thiserror::Error;
use zeroize::Zeroizing;

use super::encrypt::Encrypting;
use crate::gate::SavedCounts;

/// The unencrypted beginning of the file. Its version also covers the records and hashes inside: they may only be
/// extended, and any other change needs a new version and a migration.
const HEADER: &[u8] = b"bindproxy state 1\n";
const BEFORE_VERSION: &[u8] = b"bindproxy state ";
const CONTEXT: &str = "bindproxy 2026 failed-bind cache: state file";
/// Kind and flags of a frame of facts (cache records, such as failed binds). The contents of every file begin with one.
const FACTS: [u8; 2] = [0x03, 0];
/// Kind and flags of the frame with the hashes of a fixed sample login, which reveal a change in hashing. Releases that
/// do not know this kind skip it.
const SAMPLE: [u8; 2] = [0xFF, 0];
/// Kind and flags of the frame that holds the host's time, and a byte that is 1 if a cluster member wrote the file.
/// Files of builds up to 0.2.0 lack this frame. They were written only without a cluster, where the cache records use
/// the host's time.
const HOST_CLOCK: [u8; 2] = [0xFE, 0];
/// Kind and flags of the frame with the daily statistics, as JSON. Files of builds up to 0.5.0 lack it.
const COUNTS: [u8; 2] = [0xFD, 0];
/// Kind and flags of the empty frame that marks a file without hashes of known-good passwords. Such a file has only the
/// failures of old passwords.
const WITHOUT_SECRETS: [u8; 2] = [0xFC, 0];
/// Kind and flags of a frame that marks failures as those of old passwords, each by the hashes of its name and its
/// password. Files of releases up to 0.10.0 lack these frames.
const OLD_PASSWORDS: [u8; 2] = [0xFB, 0];
const OLD_PASSWORDS_PER_FRAME: usize = 1_024;
/// A file is read in parts of this many cache records. The part's buffer is large enough for glibc to return it to the
/// system when it is freed.
const FACTS_PER_PART: usize = 32_768;
/// If the host's clock was set back by more than this, the age of the file cannot be determined.
const CLOCK_SET_BACK: std::time::Duration = std::time::Duration::from_secs(60);

/// Why the contents of a file cannot be used, with the fix.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum Unreadable {
    #[error("it is not a state file of bindproxy; give cache.stateFile a path of its own")]
    NotAStateFile,
    #[error("a later version of bindproxy wrote it, in format {0}; run that version again")]
    LaterFormat(u32),
    #[error(
        "another version of bindproxy wrote it, with records that this one cannot read ({0}); run that version again"
    )]
    OtherRecords(#[from] DecodeError),
    #[error("another version of bindproxy wrote it, with other hashes; run that version again")]
    OtherHashes,
    #[error("it was written with another hashing key; start with that key as cache.keyFile or cache.previousKeyFile")]
    OtherKey,
    #[error("it is truncated; check the disk, or copy the file again")]
    Truncated,
    #[error("it is damaged; check the disk, or copy the file again")]
    Damaged,
    #[error("it is from the future; correct this host's clock, which was set back")]
    FromTheFuture,
}

impl Unreadable {
    pub(super) fn reason(&self) -> UnreadReason {
        match self {
            Self::NotAStateFile => UnreadReason::NotAStateFile,
            Self::LaterFormat(_) | Self::OtherRecords(_) | Self::OtherHashes => UnreadReason::OtherVersion,
            Self::OtherKey => UnreadReason::OtherKey,
            Self::Truncated => UnreadReason::Truncated,
            Self::Damaged => UnreadReason::Damaged,
            Self::FromTheFuture => UnreadReason::FromTheFuture,
        }
    }
}

#[derive(Debug, Error)]
pub enum SealError {
    #[error("cannot encode it: {0}")]
    Encode(#[from] EncodeError),
    #[error("{0}; check that its folder exists, may be written and has room")]
    Io(#[from] io::Error),
}

/// Which cache records a state file contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    Complete,
    /// Only the cache records that [`bindproxy_core::store::BindCache::without_secrets`] keeps.
    WithoutSecrets,
}

pub(super) struct Contents {
    pub(super) file: SavedFile,
    pub(super) counts: Option<SavedCounts>,
    pub(super) extent: Extent,
    pub(super) nonce: [u8; NONCE_LEN],
}

/// Returns the encrypted contents of a state file with these cache records.
pub fn seal(saved: &Saved, key: &[u8; 32], nonce: [u8; NONCE_LEN]) -> Result<Vec<u8>, SealError> {
    let mut file = Vec::new();
    write([saved], Extent::Complete, || None, key, nonce, &mut file).map(|()| file)
}

/// Writes a file part by part. The file gets the timestamps of the last part.
pub(super) fn write(
    parts: impl IntoIterator<Item = impl Borrow<Saved>>,
    extent: Extent,
    counts: impl FnOnce() -> Option<SavedCounts>,
    key: &[u8; 32],
    nonce: [u8; NONCE_LEN],
    mut out: impl Write,
) -> Result<(), SealError> {
    out.write_all(&[HEADER, &nonce].concat())?;
    let mut out = Encrypting::new(out, &file_key(key), nonce, HEADER);
    let mut host_clock = None;
    for part in parts {
        let Saved { facts, old_passwords, at, host_time, by } = part.borrow();
        write_facts(facts, *at, &mut out)?;
        for marked in old_passwords.chunks(OLD_PASSWORDS_PER_FRAME) {
            let hashes = marked.iter().flat_map(|(name, digest)| [name.0, digest.0]).flatten();
            write_frame(&OLD_PASSWORDS.into_iter().chain(hashes).collect::<Vec<u8>>(), &mut out)?;
        }
        host_clock = Some([&HOST_CLOCK[..], &host_time.0.to_le_bytes(), &[u8::from(*by == Role::Member)]].concat());
    }
    let counts = counts().and_then(|counts| serde_json::to_vec(&counts).ok()).map(|json| [&COUNTS[..], &json].concat());
    let mark = (extent == Extent::WithoutSecrets).then(|| WITHOUT_SECRETS.to_vec());
    for frame in [host_clock, counts, mark, Some(sample(key))].into_iter().flatten() {
        write_frame(&frame, &mut out)?;
    }
    Ok(out.finish()?)
}

fn write_frame(frame: &[u8], out: &mut Encrypting<impl Write>) -> Result<(), SealError> {
    out.write(&u32::try_from(frame.len()).map_err(|_| EncodeError::TooLong)?.to_le_bytes())?;
    Ok(out.write(frame)?)
}

/// There is one frame even without any cache records, because it carries the time at which the file was written.
fn write_facts(mut rest: &[Fact], at: Tick, out: &mut Encrypting<impl Write>) -> Result<(), SealError> {
    let mut frame = Vec::new();
    loop {
        let (facts, more) = rest.split_at(wire::facts_that_fit(rest, MAX_PUSH_BYTES));
        frame.clear();
        wire::encode(&Message::Facts { sent: at, facts: facts.to_vec() }, &mut frame)?;
        out.write(&frame)?;
        rest = more;
        if rest.is_empty() {
            return Ok(());
        }
    }
}

/// Reads the contents of a file that was written with one of these keys.
pub fn open(contents: &[u8], keys: &[&[u8; 32]], host_time: Tick) -> Result<Saved, Unreadable> {
    read(contents, keys, host_time).map(|contents| joined(contents.file))
}

/// Returns the nonce of a file, which needs no key.
pub(super) fn nonce_of(mut file: impl io::Read) -> io::Result<[u8; NONCE_LEN]> {
    let mut nonce = [0; NONCE_LEN];
    file.read_exact(&mut [0; HEADER.len()])?;
    file.read_exact(&mut nonce).map(|()| nonce)
}

fn joined(SavedFile { mut saved, more, from_disk: _ }: SavedFile) -> Saved {
    saved.facts.extend(more.into_iter().flatten());
    saved
}

/// Like [`open`]. It frees `sealed_file` before it decodes the cache records.
pub(super) fn read(sealed_file: impl AsRef<[u8]>, keys: &[&[u8; 32]], host_time: Tick) -> Result<Contents, Unreadable> {
    let contents = sealed_file.as_ref();
    let rest = contents.strip_prefix(HEADER).ok_or_else(|| other_header(contents))?;
    let (nonce, sealed) = rest.split_first_chunk::<NONCE_LEN>().ok_or(Unreadable::Truncated)?;
    let Some((key, plain)) = keys.iter().find_map(|key| Some((key, decrypt(sealed, key, *nonce)?))) else {
        return Err(keys.iter().find_map(|key| damage(sealed, key, *nonce)).unwrap_or(Unreadable::OtherKey));
    };
    let nonce = *nonce;
    drop(sealed_file);
    Ok(Contents {
        file: parts_in(&plain, key, host_time)?,
        counts: frame_of(COUNTS, &plain).and_then(|json| serde_json::from_slice(json).ok()),
        extent: frame_of(WITHOUT_SECRETS, &plain).map_or(Extent::Complete, |_| Extent::WithoutSecrets),
        nonce,
    })
}

/// Returns the body of the first frame of this kind.
fn frame_of(kind: [u8; 2], mut frames: &[u8]) -> Option<&[u8]> {
    loop {
        let (frame, more) = frames.split_at_checked(wire::frame_length(frames).ok()??)?;
        if let Some(body) = frame[LENGTH_FIELD_BYTES..].strip_prefix(&kind) {
            return Some(body);
        }
        frames = more;
    }
}

/// Reads the decrypted part of a file.
pub fn facts_in(frames: &[u8], key: &[u8; 32], host_time: Tick) -> Result<Saved, Unreadable> {
    parts_in(frames, key, host_time).map(joined)
}

fn parts_in(mut frames: &[u8], key: &[u8; 32], host_time: Tick) -> Result<SavedFile, Unreadable> {
    let mut parts: Vec<Vec<Fact>> = Vec::new();
    let mut old_passwords = Vec::new();
    let mut at = Tick::default();
    let mut host_clock = None;
    while let Some(length) = wire::frame_length(frames)? {
        let (frame, more) = frames.split_at_checked(length).ok_or(DecodeError::Truncated)?;
        frames = more;
        let frame = &frame[LENGTH_FIELD_BYTES..];
        if frame.starts_with(&SAMPLE) && !frame.starts_with(&sample(key)) {
            return Err(Unreadable::OtherHashes);
        }
        if let Some(body) = frame.strip_prefix(&HOST_CLOCK) {
            host_clock = Some(read_host_clock(body).ok_or(DecodeError::Truncated)?);
        }
        if let Some(body) = frame.strip_prefix(&OLD_PASSWORDS) {
            let (marked, _) = body.as_chunks().0.as_chunks();
            old_passwords.extend(marked.iter().map(|&[name, digest]| (NameKey(name), Digest(digest))));
        }
        if let Message::Facts { sent, facts } = wire::decode(frame)? {
            at = at.max(sent);
            match parts.last_mut() {
                Some(part) if part.capacity() - part.len() >= facts.len() => part.extend(facts),
                Some(_) if frames.len() > MAX_PUSH_BYTES => {
                    parts.push_mut(Vec::with_capacity(FACTS_PER_PART)).extend(facts);
                }
                Some(_) | None => parts.push(facts),
            }
        }
    }
    let (written, by) = host_clock.unwrap_or((at, Role::Single));
    if written > host_time.after(CLOCK_SET_BACK) {
        return Err(Unreadable::FromTheFuture);
    }
    let saved = Saved { facts: Vec::new(), old_passwords, at, host_time: written, by };
    Ok(SavedFile { saved, more: parts, from_disk: Vec::new() })
}

fn read_host_clock(body: &[u8]) -> Option<(Tick, Role)> {
    let (time, rest) = body.split_first_chunk()?;
    let by = if *rest.first()? == 1 { Role::Member } else { Role::Single };
    Some((Tick(u64::from_le_bytes(*time)), by))
}

/// Returns a frame with the hashes of a fixed login. It shows whether the version that wrote a file hashed names and
/// passwords as this one does. If not, the file's cache records would seem to be restored, but would never match a
/// bind.
fn sample(key: &[u8; 32]) -> Vec<u8> {
    let keys = Keys::new(&HashKey::from_bytes(*key), None, true);
    let logins = [LdapVersion::V2, LdapVersion::V3].map(|version| keys.credential(version, b"UID=a, dc=b", b"c"));
    SAMPLE.into_iter().chain(logins.iter().flat_map(|login| login.name.0.into_iter().chain(login.digest.0))).collect()
}

fn other_header(contents: &[u8]) -> Unreadable {
    let version = || {
        let line = contents.strip_prefix(BEFORE_VERSION)?.split(|byte| *byte == b'\n').next()?;
        str::from_utf8(line).ok()?.parse().ok().filter(|version| *version > 1)
    };
    if HEADER.starts_with(contents) {
        return Unreadable::Truncated;
    }
    version().map_or(Unreadable::NotAStateFile, Unreadable::LaterFormat)
}

/// Determines how a file that fails its authentication is damaged, or returns `None` if it was written with another
/// key.
///
/// The file does not name its key. But the cipher is a stream cipher, so encrypting again yields the plain text, and
/// only with the correct key does that text begin with a valid frame header. The text is not authenticated, so only the
/// frame lengths are used.
fn damage(sealed: &[u8], key: &[u8; 32], nonce: [u8; NONCE_LEN]) -> Option<Unreadable> {
    let mut plain = sealed.to_vec();
    let _tag = encrypt(&mut plain, key, nonce)?;
    let mut rest = plain.as_slice();
    match rest.get(LENGTH_FIELD_BYTES..LENGTH_FIELD_BYTES + FACTS.len()) {
        None => return Some(Unreadable::Truncated),
        Some(kind) if kind == FACTS && wire::frame_length(rest).is_ok() => {}
        Some(_) => return None,
    }
    while rest.len() > MAX_TAG_LEN {
        let Ok(Some(length)) = wire::frame_length(rest) else { return Some(Unreadable::Damaged) };
        rest = rest.get(length..).unwrap_or_default();
    }
    // The remaining bytes have the length of an authentication tag, but may be the beginning of another frame.
    let is_whole = rest.len() == MAX_TAG_LEN && wire::frame_length(rest).is_err();
    Some(if is_whole { Unreadable::Damaged } else { Unreadable::Truncated })
}

fn file_key(key: &[u8; 32]) -> Zeroizing<[u8; 32]> {
    Zeroizing::new(blake3::derive_key(CONTEXT, key))
}

fn cipher(key: &[u8; 32]) -> Option<LessSafeKey> {
    UnboundKey::new(&CHACHA20_POLY1305, &*file_key(key)).map(LessSafeKey::new).ok()
}

fn encrypt(bytes: &mut [u8], key: &[u8; 32], nonce: [u8; NONCE_LEN]) -> Option<Tag> {
    let nonce = Nonce::assume_unique_for_key(nonce);
    cipher(key)?.seal_in_place_separate_tag(nonce, Aad::from(HEADER), bytes).ok()
}

fn decrypt(sealed: &[u8], key: &[u8; 32], nonce: [u8; NONCE_LEN]) -> Option<Vec<u8>> {
    let (mut bytes, nonce) = (sealed.to_vec(), Nonce::assume_unique_for_key(nonce));
    let length = cipher(key)?.open_in_place(nonce, Aad::from(HEADER), &mut bytes).ok()?.len();
    bytes.truncate(length);
    Some(bytes)
}

#[cfg(test)]
mod tests;
