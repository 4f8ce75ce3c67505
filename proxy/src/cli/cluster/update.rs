//! `bindproxy cluster join --update`.

use std::io::Write;
use std::path::PathBuf;

use bindproxy_terminal::lines;

use super::arguments::JoinArgs;
use super::error::ClusterError;
use super::file_changes::FileChanges;
use super::invitation::Invitation;
use super::update_plan::{self, Plan};
use super::{addresses, own_proxy, receive, records};
use crate::cli::output::{CONFIGURATION_FILE, Layout, Output};
use crate::cli::{Outcome, config_files};
use crate::config::{self, Config, Overrides, RestartOnly};

pub(super) fn update(arguments: &JoinArgs, out: &mut impl Write) -> Result<Outcome, ClusterError> {
    let unchanged = |error: ClusterError| error.and("Nothing was changed.");
    let (invitation, _) = receive::read(arguments.file.as_deref(), &arguments.output).map_err(unchanged)?;
    let output = Output::on_host(&arguments.output)?;
    let main = output.path(CONFIGURATION_FILE);
    if !main.exists() {
        return Err(ClusterError::Input(format!("{} does not exist; to add this host, omit --update", main.display())));
    }
    let files = if arguments.config.is_empty() { vec![main] } else { config_files::named(&arguments.config) };
    let before = config::load_with(&files, &Overrides::default()).ok();
    let plan = update_plan::plan(&invitation, &output, before.as_ref(), arguments.overwrite).map_err(unchanged)?;
    let mut changes = FileChanges::default();
    let installed = install(&invitation, &output, &plan, &mut changes);
    let result = match installed.and_then(|()| activate(&files, before.map(|loaded| loaded.config), &output)) {
        Ok(result) => result,
        Err(error) => return Err(changes.undo(error)),
    };
    changes.keep();
    let mut told: Vec<String> = plan.replaced.iter().map(|part| format!("updated  {part}")).collect();
    told.extend(plan.kept.iter().map(|(part, reason)| format!("kept     {part}, {reason}")));
    told.extend(told.is_empty().then(|| "This host already has these settings and files.".to_owned()));
    // The files are in place even if the output is closed.
    let _ = out.write_all(lines(&format!("{}\n{result}\n", told.join("\n"))).as_bytes());
    Ok(Outcome::Done)
}

/// Installs the invitation's files. The configuration is written after the files that it refers to.
fn install(
    invitation: &Invitation,
    output: &Output,
    plan: &Plan,
    changes: &mut FileChanges,
) -> Result<(), ClusterError> {
    let files = invitation.files.iter().filter(|file| plan.files.contains(&file.name));
    files.chain(&records::of(&invitation.manifest)).try_for_each(|file| changes.put(output, file))
}

/// Validates the installed files together with those that were kept, and reloads. Returns what to tell the user.
fn activate(files: &[PathBuf], before: Option<Config>, output: &Output) -> Result<String, ClusterError> {
    let loaded = config::load_with(files, &Overrides::default());
    let after = loaded.map_err(|problems| ClusterError::Input(receive::invalid(&problems)))?.config;
    let before = before.as_ref().unwrap_or(&after);
    let name = |config: &Config| config.cluster.as_ref().and_then(|cluster| cluster.node_name.clone());
    if name(&after).is_some() && name(&after) != name(before) {
        let problem = "this host would get the other host's cluster.nodeName; remove that option, which defaults to the \
                       hostname, or move it to a file that `invite` does not get";
        return Err(ClusterError::Input(problem.to_owned()));
    }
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
