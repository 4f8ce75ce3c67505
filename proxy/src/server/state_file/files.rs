//! The state file on the disk, and the files beside it. Nothing here replaces a file that was not read.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

const UNUSABLE: &str = "unusable";

/// Replaces the file as a whole, so that a crash or a full disk leaves the previous one.
pub(in crate::server) fn replace<E: From<io::Error>>(
    path: &Path,
    fill: impl FnOnce(&File) -> Result<(), E>,
) -> Result<(), E> {
    let new = path.with_added_extension("new");
    let write = || -> Result<(), E> {
        let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        fill(&file)?;
        file.sync_all()?;
        Ok(fs::rename(&new, path)?)
    };
    // Remove the partial file. If the disk is full, it would keep the disk full.
    write().inspect_err(|_| drop(fs::remove_file(&new)))?;
    // Without this, a power loss could undo the rename. Some file systems cannot sync a folder.
    let _ = File::open(path.with_file_name(".")).and_then(|folder| folder.sync_all());
    Ok(())
}

/// Moves a file that cannot be read to the first free one of `NAME.unusable`, `NAME.unusable.2` and so on.
pub(super) fn set_aside(path: &Path) -> io::Result<PathBuf> {
    let mut aside = path.with_added_extension(UNUSABLE);
    for number in 2_u32.. {
        if !aside.try_exists()? {
            break;
        }
        aside = path.with_added_extension(format!("{UNUSABLE}.{number}"));
    }
    fs::rename(path, &aside).map(|()| aside)
}

/// Returns the files that [`set_aside`] has moved.
pub(super) fn set_aside_before(path: &Path) -> Vec<PathBuf> {
    let first = path.with_added_extension(UNUSABLE);
    let is_numbered = |file: &Path| {
        let number = file.extension().and_then(|number| number.to_str()?.parse::<u32>().ok());
        number.is_some() && file.with_extension("") == first
    };
    let beside = path.parent().and_then(|folder| fs::read_dir(folder).ok()).into_iter().flatten().flatten();
    let mut files: Vec<_> =
        beside.map(|entry| entry.path()).filter(|file| *file == first || is_numbered(file)).collect();
    files.sort();
    files
}

/// Returns the name under which earlier releases kept a file that was set aside and then restored. It has hashes of
/// known-good passwords.
pub(super) fn restored_copy(path: &Path) -> PathBuf {
    path.with_added_extension("restored")
}
