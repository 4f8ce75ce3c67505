//! Answers `report`, for the whole cluster.

use std::time::Duration;

use bindproxy_core::account::Lockout;
use bindproxy_core::stats::days::Day;
use bindproxy_core::stats::events::Event;
use bindproxy_help_desk::api::{Report, ShadowReport};

use super::merge_report::{Sums, View};
use super::next_bind::shadow_listeners;
use super::{Answers, Api, Query, merge_offenders};
use crate::gate::{Date, Extent};

/// Ages inherited from other members are skewed by the transfer delay. Within this tolerance, shadow mode counts as
/// having started when counting began.
const SAME_START: Duration = Duration::from_secs(2);

impl Api {
    pub(super) async fn report_of_all(&self, days: u32) -> Report {
        let gate = &self.shared.gate;
        let asked_at = self.shared.clock.since_1970();
        let now = Date::of(asked_at);
        let first = Day::of_unix(now.0).first_of(days);
        let begin = Date(u64::from(first.0) * 86_400);
        let query = Query::Report { first };
        let (Answers { views, missing }, soft_lockout_preview) =
            tokio::join!(self.ask_all(&query, View::of(gate, first)), self.preview_of_all(first));
        let lockout = gate.lockout();
        let policy = lockout.and_then(Lockout::policy);
        let extents: Vec<_> = views.iter().map(|(_, view)| view.extent).collect();
        let sums = Sums::of(views.into_iter().map(|(_, view)| view), policy.as_ref());
        let since = match Extent::of_all(&extents) {
            Some(age) => age.date(asked_at),
            None => sums.since,
        };

        let mut devices = self.offenders_of_all(merge_offenders::MAX_PAIRS, Some(now.since(begin).as_secs())).await;
        // The counts may be too low if a member is unreachable: it holds its share of the lockout counts, and has not
        // received the other members' binds.
        let lacks_member = !missing.is_empty();
        // The report states when counting began. That time also applies to the list of devices, unless a restart has
        // kept the counts but lost the devices.
        let same_start = Date(since.0 + SAME_START.as_secs()).rfc3339();
        devices.counted_since.take_if(|devices_since| *devices_since <= same_start);
        devices.missing.extend(missing);
        devices.missing.sort_unstable();
        devices.missing.dedup();
        self.describe(&mut devices.offenders).await;

        let (total, by_day) = sums.report(lockout.is_some());
        let counted_since = (since > begin).then(|| since.rfc3339());
        let shadow_since = gate.shadow_age().date(asked_at);
        let is_shadow_younger = shadow_since > begin && shadow_since.since(since) > SAME_START;
        Report {
            days,
            counted_since,
            at_least: sums.at_least || lacks_member,
            total,
            by_day,
            shadow: self.compared_with_directory(&sums, is_shadow_younger.then_some(shadow_since)),
            soft_lockout_preview,
            devices,
        }
    }

    /// Returns the comparison of shadow mode with the directory's answers, or `None` if no listener is in shadow mode.
    fn compared_with_directory(&self, sums: &Sums, since: Option<Date>) -> Option<ShadowReport> {
        let settings = self.settings.load();
        let listeners: Vec<String> = shadow_listeners(&settings.config).map(str::to_owned).collect();
        let sees_locks = self.shared.gate.lockout().is_some()
            && settings.targets.service_account.as_ref().is_some_and(|service_account| {
                let directory = |name| service_account.directory(name);
                let servers = settings.targets.representatives();
                !servers.is_empty()
                    && servers.into_iter().all(|target| directory(&target.name).is_some_and(|it| it.readable.is_ok()))
            });
        (!listeners.is_empty()).then(|| ShadowReport {
            listeners,
            since: since.map(Date::rfc3339),
            failed: sums.total.in_shadow,
            avoidable: sums.total.avoidable,
            right_passwords: sums.count(Event::RightPassword),
            excludes_soft_lockout: settings.config.soft_lockout.is_some(),
            lockouts: sees_locks.then(|| sums.shadow_lockouts()),
        })
    }
}
