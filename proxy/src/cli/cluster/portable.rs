//! Collects a configuration and the files that it refers to, in a form that works in any folder of another host.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::error::ClusterError;
use super::revisions::{self, Hashes, REVISIONS_FILE};
use super::site::Site;
use super::{addresses, archive, encoding, yaml_edit};
use crate::cli::output::{CONFIGURATION_FILE, NewFile, Secrecy};
use crate::cluster::overview::INVITED_MEMBERS_FILE;
use crate::config::{self, Config, FilePurpose, HostPort, Overrides, read, read_bounded, text_file, visit_files};

/// A placeholder for the folder on the new host.
pub(super) const ANY_FOLDER: &str = "/-";

pub(super) struct Portable {
    /// The configuration file comes last.
    pub(super) files: Vec<NewFile>,
    /// Notes for the user on how the collected files differ from their originals.
    pub(super) notes: Vec<String>,
}

pub(super) fn collect(site: &Site, invited: &HostPort) -> Result<Portable, ClusterError> {
    let names = names(site);
    let mut files = Vec::new();
    let mut notes = Vec::new();
    for (path, name) in &names {
        let contents = read_bounded(path)
            .map(Zeroizing::new)
            .map_err(|error| ClusterError::Failed(format!("{} cannot be read: {error}", path.display())))?;
        let secrecy = if is_certificate(&contents) { secrecy_of(path) } else { Secrecy::Secret };
        files.push(NewFile::new(name, &contents, secrecy));
        if site.folder.join(name) != *path {
            notes.push(format!("The new host gets a copy of {} as {name}. Renew both together.", path.display()));
        }
    }
    let wanted = for_new_host(site, &names, invited);
    let contents = match edited(site, &wanted) {
        Some(contents) => contents,
        None => {
            let originals = config::names(site.files().map(|file| &file.path));
            notes.push(format!("The new host gets the options of {originals} in one file, without the comments."));
            generated(&wanted)?
        }
    };
    files.push(NewFile::new(CONFIGURATION_FILE, &contents, secrecy_of(&site.main.path)));
    Ok(Portable { files, notes })
}

/// Returns the configuration in a file of an invitation, without opening the files that it refers to.
pub(super) fn parse(contents: &[u8], folder: &Path) -> Result<Config, config::Problems> {
    let layers = read::contents(vec![(folder.join(CONFIGURATION_FILE), Ok(contents.to_vec()))])?;
    Ok(config::check(&layers, &Overrides::default(), |_, _| ())?.config)
}

/// Returns the configuration and the hashes of an invitation's files.
pub(super) fn contents(files: &[NewFile]) -> Result<(Config, Hashes), ClusterError> {
    let (main, others) = files.split_last().ok_or_else(|| ClusterError::Failed("there is no file".to_owned()))?;
    let config = parse(&main.contents, Path::new(ANY_FOLDER)).map_err(|it| ClusterError::Input(it.to_string()))?;
    let hashes = revisions::hashes(&config, others);
    Ok((config, hashes))
}

fn is_certificate(contents: &[u8]) -> bool {
    text_file::decode_lossy(contents).is_ok_and(|it| it.contains("BEGIN CERTIFICATE") && !it.contains("PRIVATE KEY"))
}

fn secrecy_of(path: &Path) -> Secrecy {
    if path.metadata().is_ok_and(|found| found.mode() & 0o004 != 0) { Secrecy::Public } else { Secrecy::Secret }
}

/// Returns, for each file that the proxy reads, its name in the invitation. A file in the configuration's folder keeps
/// its name.
fn names(site: &Site) -> BTreeMap<PathBuf, String> {
    let mut taken = Vec::from(
        [CONFIGURATION_FILE, archive::MANIFEST_FILE, REVISIONS_FILE, INVITED_MEMBERS_FILE].map(PathBuf::from),
    );
    visit_files(&mut site.config.clone(), |_, purpose, path| {
        if purpose != FilePurpose::Contents {
            taken.extend(name_within(&site.folder, path).map(PathBuf::from));
        }
    });
    let mut paths = config::named_files(&site.config);
    paths.sort_by_key(|path| name_within(&site.folder, path).is_none());
    let mut names = BTreeMap::new();
    for path in paths {
        let file_name = path.file_name().and_then(|name| name.to_str()).filter(|name| archive::is_valid_name(name));
        let file_name = file_name.unwrap_or("file");
        let mut name = name_within(&site.folder, &path).unwrap_or_else(|| file_name.to_owned());
        let mut number = 1;
        while taken.iter().any(|other| other.starts_with(&name) || Path::new(&name).starts_with(other)) {
            number += 1;
            name = format!("{number}-{file_name}");
        }
        taken.push(PathBuf::from(&name));
        names.insert(path, name);
    }
    names
}

fn name_within(folder: &Path, path: &Path) -> Option<String> {
    let relative: PathBuf = path.strip_prefix(folder).ok()?.components().collect();
    relative.to_str().filter(|name| archive::is_valid_name(name)).map(str::to_owned)
}

/// Returns the configuration of the new host, with relative paths for everything in its folder.
fn for_new_host(site: &Site, names: &BTreeMap<PathBuf, String>, invited: &HostPort) -> Config {
    let mut config = site.config.clone();
    visit_files(&mut config, |_, purpose, path| {
        let relative = match purpose {
            FilePurpose::Contents => names.get(path.as_path()).map(PathBuf::from),
            FilePurpose::Socket | FilePurpose::State => path.strip_prefix(&site.folder).ok().map(Path::to_owned),
        };
        if let Some(relative) = relative {
            *path = relative;
        }
    });
    if let Some(cluster) = &mut config.cluster {
        let loopback = addresses::literal_loopback(&invited.host).filter(|_| cluster.address.ip().is_loopback());
        cluster.address = SocketAddr::new(loopback.unwrap_or(cluster.address.ip()), invited.port);
    }
    config
}

/// Returns this host's configuration file with its comments. Only the values that differ from `wanted` are replaced.
fn edited(site: &Site, wanted: &Config) -> Option<Vec<u8>> {
    if !site.overlays.is_empty() {
        return None;
    }
    let folder = Path::new(ANY_FOLDER);
    let mut present = parse(&site.main.contents, folder).ok()?;
    let mut present_paths = BTreeMap::new();
    visit_files(&mut present, |field, _, path| {
        present_paths.insert(field.to_owned(), path.clone());
    });
    let mut changes = Vec::new();
    let mut resolved = wanted.clone();
    visit_files(&mut resolved, |field, _, path| {
        let absolute = folder.join(&*path);
        if present_paths.get(field) != Some(&absolute) {
            changes.push((field.to_owned(), path.to_string_lossy().into_owned()));
        }
        *path = absolute;
    });
    let address = wanted.cluster.as_ref()?.address;
    if address != present.cluster?.address {
        changes.push(("cluster.address".to_owned(), address.to_string()));
    }
    let contents = encoding::edited(&site.main.contents, |text| {
        // A field that is a YAML alias cannot be replaced, but it changes with its anchor.
        let apply =
            |text: String, (field, value): &(String, String)| yaml_edit::replace(&text, field, value).unwrap_or(text);
        Some(changes.iter().fold(text.to_owned(), apply))
    })?;
    parse(&contents, folder).is_ok_and(|config| config == resolved).then_some(contents)
}

fn generated(wanted: &Config) -> Result<Vec<u8>, ClusterError> {
    let failed = |error: String| ClusterError::Failed(format!("the configuration cannot be converted: {error}"));
    let fields = config::brief(wanted).map_err(|error| failed(error.to_string()))?;
    let text = serde_saphyr::to_string(&fields).map_err(|error| failed(error.to_string()))?;
    Ok(text.into_bytes())
}
