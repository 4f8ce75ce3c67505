//! The private folder in memory that holds the complete copy of a state file. It outlasts a restart, but not a reboot.
//!
//! A copy is named after the nonce of the state file that was written with it. So it is never used with a different
//! state file, for example after the state file was deleted, restored from a backup, or written by an earlier release.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use bindproxy_process::environment;

use super::format;

const SHARED_MEMORY: &str = "/dev/shm";
const TMPFS_MAGIC: u32 = 0x0102_1994;

pub(super) struct MemoryFolder(PathBuf);

impl MemoryFolder {
    /// Opens the folder for this state file in systemd's runtime directory, or else in `/dev/shm`.
    pub(super) fn of(state_file: &Path) -> io::Result<Self> {
        let user = rustix::process::geteuid().as_raw();
        let name = |identity: &str| {
            let hash = blake3::hash(&[state_file.as_os_str().as_encoded_bytes(), identity.as_bytes()].concat());
            format!("bindproxy-{user}-{:.16}", hash.to_hex())
        };
        let runtime = environment::value("RUNTIME_DIRECTORY").and_then(|list| std::env::split_paths(&list).next());
        if let Some(Ok(folder)) = runtime.map(|parent| Self::open(&parent, &name(""), user)) {
            return Ok(folder);
        }
        // Containers that share /dev/shm may have different volumes at the same path.
        let volume = fs::metadata(state_file.with_file_name("."))?;
        Self::open(Path::new(SHARED_MEMORY), &name(&format!(" {} {}", volume.dev(), volume.ino())), user)
    }

    fn open(parent: &Path, name: &str, user: u32) -> io::Result<Self> {
        let unusable = |path: &Path, cause: &str| io::Error::other(format!("{} {cause}", path.display()));
        if u32::try_from(rustix::fs::statfs(parent)?.f_type) != Ok(TMPFS_MAGIC) {
            return Err(unusable(parent, "is not a tmpfs"));
        }
        let folder = parent.join(name);
        DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
        // In /dev/shm, any user may have created the folder first.
        let found = folder.symlink_metadata()?;
        if !found.is_dir() || found.uid() != user || found.mode() & 0o077 != 0 {
            return Err(unusable(&folder, "is not a private folder of this user"));
        }
        Ok(Self(folder))
    }

    /// Returns the path of the copy that belongs to the state file with this nonce.
    pub(super) fn copy_for(&self, nonce: &[u8]) -> PathBuf {
        self.0.join(format!("{:.32}", blake3::hash(nonce).to_hex()))
    }

    /// Deletes all copies except those of these state files.
    pub(super) fn discard_except(&self, state_files: &[PathBuf]) {
        let nonces = state_files.iter().filter_map(|file| File::open(file).and_then(format::nonce_of).ok());
        let kept: Vec<PathBuf> = nonces.map(|nonce| self.copy_for(&nonce)).collect();
        let copies = fs::read_dir(&self.0).into_iter().flatten().flatten().map(|entry| entry.path());
        copies.filter(|copy| !kept.contains(copy)).for_each(|copy| drop(fs::remove_file(copy)));
    }
}
