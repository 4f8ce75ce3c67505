//! Writes events for the security team: who sends wrong passwords, who is locked out or blocked, who has a sprayed
//! password, and who flushed cached failures. The same output takes the access log, whose records come from
//! `access_log/`.
//!
//! Nothing here delays a login. The failures are read once a second from the table of devices that `offenders` shows,
//! so the number of lines depends on the number of devices and not on that of binds.

mod ecs;
pub mod event;
mod file;
mod lines;
mod ocsf;
mod operation;
mod output;
#[cfg(test)]
mod tests;
mod writer;

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy_core::store::sprays::{Hit, Spray, SprayEvent, Sprays};

use self::event::{Event, Reporter};
use self::output::COMPLAIN_EVERY;
use self::writer::WriterHandle;
use crate::admin::answers::Api;
use crate::config::{Audit, AuditFormat};
use crate::gate::{NewBlock, NewPreventedLockout};
use crate::log_throttle::LogThrottle;
use crate::metrics::AuditResult;
use crate::worker::Shared;
use crate::worker::settings::Settings;

/// Interval between readings of the devices that send wrong passwords.
const READ_EVERY: Duration = Duration::from_secs(1);
/// The number of readings of the table of devices between two searches for locked accounts.
const LOCKS_EVERY: u32 = 60;
/// The maximum number of devices that one reading of the table of devices reports. The rest wait for the next reading.
const MAX_DEVICES: usize = 5_000;
/// The maximum number of prevented lockouts that one reading reports, because the members are asked for their sources.
const MAX_PREVENTED_LOCKOUTS: usize = 400;

pub struct Auditor {
    pub shared: Arc<Shared>,
    pub settings: Arc<ArcSwap<Settings>>,
    pub api: Arc<Api>,
}

impl Auditor {
    /// Writes events until `stopped` completes, then the last ones.
    pub async fn run(self, stopped: impl Future) {
        let mut stopped = pin!(stopped);
        let writer = match WriterHandle::start(self.shared.clone(), self.settings.clone(), self.api.node_name().into())
        {
            Ok(writer) => writer,
            Err(error) => return tracing::error!(%error, "audit events are lost, because their thread cannot start"),
        };
        let mut next_search = 0;
        for reading in 0_u32.. {
            let is_last = tokio::select! {
                _ = &mut stopped => true,
                () = tokio::time::sleep(READ_EVERY) => false,
            };
            let flushes = self.api.take_flushes();
            let bypasses = self.api.take_bypasses();
            let blocks = self.shared.gate.take_blocks();
            let prevented =
                self.shared.gate.take_prevented_lockouts(if is_last { usize::MAX } else { MAX_PREVENTED_LOCKOUTS });
            let settings = self.settings.load_full();
            if let Some(audit) = &settings.config.audit {
                let mut events = self.attempts(audit, is_last);
                events.extend(self.spraying());
                events.extend(self.prevented(prevented).await);
                events.extend(blocks.into_iter().map(|news| self.blocked(news)));
                events.extend(flushes.into_iter().map(|flush| Event::Flushed { flush, at: self.now() }));
                events.extend(bypasses.into_iter().map(|command| Event::Bypass { command, at: self.now() }));
                if reading >= next_search && !is_last && self.shared.status.started() {
                    next_search = reading + LOCKS_EVERY;
                    events.extend(self.locks().await);
                }
                self.write(&writer, &settings, audit, &events);
            } else {
                self.shared.statistics.resign_lock_watch();
            }
            self.report_overflow(settings.config.audit.as_ref());
            if is_last {
                return writer.finish().await;
            }
        }
    }

    /// Returns the failed binds that are due to be reported. When the process exits, all of them are due.
    fn attempts(&self, audit: &Audit, is_last: bool) -> Vec<Event> {
        let (interval, limit) =
            if is_last { (Duration::ZERO, usize::MAX) } else { (audit.interval_seconds.duration(), MAX_DEVICES) };
        let due = self.shared.gate.take_unreported(interval, limit);
        let (now, tick) = (self.now(), self.shared.gate.time().now());
        let of = |attempted| Event::Attempts { attempted, now, tick };
        due.into_iter().map(of).collect()
    }

    async fn locks(&self) -> Vec<Event> {
        let statistics = &self.shared.statistics;
        if !statistics.claim_lock_watch(self.api.node_name()).await {
            return Vec::new();
        }
        let changes = statistics.note_locks(self.api.locked_now().await);
        let at = self.now();
        let locked = changes.locked.into_iter().map(|account| Event::Locked { account: Box::new(account), at });
        locked.chain(changes.unlocked.into_iter().map(|person| Event::Unlocked { person, at })).collect()
    }

    fn spraying(&self) -> impl Iterator<Item = Event> {
        let (news, lost) = self.shared.gate.sprays().with(Sprays::take_events).unwrap_or_default();
        self.shared.metrics.audited(AuditResult::Dropped, lost);
        let (now, tick) = (self.now(), self.shared.clock.now());
        news.into_iter().map(move |news| {
            let (SprayEvent::Sprayed(Spray { last, .. }, _) | SprayEvent::Hit(Hit { last, .. })) = news;
            Event::Spraying { at: now.saturating_sub(tick.since(last)), news }
        })
    }

    async fn prevented(&self, lockouts: Vec<NewPreventedLockout>) -> Vec<Event> {
        let sources = self.api.guessers(&lockouts).await;
        let event = |(news, sources): (NewPreventedLockout, _)| {
            let at = self.now().saturating_sub(self.shared.gate.time().now().since(news.at));
            let until = at.saturating_add(news.lockout.until.since(news.at));
            Event::LockoutPrevented { news, sources, at, until }
        };
        lockouts.into_iter().zip(sources).map(event).collect()
    }

    fn blocked(&self, news: NewBlock) -> Event {
        let at = self.now().saturating_sub(self.shared.gate.time().now().since(news.at));
        let until = at.saturating_add(news.block.until.since(news.at));
        Event::Blocked { news, at, until }
    }

    fn write(&self, writer: &WriterHandle, settings: &Settings, audit: &Audit, events: &[Event]) {
        let reporter = Reporter::new(self.api.node_name(), &settings.config);
        let line = match audit.format {
            AuditFormat::OCSF => ocsf::line,
            AuditFormat::ECS => ecs::line,
        };
        writer.write(events.iter().map(|event| line(event, &reporter)));
    }

    /// Reports that a queue was full. The writer cannot, because it may be stuck.
    fn report_overflow(&self, audit: Option<&Audit>) {
        static LOG: LogThrottle = LogThrottle::every(COMPLAIN_EVERY);
        if !self.shared.access_log.take_overflow() {
            return;
        }
        let error = "the output is too slow; make it faster, or log fewer audit.operations";
        if let Some(audit) = audit {
            self.shared.status.note_audit_loss(&audit.output, error.to_owned());
        }
        if LOG.is_due(self.shared.clock.now()) {
            tracing::warn!(error, "audit events are lost; logins continue");
        }
    }

    /// Returns the time since 1970.
    fn now(&self) -> Duration {
        self.shared.clock.since_1970()
    }
}
