//! Writes the files of `init` and `cluster`: all of them or none, and never over an existing file.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{self as unix, DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use bindproxy_terminal::needs_escaping;
use zeroize::Zeroizing;

use super::error::InitError;
use super::ownership::is_same_file;
use super::quote;

pub(super) const CONFIGURATION_FILE: &str = "bindproxy.yaml";
pub(super) const HASH_KEY_FILE: &str = "hash.key";
pub(super) const TOKEN_FILE: &str = "admin.token";
pub(super) const STATE_FILE: &str = "bindproxy.state";
const SERVICE_FOLDER: &str = "/etc/bindproxy";
const SERVICE_GROUP: &str = "bindproxy";

pub(super) struct Output {
    folder: PathBuf,
    pub(super) layout: Layout,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    /// The user who runs `init` also runs the proxy, and the state file is next to the configuration.
    Private,
    /// The systemd service reads the files through this group, and cannot write to their folder.
    Service { group: u32 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Secrecy {
    Public,
    Secret,
}

pub(super) struct NewFile {
    pub(super) name: String,
    pub(super) contents: Zeroizing<Vec<u8>>,
    pub(super) secrecy: Secrecy,
    /// The path of the file that the user supplied. If the file is already at its destination, it is used as it is.
    pub(super) original: Option<PathBuf>,
}

impl NewFile {
    pub(super) fn new(name: &str, contents: &[u8], secrecy: Secrecy) -> Self {
        Self { name: name.to_owned(), contents: Zeroizing::new(contents.to_vec()), secrecy, original: None }
    }

    pub(super) fn of_lines(name: &str, lines: &[String]) -> Self {
        Self::new(name, format!("{}\n", lines.join("\n")).as_bytes(), Secrecy::Public)
    }
}

pub(super) fn manifest_file(name: &str) -> String {
    format!("{name}.yaml")
}

impl Output {
    pub(super) fn on_host(folder: &Path) -> Result<Self, InitError> {
        Self::new(folder, true)
    }

    pub(super) fn new(folder: &Path, is_for_host: bool) -> Result<Self, InitError> {
        let invalid = |problem: &str| InitError::Input(format!("--output {}: {problem}", folder.display()));
        if folder.to_str().is_none_or(|text| text.contains(needs_escaping)) {
            return Err(invalid("the path contains a character that cannot be printed; choose another directory"));
        }
        if folder.exists() && !folder.is_dir() {
            return Err(invalid("this is a file; name the directory for the new files"));
        }
        let absolute = folder.canonicalize().or_else(|_| std::path::absolute(folder)).unwrap_or_default();
        let is_service_folder =
            absolute == Path::new(SERVICE_FOLDER) || is_same_file(folder, Path::new(SERVICE_FOLDER));
        let layout = match is_for_host && is_service_folder {
            true => Layout::Service {
                group: group_id(&fs::read_to_string("/etc/group").unwrap_or_default(), SERVICE_GROUP).ok_or_else(
                    || {
                        invalid(
                            "the group bindproxy does not exist, so the service could not read the files; install the \
                         package first, or run `useradd --system --user-group bindproxy`",
                        )
                    },
                )?,
            },
            false => Layout::Private,
        };
        let output = Self { folder: folder.to_owned(), layout };
        output.reject_inaccessible(folder, 0o1, "0750")?;
        Ok(output)
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        if self.folder == Path::new(".") { name.into() } else { self.folder.join(name) }
    }

    /// Returns true if the file is the user's `original`, and false if it does not exist.
    pub(super) fn is_in_place(&self, name: &str, original: Option<&Path>) -> Result<bool, InitError> {
        let path = self.path(name);
        if original.is_some_and(|original| is_same_file(original, &path)) {
            self.reject_inaccessible(&path, 0o4, "0640")?;
            return Ok(true);
        }
        if path.symlink_metadata().is_err() {
            return Ok(false);
        }
        Err(InitError::Input(format!(
            "{} already exists, and is never overwritten; move it away, or choose another directory with --output",
            path.display()
        )))
    }

    /// Fails if `path` exists and the service lacks the permission `bit` on it.
    fn reject_inaccessible(&self, path: &Path, bit: u32, mode: &str) -> Result<(), InitError> {
        let (Layout::Service { group }, Ok(found)) = (self.layout, path.metadata()) else { return Ok(()) };
        let granted = if found.gid() == group { found.mode() >> 3 } else { found.mode() };
        if granted & bit != 0 {
            return Ok(());
        }
        let path = quote::shell_path(path);
        Err(InitError::Input(format!(
            "the service could not read {path}; run: chgrp {SERVICE_GROUP} {path} && chmod {mode} {path}"
        )))
    }

    /// Writes `files`, and calls `verify` with their folder. Removes them again if anything fails.
    pub(super) fn write(
        &self,
        files: &[NewFile],
        verify: impl FnOnce(&Path) -> Result<(), InitError>,
    ) -> Result<(), InitError> {
        let mut created = Vec::new();
        let result = self.create(files, &mut created).and_then(|()| verify(&self.folder));
        if result.is_err() {
            for path in created.iter().rev() {
                let _ = fs::remove_file(path).or_else(|_| fs::remove_dir(path));
            }
        }
        result
    }

    fn create(&self, files: &[NewFile], created: &mut Vec<PathBuf>) -> Result<(), InitError> {
        let failed = |path: &Path, error: io::Error| {
            InitError::Failed(format!("{} cannot be written: {error}; check --output", path.display()))
        };
        for file in files {
            if !self.is_in_place(&file.name, file.original.as_deref())? {
                let path = self.path(&file.name);
                let missing: Vec<&Path> = path
                    .ancestors()
                    .skip(1)
                    .take_while(|path| !path.as_os_str().is_empty() && !path.exists())
                    .collect();
                for folder in missing.into_iter().rev() {
                    DirBuilder::new().mode(0o700).create(folder).map_err(|error| failed(folder, error))?;
                    created.push(folder.to_owned());
                    File::open(folder)
                        .and_then(|opened| self.grant(&opened, 0o700))
                        .map_err(|error| failed(folder, error))?;
                }
                self.create_file(&path, file, created).map_err(|error| failed(&path, error))?;
            }
        }
        Ok(())
    }

    fn create_file(&self, path: &Path, file: &NewFile, created: &mut Vec<PathBuf>) -> io::Result<()> {
        let mut opened = File::options().write(true).create_new(true).mode(0o600).open(path)?;
        created.push(path.to_owned());
        self.grant(
            &opened,
            match file.secrecy {
                Secrecy::Public => 0o644,
                Secrecy::Secret => 0o600,
            },
        )?;
        opened.write_all(&file.contents)?;
        opened.sync_all()
    }

    /// Sets `mode`, and lets the service do everything that the owner may, except write.
    fn grant(&self, file: &File, mode: u32) -> io::Result<()> {
        match self.layout {
            Layout::Private => file.set_permissions(Permissions::from_mode(mode)),
            Layout::Service { group } => {
                unix::fchown(file, None, Some(group))?;
                file.set_permissions(Permissions::from_mode(mode | ((mode & 0o500) >> 3)))
            }
        }
    }
}

/// Looks a group up in the text of `/etc/group`. The static program cannot use NSS, and the package's group is local.
fn group_id(groups: &str, name: &str) -> Option<u32> {
    let line = groups.lines().find(|line| line.split(':').next() == Some(name))?;
    line.split(':').nth(2)?.parse().ok()
}
