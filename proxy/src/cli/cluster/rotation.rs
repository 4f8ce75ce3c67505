//! `bindproxy cluster rotate-key` and `rotate-certificate`.
//!
//! Each rotation has three steps, so that every member accepts the new secret before any member uses it, and accepts
//! the old secret until no member uses it.

use std::io::Write;
use std::path::PathBuf;

use bindproxy_help_desk::api::{ClusterReport, StatusReport};
use bindproxy_status::MemberState;
use bindproxy_terminal::lines;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::arguments::{RotateArgs, Step};
use super::error::ClusterError;
use super::file_changes::{self, FileChanges};
use super::site::Site;
use super::yaml_edit::{self, Field};
use super::{founding, own_proxy};
use crate::cli::Outcome;
use crate::cli::output::{NewFile, Output, Secrecy};
use crate::cli::quote;
use crate::cluster::overview::fingerprints::{AUTHORITIES, CERTIFICATE, HASH_KEY};

const PREVIOUS_KEY_FILE: &str = "previous-hash.key";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Secret {
    HashingKey,
    Certificate,
}

/// The state of a key or certificate rotation in progress. Only this host has the state's file, because it holds the
/// new certificate until that is used.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Progress {
    next: Step,
    authority: String,
    certificate: String,
    key: String,
}

impl Secret {
    pub(super) fn command(self) -> &'static str {
        match self {
            Self::HashingKey => "rotate-key",
            Self::Certificate => "rotate-certificate",
        }
    }

    /// Returns the options in which the members must agree before `step`. Otherwise, the step would disconnect a
    /// member.
    fn agreed_before(self, step: Step) -> &'static [&'static str] {
        match (self, step) {
            (Self::HashingKey, _) => &[HASH_KEY],
            (Self::Certificate, Step::Prepare | Step::Activate) => &[AUTHORITIES],
            (Self::Certificate, Step::Finish) => &[AUTHORITIES, CERTIFICATE],
        }
    }
}

pub(super) fn rotate(secret: Secret, arguments: &RotateArgs, out: &mut impl Write) -> Result<Outcome, ClusterError> {
    let (step, command, files) = (arguments.step, secret.command(), arguments.files.paths());
    let mut site = Site::read(&arguments.files)?;
    let output = Output::on_host(&site.folder)?;
    let name = format!("bindproxy-{command}.json");
    let mut progress = read_progress(&output.path(&name))?;
    if step != progress.next {
        return Err(ClusterError::Input(format!(
            "the next step on this host is `bindproxy cluster {command} {}`; run all three steps on the same host. \
             Nothing was changed.",
            progress.next.name()
        )));
    }
    let status = own_proxy::status(&files)?;
    require_agreement(&status, secret.agreed_before(step)).map_err(|error| error.and("Nothing was changed."))?;
    let mut changes = FileChanges::default();
    let mut perform = || {
        match secret {
            Secret::HashingKey => change_key(step, &mut site, &mut changes)?,
            Secret::Certificate => change_certificate(step, &site, &mut progress, &mut changes)?,
        }
        progress.next = step.next();
        let contents = Zeroizing::new(serde_json::to_vec_pretty(&progress).unwrap_or_default());
        changes.put(&output, &NewFile::new(&name, &contents, Secrecy::Secret))?;
        own_proxy::reload(&files)
    };
    if let Err(error) = perform() {
        return Err(changes.undo(error));
    }
    changes.keep();
    if step == Step::Finish {
        // Ignore errors: if the progress file remains, it says that `prepare` is the next step, which is also what a
        // missing file means.
        let _ = std::fs::remove_file(output.path(&name));
    }
    // The step is complete even if the output is closed.
    let _ = out.write_all(lines(&next_steps(secret, step, status.cluster.is_some())).as_bytes());
    Ok(Outcome::Done)
}

fn read_progress(path: &std::path::Path) -> Result<Progress, ClusterError> {
    if !path.exists() {
        return Ok(Progress {
            next: Step::Prepare,
            authority: String::new(),
            certificate: String::new(),
            key: String::new(),
        });
    }
    // The library's error is left out, because it may quote the key.
    serde_json::from_slice(&file_changes::read(path)?)
        .map_err(|_| ClusterError::Failed(format!("{} is damaged; delete it, and begin again", path.display())))
}

fn require_agreement(status: &StatusReport, options: &[&str]) -> Result<(), ClusterError> {
    if status.config_error.is_some() {
        let problem = "this host's proxy has not applied its files; `bindproxy status` shows why";
        return Err(ClusterError::Failed(problem.to_owned()));
    }
    let Some(ClusterReport { members, missing, .. }) = &status.cluster else { return Ok(()) };
    let mut obstacles: Vec<String> = missing.iter().map(|member| format!("{} is missing", member.name)).collect();
    for member in members.iter().filter(|it| !it.removed && missing.iter().all(|missing| missing.name != it.name)) {
        let obstacle = match &member.comparison {
            _ if member.state != MemberState::Alive => "is not connected",
            None => "runs another release, or did not answer",
            Some(it) if it.rotation.iter().any(|option| options.contains(&option.as_str())) => "lacks the last update",
            Some(_) => continue,
        };
        obstacles.push(format!("{} {obstacle}", member.name));
    }
    if obstacles.is_empty() {
        return Ok(());
    }
    Err(ClusterError::Failed(format!(
        "this step would cut members off: {}. Start them and update them with `bindproxy cluster join --update`, or \
         remove them with `bindproxy cluster remove`.",
        obstacles.join(", ")
    )))
}

fn change_key(step: Step, site: &mut Site, changes: &mut FileChanges) -> Result<(), ClusterError> {
    let problem = "cache.keyFile is not set, so every start creates a new key";
    let current = site.config.cache.key_file.clone().ok_or_else(|| ClusterError::Input(problem.to_owned()))?;
    let previous = match site.config.cache.previous_key_file.clone() {
        Some(previous) if previous == current => {
            let problem = "cache.previousKeyFile names the same file as cache.keyFile; remove that option";
            return Err(ClusterError::Input(problem.to_owned()));
        }
        Some(previous) => previous,
        None => add_previous_key(site, &file_changes::read(&current)?, changes)?,
    };
    let (active, accepted) = (file_changes::read(&current)?, file_changes::read(&previous)?);
    match step {
        // Do not overwrite the previous hashing key of an unfinished rotation. It may be the only way to recognize the
        // known-good passwords of users who are on vacation.
        Step::Prepare if active != accepted => Err(ClusterError::Input(format!(
            "a rotation is unfinished, because {0} has another key. Finish it on the host where it began. If you cannot, \
             end it here and discard that key with `cat {1} >{0}`, and update the other members.",
            quote::shell_path(&previous),
            quote::shell_path(&current)
        ))),
        Step::Prepare => changes.replace(&previous, founding::new_hash_key().as_bytes()),
        Step::Activate if active == accepted => Err(ClusterError::Input(format!(
            "{} no longer has the new key; delete bindproxy-rotate-key.json, and begin again",
            previous.display()
        ))),
        Step::Activate => changes.replace(&current, &accepted).and_then(|()| changes.replace(&previous, &active)),
        Step::Finish => changes.replace(&previous, &active),
    }
}

/// Sets `cache.previousKeyFile`, which stays for later rotations. Returns its path.
fn add_previous_key(site: &mut Site, key: &[u8], changes: &mut FileChanges) -> Result<PathBuf, ClusterError> {
    let path = site.folder.join(PREVIOUS_KEY_FILE);
    founding::create(site, &[NewFile::new(PREVIOUS_KEY_FILE, key, Secrecy::Secret)])?;
    changes.note(path.clone(), None);
    let mut expected = site.config.clone();
    expected.cache.previous_key_file = Some(path.clone());
    let line = format!("previousKeyFile: {PREVIOUS_KEY_FILE}");
    let field = Field { name: "previousKeyFile", lines: vec![line.clone()], json: PREVIOUS_KEY_FILE.into() };
    let before = site.main.clone();
    site.edit(expected, |text| yaml_edit::add(text, "cache", &field)).map_err(|error| {
        ClusterError::Failed(format!(
            "{} cannot be edited safely: {error}. Copy the hashing key to {PREVIOUS_KEY_FILE}, add `{line}` to the \
             cache section, and run this command again.",
            before.path.display()
        ))
    })?;
    changes.note(before.path, Some(Zeroizing::new(before.contents)));
    Ok(path)
}

fn change_certificate(
    step: Step,
    site: &Site,
    progress: &mut Progress,
    changes: &mut FileChanges,
) -> Result<(), ClusterError> {
    let problem = "the configuration has no cluster section; to create a cluster, use `bindproxy cluster invite`";
    let cluster = site.config.cluster.as_ref().ok_or_else(|| ClusterError::Input(problem.to_owned()))?;
    match step {
        Step::Prepare => {
            let issued = founding::new_certificate(&cluster.name)?;
            let both = [&file_changes::read(&cluster.ca_file)?, &b"\n"[..], issued.authority.as_bytes()].concat();
            progress.authority = issued.authority;
            progress.certificate = issued.leaf.certificate;
            progress.key.clone_from(&issued.leaf.key);
            changes.replace(&cluster.ca_file, &both)
        }
        Step::Activate => {
            let (certificate, key) = (std::mem::take(&mut progress.certificate), std::mem::take(&mut progress.key));
            if cluster.key_file == cluster.certificate_file {
                return changes.replace(&cluster.key_file, (certificate + &key).as_bytes());
            }
            changes.replace(&cluster.key_file, key.as_bytes())?;
            changes.replace(&cluster.certificate_file, certificate.as_bytes())
        }
        Step::Finish => changes.replace(&cluster.ca_file, progress.authority.as_bytes()),
    }
}

fn next_steps(secret: Secret, step: Step, has_cluster: bool) -> String {
    let noun = if secret == Secret::HashingKey { "hashing key" } else { "cluster certificate" };
    let mut text = match step {
        Step::Prepare => format!("This host accepts a new {noun}, and still uses the old one.\n"),
        Step::Activate => format!("This host uses the new {noun}, and still accepts the old one.\n"),
        Step::Finish => format!("This host no longer accepts the old {noun}.\n"),
    };
    if has_cluster {
        text.push_str(
            "Update each other member:\n  bindproxy cluster invite HOST | ssh HOST bindproxy cluster join --update\n",
        );
    }
    let when = match (secret, step) {
        (_, Step::Finish) => return text,
        (Secret::HashingKey, Step::Activate) => "After a few weeks, or sooner if the key has leaked",
        _ => "Then",
    };
    text + &format!("{when}, run on this host:\n  bindproxy cluster {} {}\n", secret.command(), step.next().name())
}
