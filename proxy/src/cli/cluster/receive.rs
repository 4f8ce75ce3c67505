//! Reads an invitation, and verifies that it is complete and unchanged.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use super::error::ClusterError;
use super::invitation::Invitation;
use super::{archive, portable};
use crate::cli::output::Output;
use crate::config::{self, Config};

/// Returns the invitation, and its configuration as it would be in `folder`.
pub(super) fn read(file: Option<&Path>, folder: &Path) -> Result<(Invitation, Config), ClusterError> {
    let invitation = unpack(file)?;
    let config = configuration(&invitation, folder)?;
    match invitation.damaged_file() {
        Some(name) => Err(altered(format!("has a damaged copy of {name}"))),
        None => Ok((invitation, config)),
    }
}

fn altered(problem: String) -> ClusterError {
    ClusterError::Input(format!("the invitation {problem}; create a new one with `bindproxy cluster invite`"))
}

fn unpack(file: Option<&Path>) -> Result<Invitation, ClusterError> {
    match file.filter(|path| *path != Path::new("-")) {
        Some(path) => match File::open(path) {
            Ok(opened) => archive::unpack(opened),
            Err(error) => Err(ClusterError::Input(format!(
                "{} cannot be read: {error}; name the file that `bindproxy cluster invite --output` wrote",
                path.display()
            ))),
        },
        None if io::stdin().is_terminal() => Err(ClusterError::Input(
            "no invitation was given; name its file, or run on an existing member: bindproxy cluster invite HOST | ssh \
             HOST bindproxy cluster join"
                .to_owned(),
        )),
        None => archive::unpack(io::stdin().lock()),
    }
}

pub(super) fn invalid(problems: &config::Problems) -> String {
    format!(
        "the invitation's configuration is invalid on this host; check that both hosts have the same release of \
         bindproxy:\n{problems}"
    )
}

/// Returns the invitation's configuration, if it refers to exactly the other files of the invitation.
fn configuration(invitation: &Invitation, folder: &Path) -> Result<Config, ClusterError> {
    let (file, others) = invitation.files.split_last().ok_or_else(|| altered("is empty".to_owned()))?;
    let folder = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
    let config =
        portable::parse(&file.contents, &folder).map_err(|problems| ClusterError::Input(invalid(&problems)))?;
    let named: BTreeSet<PathBuf> = config::named_files(&config).into_iter().collect();
    let included: BTreeSet<PathBuf> = others.iter().map(|file| folder.join(&file.name)).collect();
    if let Some(path) = named.difference(&included).next() {
        return Err(altered(format!("refers to {}, which it does not contain", path.display())));
    }
    if let Some(path) = included.difference(&named).next() {
        return Err(altered(format!("would write {}, which its configuration does not refer to", path.display())));
    }
    if config.cluster.is_none() {
        return Err(altered("has no cluster section".to_owned()));
    }
    Ok(config)
}

pub(super) fn reject_linked_folders(invitation: &Invitation, output: &Output) -> Result<(), ClusterError> {
    for file in &invitation.files {
        let (path, subfolders) = (output.path(&file.name), file.name.matches('/').count());
        if let Some(link) = path.ancestors().skip(1).take(subfolders).find(|folder| folder.is_symlink()) {
            let problem = format!("{} is a link, and files are never written through one; remove it", link.display());
            return Err(ClusterError::Input(problem));
        }
    }
    Ok(())
}
