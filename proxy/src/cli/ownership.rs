//! Decides whether a file that was found in the working directory can be trusted.
//!
//! Anybody can leave a `bindproxy.yaml` in a folder such as /tmp. It is merged over the system's file, so with only an
//! `admin.address` in it, the next `bindproxy status` in that folder would send the system's token to that address.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use bindproxy_process::environment;

use crate::config::read_bounded;

const ROOT: u32 = 0;
const WRITABLE_BY_OTHERS: u32 = 0o002;

/// Why somebody else may have written a file. The messages continue a sentence that begins with its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Distrust {
    #[error("belongs to another user (ID {0})")]
    OtherOwner(u32),
    #[error("is world-writable")]
    WorldWritable,
    #[error("changed while it was read")]
    Replaced,
}

/// Returns the result of reading a file, unless somebody else may have written it.
pub(super) fn read_trusted(path: &Path) -> Result<io::Result<Vec<u8>>, Distrust> {
    let version = |file: Metadata| (file.dev(), file.ino(), file.ctime(), file.ctime_nsec());
    let before = fs::symlink_metadata(path).ok().map(version);
    distrust_of(path).map_or(Ok(()), Err)?;
    let contents = read_bounded(path);
    // The owner of the folder could have swapped the file between our check and our read, so make sure that it is still
    // the same one.
    if fs::symlink_metadata(path).ok().map(version) == before { Ok(contents) } else { Err(Distrust::Replaced) }
}

/// Returns why a file cannot be trusted. For a symbolic link, both the link and its target count.
pub(super) fn distrust_of(path: &Path) -> Option<Distrust> {
    let sudo_caller = environment::value("SUDO_UID").and_then(|id| id.to_str()?.parse().ok());
    let trusted = [ROOT, rustix::process::geteuid().as_raw(), sudo_caller.unwrap_or(ROOT)];
    [fs::symlink_metadata(path), fs::metadata(path)].into_iter().flatten().find_map(|file| {
        if !trusted.contains(&file.uid()) {
            return Some(Distrust::OtherOwner(file.uid()));
        }
        // The mode of a link means nothing, and is always 0777.
        (!file.is_symlink() && file.mode() & WRITABLE_BY_OTHERS != 0).then_some(Distrust::WorldWritable)
    })
}

pub(super) fn is_same_file(one: &Path, other: &Path) -> bool {
    let id = |file: &Path| file.metadata().ok().map(|it| (it.dev(), it.ino()));
    id(one).is_some_and(|one| id(other) == Some(one))
}
