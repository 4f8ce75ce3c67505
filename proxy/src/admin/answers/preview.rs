//! Adds up the members' logs of the soft lockout preview, for `report`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bindproxy_core::account::Lockout;
use bindproxy_core::account::people::{Person, login_of};
use bindproxy_core::stats::days::Day;
use bindproxy_core::stats::preview::{PreviewEntry, PreviewKind, PreviewLog};
use bindproxy_help_desk::api::{PreviewAccount, PreviewCounts, PreviewDay, SoftLockoutPreview};

use super::merge_report::date;
use super::next_bind::shadow_listeners;
use super::{Answers, Api, Query};
use crate::config::Config;
use crate::gate::Date;

/// Below this lockout threshold, an old password and one typo can keep a user out.
const MIN_ADVISED_THRESHOLD: u32 = 5;
/// More than the parts of a full log. A faulty member must not keep a request going.
const MAX_PARTS: usize = 32;

/// Returns true if the cache is enforced with `directory` and without `softLockout`.
pub(crate) fn previews_soft_lockout(config: &Config) -> bool {
    let is_enforced = shadow_listeners(config).count() < config.listeners.len();
    is_enforced && config.directory.is_some() && config.soft_lockout.is_none()
}

impl Api {
    /// Returns `None` while the preview is off.
    pub(super) async fn preview_of_all(&self, first: Day) -> Option<SoftLockoutPreview> {
        let (settings, gate) = (self.settings.load_full(), &self.shared.gate);
        let service_account = settings.targets.service_account.as_ref()?;
        let (mut log, mut lacks_member) = (gate.preview_to_sum()?, false);
        for part in 0..MAX_PARTS {
            let query = Query::Preview { first, part };
            let Answers { views, missing } = self.ask_all(&query, gate.preview_part(first, part)).await;
            let has_more = views.iter().any(|(_, part)| part.is_full());
            views.into_iter().for_each(|(_, part)| log.merge(part));
            lacks_member |= !missing.is_empty();
            if !has_more {
                break;
            }
        }
        let can_read = settings.targets.representatives().into_iter().any(|it| service_account.can_read_at(&it.name));
        let has_judged = reported(&log, first).any(|entry| entry.kind != PreviewKind::Unjudged);
        let threshold = gate.lockout().and_then(Lockout::policy).map(|policy| policy.max_failures);
        Some(SoftLockoutPreview {
            since: log.began().filter(|began| Day::of_unix(*began) >= first).map(|began| Date(began).rfc3339()),
            at_least: lacks_member || log.has_dropped(first),
            low_threshold: threshold.filter(|threshold| *threshold < MIN_ADVISED_THRESHOLD),
            ..summed(&log, first, has_judged || (can_read && gate.lockout().is_some()))
        })
    }
}

fn reported(log: &PreviewLog, first: Day) -> impl Iterator<Item = &PreviewEntry> {
    log.since(first).filter(|entry| entry.kind != PreviewKind::UnjudgedLockout)
}

fn summed(log: &PreviewLog, first: Day, is_known: bool) -> SoftLockoutPreview {
    let none = PreviewCounts::zero(is_known);
    let mut total = none;
    let mut days = BTreeMap::<Day, PreviewCounts>::new();
    let mut accounts = BTreeMap::<u64, (PreviewCounts, Day, Option<&str>)>::new();
    for entry in reported(log, first) {
        let day = Day::of_unix(entry.at);
        add(&mut total, entry);
        add(days.entry(day).or_insert(none), entry);
        if entry.kind != PreviewKind::Unjudged {
            let (counts, last_day, dn) = accounts.entry(entry.id).or_insert((none, day, None));
            add(counts, entry);
            (*last_day, *dn) = (day.max(*last_day), entry.dn.as_deref().or(*dn));
        }
    }
    let unnamed_accounts = accounts.values().filter(|(_, _, dn)| dn.is_none()).count() as u64;
    let named = accounts.into_values().filter_map(|(counts, last_day, dn)| {
        let person = Person { login: login_of(dn?).into_owned(), dn: dn?.to_owned(), ..Person::default() };
        Some(PreviewAccount { person, counts, last_day: date(last_day) })
    });
    let mut accounts: Vec<PreviewAccount> = named.collect();
    accounts.sort_by_cached_key(|it| {
        (Reverse((it.counts.rejected_logins, it.counts.preventable_lockouts)), it.person.dn.clone())
    });
    let by_day = days.into_iter().map(|(day, counts)| PreviewDay { day: date(day), counts }).collect();
    SoftLockoutPreview { total, by_day, accounts, unnamed_accounts, ..SoftLockoutPreview::default() }
}

fn add(counts: &mut PreviewCounts, entry: &PreviewEntry) {
    let raise = |count: &mut Option<u64>| *count = count.map(|count| count.saturating_add(entry.count));
    match entry.kind {
        PreviewKind::ExternalLockout => raise(&mut counts.external_lockouts),
        PreviewKind::PreventableLockout => raise(&mut counts.preventable_lockouts),
        PreviewKind::ExactRejection => raise(&mut counts.rejected_logins),
        PreviewKind::EstimatedRejection => {
            raise(&mut counts.rejected_logins);
            raise(&mut counts.estimated_rejected_logins);
        }
        PreviewKind::UnjudgedLockout => {}
        PreviewKind::Unjudged => counts.unjudged_binds = counts.unjudged_binds.saturating_add(entry.count),
    }
}
