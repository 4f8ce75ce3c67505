//! Checks a password the way every client does, with a bind through this proxy. The negative cache and the soft lockout
//! therefore apply to the sign-in form too. With a direct bind, anybody could use the form to lock the accounts of the
//! help desk.

use std::io;

use thiserror::Error;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use zeroize::Zeroizing;

use crate::codec::element::ElementError;
use crate::codec::frame::{self, FrameError};
use crate::codec::{build, code, result};

const MESSAGE_ID: u32 = 1;
/// The maximum length of a bind response.
const MAX_RESPONSE_BYTES: usize = 64 * 1024;

#[derive(Debug, Error)]
pub(super) enum SignInError {
    #[error("the name or the password is incorrect")]
    Wrong,
    #[error("the directory rejected the login with result {code}: {diagnostic}")]
    Refused { code: u32, diagnostic: String },
    #[error(transparent)]
    Connection(#[from] io::Error),
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Answer(#[from] ElementError),
}

/// Binds once as `dn` on a new connection. `password` must not be empty, because that would be an anonymous bind.
pub(super) async fn bind(mut session: UnixStream, dn: &str, password: &[u8]) -> Result<(), SignInError> {
    if password.is_empty() {
        return Err(SignInError::Wrong);
    }
    session.write_all(&Zeroizing::new(build::simple_bind(MESSAGE_ID, dn, password))).await?;
    let mut answer = Vec::new();
    let peek = loop {
        if let Some(peek) = frame::peek(&answer, MAX_RESPONSE_BYTES)?.filter(|peek| answer.len() >= peek.total) {
            break peek;
        }
        if session.read_buf(&mut answer).await? == 0 {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
    };
    let result = result::parse(&answer, &peek)?;
    match result.code {
        code::SUCCESS => Ok(()),
        code::INVALID_CREDENTIALS => Err(SignInError::Wrong),
        code => {
            let diagnostic = String::from_utf8_lossy(result.diagnostic).into_owned();
            Err(SignInError::Refused { code, diagnostic })
        }
    }
}
