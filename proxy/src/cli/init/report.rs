//! Reports what `init` has found, and what the configuration protects against.

use std::collections::BTreeSet;

use bindproxy_core::account::{Directory, Kind};
use bindproxy_help_desk::text;
use bindproxy_status::Safety;
use bindproxy_terminal::whole;

use super::inspect::Inspection;
use super::setup::{Setup, Tracking};
use super::trust::{PIN_WARNING, Verification};
use crate::admin::cache_only::RISKS;
use crate::config::CacheMode;

pub(super) fn text(inspection: &Inspection, next_steps: &[String]) -> String {
    let Inspection { setup, report, .. } = inspection;
    let mut facts = setup.facts();
    facts.push(("Account state", account_state(setup)));
    let mut lines: Vec<String> =
        facts.iter().map(|(label, value)| format!("{:16}{}", format!("{label}:"), whole(value))).collect();
    lines.push(String::new());
    lines.push(text::check(report));
    lines.extend(protection(inspection));
    lines.extend(certificate_warnings(setup));
    lines.push(String::new());
    lines.extend_from_slice(next_steps);
    format!("{}\n", lines.join("\n"))
}

fn account_state(setup: &Setup) -> String {
    let service_account = setup.login.as_ref().map_or("anonymous clients", |login| &login.name);
    match setup.tracking {
        Tracking::Readable => format!("readable by {service_account}"),
        Tracking::NeedsRights => format!("not yet readable by {service_account}"),
        Tracking::NeedsAccount => format!("not readable by {service_account}"),
        Tracking::Unsupported => "not available for this directory".to_owned(),
    }
}

fn certificate_warnings(setup: &Setup) -> Vec<String> {
    let mut lines = Vec::new();
    if setup.servers.iter().any(|server| matches!(server.verification, Verification::Pinned(_))) {
        lines.push(format!("{PIN_WARNING} Add the new certificate to the pin file first."));
    }
    for server in &setup.servers {
        lines.extend(server.unreached.iter().map(|address| {
            format!(
                "Warning: {} did not respond at {address}, so the certificate there is not verified.",
                server.url.place
            )
        }));
    }
    lines
}

/// Returns what account state tracking guarantees, and its exceptions.
fn guarantees(Inspection { setup, report: _, safety, directories }: &Inspection) -> Vec<String> {
    let mut lines = Vec::new();
    if directories.iter().all(Directory::is_tracked) {
        lines.push("A device that repeats an old password causes one failed login in the directory.".to_owned());
        lines.push("After an unlock or a password reset, the user can log in within seconds.".to_owned());
        if setup.kind.is_some_and(Kind::may_hide_pass_through) {
            lines.push(
                "Exception: if saslauthd or remoteauth checks the passwords, a correct one can be rejected for a day after \
                 an unlock there. In that case, set directory.passThroughAuthentication: true."
                    .to_owned(),
            );
        }
    } else {
        lines.push(format!(
            "These servers do not show every password change and lockout, so a failure is cached for its TTL, at first {} \
             seconds. After an unlock or a password reset, run `bindproxy flush` for the user.",
            setup.ttl_seconds()
        ));
    }
    let hidden: BTreeSet<&String> = directories.iter().flat_map(|it| &it.bases_without_accounts).collect();
    lines.extend(
        hidden.iter().map(|base| format!("This does not apply below {}, where no account is visible.", whole(base))),
    );
    if let Some(safety) = safety.filter(|it| !it.is_safe()) {
        lines.push(format!("An old password may still lock an account: {}.", safety.in_check()));
    }
    if *safety != Some(Safety::NoLockout) {
        lines.push("Different incorrect passwords still lock an account, unless you enable softLockout.".to_owned());
    }
    lines
}

fn protection(inspection: &Inspection) -> Vec<String> {
    let setup = &inspection.setup;
    let mut lines = Vec::new();
    if setup.inputs.mode == CacheMode::Shadow {
        lines.push(
            "Shadow mode protects no account. The following applies after you set cache.mode to Enforce.".to_owned(),
        );
    }
    match setup.tracking {
        Tracking::Readable => lines.extend(guarantees(inspection)),
        _ if inspection.directories.iter().any(|it| it.is_global_catalog) => {
            lines.push(format!("Only the negative cache works: {RISKS}."));
            lines.push(
                "The global catalog lacks the account state. Remove the new files, and run this command again with port 389 \
                 or 636 and with --bind-dn."
                    .to_owned(),
            );
        }
        Tracking::NeedsRights => {
            lines.push(format!(
                "Only the negative cache works until you fix the access to accounts (see above): {RISKS}."
            ));
            let outlook = if setup.inputs.base_dns.is_empty() {
                "The configuration needs no change afterward."
            } else {
                "Also check the spelling of baseDNs, because a hidden entry looks like a missing one."
            };
            lines.push(format!("{outlook} To verify it, run `bindproxy check --connect`."));
        }
        Tracking::NeedsAccount => {
            lines.push(
                "This is a cache-only configuration. To enable account state tracking, create a service account,"
                    .to_owned(),
            );
            lines.push("remove the new files, and run this command again with --bind-dn.".to_owned());
        }
        Tracking::Unsupported => {
            lines.push(
                "This is a cache-only configuration, because the proxy cannot read this directory's account state."
                    .to_owned(),
            );
            lines.push(
                "Set cache.ttlSeconds above the time after which the directory resets the failure count.".to_owned(),
            );
        }
    }
    lines
}
