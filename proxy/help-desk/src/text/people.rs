//! Formats lists of people.

use std::fmt::Write as _;

use bindproxy_terminal::{safe, whole};

use super::layout::table;
use crate::api::{LockedAccounts, Offender, People, Person};
use crate::words::{NOBODY_IN_LIST, locks_may_be_missing};

/// Formats the people who match a part of a name, or are in a pasted list.
pub fn people(found: &People) -> String {
    let People { people, truncated, suggested } = found;
    if people.is_empty() {
        return format!("{NOBODY_IN_LIST}\n");
    }
    let rows: Vec<_> = people
        .iter()
        .map(|person| {
            let or_none = |text: &Option<String>| text.as_deref().map_or_else(|| "-".to_owned(), safe);
            [safe(&person.login), or_none(&person.display_name), or_none(&person.mail), safe(&person.dn)]
        })
        .collect();
    let mut text = match people[..] {
        _ if *suggested => "No user has this name. If you mean one of these users, look up that user:\n\n".to_owned(),
        [_] if !truncated => {
            "You entered several names, and one of them matches. Look it up separately:\n\n".to_owned()
        }
        _ => "Several people match. Look up one of them:\n\n".to_owned(),
    };
    text += &table(["LOGIN", "NAME", "MAIL", "DN"], &rows);
    if *truncated {
        text.push_str("There are more: enter more of the name.\n");
    }
    text
}

pub fn locked(report: &LockedAccounts) -> String {
    let LockedAccounts { accounts, truncated, truncated_by, error, blocked, throttled, .. } = report;
    let mut text = String::new();
    if let Some(error) = error {
        let _ = writeln!(text, "Not known: {}.", safe(error));
    } else if report.has_no_one() {
        text.push_str("No user is locked out.\n");
    }
    for account in blocked {
        let _ = writeln!(text, "{}", whole(&account.sentence));
    }
    for account in throttled {
        let _ = writeln!(text, "{}", whole(&account.sentence));
    }
    for account in accounts {
        let _ = writeln!(text, "{}", whole(&account.sentence));
        for device in &account.causes() {
            let _ = writeln!(text, "  from {}", place(device.total(), &device.addresses_in_words()));
        }
    }
    if *truncated {
        let _ = writeln!(text, "{}", whole(&locks_may_be_missing(truncated_by.as_deref())));
    }
    for sentence in report.missing_blocks().as_deref().into_iter().chain(report.missing_throttled()) {
        let _ = writeln!(text, "{sentence}");
    }
    text
}

/// Formats a person, as in `Alice Moreau (alice)`.
pub(super) fn person(person: &Person) -> String {
    safe(&person.to_string())
}

/// Formats the place that a device's binds come from, as in `Mail server (10.20.4.17)`.
pub(super) fn place(device: &Offender, addresses: &str) -> String {
    match &device.source_name {
        Some(name) if device.is_application => safe(name),
        Some(name) => format!("{} ({})", safe(name), whole(addresses)),
        None => whole(addresses),
    }
}
