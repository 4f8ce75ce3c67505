//! The main page: the result for one user, and the overall status.

use std::time::Duration;

use bindproxy_help_desk::api::{Explanation, LockedAccounts, Offender, Offenders, Report, StatusReport, Unresolved};
use bindproxy_status::PodStatus;
use maud::{Html, html};

use super::{answer, clearing, devices, forms, health, locked};
use crate::status_page::receipt::Receipt;
use crate::status_page::visitor::Visitor;
use crate::status_page::words::shortened;

/// The maximum number of users on this page. Another page lists all of them.
const MAX_OVERVIEW_PEOPLE: usize = 5;
const FIRST_TITLE: &str = "Who cannot log in?";

pub(in crate::status_page) struct Overview<'a> {
    /// The name to look up; empty on the first visit.
    pub name: &'a str,
    pub explained: Option<Result<Explanation, Unresolved>>,
    /// Set on the page that is shown after cached failures were cleared.
    pub receipt: Option<Receipt>,
    pub locked: LockedAccounts,
    pub offenders: Offenders,
    pub status: StatusReport,
    pub pod: PodStatus,
    pub spraying: Option<health::Spraying>,
    /// The report for the last seven days.
    pub report: Report,
    /// The time since 1970.
    pub now: Duration,
}

impl Overview<'_> {
    /// Returns the title and the contents of the page.
    pub(in crate::status_page) fn page(self, visitor: &Visitor) -> (String, Html) {
        let Self { name, explained, receipt, mut locked, mut offenders, status, pod, spraying, report, now } = self;
        let [who_is_locked, which_accounts] = match &explained {
            Some(Ok(_)) => ["Who else is locked out?", "Which other accounts receive old passwords or guesses?"],
            Some(Err(_)) | None => ["Who is locked out now?", "Which accounts receive old passwords or guesses?"],
        };
        let (mut title, mut found) = match &explained {
            None => (FIRST_TITLE.to_owned(), forms::unseen_heading(FIRST_TITLE)),
            Some(Ok(explanation)) => {
                let is_own =
                    |device: &Offender| explanation.devices.iter().any(|own| own.short_hash == device.short_hash);
                offenders.offenders.retain(|device| !is_own(device));
                if let Some(person) = &explanation.person {
                    locked.accounts.retain(|account| account.person.dn != person.dn);
                    locked.throttled.retain(|account| account.person.dn != person.dn);
                    let listed = locked.blocked.extract_if(.., |account| account.person.dn == person.dn).count();
                    if listed == 0 && explanation.block.is_some() && locked.unlisted_blocked > 0 {
                        locked.unlisted_blocked -= 1;
                        locked.more_blocked = locked.unlisted_blocked > 0 || !explanation.missing.is_empty();
                    }
                }
                (explanation.sentence.clone(), answer::answer(explanation, visitor, now))
            }
            Some(Err(unresolved)) => unknown(name, unresolved),
        };
        if let Some(receipt) = &receipt {
            let who = clearing::who(name, explained.as_ref().and_then(|explained| explained.as_ref().ok()));
            let (result, card) = clearing::result(receipt, &who, now);
            title = format!("{result}. {title}");
            found = html! { (card) (found) };
        }
        let contents = html! {
            (forms::search((!name.is_empty()).then_some(name)))
            (found)
            (locked::table(&locked, who_is_locked))
            (devices::people(&offenders, which_accounts, Some(MAX_OVERVIEW_PEOPLE), now))
            div.two { (health::logins(&status, spraying)) (health::protection(&report, &pod, now)) }
            @if let Some(preview) = &report.soft_lockout_preview { (super::preview::card(preview, report.days)) }
        };
        (title, contents)
    }
}

/// Returns the title and the contents of the page for a user who was not found.
fn unknown(name: &str, unresolved: &Unresolved) -> (String, Html) {
    let short = shortened(name);
    let (title, advice) = match unresolved {
        Unresolved::Several(people) if people.people.is_empty() => {
            ("Which user do you mean?".to_owned(), bindproxy_help_desk::words::NOBODY_IN_LIST.to_owned())
        }
        Unresolved::Several(people) if people.suggested => {
            let title = format!("No user has the name {short}.");
            let contents = forms::similar(&title, &people.people);
            return (title, contents);
        }
        Unresolved::Several(people) => return ("Which user do you mean?".to_owned(), forms::choice(name, people)),
        Unresolved::Nobody { similar } => {
            let title = format!("No account has the name {short}.");
            if !similar.is_empty() {
                let contents = forms::similar(&title, similar);
                return (title, contents);
            }
            (title, "Check the spelling, or try the email address.".to_owned())
        }
        Unresolved::UnknownShortHash { missing } => {
            let advice = match &missing[..] {
                [] => "Its failed logins have expired, or it comes from the log of another cluster.".to_owned(),
                missing => format!("Not all proxies answered: {}. Try again later.", missing.join(", ")),
            };
            (format!("Nothing is known about {short}."), advice)
        }
    };
    let contents = forms::message(&title, &advice);
    (title, contents)
}
