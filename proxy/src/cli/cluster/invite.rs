//! `bindproxy cluster invite`.
//!
//! An additional member is not added to `cluster.discovery`. If it were, a running member would reject every reload
//! until it restarts, and a new member needs only the address of one other member.

use std::io::Write;

use bindproxy_terminal::whole;

use super::addresses::{self, DEFAULT_PORT};
use super::arguments::InviteArgs;
use super::destination::Destination;
use super::error::ClusterError;
use super::file_changes::FileChanges;
use super::invitation::{Invitation, Manifest, checksums};
use super::revisions::Revisions;
use super::site::Site;
use super::{archive, founding, own_entry, portable, records};
use crate::cli::Outcome;
use crate::cli::output::Output;
use crate::cli::quote;
use crate::cluster::overview::SavedMembers;
use crate::config::{Cluster, HostPort};

pub(super) async fn invite(arguments: &InviteArgs, err: &mut impl Write) -> Result<Outcome, ClusterError> {
    // A closed stderr is no reason to stop.
    let mut tell = |line: &str| drop(writeln!(err, "{}", whole(line)));
    let destination = Destination::open(arguments.output.as_deref())?;
    let mut site = Site::read(&arguments.files)?;
    let (own, invited) = members(arguments, site.config.cluster.as_ref()).await?;
    let resolves = !addresses::resolve(&invited.host).await.is_empty();
    if site.config.cluster.is_none() {
        // Fail before adding a `cluster` section for a host that does not resolve. The running proxy would reject every
        // reload because of the unwanted section.
        if !resolves {
            return Err(ClusterError::Input(format!(
                "{} does not resolve on this host; check its spelling and your DNS, or use its IP address. Nothing was \
                 changed.",
                invited.host
            )));
        }
        tell(&founding::found(&mut site, &own, &invited).await?);
    } else if arguments.advertise.is_some() && !own_entry::is_listed(&site, &own) {
        tell(&own_entry::correct(&mut site, &own, &invited).await?);
    }
    if let Some(warning) = own_entry::doubt(&site, &own, arguments.advertise.is_none()).await {
        tell(&warning);
    }
    if !resolves {
        tell(&format!("warning: {} does not resolve on this host; check its spelling and your DNS", invited.host));
    }
    let portable::Portable { files, notes } = portable::collect(&site, &invited)?;
    notes.iter().for_each(|note| tell(note));
    let inviter_is_member = site.config.cluster.as_ref().is_some_and(|cluster| addresses::is_in_use(cluster.address));
    let output = Output::on_host(&site.folder).ok();
    let record = output.as_ref().and_then(records::read_revisions);
    let revisions = Revisions::after_sending(record, &portable::contents(&files)?.1);
    let mut changes = FileChanges::default();
    if let Some(Err(error)) = output.map(|output| changes.put(&output, &records::of_revisions(&revisions))) {
        tell(&format!("warning: {error}; the next `join --update` may need --overwrite"));
    }
    changes.keep();
    let saved = SavedMembers::path(&site.config).zip(site.config.cluster.as_ref());
    let manifest = Manifest {
        version: Manifest::VERSION,
        host: invited.host.clone(),
        inviter: own.host,
        inviter_is_member,
        checksums: checksums(&files),
        revisions: Some(revisions),
        members: saved.and_then(|(path, cluster)| SavedMembers::read(&path, cluster)),
    };
    if let Some(file) = destination.write(&archive::pack(&Invitation { manifest, files })?)? {
        let file = quote::shell_path(&file);
        tell(&format!("Wrote {file}, which contains secrets. Copy it to {}, and run there:", invited.host));
        tell("  bindproxy cluster join FILE");
        tell("Then delete both copies.");
    }
    Ok(Outcome::Done)
}

/// Returns this host and the invited one.
async fn members(arguments: &InviteArgs, cluster: Option<&Cluster>) -> Result<(HostPort, HostPort), ClusterError> {
    let port = cluster.map_or(DEFAULT_PORT, |cluster| cluster.address.port());
    let host = addresses::parse("HOST", &arguments.host, port)?.host;
    let own = match &arguments.advertise {
        Some(name) => addresses::parse("--advertise", name, port)?,
        None => addresses::parse("this host's name", &addresses::own_name(&host).await, port)
            .map_err(|error| error.and("Set another name with --advertise."))?,
    };
    let entry =
        cluster.into_iter().flat_map(addresses::listed).find(|member| addresses::is_same_host(&member.host, &host));
    let invited = addresses::parse("HOST", &arguments.host, entry.map_or(own.port, |member| member.port))?;
    Ok((own, invited))
}
