//! The people whose accounts the directory has locked.

use maud::{Markup, html};

use super::devices::place;
use super::forms::link_to;
use crate::admin::api::{Finding, LockedAccount, LockedAccounts};
use crate::status_page::words;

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
    let LockedAccount { person, account, finding, sentence, devices } = account;
    let why = match finding {
        Finding::LockedByOldPassword => "A device sends an old password",
        Finding::LockedByGuesses => "Different passwords",
        Finding::LockedElsewhere => "No failure passed here",
        Finding::NothingWrong
        | Finding::OldPassword
        | Finding::Guesses
        | Finding::MustChangePassword
        | Finding::Disabled
        | Finding::DirectoryDown
        | Finding::NoAccount
        | Finding::Unknown => sentence,
    };
    html! {
        tr {
            td { (link_to(person)) small { (person.login) } }
            td {
                (why)
                @for device in devices { small { "From " (place(device)) } }
                @if *finding == Finding::LockedElsewhere { small { "Something binds to the directory directly." } }
            }
            td data-l="Opens" {
                @match account.locked_for_seconds {
                    Some(seconds) => { "in " (words::length(seconds)) small { "or by an administrator" } }
                    None => "by an administrator only",
                }
            }
        }
    }
}
