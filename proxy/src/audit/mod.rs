//! Writes events for the security team: who sends wrong passwords, who is locked out, who has a sprayed password, and who
//! made the proxies forget failures.
//!
//! Nothing here delays a login. The failures are read once a second from the table of devices that `offenders` shows,
//! so the number of lines depends on the number of devices and not on that of binds.

mod attempts;
mod ecs;
pub mod event;
mod locks;
mod ocsf;
mod output;
#[cfg(test)]
mod tests;

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy_core::stats::offenders;
use bindproxy_core::store::sprays::{Hit, Spray, SprayEvent, Sprays};

use self::attempts::Attempts;
use self::event::{Event, Reporter};
use self::locks::Locks;
use self::output::Output;
use crate::admin::answers::Api;
use crate::admin::api::AdminApi as _;
use crate::config::{Audit, AuditFormat};
use crate::metrics::AuditResult;
use crate::worker::Shared;
use crate::worker::settings::Settings;

/// Interval between readings of the devices that send wrong passwords.
const READ_EVERY: Duration = Duration::from_secs(1);
/// Readings between searches for locked accounts.
const LOCKS_EVERY: u32 = 60;
/// The most devices of which one reading reports.
const MAX_DEVICES: usize = 5_000;

pub struct Auditor {
    pub shared: Arc<Shared>,
    pub settings: Arc<ArcSwap<Settings>>,
    pub api: Arc<Api>,
}

impl Auditor {
    /// Writes events until `stopped` completes, then the last ones.
    pub async fn run(self, stopped: impl Future) {
        let mut stopped = pin!(stopped);
        let mut output = Output::new(self.shared.dialer.clone(), self.api.node_name());
        let (mut attempts, mut locks) = (Attempts::default(), Locks::default());
        for reading in 0_u32.. {
            let is_last = tokio::select! {
                _ = &mut stopped => true,
                () = tokio::time::sleep(READ_EVERY) => false,
            };
            let flushes = self.api.take_flushes();
            let settings = self.settings.load_full();
            if let Some(audit) = &settings.config.audit {
                let mut events = self.attempts(&mut attempts, audit, is_last);
                events.extend(self.spraying());
                events.extend(flushes.into_iter().map(|flush| Event::Flushed { flush, at: self.now() }));
                if reading.is_multiple_of(LOCKS_EVERY) && !is_last && self.api.is_first_member() {
                    events.extend(locks.read(self.api.locked().await, self.now()));
                }
                self.write(&mut output, &settings, audit, &events).await;
            }
            if is_last {
                return;
            }
        }
    }

    /// Returns the failed binds that are due for a report. All of them are at the end of the process.
    fn attempts(&self, attempts: &mut Attempts, audit: &Audit, is_last: bool) -> Vec<Event> {
        let ranking = offenders::merge(&self.shared.gate.offenders(), MAX_DEVICES);
        let interval = if is_last { Duration::ZERO } else { audit.interval_seconds.duration() };
        let (now, tick) = (self.now(), self.shared.gate.time().now());
        let of = |attempted| Event::Attempts { attempted, now, tick };
        attempts.read(&ranking.pairs, tick, interval).into_iter().map(of).collect()
    }

    fn spraying(&self) -> impl Iterator<Item = Event> {
        let (news, lost) = self.shared.gate.sprays().with(Sprays::take_events).unwrap_or_default();
        self.shared.metrics.audited(AuditResult::Dropped, lost);
        let (now, tick) = (self.now(), self.shared.clock.now());
        news.into_iter().map(move |news| {
            let (SprayEvent::Sprayed(Spray { last, .. }) | SprayEvent::Hit(Hit { last, .. })) = news;
            Event::Spraying { at: now.saturating_sub(tick.since(last)), news }
        })
    }

    async fn write(&self, output: &mut Output, settings: &Settings, audit: &Audit, events: &[Event]) {
        if events.is_empty() {
            return;
        }
        let reporter = Reporter {
            node: self.api.node_name(),
            cluster: settings.config.cluster.as_ref().map(|cluster| cluster.name.as_str()),
            sources: &settings.config.sources,
        };
        let line = match audit.format {
            AuditFormat::OCSF => ocsf::line,
            AuditFormat::ECS => ecs::line,
        };
        let lines: Vec<String> = events.iter().map(|event| line(event, &reporter).to_string()).collect();
        let result = match output.write(settings, &audit.output, &lines).await {
            Ok(()) => AuditResult::Written,
            Err(error) => {
                output.complain(&error, self.shared.clock.now());
                AuditResult::Dropped
            }
        };
        self.shared.metrics.audited(result, lines.len() as u64);
    }

    /// Returns the time since 1970.
    fn now(&self) -> Duration {
        self.shared.clock.since_1970()
    }
}
