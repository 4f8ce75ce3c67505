//! Reads the files of the active configuration again while a new configuration is rejected.
//!
//! Otherwise a typo in the new configuration would keep a renewed certificate from being loaded, until the old one
//! expires. But a file that belongs to the rejected change must wait with it.

use std::path::PathBuf;

use super::{Attempt, NotAsked, Reloader};
use crate::config::{self, Config, Loaded};
use crate::server::new_servers::Servers;
use crate::upstream::targets::Removal;

/// The changed files that were not applied, because they must wait together with the rejected configuration.
#[derive(Default)]
pub(super) struct Waiting {
    /// True if the upstreams' TLS files have changed, and no server has answered with them.
    pub(super) has_tls_files: bool,
    /// The files with the service account's name and password.
    pub(super) secrets: Vec<PathBuf>,
}

impl Reloader {
    /// Reads the files that the active configuration names again, and returns those that cannot be applied yet.
    /// `rejected` is the rejected new configuration, or `None` if that is invalid.
    pub(super) async fn renew(&self, rejected: Option<&Loaded>, attempt: &Attempt) -> Result<Waiting, NotAsked> {
        let changed = self.active.lock().changed();
        let active = self.active.lock().loaded.clone();
        let mut renewed = active.renewed();
        let mut waiting = Waiting::default();
        if Servers::of(&renewed) != Servers::of(&active) && !self.accepts_tls_files(&renewed, attempt)? {
            renewed.material.keep_upstream_tls(&active.material);
            waiting.has_tls_files = true;
        }
        let written = rejected.map(|it| it.config.clone()).or_else(|| config::as_written(&self.files));
        if let Some(directory) = &active.config.directory
            && renewed.material.directory_login != active.material.directory_login
            && (waiting.has_tls_files || written.is_none_or(|it| needs_other_password(&active.config, &it)))
        {
            renewed.material.directory_login.clone_from(&active.material.directory_login);
            waiting.secrets.extend(directory.bind_dn_file.iter().chain(&directory.password_file).cloned());
        }
        if changed.is_some() {
            self.active.lock().fingerprint = changed;
        } else if Servers::of(&renewed) == Servers::of(&active)
            && renewed.material.directory_login == active.material.directory_login
        {
            return Ok(waiting);
        }
        match self.apply(&renewed, Removal::WhenReplaced).await {
            Ok(()) => {
                self.announce_material(&renewed);
                tracing::info!(hash = %renewed.hash, "reloaded the files that the active configuration refers to");
                self.active.lock().loaded = renewed;
            }
            Err(error) => tracing::error!(%error, "cannot use the changed files of the active configuration"),
        }
        Ok(waiting)
    }

    fn accepts_tls_files(&self, renewed: &Loaded, attempt: &Attempt) -> Result<bool, NotAsked> {
        // SIGHUP forces the new configuration, but that was rejected. It must not force a part of it, such as a new CA,
        // onto the current servers. The next poll checks those servers.
        if attempt.cause.insists() && self.guards_servers() {
            return Ok(false);
        }
        Ok(self.answer_for(renewed, attempt)?.is_ok())
    }
}

/// Returns true if the password file may hold the password for other servers or another account. The current server
/// would count it as a failure, and the proxy would then stop reading accounts.
fn needs_other_password(active: &Config, written: &Config) -> bool {
    let has_moved = active.upstreams != written.upstreams;
    match (&active.directory, &written.directory) {
        (Some(active), Some(written)) => {
            active.password_file == written.password_file && (has_moved || active.bind_dn != written.bind_dn)
        }
        (None, _) | (_, None) => has_moved,
    }
}
