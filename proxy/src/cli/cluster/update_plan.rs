//! Decides what `join --update` replaces, what it keeps, and what makes it abort.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::error::ClusterError;
use super::invitation::Invitation;
use super::revisions::{self, Difference, Hashes, Part};
use super::{file_changes, portable, receive, records, suitability};
use crate::cli::output::{CONFIGURATION_FILE, NewFile, Output, Secrecy};
use crate::config::{self, Config, FilePurpose, Loaded, visit_files};

const ONLY_HERE: &str = "which was changed only on this host";

#[derive(Default)]
pub(super) struct Plan {
    pub(super) replaced: Vec<Part>,
    /// The configuration sections and files that the update keeps, each with the reason.
    pub(super) kept: Vec<(Part, &'static str)>,
    /// The names of the invitation's files to install.
    pub(super) files: Vec<String>,
}

/// This host's current configuration and files.
struct Own {
    /// `None` if the file is invalid.
    config: Option<Config>,
    hashes: Hashes,
    /// Where this host reads each file of the invitation. The host that founded the cluster may have some outside its
    /// folder.
    places: BTreeMap<String, PathBuf>,
}

/// `running` is this host's configuration with all its files, if that is valid.
pub(super) fn plan(
    invitation: &Invitation,
    output: &Output,
    running: Option<&Loaded>,
    overwrite: bool,
) -> Result<Plan, ClusterError> {
    receive::reject_linked_folders(invitation, output)?;
    let (sent_config, sent) = portable::contents(&invitation.files)?;
    let names = file_names(&sent_config);
    let own = Own::read(invitation, output, &names)?;
    let record = records::read_revisions(output);
    let mut differences =
        revisions::compare((&own.hashes, record.as_ref()), (&sent, invitation.manifest.revisions.as_ref()));
    let mut conflicts = Vec::new();
    match &own.config {
        Some(config) => mark_own_addresses(config, &sent_config, &mut differences),
        None => conflicts.push(format!("{}, which is invalid", output.path(CONFIGURATION_FILE).display())),
    }
    let mut plan = Plan::default();
    let sent_names = trial_load(invitation, output)?.material.server_names;
    let own_names = running.map_or(&[][..], |it| &it.material.server_names);
    let covers_host = |names: &[String]| names.iter().any(|name| suitability::covers(name, &invitation.manifest.host));
    if !covers_host(&sent_names) && own_names.iter().any(|name| !sent_names.contains(name)) {
        for name in ["serverTLS.certificateFile", "serverTLS.keyFile"].iter().filter_map(|field| names.get(*field)) {
            let file = Part::File(name.clone());
            if covers_host(own_names) {
                differences.retain(|(part, _)| *part != file);
                plan.kept.push((file, "because the other host's certificate does not cover this host"));
            } else {
                mark_own(&file, &mut differences);
            }
        }
    }
    let sections = || differences.iter().filter(|(part, _)| matches!(part, Part::Section(_)));
    // The configuration file is replaced as a whole, so a section that was changed on this host survives only if the
    // update changes no other section.
    let keeps_configuration = !overwrite && sections().all(|(_, it)| *it == Difference::Local);
    let is_elsewhere =
        |name: &str| keeps_configuration && own.places.get(name).is_some_and(|it| *it != output.path(name));
    for (part, difference) in differences {
        match (difference, &part) {
            (Difference::Local, _) if !overwrite && (keeps_configuration || matches!(part, Part::File(_))) => {
                plan.kept.push((part, ONLY_HERE));
            }
            (_, Part::File(name)) if is_elsewhere(name) => {
                conflicts
                    .push(format!("{}, which is outside the folder; copy it yourself", own.places[name].display()));
            }
            _ if overwrite => plan.replaced.push(part),
            (Difference::Incoming, _) => plan.replaced.push(part),
            (Difference::Local, _) => conflicts.push(format!("{part}, {ONLY_HERE}")),
            (Difference::Both, _) => conflicts.push(format!("{part}, which was changed on both hosts")),
            (Difference::Outdated, _) => {
                conflicts.push(format!("{part}, of which the inviting host has missed a change"))
            }
            (Difference::Unknown, _) => {
                conflicts.push(format!("{part}, for which no earlier update tells who changed it"))
            }
            (Difference::OwnAddress, _) => {
                conflicts.push(format!("{part}, which has addresses or names that the other host's lacks"))
            }
        }
    }
    if !overwrite && !conflicts.is_empty() {
        return Err(ClusterError::Input(format!(
            "the update would overwrite:\n  {}\nCompare the two hosts, and copy what should stay to the inviting one. To \
             replace all of this, add --overwrite.",
            conflicts.join("\n  ")
        )));
    }
    let is_installed = |name: &String| match name.as_str() {
        CONFIGURATION_FILE => !keeps_configuration,
        _ => !is_elsewhere(name) && plan.kept.iter().all(|(part, _)| *part != Part::File(name.clone())),
    };
    let files = invitation.files.iter().map(|file| file.name.clone()).filter(is_installed).collect();
    Ok(Plan { files, ..plan })
}

impl Own {
    /// `names` maps each option that names a file to that file's name in the invitation.
    fn read(invitation: &Invitation, output: &Output, names: &BTreeMap<String, String>) -> Result<Self, ClusterError> {
        let text = file_changes::read(&output.path(CONFIGURATION_FILE))?;
        let config = portable::parse(&text, portable::ANY_FOLDER.as_ref()).ok();
        let mut places: BTreeMap<_, _> = names.values().map(|name| (name.clone(), output.path(name))).collect();
        if let Some(config) = &config {
            visit_files(&mut config.clone(), |field, _, path| {
                let place = path
                    .strip_prefix(portable::ANY_FOLDER)
                    .map_or(path.clone(), |name| output.path(&name.to_string_lossy()));
                places.extend(names.get(field).map(|name| (name.clone(), place)));
            });
        }
        let mut files = Vec::new();
        for file in &invitation.files {
            if let Some(place) = places.get(&file.name).filter(|place| place.exists()) {
                files.push(NewFile::new(&file.name, &file_changes::read(place)?, Secrecy::Secret));
            }
        }
        let hashes = config.as_ref().map(|config| revisions::hashes(config, &files)).unwrap_or_default();
        Ok(Self { config, hashes, places })
    }
}

/// Returns the name of the invitation's file for each option that names one.
fn file_names(sent: &Config) -> BTreeMap<String, String> {
    let mut names = BTreeMap::new();
    visit_files(&mut sent.clone(), |field, purpose, path| {
        let name = path.strip_prefix(portable::ANY_FOLDER).ok().filter(|_| purpose == FilePurpose::Contents);
        names.extend(name.map(|name| (field.to_owned(), name.to_string_lossy().into_owned())));
    });
    names
}

/// The invitation does not show whether the inviting host changed an address for all hosts or only for itself. With
/// another host's address, this host could not start.
fn mark_own_addresses(own: &Config, sent: &Config, differences: &mut Vec<(Part, Difference)>) {
    let listeners = |it: &Config| it.listeners.iter().filter_map(|listener| listener.address).collect::<Vec<_>>();
    let page = |it: &Config| it.status_page.as_ref().map(|page| page.address);
    let name = |it: &Config| it.cluster.as_ref().and_then(|cluster| cluster.node_name.clone());
    for (section, differs) in [
        ("listeners", listeners(own) != listeners(sent)),
        ("admin", own.admin.address != sent.admin.address),
        ("statusPage", page(own).zip(page(sent)).is_some_and(|(own, sent)| own != sent)),
        ("cluster", name(own) != name(sent)),
    ] {
        if differs {
            mark_own(&Part::Section(section.to_owned()), differences);
        }
    }
    let address = |it: &Config| it.cluster.as_ref().map(|cluster| cluster.address);
    if address(own) != address(sent) {
        differences.push((Part::Section("cluster.address".to_owned()), Difference::Local));
    }
}

fn mark_own(part: &Part, differences: &mut [(Part, Difference)]) {
    if let Some((_, difference @ Difference::Incoming)) = differences.iter_mut().find(|(other, _)| other == part) {
        *difference = Difference::OwnAddress;
    }
}

/// Validates the invitation in a folder of its own, where the running proxy does not see it.
fn trial_load(invitation: &Invitation, output: &Output) -> Result<Loaded, ClusterError> {
    let folder = tempfile::tempdir_in(output.path(".")).map_err(|error| {
        ClusterError::Failed(format!("the folder cannot be written: {error}; run this command as root"))
    })?;
    Output::on_host(folder.path())?.write(&invitation.files, |_| Ok(()))?;
    config::load(&folder.path().join(CONFIGURATION_FILE))
        .map_err(|problems| ClusterError::Input(receive::invalid(&problems)))
}
