//! The users whose accounts the directory has locked, or whom the proxies block or throttle.

use bindproxy_help_desk::api::{BlockedAccount, LockedAccount, LockedAccounts, ThrottledAccount};
use bindproxy_help_desk::words::locks_may_be_missing;
use maud::{Html, html};

use super::devices::place;
use super::forms::with_login;
use crate::status_page::words;

/// The maximum number of sources in a table row. The page about the user shows all of them.
const MAX_SOURCES_PER_ROW: usize = 3;

pub(in crate::status_page) fn table(locked: &LockedAccounts, title: &str) -> Html {
    let LockedAccounts { accounts, truncated, truncated_by, error, blocked, throttled, .. } = locked;
    let people = locked.people();
    html! {
        section.card aria-labelledby="l" {
            div.head {
                h2 id="l" { (title) }
                @if people > 0 {
                    span { (words::counted(people as u64, "person")) @if locked.may_lack_people() { " or more" } }
                }
            }
            @if people > 0 {
                table {
                    thead { tr { th { "User" } th { "Cause" } th { "Access returns" } } }
                    tbody {
                        @for account in blocked { (blocked_row(account)) }
                        @for account in throttled { (throttled_row(account)) }
                        @for account in accounts { (row(account)) }
                    }
                }
            }
            @if let Some(error) = error {
                p { "Unknown: " (error) }
            } @else if locked.has_no_one() {
                p { "No one." }
            }
            @if *truncated { p.soft { (locks_may_be_missing(truncated_by.as_deref())) } }
            @if let Some(sentence) = locked.missing_blocks() { p { (sentence) } }
            @if let Some(sentence) = locked.missing_throttled() { p { (sentence) } }
        }
    }
}

fn blocked_row(BlockedAccount { person, block, sentence: _ }: &BlockedAccount) -> Html {
    html! {
        tr {
            td { (with_login(person)) }
            td { "Blocked after too many guesses" small { "Cannot log in " (block.place()) } }
            td data-l="Access returns" {
                "in " (words::length(block.remaining_seconds)) small { "or with a new password" }
            }
        }
    }
}

fn throttled_row(ThrottledAccount { person, known_good_works, sentence: _ }: &ThrottledAccount) -> Html {
    html! {
        tr {
            td { (with_login(person)) }
            td {
                "Throttled to prevent a lockout"
                small { @if *known_good_works { "The password used for the last login still works" } @else { "No password works" } }
            }
            td data-l="Access returns" { "unknown" small { "look up the user for the steps" } }
        }
    }
}

fn row(account: &LockedAccount) -> Html {
    let causes = account.causes();
    let LockedAccount { person, account, finding: _, sentence: _, cause, devices: _ } = account;
    html! {
        tr {
            td { (with_login(person)) }
            td {
                (cause.as_deref().unwrap_or("The account is disabled"))
                @for device in causes.iter().take(MAX_SOURCES_PER_ROW) {
                    small { "From " (place(device)) }
                }
            }
            td data-l="Access returns" {
                @match account.locked_for_seconds {
                    _ if account.lock_end_unknown => "unknown",
                    Some(seconds) => { "in " (words::length(seconds)) small { "or by an administrator" } }
                    None if account.disabled || account.max_failures.is_some() => "by an administrator only",
                    None => "unknown",
                }
            }
        }
    }
}
