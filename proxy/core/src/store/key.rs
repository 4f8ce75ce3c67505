//! Hashes names and passwords with a secret key. The store holds only these hashes.
//!
//! They are keyed BLAKE3, shortened to 128 bits, with one sub-key for names and another for digests. Without the
//! cluster's key, guesses cannot be tested against them. Every part of the input is length-prefixed.

use std::fmt;
use std::str::FromStr;

use bindproxy_codec::name::FoldedName;
use zeroize::{Zeroize, Zeroizing};

use super::name_hash_cache::{NameHashCache, NameHashes};
use super::spelling::Spelling;

const NAME_CONTEXT: &str = "bindproxy 2026 failed-bind cache: name key";
const ID_CONTEXT: &str = "bindproxy 2026 failed-bind cache: which keys these are";
const DIGEST_CONTEXT: &str = "bindproxy 2026 failed-bind cache: credential digest";

/// The 32-byte key that all nodes of a cluster share. Wiped when dropped, never printed.
#[derive(Clone)]
pub struct HashKey(Zeroizing<[u8; 32]>);

impl HashKey {
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(Zeroizing::new(bytes))
    }
}

impl fmt::Debug for HashKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HashKey(..)")
    }
}

/// The keyed hash of a name, after its spelling is normalized.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct NameKey(pub [u8; 16]);

impl NameKey {
    /// Returns the short hash that stands for the name in logs. [`ShortHash`] prints it as `~1a2b3c4d`.
    pub fn short(&self) -> u32 {
        let [a, b, c, d, ..] = self.0;
        u32::from_be_bytes([a, b, c, d])
    }

    /// Returns the bits that select the slot in a hash table. They do not overlap with [`Self::short`], which selects
    /// the shard.
    pub(crate) fn table_hash(&self) -> u64 {
        let [.., a, b, c, d, e, f, g, h] = self.0;
        u64::from_le_bytes([a, b, c, d, e, f, g, h])
    }
}

impl fmt::Debug for NameKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&ShortHash(self.short()), f)
    }
}

/// A 32-bit keyed hash of a bind name, written as `~1a2b3c4d`. It is long enough to recognise a name in a log, and too
/// short to test a name without the cluster's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ShortHash(pub u32);

impl fmt::Display for ShortHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "~{:08x}", self.0)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a short hash is ~ followed by eight hexadecimal digits")]
pub struct NoShortHash;

impl FromStr for ShortHash {
    type Err = NoShortHash;

    fn from_str(text: &str) -> Result<Self, NoShortHash> {
        let digits = text.strip_prefix('~').ok_or(NoShortHash)?;
        if digits.len() != 8 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            return Err(NoShortHash);
        }
        u32::from_str_radix(digits, 16).map(Self).map_err(|_| NoShortHash)
    }
}

/// The LDAP version of a simple bind. Binds with different versions are not identical, because a directory may reject
/// version 2 regardless of the password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LdapVersion {
    /// LDAPv2 (RFC 1777). PHP uses it by default.
    V2,
    /// LDAPv3 (RFC 4511).
    V3,
}

impl LdapVersion {
    /// Returns the version with this number, or `None` if there is none.
    pub fn from_number(number: i32) -> Option<Self> {
        match number {
            2 => Some(Self::V2),
            3 => Some(Self::V3),
            _ => None,
        }
    }
}

/// The keyed hash of a name and a password, with one bit for the LDAP version. Identical binds have the same digest.
/// Its bytes are never printed.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Digest(pub [u8; 16]);

/// The bit in a digest's last byte that means LDAPv2.
const VERSION_2: u8 = 0x80;

impl Digest {
    fn new(hash: &[u8; 32], version: LdapVersion) -> Self {
        let PasswordDigest(Self(mut bytes)) = Self(first_half(hash)).password();
        bytes[15] |= match version {
            LdapVersion::V2 => VERSION_2,
            LdapVersion::V3 => 0,
        };
        Self(bytes)
    }

    /// Returns the digest without the LDAP version.
    pub fn password(&self) -> PasswordDigest {
        let Self(mut bytes) = *self;
        bytes[15] &= !VERSION_2;
        PasswordDigest(Self(bytes))
    }

    pub(crate) fn table_hash(&self) -> u64 {
        let [a, b, c, d, e, f, g, h, ..] = self.0;
        u64::from_le_bytes([a, b, c, d, e, f, g, h])
    }
}

/// The keyed hash of a name and a password without the LDAP version, because a valid password is valid in both
/// versions.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct PasswordDigest(Digest);

impl PasswordDigest {
    /// Stands for "no password".
    pub const NONE: Self = Self(Digest([0; 16]));

    /// Returns the digests of an LDAPv2 and an LDAPv3 bind with this password.
    pub(super) fn in_each_version(&self) -> [Digest; 2] {
        let Self(version_3) = *self;
        let mut version_2 = version_3;
        version_2.0[15] |= VERSION_2;
        [version_2, version_3]
    }

    /// Returns the bytes to send to a peer, which restores the value with [`Digest::password`].
    pub fn octets(&self) -> &[u8; 16] {
        &self.0.0
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Digest(..)")
    }
}

/// The keyed hash of an account and a password, whatever the name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PasswordTag(pub u64);

impl PasswordTag {
    /// The upper 48 bits of a placeholder tag, which replaces a password's hash in the state file.
    const BLANK: u64 = 0xB1A2_B1A2_B1A2;

    /// Returns a placeholder that replaces a password's real hash in the state file.
    pub(super) fn blank(serial: u16) -> Self {
        Self(Self::BLANK << 16 | u64::from(serial))
    }

    pub fn is_blank(self) -> bool {
        self.0 >> 16 == Self::BLANK
    }
}

impl fmt::Debug for PasswordTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PasswordTag(..)")
    }
}

/// The tag (keyed hash) of a password under the current hashing key and, while it is still accepted, under the previous
/// one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PasswordTags {
    pub current: PasswordTag,
    pub previous: Option<PasswordTag>,
}

impl PasswordTags {
    /// Returns tags that no bind's password matches, but that still differ from one password to the next.
    pub(crate) fn unrecognizable(self) -> Self {
        Self { current: PasswordTag(!self.current.0), previous: None }
    }

    pub fn has(self, tag: PasswordTag) -> bool {
        self.current == tag || self.previous == Some(tag)
    }
}

/// The hashed name, password and LDAP version of one attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Credential {
    pub name: NameKey,
    pub digest: Digest,
    /// Both hashes under the previous hashing key, while that is still accepted.
    pub previous: Option<(NameKey, Digest)>,
    /// The name and password hashes under both keys as older builds computed them, if they differ (see
    /// `legacy_hashes.rs`).
    pub legacy: [Option<(NameKey, Digest)>; 2],
}

impl Credential {
    /// Creates the credential of a peer's attempt, of which only these hashes are known.
    pub fn of(name: NameKey, digest: Digest) -> Self {
        Self { name, digest, previous: None, legacy: [None; 2] }
    }

    /// Returns the hashes under the current hashing key, and then those under the previous one.
    pub(super) fn hashes(&self) -> impl Iterator<Item = (NameKey, Digest)> + use<> {
        [(self.name, self.digest)].into_iter().chain(self.previous)
    }

    /// Returns all keys under which its name may be known.
    pub fn name_keys(&self) -> NameKeys {
        let name_of = |pair: Option<(NameKey, Digest)>| pair.map(|(name, _)| name);
        NameKeys { current: self.name, previous: name_of(self.previous), legacy: self.legacy.map(name_of) }
    }
}

/// The key of a name under the current hashing key and, while it is still accepted, under the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NameKeys {
    pub current: NameKey,
    pub previous: Option<NameKey>,
    /// The name's keys under both hashing keys as older builds computed them, as in [`Credential::legacy`].
    pub legacy: [Option<NameKey>; 2],
}

impl NameKeys {
    /// Returns all keys of the name, the current one first.
    pub fn all(self) -> impl Iterator<Item = NameKey> {
        std::iter::once(self.current).chain(self.previous).chain(self.legacy.into_iter().flatten())
    }

    pub fn has(self, name: NameKey) -> bool {
        self.all().any(|own| own == name)
    }
}

/// The hashing keys in use.
#[derive(Clone)]
pub struct Keys {
    current: Generation,
    previous: Option<Generation>,
    fold_names: bool,
    /// Identifies the keys, so that a cached hash is never used with other keys.
    id: u64,
    /// Identifies the previous key in the same way.
    previous_id: Option<u64>,
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keys(generations: {}, fold_names: {})", 1 + usize::from(self.previous.is_some()), self.fold_names)
    }
}

impl Keys {
    /// Creates the keys for new entries (`current`) and for entries from before the last rotation (`previous`).
    ///
    /// `fold_names` treats the spellings of one DN as one name, see [`bindproxy_codec::name`] and `spelling.rs`.
    pub fn new(current: &HashKey, previous: Option<&HashKey>, fold_names: bool) -> Self {
        let id_of = |key: &HashKey| {
            let id = blake3::derive_key(ID_CONTEXT, &*key.0);
            id.iter().take(8).fold(u64::from(fold_names), |id, &byte| id.rotate_left(8) ^ u64::from(byte))
        };
        Self {
            current: Generation::derive(current),
            previous: previous.map(Generation::derive),
            fold_names,
            id: id_of(current),
            previous_id: previous.map(id_of),
        }
    }

    /// Returns identifiers of the current and the previous key, which do not reveal the keys. They change with
    /// `fold_names` too, because it changes the hashes.
    pub fn ids(&self) -> (u64, Option<u64>) {
        (self.id, self.previous_id)
    }

    pub(super) fn has_previous(&self) -> bool {
        self.previous.is_some()
    }

    /// Hashes the credential of one attempt. Allocates only for names of more than 256 bytes and passwords of more
    /// than 128.
    pub fn credential(&self, version: LdapVersion, name: &[u8], password: &[u8]) -> Credential {
        self.with_folded(name, |name| {
            let under =
                |generation: &Generation| generation.credential(version, &generation.name_hashes(name), password);
            let (current, previous) = (under(&self.current), self.previous.as_ref().map(under));
            Credential {
                previous: previous.map(|previous| (previous.name, previous.digest)),
                legacy: [current.legacy[0], previous.and_then(|previous| previous.legacy[0])],
                ..current
            }
        })
    }

    /// Like [`Self::credential`], but reuses the hashes of recently seen names.
    pub fn credential_with(
        &self,
        name_hashes: &mut NameHashCache,
        version: LdapVersion,
        name: &[u8],
        password: &[u8],
    ) -> Credential {
        if self.previous.is_some() {
            return self.credential(version, name, password);
        }
        let hashes =
            name_hashes.hashes_of(name, self.id, || self.with_folded(name, |name| self.current.name_hashes(name)));
        self.current.credential(version, &hashes, password)
    }

    pub fn name_keys(&self, name: &[u8]) -> NameKeys {
        self.with_folded(name, |name| {
            let current = self.current.name_hashes(name);
            let previous = self.previous.as_ref().map(|generation| generation.name_hashes(name));
            let key = |hash: [u8; 32]| NameKey(first_half(&hash));
            NameKeys {
                current: key(current.folded),
                previous: previous.map(|previous| key(previous.folded)),
                legacy: [current.ascii_folded.map(key), previous.and_then(|previous| previous.ascii_folded).map(key)],
            }
        })
    }

    pub fn password_tags(&self, account: &[u8; 16], password: &[u8]) -> PasswordTags {
        // The account's ID takes the place of a name's hash. The two cannot collide, because nobody can find a name
        // whose hash ends in 16 zero bytes.
        let mut holder = [0; 32];
        holder[..16].copy_from_slice(account);
        let tag =
            |generation: &Generation| PasswordTag(generation.digest(LdapVersion::V3, &holder, password).table_hash());
        PasswordTags { current: tag(&self.current), previous: self.previous.as_ref().map(tag) }
    }

    /// Derives keys for another purpose, which `context` names. All members of a cluster derive the same ones. The first
    /// is the current one; the other comes from the previous hashing key, while that is still accepted.
    pub fn derived(&self, context: &'static str) -> Vec<Zeroizing<[u8; 32]>> {
        let generations = std::iter::once(&self.current).chain(&self.previous);
        generations.map(|generation| Zeroizing::new(blake3::derive_key(context, &*generation.names))).collect()
    }

    fn with_folded<R>(&self, name: &[u8], then: impl FnOnce(&Spelling<'_>) -> R) -> R {
        if self.fold_names { then(&Spelling::folded(&FoldedName::new(name))) } else { then(&Spelling::as_sent(name)) }
    }
}

/// The sub-keys of one [`HashKey`].
#[derive(Clone)]
struct Generation {
    names: Zeroizing<[u8; 32]>,
    digests: Zeroizing<[u8; 32]>,
}

impl Generation {
    fn derive(key: &HashKey) -> Self {
        Self {
            names: Zeroizing::new(blake3::derive_key(NAME_CONTEXT, &*key.0)),
            digests: Zeroizing::new(blake3::derive_key(DIGEST_CONTEXT, &*key.0)),
        }
    }

    fn name_hashes(&self, name: &Spelling<'_>) -> NameHashes {
        let mut folded = hash_parts(&self.names, &[], &name.certain);
        if let Some(likely) = &name.likely {
            folded[..16].copy_from_slice(&hash_parts(&self.names, &[], likely)[..16]);
        }
        NameHashes { folded, ascii_folded: name.ascii_folded.map(|name| hash_parts(&self.names, &[], name)) }
    }

    fn credential(&self, version: LdapVersion, name: &NameHashes, password: &[u8]) -> Credential {
        let pair = |hash: &[u8; 32]| (NameKey(first_half(hash)), self.digest(version, hash, password));
        let (key, digest) = pair(&name.folded);
        Credential { name: key, digest, previous: None, legacy: [name.ascii_folded.as_ref().map(pair), None] }
    }

    fn digest(&self, version: LdapVersion, name_hash: &[u8; 32], password: &[u8]) -> Digest {
        Digest::new(&hash_parts(&self.digests, name_hash, password), version)
    }
}

/// Input up to this length is hashed in one call, without blake3's incremental state of 2 KB.
const MAX_INLINE_BYTES: usize = 32 + 4 + 128;

/// Hashes a prefix of fixed size and one length-prefixed part.
fn hash_parts(key: &[u8; 32], prefix: &[u8], part: &[u8]) -> [u8; 32] {
    // The cast is lossless, because a frame is shorter than 4 GiB.
    let length = (part.len() as u32).to_le_bytes();
    let total = prefix.len() + length.len() + part.len();
    let mut buffer = [0_u8; MAX_INLINE_BYTES];
    if let Some(input) = buffer.get_mut(..total) {
        input[..prefix.len()].copy_from_slice(prefix);
        input[prefix.len()..prefix.len() + 4].copy_from_slice(&length);
        input[prefix.len() + 4..].copy_from_slice(part);
        let hash = *blake3::keyed_hash(key, input).as_bytes();
        // The part may be a password. The rest of the buffer holds no secret.
        input[prefix.len() + 4..].zeroize();
        return hash;
    }
    let mut hasher = blake3::Hasher::new_keyed(key);
    hasher.update(prefix).update(&length).update(part);
    let hash = *hasher.finalize().as_bytes();
    hasher.zeroize();
    hash
}

fn first_half(hash: &[u8; 32]) -> [u8; 16] {
    let mut half = [0; 16];
    half.copy_from_slice(&hash[..16]);
    half
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(current: u8, previous: Option<u8>) -> Keys {
        let key = |byte| HashKey::from_bytes([byte; 32]);
        Keys::new(&key(current), previous.map(key).as_ref(), true)
    }

    #[test]
    fn dn_spellings_hash_to_one_credential_but_passwords_must_match_exactly() {
        let keys = keys(1, None);
        let credential = keys.credential(LdapVersion::V3, b"uid=alice,dc=example", b"secret");
        assert_eq!(keys.credential(LdapVersion::V3, b"UID=Alice , DC=example", b"secret"), credential);
        for password in [&b"Secret"[..], b"secret ", b"secret\0", b"secre", b""] {
            let other = keys.credential(LdapVersion::V3, b"uid=alice,dc=example", password);
            assert_eq!(other.name, credential.name);
            assert_ne!(other.digest, credential.digest, "{password:?}");
        }
    }

    #[test]
    fn ldapv2_and_ldapv3_binds_with_one_password_have_different_hashes_that_map_to_one_password_hash() {
        let keys = keys(1, None);
        for password in 0..100_u8 {
            let [old, new] =
                [LdapVersion::V2, LdapVersion::V3].map(|version| keys.credential(version, b"cn=a", &[password]));
            assert_eq!(old.name, new.name);
            assert_ne!(old.digest, new.digest);
            assert_eq!(old.digest.password(), new.digest.password());
            assert_eq!(new.digest.password().in_each_version(), [old.digest, new.digest]);
        }
    }

    #[test]
    fn the_boundary_between_name_and_password_is_part_of_the_digest() {
        let keys = keys(1, None);
        assert_ne!(
            keys.credential(LdapVersion::V3, b"ab", b"c").digest,
            keys.credential(LdapVersion::V3, b"a", b"bc").digest
        );
    }

    #[test]
    fn long_and_short_input_use_the_same_hash_function() {
        // Input below and above the inline limit must be hashed by the same function of (prefix, part).
        let key = [7; 32];
        for length in [0, 1, 128, 129, MAX_INLINE_BYTES - 4, MAX_INLINE_BYTES - 3, 5000] {
            let part = vec![9_u8; length];
            let mut all = (length as u32).to_le_bytes().to_vec();
            all.extend_from_slice(&part);
            assert_eq!(hash_parts(&key, &[], &part), *blake3::keyed_hash(&key, &all).as_bytes(), "{length}");
        }
    }

    #[test]
    fn the_hashes_under_the_previous_key_are_those_from_before_the_rotation() {
        let before = keys(1, None).credential(LdapVersion::V3, b"cn=a", b"p");
        let after = keys(2, Some(1)).credential(LdapVersion::V3, b"cn=a", b"p");
        assert_eq!(after.previous, Some((before.name, before.digest)));
        assert_ne!(after.digest, before.digest);
        assert_eq!(keys(2, Some(1)).name_keys(b"cn=a").previous, Some(before.name));
    }

    #[test]
    fn different_spellings_of_a_name_hash_differently_without_name_normalization() {
        let key = HashKey::from_bytes([1; 32]);
        let keys = Keys::new(&key, None, false);
        assert_ne!(keys.name_keys(b"CN=a"), keys.name_keys(b"cn=a"));
        assert_eq!(keys.name_keys("cn=Ö  z".as_bytes()).legacy, [None; 2]);
    }

    #[test]
    fn debug_output_shows_no_hash_of_a_password() {
        let keys = keys(0x5A, None);
        let credential = keys.credential(LdapVersion::V3, b"cn=a", b"p");
        let printed = format!("{:?} {credential:?} {:?}", keys, HashKey::from_bytes([0x5A; 32]));
        let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        assert!(!printed.contains(&hex(&credential.digest.0[..4])));
        assert!(!printed.contains("5a5a") && !printed.contains("90, 90"));
        assert!(printed.contains(&ShortHash(credential.name.short()).to_string()[1..]));
    }
}
