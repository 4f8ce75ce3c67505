//! The steps that remain after `join`, in the order in which they keep logins working.

use bindproxy_help_desk::api::{CheckReport, CheckResult};

use super::addresses::DEFAULT_PORT;
use super::invitation::Manifest;
use crate::cli::output::{CONFIGURATION_FILE, Layout, Output};
use crate::cli::quote;
use crate::config::Config;

pub(super) fn text(manifest: &Manifest, config: &Config, output: &Output, report: &CheckReport) -> String {
    let Manifest { host, inviter, inviter_is_member, .. } = manifest;
    let port = config.cluster.as_ref().map_or(DEFAULT_PORT, |cluster| cluster.address.port());
    let option = format!(" --config {}", quote::shell_path(&output.path(CONFIGURATION_FILE)));
    let (option, start, restart) = match output.layout {
        Layout::Private => (option.as_str(), format!("bindproxy run{option}"), "."),
        Layout::Service { group: _ } => {
            ("", "systemctl enable --now bindproxy".to_owned(), ":\n     systemctl restart bindproxy")
        }
    };
    let mut steps = Vec::new();
    if !report.is_good() {
        steps.push(format!(
            "On {host}, fix each FAIL above. This repeats the checks, except those of listening addresses:\n     \
             bindproxy check --connect{option}"
        ));
    } else if report.findings.iter().any(|finding| finding.result == CheckResult::Warning) {
        steps.push("Review each WARN above.".to_owned());
    }
    steps.push(format!("In the firewall of every member, open TCP port {port} to the other members only."));
    steps.push(format!("On {host}, start the new member:\n     {start}"));
    // A member that finds no other member waits before it accepts clients. So the inviting host, which currently serves
    // the clients, comes last.
    if !inviter_is_member {
        steps.push(format!("On {inviter}, restart the proxy, which is not running as a member yet{restart}"));
    }
    steps.push(format!("On {host}, confirm that the other members are alive:\n     bindproxy status{option}"));
    let numbered: Vec<String> = steps.iter().zip(1..).map(|(step, number)| format!("{number}. {step}\n")).collect();
    format!("Remaining steps:\n{}", numbered.concat())
}
