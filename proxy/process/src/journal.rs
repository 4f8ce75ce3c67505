//! Gives the lines on stderr a priority for systemd's journal, which treats lines without one as informational. Without
//! it, `journalctl -p warning` would show nothing.

use std::io;

use tracing::Level;

use crate::environment;

/// Returns true if stderr leads to the journal. The variable `JOURNAL_STREAM` alone does not tell, because a child
/// whose stderr is a pipe inherits it too (systemd.exec(5)).
pub(crate) fn is_stderr() -> bool {
    let Some(journal) = environment::value("JOURNAL_STREAM") else { return false };
    let Ok(stderr) = rustix::fs::fstat(io::stderr()) else { return false };
    journal == *format!("{}:{}", stderr.st_dev, stderr.st_ino)
}

/// Returns the priority prefix of a line, which the journal removes (sd-daemon(3)).
pub(crate) fn prefix(level: Level) -> &'static str {
    match level {
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        Level::DEBUG | Level::TRACE => "<7>",
    }
}

/// Formats a program's fatal error message for stderr.
pub fn as_error(text: &str) -> String {
    let prefix = if is_stderr() { prefix(Level::ERROR) } else { "" };
    text.split_inclusive('\n').flat_map(|line| [prefix, line]).collect()
}
