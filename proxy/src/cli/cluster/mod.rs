//! `bindproxy cluster`: adds, updates, and removes the hosts of a cluster, and rotates its secrets.

mod addresses;
mod archive;
mod arguments;
mod destination;
mod encoding;
mod error;
mod file_changes;
mod founding;
mod invitation;
mod invite;
mod join;
mod next_steps;
mod own_entry;
mod own_proxy;
mod owned_files;
mod portable;
mod receive;
mod records;
mod revisions;
mod rotation;
mod site;
mod suitability;
mod update;
mod update_plan;
mod yaml_edit;

use std::io::Write;

use anyhow::Context as _;
use bindproxy_terminal::lines;

use self::arguments::RemoveArgs;
pub use self::arguments::{ClusterCommand, InviteArgs, JoinArgs};
use self::rotation::Secret;
use super::Outcome;
use super::ask::{self, Verb};

pub fn run(command: &ClusterCommand, out: &mut impl Write, err: &mut impl Write) -> anyhow::Result<Outcome> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("starting")?;
    let (name, result) = match command {
        ClusterCommand::Invite(arguments) => ("invite", runtime.block_on(invite::invite(arguments, err))),
        ClusterCommand::Join(arguments) if arguments.update => ("join", update::update(arguments, out)),
        ClusterCommand::Join(arguments) => ("join", runtime.block_on(join::join(arguments, out))),
        ClusterCommand::Remove(RemoveArgs { name, undo, admin }) => {
            return ask::run_verb(&Verb::RemoveMember { name: name.clone(), undo: *undo }, admin, out);
        }
        ClusterCommand::RotateKey(arguments) => {
            (Secret::HashingKey.command(), rotation::rotate(Secret::HashingKey, arguments, out))
        }
        ClusterCommand::RotateCertificate(arguments) => {
            (Secret::Certificate.command(), rotation::rotate(Secret::Certificate, arguments, out))
        }
    };
    Ok(result.unwrap_or_else(|error| {
        // A closed stderr must not replace the exit status: `main` treats a broken pipe as success.
        let _ = writeln!(err, "bindproxy cluster {name}: {}", lines(&error.to_string()));
        error.outcome()
    }))
}
