//! Formats the answer of `offenders`.

use bindproxy_terminal::safe;

use super::layout::{age, list, table, without};
use super::people::{person, place};
use crate::api::{Offender, Offenders, Origin};
use crate::words::number;

const COLUMNS: [&str; 8] =
    ["PERSON", "COMES FROM", "LISTENER", ">REFUSED HERE", ">FORWARDED", ">PASSWORDS", ">FIRST SEEN", ">LAST SEEN"];

pub fn offenders(report: &Offenders) -> String {
    let Offenders { offenders, truncated, counted_since, answered, missing, .. } = report;
    let offenders = &Offender::by_account(offenders);
    let mut text = if offenders.is_empty() && counted_since.is_some() {
        "No known device keeps sending an incorrect password.\n".to_owned()
    } else if offenders.is_empty() && !truncated {
        "No device keeps sending an incorrect password.\n".to_owned()
    } else if answered.len() + missing.len() > 1 {
        offenders_of_members(offenders)
    } else {
        offenders_of_one(offenders)
    };
    if *truncated {
        text.push_str("There are more: --limit shows up to 1000.\n");
    }
    if let Some(since) = counted_since {
        text += &format!("Counted since {}; earlier devices are missing or incomplete.\n", safe(since));
    }
    text.push_str(&without(missing));
    text
}

/// Formats the devices of a report, without the entries that are only typos.
pub(super) fn devices_to_mend(all: &Offenders) -> String {
    let mut devices = Vec::new();
    for sender in Origin::by_password(&all.offenders) {
        let total = sender.total();
        if sender.repeats() || sender.guesses() || total.throttled > 0 || total.locked_or_disabled > 0 {
            devices.extend(sender.entries().iter().copied().cloned());
        }
    }
    devices.sort_by_key(Offender::rank);
    let has_typing_errors = devices.len() < all.offenders.len();
    let mut text = if devices.is_empty() && all.may_lack_devices() {
        without(&all.missing)
    } else {
        let listed = Offenders {
            counted_since: all.counted_since.clone(),
            answered: all.answered.clone(),
            missing: all.missing.clone(),
            ..Offenders::default()
        };
        offenders(&Offenders { offenders: devices, ..listed })
    };
    if all.may_lack_devices() {
        text.push_str("There are more: `explain` lists all of a user's devices.\n");
    } else if has_typing_errors {
        text.push_str("Typos are omitted: `offenders` lists them too.\n");
    }
    text
}

/// Formats a count that may be too high as a range.
fn suppressed(offender: &Offender) -> String {
    let rejected = offender.certainly_rejected();
    let count = match offender.overcount {
        0 => rejected.to_string(),
        _ => format!("{rejected}..{}", offender.suppressed.saturating_add(offender.blocked)),
    };
    with_throttled(count, offender.throttled)
}

/// Appends the number of throttled binds to a count of rejected binds.
pub(super) fn with_throttled(count: String, throttled: u64) -> String {
    if throttled == 0 { count } else { format!("{count} ({} throttled)", number(throttled)) }
}

/// Appends to the count of forwarded binds how many were rejected only because the account was locked, so that a phone
/// with the correct password is not blamed.
fn forwarded(offender: &Offender) -> String {
    match offender.locked_or_disabled {
        0 => offender.forwarded.to_string(),
        locked_or_disabled => format!("{} ({} barred)", offender.forwarded, number(locked_or_disabled)),
    }
}

fn offender_cells(offender: &Offender) -> [String; 8] {
    [
        offender.person.as_ref().map_or_else(|| safe(&offender.name), person),
        place(offender, &offender.source),
        safe(&offender.listener),
        suppressed(offender),
        forwarded(offender),
        passwords(offender),
        age(offender.first_seen_seconds_ago),
        age(offender.last_seen_seconds_ago),
    ]
}

/// Formats the number of different passwords. A device with an old password has one, and a brute-force attack has many.
fn passwords(offender: &Offender) -> String {
    match offender.passwords {
        0 => "-".to_owned(),
        few @ 1..=5 => few.to_string(),
        many => format!("~{many}"),
    }
}

/// Describes the sources of one account, a line for each.
pub(super) fn devices(sources: &[Origin<'_>]) -> String {
    let rows: Vec<_> = sources
        .iter()
        .map(|origin| {
            let [_, _, listener, suppressed, forwarded, passwords, first, last] = offender_cells(origin.total());
            let source = place(origin.total(), &origin.addresses_in_words());
            [source, listener, suppressed, forwarded, passwords, first, last]
        })
        .collect();
    table(["COMES FROM", "LISTENER", ">REFUSED HERE", ">FORWARDED", ">PASSWORDS", ">FIRST SEEN", ">LAST SEEN"], &rows)
}

fn offenders_of_one(offenders: &[Offender]) -> String {
    let rows: Vec<_> = offenders.iter().map(offender_cells).collect();
    table(COLUMNS, &rows)
}

fn offenders_of_members(offenders: &[Offender]) -> String {
    let rows: Vec<_> = offenders
        .iter()
        .map(|offender| {
            let [name, source, listener, suppressed, forwarded, passwords, first, last] = offender_cells(offender);
            [name, source, listener, suppressed, forwarded, passwords, first, last, list(&offender.nodes)]
        })
        .collect();
    let [name, source, listener, suppressed, forwarded, passwords, first, last] = COLUMNS;
    table([name, source, listener, suppressed, forwarded, passwords, first, last, "MEMBERS"], &rows)
}
