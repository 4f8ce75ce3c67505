//! `bindproxy cluster join`.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, IsTerminal as _, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bindproxy_help_desk::text;
use bindproxy_terminal::lines;

use super::arguments::JoinArgs;
use super::error::ClusterError;
use super::invitation::Invitation;
use super::{archive, next_steps, portable, suitability};
use crate::cli::init::error::InitError;
use crate::cli::init::output::{CONFIGURATION_FILE, Layout, Output};
use crate::cli::init::quote;
use crate::cli::{Outcome, connectivity};
use crate::clock::Clock;
use crate::config::{self, Config, Loaded};
use crate::upstream::connection::connect::Dialer;

/// The files stay in place if a check fails, because its fix is often a change to them.
pub(super) async fn join(arguments: &JoinArgs, out: &mut impl Write) -> Result<Outcome, ClusterError> {
    let (invitation, output, loaded) = install(arguments).map_err(|error| error.and("No files were written."))?;
    let wrote = format!("Wrote {} and the files that it refers to.", output.path(CONFIGURATION_FILE).display());
    let mut report = connectivity::report(&Arc::new(Dialer::new(Clock::start())), &loaded)
        .await
        .map_err(|error| ClusterError::Failed(format!("the check could not run: {error:#}")).and(&wrote))?;
    suitability::review(&mut report, &loaded, &invitation.manifest.host, output.layout).await;
    let steps = next_steps::text(&invitation.manifest, &loaded.config, &output, &report);
    // The exit status must show a failed check even if the output is closed.
    let _ = out.write_all(lines(&format!("{wrote}\n\n{}\n{steps}", text::check(&report))).as_bytes());
    Ok(if report.is_good() { Outcome::Done } else { Outcome::Fault })
}

fn install(arguments: &JoinArgs) -> Result<(Invitation, Output, Loaded), ClusterError> {
    let invitation = read(arguments.file.as_deref())?;
    let output = Output::on_host(&arguments.output)?;
    let config = configuration(&invitation, &arguments.output)?;
    reject_existing(&invitation, &config, &output)?;
    let mut loaded = None;
    output.write(&invitation.files, |folder| {
        let result = config::load(&folder.join(CONFIGURATION_FILE));
        loaded = Some(result.map_err(|problems| InitError::Input(invalid(&problems)))?);
        Ok(())
    })?;
    let loaded = loaded.ok_or_else(|| ClusterError::Failed("the configuration was not loaded".to_owned()))?;
    Ok((invitation, output, loaded))
}

fn read(file: Option<&Path>) -> Result<Invitation, ClusterError> {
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

fn invalid(problems: &config::Problems) -> String {
    format!(
        "the invitation's configuration is invalid on this host; check that both hosts have the same release of \
         bindproxy:\n{problems}"
    )
}

/// Returns the invitation's configuration, if it refers to exactly the other files of the invitation.
fn configuration(invitation: &Invitation, folder: &Path) -> Result<Config, ClusterError> {
    let altered = |problem: String| {
        ClusterError::Input(format!("the invitation {problem}; create a new one with `bindproxy cluster invite`"))
    };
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

fn reject_existing(invitation: &Invitation, config: &Config, output: &Output) -> Result<(), ClusterError> {
    let exists = |path: &Path| path.symlink_metadata().is_ok();
    let paths: Vec<PathBuf> = invitation.files.iter().map(|file| output.path(&file.name)).collect();
    for (file, path) in invitation.files.iter().zip(&paths) {
        let subfolders = file.name.matches('/').count();
        if let Some(link) = path.ancestors().skip(1).take(subfolders).find(|folder| folder.is_symlink()) {
            let problem = format!("{} is a link, and files are never written through one; remove it", link.display());
            return Err(ClusterError::Input(problem));
        }
    }
    let mut existing: Vec<&PathBuf> = paths.iter().filter(|path| exists(path)).collect();
    if existing.is_empty() {
        return Ok(());
    }
    let mut problem = "some of the invitation's files already exist, and are never overwritten.".to_owned();
    if exists(&output.path(CONFIGURATION_FILE)) {
        problem.push_str(" This host has already run `bindproxy init` or `bindproxy cluster join`.");
        problem.push_str(match output.layout {
            Layout::Private => " Stop its proxy first.",
            Layout::Service { group: _ } => " Stop its proxy first, with `systemctl stop bindproxy`.",
        });
        // The cluster's hashing key cannot open the state file of another proxy. A path outside the folder may belong
        // to the inviting proxy, if both run on one machine.
        let is_service = output.layout != Layout::Private;
        let folder = std::path::absolute(output.path(CONFIGURATION_FILE)).unwrap_or_default();
        let is_own = |path: &Path| is_service || path.parent() == folder.parent();
        existing.extend(config.cache.state_file.as_ref().filter(|path| exists(path) && is_own(path)));
    }
    let words: Vec<String> = existing.into_iter().map(|path| quote::shell_path(path)).collect();
    Err(ClusterError::Input(format!(
        "{problem}\nSave what you still need, remove these files, and repeat the invitation:\n  rm {}",
        words.join(" ")
    )))
}
