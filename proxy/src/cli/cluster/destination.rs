//! Where `invite` writes the invitation.

use std::fs::{self, File, Permissions};
use std::io::{self, IsTerminal as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use super::error::ClusterError;

const PRIVATE: u32 = 0o600;

/// A file that was created for the invitation is removed again, unless [`Destination::write`] succeeds.
pub(super) struct Destination {
    file: File,
    created: Option<PathBuf>,
}

impl Destination {
    pub(super) fn open(output: Option<&Path>) -> Result<Self, ClusterError> {
        let Some(path) = output.filter(|path| *path != Path::new("-")) else { return Self::standard_output() };
        match File::options().write(true).create_new(true).mode(PRIVATE).open(path) {
            Ok(file) => Ok(Self { file, created: Some(path.to_owned()) }),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Err(ClusterError::Input(format!(
                "--output {} already exists, and is never overwritten; remove it, or choose another file",
                path.display()
            ))),
            Err(error) => Err(ClusterError::Failed(format!("--output {} cannot be written: {error}", path.display()))),
        }
    }

    fn standard_output() -> Result<Self, ClusterError> {
        if io::stdout().is_terminal() {
            return Err(ClusterError::Input(
                "the invitation contains secrets, so it is not written to a terminal; pipe it to `ssh HOST bindproxy \
                 cluster join`, or use --output FILE"
                    .to_owned(),
            ));
        }
        let failed = |error: io::Error| {
            ClusterError::Failed(format!("the standard output cannot be used: {error}; use --output FILE"))
        };
        let file = File::from(io::stdout().as_fd().try_clone_to_owned().map_err(failed)?);
        // After `>FILE`, the shell has usually made the file readable by all users.
        let found = file.metadata().map_err(failed)?;
        if found.is_file() && found.permissions().mode() & 0o077 != 0 {
            file.set_permissions(Permissions::from_mode(PRIVATE)).map_err(failed)?;
        }
        Ok(Self { file, created: None })
    }

    /// Returns the path of the file, if `--output` names one.
    pub(super) fn write(mut self, invitation: &[u8]) -> Result<Option<PathBuf>, ClusterError> {
        self.file.write_all(invitation).map_err(|error| {
            ClusterError::Failed(format!("the invitation cannot be written: {error}; run this command again"))
        })?;
        Ok(self.created.take())
    }
}

impl Drop for Destination {
    fn drop(&mut self) {
        if let Some(path) = &self.created {
            let _ = fs::remove_file(path);
        }
    }
}
