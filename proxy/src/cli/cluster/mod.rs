//! `bindproxy cluster`: copies a proxy's configuration to another host, so that both form a cluster.

mod addresses;
mod archive;
mod arguments;
mod destination;
mod encoding;
mod error;
mod founding;
mod invitation;
mod invite;
mod join;
mod next_steps;
mod own_entry;
mod owned_files;
mod portable;
mod site;
mod suitability;
mod yaml_edit;

use std::io::Write;

use anyhow::Context as _;
use bindproxy_terminal::lines;

pub use self::arguments::{ClusterCommand, InviteArgs, JoinArgs};
use super::Outcome;

/// Runs `cluster invite` or `cluster join`.
pub fn run(command: &ClusterCommand, out: &mut impl Write, err: &mut impl Write) -> anyhow::Result<Outcome> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("starting")?;
    let (name, result) = match command {
        ClusterCommand::Invite(arguments) => ("invite", runtime.block_on(invite::invite(arguments, err))),
        ClusterCommand::Join(arguments) => ("join", runtime.block_on(join::join(arguments, out))),
    };
    Ok(result.unwrap_or_else(|error| {
        // A closed stderr must not replace the exit status: `main` treats a broken pipe as success.
        let _ = writeln!(err, "bindproxy cluster {name}: {}", lines(&error.to_string()));
        error.outcome()
    }))
}
