//! The detailed view of what the proxies and the directories know about a name.

use std::time::Duration;

use bindproxy_help_desk::api::{AccountReport, DirectoryReport, ExplainedEntry, Explanation};
use maud::{Html, html};

use super::devices::missing;
use crate::status_page::words;

pub(super) fn details(explanation: &Explanation, now: Duration) -> Html {
    html! {
        details {
            summary { "Cache and directory details" }
            p { (words::capitalised(&explanation.next)) ". In the log, this name is " code { (explanation.short_hash) } "." }
            @if let Some(note) = &explanation.note { p { (note) } }
            @if explanation.known_good { p { "The password used for the last login is known-good, unless it has changed since." } }
            @if !explanation.entries.is_empty() {
                h3 { "Incorrect passwords" }
                table {
                    thead { tr { th { "Cached" } th { "Still rejected" } th { "Result" } th.n { "Used" } } }
                    tbody { @for entry in &explanation.entries { (row(entry)) } }
                }
            }
            @if !explanation.directories.is_empty() {
                h3 { "Directories" }
                ul.plain { @for directory in &explanation.directories { (directory_row(directory, now)) } }
            }
            (missing(&explanation.missing))
        }
    }
}

fn row(entry: &ExplainedEntry) -> Html {
    html! {
        tr {
            td data-l="Cached" { (words::ago(entry.age_seconds)) }
            td data-l="Still rejected" { (entry.still_refused()) }
            td { (entry.result_code) @if !entry.diagnostic.is_empty() { " " small { (entry.diagnostic) } } }
            td.n data-l="Used" { (words::counted(entry.hits, "time")) }
        }
    }
}

fn directory_row(directory: &DirectoryReport, now: Duration) -> Html {
    let DirectoryReport { upstream, standby, account, error } = directory;
    html! {
        li {
            span { (upstream) }
            span.soft {
                @if *standby { "not in use, " }
                @if let Some(error) = error { (error) }
                @if let Some(account) = account {
                    @if account.failures_hidden { "failure count unknown" } @else {
                        (words::counted(account.failures.into(), "failure")) " counted"
                    }
                    @if let Some(throttled) = account.throttled { ", " (throttled.in_words()) }
                    @if let Some(changed) = &account.entry_changed {
                        @if let Some(changed) = words::distance(changed, now) { ", entry changed " (changed) }
                    }
                }
            }
            @if let Some(account) = account { (state(account)) }
        }
    }
}

/// Destructures every field, so that a newly added reason why an account cannot log in is not silently shown as "Open"
/// (not locked).
fn state(account: &AccountReport) -> Html {
    let AccountReport {
        disabled,
        locked,
        account_expired,
        must_change_password,
        password_expired,
        not_now,
        block,
        throttled,
        unsure,
        lock_hidden,
        lock_may_be_over,
        lock_end_unknown: _,
        locked_until: _,
        locked_for_seconds: _,
        password_changed: _,
        entry_changed: _,
        failures: _,
        failures_hidden: _,
        throttled_from: _,
        refusals: _,
        max_failures: _,
        failures_within_seconds: _,
        last_failure_seconds_ago: _,
        server: _,
        dn: _,
    } = account;
    html! {
        @if *disabled { span.tag.bad { "Disabled" } }
        @else if *lock_may_be_over { span.tag.warn { "May be locked" } }
        @else if *locked { span.tag.bad { "Locked" } }
        @else if *account_expired { span.tag.bad { "Expired" } }
        @else if *must_change_password || *password_expired { span.tag.warn { "Password expired" } }
        @else if *not_now { span.tag.warn { "Not allowed now" } }
        @else if block.is_some() { span.tag.bad { "Blocked by bindproxy" } }
        @else if throttled.is_some() { span.tag.warn { "Unknown passwords throttled" } }
        @else if unsure.is_some() || *lock_hidden { span.tag.warn { "Unknown" } }
        @else { span.tag.good { "Not locked" } }
    }
}
