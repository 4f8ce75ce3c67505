//! Inspects the directory with the code of `check --connect`, and decides what to configure.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::assessment::{Observed, Options, Survey, assess};
use bindproxy_core::account::{Directory, Lockout, controller};
use bindproxy_help_desk::api::{CheckFinding, CheckReport, CheckResult};
use bindproxy_help_desk::text;
use bindproxy_status::Safety;
use bindproxy_terminal::{explanation, safe};

use super::inputs::{Inputs, Platform};
use super::setup::{self, Setup, Tracking};
use super::trust::Server;
use super::{base_dns, host_file};
use crate::admin::connectivity::accounts_of;
use crate::admin::omitted_suffixes::{self, OmittedSuffix};
use crate::cli::connectivity;
use crate::cli::error::InitError;
use crate::config::{self, DirectoryLogin, Loaded};
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::permits::Permits;
use crate::metrics::Metrics;
use crate::service_account::{ReadError, ServiceAccount, is_patient};
use crate::upstream::safety;
use crate::upstream::unpooled_reads::{self, InquiryError};
use crate::worker::settings::Settings;

const TIME_LIMIT: Duration = Duration::from_secs(20);

pub(super) struct Inspection {
    pub(super) setup: Setup,
    /// What `check --connect` reports about this setup.
    pub(super) report: CheckReport,
    /// The effect of an old password at the least protected server. `None` if no server could be inspected.
    pub(super) safety: Option<Safety>,
    pub(super) directories: Vec<Directory>,
}

enum Surveyed {
    Known { directory: Arc<Directory>, is_readable: bool, omitted: Vec<OmittedSuffix> },
    RejectsAnonymous,
    Unsupported,
}

impl Surveyed {
    fn directory(&self) -> Option<&Directory> {
        match self {
            Self::Known { directory, .. } => Some(directory),
            Self::RejectsAnonymous | Self::Unsupported => None,
        }
    }

    /// Returns all suffixes if the default ones omit accounts. Suffixes that show no accounts are included too, because
    /// their accounts may only be hidden, and the proxy reports hidden accounts only within `baseDNs`.
    fn all_suffixes(&self) -> Option<Vec<String>> {
        let Self::Known { directory, is_readable: _, omitted } = self else { return None };
        let all = directory.base_dns.iter().chain(omitted.iter().map(|it| &it.dn));
        omitted.iter().any(|it| it.shows_accounts).then(|| all.cloned().collect())
    }
}

pub(super) async fn inspect(
    dialer: &Arc<Dialer>,
    inputs: Inputs,
    servers: Vec<Server>,
    login: Option<DirectoryLogin>,
) -> Result<Inspection, InitError> {
    let mut setup = Setup {
        written_base_dns: inputs.base_dns.clone(),
        inputs,
        servers,
        login,
        tracking: Tracking::Readable,
        kind: None,
        base_dns: Vec::new(),
        lockout: None,
        has_unknown_policy: false,
    };
    let mut surveys = survey(dialer, &setup).await?;
    if let Some(bases) = surveys.iter().find_map(Surveyed::all_suffixes).filter(|_| setup.written_base_dns.is_empty()) {
        setup.written_base_dns = bases;
        surveys = survey(dialer, &setup).await?;
    }
    let mut surveyed: Vec<(Server, Surveyed)> = setup.servers.drain(..).zip(surveys).collect();
    surveyed.sort_by_key(|(_, survey)| survey.directory().map_or(1, setup::rank));
    let (servers, surveys): (Vec<_>, Vec<_>) = surveyed.into_iter().unzip();
    let directories = || surveys.iter().filter_map(Surveyed::directory);
    setup.servers = servers;
    setup.tracking = tracking(&surveys, &setup);
    setup.login.take_if(|_| !setup.tracking.is_configured());
    setup.kind = directories().next().map(|directory| directory.kind);
    setup.base_dns = directories().next().map(|directory| directory.base_dns.clone()).unwrap_or_default();
    setup.lockout = directories().filter_map(|directory| directory.lockout).reduce(Lockout::strictest);
    setup.has_unknown_policy = directories().any(Directory::has_unknown_policy);

    let mut report = check(dialer, &setup).await?;
    report.findings.extend(directories().next().and_then(unlisted_pdc_emulator));
    let settings = trial_settings(&setup)?;
    // The report says what applies once shadow mode is disabled.
    let options = Options { in_shadow: false, ..safety::options(&settings.targets) };
    let safety = Safety::worst(directories().map(|it| assess(&options, Survey::Known(it), Observed::default())));
    Ok(Inspection { setup, report, safety, directories: directories().cloned().collect() })
}

/// Inspects one server after the other, and stops at the first error. In parallel, an incorrect password of the service
/// account would fail once at each server, and could lock that account.
async fn survey(dialer: &Dialer, setup: &Setup) -> Result<Vec<Surveyed>, InitError> {
    let settings = trial_settings(setup)?;
    let surveys = survey_each(dialer, setup, &settings).await?;
    let has_new_evidence = |service_account: &ServiceAccount| {
        settings.targets.iter().any(|it| service_account.has_new_evidence_for(&it.name))
    };
    if settings.targets.service_account.as_deref().is_some_and(has_new_evidence) {
        return survey_each(dialer, setup, &settings).await;
    }
    Ok(surveys)
}

async fn survey_each(dialer: &Dialer, setup: &Setup, settings: &Settings) -> Result<Vec<Surveyed>, InitError> {
    let mut surveys = Vec::new();
    for target in settings.targets.iter() {
        let (Some(service_account), Some(permit)) = (&settings.targets.service_account, Permits::new(1).try_take())
        else {
            return Err(InitError::Failed("the account state cannot be inspected".to_owned()));
        };
        surveys.push(match unpooled_reads::survey(dialer, target, permit, service_account, TIME_LIMIT).await {
            Ok(directory) => {
                for base in &setup.inputs.base_dns {
                    base_dns::verify(dialer, target, service_account, &directory, base, TIME_LIMIT).await?;
                }
                let omitted = omitted_suffixes::find(dialer, target, service_account, &directory, TIME_LIMIT).await;
                Surveyed::Known { is_readable: service_account.access_to(&directory).is_readable(), directory, omitted }
            }
            Err(InquiryError::Read(ReadError::AnonymousRefused)) => Surveyed::RejectsAnonymous,
            Err(InquiryError::Read(ReadError::UnknownDirectory | ReadError::Lightweight)) => Surveyed::Unsupported,
            Err(error) => return Err(InitError::Failed(format!("{}: {}", target.endpoint, explain(&error)))),
        });
    }
    Ok(surveys)
}

fn explain(error: &InquiryError) -> String {
    match error {
        InquiryError::Read(ReadError::CredentialsRefused(refusal)) => format!(
            "the server rejected the service account with result {}: {}; check --bind-dn, the password, and the \
             account itself. The password was not tried again",
            refusal.code,
            refusal.cause()
        ),
        InquiryError::Read(ReadError::MustChange) => {
            "the password of the service account must be changed; change it, and run this command again".to_owned()
        }
        other => explanation(&other.to_string()),
    }
}

fn tracking(surveys: &[Surveyed], setup: &Setup) -> Tracking {
    let has_account = setup.login.is_some();
    let may_show_more = !has_account && setup.servers.iter().any(|server| server.hides_root);
    let is_readable = |survey: &Surveyed| matches!(survey, Surveyed::Known { is_readable: true, .. });
    if surveys.iter().all(is_readable) {
        Tracking::Readable
    } else if !may_show_more && surveys.iter().all(|survey| matches!(survey, Surveyed::Unsupported)) {
        Tracking::Unsupported
    } else if has_account {
        Tracking::NeedsRights
    } else {
        Tracking::NeedsAccount
    }
}

/// Runs `check --connect`. Every failure ends `init`, except a missing permission of the service account: the
/// configuration is correct then, and the check result contains the access rule to add.
async fn check(dialer: &Arc<Dialer>, setup: &Setup) -> Result<CheckReport, InitError> {
    let mut report = connectivity::report(dialer, &trial_configuration(setup)?)
        .await
        .map_err(|error| InitError::Failed(format!("{error:#}")))?;
    for finding in &mut report.findings {
        let is_about_accounts = setup.servers.iter().any(|server| finding.about == accounts_of(&server.url.name));
        if is_about_accounts && finding.result == CheckResult::Failed && setup.tracking == Tracking::NeedsRights {
            finding.result = CheckResult::Warning;
        }
    }
    if report.is_good() {
        return Ok(report);
    }
    report.findings.retain(|finding| finding.result == CheckResult::Failed);
    Err(InitError::Failed(format!("the proxy would not work with these servers:\n{}", text::check(&report).trim_end())))
}

fn unlisted_pdc_emulator(preferred: &Directory) -> Option<CheckFinding> {
    let name = preferred.domain.pdc_emulator.as_deref().filter(|_| setup::rank(preferred) != 0)?;
    let message = format!(
        "{} is the PDC emulator, the only domain controller that counts the failures at all others, but it is not \
         listed; add it to upstreams, and set priority: 1 for the other servers",
        safe(controller::short_name(name))
    );
    Some(CheckFinding::warning("PDC emulator".to_owned(), &message))
}

fn trial_settings(setup: &Setup) -> Result<Arc<Settings>, InitError> {
    Settings::build(&trial_configuration(setup)?, &Metrics::new(&[], &[]), None)
        .map_err(|error| InitError::Input(error.to_string()))
}

/// Loads the part of the configuration that concerns the directory. The password stays in memory, so an interrupted
/// run leaves no secret behind.
fn trial_configuration(setup: &Setup) -> Result<Loaded, InitError> {
    let failed = |error| InitError::Failed(format!("a temporary file cannot be written: {error}; check TMPDIR"));
    let folder = tempfile::tempdir().map_err(failed)?;
    for file in host_file::trust_files(setup) {
        fs::write(folder.path().join(&file.name), &file.contents).map_err(failed)?;
    }
    let mut lines = vec!["listeners: [{name: ldap, address: \"127.0.0.1:3389\"}]".to_owned()];
    lines.extend(host_file::upstream_lines(setup));
    if setup.tracking.is_configured() {
        lines.push(format!("directory: {{{}}}", setup.directory_options().join(", ")));
    }
    if is_patient() {
        lines.push("upstreamPolicy: {connectTimeoutSeconds: 60, requestTimeoutSeconds: 60}".to_owned());
    }
    lines.push("cache:".to_owned());
    lines.extend(setup.cache_lines().iter().map(|line| format!("  {line}")));
    let mut loaded = config::load_text(&lines.join("\n"), folder.path())
        .map_err(|problems| InitError::Input(problems.to_string()))?;
    loaded.material.directory_login.clone_from(&setup.login);
    // The trial configuration never listens, but the checks depend on the address and the TLS mode of the listener.
    if let Platform::Host(listening) = &setup.inputs.platform {
        loaded.config.listeners.iter_mut().for_each(|listener| listener.address = Some(listening.clients));
    }
    if setup.inputs.server_tls.is_some() {
        loaded.config.listeners.iter_mut().for_each(|listener| listener.tls = config::ListenerTls::LDAPS);
    }
    Ok(loaded)
}
