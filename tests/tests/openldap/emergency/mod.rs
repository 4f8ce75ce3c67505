//! The manual's emergency procedures, and what the proxy reports during them.

mod blocks;
mod debug_log;
mod host;
mod page;
mod procedures;

/// Enough to block a source with the default `extraGuesses`.
const GUESSES: usize = 35;
