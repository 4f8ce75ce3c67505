//! Formats the soft lockout preview of the report.

use std::fmt::Write as _;

use bindproxy_terminal::safe;

use super::layout::table;
use crate::api::{PreviewAccount, PreviewDay, SoftLockoutPreview};
use crate::words::{counted, number};

const MAX_ACCOUNTS: usize = 50;
const HEADINGS: [&str; 3] = [">PREVENTABLE LOCKOUTS", ">REJECTED LOGINS", ">EXTERNAL LOCKOUTS"];

pub(super) fn preview(preview: &SoftLockoutPreview) -> String {
    let [preventable, rejected, external] = HEADINGS;
    let mut text = format!("Soft lockout preview: {}\n", preview.summary());
    let day = |PreviewDay { day, counts }: &PreviewDay| {
        let [preventable, rejected, external] = counts.cells();
        [safe(day), preventable, rejected, external, number(counts.unjudged_binds)]
    };
    let days: Vec<_> = preview.by_day.iter().map(day).collect();
    if !days.is_empty() {
        text += &table(["DAY (UTC)", preventable, rejected, external, ">NOT JUDGED"], &days);
    }
    let account = |PreviewAccount { person, counts, last_day }: &PreviewAccount| {
        let [preventable, rejected, external] = counts.cells();
        [safe(&person.login), preventable, rejected, external, safe(last_day)]
    };
    let accounts: Vec<_> = preview.accounts.iter().take(MAX_ACCOUNTS).map(account).collect();
    if !accounts.is_empty() {
        text += &table(["USER", preventable, rejected, external, "LAST DAY"], &accounts);
    }
    if preview.accounts.len() > MAX_ACCOUNTS {
        let all = counted(preview.accounts.len() as u64, "user");
        let _ = writeln!(text, "To list all {all}, add --output json.");
    }
    for remark in preview.remarks() {
        let _ = writeln!(text, "{remark}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::{Person, PreviewCounts};

    #[test]
    fn an_unknown_policy_is_not_shown_as_zero() {
        let counts = PreviewCounts { unjudged_binds: 2, ..PreviewCounts::zero(false) };
        let by_day = vec![PreviewDay { day: "2026-12-22".to_owned(), counts }];
        let text = preview(&SoftLockoutPreview { total: counts, by_day, ..SoftLockoutPreview::default() });
        assert_eq!((text.matches("unknown").count(), text.contains(" 0")), (4, false), "{text}");
        assert!(text.contains("could not judge 2 binds"), "{text}");
    }

    #[test]
    fn a_long_list_is_cut_and_names_are_escaped() {
        let person = Person { login: "a\u{1b}[2J".to_owned(), ..Person::default() };
        let accounts = vec![PreviewAccount { person, ..PreviewAccount::default() }; 51];
        let text = preview(&SoftLockoutPreview { accounts, ..SoftLockoutPreview::default() });
        assert_eq!((text.matches("[2J").count(), text.contains('\u{1b}')), (50, false));
        assert!(text.contains("To list all 51 users"), "{text}");
    }
}
