//! Appends lines to a file or to the standard output. Blocks for as long as the disk or the reader does.

use std::fs::{File, OpenOptions};
use std::io::{self, Seek as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

/// Linux does not interleave a write of up to this size with others to the same pipe, such as the log's after `2>&1`.
const PIPE_BUF: usize = 4096;

pub(super) struct Appender {
    /// `None` for the standard output.
    pub(super) path: Option<PathBuf>,
    /// A pipe stays open, because its reader would treat a close as the end of the stream. A regular file is opened
    /// each time, so that it can be moved away.
    pipe: Option<File>,
}

pub(super) struct AppendError {
    /// The lines that were written before the error.
    pub(super) written: u64,
    pub(super) cause: io::Error,
}

impl Appender {
    pub(super) fn new(path: Option<PathBuf>) -> Self {
        Self { path, pipe: None }
    }

    pub(super) fn append(&mut self, text: &[u8]) -> Result<(), AppendError> {
        let (mut file, is_regular) = self.open().map_err(|cause| AppendError { written: 0, cause })?;
        let mut at = 0;
        while at < text.len() {
            let piece = if is_regular { &text[at..] } else { first_lines(&text[at..]) };
            let cause = match file.write(piece) {
                Ok(0) => io::ErrorKind::WriteZero.into(),
                Ok(written) => {
                    at += written;
                    continue;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => error,
            };
            let torn = text[..at].iter().rev().take_while(|&&byte| byte != b'\n').count();
            if is_regular && torn > 0 {
                // Ignore errors here: the write error is the one to report.
                let _ = take_back(&mut file, torn as u64);
            }
            return Err(AppendError {
                written: text[..at].iter().filter(|&&byte| byte == b'\n').count() as u64,
                cause,
            });
        }
        self.pipe = (!is_regular).then_some(file);
        Ok(())
    }

    /// Returns the file, and whether it is a regular one.
    fn open(&mut self) -> io::Result<(File, bool)> {
        let file = match (self.pipe.take(), &self.path) {
            (Some(pipe), _) => return Ok((pipe, false)),
            (None, Some(path)) => OpenOptions::new().create(true).append(true).mode(0o640).open(path)?,
            (None, None) => io::stdout().as_fd().try_clone_to_owned()?.into(),
        };
        let is_regular = file.metadata()?.is_file();
        Ok((file, is_regular))
    }
}

/// Returns the lines that fit into one write to a pipe, or the first line if that alone is longer.
fn first_lines(text: &[u8]) -> &[u8] {
    let is_end = |&byte: &u8| byte == b'\n';
    let end = text[..text.len().min(PIPE_BUF)].iter().rposition(is_end).or_else(|| text.iter().position(is_end));
    end.map_or(text, |end| &text[..=end])
}

/// Removes a partial line that was written before the disk became full. It would corrupt the next event, and `jq` would
/// stop there.
fn take_back(file: &mut File, bytes: u64) -> io::Result<()> {
    let end = file.stream_position()?;
    // If the length differs, another process has appended to the file since, so it must not be truncated.
    if file.metadata()?.len() == end {
        file.set_len(end.saturating_sub(bytes))?;
        file.seek(io::SeekFrom::End(0))?;
    }
    Ok(())
}
