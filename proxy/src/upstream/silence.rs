//! Distinguishes a directory server that hangs from one that is busy with a slow search, for the help desk's searches.
//!
//! The health checks take too long to notice a hang, and one help desk request runs several searches in a row, each of
//! which would wait for its own time limit. So a slow search starts a probe at every server. A server counts as
//! *silent* while the answer to its probe is overdue.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;

use super::targets::Targets;
use super::unpooled_reads;
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::permits::Permits;

/// A search that ends within this time causes no probe.
const PROBE_AFTER: Duration = Duration::from_millis(500);
const SILENT_AFTER: Duration = Duration::from_secs(2);
/// The least time from an answered probe to the next, during one search.
const PROBE_PAUSE: Duration = Duration::from_secs(2);
const PROBE_LIMIT: Duration = Duration::from_secs(5);
/// How long a failed connection or an unanswered probe counts. It outlasts the request that has met it.
const UNREACHABLE_FOR: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Clone, Copy)]
enum Probe {
    Sent(ProcessTick),
    Answered(ProcessTick),
}

#[derive(Default)]
pub struct Probes {
    /// The latest probe of each server, by its name.
    latest: Mutex<HashMap<Arc<str>, Probe>>,
    /// The servers to which the last search could not connect, or at which the last probe has timed out, and when.
    unreachable: Mutex<HashMap<Arc<str>, ProcessTick>>,
}

impl Probes {
    pub fn is_silent(&self, server: &str, now: ProcessTick) -> bool {
        matches!(self.latest.lock().get(server), Some(Probe::Sent(at)) if now.since(*at) >= SILENT_AFTER)
    }

    /// Returns true if the server is silent, or if the last search or probe has just failed to reach it.
    pub fn is_unresponsive(&self, server: &str, now: ProcessTick) -> bool {
        self.is_silent(server, now)
            || self.unreachable.lock().get(server).is_some_and(|at| now.since(*at) < UNREACHABLE_FOR)
    }

    /// Records when a search or probe failed to reach `server`, or with `None` that it has been answered.
    pub fn note_connection(&self, server: &Arc<str>, failed_at: Option<ProcessTick>) {
        let mut unreachable = self.unreachable.lock();
        match failed_at {
            Some(now) => {
                unreachable.retain(|_, at| now.since(*at) < UNREACHABLE_FOR);
                unreachable.insert(server.clone(), now);
            }
            None => {
                unreachable.remove(server);
            }
        }
    }

    /// Completes as soon as `server` is late in answering a probe, which may never happen.
    pub async fn until_silent(self: &Arc<Self>, server: &str, dialer: &Arc<Dialer>, targets: &Targets) {
        let began = dialer.clock.now();
        while !self.is_silent(server, dialer.clock.now()) {
            if dialer.clock.now().since(began) >= PROBE_AFTER {
                self.probe_all(began, dialer, targets);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Probes the other servers too, or a search would wait for each one that hangs in turn.
    fn probe_all(self: &Arc<Self>, began: ProcessTick, dialer: &Arc<Dialer>, targets: &Targets) {
        let Some(service_account) = &targets.service_account else { return };
        let (now, permits) = (dialer.clock.now(), Permits::new(u32::MAX));
        let mut probes = self.latest.lock();
        probes.retain(|_, probe| !matches!(probe, Probe::Answered(at) if *at < began || now.since(*at) >= PROBE_PAUSE));
        for target in targets.iter() {
            let Some(permit) = permits.try_take().filter(|_| !probes.contains_key(&target.name)) else { continue };
            probes.insert(target.name.clone(), Probe::Sent(now));
            let (this, dialer, target, service_account) =
                (self.clone(), dialer.clone(), target.clone(), service_account.clone());
            tokio::spawn(async move {
                // An error also shows that the server responds. The waiting search reports its own error.
                let answer = unpooled_reads::probe(&dialer, &target, permit, &service_account, PROBE_LIMIT).await;
                let ended = dialer.clock.now();
                // Otherwise, a page that needs no search would say that logins work as soon as the probe has given up.
                if answer.is_ok() || ended.since(now) >= SILENT_AFTER {
                    this.note_connection(&target.name, answer.is_err().then_some(ended));
                }
                this.end(&target.name, ended);
            });
        }
    }

    fn end(&self, server: &Arc<str>, now: ProcessTick) {
        // A probe that has timed out must not delay the next one.
        if self.is_silent(server, now) {
            self.latest.lock().remove(server);
        } else {
            self.latest.lock().insert(server.clone(), Probe::Answered(now));
        }
    }
}
