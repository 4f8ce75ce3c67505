//! Writes the error that ended the process to a file, which Kubernetes shows in the pod's status.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::path::Path;

use bindproxy_process::environment;

use crate::cli::TERMINATION_LOG_VARIABLE;

/// The kubelet reads no more than this.
const MAX_OCTETS: usize = 4096;

/// Writes `told` to `file`, shortened if necessary. A failure is only logged: the process ends anyway, and stderr has
/// the text, too.
pub fn write(file: &Path, told: &str) {
    if let Err(error) = try_write(file, told) {
        tracing::warn!(file = %file.display(), %error, "cannot write the termination log");
    }
}

/// Writes the error of a `run` command line that cannot be parsed. Its `--termination-log` is unknown then, so the file
/// comes from the environment variable.
pub fn of_bad_arguments(error: &clap::Error) {
    let runs = std::env::args_os().any(|argument| argument == "run");
    if let Some(file) = environment::value(TERMINATION_LOG_VARIABLE).filter(|_| runs && error.exit_code() != 0) {
        write(Path::new(&file), &error.render().to_string());
    }
}

/// Writes in place: the kubelet creates and mounts the file before the process starts, so it cannot be replaced or
/// renamed.
fn try_write(file: &Path, told: &str) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).open(file)?;
    file.write_all(fitting(told).as_bytes())
}

/// Returns the whole lines that fit, or the start of a first line that is too long.
fn fitting(told: &str) -> &str {
    if told.len() <= MAX_OCTETS {
        return told;
    }
    let most = &told[..told.floor_char_boundary(MAX_OCTETS)];
    most.rfind('\n').map_or(most, |end| &most[..=end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_does_not_fit_is_cut_between_lines_or_characters() {
        assert_eq!(fitting("a\nb"), "a\nb");
        let lines = format!("{}\n{}\nlast\n", "é".repeat(1000), "x".repeat(2095));
        assert_eq!(lines.len(), 2001 + 2096 + 5);
        assert_eq!(fitting(&lines).len(), 2001);
        let exact = format!("{}\nx", "y".repeat(4095));
        assert_eq!(fitting(&exact).len(), 4096);
        let long = format!("a{}", "é".repeat(3000));
        assert_eq!(fitting(&long).len(), 4095);
        assert_eq!(fitting(&"z".repeat(4096)).len(), 4096);
    }
}
