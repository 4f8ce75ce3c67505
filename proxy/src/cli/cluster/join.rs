//! `bindproxy cluster join`.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bindproxy_help_desk::text;
use bindproxy_terminal::lines;

use super::arguments::JoinArgs;
use super::error::ClusterError;
use super::file_changes::FileChanges;
use super::invitation::Invitation;
use super::{next_steps, receive, records, suitability};
use crate::cli::error::InitError;
use crate::cli::output::{CONFIGURATION_FILE, Layout, Output};
use crate::cli::quote;
use crate::cli::{Outcome, connectivity};
use crate::clock::Clock;
use crate::config::{self, Config, Loaded};
use crate::directory_server::connection::connect::Dialer;

/// Runs `cluster join`. The installed files stay in place if a check fails, because the fix is often a change to them.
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
    let (invitation, config) = receive::read(arguments.file.as_deref(), &arguments.output)?;
    let output = Output::on_host(&arguments.output)?;
    reject_existing(&invitation, &config, &output)?;
    let mut loaded = None;
    output.write(&invitation.files, |folder| {
        let result = config::load(&folder.join(CONFIGURATION_FILE));
        loaded = Some(result.map_err(|problems| InitError::Input(receive::invalid(&problems)))?);
        let mut changes = FileChanges::default();
        for file in records::of(&invitation.manifest) {
            changes.put(&output, &file).map_err(|error| InitError::Failed(error.to_string()))?;
        }
        changes.keep();
        Ok(())
    })?;
    let loaded = loaded.ok_or_else(|| ClusterError::Failed("the configuration was not loaded".to_owned()))?;
    Ok((invitation, output, loaded))
}

fn reject_existing(invitation: &Invitation, config: &Config, output: &Output) -> Result<(), ClusterError> {
    let exists = |path: &Path| path.symlink_metadata().is_ok();
    let paths: Vec<PathBuf> = invitation.files.iter().map(|file| output.path(&file.name)).collect();
    receive::reject_linked_folders(invitation, output)?;
    let mut existing: Vec<&PathBuf> = paths.iter().filter(|path| exists(path)).collect();
    if existing.is_empty() {
        return Ok(());
    }
    let mut problem = "some of the invitation's files already exist, and are never overwritten.".to_owned();
    if exists(&output.path(CONFIGURATION_FILE)) {
        problem.push_str(" This host has already run `bindproxy init` or `bindproxy cluster join`.");
        problem.push_str(" To update a member, add --update instead.");
        problem.push_str(match output.layout {
            Layout::Private => " Otherwise, stop its proxy first.",
            Layout::Service { group: _ } => " Otherwise, stop its proxy first, with `systemctl stop bindproxy`.",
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
