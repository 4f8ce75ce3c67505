//! The people whose accounts the directory has locked.

use bindproxy_help_desk::api::{LockedAccount, LockedAccounts};
use bindproxy_help_desk::words::locks_may_be_missing;
use maud::{Markup, html};

use super::devices::place;
use super::forms::with_login;
use crate::status_page::words;

/// The most sources in a row. The answer about the person has all of them.
const MAX_SOURCES_PER_ROW: usize = 3;

pub(in crate::status_page) fn table(locked: &LockedAccounts, title: &str) -> Markup {
    let LockedAccounts { accounts, truncated, truncated_by, error } = locked;
    html! {
        section.card aria-labelledby="l" {
            div.head {
                h2 id="l" { (title) }
                @if !accounts.is_empty() {
                    span { (words::counted(accounts.len() as u64, "person")) @if *truncated { " or more" } }
                }
            }
            @if let Some(error) = error {
                p { "Not known: " (error) }
            } @else if accounts.is_empty() && !truncated {
                p { "Nobody." }
            } @else if !accounts.is_empty() {
                table {
                    thead { tr { th { "Person" } th { "Why" } th { "Opens" } } }
                    tbody { @for account in accounts { (row(account)) } }
                }
            }
            @if *truncated { p.soft { (locks_may_be_missing(truncated_by.as_deref())) } }
        }
    }
}

fn row(account: &LockedAccount) -> Markup {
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
            td data-l="Opens" {
                @match account.locked_for_seconds {
                    Some(seconds) => { "in " (words::length(seconds)) small { "or by an administrator" } }
                    None if account.disabled || account.max_failures.is_some() => "by an administrator only",
                    None => "not known",
                }
            }
        }
    }
}
