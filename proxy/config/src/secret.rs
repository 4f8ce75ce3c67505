//! Secrets in memory. They are wiped when dropped, and cannot be printed.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use zeroize::Zeroizing;

use crate::text_file::{self, NotText};

/// The key for hashing failed passwords: 32 bytes. It has no `Debug` and no `Display`.
#[derive(Clone)]
pub struct HashKey(Zeroizing<[u8; 32]>);

/// Why a file contains no hashing key. The message reveals only the length of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HashKeyError {
    #[error("it contains {0} bytes, which is neither 32 raw bytes nor the base64 of 32, saved as UTF-8")]
    WrongLength(usize),
    /// All bytes are the same, as in a file that was allocated but never filled.
    #[error("all 32 bytes are equal")]
    Constant,
}

impl HashKey {
    /// Reads a key file: 32 raw bytes or their base64, with or without a line end.
    pub fn from_file_contents(contents: &[u8]) -> Result<Self, HashKeyError> {
        // Try raw bytes first. A random key may happen to begin like a byte order mark, and decoding it as text would
        // change it.
        let key = raw(contents).or_else(|| {
            let text = text_file::decode(contents).ok()?;
            raw(text_file::value(text.as_bytes())).or_else(|| from_base64(text.as_bytes()))
        });
        let key = key.ok_or(HashKeyError::WrongLength(contents.len()))?;
        if key.iter().all(|byte| *byte == key[0]) {
            return Err(HashKeyError::Constant);
        }
        Ok(Self(key))
    }

    /// Returns the bytes, only to hash with them or to derive keys.
    pub fn expose(&self) -> &[u8; 32] {
        &self.0
    }

    /// Returns whether both keys are the same, in constant time.
    pub fn equals(&self, other: &Self) -> bool {
        blake3::Hash::from_bytes(*self.0) == blake3::Hash::from_bytes(*other.0)
    }
}

fn raw(contents: &[u8]) -> Option<Zeroizing<[u8; 32]>> {
    let (bytes, rest) = contents.split_first_chunk()?;
    rest.iter().all(u8::is_ascii_whitespace).then(|| Zeroizing::new(*bytes))
}

fn from_base64(contents: &[u8]) -> Option<Zeroizing<[u8; 32]>> {
    let text = contents.trim_ascii();
    let engine = if text.ends_with(b"=") { STANDARD } else { STANDARD_NO_PAD };
    let bytes = Zeroizing::new(engine.decode(text).ok()?);
    bytes.as_slice().try_into().ok().map(Zeroizing::new)
}

/// The service account with which the proxy reads the directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryLogin {
    pub name: String,
    pub password: DirectoryPassword,
}

/// Why a file does not contain the name of an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoName {
    #[error("it is empty")]
    Empty,
    #[error("it contains more than one line of text")]
    NotOneLine,
    #[error("it {0}; save it as UTF-8")]
    NotText(#[from] NotText),
}

/// Reads a file with the name of an account. White space around the name is ignored.
pub fn account_name(contents: &[u8]) -> Result<String, NoName> {
    let text = text_file::decode(contents)?;
    let name = text.trim();
    if name.is_empty() {
        return Err(NoName::Empty);
    }
    if name.contains(char::is_control) {
        return Err(NoName::NotOneLine);
    }
    // A DN may end with an escaped space.
    let is_escaped = name.ends_with('\\') && text.trim_start()[name.len()..].starts_with(' ');
    Ok(if is_escaped { format!("{name} ") } else { name.to_owned() })
}

/// The password with which the proxy reads the directory. It has no `Display`, and `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct DirectoryPassword(Zeroizing<Vec<u8>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoPassword {
    #[error("it is empty")]
    Empty,
    #[error("it {0}; save it as UTF-8")]
    NotText(#[from] NotText),
}

impl DirectoryPassword {
    /// Reads a password file. Line ends and blank lines are ignored, spaces are not.
    pub fn from_file_contents(contents: &[u8]) -> Result<Self, NoPassword> {
        let text = text_file::decode(contents)?;
        let line = text_file::value(text.as_bytes());
        // A bind without a password succeeds as anonymous at some servers.
        if line.is_empty() { Err(NoPassword::Empty) } else { Ok(Self(Zeroizing::new(line.to_vec()))) }
    }

    /// Returns the bytes, for the bind only.
    pub fn expose(&self) -> &[u8] {
        &self.0
    }
}

/// Content of a password file that is rarely part of a real password. The password is still sent unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PasswordDoubt {
    #[error("it has several lines")]
    SeveralLines,
    #[error("it ends with a space, as `echo PASSWORD > FILE` writes it in cmd")]
    SpaceAtEnd,
    #[error("it begins with a space")]
    SpaceAtStart,
    #[error("it is in quotes, which `echo` keeps in cmd")]
    Quotes,
    #[error("it has an invisible or damaged character")]
    Invisible,
    #[error("it looks like the encrypted output of ConvertFrom-SecureString")]
    SecureString,
}

impl PasswordDoubt {
    /// Returns the reasons to suspect that `password` is not what the user intended.
    pub fn of(password: &DirectoryPassword) -> Vec<Self> {
        let text = String::from_utf8_lossy(password.expose());
        let word = text.trim();
        let is_in = |quote| word.strip_prefix(quote).is_some_and(|rest| rest.ends_with(quote));
        let is_invisible = |c: char| {
            c.is_control() && !matches!(c, '\r' | '\n')
                || matches!(c, '\u{a0}' | '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' | '\u{fffd}')
        };
        let doubts = [
            (Self::SeveralLines, text.contains(['\r', '\n'])),
            (Self::SpaceAtEnd, text.ends_with(' ')),
            (Self::SpaceAtStart, text.starts_with(' ')),
            (Self::Quotes, is_in('"') || is_in('\'')),
            (Self::Invisible, text.contains(is_invisible)),
            // The header of everything that the Data Protection API (DPAPI) of Windows encrypts.
            (Self::SecureString, text.starts_with("01000000d08c9ddf")),
        ];
        doubts.into_iter().filter_map(|(doubt, applies)| applies.then_some(doubt)).collect()
    }
}

impl fmt::Debug for DirectoryPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DirectoryPassword(…)")
    }
}

/// The bearer token of the admin API. Only its hash is kept, so that a copy of the process's memory does not contain
/// the token. Comparing hashes takes the same time wherever they differ.
#[derive(Clone)]
pub struct AdminToken(blake3::Hash);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdminTokenError {
    #[error("it is empty")]
    Empty,
    /// A bearer token is one word of visible ASCII (RFC 6750 section 2.1).
    #[error("it contains more than one word of printable ASCII")]
    NotOneWord,
    #[error("it {0}; save it as UTF-8")]
    NotText(#[from] NotText),
}

/// Returns the token in a token file. White space around it is ignored.
pub fn token(contents: &[u8]) -> Result<Zeroizing<String>, AdminTokenError> {
    let text = text_file::decode(contents)?;
    match text.trim() {
        "" => Err(AdminTokenError::Empty),
        token if token.bytes().all(|byte| byte.is_ascii_graphic()) => Ok(Zeroizing::new(token.to_owned())),
        _ => Err(AdminTokenError::NotOneWord),
    }
}

impl AdminToken {
    /// Reads a token file.
    pub fn from_file_contents(contents: &[u8]) -> Result<Self, AdminTokenError> {
        Ok(Self::of(token(contents)?.as_bytes()))
    }

    pub fn of(token: &[u8]) -> Self {
        Self(blake3::hash(token))
    }

    /// Returns whether `presented` is the token, in constant time.
    pub fn matches(&self, presented: &[u8]) -> bool {
        // `blake3::Hash` compares in constant time.
        blake3::hash(presented) == self.0
    }
}

impl fmt::Debug for AdminToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AdminToken(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: [u8; 32] = *b"0123456789abcdef0123456789ABCDEF";

    #[test]
    fn a_key_may_be_raw_or_base64_with_or_without_a_line_end() {
        let with = |suffix: &str| [&KEY[..], suffix.as_bytes()].concat();
        let padded = STANDARD.encode(KEY);
        let forms = [
            with(""),
            with("\n"),
            with("\r\n"),
            padded.clone().into_bytes(),
            format!("{padded}\n").into_bytes(),
            STANDARD_NO_PAD.encode(KEY).into_bytes(),
            format!("{}\r\n", STANDARD_NO_PAD.encode(KEY)).into_bytes(),
        ];
        for form in forms {
            assert_eq!(HashKey::from_file_contents(&form).map(|key| *key.expose()), Ok(KEY));
        }
    }

    #[test]
    fn keys_of_the_wrong_length_and_constant_keys_are_refused() {
        for length in [0, 1, 16, 31, 33, 34, 35, 43, 44, 64] {
            let contents: Vec<u8> = (0..length).map(|n| 128 + n).collect();
            assert_eq!(
                HashKey::from_file_contents(&contents).err(),
                Some(HashKeyError::WrongLength(length.into())),
                "{length}"
            );
        }
        assert_eq!(HashKey::from_file_contents(&[0; 32]).err(), Some(HashKeyError::Constant));
        let hex = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";
        assert_eq!(HashKey::from_file_contents(hex.as_bytes()).err(), Some(HashKeyError::WrongLength(64)));
    }

    #[test]
    fn only_the_line_ending_is_stripped_from_a_password() {
        let read = |contents: &[u8]| DirectoryPassword::from_file_contents(contents).map(|read| read.expose().to_vec());
        for (contents, password) in [("s3cret", "s3cret"), ("a b \n", "a b "), ("x\r\n", "x"), ("x\n\n", "x")] {
            assert_eq!(read(contents.as_bytes()), Ok(password.as_bytes().to_vec()), "{contents:?}");
        }
        assert_eq!((read(b""), read(b"\n")), (Err(NoPassword::Empty), Err(NoPassword::Empty)));
        assert_eq!(format!("{:?}", DirectoryPassword::from_file_contents(b"x").unwrap()), "DirectoryPassword(…)");
    }

    #[test]
    fn an_account_name_must_be_a_single_line() {
        for (contents, name) in [
            ("cn=a,dc=b", Ok("cn=a,dc=b")),
            ("cn=Ärzte Nord\r\n", Ok("cn=Ärzte Nord")),
            ("CORP\\svc \r\n\r\n", Ok("CORP\\svc")),
            ("cn=a\\ \n", Ok("cn=a\\ ")),
            ("\n", Err(NoName::Empty)),
            (" ", Err(NoName::Empty)),
            ("cn=a\ncn=b\n", Err(NoName::NotOneLine)),
        ] {
            assert_eq!(account_name(contents.as_bytes()), name.map(str::to_owned), "{contents:?}");
        }
        assert_eq!(account_name(b"cn=\xFF"), Err(NotText { line: 1 }.into()));
    }

    #[test]
    fn a_token_must_be_a_single_word() {
        let token = AdminToken::from_file_contents(b"  s3cret-token\n").unwrap();
        assert!(token.matches(b"s3cret-token"));
        assert!(!token.matches(b"s3cret-toke") && !token.matches(b"") && !token.matches(b"s3cret-token\n"));
        assert_eq!(format!("{token:?}"), "AdminToken(…)");
        assert_eq!(AdminToken::from_file_contents(b" \n").err(), Some(AdminTokenError::Empty));
        assert_eq!(AdminToken::from_file_contents(b"two words").err(), Some(AdminTokenError::NotOneWord));
    }
}
