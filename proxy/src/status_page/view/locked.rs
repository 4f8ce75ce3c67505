//! The people whose accounts the directory has locked.

use maud::{Markup, html};

use super::devices::place;
use super::forms::link_to;
use crate::admin::api::{LockedAccount, LockedAccounts};
use crate::status_page::words;

/// The most sources in a row. The answer about the person has all of them.
const FEW: usize = 3;

pub(in crate::status_page) fn table(locked: &LockedAccounts, title: &str) -> Markup {
    let LockedAccounts { accounts, truncated, error } = locked;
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
            } @else if accounts.is_empty() {
                p { "Nobody." }
            } @else {
                table {
                    thead { tr { th { "Person" } th { "Why" } th { "Opens" } } }
                    tbody { @for account in accounts { (row(account)) } }
                }
            }
        }
    }
}

fn row(account: &LockedAccount) -> Markup {
    let LockedAccount { person, account, finding: _, sentence: _, cause, devices } = account;
    html! {
        tr {
            td { (link_to(person)) small { (words::shortened(&person.login)) } }
            td {
                (cause.as_deref().unwrap_or("The account is disabled"))
                @for device in devices.iter().take(FEW) { small { "From " (place(device)) } }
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
