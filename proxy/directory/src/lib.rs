//! A small in-process LDAP directory for `bindproxy demo` and for tests.
//!
//! It holds a few entries in memory, counts failed binds and locks accounts like slapd's ppolicy overlay. Its log
//! records every bind, so tests can check how often a password reached the directory. A [`script`] makes it misbehave:
//! hang, reset, or answer late, twice, out of order or with garbage.
//!
//! [`answer`] is pure; `server` and `connection` do the I/O on the caller's tokio runtime.

pub mod answer;
mod bind;
mod change;
pub mod client;
mod connection;
pub mod entry;
mod filter;
mod hold;
mod lockout;
mod log;
pub mod message;
mod running;
pub mod script;
mod search;
mod server;
mod shared;
mod stream;
mod verdict;

pub use answer::Directory;
pub use entry::{AccountState, Entry};
pub use hold::Hold;
pub use lockout::Policy;
pub use log::{BindRecord, PasswordKind};
pub use running::RunningDirectory;
pub use script::{Behaviour, Match, OnAccept, Script};
pub use server::Options;
pub use shared::{Announcement, StartError};
pub use verdict::Flavour;
