//! `bindproxy cluster join --update`.

use std::io::Write;
use std::path::PathBuf;

use bindproxy_terminal::lines;

use super::arguments::JoinArgs;
use super::error::ClusterError;
use super::file_changes::{self, FileChanges};
use super::invitation::Invitation;
use super::revisions::{self, Difference, Part};
use super::{addresses, own_proxy, portable, receive, records};
use crate::cli::Outcome;
use crate::cli::init::output::{CONFIGURATION_FILE, Layout, NewFile, Output, Secrecy};
use crate::config::{self, Config, RestartOnly};

const UNCHANGED: &str = "Nothing was changed.";

/// What an update does.
#[derive(Default)]
struct Plan {
    replaced: Vec<Part>,
    /// Changed only on this host.
    kept: Vec<Part>,
    replaces_configuration: bool,
}

pub(super) fn update(arguments: &JoinArgs, out: &mut impl Write) -> Result<Outcome, ClusterError> {
    let prepare = || {
        let invitation = receive::read(arguments.file.as_deref(), &arguments.output)?.0;
        let output = Output::on_host(&arguments.output)?;
        let plan = plan(&invitation, &output, arguments.overwrite)?;
        Ok((invitation, output, plan))
    };
    let (invitation, output, plan) = prepare().map_err(|error: ClusterError| error.and(UNCHANGED))?;
    let files = match arguments.config.as_slice() {
        [] => vec![output.path(CONFIGURATION_FILE)],
        named => crate::cli::config_files::named(named),
    };
    let before = config::load_with(&files, &config::Overrides::default()).ok().map(|loaded| loaded.config);
    let mut changes = FileChanges::default();
    let result = install(&invitation, &output, &plan, &mut changes).and_then(|()| activate(&files, before, &output));
    let result = match result {
        Ok(result) => result,
        Err(error) => return Err(changes.undo(error)),
    };
    changes.keep();
    let mut told: Vec<String> = plan.replaced.iter().map(|part| format!("updated  {part}")).collect();
    told.extend(plan.kept.iter().map(|part| format!("kept     {part}, which was changed only on this host")));
    told.extend(told.is_empty().then(|| "This host already has these settings and files.".to_owned()));
    // The files are in place even if the output is closed.
    let _ = out.write_all(lines(&format!("{}\n{result}\n", told.join("\n"))).as_bytes());
    Ok(Outcome::Done)
}

fn plan(invitation: &Invitation, output: &Output, overwrite: bool) -> Result<Plan, ClusterError> {
    let path = output.path(CONFIGURATION_FILE);
    if !path.exists() {
        return Err(ClusterError::Input(format!("{} does not exist; to add this host, omit --update", path.display())));
    }
    receive::reject_linked_folders(invitation, output)?;
    let (sent_config, sent) = portable::contents(&invitation.files)?;
    let names = invitation.files.iter().map(|file| &file.name).filter(|name| output.path(name).exists());
    let read = |name: &String| Ok(NewFile::new(name, &file_changes::read(&output.path(name))?, Secrecy::Secret));
    let own_files = names.map(read).collect::<Result<Vec<_>, ClusterError>>()?;
    let (own_config, own) = match portable::contents(&own_files) {
        Ok((config, own)) => (Some(config), own),
        Err(_) if overwrite => (None, revisions::Hashes::new()),
        Err(_) => return Err(conflict(&[format!("{}, which is invalid", path.display())])),
    };
    let record = records::read_revisions(output);
    let mut differences = revisions::compare((&own, record.as_ref()), (&sent, invitation.manifest.revisions.as_ref()));
    let address = |config: &Config| config.cluster.as_ref().map(|cluster| cluster.address);
    if own_config.is_some_and(|own| address(&own) != address(&sent_config)) {
        differences.push((Part::Section("cluster.address".to_owned()), Difference::Local));
    }
    let sections = || differences.iter().filter(|(part, _)| matches!(part, Part::Section(_)));
    // The file is replaced as a whole, so a section that was changed here survives only if no other one changes.
    let keeps_configuration =
        !overwrite && sections().next().is_some() && sections().all(|(_, it)| *it == Difference::Local);
    let mut plan = Plan { replaces_configuration: !keeps_configuration, ..Plan::default() };
    let mut conflicts = Vec::new();
    for (part, difference) in differences {
        match difference {
            _ if overwrite => plan.replaced.push(part),
            Difference::Incoming => plan.replaced.push(part),
            Difference::Local if keeps_configuration || matches!(part, Part::File(_)) => plan.kept.push(part),
            Difference::Local => conflicts.push(format!("{part}, which was changed only on this host")),
            Difference::Both => conflicts.push(format!("{part}, which was changed on both hosts")),
            Difference::Outdated => conflicts.push(format!("{part}, of which the inviting host has missed a change")),
            Difference::Unknown => conflicts.push(format!("{part}, for which no earlier update tells who changed it")),
        }
    }
    if conflicts.is_empty() { Ok(plan) } else { Err(conflict(&conflicts)) }
}

fn conflict(parts: &[String]) -> ClusterError {
    ClusterError::Input(format!(
        "the update would overwrite:\n  {}\nCompare the two hosts, and copy what should stay to the inviting one. To \
         replace all of this, add --overwrite.",
        parts.join("\n  ")
    ))
}

/// The configuration comes last, so that it never refers to a file that is not there yet.
fn install(
    invitation: &Invitation,
    output: &Output,
    plan: &Plan,
    changes: &mut FileChanges,
) -> Result<(), ClusterError> {
    for file in &invitation.files {
        let is_replaced = match file.name.as_str() {
            CONFIGURATION_FILE => plan.replaces_configuration,
            name => plan.replaced.contains(&Part::File(name.to_owned())),
        };
        if is_replaced {
            changes.put(output, file)?;
        }
    }
    records::of(&invitation.manifest).iter().try_for_each(|file| changes.put(output, file))
}

/// Validates the installed files, and reloads. Returns what to tell the user.
fn activate(files: &[PathBuf], before: Option<Config>, output: &Output) -> Result<String, ClusterError> {
    let loaded = config::load_with(files, &config::Overrides::default());
    let after = loaded.map_err(|problems| ClusterError::Input(receive::invalid(&problems)))?.config;
    let before = before.as_ref().unwrap_or(&after);
    if !addresses::is_in_use(before.admin.address) {
        return Ok(format!("The proxy is not running; start it{}", command(output, "start")));
    }
    match RestartOnly::of(before).difference(&RestartOnly::of(&after)) {
        Some(field) => Ok(format!(
            "A change to {field} needs a restart, and nothing applies until then; restart the proxy while the other \
             members are alive{}",
            command(output, "restart")
        )),
        None => own_proxy::reload(files),
    }
}

fn command(output: &Output, action: &str) -> String {
    match output.layout {
        Layout::Private => ".".to_owned(),
        Layout::Service { group: _ } => format!(":\n  systemctl {action} bindproxy"),
    }
}
