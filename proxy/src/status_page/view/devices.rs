//! Devices that send wrong passwords: a card for each device of one person, and the table of all people.

use std::collections::BTreeSet;

use maud::{Markup, html};

use super::forms::{query, with_login};
use crate::admin::api::{Offender, Offenders};
use crate::status_page::words::{ago, counted, length, number, shortened};

/// Returns the name of the place that the device's binds come from, or its address.
pub(super) fn place(device: &Offender) -> &str {
    device.source_name.as_deref().unwrap_or(&device.source)
}

/// Describes how the device tries: again and again with an old password, or with many different ones.
fn habit(device: &Offender) -> Option<String> {
    if device.guesses() {
        return Some(format!("{} different passwords", device.passwords));
    }
    if device.only_held_back {
        return Some("held back, and may be right".to_owned());
    }
    if !device.repeats() {
        return None;
    }
    let pauses = device.certain_failures().checked_sub(1).filter(|pauses| *pauses > 1)?;
    let between = (device.first_seen_seconds_ago.saturating_sub(device.last_seen_seconds_ago)) / pauses;
    Some(if between < 1 { "several times a second".to_owned() } else { format!("every {}", length(between)) })
}

pub(super) fn card(device: &Offender) -> Markup {
    html! {
        div.device {
            h3 {
                @if device.repeats() || device.guesses() { "It comes " } @else { "A login came " }
                @if device.source_name.is_some() { "through " } @else { "from " } (place(device)) " "
                @if let Some(habit) = habit(device) { span.tag.warn { (habit) } }
            }
            dl {
                div {
                    dt { @if device.is_application { "Last address" } @else { "Address" } }
                    dd { (device.source) }
                }
                div { dt { "First try" } dd { (ago(device.first_seen_seconds_ago)) } }
                div { dt { "Last try" } dd { (ago(device.last_seen_seconds_ago)) } }
                div {
                    dt { "Refused here" }
                    dd {
                        (counted(device.certainly_suppressed(), "time"))
                        @if device.held_back > 0 { small { (number(device.held_back)) " of them held back" } }
                        small { (number(device.forwarded)) " more reached the directory" }
                    }
                }
            }
        }
    }
}

/// Lists the accounts that get old passwords or guesses. Above `most` rows, a link leads to the others.
pub(in crate::status_page) fn people(offenders: &Offenders, title: &str, most: Option<usize>) -> Markup {
    let devices = Offender::by_account(offenders.offenders.iter().filter(|it| it.has_old_password() || it.guesses()));
    let shown = most.unwrap_or(usize::MAX);
    html! {
        section.card aria-labelledby="o" {
            div.head {
                h2 id="o" { (title) }
                @if !devices.is_empty() {
                    span { (headcount(&devices)) @if offenders.truncated { " or more" } }
                    a href="/status/report.csv" { "Download the list (CSV)" }
                }
            }
            @if devices.is_empty() {
                p { "No device is known that keeps sending a wrong password." }
            } @else {
                table {
                    thead {
                        tr { th { "Person" } th { "Comes from" } th { "Since" } th { "Last try" } th.n { "Refused here" } }
                    }
                    tbody { @for device in devices.iter().take(shown) { (row(device)) } }
                }
            }
            @if devices.len() > shown { p { a href="/status/people" { "All of them" } } }
            (missing(&offenders.missing))
        }
    }
}

/// A name counts as a person only if a directory knows its account.
fn headcount(devices: &[Offender]) -> String {
    let count = |is_known| {
        let of_kind = devices.iter().filter(|device| device.person.is_some() == is_known);
        of_kind.map(Offender::account).collect::<BTreeSet<_>>().len() as u64
    };
    match (count(true), count(false)) {
        (people, 0) => counted(people, "person"),
        (0, names) => counted(names, "name"),
        (people, names) => format!("{} and {}", counted(people, "person"), counted(names, "other name")),
    }
}

fn row(device: &Offender) -> Markup {
    html! {
        tr {
            td {
                @match &device.person {
                    Some(person) => (with_login(person)),
                    None => a href=(query("/status", &device.short_hash)) { (shortened(&device.name)) },
                }
            }
            td {
                (place(device))
                @if device.source_name.is_some() && !device.is_application { small { (device.source) } }
                @if device.guesses() { " " span.tag.warn { (device.passwords) " different passwords" } }
            }
            td data-l="Since" { (ago(device.first_seen_seconds_ago)) }
            td data-l="Last try" { (ago(device.last_seen_seconds_ago)) }
            td.n data-l="Refused" { (number(device.certainly_suppressed())) }
        }
    }
}

/// Says that an answer is incomplete.
pub(super) fn missing(members: &[String]) -> Markup {
    html! {
        @if !members.is_empty() {
            p.soft { "These proxies did not answer, so something may be missing: " (members.join(", ")) "." }
        }
    }
}
