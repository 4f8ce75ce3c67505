//! The card of the soft lockout preview.

use bindproxy_help_desk::api::{PreviewCounts, SoftLockoutPreview};
use maud::{Html, html};

use super::forms::with_login;
use crate::status_page::words;

const MAX_ACCOUNTS: usize = 20;
const HEADINGS: [&str; 3] = ["Preventable lockouts", "Rejected logins", "External lockouts"];

pub(super) fn card(preview: &SoftLockoutPreview, days: u32) -> Html {
    let SoftLockoutPreview { by_day, accounts, .. } = preview;
    html! {
        section.card aria-labelledby="s" {
            div.head {
                h2 id="s" { "What would soft lockout change?" }
                span { "Last " (words::counted(days.into(), "day")) }
            }
            p { (preview.summary()) }
            @for remark in preview.remarks() { p.soft { (remark) } }
            @if !by_day.is_empty() {
                details {
                    summary { "Days and users" }
                    (table("Day (UTC)", by_day.iter().map(|it| (html! { (it.day) }, &it.counts))))
                    @if !accounts.is_empty() {
                        (table("User", accounts.iter().take(MAX_ACCOUNTS).map(|it| (with_login(&it.person), &it.counts))))
                    }
                    @if accounts.len() > MAX_ACCOUNTS {
                        p.soft {
                            code { "bindproxy report --output json" } " lists all "
                            (words::counted(accounts.len() as u64, "user")) "."
                        }
                    }
                }
            }
        }
    }
}

fn table<'a>(subject: &str, rows: impl Iterator<Item = (Html, &'a PreviewCounts)>) -> Html {
    html! {
        table {
            thead { tr { th { (subject) } @for heading in HEADINGS { th.n { (heading) } } } }
            tbody {
                @for (subject, counts) in rows {
                    tr {
                        td { (subject) }
                        @for (heading, cell) in HEADINGS.into_iter().zip(counts.cells()) { td.n data-l=(heading) { (cell) } }
                    }
                }
            }
        }
    }
}
