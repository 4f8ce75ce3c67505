//! The files that `invite` and `join` keep beside the configuration.

use serde::Serialize;

use super::invitation::Manifest;
use super::revisions::{REVISIONS_FILE, Revisions};
use crate::cli::output::{NewFile, Output, Secrecy};
use crate::cluster::overview::INVITED_MEMBERS_FILE;
use crate::config::read_bounded;

/// Reads the record of the configuration revisions that this host last sent or received. If it is unreadable, `join
/// --update` overwrites nothing automatically.
pub(super) fn read_revisions(output: &Output) -> Option<Revisions> {
    serde_json::from_slice(&read_bounded(&output.path(REVISIONS_FILE)).ok()?).ok()
}

/// The record of configuration revisions is secret, because it contains hashes of files with passwords.
pub(super) fn of_revisions(revisions: &Revisions) -> NewFile {
    file(REVISIONS_FILE, revisions, Secrecy::Secret)
}

/// Returns the files for the host that receives an invitation.
pub(super) fn of(manifest: &Manifest) -> Vec<NewFile> {
    let members = manifest.members.iter().map(|members| file(INVITED_MEMBERS_FILE, members, Secrecy::Public));
    members.chain(manifest.revisions.iter().map(of_revisions)).collect()
}

fn file(name: &str, value: &impl Serialize, secrecy: Secrecy) -> NewFile {
    NewFile::new(name, &serde_json::to_vec_pretty(value).unwrap_or_default(), secrecy)
}
