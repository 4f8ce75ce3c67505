//! `bindproxy check --connect`.

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use bindproxy_help_desk::text;

use crate::admin::connectivity;
use crate::cli::Outcome;
use crate::clock::Clock;
use crate::config::Loaded;
use crate::metrics::Metrics;
use crate::relay::Relays;
use crate::upstream::check::checker;
use crate::upstream::connection::connect::Dialer;
use crate::worker::settings::Settings;

/// Connects to each upstream and relay target of a configuration, and writes what was found.
pub fn check(loaded: &Loaded, out: &mut impl Write) -> anyhow::Result<Outcome> {
    let names: Vec<String> = loaded.config.upstreams.iter().map(|upstream| upstream.name.clone()).collect();
    let metrics = Metrics::new(&[], &names);
    let settings = Settings::build(loaded, &metrics, None)?;
    let relays = Relays::build(loaded, &metrics)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("starting")?;
    let dialer = Arc::new(Dialer::new(Clock::start()));
    let settings = runtime.block_on(settings.discovered(&dialer));
    let mut report = runtime.block_on(connectivity::check_connectivity(&dialer, &settings, &relays, Duration::MAX));
    runtime.block_on(checker::check_all_now(&dialer, &settings.targets));
    report.findings.extend(connectivity::sick_servers(&settings.targets));
    out.write_all(text::check(&report).as_bytes())?;
    Ok(if report.is_good() { Outcome::Done } else { Outcome::Fault })
}
