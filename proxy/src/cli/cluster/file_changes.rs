//! Changes several files of a host, either all of them or none.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::error::ClusterError;
use super::owned_files;
use crate::cli::output::{NewFile, Output};

/// Restores the files when it is dropped before [`Self::keep`].
#[derive(Default)]
pub(super) struct FileChanges {
    /// Each path with its former contents, or `None` if it did not exist.
    before: Vec<(PathBuf, Option<Zeroizing<Vec<u8>>>)>,
}

impl FileChanges {
    /// Replaces a file and keeps its owner and mode, or creates it as `init` would.
    pub(super) fn put(&mut self, output: &Output, file: &NewFile) -> Result<(), ClusterError> {
        let path = output.path(&file.name);
        if path.exists() {
            return self.replace(&path, &file.contents);
        }
        output.write(std::slice::from_ref(file), |_| Ok(()))?;
        self.note(path, None);
        Ok(())
    }

    pub(super) fn replace(&mut self, path: &Path, contents: &[u8]) -> Result<(), ClusterError> {
        let before = read(path)?;
        if *before != contents {
            owned_files::replace(path, &before, contents).map_err(|error| failed(path, "written", &error))?;
            self.note(path.to_owned(), Some(before));
        }
        Ok(())
    }

    /// Notes a change that the caller has made.
    pub(super) fn note(&mut self, path: PathBuf, before: Option<Zeroizing<Vec<u8>>>) {
        self.before.push((path, before));
    }

    pub(super) fn keep(mut self) {
        self.before.clear();
    }

    /// Restores the files, and adds the result to `error`.
    pub(super) fn undo(mut self, error: ClusterError) -> ClusterError {
        match self.restore() {
            Ok(()) => error.and("The previous files remain."),
            Err(failure) => error.and(&format!("The previous files cannot be restored: {failure}")),
        }
    }

    fn restore(&mut self) -> Result<(), ClusterError> {
        let mut result = Ok(());
        for (path, before) in self.before.drain(..).rev() {
            let restored = match before {
                Some(before) => fs::read(&path).and_then(|now| owned_files::replace(&path, &now, &before)),
                None => fs::remove_file(&path),
            };
            result = result.and(restored.map_err(|error| failed(&path, "written", &error)));
        }
        result
    }
}

impl Drop for FileChanges {
    fn drop(&mut self) {
        let _ = self.restore();
    }
}

pub(super) fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, ClusterError> {
    crate::config::read_bounded(path).map(Zeroizing::new).map_err(|error| failed(path, "read", &error))
}

fn failed(path: &Path, action: &str, error: &io::Error) -> ClusterError {
    ClusterError::Failed(format!("{} cannot be {action}: {error}", path.display()))
}
