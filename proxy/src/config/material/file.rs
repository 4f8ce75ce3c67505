//! Reads one file that a configuration names.

use std::path::Path;

use bindproxy_config::{Report, read_bounded};
use zeroize::Zeroizing;

/// Returns the contents of `file`, or reports a problem of the field at `path`.
pub(super) fn contents(report: &mut Report, path: &str, file: &Path) -> Option<Zeroizing<Vec<u8>>> {
    if file.as_os_str().is_empty() {
        report.problem(path, &[], "the path is empty", "specify the path of a file");
        return None;
    }
    if file.as_os_str().as_encoded_bytes().contains(&b'\n') {
        // The message does not quote the field's value, because it may be a private key.
        report.problem(
            path,
            &[],
            "the value has several lines, so it is not a path",
            "save them in a file and specify the file's path",
        );
        return None;
    }
    match read_bounded(file) {
        Ok(contents) => Some(Zeroizing::new(contents)),
        Err(error) => {
            let cause = match error.kind() {
                std::io::ErrorKind::NotFound => format!("there is no file {}", file.display()),
                std::io::ErrorKind::PermissionDenied => format!("{} may not be read by this user", file.display()),
                _ => format!("{} cannot be read: {error}", file.display()),
            };
            let remedy = "specify the path of a file that exists and can be read; a relative path starts at the \
                    configuration file's folder";
            report.problem(path, &[], cause, remedy);
            None
        }
    }
}

/// Refuses a state file that is not a regular file. The proxy replaces what is at this path, and renames what it
/// cannot read, which must not happen to a folder or a device.
pub(super) fn check_state_file(report: &mut Report, path: Option<&Path>) {
    let Some((path, found)) = path.and_then(|path| Some((path, path.metadata().ok()?))) else { return };
    let (cause, remedy) = if found.is_dir() {
        ("is a folder", format!("specify the path of a file, such as {}", path.join("failures").display()))
    } else if found.is_file() {
        return;
    } else {
        ("is not a regular file", "specify the path of a file".to_owned())
    };
    report.problem("cache.stateFile", &[], format!("{} {cause}", path.display()), remedy);
}
