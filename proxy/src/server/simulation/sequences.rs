//! Runs all short sequences of events. `BINDPROXY_SIMULATION_EXTRA_EVENTS` extends them.

use super::habits::Traffic::{self, BindsFirst, Quiet, SearchesFirst};
use super::report::{play_all, variable};
use super::site::Naming::{Discovered, Own, SharedName};
use super::site::{Condition, Data, Event, Site};
use super::story::{SETTLING_SECONDS, Story};

/// Returns all sequences of `depth` events that pass `filter`.
fn sequences(site: &Site, depth: u64, filter: fn(&Event) -> bool) -> Vec<Vec<Event>> {
    if depth == 0 {
        return vec![Vec::new()];
    }
    let mut all = Vec::new();
    for event in site.possible_events().into_iter().filter(filter) {
        for rest in sequences(&site.clone().after(event), depth - 1, filter) {
            all.push([vec![event], rest].concat());
        }
    }
    all
}

fn enumerate(site: &Site, traffic: Traffic, depth: u64, filter: fn(&Event) -> bool) {
    let mut stories = Vec::new();
    for events in sequences(site, depth + variable("EXTRA_EVENTS").unwrap_or(0), filter) {
        let mut steps: Vec<_> = events.iter().map(|event| (*event, 20)).collect();
        steps.last_mut().unwrap().1 = SETTLING_SECONDS;
        stories.push((format!("{events:?}"), Story { traffic, ..Story::of(site.clone(), &steps) }));
    }
    play_all(&stories);
}

fn is_edit(event: &Event) -> bool {
    matches!(event, Event::Add(_) | Event::Remove(_) | Event::Omit(_) | Event::List(_) | Event::Rename)
}

#[test]
fn failover_guarantees_hold_for_each_simulated_event_while_one_server_is_empty() {
    for naming in [Own, SharedName] {
        enumerate(&Site::of(&[naming; 2]).after(Event::Holds(1, Data::Empty)), BindsFirst, 1, |_| true);
    }
    let partial = Site::of(&[Discovered; 2]).with_service_account().after(Event::Holds(0, Data::Partial));
    enumerate(&partial, BindsFirst, 1, |_| true);
}

#[test]
fn failover_guarantees_hold_while_dns_omits_servers() {
    enumerate(&Site::of(&[Discovered; 2]), BindsFirst, 2, |it| is_edit(it) || matches!(it, Event::Becomes(0, _)));
}

#[test]
fn failover_guarantees_hold_while_dns_rotates_servers_that_get_almost_no_traffic() {
    enumerate(&Site::of(&[Discovered; 2]), Quiet, 3, is_edit);
}

#[test]
fn failover_guarantees_hold_while_upstreams_change_and_one_server_hides_entries_from_anonymous() {
    let site = Site::of(&[Own; 2]).with_service_account().after(Event::CloseToAnonymous(1));
    enumerate(&site, BindsFirst, 2, |it| is_edit(it) || *it == Event::Becomes(0, Condition::Refusing));
}

#[test]
fn failover_guarantees_hold_for_server_list_edits_while_the_service_account_password_is_rejected() {
    let site = Site { members: 2, ..Site::of(&[Own; 3]) }.with_service_account().after(Event::ChangePassword);
    enumerate(&site, Quiet, 2, is_edit);
}

#[test]
fn failover_guarantees_hold_for_each_primary_failure_if_the_standby_lacks_context_csn_and_ppolicy() {
    let site = Site::of(&[Own; 2]).after(Event::LacksContextCsn(1)).after(Event::LacksPolicyControl(1));
    let mut stories = Vec::new();
    for fault in [Condition::Refusing, Condition::Silent, Condition::Stalled, Condition::Busy] {
        for (shows_users, traffic) in [(false, BindsFirst), (true, BindsFirst), (true, SearchesFirst)] {
            let site = Site { shows_users, ..site.clone() };
            let steps = [(Event::Becomes(0, fault), 100), (Event::Becomes(0, Condition::Up), SETTLING_SECONDS)];
            let label = format!("{fault:?} {shows_users} {traffic:?}");
            stories.push((label, Story { traffic, has_new_phones: true, ..Story::of(site, &steps) }));
        }
    }
    play_all(&stories);
}
