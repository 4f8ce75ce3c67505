//! Writes files on the inviting host so that the proxy's user can still read them.

use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{self as unix, MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use rustix::fs::XattrFlags;
use tempfile::NamedTempFile;

use crate::cli::output::{NewFile, Secrecy};

/// The limit of Linux for the list of a file's extended attributes, and for each value.
const MAX_ATTRIBUTE_BYTES: usize = 65_536;

#[derive(Clone, Copy)]
pub(super) struct Owner {
    pub(super) user: u32,
    pub(super) group: u32,
    pub(super) group_reads_secrets: bool,
}

/// Creates a file in `folder`. It never replaces one.
pub(super) fn create(folder: &Path, file: &NewFile, owner: Owner) -> io::Result<()> {
    let mode = match file.secrecy {
        Secrecy::Public => 0o644,
        Secrecy::Secret if owner.group_reads_secrets => 0o640,
        Secrecy::Secret => 0o600,
    };
    let new = prepare(folder, &file.contents, owner.user, owner.group, mode)?;
    new.persist_noclobber(folder.join(&file.name))?;
    Ok(())
}

/// Replaces the contents of a file in one step, and keeps its owner, mode, and extended attributes. For a symbolic
/// link, it replaces the target.
pub(super) fn replace(path: &Path, before: &[u8], after: &[u8]) -> io::Result<()> {
    let target = path.canonicalize()?;
    let original = File::open(&target)?;
    let found = original.metadata()?;
    if found.nlink() > 1 {
        return Err(io::Error::other("it has another hard link, which would keep the old contents"));
    }
    let new = prepare(target.parent().unwrap_or(Path::new("/")), after, found.uid(), found.gid(), found.mode())?;
    copy_attributes(&original, new.as_file())?;
    if fs::read(&target)? != before {
        return Err(io::Error::other("another program has just changed it"));
    }
    new.persist(&target)?;
    Ok(())
}

fn prepare(folder: &Path, contents: &[u8], user: u32, group: u32, mode: u32) -> io::Result<NamedTempFile> {
    let mut new = NamedTempFile::new_in(folder)?;
    unix::fchown(new.as_file(), Some(user), Some(group))?;
    new.as_file().set_permissions(Permissions::from_mode(mode & 0o7777))?;
    new.write_all(contents)?;
    new.as_file().sync_all()?;
    Ok(new)
}

/// Copies the access control list and the SELinux label, on which the service's access may depend.
fn copy_attributes(from: &File, to: &File) -> io::Result<()> {
    let mut names = vec![0_u8; MAX_ATTRIBUTE_BYTES];
    // The call fails on a file system without extended attributes.
    let length = rustix::fs::flistxattr(from, names.as_mut_slice()).unwrap_or(0);
    for name in names[..length].split(|byte| *byte == 0).filter(|name| !name.is_empty()) {
        let mut value = vec![0_u8; MAX_ATTRIBUTE_BYTES];
        let length = rustix::fs::fgetxattr(from, name, value.as_mut_slice())?;
        rustix::fs::fsetxattr(to, name, &value[..length], XattrFlags::empty())?;
    }
    Ok(())
}
