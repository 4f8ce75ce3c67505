//! The configuration of the inviting host.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use super::error::ClusterError;
use super::{encoding, owned_files};
use crate::cli::config_files::ConfigFiles;
use crate::cli::ownership::is_same_file;
use crate::config::{self, Config, Problems, read_bounded};

pub(super) struct Site {
    /// The first configuration file, which receives the `cluster` section.
    pub(super) main: ConfigFile,
    /// The configuration files that are merged over the first one.
    pub(super) overlays: Vec<ConfigFile>,
    /// The merged configuration. Its paths are absolute.
    pub(super) config: Config,
    /// The absolute path of the folder where the relative paths of `main` start.
    pub(super) folder: PathBuf,
    /// A file lock. Without it, two concurrent invitations would each create a CA.
    _lock: Option<File>,
}

#[derive(Clone)]
pub(super) struct ConfigFile {
    pub(super) path: PathBuf,
    pub(super) contents: Vec<u8>,
}

impl Site {
    pub(super) fn read(files: &ConfigFiles) -> Result<Self, ClusterError> {
        // An untrusted configuration file could name any file of this host, which the invitation would then contain.
        if let Some(warning) = files.warning() {
            return Err(ClusterError::Input(warning));
        }
        let mut paths = files.paths();
        // If the working directory is /etc/bindproxy, the system's configuration file is found twice.
        paths.dedup_by(|later, earlier| is_same_file(later, earlier));
        let first = paths.first().and_then(|path| std::path::absolute(path).ok()).unwrap_or_default();
        let folder = first.parent().unwrap_or(Path::new("/")).to_owned();
        let lock = File::open(&folder).ok().filter(|opened| opened.lock().is_ok());
        let mut read = paths.into_iter().map(ConfigFile::read).collect::<Result<Vec<_>, _>>()?.into_iter();
        let main = read.next().ok_or_else(|| ClusterError::Input("--config names no file".to_owned()))?;
        let overlays: Vec<ConfigFile> = read.collect();
        let config = load([&main].into_iter().chain(&overlays)).map_err(|problems| {
            ClusterError::Input(format!("the configuration in {} is invalid:\n{problems}", main.path.display()))
        })?;
        Ok(Self { main, overlays, config, folder, _lock: lock })
    }

    pub(super) fn files(&self) -> impl Iterator<Item = &ConfigFile> {
        [&self.main].into_iter().chain(&self.overlays)
    }

    /// Applies `change` to the text of the main file, and saves it only if the configuration then equals `expected`.
    pub(super) fn edit(&mut self, expected: Config, change: impl FnOnce(&str) -> Option<String>) -> io::Result<()> {
        let unusual = || io::Error::other("the result would not be the intended configuration");
        let contents = encoding::edited(&self.main.contents, change).ok_or_else(unusual)?;
        let edited = ConfigFile { path: self.main.path.clone(), contents };
        if !load([&edited].into_iter().chain(&self.overlays)).is_ok_and(|config| config == expected) {
            return Err(unusual());
        }
        owned_files::replace(&edited.path, &self.main.contents, &edited.contents)?;
        self.main = edited;
        self.config = expected;
        Ok(())
    }
}

impl ConfigFile {
    fn read(path: PathBuf) -> Result<Self, ClusterError> {
        match read_bounded(&path) {
            Ok(contents) => Ok(Self { path, contents }),
            Err(error) => Err(ClusterError::Input(format!(
                "{} cannot be read: {error}; run this command as root on a host that already has a proxy, or specify \
                 the configuration with --config",
                path.display()
            ))),
        }
    }
}

/// Validates the merged files, and the files that they refer to, as `run` does.
pub(super) fn load<'a>(files: impl IntoIterator<Item = &'a ConfigFile>) -> Result<Config, Problems> {
    let contents = files.into_iter().map(|file| (file.path.clone(), Ok(file.contents.clone())));
    Ok(config::load_contents(contents.collect())?.config)
}
