//! Hands the statistics over to another member, so that they outlive this process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

use bindproxy_core::account::Lockout;
use bindproxy_core::cluster::message::NodeId;
use bindproxy_core::stats::Offender;
use bindproxy_core::stats::continuity::{Ages, Returned};
use bindproxy_core::stats::days::{Counts, Day, MAX_DAYS};
use bindproxy_core::stats::events::{Event, EventLog, RecordedEvent};
use bindproxy_core::stats::offenders::Losses;
use bindproxy_core::time::Tick;
use serde::{Deserialize, Serialize};

use super::times::{Age, Date};
use super::{MAX_EVENTS, table_of};
use crate::gate::Gate;
use crate::metrics::{BindDecision, BindResult};

/// The statistics of this many devices that send incorrect passwords fit into one cluster message, even with the
/// longest bind names.
const DEVICES_PER_PARCEL: usize = 200;
const EVENTS_PER_PARCEL: usize = 4_096;

/// A part of the statistics of a member that leaves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Parcel {
    Counts(DailyCounts, Ages),
    Events(Vec<RecordedEvent>),
    Devices(Vec<Offender>),
    /// For each table of failing devices, how much it has had to forget.
    Losses(Vec<Losses>),
}

/// The statistics that contain no bind names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DailyCounts {
    days: Vec<(Day, Counts)>,
    events: Vec<(Day, Event, u64)>,
    missed_lockouts_until: Option<Tick>,
}

/// How far back the failed-bind statistics reach, as far as this member knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Extent {
    /// The start of this process, or of the earliest process from which it has inherited statistics.
    pub began: Age,
    /// The end of the latest gap in the statistics of any member.
    pub gap: Option<Age>,
    /// The number of members that this member knows to hold part of the statistics.
    pub members: usize,
}

impl Extent {
    /// Returns how far back the combined statistics of all members are complete. Returns `None` if a member is missing
    /// or has reported no extent. In that case, each member's statistics count only for the time that it has been
    /// running.
    pub fn of_all(extents: &[Option<Self>]) -> Option<Age> {
        let mut began = Age(0);
        let mut latest_gap = Age::FOR_EVER;
        for extent in extents {
            let extent = extent.filter(|extent| extent.members <= extents.len())?;
            began = began.max(extent.began);
            latest_gap = latest_gap.min(extent.gap.unwrap_or(Age::FOR_EVER));
        }
        Some(began.min(latest_gap))
    }

    pub fn note_gap(&mut self, age: Age) {
        self.gap = Some(self.gap.unwrap_or(Age::FOR_EVER).min(age));
    }
}

impl Gate {
    pub fn extent(&self) -> Extent {
        let now = self.unix_milliseconds();
        let continuity = self.failure_stats.continuity.lock();
        Extent {
            began: Age(now.saturating_sub(continuity.began())),
            gap: continuity.lost_at().map(|at| Age(now.saturating_sub(at))),
            members: continuity.members(),
        }
    }

    /// Returns the time since which this process has counted failed binds without a known gap.
    pub fn counted_since(&self) -> Date {
        let stats = &self.failure_stats;
        let lost_at = stats.continuity.lock().lost_at().unwrap_or(0);
        stats.custody.lock().since.unwrap_or(Date::of(Duration::from_millis(stats.started.max(lost_at))))
    }

    pub fn note_members(&self, present: BTreeMap<NodeId, String>, leaving: BTreeSet<NodeId>) {
        let returned = self.failure_stats.continuity.lock().note_members(present, leaving, self.unix_milliseconds());
        self.note_returned(returned);
    }

    fn note_returned(&self, returned: Returned) {
        if returned == Returned::HavingMissedBinds {
            self.joint_lockouts().note_dropped(self.time.now());
        }
    }

    /// Records that some failed binds at this member were not reported to the absent members.
    pub fn note_untold_binds(&self) {
        self.failure_stats.continuity.lock().note_untold_binds();
    }

    pub fn note_handed_over(&self, run: NodeId) {
        self.failure_stats.continuity.lock().note_handed_over(run);
    }

    pub fn handed_over_runs(&self) -> Vec<NodeId> {
        self.failure_stats.continuity.lock().handed_over()
    }

    pub fn confirm_handovers(&self, runs: &[NodeId]) {
        let returned = self.failure_stats.continuity.lock().confirm_handovers(runs);
        self.note_returned(returned);
    }

    /// Returns the IDs of absent member processes, if it is time to ask the other members whether those processes
    /// handed over their statistics.
    pub fn begin_handover_inquiry(&self) -> Option<Vec<NodeId>> {
        self.failure_stats.continuity.lock().begin_inquiry(self.unix_milliseconds())
    }

    /// Returns all statistics, the most important first. This member no longer shows them, or they would count twice.
    pub fn take_parcels(&self) -> Vec<Parcel> {
        let stats = &self.failure_stats;
        let now = self.time.now();
        let events = std::mem::replace(&mut *stats.events.lock(), EventLog::new(MAX_EVENTS));
        let ages = stats.continuity.lock().ages(self.unix_milliseconds());
        let mut parcels = vec![Parcel::Counts(self.daily_counts(events.unlisted()), ages)];
        stats.continuity.lock().note_loss(self.unix_milliseconds());
        stats.is_handed_over.store(true, Ordering::Relaxed);
        for listed in events.latest(self.first_kept_day()).chunks(EVENTS_PER_PARCEL) {
            parcels.push(Parcel::Events(listed.to_vec()));
        }
        let mut devices = Vec::new();
        let mut losses = Vec::new();
        for table in &stats.devices {
            let listed = self.list_devices(table, |_| true, now);
            devices.extend(listed.pairs.into_iter().map(Offender::for_handover));
            let until = if self.has_nameless_failures() { Some(now) } else { listed.forgotten_until };
            losses.push(Losses { until, most_failures: listed.unlisted });
        }
        parcels.extend(devices.chunks(DEVICES_PER_PARCEL).map(|devices| Parcel::Devices(devices.to_vec())));
        parcels.push(Parcel::Losses(losses));
        parcels
    }

    /// Takes back a part of the statistics that no other member could receive, so that the state file keeps its counts.
    pub fn take_back(&self, parcel: Parcel) {
        match parcel {
            Parcel::Counts(counts, _) => {
                self.failure_stats.events.lock().add_unlisted(&counts.events);
                self.failure_stats.is_handed_over.store(false, Ordering::Relaxed);
            }
            Parcel::Events(_) => self.inherit(parcel),
            Parcel::Devices(_) | Parcel::Losses(_) => {}
        }
    }

    /// Returns true if a SASL login has failed. The tables of failing devices do not include it, because the proxy does
    /// not see its user name.
    pub fn has_nameless_failures(&self) -> bool {
        self.metrics.bind_count(BindDecision::Sasl, BindResult::InvalidCredentials) > 0
    }

    pub fn inherit(&self, parcel: Parcel) {
        let stats = &self.failure_stats;
        let now = self.time.now();
        self.mark_dirty();
        match parcel {
            Parcel::Counts(counts, ages) => {
                self.add_counts(counts);
                stats.continuity.lock().inherit(ages, self.unix_milliseconds());
            }
            Parcel::Events(events) => {
                stats.events.lock().add_listed(events, self.lockout().and_then(Lockout::policy).as_ref());
            }
            Parcel::Devices(devices) => {
                for device in devices {
                    stats.devices[table_of(device.key.short())].lock().inherit(device, now);
                }
            }
            Parcel::Losses(losses) => {
                for (table, losses) in stats.devices.iter().zip(losses) {
                    table.lock().inherit_losses(losses, now);
                }
            }
        }
    }

    pub(super) fn first_kept_day(&self) -> Day {
        Day::of_unix(self.failure_stats.unix(self.clock.now())).first_of(MAX_DAYS as u32)
    }

    pub(super) fn daily_counts(&self, events: Vec<(Day, Event, u64)>) -> DailyCounts {
        let days = self.days(self.first_kept_day());
        DailyCounts { days, events, missed_lockouts_until: self.missed_lockouts_until() }
    }

    pub(super) fn add_counts(&self, DailyCounts { days, events, missed_lockouts_until }: DailyCounts) {
        for (day, counts) in days {
            self.failure_stats.inherited_days.lock().add(day, counts);
        }
        self.failure_stats.events.lock().add_unlisted(&events);
        if let Some(until) = missed_lockouts_until {
            self.joint_lockouts().note_dropped(until);
        }
    }
}
