//! Formats the answer of `explain`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use bindproxy_terminal::{safe, whole};

use super::layout::{age, facts, table, without, yes};
use super::offenders::devices;
use super::people::person;
use crate::api::{AccountReport, Explanation, NodeExplanation};
use crate::words::NOT_THE_CAUSE;

pub fn explanation(explanation: &Explanation) -> String {
    let directories = explanation.directories.iter().map(|report| {
        let said = match (&report.account, &report.error) {
            (Some(account), _) => account_state(account),
            (None, error) => whole(error.as_deref().unwrap_or("unknown")),
        };
        (format!("at {}", safe(&report.upstream)), if report.standby { said + " (not in use)" } else { said })
    });
    let directories: Vec<_> = directories.collect();
    let person = explanation.person.as_ref();
    let mut all: Vec<_> = person.map(|person| ("person", self::person(person))).into_iter().collect();
    all.extend([
        ("name", person.map_or_else(|| safe(&explanation.name), |person| safe(&person.dn))),
        ("in the log", safe(&explanation.short_hash)),
        (
            "last login",
            if explanation.known_good {
                "its password is known-good, unless it has changed since"
            } else {
                "none is known"
            }
            .to_owned(),
        ),
        ("next bind", safe(&explanation.next)),
    ]);
    all.extend(explanation.note.as_deref().map(|note| ("note", whole(note))));
    all.extend(
        explanation.in_flight.then(|| ("right now", "a bind is waiting for the directory's response".to_owned())),
    );
    all.extend(directories.iter().map(|(upstream, said)| (upstream.as_str(), said.clone())));
    let mut text = format!("{}\n", whole(&explanation.sentence));
    for (number, step) in (1..).zip(&explanation.next_steps) {
        let _ = writeln!(text, "  {number}. {}", whole(step));
    }
    text.push('\n');
    text += &facts(&all);
    let (sources, others) = explanation.sources();
    if !sources.is_empty() {
        text.push('\n');
        text.push_str(&devices(&sources));
    }
    if !others.is_empty() {
        let _ = write!(text, "\n{NOT_THE_CAUSE}\n{}", devices(&others));
    }
    if !explanation.entries.is_empty() {
        text.push('\n');
        text.push_str(&explained_entries(explanation));
    }
    if explanation.answered.len() + explanation.missing.len() > 1 {
        text.push('\n');
        text.push_str(&explained_members(explanation));
    }
    text.push_str(&without(&explanation.missing));
    text
}

/// Describes an account, as in `locked until 2026-12-17T19:00:00Z, 3 failures count, password changed 2026-12-01...`.
fn account_state(account: &AccountReport) -> String {
    let AccountReport {
        locked,
        must_change_password,
        disabled,
        password_expired,
        account_expired,
        not_now,
        unsure,
        lock_end_unknown,
        lock_may_be_over,
        locked_until,
        locked_for_seconds: _,
        password_changed,
        entry_changed,
        failures,
        failures_hidden,
        lock_hidden,
        throttled_from,
        throttled,
        refusals: _,
        block: _,
        max_failures,
        failures_within_seconds: _,
        last_failure_seconds_ago: _,
        server: _,
        dn: _,
    } = account;
    let mut parts = vec![match (locked, locked_until) {
        (false, _) if *lock_hidden => "lockout state not known".to_owned(),
        (false, _) => "no lockout".to_owned(),
        (true, _) if *lock_may_be_over => "locked, unless the lockout has ended".to_owned(),
        (true, _) if *lock_end_unknown => "locked for an unknown time".to_owned(),
        (true, Some(until)) => format!("locked until {}", safe(until)),
        (true, None) if max_failures.is_some() => "locked until an administrator unlocks it".to_owned(),
        (true, None) => "locked".to_owned(),
    }];
    parts.extend(disabled.then(|| "disabled".to_owned()));
    parts.extend(account_expired.then(|| "expired".to_owned()));
    parts.extend(not_now.then(|| "not valid at this time".to_owned()));
    parts.extend(password_expired.then(|| "password expired".to_owned()));
    parts.extend(unsure.as_deref().map(whole));
    parts.extend(must_change_password.then(|| "must change the password".to_owned()));
    parts.push(match failures {
        _ if *failures_hidden => "failures not known".to_owned(),
        1 => "1 failure counted".to_owned(),
        failures => format!("{failures} failures counted"),
    });
    parts.extend(throttled_from.map(|limit| match throttled {
        Some(throttled) => throttled.in_words().to_owned(),
        None => format!("unknown passwords are throttled once the count reaches {limit}"),
    }));
    parts.extend(password_changed.as_ref().map(|time| format!("password changed {}", safe(time))));
    parts.extend(entry_changed.as_ref().map(|time| format!("entry changed {}", safe(time))));
    parts.join(", ")
}

/// If the account state is read, that state decides how long a password is rejected, and the TTL would be misleading.
fn remaining(explanation: &Explanation, seconds: u64) -> String {
    let is_read = explanation.directories.iter().any(|directory| directory.account.is_some());
    if is_read { "-".to_owned() } else { age(seconds) }
}

fn explained_entries(explanation: &Explanation) -> String {
    let has_several_names = explanation.entries.windows(2).any(|pair| pair[0].short_hash != pair[1].short_hash);
    let rows: Vec<_> = (1..)
        .zip(&explanation.entries)
        .map(|(number, entry): (usize, _)| {
            [
                match entry.short_hash.as_deref().filter(|_| has_several_names) {
                    Some(name) => format!("{number}, as {}", safe(name)),
                    None => number.to_string(),
                },
                age(entry.age_seconds),
                remaining(explanation, entry.remaining_seconds),
                entry.failures.to_string(),
                entry.hits.to_string(),
                entry.result_code.to_string(),
                entry.still_refused().to_owned(),
                if entry.diagnostic.is_empty() { "-".to_owned() } else { safe(&entry.diagnostic) },
            ]
        })
        .collect();
    let headings = [
        if has_several_names { ">FAILED BIND" } else { ">WRONG PASSWORD" },
        ">AGE",
        ">REMAINING",
        ">FORWARDED",
        ">REFUSED HERE",
        ">CODE",
        "STILL REFUSED",
        "DIAGNOSTIC",
    ];
    let mut text = table(headings, &rows);
    if explanation.truncated {
        text.push_str("There are more.\n");
    }
    text
}

/// Returns true if two members have the same state for a name. Their hit counts do not matter.
fn agree(one: &NodeExplanation, other: &NodeExplanation) -> bool {
    one.known_good == other.known_good && one.in_flight == other.in_flight && failures(one) == failures(other)
}

fn failures(node: &NodeExplanation) -> BTreeSet<(usize, u32)> {
    node.entries.iter().map(|entry| (entry.entry, entry.failures)).collect()
}

/// Returns the members that differ from the largest group, and then that group as a single entry.
fn with_majority_as_one(nodes: &[NodeExplanation]) -> Vec<NodeExplanation> {
    let usual = nodes.iter().max_by_key(|one| nodes.iter().filter(|other| agree(one, other)).count());
    let Some(usual) = usual else { return Vec::new() };
    let (group, mut listed): (Vec<_>, Vec<_>) = nodes.iter().cloned().partition(|node| agree(usual, node));
    if group.len() == 1 {
        return nodes.to_vec();
    }
    let mut rest = NodeExplanation { node: format!("{} more", group.len()), ..usual.clone() };
    for entry in &mut rest.entries {
        let same = group.iter().flat_map(|node| &node.entries).filter(|other| other.entry == entry.entry);
        entry.hits = same.fold(0, |sum, other| other.hits.saturating_add(sum));
    }
    listed.push(rest);
    listed
}

/// Lists what the members know about the name, where they differ: a row for each failure that a member knows, or one
/// row if it knows none.
fn explained_members(explanation: &Explanation) -> String {
    let views = with_majority_as_one(&explanation.nodes);
    if views.len() == 1 && explanation.nodes.len() > 1 {
        return format!("{} members answered, and all of them agree.\n", explanation.nodes.len());
    }
    let mut rows = Vec::new();
    for node in &views {
        let row = |cells: [String; 4]| {
            let [number, remaining, failures, hits] = cells;
            [safe(&node.node), yes(node.known_good), yes(node.in_flight), number, remaining, failures, hits]
        };
        if node.entries.is_empty() {
            rows.push(row([(); 4].map(|()| "-".to_owned())));
        }
        rows.extend(node.entries.iter().map(|entry| {
            let number = entry.entry.saturating_add(1).to_string();
            row([
                number,
                remaining(explanation, entry.remaining_seconds),
                entry.failures.to_string(),
                entry.hits.to_string(),
            ])
        }));
    }
    table(
        ["MEMBER", "KNOWS A LOGIN", "BIND WAITING", ">WRONG PASSWORD", ">REMAINING", ">FORWARDED", ">REFUSED HERE"],
        &rows,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::NodeEntry;

    #[test]
    fn explain_lists_members_only_where_their_cached_state_differs() {
        let nodes = (0..10).map(|number| NodeExplanation {
            node: format!("wiki-{number}"),
            known_good: true,
            in_flight: false,
            entries: vec![NodeEntry { entry: 0, remaining_seconds: 50 + number % 2, failures: 1, hits: number }],
        });
        let mut explanation = Explanation { nodes: nodes.collect(), ..Explanation::default() };
        assert_eq!(explained_members(&explanation), "10 members answered, and all of them agree.\n");

        explanation.nodes[4].entries.clear();
        assert_eq!(
            explained_members(&explanation),
            "MEMBER  KNOWS A LOGIN  BIND WAITING  WRONG PASSWORD  REMAINING  FORWARDED  REFUSED HERE\n\
             wiki-4  yes            no                         -          -          -             -\n\
             9 more  yes            no                         1        51s          1            41\n"
        );
    }
}
