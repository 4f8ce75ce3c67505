//! `bindproxy check --connect`.

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use bindproxy_help_desk::api::{CheckFinding, CheckReport};
use bindproxy_help_desk::text;

use crate::admin::{cache_only, connectivity};
use crate::cli::Outcome;
use crate::clock::Clock;
use crate::config::{Directory, Loaded};
use crate::directory_server::connection::connect::Dialer;
use crate::metrics::Metrics;
use crate::relay::Relays;
use crate::service_account::ServiceAccount;
use crate::upstream::check::checker;
use crate::upstream::safety::Circumstances;
use crate::upstream::targets::Targets;
use crate::worker::settings::Settings;

/// Connects to each upstream and relay target of a configuration, and writes what was found.
pub fn check(loaded: &Loaded, out: &mut impl Write) -> anyhow::Result<Outcome> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("starting")?;
    let report = runtime.block_on(report(&Arc::new(Dialer::new(Clock::start())), loaded))?;
    out.write_all(text::check(&report).as_bytes())?;
    Ok(if report.is_good() { Outcome::Done } else { Outcome::Fault })
}

pub(super) async fn report(dialer: &Arc<Dialer>, loaded: &Loaded) -> anyhow::Result<CheckReport> {
    let names: Vec<String> = loaded.config.upstreams.iter().map(|upstream| upstream.name.clone()).collect();
    let metrics = Metrics::new(&[], &names);
    let settings = Settings::build(loaded, &metrics, None)?;
    let relays = Relays::build(loaded, &metrics)?;
    let settings = settings.discovered(dialer).await;
    let circumstances = Circumstances::alone(dialer.clock.now());
    let mut report = connectivity::check_connectivity(dialer, &settings, &relays, circumstances, Duration::MAX).await;
    checker::check_all_now(dialer, &settings.targets).await;
    report.findings.extend(connectivity::degraded_servers(&settings.targets));
    report.findings.extend(risk_of_cache_only(dialer, loaded, &settings.targets, &metrics).await);
    Ok(report)
}

/// Reads the lockout policy anonymously. Only this command does so: a running proxy sends no search that its
/// configuration does not ask for.
async fn risk_of_cache_only(
    dialer: &Dialer,
    loaded: &Loaded,
    targets: &Targets,
    metrics: &Metrics,
) -> Option<CheckFinding> {
    if !cache_only::applies_to(&loaded.config) {
        return None;
    }
    let mut anonymous = loaded.clone();
    anonymous.config.directory = Some(Directory::default());
    cache_only::lockout_warning(dialer, targets, &*ServiceAccount::build(&anonymous, metrics)?).await
}
