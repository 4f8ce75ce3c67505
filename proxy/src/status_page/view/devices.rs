//! Devices that send wrong passwords: a card for each device of one person, and the table of all people.

use std::time::Duration;

use bindproxy_core::stats::ACTIVE_FOR;
use bindproxy_help_desk::api::{Offenders, Origin};
use maud::{Html, html};

use super::forms::{query, with_login};
use crate::admin::answers::MAX_LOOKUPS_PER_REQUEST;
use crate::status_page::words::{age, ago, counted, length, number, shortened};

/// The maximum number of places (named locations or addresses that binds come from) shown in one user's row.
const MAX_PLACES_PER_ROW: usize = 3;

/// Returns the name of the place that the binds come from, or else their addresses.
pub(super) fn place(origin: &Origin<'_>) -> String {
    origin.total().source_name.clone().unwrap_or_else(|| addresses(origin))
}

fn addresses(origin: &Origin<'_>) -> String {
    match origin.addresses()[..] {
        [one] => one.to_owned(),
        ref several => format!("{} addresses", number(several.len() as u64)),
    }
}

/// Describes the device's pattern of attempts: one old password repeatedly, or many different passwords.
fn habit(origin: &Origin<'_>) -> Option<String> {
    let device = origin.total();
    if origin.guesses() {
        return Some(format!("{} different passwords", device.passwords));
    }
    if device.only_throttled {
        return Some("throttled, may be correct".to_owned());
    }
    if !origin.repeats() {
        return None;
    }
    let pauses = device.certain_failures().checked_sub(1).filter(|pauses| *pauses > 1)?;
    let between = (device.first_seen_seconds_ago.saturating_sub(device.last_seen_seconds_ago)) / pauses;
    Some(if between < 1 {
        "several times a second".to_owned()
    } else {
        format!("every {}", length(between).trim_start_matches("1 "))
    })
}

pub(super) fn card(origin: &Origin<'_>) -> Html {
    let (device, earlier) = (origin.total(), origin.addresses().iter().skip(1).count() as u64);
    let is_persistent = origin.repeats() || origin.guesses();
    let has_ended = device.last_seen_seconds_ago > ACTIVE_FOR.as_secs();
    let habit = habit(origin).filter(|_| origin.guesses() || !device.is_cleared);
    let is_past = has_ended || (device.is_cleared && habit.is_none());
    html! {
        div.device.calm[is_past || (!is_persistent && habit.is_none())] {
            h3 {
                @if !is_persistent { "A login came " } @else if origin.guesses() { "Attempts came " }
                @else if is_past { "A device connected " } @else { "A device connects " }
                @if device.source_name.is_some() { "through " } @else { "from " } (place(origin)) " "
                @if has_ended && is_persistent { span.tag.good { "no longer active" } }
                @else if let Some(habit) = habit.filter(|_| !has_ended) { span.tag.warn { (habit) } }
            }
            dl {
                div {
                    dt { @if device.is_application || earlier > 0 { "Last address" } @else { "Address" } }
                    dd { (device.source) @if earlier > 0 { small { "and " (counted(earlier, "earlier one")) } } }
                }
                div { dt { "First attempt" } dd { (ago(device.first_seen_seconds_ago)) } }
                div { dt { "Last attempt" } dd { (ago(device.last_seen_seconds_ago)) } }
                div {
                    dt { "Rejected by bindproxy" }
                    dd {
                        (counted(device.certainly_rejected(), "time"))
                        @if device.throttled > 0 { small { (number(device.throttled)) " of them throttled" } }
                        @if device.blocked > 0 { small { (number(device.blocked)) " of them during a block" } }
                        small { (number(device.forwarded)) " more reached the directory" }
                    }
                }
            }
        }
    }
}

/// Lists the accounts that get old passwords or guesses. Above `most` rows, a link leads to the others.
pub(in crate::status_page) fn people(offenders: &Offenders, title: &str, most: Option<usize>, now: Duration) -> Html {
    let mut senders = Origin::by_password(&offenders.offenders);
    senders.retain(|sender| sender.repeats() || sender.guesses());
    let mut accounts = Origin::by_account(senders.iter().flat_map(Origin::entries).copied());
    accounts.sort_by_key(|account| account.total().rank());
    let shown = most.unwrap_or(usize::MAX);
    html! {
        section.card aria-labelledby="o" {
            div.head {
                h2 id="o" { (title) }
                @if !accounts.is_empty() {
                    span { (headcount(&accounts)) @if offenders.may_lack_devices() { " or more" } }
                    a href="/status/report.csv" { "Download the list (CSV)" }
                }
            }
            @if accounts.is_empty() && offenders.may_lack_devices() {
                p { "Too many names have failed to list them all. Look up a user by name." }
            } @else if accounts.is_empty() {
                p { "No known device keeps sending an incorrect password." }
            } @else {
                table {
                    thead {
                        tr {
                            th { "User" } th { "Source" } th { "Since" } th { "Last attempt" }
                            th.n { "Rejected by bindproxy" }
                        }
                    }
                    tbody { @for account in accounts.iter().take(shown) { (row(account)) } }
                }
            }
            @if accounts.len() > shown {
                p { a href="/status/people" { @if offenders.may_lack_devices() { "Show more" } @else { "Show all" } } }
            }
            @if let Some(age) = offenders.counted_since.as_ref().and_then(|since| age(since, now)) {
                p.soft { "Counted since " (length(age.max(1))) " ago. Earlier devices appear with their next attempts." }
            }
            (missing(&offenders.missing))
        }
    }
}

/// Returns a text such as "2 people and 1 other name". A bind name counts as a person only if a directory knows its
/// account.
fn headcount(accounts: &[Origin<'_>]) -> String {
    let count =
        |is_known| accounts.iter().filter(|account| account.total().person.is_some() == is_known).count() as u64;
    match (count(true), count(false)) {
        (people, 0) => counted(people, "person"),
        (0, names) => counted(names, "name"),
        // With this many names, some may not have been looked up in the directory yet, so call them all names instead
        // of people.
        (people, names) if accounts.len() > MAX_LOOKUPS_PER_REQUEST => counted(people + names, "name"),
        (people, names) => format!("{} and {}", counted(people, "person"), counted(names, "other name")),
    }
}

fn row(account: &Origin<'_>) -> Html {
    let (device, places) = (account.total(), Origin::by_place(account.entries().iter().copied()));
    html! {
        tr {
            td {
                @match &device.person {
                    Some(person) => (with_login(person)),
                    None => a href=(query("/status", &device.short_hash)) { (shortened(&device.name)) },
                }
            }
            td {
                @for origin in places.iter().take(MAX_PLACES_PER_ROW) {
                    @let total = origin.total();
                    div {
                        (place(origin))
                        @if total.source_name.is_some() && !total.is_application { small { (addresses(origin)) } }
                    }
                }
                @if places.len() > MAX_PLACES_PER_ROW { small { "and " (places.len() - MAX_PLACES_PER_ROW) " more" } }
                @if account.guesses() { span.tag.warn { (device.passwords) " different passwords" } }
            }
            td data-l="Since" { (ago(device.first_seen_seconds_ago)) }
            td data-l="Last attempt" { (ago(device.last_seen_seconds_ago)) }
            td.n data-l="Rejected" { (number(device.certainly_rejected())) }
        }
    }
}

/// Renders a note that the result is incomplete because these members are missing from it.
pub(super) fn missing(members: &[String]) -> Html {
    html! {
        @if !members.is_empty() {
            p.soft { "These proxies did not answer, so something may be missing: " (members.join(", ")) "." }
        }
    }
}
